package api

import "fmt"

// Access modes. Any number of instances can read a volume.
const (
	AccessSingleWriter = "single-writer" // no other instance can write
	AccessMultiWriter  = "multi-writer"  // other instances with this mode can write as well
	AccessMultiReader  = "multi-reader"  // read-only access
)

// AccessModes lists the access modes, with the default first.
func AccessModes() []string {
	return []string{AccessSingleWriter, AccessMultiWriter, AccessMultiReader}
}

// Reads reports whether the request is read-only.
func (r *VolumeRequest) Reads() bool { return r.Access == AccessMultiReader }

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
