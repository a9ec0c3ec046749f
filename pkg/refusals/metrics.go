package refusals

var metrics = Group{
	Title: "Metrics",
	About: "The first three are the operator's, on port 2383. The others are the agents'.",
	Entries: []Entry{
		{"etcd_selfhost_steps_total",
			"How many steps the operator has done, by `step` and `outcome`. `MoveLeader` counts how often " +
				"leadership was moved on purpose.", "", ""},
		{"etcd_selfhost_operator_works", "1 if this operator holds the Lease, or works without it.",
			"Alert if no operator has 1 for five minutes.", "reference/operator.md"},
		{"etcd_selfhost_operator_hindered",
			"1 while something hinders the operator, by `reason`, and by `webhook` if one refuses its writes.",
			"Alert if there is a series for five minutes.", "reference/operator.md"},
		{"etcd_selfhost_agent_epoch", "The epoch that the node has adopted. All nodes have the same number.", "", ""},
		{"etcd_selfhost_ca_key_held",
			"1 where the node has the CA's key. With several nodes the sum should be 2 or more. There is no " +
				"series under a company's CA.", "", ""},
		{"etcd_selfhost_automatic_recovery",
			"1 for the `phase` of the automatic recovery: idle, waits or recovers. There is no series where " +
				"the policy is Manual.", "", ""},
		{"etcd_selfhost_automatic_recovery_missing",
			"1 for each fact that keeps the agents from recovering without a person. The label `fact` is the " +
				"name of a refusal.", "", "runbooks/quorum-lost.md"},
		{"etcd_selfhost_archive_ships", "1 on the node that uploads to the archive. The sum over all nodes is 1.",
			"", "runbooks/archive-behind.md"},
		{"etcd_selfhost_archive_reachable", "1 where this node could upload in another one's place.",
			"", "runbooks/archive-behind.md"},
		{"etcd_selfhost_archive_proof_failed", "1 after the last restore that was to prove the archive failed.",
			"", "runbooks/archive.md"},
		{"etcd_selfhost_archive_seen_timestamp_seconds", "When the archive last had everything that was uploaded.",
			"", "runbooks/archive-behind.md"},
		{"etcd_selfhost_archive_lost_objects_total",
			"Objects that the archive had accepted, and that were missing later.", "", "runbooks/archive-behind.md"},
		{"etcd_selfhost_archive_rival", "1 while another machine writes to the archive as this cluster.",
			"", "runbooks/archive-behind.md"},
		{"etcd_selfhost_archive_full_failing", "1 after the last full snapshot that was due failed.",
			"", "runbooks/archive-behind.md"},
		{"etcd_selfhost_archive_tidy_failing", "1 while old objects cannot be deleted.",
			"", "runbooks/archive-behind.md"},
		{"etcd_selfhost_archive_hole_seconds", "How much time the last hole in the archive covers.",
			"", "runbooks/archive-behind.md"},
		{"etcd_selfhost_archive_lag_seconds",
			"How long the oldest entry that is missing in the archive has been waiting.",
			"", "runbooks/archive-behind.md"},
		{"etcd_selfhost_archive_index", "The last raft entry in the archive.", "", ""},
		{"etcd_selfhost_archive_revision", "The last revision that is known to be in the archive.", "", ""},
		{"etcd_selfhost_archive_held_bytes",
			"How much of the log the disk keeps only because the archive does not have it yet.",
			"", "runbooks/disk-full.md"},
		{"etcd_selfhost_archive_shipped_bytes_total", "Bytes that were uploaded, compressed.", "", ""},
		{"etcd_selfhost_archive_failures_total", "Reads and writes of the archive that failed.",
			"", "runbooks/archive-behind.md"},
		{"etcd_selfhost_archive_last_full_timestamp_seconds", "When the last full snapshot was written.", "", ""},
	},
}

// Help is what a metric tells.
func Help(metric string) string {
	for _, e := range metrics.Entries {
		if e.Name == metric {
			return e.Meaning
		}
	}
	return ""
}
