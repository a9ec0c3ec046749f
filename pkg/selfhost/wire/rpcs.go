package wire

//go:generate go test -count=1 -run ^TestReference$ . -args -rewrite

// The RPCs of the agent. Each is declared here and nowhere else: the agent's server, the client,
// the access table (pki.Rules) and docs/reference/rpc-access.md follow from it. The Path…
// constants are there for older callers: a new RPC has its path written here.
//
// Whatever changes a node takes an Act, and with it a grant and its fencing token.
var (
	// What a node says of itself.

	RPCObserve = get[Observation](PathObserve, "", DriversAndAgents, ObserveDeadline,
		"Returns everything that the agent observes on its node.")
	RPCFence = get[Fence](PathFence, "", DriversAndAgents, ReadDeadline,
		"Returns who holds the node's grant, with its fencing token, and the node's epoch.")
	RPCJournal = get[JournalReply](PathJournal, "last=N", DriversAndAgents, ActDeadline,
		"Returns the last N entries of the node's journal (200 if not given).")
	RPCEvidence = get[EvidenceReply](PathEvidence, "pages=known", DriversAndAgents, EvidenceDeadline,
		"Returns what the node's disk holds, for a recovery.")
	RPCReach = get[ReachReply](PathReach, "address=IP", Drivers, ReadDeadline,
		"Tries from this node whether the etcd ports of other nodes accept connections.")
	RPCConfirm = get[ConfirmReply]("/v1/confirm", "", Drivers, ObserveDeadline,
		"Tries whether the node's etcd answers a linearizable read, which takes a quorum.")
	RPCDial = get[DialReply]("/v1/peers/dial", "address=IP:PORT", Drivers, ObserveDeadline,
		"Connects to peer ports as the node's etcd would, and says what is in the way.")
	RPCStandIn = post[StandInRequest, StandInReply]("/v1/peers/stand-in", Drivers, ReadDeadline,
		"Listens for a few seconds on the peer port of a member that is to join.")
	RPCSupport = get[SupportReply](PathSupport, "", Drivers, SupportDeadline,
		"Returns the node's part of a support bundle.")
	RPCMetrics = get[string](PathMetrics, "", DriversAndAgents, ReadDeadline,
		"Returns the agent's metrics in Prometheus' text format.")

	// Who makes changes, and what is wanted.

	RPCGrantTake = post[GrantRequest, GrantReply](PathGrantTake, Drivers, ReadDeadline,
		"Gives a driver the node's grant, or renews it.")
	RPCGrantDrop = post[Act, Reply](PathGrantDrop, Drivers, ReadDeadline,
		"Gives the grant back.")
	RPCSpec = post[SpecRequest, Reply](PathSpec, Drivers, ActDeadline,
		"Stores the desired spec of the cluster.")
	RPCHindrance = post[HindranceRequest, Reply]("/v1/operator/hindrance", Drivers, ReadDeadline,
		"Notes for some seconds what hinders the operator, so that `bootstrap status` shows it.")
	RPCTombstone = post[TombstoneRequest, Reply](PathTombstone, Drivers, ActDeadline,
		"Records that a member is about to be removed, or was.")

	// The node's proxy.

	RPCTargets = post[TargetsRequest, Reply](PathTargets, Drivers, ActDeadline,
		"Sets the etcds that the node's proxy may connect clients to.")
	RPCHold = post[HoldRequest, Reply](PathHold, DriversAndAgents, ReadDeadline,
		"Pauses client traffic in the node's proxy for at most 200 ms, or resumes it.")
	RPCCloseDrain = post[CloseDrainRequest, Reply](PathCloseDrain, DriversAndAgents, ActDeadline,
		"Closes the connections that clients still have to drained targets.")

	// The node's seed and its member.

	RPCSlotStart = post[StartRequest, Reply](PathSlotStart, Drivers, ActDeadline,
		"Starts the node's seed or member, and returns when the process was started.")
	RPCSlotRestart = post[SlotRequest, Reply](PathSlotRestart, Drivers, SlowDeadline,
		"Restarts a learner that does not catch up, once, with the arguments that it has.")
	RPCSlotStop = post[SlotRequest, Reply](PathSlotStop, Drivers, ActDeadline,
		"Stops the node's seed or member and keeps it stopped.")
	RPCSlotRetire = post[SlotRequest, RetireReply](PathSlotRetire, Drivers, SlowDeadline,
		"Moves the data directory of a stopped seed or member to the attic.")
	RPCSlotRoll = post[SlotRequest, Reply](PathSlotRoll, Drivers, SlowDeadline,
		"Restarts the node's member with the version and settings of the stored spec.")
	RPCSlotRollBack = post[SlotRequest, Reply](PathSlotRollBack, Drivers, SlowDeadline,
		"Restarts a member that does not serve after a roll, or refuses writes, with what it ran before.")
	RPCPreflight = post[PreflightRequest, PreflightReply](PathPreflight, Drivers, SlowDeadline,
		"Compares the membership in the member's own database with the list that the leader serves.")
	RPCHash = post[HashRequest, HashReply](PathHash, Drivers, LongestHash,
		"Returns HashKV of the node's seed or member at a revision.")

	// The member list. The agent of the raft leader answers; others refuse NotLeader.

	RPCAddLearner = post[MemberRequest, MemberReply](PathAddLearner, Drivers, MemberDeadline,
		"Adds a learner to the member list.")
	RPCPromote = post[MemberRequest, MemberReply](PathPromote, Drivers, MemberDeadline,
		"Makes a learner a voter.")
	RPCRemove = post[MemberRequest, MemberReply](PathRemove, Drivers, MemberDeadline,
		"Removes a member from the list.")
	RPCUpdate = post[MemberRequest, MemberReply](PathUpdate, Drivers, MemberDeadline,
		"Gives a voter the peer URL of its node's present address.")
	RPCMoveLeader = post[MemberRequest, MemberReply](PathMoveLeader, Drivers, MemberDeadline,
		"Moves leadership to another voter while the proxies pause client traffic.")
	RPCDowngrade = post[DowngradeRequest, Reply](PathDowngrade, Drivers, SlowDeadline,
		"Enables or cancels etcd's own downgrade.")

	// Recovery.

	RPCPromise = post[PromiseRequest, PromiseReply](PathPromise, Drivers, SlowDeadline,
		"Makes the node promise an epoch, and stops its seed and member.")
	RPCBuild = post[BuildRequest, BuildReply](PathBuild, Drivers, SlowDeadline,
		"Builds the new epoch's seed on this node; the same request again returns how far it is.")
	RPCAdopt = post[AdoptRequest, Reply](PathAdopt, Drivers, SlowDeadline,
		"Makes an epoch and its spec the node's own.")
	RPCLog = post[LogRequest, LogReply](PathLog, DriversAndAgents, SlowDeadline,
		"Returns a part of the log of a stopped data directory.")
	RPCReports = get[ReportsReply](PathReports, "", Drivers, ActDeadline,
		"Lists the reports of recoveries that the node keeps.")
	RPCReportSave = post[ReportRequest, Reply](PathReportSave, Drivers, ActDeadline,
		"Stores the report of a recovery.")

	// What a node keeps of the past.

	RPCAttic = get[AtticReply](PathAttic, "keep=N or ?cluster=ID&above=ENTRY", Drivers, ActDeadline,
		"Lists the retired data directories in the node's attic.")
	RPCAtticPrune = post[AtticPruneRequest, PruneReply](PathAtticPrune, Drivers, PruneDeadline,
		"Deletes a retired data directory whose data the live members have.")
	RPCJournalFiles = get[JournalFilesReply](PathJournalFiles, "", Drivers, ActDeadline,
		"Lists the node's older journal files.")
	RPCJournalPrune = post[JournalPruneRequest, PruneReply](PathJournalPrune, Drivers, SlowDeadline,
		"Deletes older journal files.")

	// The archive.

	RPCBackup = get[BackupStatus](PathBackup, "", DriversAndAgents, ReadDeadline,
		"Returns what the node does for the archive.")
	RPCBackupFull = post[SnapshotRequest, Reply](PathBackupFull, Drivers, ActDeadline,
		"Orders a full snapshot from the node that uploads, once for each UID.")
	RPCBackupWhose = post[WhoseRequest, ArchiveSight](PathBackupWhose, Drivers, ActDeadline,
		"Looks into an archive with the node's credentials, and says whether the cluster may use it.")

	// Certificates, and nodes that join.

	RPCCertDriver = post[CertRequest, CertReply](PathCertDriver, Drivers, ActDeadline,
		"Signs a driver certificate that is valid for a day.")
	RPCCertRenew = post[RenewRequest, RenewReply](PathCertRenew, DriversAndAgents, ActDeadline,
		"Signs the calling node's certificates again, with new dates.")
	RPCCAKey = post[CAKeyRequest, Reply]("/v1/ca/key", Agents, ActDeadline,
		"Stores the key of a CA that the node trusts.")
	RPCCAHandOver = post[HandOverRequest, Reply]("/v1/ca/hand-over", Drivers, SlowDeadline,
		"Sends the CA's key to the agent of another node; the caller does not see it.")
	RPCCATrust = post[TrustRequest, Reply]("/v1/ca/trust", Agents, ActDeadline,
		"Adds a new CA to the node's ca.crt.")
	RPCTokens = get[TokensReply](PathTokens, "", Drivers, ActDeadline,
		"Lists the join tokens that this agent made.")
	RPCTokenCreate = post[TokenRequest, TokenReply](PathTokenCreate, NodeDrivers, ActDeadline,
		"Makes a join token.")
	RPCTokenDelete = post[TokenDeleteRequest, Reply](PathTokenDelete, Drivers, ActDeadline,
		"Deletes a join token.")
	RPCJoinCA = get[JoinCAReply](PathJoinCA, "", Anyone, ReadDeadline,
		"Returns the certificate of the cluster's CA.")
	RPCJoin = post[JoinRequest, JoinReply](PathJoin, Anyone, SlowDeadline,
		"Signs the certificates of a new node in exchange for a join token.")
)
