// Package autoscale changes the count of the tasks that have a scale block, by their usage, their requests and the time
// of day.
package autoscale

import (
	"context"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/internal/protocol/rpc"
)

// Service runs an Autoscaler while this server leads. It is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	dispatcher *dispatcher.Service
	logger     hclog.Logger

	autoscaler replica.LeaderLocal[*Autoscaler]
}

// New returns the service.
func New(r *replica.Replica, dispatcher *dispatcher.Service, logger hclog.Logger) *Service {
	return &Service{replica: r, dispatcher: dispatcher, logger: logger}
}

// Lead measures and scales the tasks.
func (s *Service) Lead(l *replica.Leadership) {
	a := &Autoscaler{State: s.replica.LoopState("autoscaler"), Measure: s.dispatcher.MeasureInstances,
		ReadRequests: s.readRequestTotals}
	s.autoscaler.Set(l, a)
	l.Go(a.Run)
}

// readRequestTotals implements Autoscaler.ReadRequests.
func (s *Service) readRequestTotals(ctx context.Context, edges, services []string) []map[string]rpc.RequestTotal {
	totals := make([]map[string]rpc.RequestTotal, len(edges))
	var group errgroup.Group
	group.SetLimit(dispatcher.MaxConcurrentCalls)
	for i, id := range edges {
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, dispatcher.UsageTimeout)
			defer cancel()
			w, err := s.dispatcher.WorkerOf(id)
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

// AutoscaleStatus describes each of the job's tasks that has a scale block. Only the leader has measurements.
func (s *Service) AutoscaleStatus(j *api.Job) []api.AutoscaleStatus {
	var autoscaler *Autoscaler
	if l := s.replica.Leadership(); l != nil {
		autoscaler = s.autoscaler.Get(l)
	}
	return autoscaler.Status(j, s.replica.Time())
}

// CheckAutoscaledCount rejects a count that the autoscaler would undo. It leaves all other checks to the state machine,
// which can't evaluate the schedule because servers may have different time zone data.
func (s *Service) CheckAutoscaledCount(name string, r api.ScaleRequest) error {
	if j := s.replica.Snapshot().Job(name); j != nil {
		if i, err := j.CheckScale(r.Task, r.Count); err == nil {
			return j.Tasks[i].CheckCount(r.Count, s.replica.Time())
		}
	}
	return nil
}
