package api

import "time"

// Explanation explains why instances of a task are not placed. Each node is counted once, at the first filter that
// rejects it, so the counts add up to Nodes.
type Explanation struct {
	Task    string
	Wanted  int           // number of instances that the task should have, excluding completed ones
	Placed  int           // number of placed instances, including those from earlier plans
	Nodes   int           // number of nodes considered
	Filters []FilterCount `json:",omitempty"` // sorted by the number of rejected nodes, highest first
	Nearest *NearestMiss  `json:",omitempty"`
	// Waiting is the number of missing instances that are only waiting for another task (depends_on).
	Waiting int `json:",omitempty"`
	// GaveUp is set if the task has stopped waiting for another task, because of a timeout or because the other task
	// failed.
	GaveUp bool   `json:",omitempty"`
	Retry  *Retry `json:",omitempty"` // failed instances that will be rescheduled later
	Note   Reason `json:",omitempty"` // reasons that do not depend on a node
}

// NoNodeFits reports whether instances are missing because no node can run them.
func (e Explanation) NoNodeFits() bool { return e.Placed < e.Wanted && len(e.Filters) > 0 }

// Retry describes the next failed instance to be rescheduled.
type Retry struct {
	Instance string // instance name, such as web[2]
	At       time.Time
	Attempt  int // starts at 1
	Attempts int `json:",omitempty"` // attempts allowed per interval; 0 means unlimited
	More     int `json:",omitempty"` // number of other instances that will be rescheduled
}

// Reason returns the retry as a Reason.
func (r *Retry) Reason() Reason {
	return NewReason(ReasonRetry, r.Instance, r.At.UTC().Format(time.RFC3339), r.Attempt, r.Attempts, r.More)
}

// FilterKind is the kind of a scheduling filter.
type FilterKind string

// Filter kinds. The comments describe what Filter.Name contains, or the unit of the amounts in a FilterResult.
const (
	FilterReady         FilterKind = "ready" // the node must be ready and eligible
	FilterDatacenter    FilterKind = "datacenter"
	FilterDriver        FilterKind = "driver"     // name of the driver
	FilterConstraint    FilterKind = "constraint" // the condition, such as attr.class = edge
	FilterDistinctHosts FilterKind = "distinct_hosts"
	FilterCPU           FilterKind = "cpu"           // in thousandths of a core
	FilterMemory        FilterKind = "memory"        // in MiB
	FilterDisk          FilterKind = "disk"          // in MiB
	FilterDynamicPorts  FilterKind = "dynamic ports" // number of free ports
	FilterPort          FilterKind = "port"          // number of a static port
	FilterDevice        FilterKind = "device"        // type of device that the node must have
	FilterFreeDevice    FilterKind = "free device"   // type of device that must be free
	FilterVolume        FilterKind = "volume"        // volume that the node must offer
	FilterVolumeData    FilterKind = "volume data"   // the node must have the slot's data; see VolumeBinding
	FilterFreeVolume    FilterKind = "free volume"   // volume that other instances must not be using
	FilterOther         FilterKind = "other"         // all filters that are not listed
)

// Numeric reports whether the filter compares the free amount of a resource on a node with the requested amount.
func (k FilterKind) Numeric() bool {
	return k == FilterCPU || k == FilterMemory || k == FilterDisk || k == FilterDynamicPorts
}

// Filter is a condition that a node must meet to run an instance of a task.
type Filter struct {
	Kind FilterKind
	Name string `json:",omitempty"`
}

// FilterResult holds the required and the actual value for a filter. Filters that compare amounts set Need, Least and
// Most, in the unit of their kind. All other filters set Wanted and Seen.
type FilterResult struct {
	Filter
	Wanted Reason `json:",omitempty"`
	Seen   Reason `json:",omitempty"` // distinct values found, most frequent first
	Need   int64  `json:",omitempty"` // amount that an instance requests
	Least  int64  `json:",omitempty"` // smallest free amount on any of the nodes
	Most   int64  `json:",omitempty"` // largest free amount on any of the nodes
}

// FilterCount is the number of nodes that a filter rejected.
type FilterCount struct {
	FilterResult
	Nodes int
}

// NearestMiss is the node that came closest to running an instance. This is the node that passed the most filters, with
// ties broken by the smallest shortfall.
type NearestMiss struct {
	Node string // node name
	FilterResult
}

// FilterFailure is a filter that rejects a node.
type FilterFailure struct {
	FilterResult
	Since time.Time `json:",omitzero"` // when the node stopped being ready; only set for FilterReady
}
