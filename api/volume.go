package api

import (
	"cmp"
	"slices"
	"time"
)

// NodeVolume is a directory on a node that instances can mount. Volumes with the same name on different nodes contain
// different data, unless they are shared.
type NodeVolume struct {
	Name     string
	Path     string
	ReadOnly bool `json:",omitempty"` // ReadOnly prevents all instances from writing to the volume.
	// Shared means that the data is the same on all nodes that mark the volume as shared, as with an NFS mount.
	Shared bool `json:",omitempty"`
	// SingleWriter allows only one instance to write at a time, regardless of what the tasks request.
	SingleWriter bool          `json:",omitempty"`
	Made         *VolumeOrigin `json:",omitempty"` // nil if the volume is defined in the node's configuration
	// Namespaces lists the namespaces whose jobs may use the volume.
	Namespaces NamespaceList `json:",omitempty"`
	// System is set for system paths, such as /proc and Docker's socket. Such volumes cannot be moved.
	System bool `json:",omitempty"`
	// Empty is set if the volume contained no files in the node's recent checks. It is never set for a shared volume.
	Empty bool `json:",omitempty"`
}

// VolumeOrigin records who created a volume, and when.
type VolumeOrigin struct {
	By string `json:",omitempty"` // "" if unknown
	At time.Time
}

// Same reports whether two volumes are equal, ignoring whether they are empty.
func (v NodeVolume) Same(o NodeVolume) bool {
	equal := v.Name == o.Name && v.Path == o.Path && v.ReadOnly == o.ReadOnly && v.SingleWriter == o.SingleWriter &&
		v.Shared == o.Shared && v.System == o.System && slices.Equal(v.Namespaces, o.Namespaces)
	if v.Made == nil || o.Made == nil {
		return equal && v.Made == o.Made
	}
	return equal && v.Made.By == o.Made.By && v.Made.At.Equal(o.Made.At)
}

// Created returns when the volume was created, or the zero time if it is defined in the node's configuration.
func (v *NodeVolume) Created() time.Time {
	if v.Made == nil {
		return time.Time{}
	}
	return v.Made.At
}

// Access returns the most permissive access mode that tasks can request for the volume.
func (v *NodeVolume) Access() string {
	switch {
	case v.ReadOnly:
		return AccessMultiReader
	case v.SingleWriter:
		return AccessSingleWriter
	}
	return AccessMultiWriter
}

// VolumeRequest is a task's request to mount a volume. The task's instances run only on nodes that have the volume.
type VolumeRequest struct {
	Name        string // name within the task
	Source      string // name of the volume on the node; defaults to Name
	Destination string `json:",omitempty"` // path in the container; not used by raw_exec
	Access      string // default: AccessSingleWriter
	// Borrowed is set by the servers if the task writes to a volume that belongs to another job.
	Borrowed bool `json:",omitempty"`
}

// Volume returns the volume with the given name, or nil if there is none.
func (n *Node) Volume(name string) *NodeVolume {
	i, found := slices.BinarySearchFunc(n.Volumes, name,
		func(v NodeVolume, name string) int { return cmp.Compare(v.Name, name) })
	if !found {
		return nil
	}
	return &n.Volumes[i]
}

func (t *Task) canonicalizeVolumes() {
	slices.SortStableFunc(t.Volumes, func(a, b VolumeRequest) int { return cmp.Compare(a.Name, b.Name) })
	for i := range t.Volumes {
		v := &t.Volumes[i]
		v.Source, v.Access = cmp.Or(v.Source, v.Name), cmp.Or(v.Access, AccessSingleWriter)
	}
}
