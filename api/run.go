package api

import (
	"context"
	"time"
)

// Runs is the API for programs that dispatch work themselves: what there is room for, and what has become of it.
type Runs interface {
	JobOffers(ctx context.Context, name string, q Query) (*Offers, ReadMeta, error)
	JobRuns(ctx context.Context, name string, q Query) ([]Run, ReadMeta, error)
	JobResults(ctx context.Context, name string, q Query) ([]Run, ReadMeta, error)
}

// IsRun reports whether a parameterized or periodic job has launched j. j may be nil.
func (j *Job) IsRun() bool { return j != nil && j.Parent != "" && j.OneOff == nil }

// RunState is the progress of a run, which all its versions share.
type RunState struct {
	Queued bool `json:",omitempty"` // it waits for its turn; see Parameterized.Parallel
	// FinishIndex is the Raft index at which it finished, or 0 if it has not.
	FinishIndex uint64 `json:",omitempty"`
	// Result is the status with which it finished. Stopping it later doesn't change that.
	Result string `json:",omitempty"`
	// DequeuedAt is when an unfinished run left the queue. It is zero if the run never had to wait.
	DequeuedAt time.Time `json:",omitzero"`
	// NodeRemoved is set if an unfinished run had an instance that must not be repeated, and its record was deleted
	// with its node. From then on, any slot without a record may already have run.
	NodeRemoved bool `json:",omitempty"`
}

// HasTurn reports whether the job may have instances. That is always true of a job that is no run.
func (s RunState) HasTurn() bool { return !s.Queued && s.FinishIndex == 0 }

// Run is the outcome of one launch of a job. If it has several instances, Node, ExitCode and Message describe one that
// has failed, or else the latest.
type Run struct {
	Name   string            // of the run's own job
	ID     string            `json:",omitempty"` // see DispatchRequest.ID
	Meta   map[string]string `json:",omitempty"` // see DispatchRequest.Meta
	Status string            // like JobSummary.Status; a finished run is complete, failed or stopped
	// Node is the name of the node. It is empty if the run was not placed, or if the node has been deleted.
	Node     string `json:",omitempty"`
	ExitCode *int   `json:",omitempty"` // nil unless the program has exited
	// NotPlaced is set if the run has failed because DispatchRequest.Wait has passed, or its chosen node was removed.
	// Unless Node is empty, an earlier attempt has failed or was lost there.
	NotPlaced   bool   `json:",omitempty"`
	Message     string `json:",omitempty"` // why it waits or has failed
	SubmittedAt time.Time
	StartedAt   time.Time `json:",omitzero"`
	FinishedAt  time.Time `json:",omitzero"`
}

// Offers describes the room for the runs of a job. The job's runs that wait for a node are already deducted. Others
// may still take the room first, so set DispatchRequest.Wait.
type Offers struct {
	// Nodes lists the nodes that meet all the job's conditions but its size, with the most free memory first. It is
	// never nil.
	Nodes []Offer
	Size  Resources // what a run reserves, unless DispatchRequest.Resources says otherwise
	Runs  int       // number of runs that can be dispatched before they queue or are refused
	Quota RemainingQuota
}

// Offer is the room on one node.
type Offer struct {
	NodeID     string
	Node       string // name
	Datacenter string
	Meta       map[string]string `json:",omitempty"`
	Free       Resources
}

// RemainingQuota is what a namespace may still reserve. A nil field means no limit.
type RemainingQuota struct {
	CPU       *int64 `json:",omitempty"` // thousandths of a core
	Memory    *int64 `json:",omitempty"` // MiB
	Instances *int64 `json:",omitempty"` // number of instances
}

// Take deducts a run with one instance of the given size from the offers, and from o.Nodes[node]. If the node or the
// quota has no room for it, Take returns false and changes nothing. It only helps to keep count: the servers don't
// learn of it.
func (o *Offers) Take(node int, size Resources) bool {
	quota := QuotaStatus{Quota: Quota{CPU: o.Quota.CPU, Memory: o.Quota.Memory, Instances: o.Quota.Instances}}
	if o.Runs == 0 || !quota.Fits(size) || !size.Fits(o.Nodes[node].Free) {
		return false
	}
	quota.Used = quota.Used.AddInstances(1, size)
	o.Quota = quota.Remaining()
	o.Nodes[node].Free = o.Nodes[node].Free.Sub(size)
	o.Runs--
	return true
}
