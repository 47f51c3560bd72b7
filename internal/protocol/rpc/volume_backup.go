package rpc

import (
	"time"

	"cube/api"
	"cube/internal/lib/pgwal"
	"cube/internal/model"
)

// BackupOrder asks a node to back up a volume to a repository that exists.
type BackupOrder struct {
	Volume   string
	Copy     string // see api.CopyRecord.ID; the node refuses to back up another volume of the same name
	Password string
	Policy   api.VolumeBackupPolicy
	// Together names the volumes that are copied in one pause, including this one. Each gets its own order.
	Together JointBackup `json:",omitzero"`
	MinCount uint64      // what api.CopyRecord.Backups is at least before this backup is counted
	// MayEmpty lets the program start even if the volume is empty later. It may be a queue that nobody wants backed up.
	MayEmpty bool     `json:",omitempty"`
	Exclude  []string // see restic.Pass
	// Allocation is the instance that runs Policy.Command.
	Allocation api.ID
	// These are the Snapshot, Flushed and Finished of the repository's latest good backup. Without them, the node
	// reads every file.
	Parent                        string
	ParentFlushed, ParentFinished time.Time
}

// JointBackup names the orders that share a pause.
type JointBackup struct {
	ID      string
	Volumes []string
}

// BackupResult describes the one snapshot that a successful backup adds. A failed backup normally adds none.
type BackupResult struct {
	Snapshot          string // 64 hexadecimal digits
	Files, Size       int64
	Count             uint64 // see api.CopyRecord.Backups
	Paused            time.Duration
	Busy              time.Duration `json:",omitempty"` // the CPU time that it has taken on the node
	Moment            string        // the same for the volumes that were copied in one pause; empty without a pause
	Flushed, Finished time.Time     // by the node's clock; see BackupOrder.ParentFlushed
	Root              VolumeRoot    // zero for a dump
}

// VolumeRoot is the metadata of a volume's directory, which restic doesn't store.
type VolumeRoot struct {
	UID, GID uint32
	Mode     uint32 // as in chmod(2)
	Modified time.Time
	Xattrs   map[string][]byte `json:",omitempty"`
}

// RestoreOrder asks a node to restore a volume's files.
type RestoreOrder struct {
	Change   model.VolumeChange // as for Worker.ReceiveVolume
	Trashed  string             // the ID of a copy in the node's trash, in place of the fields below
	Password string
	Snapshot string
	Size     int64 // see BackupResult; it includes Log
	Root     VolumeRoot
	// Log is what the node adds to a PostgreSQL database in the snapshot. It gets the bytes with OpenLog.
	Log *pgwal.Span `json:",omitempty"`
}
