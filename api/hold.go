package api

import "time"

// Hold says how the nodes differ from a restored state. Until a user resumes the cluster, nodes keep what they run,
// and no job with data is placed or stopped. The cluster writes to no store, calls no webhook and changes no DNS.
type Hold struct {
	Held bool // if false, the other fields are empty
	// Wait is how much longer the absent nodes get to report. The cluster can't be resumed before that.
	Wait     time.Duration      `json:",omitempty"`
	Reported int                `json:",omitempty"` // the number of nodes that have reported
	Absent   []string           `json:",omitempty"` // the names of the others
	Orphans  []Orphan           `json:",omitempty"` // they stop when the cluster resumes
	Volumes  []VolumeDifference `json:",omitempty"`
}

// Orphan is an instance that a node runs, but that a restored state doesn't know.
type Orphan struct {
	NodeID, NodeName string
	Job, Instance    string
	Version          uint64
	// RestoredVersion is the version of its job that runs in its place, or 0 if none does.
	RestoredVersion uint64   `json:",omitempty"`
	Writes          []string `json:",omitempty"` // see Task.WrittenSources
}

// VolumeDifference is a volume that isn't confirmed to be where a restored state had it.
type VolumeDifference struct {
	Kind     DifferenceKind
	Volume   string
	Job      string `json:",omitempty"`
	NodeName string
}

// DifferenceKind is what the nodes' reports say about a volume.
type DifferenceKind string

// The kinds.
const (
	DifferenceNewer   DifferenceKind = "newer"   // the node has a newer copy, which the job will use
	DifferenceAbsent  DifferenceKind = "absent"  // the node has not reported or is down, so the job waits
	DifferenceMissing DifferenceKind = "missing" // the node no longer has the current copy, so the job waits
	DifferenceUnbound DifferenceKind = "unbound" // no instance is bound to the node's copy
)

// WrittenSources returns the volumes, shared directories and host paths that the task writes to.
func (t *Task) WrittenSources() (sources []string) {
	for _, r := range t.Mounts() {
		if !r.Reads() {
			sources = append(sources, r.Source)
		}
	}
	for _, p := range t.WrittenHostPaths() {
		sources = append(sources, p.Source)
	}
	return sources
}
