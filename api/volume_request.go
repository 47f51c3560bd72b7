package api

import (
	"context"
	"slices"
	"time"
)

// Volumes is the API for querying and managing node volumes.
type Volumes interface {
	// ListVolumes returns the volumes of all nodes, sorted by name and node. Query.Prefix applies to volume names.
	ListVolumes(ctx context.Context, q Query) ([]*VolumeView, ReadMeta, error)
	// CreateVolume creates a volume on a node and returns when tasks can use it. It returns CodeUnavailable if the node
	// is not ready and connected, and CodeConflict if the node already has a volume with this name.
	CreateVolume(ctx context.Context, o VolumeOrder, w WriteMeta) (*VolumeView, error)
	// DeleteVolume deletes a volume that was created with CreateVolume. It returns CodeConflict, without changing
	// anything, if the volume is in use or is defined in the node's configuration.
	DeleteVolume(ctx context.Context, name string, r VolumeRemoval, w WriteMeta) (*VolumeView, error)
	// MoveVolume starts to move a volume with its data to another node, and stops the instances that use it. If the
	// same move is already in progress, it returns that move.
	MoveVolume(ctx context.Context, name string, r VolumeMoveRequest, w WriteMeta) (*VolumeMove, error)
	// CancelVolumeMove cancels a move. It returns CodeConflict if the data is no longer being copied.
	CancelVolumeMove(ctx context.Context, name string, from VolumeLocation, w WriteMeta) (*VolumeMove, error)
	// ListVolumeMoves returns the current and the most recent moves, oldest first.
	ListVolumeMoves(ctx context.Context, q Query) ([]*VolumeMove, ReadMeta, error)
	// ReleaseVolume deletes the bindings to a volume, so that their slots can start on other nodes with other data. It
	// returns CodeConflict if the volume is in use. The node does not have to exist anymore.
	ReleaseVolume(ctx context.Context, name string, on VolumeLocation, w WriteMeta) (*VolumeView, error)
}

// VolumeLocation selects one of the volumes with the same name.
type VolumeLocation struct {
	Node string `json:",omitempty"` // see VolumeOrder; optional if there is only one choice
}

// VolumeOrder is a request to create a volume.
type VolumeOrder struct {
	Name string
	Node string // name, ID or unique ID prefix; optional if the cluster has only one node
	// Access is the most permissive access mode that tasks can request. It defaults to AccessMultiWriter.
	Access string `json:",omitempty"`
}

// Check returns an error if the request is invalid, regardless of the state.
func (o *VolumeOrder) Check() error {
	if err := CheckName(o.Name); err != nil {
		return Errorf(CodeInvalid, "volume name %.80q %w", o.Name, err)
	}
	if o.Access != "" && !slices.Contains(AccessModes(), o.Access) {
		return Errorf(CodeInvalid, "%w", notOneOf("access", o.Access, AccessModes()...))
	}
	return nil
}

// VolumeRemoval is a request to delete a volume.
type VolumeRemoval struct {
	Node string `json:",omitempty"` // see VolumeOrder; optional if only one node has a volume with this name
	// Data also deletes the files in the volume. Otherwise, they stay on the node, and a new volume with the same name
	// will contain them.
	Data bool `json:",omitempty"`
}

// VolumeView is the API representation of a volume.
type VolumeView struct {
	NodeVolume
	NodeID     string
	NodeName   string
	NodeStatus NodeStatus // "" if the node has been removed
	Hold       VolumeUsers
	Claims     []VolumeClaim   `json:",omitempty"` // instances that have not ended, sorted by name
	Gone       bool            `json:",omitempty"` // the node no longer reports it, but it is still in use or bound
	Bindings   []VolumeBinding `json:",omitempty"` // slots whose data is in the volume
	Move       *VolumeMove     `json:",omitempty"` // set while a move keeps tasks from using the volume
	// Kept means that files were not deleted. After CreateVolume, the new volume contains the files of an earlier one.
	// After DeleteVolume, the files are still on the node.
	Kept bool `json:",omitempty"`
}

// VolumeClaim is an instance that uses a volume.
type VolumeClaim struct {
	Allocation string // allocation ID
	Name       string // e.g. web[0]
	Job        string
	Access     string
	Phase      Phase
	Desired    Desired
}

// VolumeStep is a step in creating, moving or deleting a volume. Servers send it to the node.
type VolumeStep string

const (
	// VolumeMake creates the volume and makes it available to tasks.
	VolumeMake VolumeStep = "make"
	// VolumeWithdraw makes the volume unavailable to new tasks. The node refuses if an instance uses it. If no other
	// step follows within half a minute, the node makes the volume available again.
	VolumeWithdraw VolumeStep = "withdraw"
	// VolumeOffer makes a withdrawn volume available again.
	VolumeOffer VolumeStep = "offer"
	// VolumeRemove deletes the volume. The node refuses unless it is withdrawn.
	VolumeRemove VolumeStep = "remove"
	// VolumeAccept checks that the node can receive a moved volume. It does not change anything.
	VolumeAccept VolumeStep = "accept"
	// VolumeProgress returns how much of a moved volume the node has received, or CodeConflict if the copy has failed.
	VolumeProgress VolumeStep = "progress"
	// VolumeDiscard deletes the copy that a failed move has made, if there is one.
	VolumeDiscard VolumeStep = "discard"
	// VolumeRetire deletes the original of a volume that has moved to another node, if it still exists.
	VolumeRetire VolumeStep = "retire"
)

// VolumeChange asks a node to perform a step.
type VolumeChange struct {
	Step    VolumeStep
	Name    string
	Access  string `json:",omitempty"` // of a new volume
	By      string `json:",omitempty"` // user who requested a new volume
	Request string `json:",omitempty"` // ID of the request or move, which makes the step idempotent
	Data    bool   `json:",omitempty"` // VolumeRemove only: also delete the files
	// Created is when the volume to retire was created. It keeps a delayed request from deleting a newer volume.
	Created time.Time `json:",omitzero"`
}

// VolumeDone is a node's response to a VolumeChange.
type VolumeDone struct {
	Volume NodeVolume
	Kept   bool // see VolumeView.Kept; after a cleanup: the node has an unrelated volume with this name

	Copied, Total int64 // VolumeProgress only: bytes
	Received      bool  // VolumeProgress only: the copy is complete and on disk
}
