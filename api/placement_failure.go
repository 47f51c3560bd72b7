package api

import (
	"time"

	"cube/api/reason"
)

// Explanation describes why some of a task's instances could not be placed. Each node is counted only against the first
// filter that rejects it, so the counts add up to the number of nodes considered.
type Explanation struct {
	Task    string
	Wanted  int           // desired number of instances, excluding completed ones
	Placed  int           // number of placed instances, including those from earlier plans
	Nodes   int           // number of nodes considered
	Filters []FilterCount `json:",omitempty"` // sorted by the number of rejected nodes, highest first
	Nearest *NearestMiss  `json:",omitempty"`
	// Waiting is the number of instances that are unplaced only because they are waiting for another task (see
	// depends_on).
	Waiting int `json:",omitempty"`
	// GaveUp is true if the task has stopped waiting: its dependency has failed or timed out, or DispatchRequest.Wait
	// has passed.
	GaveUp bool   `json:",omitempty"`
	Retry  *Retry `json:",omitempty"` // failed instances that will be rescheduled later
	Note   Reason `json:",omitempty"` // reasons that are not specific to any node
	// Outage is true if a node could run an instance but for a DriverFault.
	Outage bool `json:",omitempty"`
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

// Reason returns a Reason describing the retry.
func (r *Retry) Reason() Reason {
	return reason.Retry.New(r.Instance, r.At.UTC().Format(time.RFC3339), r.Attempt, r.Attempts, r.More)
}

// FilterKind identifies a type of scheduling filter.
type FilterKind string

// Filter kinds. Each comment gives either the meaning of Filter.Name or the unit used in FilterResult.
const (
	FilterReady         FilterKind = "ready"       // the node must be ready and eligible
	FilterChosen        FilterKind = "chosen node" // name of the node that a dispatch has chosen
	FilterDatacenter    FilterKind = "datacenter"
	FilterDriver        FilterKind = "driver"     // name of the driver
	FilterConstraint    FilterKind = "constraint" // the condition, such as attr.class = edge
	FilterDistinctHosts FilterKind = "distinct_hosts"
	FilterCPU           FilterKind = "cpu"               // in thousandths of a core
	FilterMemory        FilterKind = "memory"            // in MiB
	FilterDisk          FilterKind = "disk"              // in MiB
	FilterDynamicPorts  FilterKind = "dynamic ports"     // number of free ports
	FilterPort          FilterKind = "port"              // static port number
	FilterDevice        FilterKind = "device"            // type of device that the node must have
	FilterFreeDevice    FilterKind = "free device"       // type of device that must be free
	FilterVolume        FilterKind = "volume"            // volume that the node must provide
	FilterHostPath      FilterKind = "host path"         // the node must be that of the slot's HostBinding
	FilterVolumeData    FilterKind = "volume data"       // the node must have the slot's data; see VolumeBinding
	FilterShared        FilterKind = "shared directory"  // shared directory that the node must have mounted
	FilterWriteLock     FilterKind = "write lock"        // shared directory that must have no other single writer
	FilterFreeVolume    FilterKind = "free volume"       // volume that must not be in use by other instances
	FilterImage         FilterKind = "image"             // image that the node must allow the namespace to run
	FilterAllow         FilterKind = "allow"             // the node must be able to enforce the allow lists of ports
	FilterPreviewRoom   FilterKind = "room for previews" // see Node.HasRoomForPreviews
	FilterTogether      FilterKind = "together"          // the node must be that of the whole job
	FilterQuota         FilterKind = "quota"             // namespace; rules out all nodes at once
	FilterOther         FilterKind = "other"             // catch-all for unlisted filters
)

// Numeric reports whether the filter compares a resource request against the amount available on a node.
func (k FilterKind) Numeric() bool {
	return k == FilterCPU || k == FilterMemory || k == FilterDisk || k == FilterDynamicPorts
}

// Filter is a condition that a node must meet to run an instance of a task.
type Filter struct {
	Kind FilterKind
	Name string `json:",omitempty"`
}

// FilterResult holds the required and actual values for a filter. Numeric filters use the Need, Least and Most fields,
// whose unit depends on the kind of filter. All other filters use the Wanted and Seen fields.
type FilterResult struct {
	Filter
	Wanted Reason `json:",omitempty"`
	Seen   Reason `json:",omitempty"` // distinct values found, most frequent first
	Need   int64  `json:",omitempty"` // amount requested per instance; the unit depends on Kind
	Least  int64  `json:",omitempty"` // smallest amount available across the nodes; the unit depends on Kind
	Most   int64  `json:",omitempty"` // largest amount available across the nodes; the unit depends on Kind
}

// FilterCount is the number of nodes that a filter rejected.
type FilterCount struct {
	FilterResult
	Nodes int
}

// NearestMiss describes the node that came closest to meeting an instance's requirements: the one that passed the most
// filters, with ties broken by the smallest shortfall.
type NearestMiss struct {
	Node string // node name
	FilterResult
}

// FilterFailure describes a filter that rejected a node.
type FilterFailure struct {
	FilterResult
	Since time.Time `json:",omitzero"` // when the node stopped being ready; only set for FilterReady
}

// Reason encodes the filter result as a Reason.
func (f *FilterResult) Reason() Reason {
	return reason.Unplaced.New(string(f.Kind), f.Name, f.Wanted, f.Seen, f.Need, f.Least, f.Most)
}
