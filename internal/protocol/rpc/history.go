package rpc

import (
	"context"
	"time"
)

// HistoryQuery selects from the measurements that a node has kept.
type HistoryQuery struct {
	Last time.Duration
	// The machine's series is always selected. Job adds those of one job, and AllJobs those of all.
	Job     string `json:",omitempty"`
	AllJobs bool   `json:",omitempty"`
}

// History is the answer to a HistoryQuery.
type History struct {
	Now    int64 // the node's clock, in Unix seconds
	Series []Series
	Full   bool `json:",omitempty"` // the limit on series has kept some from being recorded
}

// SeriesKey names a task, or one of its sidecars, hooks or routes. The zero value is the machine.
type SeriesKey struct {
	Service     string `json:",omitempty"` // see api.ServiceName
	Part, Route string `json:",omitempty"`
}

// Series holds points, oldest first.
type Series struct {
	SeriesKey
	Points []Point
}

// Point summarizes the measurements of a period. It only has sums and maximums, so points can be merged across time and
// across nodes. The units are those of api.UsagePoint.
type Point struct {
	At int64 // the start of the period, in Unix seconds

	Samples, CPU, Memory     float32 `json:",omitempty"` // the number of measurements, and their sums
	CPUPeak, MemoryPeak      float32 `json:",omitempty"`
	CPUReserved, MemoryLimit float32 `json:",omitempty"`
	Kills                    float32 `json:",omitempty"` // for lack of memory
	// EdgeSeconds is how long the machine's edge has counted requests. A route without a point had none in that time.
	EdgeSeconds float32 `json:",omitempty"`

	Traffic *Traffic `json:",omitempty"` // never modified
}

// Traffic counts a route's responses.
type Traffic struct {
	Errors  uint32     `json:",omitempty"`
	Latency [32]uint32 // a histogram of all responses; package history defines the buckets
}

const (
	pathHistory    = "/v1/worker/history"
	maxHistoryBody = 4 << 20
)

func (w worker) History(ctx context.Context, q HistoryQuery) (*History, error) {
	return askNode[History](ctx, w, pathHistory, &q, maxHistoryBody)
}
