package api

import (
	"context"
	"io"
	"strings"
	"time"
)

// Volumes is the API for querying and managing node volumes.
type Volumes interface {
	ListVolumes(ctx context.Context, q Query) ([]*VolumeView, ReadMeta, error)
	CreateVolume(ctx context.Context, o VolumeOrder, w WriteMeta) (*VolumeView, error)
	DeleteVolume(ctx context.Context, name string, r VolumeRemoval, w WriteMeta) (*VolumeView, error)
	RecoverVolume(ctx context.Context, name string, r VolumeRecovery, w WriteMeta) (*VolumeMove, error)
	ImportVolume(ctx context.Context, name string, to VolumeLocation, w WriteMeta) (*VolumeMove, error)
	UploadVolume(ctx context.Context, move string, archive io.Reader, w WriteMeta) error
	MoveVolume(ctx context.Context, name string, r VolumeMoveRequest, w WriteMeta) (*VolumeMove, error)
	CancelVolumeMove(ctx context.Context, name string, from VolumeLocation, w WriteMeta) (*VolumeMove, error)
	ListVolumeMoves(ctx context.Context, q Query) ([]*VolumeMove, ReadMeta, error)
	ReleaseVolume(ctx context.Context, name string, on VolumeLocation, w WriteMeta) (*VolumeView, error)
	HandOverVolume(ctx context.Context, name string, r VolumeHandover, w WriteMeta) (*VolumeView, error)
}

// VolumeLocation disambiguates between volumes that share a name.
type VolumeLocation struct {
	// Node has the same format as VolumeOrder.Node. It can be omitted if the volume name is unambiguous.
	Node string `json:",omitempty"`
}

// Matches reports whether l selects the node with the given ID and name. An empty location matches every node. Short ID
// prefixes don't match, because they could collide with other nodes' names.
func (l VolumeLocation) Matches(id, name string) bool {
	const shortID = 8
	if l.Node == "" || l.Node == name {
		return true
	}
	return len(l.Node) >= shortID && strings.HasPrefix(id, l.Node)
}

// VolumeOrder is a request to create a volume.
type VolumeOrder struct {
	Name string // required
	Node string // name, ID or unique ID prefix; optional if only one node is up
	// Namespace is the only namespace that may use the volume, and becomes part of its name; see AskedVolume. If it
	// is empty, the name decides.
	Namespace string `json:",omitempty"`
}

// VolumeRemoval is a request to delete a volume.
type VolumeRemoval struct {
	// Node has the same format as VolumeOrder.Node. It can be omitted if only one node has a volume with this name.
	Node string `json:",omitempty"`
	// Copy is a prefix of TrashedCopy.ID. If it is set, that copy is deleted for good, and the volume is left alone.
	Copy string `json:",omitempty"`
	// NoUndo deletes the volume's files for good. Like Copy, it needs CapExec.
	NoUndo bool `json:",omitempty"`
}

// VolumeView is the API representation of a volume.
type VolumeView struct {
	NodeVolume
	NodeID     string
	NodeName   string
	NodeStatus NodeStatus // "" if the node has been removed
	Hold       VolumeUsers
	Claims     []VolumeClaim `json:",omitempty"` // non-terminal instances, sorted by name
	// Unknown means that NodeStatus and Claims may be out of date. See MarkUnknown.
	Unknown bool `json:",omitempty"`
	// Gone is set if the volume is still in use or bound even though the node no longer reports it.
	Gone     bool            `json:",omitempty"`
	Bindings []VolumeBinding `json:",omitempty"` // slots whose data is in the volume
	// Move is set while the volume is unavailable to tasks because it is being moved.
	Move *VolumeMove `json:",omitempty"`
	// Problem is set if the volume was emptied, or is a second copy that needs a decision.
	Problem *Problem `json:",omitempty"`
	// Backups has one entry for each store, if the volume is or was backed up.
	Backups []VolumeBackupStatus `json:",omitempty"`
	// BackupFault is the worst fault in Backups at the time of the request.
	BackupFault BackupFault `json:",omitempty"`
	// LastBackup sums up Backups. It is unset if the caller may not see them.
	LastBackup LastBackup `json:",omitzero"`
	// Rehearsals says when its backups were tried, and how that went.
	Rehearsals Rehearsals `json:",omitzero"`
	// Standby is only set for a PostgreSQL with failover.
	Standby StandbyStatus `json:",omitzero"`
	// Trash has the volume's earlier data on this node, oldest first. A deleted volume is listed while it has any.
	Trash []TrashedCopy `json:",omitempty"`
	// Kept, from CreateVolume, means that the new volume's directory already existed.
	Kept bool `json:",omitempty"`
}

