package api

import "time"

// VolumeMoveRequest is a request to move a volume and its data to another node.
type VolumeMoveRequest struct {
	From string `json:",omitempty"` // see VolumeOrder.Node; optional if only one node besides To has the volume
	To   string
}

// VolumeMoveStage is the stage of a VolumeMove.
type VolumeMoveStage string

// A move goes through the first four stages. Until the end of MoveCopying, it can fail or be cancelled. It then goes
// through the last two.
const (
	MoveStopping  VolumeMoveStage = "stopping"  // the instances that use the volume are stopping
	MoveCopying   VolumeMoveStage = "copying"   // the data is being copied
	MoveSwitched  VolumeMoveStage = "switched"  // tasks use the copy; the old node still has to delete the original
	MoveComplete  VolumeMoveStage = "complete"  // only the new node has the volume
	MoveReverting VolumeMoveStage = "reverting" // tasks use the original; the new node still has to delete the copy
	MoveFailed    VolumeMoveStage = "failed"    // only the old node has the volume
)

// VolumeMove is the move of a volume from one node to another.
type VolumeMove struct {
	ID               string
	Volume           NodeVolume // the original
	From, To         string     // node IDs
	FromName, ToName string
	Stage            VolumeMoveStage
	Copied, Total    int64  // bytes
	Failure          Reason `json:",omitempty"` // why the move failed; the HTTP API returns it in English
	By               string `json:",omitempty"`
	StartedAt        time.Time
}

// Undecided reports whether the move can still fail or be cancelled.
func (m *VolumeMove) Undecided() bool { return m.Stage == MoveStopping || m.Stage == MoveCopying }

// Ended reports whether there is nothing left to do.
func (m *VolumeMove) Ended() bool { return m.Stage == MoveComplete || m.Stage == MoveFailed }

// Locks reports whether tasks must not use the volume on this node. At least one of the two nodes is locked for as long
// as both may have the data.
func (m *VolumeMove) Locks(node string) bool {
	return node == m.From && (m.Undecided() || m.Stage == MoveSwitched) ||
		node == m.To && (m.Undecided() || m.Stage == MoveReverting)
}
