package api

import (
	"context"
	"time"
)

// Usage is an instance's resource usage, measured on demand by its node. It is neither stored nor replicated.
type Usage struct {
	CPU    int64     // thousandths of a core, averaged over 0.2 s or since the previous request
	Memory int64     // MiB, rounded up, excluding reclaimable page cache
	At     time.Time // time of the measurement, according to the node's clock
}

// CheckStatus is the current status of a check.
type CheckStatus struct {
	Name    string
	Type    CheckType
	Every   time.Duration // interval between probes
	Health  HealthStatus
	Message string `json:",omitempty"` // result of the latest probe, if it failed
}

// UsageQuery selects running instances by job, node or allocation. An instance is included if it matches any of these.
type UsageQuery struct {
	Jobs        []string // job names
	Nodes       []string // IDs or unique prefixes
	Allocations []string // IDs or unique prefixes
	// Stale allows any server to respond. The report then covers only the nodes connected to that server.
	Stale bool
}

// MaxUsage is the maximum number of instances in one report. Measuring more would take too long.
const MaxUsage = 1000

// UsageReport contains usage data for all instances whose nodes responded in time. Instances with no measurements,
// checks, sidecars or hooks are omitted.
type UsageReport struct {
	Instances []InstanceUsage // sorted by allocation ID
	Silent    []SilentNode    `json:",omitempty"` // nodes that did not respond, sorted by name
	Omitted   int             `json:",omitempty"` // number of instances omitted because of the MaxUsage limit
}

// InstanceUsage holds an instance's resource usage and reserved resources.
type InstanceUsage struct {
	Allocation string // allocation ID
	Name       string // e.g. web[0]
	Job        string
	Task       string
	NodeID     string
	Usage
	Reserved Resources
	Checks   []CheckStatus `json:",omitempty"` // sorted by name
	// Parts lists the sidecars and hooks, which count toward the instance's usage.
	Parts []PartStatus `json:",omitempty"`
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
