package api

import (
	"cmp"
	"slices"
	"time"

	"cube/api/reason"
)

// Volume is lasting data. It has one owner, and at most one copy that tasks use. See fsm/volume/DESIGN.md.
type Volume struct {
	ID   string
	Name string // of its directory on a node
	VolumeLabel
	Copies []Copy
	// Found is set while the servers only know the volume from a node's report.
	Found bool `json:",omitempty"`
	// LastUse is how the owner used a VolumePerNode until it was purged. Other volumes have bindings for that.
	LastUse VolumeUse `json:",omitzero"`
	Standby Standby   `json:",omitzero"`
}

// VolumeLabel says whose data a volume holds. Nodes and backups keep it too, for servers that have lost their state.
type VolumeLabel struct {
	Kind   VolumeKind `json:",omitempty"`
	Owner  string     `json:",omitempty"` // see Job.VolumeOwner; empty for a directory that no job has written to
	Source string     `json:",omitempty"` // what the owner's task file calls the volume
	Slot   uint32     `json:",omitempty"` // the instance that it was made for
}

// VolumeKind says how a job gets a volume.
type VolumeKind string

// The kinds of volume.
const (
	VolumeOffered  VolumeKind = ""          // a directory that a node offers; other nodes may have one of the same name
	VolumeOwn      VolumeKind = "own"       // Cube creates it for the job, under a name that is unique
	VolumePerNode  VolumeKind = "per-node"  // Cube creates one on each node, for a job that runs on all
	VolumeBorrowed VolumeKind = "borrowed"  // only in a VolumeRequest: the volume is another job's
	VolumeHostPath VolumeKind = "host-path" // only from HostBinding.AsVolume
)

// OwnVolumeKind returns the kind of the volumes that Cube creates for the job.
func (j *Job) OwnVolumeKind() VolumeKind {
	if j.Type.EveryNode() {
		return VolumePerNode
	}
	return VolumeOwn
}

// Copy is a volume's data on one node.
type Copy struct {
	ID       string `json:",omitempty"` // see CopyRecord and TrashedCopy; empty until the node has reported it
	NodeID   string
	NodeName string // can still be shown after the node is removed
	State    CopyState
	Replaces []string  `json:",omitempty"` // see CopyRecord
	Chosen   time.Time `json:",omitzero"`  // likewise
	Unfilled bool      `json:",omitempty"` // its node has reported it without CopyRecord.Filled
}

// CopyState is the state of a Copy.
type CopyState string

// The states of a copy. A volume has at most one copy in the first three, which is its home.
const (
	CopyPending     CopyState = "pending"     // its node is about to create it
	CopyCurrent     CopyState = "current"     // tasks use it
	CopyMissing     CopyState = "missing"     // it is gone, emptied or swapped, and tasks wait for it
	CopyIncoming    CopyState = "incoming"    // a VolumeMove fills it
	CopyStandby     CopyState = "standby"     // it follows the home, or is about to be discarded; see Standby
	CopyReplaced    CopyState = "replaced"    // the volume has gone on without it
	CopyConflicting CopyState = "conflicting" // it has turned up beside another, and may be newer
	CopyTrashed     CopyState = "trashed"     // see TrashedCopy
)

// IsHome reports whether a copy in this state keeps the volume's instances on its node.
func (s CopyState) IsHome() bool { return s == CopyPending || s == CopyCurrent || s == CopyMissing }

// IsSpare reports whether a copy in this state is a directory that no task may use. It may have writes that no other
// copy has.
func (s CopyState) IsSpare() bool { return s == CopyReplaced || s == CopyConflicting }

func (v *Volume) find(match func(Copy) bool) *Copy {
	if i := slices.IndexFunc(v.Copies, match); i >= 0 {
		return &v.Copies[i]
	}
	return nil
}

// Home returns the copy that the volume's instances use or wait for. If it is nil, they start empty.
func (v *Volume) Home() *Copy { return v.find(func(c Copy) bool { return c.State.IsHome() }) }

// CopyOnNode returns a node's copy in the given state, or nil.
func (v *Volume) CopyOnNode(node string, state CopyState) *Copy {
	return v.find(func(c Copy) bool { return c.NodeID == node && c.State == state })
}

// ContestedCopy returns a conflicting copy of a volume that the servers only know from reports, or else nil. Such a
// copy may be the right one: it only lost because its node reported later.
func (v *Volume) ContestedCopy() *Copy {
	return v.find(func(c Copy) bool { return v.Found && c.State == CopyConflicting })
}

// Refuses returns why a job can't start on the volume as its own, or "". The zero Volume refuses none.
func (v *Volume) Refuses(j *Job) Reason {
	switch {
	case cmp.Or(v.Owner, j.VolumeOwner()) != j.VolumeOwner():
		return reason.VolumeOfJob.New(v.Name, ShortName(v.Owner))
	case v.ContestedCopy() != nil:
		return reason.SeveralCopies.New(v.Name)
	}
	return ""
}

// Locate completes a binding with the volume and its home. ok is false if there is none.
func (v *Volume) Locate(b VolumeBinding) (_ VolumeBinding, ok bool) {
	home := v.Home()
	if home == nil {
		return b, false
	}
	b.VolumeID, b.Volume = v.ID, v.Name
	b.Label = v.VolumeLabel
	b.NodeID, b.NodeName = home.NodeID, home.NodeName
	b.Copy, b.State = home.ID, home.State
	return b, true
}

// VolumeHandover is a request to give a volume to another job.
type VolumeHandover struct {
	To   string // required; a job of the same namespace, which need not exist yet
	Node string `json:",omitempty"` // see VolumeLocation
}
