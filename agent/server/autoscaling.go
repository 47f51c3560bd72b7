package server

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/loops"
	"cube/api"
	"cube/fsm"
)

// measureInstances asks the nodes for the usage of the given instances. Unlike Usage, it doesn't limit the number of
// instances.
func (s *Server) measureInstances(ctx context.Context, snapshot *fsm.Snapshot,
	rows []api.AllocationRow) []api.InstanceUsage {
	req := newUsageRequest(snapshot.Text())
	req.limit = len(rows)
	req.add(slices.Values(rows))
	return s.sendUsageRequest(ctx, snapshot, req).Instances
}

// readRequestTotals implements loops.Autoscaler.ReadRequests.
func (s *Server) readRequestTotals(ctx context.Context, edges, services []string) []map[string]api.RequestTotal {
	totals := make([]map[string]api.RequestTotal, len(edges))
	var group errgroup.Group
	group.SetLimit(maxConcurrentUsage)
	for i, id := range edges {
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, usageTimeout)
			defer cancel()
			w, err := s.workerOf(id)
			if err == nil {
				totals[i], err = w.RequestTotals(ctx, services)
			}
			if err != nil {
				s.logger.Debug("failed to read an edge's request counters", "node", id, "error", err)
			}
			return nil
		})
	}
	_ = group.Wait() // One edge's failure must not discard the other responses.
	return totals
}

func (s *Server) autoscaleStatus(j *api.Job) []api.AutoscaleStatus {
	var autoscaler *loops.Autoscaler
	if l := s.leadership.Load(); l != nil {
		autoscaler = l.autoscaler
	}
	return autoscaler.Status(j, time.Now())
}

// checkAutoscaledCount rejects a count that the autoscaler would undo. It leaves all other checks to the state machine,
// which can't evaluate the schedule because servers may have different time zone data.
func (s *Server) checkAutoscaledCount(name string, r api.ScaleRequest) error {
	if j := s.machine.Snapshot().Job(name); j != nil {
		if i, err := j.CheckScale(r.Task, r.Count); err == nil {
			return j.Tasks[i].CheckCount(r.Count, time.Now())
		}
	}
	return nil
}
