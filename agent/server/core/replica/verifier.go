package replica

import (
	"context"
	"sync"

	"cube/api"
)

// VerifyLeadership checks that this server has held leadership continuously since l was created, which guarantees that
// its reads weren't stale.
func (r *Replica) VerifyLeadership(ctx context.Context, l *Leadership) error {
	if err := r.reads.wait(ctx); err != nil {
		return err
	}
	if r.leadership.Load() != l {
		return NotLeader()
	}
	return nil
}

// verifier checks that this server is still the leader by sending a round of heartbeats. Checks are batched: all
// readers that arrive before a round starts share that round's result.
type verifier struct {
	verify func() error

	mu      sync.Mutex
	current *round // the in-flight or most recent round
	next    *round // the upcoming round, which readers can still join
}

type round struct {
	done chan struct{}
	err  error
}

func newVerifier(verify func() error) *verifier { return &verifier{verify: verify} }

// wait blocks until a new round of heartbeats has completed and returns its result. A round that was already in flight
// doesn't count. The first caller to join a round performs the check on behalf of the others.
func (v *verifier) wait(ctx context.Context) error {
	v.mu.Lock()
	if r := v.next; r != nil {
		v.mu.Unlock()
		select {
		case <-r.done:
			return r.err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	r := &round{done: make(chan struct{})}
	v.next = r
	before := v.current
	v.mu.Unlock()

	if before != nil {
		// This blocks for at most one leader lease, because a leader that can't reach a quorum steps down.
		<-before.done
	}
	v.mu.Lock()
	v.current = r
	v.next = nil
	v.mu.Unlock()
	if err := v.verify(); err != nil {
		r.err = api.Errorf(api.CodeNotLeader,
			"this server could not confirm that it is still the leader (%w): try again in a moment", err)
	}
	close(r.done)
	return r.err
}
