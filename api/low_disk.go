package api

import "slices"

// MaxLowDisks is the maximum length of Node.LowDisks.
const MaxLowDisks = 16

// LowDisk is a file system that Cube or the container engine writes to, and that is running out of room.
type LowDisk struct {
	Mount   string // the mount point
	Level   DiskLevel
	Percent int  // how much is used, in percent; it may be 1 off
	Inodes  bool `json:",omitempty"` // Level and Percent are about inodes instead of space
	Data    bool `json:",omitempty"` // it has a node's data directory, which every driver needs
	Engine  bool `json:",omitempty"` // it has the files of the default driver's engine
	// Use is missing until the node has measured it, and for a server's disk.
	Use DiskUse `json:",omitzero"`
}

// DiskUse says what takes the most space on a disk.
type DiskUse struct {
	// Kind and Name identify the largest of the things that Cube keeps on the disk. They are empty if there is none.
	Kind DiskUseKind `json:",omitempty"`
	Name string      `json:",omitempty"`
	Size int64       `json:",omitempty"` // bytes
	// BuildCache is how many bytes 'docker builder prune' would free. It is 0 unless that is at least 5% of the disk.
	BuildCache int64 `json:",omitempty"`
	// Other is how many bytes belong to no volume, no job and no build cache, such as images and the system.
	Other int64 `json:",omitempty"`
}

// DiskUseKind is a kind of thing that takes space on a node's disk.
type DiskUseKind string

const (
	DiskUseVolume DiskUseKind = "volume"
	DiskUseTrash  DiskUseKind = "trash" // the copies of a volume in the trash
	DiskUseJob    DiskUseKind = "job"   // the files and logs of its containers, and its ephemeral disks
)

// HasRoomForPreviews is false while a disk that previews write to is almost full. The node then gets no previews, and
// the leader deletes those that it has.
func (n *Node) HasRoomForPreviews() bool {
	return !slices.ContainsFunc(n.LowDisks, func(d LowDisk) bool { return d.Data || d.Engine })
}

// DiskLevel says how little room a disk has left.
type DiskLevel string

const (
	DiskLow      DiskLevel = "low"      // less than 10% and 50 GiB are free
	DiskCritical DiskLevel = "critical" // less than 3% and 5 GiB
	DiskFull     DiskLevel = "full"     // less than 1% and 100 MiB; see FaultFull
)

// Exceeds reports whether l is worse than other. Every level exceeds "".
func (l DiskLevel) Exceeds(other DiskLevel) bool {
	levels := []DiskLevel{DiskLow, DiskCritical, DiskFull}
	return slices.Index(levels, l) > slices.Index(levels, other)
}
