package api

import (
	"cmp"
	"slices"
	"time"
)

// MaxCandidates limits the number of nodes, node groups and instances listed in a PlacementReport.
const MaxCandidates = 20

// PlacementReport explains where another instance of a task could run, and why the existing instances were placed where
// they are. It is a condensed, human-readable form of a TaskDiagnosis.
type PlacementReport struct {
	// Task is the requested task. It defaults to the first task with unplaced instances, or to the first task if all
	// are placed. It is empty if the job is stopped.
	Task      string
	Summary   string   // how many nodes can run another instance
	NotPlaced []string `json:",omitempty"` // why the scheduler left instances unplaced, if any
	Algorithm string   `json:",omitempty"` // see TaskDiagnosis.Algorithm
	Nodes     int      // number of nodes in the cluster
	Fit       int      // number of nodes that can run another instance

	Closest string   `json:",omitempty"` // if no node fits, the closest match and what would have to change
	Fix     []string `json:",omitempty"` // resources block lines that would make the task fit on the closest match
	Notes   []string `json:",omitempty"` // notes on volumes, quotas and problems on the job's nodes

	Groups     []NodeGroup `json:",omitempty"` // sorted by size, largest first
	Candidates []Candidate `json:",omitempty"` // best-ranked nodes matching InstanceFilter.Node
	Matches    int         // number of nodes that match InstanceFilter.Node

	Instances []PlacedInstance `json:",omitempty"` // instances that are not running come first
	More      int              `json:",omitempty"` // number of instances that are not listed
}

// NodeGroup is a set of nodes that are ruled out by the same filters.
type NodeGroup struct {
	Nodes    int
	Examples []string // the names of the first few nodes; never nil
	Reasons  []string // one per filter, with the range of values found on the nodes
}

// Candidate describes whether a node can run another instance.
type Candidate struct {
	Name      string
	Instances int         // number of instances of the task on the node
	Score     *float64    `json:",omitempty"` // a higher score is better; nil if the node is ruled out
	Reasons   []string    // all reasons the node is ruled out, or a description of how well it fits
	Remedy    string      `json:",omitempty"` // see NodeDiagnosis.Remedy
	Shortages []Shortfall `json:",omitempty"`
}

// Shortfall describes a resource that a node doesn't have enough of.
type Shortfall struct {
	Resource   FilterKind
	Need, Free int64 // the unit depends on Resource
}

// PlacedInstance explains why an instance was placed.
type PlacedInstance struct {
	Name    string
	ID      string // allocation ID
	Node    string
	Version uint64
	At      time.Time
	Reason  string
}

// BestFirst returns the nodes that can run the task, sorted by score, followed by the remaining nodes, closest match
// first.
func (d *TaskDiagnosis) BestFirst() []NodeDiagnosis {
	out := slices.Clone(d.Nodes)
	slices.SortStableFunc(out, func(a, b NodeDiagnosis) int {
		if a.Score != nil && b.Score != nil {
			return cmp.Or(cmp.Compare(b.Score.Total, a.Score.Total), cmp.Compare(a.Name, b.Name))
		}
		x, y := a.distance(), b.distance()
		return cmp.Or(slices.Compare(x[:], y[:]), cmp.Compare(a.Name, b.Name))
	})
	return out
}

// distance measures how far a node is from meeting the task's requirements. The elements of the result, in order of
// significance, are the number of filters that reject the node, the number of filters that would also reject a smaller
// request, and the fraction of the requested resources that the node lacks.
func (n *NodeDiagnosis) distance() [3]float64 {
	var filters, fixedFilters, missingFraction float64
	for _, f := range n.Failures {
		filters++
		lacksResource := f.Kind.Numeric() && f.Need > 0
		if lacksResource {
			missingFraction += float64(f.Need-f.Least) / float64(f.Need)
		} else {
			fixedFilters++
		}
	}
	return [3]float64{filters, fixedFilters, missingFraction}
}
