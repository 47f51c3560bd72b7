package status

import (
	"cmp"
	"context"
	"slices"
	"time"

	"cube/agent/server/core/view"
	"cube/api"
)

// nodeLossMetricAge is how long the result of the node-loss check is cached for metrics in a large cluster. The check
// has to scan every instance.
const nodeLossMetricAge = time.Minute

// maxMetricProblems limits the number of series, like maxMetricJobs.
const maxMetricProblems = 1000

// ClusterMetrics describes the whole cluster rather than one server.
type ClusterMetrics struct {
	Nodes    map[api.NodeState]int
	Capacity map[string]api.Fill // keyed by datacenter; only includes ready nodes
	// NodeLossTolerated is one of the values of api.NodeLossCheck.Tolerated.
	NodeLossTolerated string
	Jobs              []*JobMetrics              // shared; must not be modified
	SummedJobs        int                        // how many are over the limit, and summed in the last entry of Jobs
	LastGoodBackups   map[MetricVolume]time.Time // the oldest of all nodes; zero if one has none
	Problems          []api.Problem              // at most maxMetricProblems
}

// ClusterMetrics returns nil unless this server is the leader, so that nothing is reported twice. The result only
// includes jobs that the caller in ctx can see. In a large cluster, the result may be slightly stale. ClusterMetrics
// only fails if ctx is done.
func (s *Service) ClusterMetrics(ctx context.Context) (*ClusterMetrics, error) {
	l := s.replica.Leadership()
	if l == nil {
		return nil, nil
	}
	snapshot := s.replica.Snapshot()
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
	backedUp := view.BackedUpData(api.PermissionsFrom(ctx), snapshot, snapshot.AllVolumeBindings())
	m.LastGoodBackups = lastGoodBackups(backedUp)
	problems, err := s.listProblems(ctx, snapshot, s.tracker.Get(l).servers.Load(), s.routineFindings(ctx))
	if err != nil {
		return nil, err
	}
	m.Problems = mostVaried(problems, maxMetricProblems)
	mayLag := isLarge(snapshot)
	jobs, err := s.metricsCache.get(ctx, snapshot.Index(), mayLag, func() []*JobMetrics { return jobMetrics(snapshot) })
	if err != nil {
		return nil, err
	}
	m.Jobs, m.SummedJobs = limitJobs(api.PermissionsFrom(ctx), jobs)
	r := s.lossCache.latest.Load()
	recent := r != nil && time.Since(r.at) < nodeLossMetricAge
	if mayLag && recent {
		m.NodeLossTolerated = r.value.check.Tolerated
		return m, nil
	}
	o := s.scheduling.Options(s.dispatcher.Directory(l).Loads(time.Now()))
	loss, err := s.checkNodeLoss(ctx, snapshot, mayLag, o)
	if err != nil {
		return nil, err
	}
	m.NodeLossTolerated = loss.check.Tolerated
	return m, nil
}

// MetricsTarget is a server or node whose metrics can be scraped.
type MetricsTarget struct {
	Role       api.Role
	ID         string
	Name       string // unique among the targets with the same role
	Datacenter string // only set for nodes
}

// MetricsTargets lists the servers, and then the nodes. It includes targets that are down, so that Prometheus reports
// them. It omits nodes that were replaced when their machine was reinstalled. The list comes from this server's copy of
// the state, so it is also available without a leader.
func (s *Service) MetricsTargets() (out []MetricsTarget) {
	// Two targets with the same labels would write to the same series.
	add := func(t MetricsTarget, nameTaken bool) {
		if nameTaken {
			t.Name += "/" + t.ID
		}
		out = append(out, t)
	}
	taken := map[string]bool{}
	for _, peer := range s.replica.Servers() {
		name := s.replica.ServerName(string(peer.ID))
		add(MetricsTarget{Role: api.RoleServer, ID: string(peer.ID), Name: name}, taken[name])
		taken[name] = true
	}
	var names []string
	byName := map[string][]*api.Node{}
	for n := range s.replica.Snapshot().Nodes() {
		if byName[n.Name] == nil {
			names = append(names, n.Name)
		}
		byName[n.Name] = append(byName[n.Name], n)
	}
	for _, name := range names {
		nodes := s.dispatcher.CurrentNodes(byName[name])
		// The oldest node keeps the name, so that a new node can't take over its series.
		slices.SortStableFunc(nodes, func(a, b *api.Node) int { return cmp.Compare(a.CreateIndex, b.CreateIndex) })
		for i, n := range nodes {
			add(MetricsTarget{Role: api.RoleClient, ID: n.ID, Name: name, Datacenter: n.Datacenter}, i > 0)
		}
	}
	return out
}
