package dispatcher

import (
	"context"
	"slices"
	"sync"
	"time"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

const (
	// batchStatuses and batchBytes limit the size of a batch of status updates. Each batch becomes a single log entry
	// or RPC to the leader.
	batchStatuses = 4000
	batchBytes    = 256 << 10
	statusSize    = 64 // approximate encoded size of a status in bytes, excluding its message

	// commitInterval is the minimum time between log entries that contain status updates. It doesn't apply after a
	// full batch. Every entry costs each server a disk sync, so a busy cluster is better off with larger entries.
	commitInterval = 25 * time.Millisecond
)

// batcher processes requests in batches. Requests that arrive while a batch is in flight are collected into the next
// batch, so a thousand reports need only a few log entries or RPCs.
type batcher[In, Out any] struct {
	size     func(In) (statuses, bytes int)
	fatal    func(error) bool // optional; reports whether an error should stop the batcher
	isUrgent func(In) bool    // optional; reports whether a request goes before the others
	arrived  signal.Broadcast
	// interval is the minimum time between the starts of consecutive batches. It doesn't apply after a full batch.
	interval time.Duration

	mu      sync.Mutex
	ended   bool
	waiting []*request[In, Out]
	urgent  int // number of urgent requests, which are at the front of waiting
}

type request[In, Out any] struct {
	in   In
	out  Out
	err  error
	done chan struct{} // closed once the result or error is available
}

// newForwarder returns a batcher for forwarding node reports to the leader.
func newForwarder() *batcher[*rpc.Report, rpc.ReportOutcome] {
	size := func(r *rpc.Report) (statuses, bytes int) { return sizeOf(r.Statuses) }
	return &batcher[*rpc.Report, rpc.ReportOutcome]{size: size}
}

// newCommitter returns a batcher for committing status updates on the leader.
func newCommitter() *batcher[[]fsm.NodeReport, commitResult] {
	return &batcher[[]fsm.NodeReport, commitResult]{fatal: replica.LostLeadership, interval: commitInterval,
		size: func(list []fsm.NodeReport) (statuses, bytes int) {
			for i := range list {
				n, size := sizeOf(list[i].Statuses)
				statuses += n
				bytes += size
			}
			return statuses, bytes
		}}
}

func sizeOf(list []model.AllocationStatus) (statuses, bytes int) {
	for i := range list {
		bytes += statusSize + len(list[i].Message)
	}
	return len(list), bytes
}

// leavesRotation reports whether one of a node's statuses takes an instance out of rotation. Such a report can safely
// overtake others, because statuses have sequence numbers.
func leavesRotation(snapshot *fsm.Snapshot, node string, statuses []model.AllocationStatus) bool {
	return slices.ContainsFunc(statuses, func(s model.AllocationStatus) bool {
		starting := s.Restarts == 0 && s.FinishedAt == 0 && s.Health == api.HealthUnknown
		active := !s.Phase.Terminal() && s.Routing != model.RoutingStandby
		healthyOrStarting := starting || s.Health == api.HealthHealthy
		if active && healthyOrStarting {
			return false
		}
		row, ok := snapshot.Row(s.ID)
		if !ok || row.Node != node {
			return false
		}
		if s.Seq <= row.Seq {
			return false
		}
		state, listed := row.EndpointState()
		inRotation := listed && state != model.EndpointUnhealthy
		return inRotation || row.ServesEarly()
	})
}

func errBatcherEnded() error {
	return api.Errorf(api.CodeUnknown,
		"leadership was lost while writing a report: it may not have been committed and must be resent")
}

// submit queues a request and blocks until its batch has been processed.
func (b *batcher[In, Out]) submit(ctx context.Context, in In) (out Out, err error) {
	r := &request[In, Out]{in: in, done: make(chan struct{})}
	urgent := b.isUrgent != nil && b.isUrgent(in)
	b.mu.Lock()
	if b.ended {
		b.mu.Unlock()
		return out, errBatcherEnded()
	}
	if urgent {
		b.waiting = slices.Insert(b.waiting, b.urgent, r)
		b.urgent++
	} else {
		b.waiting = append(b.waiting, r)
	}
	b.mu.Unlock()
	b.arrived.Notify()
	select {
	case <-r.done:
		return r.out, r.err
	case <-ctx.Done():
		return out, ctx.Err()
	}
}

// run processes one batch at a time until ctx is done or a batch fails with a fatal error.
func (b *batcher[In, Out]) run(ctx context.Context, process func(context.Context, []In) ([]Out, error)) error {
	defer b.end()
	for {
		arrived := b.arrived.Wait()
		batch, full := b.take()
		if len(batch) == 0 {
			select {
			case <-arrived:
				continue
			case <-ctx.Done():
				return nil
			}
		}
		next := time.Now().Add(b.interval)
		in := make([]In, len(batch))
		for i, r := range batch {
			in[i] = r.in
		}
		out, err := process(ctx, in)
		for i, r := range batch {
			r.err = err
			if err == nil {
				r.out = out[i]
			}
			close(r.done)
		}
		if err != nil && b.fatal != nil && b.fatal(err) {
			return err
		}
		if !full {
			signal.Pause(ctx, time.Until(next))
		}
		if ctx.Err() != nil {
			return nil
		}
	}
}

// end shuts down the batcher, causing all pending and future requests to fail.
func (b *batcher[In, Out]) end() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ended = true
	for _, r := range b.waiting {
		r.err = errBatcherEnded()
		close(r.done)
	}
	b.waiting = nil
}

// take dequeues as many requests as fit in one batch. An oversized request gets a batch of its own.
func (b *batcher[In, Out]) take() (batch []*request[In, Out], full bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	n, statuses, bytes := 0, 0, 0
	for _, r := range b.waiting {
		more, size := b.size(r.in)
		statuses += more
		bytes += size
		overLimit := statuses > batchStatuses || bytes > batchBytes
		if n > 0 && overLimit {
			break
		}
		n++
	}
	batch = b.waiting[:n:n]
	b.waiting = b.waiting[n:]
	b.urgent = max(0, b.urgent-n)
	if len(b.waiting) == 0 {
		b.waiting = nil
	}
	return batch, len(b.waiting) > 0
}
