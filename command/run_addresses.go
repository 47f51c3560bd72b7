package command

import (
	"context"
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
)

const (
	// edgeWait is how long 'task run' waits for the edges to load new routes. They normally take less than a second.
	edgeWait = 5 * time.Second
	// edgePoll is the polling interval for the edges' status. Polling is needed because confirmations from edges are
	// not stored in the state, so they don't wake blocking queries.
	edgePoll = 100 * time.Millisecond
)

// printAddresses prints the addresses of the jobs.
func (m *runMonitor) printAddresses(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, edgeWait)
	defer cancel()
	for _, name := range sortedKeys(m.jobs) {
		var b block
		if status := m.jobs[name].status; status != nil {
			addAddresses(&b, m.awaitEdges(ctx, status))
		}
		if len(m.jobs) > 1 && len(b.keys) > 0 {
			m.print(fmt.Sprintf("==> Addresses of job %q\n", name))
		}
		for i, key := range b.keys {
			m.print("    " + key + ": " + b.values[i] + "\n")
		}
	}
}

// awaitEdges polls the status until the edges have loaded the job's routes, so that a script can use the URL right
// away. On failure, it returns the last status it read.
func (m *runMonitor) awaitEdges(ctx context.Context, status *api.JobStatus) *api.JobStatus {
	updating := func(v *api.RouteView) bool { return v.EdgeStarting || countEdges(v, api.EdgeUpdating) > 0 }
	for slices.ContainsFunc(status.Routes, updating) && signal.Pause(ctx, edgePoll) {
		if next, _, err := m.cluster.Job(ctx, status.Job.Name, api.Query{}); err == nil {
			status = next
		}
	}
	return status
}
