package dispatcher

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

const (
	// UsageTimeout is the timeout for querying a node's resource usage. It is short because a user is waiting for the
	// result. The timeout can't be much shorter, because the node needs two samples and some container engines only
	// collect stats once per second.
	UsageTimeout = 2500 * time.Millisecond
	// MaxConcurrentCalls limits the number of nodes queried concurrently.
	MaxConcurrentCalls = 64
)

// Usage queries the nodes for the current resource usage of the selected instances. The results are not cached.
func (s *Service) Usage(ctx context.Context, q api.UsageQuery) (*api.UsageReport, error) {
	p := api.PermissionsFrom(ctx)
	snapshot := s.replica.Snapshot()
	req := newUsageRequest(snapshot.Text())
	for _, job := range q.Jobs {
		if err := p.RequireFor(api.CapRead, job); err != nil {
			return nil, err
		}
		if snapshot.Job(job) == nil {
			return nil, view.JobNotFound(snapshot, job)
		}
		req.add(snapshot.JobRows(job))
	}
	for _, id := range q.Nodes {
		n, err := s.FindNode(snapshot, id)
		if err != nil {
			return nil, err
		}
		req.add(view.VisibleRows(p, snapshot.NodeRows(n.ID)))
	}
	for _, id := range q.Allocations {
		key, err := view.FindAllocation(p, snapshot, id)
		if err != nil {
			return nil, err
		}
		if row, ok := snapshot.Row(key); ok {
			req.add(slices.Values([]model.AllocationRow{row}))
		}
	}
	return s.sendUsageRequest(ctx, snapshot, req), nil
}

func (s *Service) sendUsageRequest(ctx context.Context, snapshot *fsm.Snapshot, req *usageRequest) *api.UsageReport {
	return req.send(ctx, func(id string) (name string, w rpc.Worker, err error) {
		w, err = s.WorkerOf(id)
		return snapshot.NodeName(id), w, err
	})
}

// usageRequest collects the instances to query for resource usage, grouped by node.
type usageRequest struct {
	text    model.IDText
	nodes   map[string]*measuredNode
	count   int
	limit   int
	omitted int
}

type measuredNode struct {
	id, name  string
	worker    rpc.Worker // nil if the node is unreachable
	reason    string     // why the node is unreachable
	instances map[api.ID]*api.InstanceUsage
}

func newUsageRequest(text model.IDText) *usageRequest {
	return &usageRequest{text: text, nodes: map[string]*measuredNode{}, limit: api.MaxUsage}
}

// add adds the running and preparing allocations to the request, skipping duplicates. Allocations beyond the limit
// are counted as omitted.
func (q *usageRequest) add(rows iter.Seq[model.AllocationRow]) {
	for r := range rows {
		if r.Phase != api.PhaseRunning && r.Phase != api.PhasePreparing {
			continue
		}
		n := q.nodes[r.Node]
		if n != nil && n.instances[r.ID] != nil {
			continue
		}
		if q.count == q.limit {
			q.omitted++
			continue
		}
		q.count++
		if n == nil {
			n = &measuredNode{id: r.Node, instances: map[api.ID]*api.InstanceUsage{}}
			q.nodes[r.Node] = n
		}
		n.instances[r.ID] = &api.InstanceUsage{
			Allocation: q.text.Format(r.ID), Name: api.InstanceName(r.Job, r.Task, r.Slot), Job: r.Job, Task: r.Task,
			NodeID: r.Node, Reserved: r.Held,
		}
	}
}

// send queries the nodes in parallel and collects the responses that arrive before the timeout. The find callback
// returns a node's name and RPC client, or an error if the node is unreachable.
func (q *usageRequest) send(ctx context.Context,
	find func(node string) (name string, w rpc.Worker, err error)) *api.UsageReport {
	report := &api.UsageReport{Instances: []api.InstanceUsage{}, Omitted: q.omitted}
	var mu sync.Mutex // guards report
	var group sync.WaitGroup
	slots := make(chan struct{}, MaxConcurrentCalls)
	for _, n := range q.nodes {
		var err error
		n.name, n.worker, err = find(n.id)
		if err != nil {
			n.worker = nil
			n.reason = err.Error()
		}
		slots <- struct{}{}
		group.Go(func() {
			defer func() { <-slots }()
			measured, reason := n.measure(ctx)
			mu.Lock()
			defer mu.Unlock()
			if reason != "" {
				report.Silent = append(report.Silent, api.SilentNode{ID: n.id, Name: n.name, Reason: reason})
			}
			for _, u := range measured {
				if i := n.instances[u.ID]; i != nil {
					delete(n.instances, u.ID) // a node can't make an instance count twice
					i.Usage = u.Usage
					i.Checks = u.Checks
					i.Parts = u.Parts
					report.Instances = append(report.Instances, *i)
				}
			}
		})
	}
	group.Wait()
	slices.SortFunc(report.Instances, func(a, b api.InstanceUsage) int {
		return cmp.Compare(a.Allocation, b.Allocation)
	})
	slices.SortFunc(report.Silent, func(a, b api.SilentNode) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return report
}

func (n *measuredNode) measure(ctx context.Context) (measured []model.AllocationUsage, reason string) {
	if n.worker == nil {
		return nil, n.reason
	}
	ctx, cancel := context.WithTimeout(ctx, UsageTimeout)
	defer cancel()
	measured, err := n.worker.Usage(ctx, slices.Sorted(maps.Keys(n.instances)))
	switch {
	case err == nil:
		return measured, ""
	case ctx.Err() != nil:
		return nil, "no response within " + UsageTimeout.String()
	}
	return nil, err.Error()
}

// MeasureInstances asks the nodes for the usage of the given instances. Unlike Usage, it doesn't limit the number of
// instances.
func (s *Service) MeasureInstances(ctx context.Context, snapshot *fsm.Snapshot,
	rows []model.AllocationRow) []api.InstanceUsage {
	req := newUsageRequest(snapshot.Text())
	req.limit = len(rows)
	req.add(slices.Values(rows))
	return s.sendUsageRequest(ctx, snapshot, req).Instances
}
