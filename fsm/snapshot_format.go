package fsm

// Header describes a persisted snapshot.
type Header struct {
	Format     uint16
	Index      uint64 // index of the latest log entry in the snapshot
	ClusterID  string
	Epoch      uint32
	FSMVersion uint16
}

// A persisted snapshot consists of the magic string, the format version and a series of sections. Each section is a tag
// followed by length-prefixed blocks. Rows never span blocks, and a zero-length block terminates the section. The file
// ends with the sectionEnd tag and a SHA-256 digest of all preceding bytes.
const (
	snapshotMagic = "CUBESNAP"
	// SnapshotHeadSize is the size of the magic string and the format.
	SnapshotHeadSize = len(snapshotMagic) + 2

	blockSize = 64 << 10 // a block is flushed once it reaches this size
	maxBlock  = 1 << 30  // maxBlock guards against corrupt length prefixes. It is larger than any valid row.
)

// The tags of the first section and of the end of the file. The other tags are in schema.
const (
	sectionEnd   uint8 = 0
	sectionState uint8 = 1
)
