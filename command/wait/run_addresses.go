package wait

import (
	"context"
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
	"cube/internal/lib/signal"
)

const (
	// EdgeWait is how long 'task run' waits for the edges to load new routes. They normally take less than a second.
	EdgeWait = 5 * time.Second
	// EdgePoll is the polling interval for the edges' status. Polling is needed because confirmations from edges are
	// not stored in the state, so they don't wake blocking queries.
	EdgePoll = 100 * time.Millisecond
)

// printAddresses prints the addresses of the jobs.
func (m *runMonitor) printAddresses(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, EdgeWait)
	defer cancel()
	for _, name := range cli.SortedKeys(m.jobs) {
		var b cli.Block
		if status := m.jobs[name].status; status != nil {
			show.AddAddresses(&b, m.awaitEdges(ctx, status))
		}
		if len(m.jobs) > 1 && len(b.Keys) > 0 {
			m.Print(fmt.Sprintf("==> Addresses of job %q\n", name))
		}
		for i, key := range b.Keys {
			m.Print("    " + key + ": " + b.Values[i] + "\n")
		}
	}
}

// awaitEdges polls the status until the edges have loaded the job's routes, so that a script can use the URL right
// away. On failure, it returns the last status it read.
func (m *runMonitor) awaitEdges(ctx context.Context, status *api.JobStatus) *api.JobStatus {
	updating := func(v *api.RouteView) bool { return v.EdgeStarting || show.CountEdges(v, api.EdgeUpdating) > 0 }
	for slices.ContainsFunc(status.Routes, updating) && signal.Pause(ctx, EdgePoll) {
		if next, _, err := m.cluster.Job(ctx, status.Job.Name, api.Query{}); err == nil {
			status = next
		}
	}
	return status
}
