package api

import (
	"context"
	"time"
)

// Usage is the resource usage of an instance. Its node measures it on request. It is neither stored nor replicated.
type Usage struct {
	CPU    int64     // thousandths of a core, averaged over 0.2 s or since the previous request
	Memory int64     // MiB, rounded up, excluding page cache that the kernel can free
	At     time.Time // by the node's clock
}

// CheckStatus is the current status of a check.
type CheckStatus struct {
	Name    string
	Type    CheckType
	Every   time.Duration // interval between probes
	Health  HealthStatus
	Message string `json:",omitempty"` // result of the latest probe, if it failed
}

// AllocationUsage is the resource usage of an allocation with its sidecars and hooks, and the status of its checks. If
// it cannot be measured, Usage.At is zero.
type AllocationUsage struct {
	ID ID
	Usage
	Checks []CheckStatus
	Parts  []PartStatus // in the order of Task.Parts
}

// UsageQuery selects the running instances of the given jobs and nodes, and the given allocations.
type UsageQuery struct {
	Jobs        []string
	Nodes       []string // IDs or unique prefixes
	Allocations []string // IDs or unique prefixes
	// Stale allows any server to answer. It only includes nodes that are connected to that server.
	Stale bool
}

// MaxUsage is the maximum number of instances in one report. Measuring more would take too long.
const MaxUsage = 1000

// UsageReport contains the usage of all instances whose nodes responded in time. It omits instances that have nothing
// to report because they have no measurement, checks, sidecars or hooks.
type UsageReport struct {
	Instances []InstanceUsage // sorted by allocation ID
	Silent    []SilentNode    `json:",omitempty"` // nodes that did not respond, sorted by name
	Omitted   int             `json:",omitempty"` // number of instances beyond MaxUsage
}

// InstanceUsage is the usage of an instance and the resources that are reserved for it.
type InstanceUsage struct {
	Allocation string // allocation ID
	Name       string // e.g. web[0]
	Job        string
	Task       string
	NodeID     string
	Usage
	Reserved Resources
	Checks   []CheckStatus `json:",omitempty"` // in the order of the task file
	Parts    []PartStatus  `json:",omitempty"` // sidecars and hooks; their usage is included
}

// SilentNode is a node that did not report the usage of its instances.
type SilentNode struct {
	ID     string
	Name   string
	Reason string
}

// UsageReader returns the resource usage of instances. It queries their nodes and waits for at most 2.5 seconds.
type UsageReader interface {
	Usage(ctx context.Context, q UsageQuery) (*UsageReport, error)
}
