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
