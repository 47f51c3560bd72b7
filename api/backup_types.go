package api

import (
	"context"
	"time"
)

// Backups is the API for the backups configured in the servers' backup blocks. All methods return CodeInvalid if the
// leader has no backup block.
type Backups interface {
	// ListBackups reads the verified backups of all clusters from all stores.
	ListBackups(ctx context.Context) (*BackupList, error)
	// BackUp writes a backup to every store and verifies it. A failure in one store doesn't affect the others.
	BackUp(ctx context.Context, w WriteMeta) (*BackupList, error)
	// RestoreBackup is like Operator.RestoreSnapshot, but reads the named backup from the first store that has an
	// intact copy.
	RestoreBackup(ctx context.Context, name string, o RestoreOptions, w WriteMeta) error
}

// Backup describes a snapshot that was written to a store, read back and restored successfully.
type Backup struct {
	Name     string
	To       string `json:",omitempty"` // the store
	Cluster  string // cluster ID
	Index    uint64 // Raft index of the snapshot
	Size     int64  // bytes
	SHA256   string
	Verified time.Time

	Jobs, Nodes, Instances int
}

// BackupList holds the backups from all stores, along with an error for each store that failed.
type BackupList struct {
	Cluster string   // ID of the responding cluster
	Backups []Backup // newest first
	Errors  []BackupError
}

// BackupError describes why a store, or a file in it, could not be used.
type BackupError struct{ To, Message string }

// BackupTarget is the status of a backup block.
type BackupTarget struct {
	To    string
	Every time.Duration
	// LastVerified is zero if the store has no backup of this cluster, or if the leader was never able to read it.
	LastVerified time.Time `json:",omitzero"`
	Error        string    `json:",omitempty"` // why the latest attempt failed
	// Unknown is set if the response came from a follower, or if a new leader has no result for the store yet.
	Unknown bool `json:",omitempty"`
}