// Deleted reports whether nothing is left of the volume but its Trash.
func (v *VolumeView) Deleted() bool { return v.Gone && len(v.Claims)+len(v.Bindings) == 0 }

// VolumeClaim records an instance's use of a volume.
type VolumeClaim struct {
	Allocation string // allocation ID
	Name       string // e.g. web[0]
	Job        string
	Access     string
	Phase      Phase
	Desired    Desired
}

// VolumeMoveRequest is a request to move a volume and its data to another node. The volumes that must be on one node
// with it go along; see VolumeMove.Set.
type VolumeMoveRequest struct {
	// From is the source node (see VolumeOrder.Node). It can be omitted if only one node other than the destination has
	// the volume.
	From string `json:",omitempty"`
	To   string // required
}

// VolumeMoveStage is the stage of a VolumeMove.
type VolumeMoveStage string

// A successful move goes through the first four stages. A move can fail or be canceled at any point before MoveCopying
// completes. In that case, it goes through the last two stages.
const (
	MoveStopping  VolumeMoveStage = "stopping"  // the instances that use the volume are stopping
	MoveCopying   VolumeMoveStage = "copying"   // the data is being copied
	MoveSwitched  VolumeMoveStage = "switched"  // tasks use the copy; the old node still has to delete the original
	MoveComplete  VolumeMoveStage = "complete"  // only the new node has the volume
	MoveReverting VolumeMoveStage = "reverting" // tasks use the original; the new node still has to delete the copy
	MoveFailed    VolumeMoveStage = "failed"    // only the old node has the volume
)

// MoveChecking is the first stage of a restore. The instances keep running while the backup is read, and until it is
// clear whether their node is lost. Unless VolumeDone.NeedsStop is set, this stage already copies the data. The
// moves of the volumes that go along wait in it.
const MoveChecking VolumeMoveStage = "checking"

// VolumeMove tracks a volume's move from one node to another.
type VolumeMove struct {
	ID               string
	Volume           NodeVolume // the original
	From, To         string     // node IDs
	FromName, ToName string
	Stage            VolumeMoveStage
	Copied, Total    int64  // bytes
	Failure          Reason `json:",omitempty"` // why the move failed; rendered as text by the HTTP API
	By               string `json:",omitempty"`
	StartedAt        time.Time
	// Set is the same for the moves of volumes that must be on one node. They all succeed, or all fail.
	Set string
	// Received means that the destination has the data, and waits for the rest of the set.
	Received bool `json:",omitempty"`
	// Replaces is what the destination records once the move has switched. See CopyRecord.
	Replaces []string `json:",omitempty"`
	// Backup is set if the data comes from a backup or an earlier copy. From is then the node whose volume is
	// replaced. It may be empty, or the same as To. Such a move begins with MoveChecking.
	// During MoveSwitched, the node puts the files in place.
	Backup *VolumeRestore `json:",omitempty"`
	// Promotion is set if the destination has the data already, as the volume's standby.
	Promotion Promotion `json:",omitempty"`
	// Warnings is only set in the answer to the request that starts a restore.
	Warnings []Problem `json:",omitempty"`
}

// IsRestore reports whether the move replaces the volume's data with a backup, an upload or an earlier copy. A plain
// move takes the present data to another node.
func (m *VolumeMove) IsRestore() bool { return m.Backup != nil }

// RestoresFrom reports whether the move is a restore with the given kind of source.
func (m *VolumeMove) RestoresFrom(source RestoreSource) bool {
	return m.IsRestore() && m.Backup.Source == source
}

// IsImport reports whether a user uploads the move's data.
func (m *VolumeMove) IsImport() bool { return m.RestoresFrom(FromUpload) }

// Cancelable reports whether the move can still fail or be canceled.
func (m *VolumeMove) Cancelable() bool {
	return m.Stage == MoveChecking || m.Stage == MoveStopping || m.Stage == MoveCopying
}

// Ended reports whether the move has reached a terminal stage.
func (m *VolumeMove) Ended() bool { return m.Stage == MoveComplete || m.Stage == MoveFailed }

// Locks reports whether the move prevents tasks from using the volume on the given node. A move always locks at least
// one of its two nodes until it ends, so the original and the copy are never in use at the same time.
func (m *VolumeMove) Locks(node string) bool {
	if m.IsRestore() && m.Stage == MoveSwitched {
		return node == m.To // The other copy is replaced.
	}
	switch {
	case m.Cancelable():
		return node == m.From || node == m.To
	case m.Stage == MoveSwitched:
		return node == m.From
	case m.Stage == MoveReverting:
		return node == m.To
	}
	return false
}
