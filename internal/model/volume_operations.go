package model

import (
	"time"

	"cube/api"
)

// VolumeStep is an operation that a server asks a node to perform when creating, moving or deleting a volume.
type VolumeStep string

const (
	// VolumeMake creates the volume and makes it available to tasks.
	VolumeMake VolumeStep = "make"
	// VolumeWithdraw makes the volume unavailable to new tasks. It fails if an instance is using the volume. If no
	// further step arrives within 30 seconds, the node makes the volume available again.
	VolumeWithdraw VolumeStep = "withdraw"
	// VolumeOffer makes a withdrawn volume available again.
	VolumeOffer VolumeStep = "offer"
	// VolumeRemove deletes the volume. It fails unless the volume has been withdrawn first.
	VolumeRemove VolumeStep = "remove"
	// VolumeAccept checks that the node can receive the volume being moved. It has no side effects.
	VolumeAccept VolumeStep = "accept"
	// VolumeProgress returns how much of the volume the node has received so far, or CodeConflict if the copy failed.
	VolumeProgress VolumeStep = "progress"
	// VolumeDiscard deletes any copy left behind by a failed move.
	VolumeDiscard VolumeStep = "discard"
	// VolumeRetire deletes the original after a move to another node. A configured one is marked as replaced.
	VolumeRetire VolumeStep = "retire"
	// VolumeInstall replaces a volume's files with the restored ones that wait beside them, if there are any. It can't
	// be undone, so it follows MoveSwitched. The volume must stay locked on the node until this step has succeeded.
	VolumeInstall VolumeStep = "install"
	// VolumeContinue records that a moved volume has taken the place of its original.
	VolumeContinue VolumeStep = "continue"
	// VolumeMarkReplaced sets CopyRecord.MarkedReplaced.
	VolumeMarkReplaced VolumeStep = "mark-replaced"
	// VolumeRelabel sets CopyRecord.Label.
	VolumeRelabel VolumeStep = "relabel"
	// VolumeRenew makes an emptied or replaced volume a new one, with the files that it has.
	VolumeRenew VolumeStep = "renew"
	// VolumeErase deletes a copy from the trash.
	VolumeErase VolumeStep = "erase"
	// VolumeCheckSeed answers a SeedQuery. It changes no files.
	VolumeCheckSeed VolumeStep = "check-seed"
	// VolumeCompare sets VolumeDone.Unchanged. VolumeChange.Request is the ID of a backup.
	VolumeCompare VolumeStep = "compare"
	// VolumeLook sets VolumeDone.HasFiles, IsFile and IsSQLite for VolumeChange.Subpath.
	VolumeLook VolumeStep = "look"
	// VolumeLookAtHost sets VolumeDone.IsSQLite for the host path in VolumeChange.Subpath.
	VolumeLookAtHost VolumeStep = "look-at-host"
	// VolumeLead gives the PostgreSQL in a volume the settings of a StandbyOrder, or takes Cube's settings out.
	VolumeLead VolumeStep = "lead"
	// VolumeFollow does the same for a standby whose files have arrived.
	VolumeFollow VolumeStep = "follow"
	// VolumePromote makes a standby the volume that a move has delivered.
	VolumePromote VolumeStep = "promote"
	// VolumeDismiss puts a standby into the trash. With StandbyOrder.Keep, it becomes a replaced copy instead.
	VolumeDismiss VolumeStep = "dismiss"
)

