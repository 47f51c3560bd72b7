package api

import (
	"context"
	"time"
)

// MaxChartRange is how far back charts reach.
const MaxChartRange = 24 * time.Hour

// ChartReader returns recent usage and traffic. It asks the nodes, which keep their own history.
type ChartReader interface {
	JobCharts(ctx context.Context, name string, last time.Duration) (*Charts, error)
	NodeCharts(ctx context.Context, id string, last time.Duration) (*Charts, error)
}

// Charts holds at most one point for each step, oldest first. A step in which nothing was measured has no point.
type Charts struct {
	From, To int64 // the first and the last step, in Unix seconds
	Step     int64 // seconds
	Usage    []UsageChart
	Routes   []RouteChart `json:",omitempty"`
	Marks    []ChartMark  `json:",omitempty"` // oldest first
	Notes    []string     `json:",omitempty"` // what is missing, and why
}

// UsageChart is the usage of a task's instances, or of a machine.
type UsageChart struct {
	Task   string       `json:",omitempty"`
	Part   string       `json:",omitempty"` // a sidecar or hook
	Points []UsagePoint `json:",omitempty"`
}

// UsagePoint has the average and the highest measurement of one instance. What wasn't measured is omitted. For a
// machine, the reservation and the limit are its size.
type UsagePoint struct {
	At                              int64    // Unix seconds
	CPU, CPUPeak                    *float32 `json:",omitempty"` // thousandths of a core
	CPUReserved                     float32  `json:",omitempty"` // thousandths of a core
	Memory, MemoryPeak, MemoryLimit float32  `json:",omitempty"` // MiB
}

// RouteChart is the traffic of a route on all edges.
type RouteChart struct {
	Route  string       // see Route.Pattern
	Points []RoutePoint `json:",omitempty"`
	// The number of responses and of errors in the whole period.
	Requests, Errors int64
}

// RoutePoint is the traffic during one step.
type RoutePoint struct {
	At               int64   // Unix seconds
	Requests, Errors float32 // per second; errors are responses with a status of 500 or more
	// Estimated percentiles of the milliseconds until the response began. They are omitted without requests.
	P50, P95, P99 float32 `json:",omitempty"`
}

// ChartMark is an event that may explain a change in a chart.
type ChartMark struct {
	At   int64  // Unix seconds
	Kind string // MarkDeployment or MarkKill
	Task string `json:",omitempty"` // empty if it concerns all charts
	Text string
}

// Values for ChartMark.Kind.
const (
	MarkDeployment = "deployment"
	MarkKill       = "kill"
)
