package limits

import "time"

// Files that a person names.
var (
	ConfigFile = size("ConfigFile", 256<<10, "a config file", "One with every setting has 2 KiB.")
	KeyFile    = size("KeyFile", 4<<20, "a file of keys, certificates or credentials",
		"Age keys, `archive.env`, the CA of a store, a bundle, and what a CA hands back. A bundle has 20 KiB.")
	PipeWriter = wait("PipeWriter", 3*time.Second, "the wait until somebody opens a pipe to write",
		"A pipe may stand for a config file, an age key or a bundle: `--age-key <(gpg -d key.gpg)`.")
	PipeTime = wait("PipeTime", 2*time.Minute, "the time to read a pipe", "It leaves time to type a passphrase.")
)

// TidyTime is for the one command that holds a second Ctrl-C off.
var TidyTime = wait("TidyTime", 10*time.Second, "the end of `archive look` after a second Ctrl-C",
	"Then it removes the restored data and exits.")

// The archive. No limit may fall below what a release has written.
var (
	ArchiveDocument = size("ArchiveDocument", 1<<20, "a JSON document in an archive", "They have a few KiB.")
	ObjectHeader    = size("ObjectHeader", 4<<20, "the header of an object",
		"Usually 500 bytes. After hours without the store, a segment may note 16,384 moments in 2 MiB.")
	DocumentItems = count("DocumentItems", 1<<16, "the items in a document or a header", "A moment is one item.")
	ZstdWindow    = size("ZstdWindow", 8<<20, "the window of Zstandard", "Objects are written with 1 MiB.")
	SegmentSize   = size("SegmentSize", 320<<20, "a segment, packed or unpacked",
		"A segment ends with the entry that brings it to 4 MiB. An entry has up to 1.5 MiB, unless etcd's "+
			"`--max-request-bytes` was raised.")
	SegmentEntries = count("SegmentEntries", 1<<20, "the entries of a segment", "So many do not fit into 4 MiB.")
	ReadAhead      = size("ReadAhead", 8<<20, "a segment that is read ahead",
		"Sixteen are read at once. A larger one is not refused: it is read when its turn has come.")
	MergedMoments = count("MergedMoments", 1<<20, "the moments in a merged object",
		"It has at most 131,072 entries.")
	CompanionSize  = size("CompanionSize", 128<<20, "an unpacked companion", "One of kubeadm has under 100 KiB.")
	CompanionFile  = size("CompanionFile", 4<<20, "a file in a companion", "No larger one is saved.")
	CompanionFiles = count("CompanionFiles", 1<<15, "the files in a companion", "One of kubeadm has about 20.")
	CompanionPath  = size("CompanionPath", 4<<10, "a path in a companion", "Linux opens no longer one.")
	CompanionDepth = count("CompanionDepth", 64, "the depth of a path in a companion", "kubeadm's have up to 5.")
	CompanionKey   = size("CompanionKey", 8<<10, "a private key that is tried for `--key-hash`", "RSA 4096 has 3 KiB.")
	CompanionKeys  = count("CompanionKeys", 32, "the private keys that are tried for `--key-hash`", "kubeadm makes 3.")
	ManifestSize   = size("ManifestSize", 256<<10, "a manifest with its aliases written out",
		"An apiserver's has 4 KiB. A larger file is saved and restored, but not read as YAML.")
)

// An S3 server.
var (
	StoreError   = size("StoreError", 64<<10, "the text of a store's error", "The rest is not read.")
	StoreAnswer  = size("StoreAnswer", 8<<20, "a store's answer that is no object", "A page of a listing has 400 KiB.")
	StoreHeader  = wait("StoreHeader", 30*time.Second, "the wait for a store's answer", "It is asked three times.")
	StoreSilence = wait("StoreSilence", 2*time.Minute, "a store's silence within an answer",
		"An object may take any time while its bytes keep coming.")
)

// The agent's port. A stranger is a connection that has not called with an agent's or a driver's
// certificate yet.
var (
	Strangers = count("Strangers", 512, "the connections of strangers",
		"For a new one, the agent closes one of the address that has most, a silent one first.")
	StrangersPerAddress = count("StrangersPerAddress", 256, "the connections of strangers from one address",
		"For a new one, the agent closes one of that address.")
	StrangerBytes = size("StrangerBytes", 128<<10, "what a stranger sends",
		"A handshake and a `join` have under 20 KiB. The connection is closed.")
	Callers = count("Callers", 256, "the connections of agents and drivers",
		"For a new one, the agent closes an idle one. If none is idle, it answers 503.")
	CallersPerAddress = count("CallersPerAddress", 128, "the connections of agents and drivers from one address",
		"A driver keeps up to 8.")
	HandshakeTime = wait("HandshakeTime", 5*time.Second, "a TLS handshake, and for a request's header",
		"The connection is closed.")
	RequestTime   = wait("RequestTime", 10*time.Second, "the time to send a request", "The connection is closed.")
	AnswerTime    = wait("AnswerTime", time.Minute, "the time to answer", "The slowest RPCs wait for a process to end.")
	IdleTime      = wait("IdleTime", 2*time.Minute, "the time between two calls", "The connection is closed.")
	RequestHeader = size("RequestHeader", 16<<10, "a request's header", "The agent answers 431.")
	RequestSize   = size("RequestSize", 1<<20, "a request's body", "A spec has a few KiB. The agent answers 413.")
	RequestItems  = count("RequestItems", 1<<14, "the items in a request",
		"The report of a recovery has most: one for each step. The agent answers 413.")
	SmallRequest  = size("SmallRequest", 16<<10, "a request that is read without waiting", "Nearly all are smaller.")
	LargeRequests = count("LargeRequests", 4, "the larger requests that are read at once", "Further ones wait.")
	AnswerSize    = size("AnswerSize", 16<<20, "an agent's answer", "A node's part of a support bundle is the largest.")
	AnswerItems   = count("AnswerItems", 1<<17, "the items in an agent's answer", "A page of the journal has 2,048.")
	JSONDepth     = count("JSONDepth", 64, "the depth of JSON", "It holds for requests, answers and the archive.")
)