// VolumeChange asks a node to perform a step.
type VolumeChange struct {
	Step    VolumeStep
	Name    string
	By      string `json:",omitempty"` // user who requested the new volume
	Request string `json:",omitempty"` // ID of the request or move, which makes the step idempotent
	NoUndo  bool   `json:",omitempty"` // the data that the step removes doesn't go to the trash
	// Namespaces lists the namespaces that may use the new volume.
	Namespaces api.NamespaceList `json:",omitempty"`
	// Copy is the ID of the copy that the step is meant for, so that a delayed request can't hit a newer one.
	Copy     string          `json:",omitempty"`
	ReadOnly bool            `json:",omitempty"` // for the new volume
	Filled   bool            `json:",omitempty"` // for the new volume
	Label    api.VolumeLabel `json:",omitzero"`  // for the new volume, VolumeRelabel and VolumeRenew
	// Replaces, Chosen and Restore are for VolumeInstall and VolumeContinue. See CopyRecord.
	Replaces []string  `json:",omitempty"`
	Chosen   time.Time `json:",omitzero"`
	Restore  string    `json:",omitempty"`
	// Import means that the received data is a user's archive, which the node treats like a backup.
	Import bool `json:",omitempty"`
	// Overwrite allows a restore or an import into a volume that has files.
	Overwrite bool `json:",omitempty"`
	// Rehearsal is the allocation that gets a restored backup, in place of the node's volume.
	Rehearsal api.ID `json:",omitempty"`

	Subpath string    `json:",omitempty"` // for VolumeLook
	Seed    SeedQuery `json:",omitzero"`

	Standby StandbyOrder `json:",omitzero"`
}

// StandbyOrder has what the steps for a standby need. VolumeChange.Copy is the ID of the home or of the standby.
type StandbyOrder struct {
	Number    OrderNumber `json:",omitzero"`
	Directory string      `json:",omitempty"` // see api.Primary
	// Settings and Rules are Cube's lines for postgresql.conf and pg_hba.conf. Passwords is a file for the standby.
	Settings, Rules, Passwords string `json:",omitempty"`
	// Files has the primary's own configuration, for the standby.
	Files map[string][]byte `json:",omitempty"`
	Keep  bool              `json:",omitempty"`
}

// OrderNumber names the state that an order follows from. A node rejects an order that is older than one that it has
// carried out. It only remembers that while its agent runs, so it also rejects those for an earlier run.
type OrderNumber struct {
	Incarnation uint64 // see api.Node
	Epoch       uint32
	Index       uint64
}

// StandbyAnswer is what a node finds when it carries out a StandbyOrder.
type StandbyAnswer struct {
	Changed bool              `json:",omitempty"` // the database has to read its settings again
	Files   map[string][]byte `json:",omitempty"` // from VolumeLead; see StandbyOrder
	Foreign string            `json:",omitempty"` // likewise: a file of the volume that is outside the database
}

// SeedQuery asks a node about a volume's seed.
type SeedQuery struct {
	WantFiles bool `json:",omitempty"`
}

// SeedAnswer is the answer to a SeedQuery.
type SeedAnswer struct {
	Digest    string // of the seed that the volume last got
	Size      int64  // of that seed's files
	Empty     bool
	Untouched bool     // it has nothing but that seed, if any
	Files     []string `json:",omitempty"` // of an untouched volume, with WantFiles
}

// VolumeDone is a node's response to a VolumeChange.
type VolumeDone struct {
	Volume api.NodeVolume // has no ID if VolumeDiscard or VolumeRetire has left none with that name
	Kept   bool           // from VolumeMake; see VolumeView.Kept
	// Trashed, from VolumeRemove and VolumeInstall, is what has become of the old data, if there was any.
	Trashed *api.TrashedCopy `json:",omitempty"`

	Copied, Total int64 // in bytes; only set for VolumeProgress
	Received      bool  // Received indicates that the copy is complete and on disk. It is set only for VolumeProgress.
	// NeedsStop, from VolumeProgress, means that a restore can't copy its files until the volume's users have stopped.
	NeedsStop bool

	HasFiles, IsFile bool // from VolumeLook; neither is set for what is missing or empty
	IsSQLite         bool // the file is a SQLite database

	Seed    SeedAnswer    `json:",omitzero"`
	Standby StandbyAnswer `json:",omitzero"`
	// Unchanged, from VolumeCompare, means that the backup surely has all that is in the volume.
	Unchanged bool `json:",omitempty"`
}

// TaskOfJob is a task with its job.
type TaskOfJob struct {
	Job  *api.Job
	Task *api.Task
}
