package api

import "time"

// VolumeMoveRequest is a request to move a volume and its data to another node.
type VolumeMoveRequest struct {
	// From is the source node (see VolumeOrder.Node). It can be omitted if only one node other than the destination has
	// the volume.
	From string `json:",omitempty"`
	To   string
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
}

// Undecided reports whether the move can still fail or be canceled.
func (m *VolumeMove) Undecided() bool { return m.Stage == MoveStopping || m.Stage == MoveCopying }

// Ended reports whether the move has reached a terminal stage.
func (m *VolumeMove) Ended() bool { return m.Stage == MoveComplete || m.Stage == MoveFailed }

// Locks reports whether the move prevents tasks from using the volume on the given node. A move always locks at least
// one of its two nodes until it ends, so the original and the copy are never in use at the same time.
func (m *VolumeMove) Locks(node string) bool {
	return node == m.From && (m.Undecided() || m.Stage == MoveSwitched) ||
		node == m.To && (m.Undecided() || m.Stage == MoveReverting)
}
