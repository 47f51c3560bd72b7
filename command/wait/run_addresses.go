package wait

import (
	"context"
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

// printAddresses prints where visitors reach the jobs. If there is no such place, it prints where other tasks do.
func (m *runMonitor) printAddresses(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, EdgeWait)
	defer cancel()
	var internal, public cli.Block
	for _, name := range cli.SortedKeys(m.jobs) {
		if status := m.jobs[name].status; status != nil {
			show.AddInternalAddresses(&internal, status)
			show.AddPublicAddresses(&public, m.awaitEdges(ctx, status))
		}
	}
	if len(public.Keys) > 0 && !m.verbose {
		internal = cli.Block{}
	}
	for _, b := range []cli.Block{internal, public} {
		for i, key := range b.Keys {
			if line := "    " + key + ": " + b.Values[i] + "\n"; !m.printed[line] { // Jobs share their edges.
				m.printed[line] = true
				m.Print(line)
			}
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
