package refusals

var archive = Group{
	Title: "The archive and the attic",
	About: "The archive keeps every write outside of the nodes. The attic is the folder for retired data directories " +
		"on each node.",
	Entries: []Entry{
		{"ForeignArchive", "The archive holds the data of another cluster.",
			"Use this cluster's own archive, or an empty place. The message names the option that takes the " +
				"other cluster's data.", "runbooks/foreign-data.md"},
		{"SeveralClusters", "The source holds the data of several clusters.",
			"Name the one that you mean with `--cluster ID`.", "runbooks/foreign-data.md"},
		{"OtherCluster", "The two sides belong to different clusters.",
			"Use the addresses, certificates, kubeconfig or archive of one cluster.", "runbooks/foreign-data.md"},
		{"TwoPasts", "The archive has two different continuations of one epoch.",
			"Choose the one that people worked with: `--branch ID`, as the message lists them.",
			"runbooks/archive.md"},
		{"ClusterAlive", "The cluster whose data is to be restored is still writing to the archive.",
			"Switch off all its machines first. To only try the restore, add `--no-archive`.",
			"runbooks/all-disks-lost.md"},
		{"EpochTaken", "The archive already has this epoch.",
			"Run the command again: it takes the next number. Stop whoever uses this one.", ""},
		{"PlaceNotAllowed", "The saved files name a place outside of the PKI and the manifests.",
			"Look at them first: `--into` with a new folder. If they are yours, add `--allow PATH`. If not, " +
				"somebody else writes to the archive.", "runbooks/archive.md"},
		{"KeyNotInCompanion", "The saved files do not include the private key that was named.",
			"They are forged, of another cluster, or of a node without that key. Take earlier ones with " +
				"`--object NAME`, as the command has printed it.", "runbooks/archive.md"},
		{"NothingToRestore", "The archive has nothing from which this moment can be restored.",
			"Run `bootstrap archive list`, and choose a moment that it shows.", "runbooks/archive.md"},
		{"ArchiveHole", "Part of the archive is missing or damaged.",
			"Choose a moment outside of the hole, as the message says. `--accept-loss` restores what comes " +
				"before it.", "runbooks/archive.md"},
		{"MomentNotReached", "The archive ends before the moment that was asked for.",
			"Choose an earlier moment or `latest`. `--accept-loss` takes what there is.", "runbooks/archive.md"},
		{"MomentTwice", "The clock showed this time more than once.",
			"Choose one of the moments that the message lists.", "runbooks/archive.md"},
		{"OtherContent", "The object in the archive does not hold what its header says.",
			"Run `bootstrap archive verify`, and choose another moment.", "runbooks/archive.md"},
		{"NotShipping", "This node does not upload to the archive now.",
			"`bootstrap archive status` says which node does, and why this one does not.",
			"runbooks/archive-behind.md"},
		{"TooManySnapshots", "Too many full snapshots are waiting to be taken.",
			"Wait until one is taken, then ask again.", ""},
		{"NoEntry", "The attic has no entry of this name.",
			"Run `bootstrap attic list` for the names.", "runbooks/attic-and-journal.md"},
		{"KeptEntry", "Nothing proves that the cluster still has the data of this attic entry.",
			"Keep it. It can go when a majority of the members has passed its last entry.",
			"runbooks/attic-and-journal.md"},
	},
}
