// Package charts combines the history that nodes keep into the charts of a job or a node. It asks the nodes when
// somebody looks. In a small cluster, each server also keeps a copy, which stands in for a node that doesn't answer.
package charts

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/share"
	"cube/internal/protocol/history"
	"cube/internal/protocol/rpc"
)

const (
	// maxNodes limits the nodes, and separately the edges, that one read asks. Usage is per instance, so a part of a
	// large job still gives the right picture.
	maxNodes = 100
	// These two bound the memory for answers that are being decoded.
	maxCalls          = 16
	maxReadsPerCaller = 2
	maxJobs           = 50 // the runs of a periodic job, or the jobs on a node, that one read looks at
)

// Service implements api.ChartReader. It is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	dispatcher *dispatcher.Service
	reads      share.Pool
	copies     atomic.Pointer[map[string]*nodeCopy] // by node ID; replaced by CopyHistory
}

// New returns the service.
func New(r *replica.Replica, dispatcher *dispatcher.Service) *Service {
	s := &Service{replica: r, dispatcher: dispatcher}
	s.copies.Store(&map[string]*nodeCopy{})
	return s
}

// JobCharts implements api.ChartReader.
func (s *Service) JobCharts(ctx context.Context, name string, last time.Duration) (*api.Charts, error) {
	if _, err := s.replica.CurrentLeadership(); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	job := snapshot.Job(name)
	if job == nil {
		return nil, view.JobNotFound(snapshot, name)
	}
	b := newBuilder(s.replica.Time(), last)
	b.expectJob(job)
	b.markEvents(snapshot, name)
	if job.Parent != "" {
		b.note("This run has no charts of its own. See those of job %s.", job.Parent)
		return b.finish(), nil
	}
	sources := map[string]source{}
	for _, id := range b.limit(NodesOf(snapshot, name, b.From), "nodes") {
		sources[id] = source{usage: true}
	}
	if len(b.routes) > 0 {
		edges, denied := edgesOf(snapshot)
		b.noteNodes("Requests to %s are missing, because only allowed edges are counted.", denied)
		for _, id := range b.limit(edges, "edges") {
			sources[id] = source{usage: sources[id].usage, traffic: true}
		}
	}
	return s.collect(ctx, b, sources, rpc.HistoryQuery{Job: name, Last: last})
}

// NodeCharts implements api.ChartReader.
func (s *Service) NodeCharts(ctx context.Context, id string, last time.Duration) (*api.Charts, error) {
	if _, err := s.replica.CurrentLeadership(); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	node, err := s.dispatcher.FindNode(snapshot, id)
	if err != nil {
		return nil, err
	}
	p := api.PermissionsFrom(ctx)
	b := newBuilder(s.replica.Time(), last)
	b.expectUsage(rpc.SeriesKey{}, "")
	b.hideKills = !p.SeesAll()
	jobs := map[string]bool{}
	for row := range view.VisibleRows(p, snapshot.NodeAllRows(node.ID)) {
		if !jobs[row.Job] && len(jobs) < maxJobs {
			jobs[row.Job] = true
			b.markVersions(snapshot, row.Job)
		}
	}
	return s.collect(ctx, b, map[string]source{node.ID: {usage: true}}, rpc.HistoryQuery{Last: last})
}

// NodesOf returns the nodes that are known to have run the job since the given time. The job's charts only use the
// usage that these nodes report.
func NodesOf(snapshot *fsm.Snapshot, name string, since int64) []string {
	jobs := []string{name}
	snapshot.Launches().Each(name, func(run string) bool {
		jobs = append(jobs, run)
		return len(jobs) < maxJobs
	})
	nodes := map[string]bool{}
	for _, job := range jobs {
		for row := range snapshot.JobAllRows(job) {
			if row.Live() || nodes[row.Node] {
				nodes[row.Node] = true
			} else if a, _ := snapshot.Allocation(row.ID); a.ModifiedAt.Unix() >= since {
				nodes[row.Node] = true
			}
		}
	}
	for _, e := range snapshot.Timeline(name) {
		if time.Unix(0, e.At).Unix() >= since {
			for _, id := range e.Nodes {
				nodes[id] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(nodes))
}

// edgesOf returns the IDs of the edges, and the names of the nodes that only claim to be one.
func edgesOf(snapshot *fsm.Snapshot) (ids, denied []string) {
	for _, n := range snapshot.Edges() {
		if snapshot.EdgeAllowed(n.ID) {
			ids = append(ids, n.ID)
		} else {
			denied = append(denied, n.Name)
		}
	}
	return ids, denied
}

func (s *Service) collect(ctx context.Context, b *builder, sources map[string]source,
	q rpc.HistoryQuery) (*api.Charts, error) {
	who := api.PermissionsFrom(ctx).Who
	if err := s.reads.Wait(ctx, who, share.Each(maxReadsPerCaller)); err != nil {
		return nil, err
	}
	defer s.reads.Release(who, 1)
	var mu sync.Mutex // guards b
	var group errgroup.Group
	group.SetLimit(maxCalls)
	for id, from := range sources {
		group.Go(func() error {
			var h *rpc.History
			w, err := s.dispatcher.WorkerOf(id)
			if err == nil {
				h, err = s.ask(ctx, w, q)
			}
			if c := (*s.copies.Load())[id]; err != nil && c != nil {
				h = c.Read(s.replica.Time().Unix(), q)
			}
			from.name = s.replica.Snapshot().NodeName(id)
			from.silent = err != nil
			mu.Lock()
			defer mu.Unlock()
			b.add(from, h)
			return nil
		})
	}
	_ = group.Wait() // Failures become notes.
	return b.finish(), nil
}

// ask returns a node's history in the cluster's time.
func (s *Service) ask(ctx context.Context, w rpc.Worker, q rpc.HistoryQuery) (*rpc.History, error) {
	ctx, cancel := context.WithTimeout(ctx, dispatcher.UsageTimeout)
	defer cancel()
	h, err := w.History(ctx, q)
	if err != nil {
		return nil, err
	}
	step := float64(history.Step(q.Last))
	skew := float64(s.replica.Time().Unix() - h.Now)
	offset := int64(math.Round(skew/step) * step) // Points must stay on multiples of the step.
	for _, series := range h.Series {
		for i := range series.Points {
			series.Points[i].At += offset
		}
	}
	return h, nil
}
