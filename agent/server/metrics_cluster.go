package server

import (
	"context"
	"time"

	"cube/api"
)

// nodeLossMetricAge is how long the result of the node-loss check is cached for metrics in a large cluster. The check
// has to scan every instance.
const nodeLossMetricAge = time.Minute

// ClusterMetrics describes the whole cluster rather than one server.
type ClusterMetrics struct {
	Nodes    map[api.NodeState]int
	Capacity map[string]api.Fill // keyed by datacenter; only includes ready nodes
	// NodeLossTolerated is one of the values of api.NodeLossCheck.Tolerated.
	NodeLossTolerated string
	Jobs              []*JobMetrics // shared; must not be modified
	SummedJobs        int           // number of jobs over the limit, which are summed in the last entry of Jobs
}

// ClusterMetrics returns nil unless this server is the leader, so that nothing is reported twice. The result only
// includes jobs that the caller in ctx can see. In a large cluster, the result may be slightly stale. ClusterMetrics
// only fails if ctx is done.
func (s *Server) ClusterMetrics(ctx context.Context) (*ClusterMetrics, error) {
	l := s.leadership.Load()
	if l == nil {
		return nil, nil
	}
	snapshot := s.machine.Snapshot()
	m := &ClusterMetrics{Nodes: map[api.NodeState]int{}, Capacity: map[string]api.Fill{}}
	for n, held := range snapshot.Nodes() {
		m.Nodes[n.State()]++
		fill := m.Capacity[n.Datacenter]
		if n.Ready() {
			fill.Held = fill.Held.Add(held)
			fill.Total = fill.Total.Add(n.Resources)
		}
		m.Capacity[n.Datacenter] = fill
	}
	mayLag := isLarge(snapshot)
	jobs, err := s.status.jobs.get(ctx, snapshot.Index(), mayLag, func() []*JobMetrics { return jobMetrics(snapshot) })
	if err != nil {
		return nil, err
	}
	m.Jobs, m.SummedJobs = limitJobs(api.PermissionsFrom(ctx), jobs)
	if r := s.status.nodeLoss.latest.Load(); mayLag && r != nil && time.Since(r.at) < nodeLossMetricAge {
		m.NodeLossTolerated = r.value.Tolerated
		return m, nil
	}
	o := options(s.cfg.Policy, l.directory.Loads(time.Now()), s.proposer.clock.now())
	loss, err := s.checkNodeLoss(ctx, snapshot, mayLag, o)
	if err != nil {
		return nil, err
	}
	m.NodeLossTolerated = loss.Tolerated
	return m, nil
}
