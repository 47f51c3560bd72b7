package api

import (
	"slices"
	"time"
)

// CopyRecord says which data a node's volume holds. The node keeps it outside of what tasks see, so it outlives the
// node's identity and the state of the servers.
type CopyRecord struct {
	// ID tells this copy from all others. It is random, and empty for a system path.
	ID    string      `json:",omitempty"`
	Label VolumeLabel `json:",omitzero"`
	// Replaces lists the copies whose place this one has taken through moves and restores, the latest first.
	Replaces []string `json:",omitempty"`
	// Chosen is when the move or restore began that made it take their place, by the cluster's clock.
	Chosen time.Time `json:",omitzero"`
	// Restore is the ID of the latest restore, import or recovery of the data. It goes along when the volume is moved.
	Restore string `json:",omitempty"`
	// MarkedReplaced is the node's note that the copy is CopyReplaced, for servers that forget it. Only the node and
	// the volume's row read it. Everybody else asks NodeVolume.State.
	MarkedReplaced bool `json:",omitempty"`
	// LastWrite is when a file of a replaced copy last changed, or zero if that is unknown.
	LastWrite time.Time `json:",omitzero"`
	// Filled means that the volume has had files; directories don't count. That goes along when it is moved.
	Filled bool `json:",omitempty"`
	// Backups counts the backups that have begun of this copy. A disk that is rolled back has counted fewer than its
	// latest backup says.
	Backups uint64 `json:",omitempty"`
	// Emptied means that the data was gone when an instance was about to start: the directory was another one, or it
	// was empty and has backups. No task may use the volume until the data is back, or the volume is released.
	Emptied bool `json:",omitempty"`
	// StartedEmpty is when an instance last started although the files were gone. That needs a volume without a backup
	// block, and no database's.
	StartedEmpty time.Time `json:",omitzero"`
}

// Continues reports whether this is the copy with the given ID, or has taken its place.
func (r CopyRecord) Continues(id string) bool { return r.ID == id || slices.Contains(r.Replaces, id) }

// MaxReplaces limits CopyRecord.Replaces.
const MaxReplaces = 16

func (r CopyRecord) equal(o CopyRecord) bool {
	return r.ID == o.ID && r.Label == o.Label && slices.Equal(r.Replaces, o.Replaces) &&
		r.MarkedReplaced == o.MarkedReplaced && r.Emptied == o.Emptied &&
		r.StartedEmpty.Equal(o.StartedEmpty) && r.Chosen.Equal(o.Chosen)
}

// TrashRetention is how long a node keeps data that was deleted or replaced. It covers a long weekend.
const TrashRetention = 5 * 24 * time.Hour

// TrashedCopy is the data that a volume had when it was deleted or replaced.
type TrashedCopy struct {
	ID         string
	Volume     string
	Label      VolumeLabel   `json:",omitzero"`
	Namespaces NamespaceList `json:",omitempty"`
	Host       bool          `json:",omitempty"` // the volume came from the node's configuration
	At, Until  time.Time     // by the node's clock, in UTC
	Size       int64         `json:",omitempty"` // bytes; 0 until it has been measured
	Move       string        `json:",omitempty"` // the VolumeMove that replaced the data; empty if it was deleted
	Path       string        // where the files are on the node
	// History has the CopyRecord.ID that the data had, and then its Replaces. A recovered copy continues it.
	History []string `json:",omitempty"`
}

// VolumeRecovery is a request to use another copy of a volume: one in a node's trash, or one that no instance uses.
type VolumeRecovery struct {
	// Copy is a prefix of TrashedCopy.ID or CopyRecord.ID. It can be omitted if there is only one such copy.
	Copy string `json:",omitempty"`
	// Node is the node that has the copy. It is only needed if a machine was cloned. See VolumeLocation.
	Node string `json:",omitempty"`
	// Instance gets the copy. It can be omitted unless several instances have a volume with the name.
	Instance string `json:",omitempty"`
	NoUndo   bool   `json:",omitempty"` // see VolumeRestoreRequest
}

// RestoreSource is where a VolumeRestore takes its files from.
type RestoreSource string

// The sources of a restore.
const (
	FromBackup RestoreSource = ""
	FromTrash  RestoreSource = "trash"  // a TrashedCopy on the destination
	FromVolume RestoreSource = "volume" // the destination's volume, as it is
	FromUpload RestoreSource = "upload" // a user's files; see Volumes.ImportVolume
)
