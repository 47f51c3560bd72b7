package api

import (
	"cmp"
	"slices"
	"time"
)

// MaxCandidates is the maximum number of nodes, of node groups and of instances in a PlacementReport.
const MaxCandidates = 20

// PlacementReport explains where another instance of a task could run, and why its instances are where they are. It is
// a TaskDiagnosis reduced to a size that people can read.
type PlacementReport struct {
	// Task is the task that was asked for. The default is the first task with unplaced instances, or else the first
	// task. It is empty if the job is stopped.
	Task      string
	Summary   string   // how many nodes can run another instance
	NotPlaced []string `json:",omitempty"` // why the scheduler left instances unplaced, if it did
	Algorithm string   `json:",omitempty"` // see TaskDiagnosis.Algorithm
	Nodes     int      // number of nodes in the cluster
	Fit       int      // number of nodes that can run another instance

	Closest string   `json:",omitempty"` // if no node fits: the closest match, and what it would take
	Fix     []string `json:",omitempty"` // lines for the resources block with which the closest match would fit
	Notes   []string `json:",omitempty"` // about volumes, quotas and problems on the job's nodes

	Groups     []NodeGroup `json:",omitempty"` // the largest groups first
	Candidates []Candidate `json:",omitempty"` // the best nodes among those that match InstanceFilter.Node
	Matches    int         // number of nodes that match InstanceFilter.Node

	Instances []PlacedInstance `json:",omitempty"` // those that are not running come first
	More      int              `json:",omitempty"` // number of instances that are not listed
}

// NodeGroup is a set of nodes that are ruled out by the same filters.
type NodeGroup struct {
	Nodes    int
	Examples []string // the names of the first few nodes
	Reasons  []string // one per filter, with the range of values found on the nodes
}

// Candidate describes whether a node can run another instance.
type Candidate struct {
	Name      string
	Instances int         // number of instances of the task on the node
	Score     *float64    `json:",omitempty"` // nil if the node is ruled out
	Reasons   []string    // every reason why the node is ruled out, or else how it fits
	Remedy    string      `json:",omitempty"` // see NodeDiagnosis.Remedy
	Shortages []Shortfall `json:",omitempty"`
}

// Shortfall is a resource of which a node has too little. For the units, see FilterKind.
type Shortfall struct {
	Resource   FilterKind
	Need, Free int64
}

// PlacedInstance says why an instance was placed.
type PlacedInstance struct {
	Name    string
	ID      string // allocation ID
	Node    string
	Version uint64
	At      time.Time
	Reason  string
}

// BestFirst returns the nodes that fit, by score, followed by the other nodes, starting with those that miss by the
// least.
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

// distance measures how far a node is from fitting: the number of filters that reject it, then the number of those
// that no smaller request would satisfy, then the share of the requested resources that it lacks.
func (n *NodeDiagnosis) distance() (d [3]float64) {
	for i := range n.Failures {
		d[0]++
		if f := &n.Failures[i]; f.Kind.Numeric() && f.Need > 0 {
			d[2] += float64(f.Need-f.Least) / float64(f.Need)
		} else {
			d[1]++
		}
	}
	return d
}
