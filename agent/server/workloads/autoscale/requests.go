package autoscale

import (
	"context"
	"slices"

	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/rpc"
)

// edgeReadings contains the request counters of all queried edges, keyed by node ID and service name. An edge's entry
// is nil if the edge didn't respond.
type edgeReadings map[string]map[string]rpc.RequestTotal

// readEdges reads the request counters for the tasks that scale on requests. If there are none, it makes no calls.
func (a *Autoscaler) readEdges(ctx context.Context, s *fsm.Snapshot, tasks map[taskName]*autoscaledTask) edgeReadings {
	var services []string
	for name, t := range tasks {
		if t.policy.Requests > 0 && !t.deploying {
			services = append(services, api.ServiceName(name.job, name.task))
		}
	}
	if len(services) == 0 {
		return nil
	}
	slices.Sort(services)
	edges := s.TrustedEdges()
	readings := edgeReadings{}
	for i, totals := range a.ReadRequests(ctx, edges, services) {
		readings[edges[i]] = totals
	}
	return readings
}

// averageSince returns the average number of requests in flight to a service since the earlier readings, summed over
// all edges. If the result isn't complete, it is a lower bound.
func (r edgeReadings) averageSince(earlier edgeReadings, service string) (requests float64, complete bool) {
	complete = len(r) > 0
	for edge, totals := range r {
		latest, responded := totals[service]
		before, known := earlier[edge][service]
		if average, ok := latest.AverageSince(before); responded && known && ok {
			requests += average
		} else {
			complete = false
		}
	}
	return requests, complete
}
