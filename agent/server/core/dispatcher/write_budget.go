package dispatcher

import (
	"context"
	"sync"

	"golang.org/x/time/rate"

	"cube/api"
)

const (
	nodeWriteRate  = 256 << 10 // bytes a second, or about 4,000 statuses
	nodeWriteBurst = 8 << 20
	// These are charged on top of a message's size. A registration takes a log entry of its own, and makes the leader
	// look at all nodes again.
	reportCost       = 256
	registrationCost = 32 << 10
	leaderCallCost   = 16 << 10 // see AwaitTurn
)

// writeBudgets limits how fast each node adds to the Raft log, so that one node can't delay the writes of all others.
// The zero value is ready to use, and is safe for concurrent use.
type writeBudgets struct {
	byNode sync.Map // of *rate.Limiter
}

// spend waits until the node may write the given number of bytes.
func (b *writeBudgets) spend(ctx context.Context, node string, bytes int) error {
	budget, ok := b.byNode.Load(node)
	if !ok {
		budget, _ = b.byNode.LoadOrStore(node, rate.NewLimiter(nodeWriteRate, nodeWriteBurst))
	}
	if err := budget.(*rate.Limiter).WaitN(ctx, min(bytes, nodeWriteBurst)); err != nil {
		return api.Errorf(api.CodeUnavailable, "gave up waiting for the node's turn to write: %w", err)
	}
	return nil
}

// forget drops a node's budget if it is full. Otherwise, a node could refill its budget by reconnecting.
func (b *writeBudgets) forget(node string) {
	if budget, ok := b.byNode.Load(node); ok && budget.(*rate.Limiter).Tokens() >= nodeWriteBurst {
		b.byNode.Delete(node)
	}
}

// AwaitTurn charges a node for a call that makes the leader work without writing, and waits until the node can pay.
func (s *Service) AwaitTurn(ctx context.Context, node string) error {
	return s.writes.spend(ctx, node, leaderCallCost)
}
