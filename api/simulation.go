package api

import "cmp"

// MaxAssumptions is the maximum number of assumptions in one simulation.
const MaxAssumptions = 100

// maxRunAssumptions is lower, because each one can cost as much as a whole submission.
const maxRunAssumptions = 10

// MaxDestinations is the maximum length of Simulation.Destinations.
const MaxDestinations = 20

// Assumption is a hypothetical change to the cluster. Exactly one field is set.
type Assumption struct {
	// NodeDown is the name or ID of a node that is assumed to fail, along with all its instances.
	NodeDown string           `json:",omitempty"`
	Drain    string           `json:",omitempty"` // name or ID of a node to drain completely
	Scale    *ScaleAssumption `json:",omitempty"`
	Run      *Submission      `json:",omitempty"`
}

// ScaleAssumption is a hypothetical change to a task's count.
type ScaleAssumption struct {
	Job   string // required
	Task  string `json:",omitempty"` // Task may be omitted if the job has only one task.
	Count int
}

// SimulationRequest asks what would happen after a series of changes.
type SimulationRequest struct {
	Changes []Assumption // required; applied in order
}

// Check returns an error if the request is invalid.
func (r *SimulationRequest) Check() error {
	if n := len(r.Changes); n == 0 || n > MaxAssumptions {
		return Errorf(CodeInvalid, "a simulation must have between 1 and %d assumptions, got %d", MaxAssumptions, n)
	}
	runs := 0
	for i := range r.Changes {
		s, parts := &r.Changes[i], 0
		if s.Run != nil {
			runs++
		}
		for _, set := range []bool{s.NodeDown != "", s.Drain != "", s.Scale != nil, s.Run != nil} {
			if set {
				parts++
			}
		}
		if parts != 1 {
			return Errorf(CodeInvalid, "assumption %d must set exactly one of NodeDown, Drain, Scale or Run, got %d",
				i+1, parts)
		}
	}
	if runs > maxRunAssumptions {
		return Errorf(CodeInvalid, "a simulation can run %d task files, got %d: put several jobs into one file",
			maxRunAssumptions, runs)
	}
	return nil
}

// Simulation predicts the state of the cluster once all replacements have been placed and all deployments have
// finished. Instances that were already unplaceable before the simulated change are counted as Waiting rather than
// Missing.
type Simulation struct {
	Totals
	Summary string   // one-sentence summary of whether all instances would fit
	Notes   []string `json:",omitempty"` // caveats about the result, as full sentences
	// Servers is set if the failed nodes take the servers' majority along. Nothing would move then, and the other
	// fields describe the rebuilt cluster.
	Servers ServerLoss `json:",omitempty"`
	// Failover has the jobs with that key whose volumes are on the failed nodes. Those that lack nothing count as
	// moved.
	Failover []FailoverForecast `json:",omitempty"`
	// Data lists the volumes that would be lost if the failed nodes never came back.
	Data []VolumeData `json:",omitempty"`
	// Jobs lists the affected jobs. Jobs with missing instances come first, and ties are broken by name.
	Jobs  []JobOutcome  `json:",omitempty"`
	Nodes []NodeOutcome `json:",omitempty"` // most heavily used nodes after the change, plus lost or drained nodes
	// Destinations lists up to MaxDestinations nodes that receive instances, sorted by instance count, highest first.
	Destinations []NodeOutcome `json:",omitempty"`
	Before       Fill          // resources across all ready, eligible nodes
	After        Fill
	// Skipped is the number of blocked jobs that could use the freed resources but were not evaluated.
	Skipped int    `json:",omitempty"`
	Index   uint64 // Raft index of the state that the simulation is based on
}

// Totals counts instances by outcome.
type Totals struct {
	Moved    int // instances rescheduled because their node is gone
	Placed   int // new or previously blocked instances that are placed
	InPlace  int // instances updated without a restart
	Replaced int // instances replaced by new ones
	Stopped  int // instances stopped without a replacement
	Missing  int // instances that cannot be placed because of the change
	Waiting  int // instances that cannot be placed with or without the change
	// Evicted is the number of instances preempted by higher-priority jobs. Each of them is also included in
	// the Moved, Missing or Stopped count.
	Evicted int `json:",omitempty"`
}

func (t *Totals) Add(o *Totals) {
	t.Moved += o.Moved
	t.Placed += o.Placed
	t.InPlace += o.InPlace
	t.Replaced += o.Replaced
	t.Stopped += o.Stopped
	t.Missing += o.Missing
	t.Waiting += o.Waiting
	t.Evicted += o.Evicted
}

// Empty reports whether there are no changes and no missing instances.
func (t *Totals) Empty() bool {
	return t.Moved+t.Placed+t.InPlace+t.Replaced+t.Stopped+t.Missing == 0
}

// JobOutcome is the prediction for one job.
type JobOutcome struct {
	Name       string
	Tasks      []TaskOutcome // affected tasks, sorted by name
	Message    string        `json:",omitempty"` // scheduler error for this job, if any
	RawMessage Reason        `json:"-"`          // the codes that Message is rendered from
}

// TaskOutcome is the prediction for one task.
type TaskOutcome struct {
	Task string
	Totals
	Summary      string       // human-readable totals, such as "1 not placed, 3 moved"
	Reasons      []string     `json:",omitempty"` // human-readable form of Preempted and Explanation
	From         []NodeCount  `json:",omitempty"` // source nodes, sorted by instance count
	To           []NodeCount  `json:",omitempty"` // destination nodes
	Preempted    []string     `json:",omitempty"` // a sample of the preempted instances and the jobs preempting them
	RawPreempted []Reason     `json:"-"`          // the codes that Preempted is rendered from
	Explanation  *Explanation `json:",omitempty"` // why some instances are missing
}

// NodeOutcome describes a node's resource usage before and after the change.
type NodeOutcome struct {
	ID, Name string
	Gone     string `json:",omitempty"` // "down" or "drained" if the node is lost or drained, otherwise ""
	Leave    int    // number of instances that leave the node
	Arrive   int    // number of instances that move to the node
	Before   Fill
	After    Fill
}

// Fill holds reserved resources and total capacity.
type Fill struct {
	Held  Resources // reserved by instances
	Total Resources
}

// Fullest finds the most heavily used resource. It returns the percentage that is reserved and the resource's name. The
// percentage is 0 if there are no resources.
func (f *Fill) Fullest() (percent float64, resource string) {
	resources := []struct {
		name        string
		held, total int64
	}{
		{"CPU", f.Held.CPU, f.Total.CPU},
		{"memory", f.Held.Memory, f.Total.Memory},
		{"disk", f.Held.Disk, f.Total.Disk},
	}
	for _, r := range resources {
		if r.total <= 0 {
			continue
		}
		if p := 100 * float64(r.held) / float64(r.total); resource == "" || p > percent {
			percent, resource = p, r.name
		}
	}
	return percent, cmp.Or(resource, "CPU")
}

// Fits reports whether all instances can be placed, and the servers would be there to place them.
func (s *Simulation) Fits() bool { return s.Missing == 0 && s.Servers == "" }
