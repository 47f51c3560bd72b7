package api

import (
	"fmt"
)

// VolumeUsers counts the instances that are using a volume.
type VolumeUsers struct {
	Readers, Writers int
	Single           bool // set if a writer requires exclusive access
}

// Add records an instance that uses the given access mode.
func (h *VolumeUsers) Add(access string) {
	if access == AccessMultiReader {
		h.Readers++
		return
	}
	h.Writers++
	h.Single = h.Single || access == AccessSingleWriter
}

// Allows reports whether another instance can use the volume with the given access mode.
func (h VolumeUsers) Allows(access string) bool {
	switch access {
	case AccessMultiReader:
		return true
	case AccessMultiWriter:
		return !h.Single
	}
	return h.Writers == 0
}

// String describes the current use of the volume, such as "1 writer" or "2 writers and 3 readers".
func (h VolumeUsers) String() string {
	count := func(n int, what string) string {
		if n != 1 {
			what += "s"
		}
		return fmt.Sprintf("%d %s", n, what)
	}
	switch {
	case h.Readers == 0 && h.Writers == 0:
		return "nobody"
	case h.Readers == 0:
		return count(h.Writers, "writer")
	case h.Writers == 0:
		return count(h.Readers, "reader")
	}
	return count(h.Writers, "writer") + " and " + count(h.Readers, "reader")
}
