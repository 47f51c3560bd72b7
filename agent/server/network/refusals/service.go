// Package refusals collects the connections that nodes have refused and the names that they couldn't resolve, and
// explains them. The leader keeps them in memory. Each read compares them with the current state, so a refusal
// disappears as soon as its cause does.
package refusals

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/peers"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

const (
	minSpacing     = 250 * time.Millisecond
	spacingPerNode = 10 * time.Millisecond // keeps a server's nodes at 100 reports a second in total
	// noticeDelay is how long a node may take to notice a refusal. The instance may have ended by then.
	noticeDelay = 5 * time.Second
)

// Service takes the nodes' reports. It is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	peers      *peers.Service
	dispatcher *dispatcher.Service
	store      replica.LeaderLocal[*store]
	tunnels    atomic.Pointer[brokenTunnels]
}

// New returns the service.
func New(r *replica.Replica, peers *peers.Service, dispatcher *dispatcher.Service) *Service {
	return &Service{replica: r, peers: peers, dispatcher: dispatcher}
}

// Lead starts without any refusals. Those that still happen are reported again.
func (s *Service) Lead(l *replica.Leadership) { s.store.Set(l, &store{}) }

// ReportRefusals implements rpc.Dispatcher.
func (s *Service) ReportRefusals(ctx context.Context, r *rpc.RefusalReport) (*rpc.RefusalAnswer, error) {
	if err := s.dispatcher.AwaitTurn(ctx, r.Node); err != nil {
		return nil, err
	}
	_, err := replica.CallLeader(ctx, s.replica, replica.NotWritten,
		func() (*struct{}, error) { return s.DeliverRefusals(ctx, r) },
		func(ctx context.Context, leader string) (*struct{}, error) {
			return s.peers.Peer(leader).DeliverRefusals(ctx, r)
		})
	if err != nil {
		return nil, err
	}
	nodes := time.Duration(s.dispatcher.Registry().Len())
	return &rpc.RefusalAnswer{Spacing: max(minSpacing, nodes*spacingPerNode)}, nil
}

// DeliverRefusals implements rpc.Peer.
func (s *Service) DeliverRefusals(_ context.Context, r *rpc.RefusalReport) (*struct{}, error) {
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, err
	}
	snapshot, now, store := s.replica.Snapshot(), s.replica.Time(), s.store.Get(l)
	instances := instancesOf(snapshot, r.Node)
	for _, f := range r.Refusals {
		e := entry{caller: f.Caller, target: f.RefusedTarget, count: uint64(f.Count), at: now.Add(-f.Age)}
		row, ok := oldestAt(snapshot, instances[f.Caller], e.at.Add(-noticeDelay))
		job := snapshot.Job(f.Caller.Job)
		callerKnown := ok && job != nil
		if !callerKnown || e.expired(now) {
			continue
		}
		e.allocation = row.ID
		e.version = job.Version
		if row.Job == job.Name {
			e.version = row.Version
		}
		store.add(listKey{job: job.Name}, e, now)
		callee, task := taskOf(snapshot, f.Name)
		toOtherJob := task != nil && callee.Name != job.Name
		if f.Kind != api.RefusedPort || !toOtherJob {
			continue
		}
		if callee.Namespace() == job.Namespace() || servicePort(task, f.RefusedTarget) != nil {
			store.add(listKey{job: callee.Name, incoming: true}, e, now)
		}
	}
	return &struct{}{}, nil
}

// instancesOf returns the instances that a node may report on, including those that have ended.
func instancesOf(snapshot *fsm.Snapshot, node string) map[api.SlotName][]api.ID {
	instances := map[api.SlotName][]api.ID{}
	byChange := func(a, b model.AllocationRow) int { return cmp.Compare(a.ModifyIndex, b.ModifyIndex) }
	for _, row := range slices.SortedStableFunc(snapshot.NodeAllRows(node), byChange) {
		if j := snapshot.Job(row.Job); j != nil {
			name := api.SlotName{Job: cmp.Or(j.Parent, j.Name), Task: row.Task, Slot: row.Slot}
			instances[name] = append(instances[name], row.ID)
		}
	}
	return instances
}

// oldestAt returns the oldest of the instances that had not ended at the given time. If an update runs two in one slot,
// the new one is thus not blamed for a mistake that it has fixed.
func oldestAt(snapshot *fsm.Snapshot, ids []api.ID, at time.Time) (oldest model.AllocationRow, found bool) {
	const maxLooks = 8 // The runs of a periodic job share a slot. Those that changed last are at the end.
	for _, id := range ids[max(0, len(ids)-maxLooks):] {
		row, _ := snapshot.Row(id)
		if found && row.CreatedAt >= oldest.CreatedAt {
			continue
		}
		if a, _ := snapshot.Allocation(id); row.Live() || a.ModifiedAt.After(at) {
			oldest, found = row, true
		}
	}
	return oldest, found
}
