package server

import (
	"context"

	"cube/api"
	"cube/fsm"
)

// lookup describes a blocking query: what to watch and how to compute the result.
type lookup[T any] struct {
	// keys returns up to four watch keys that the result depends on. It returns an error if the requested object does
	// not exist.
	keys func(*fsm.Snapshot) ([]fsm.WatchKey, error)
	// get computes the result from a state snapshot.
	get func(*fsm.Snapshot) (T, error)
}

// read executes a query. Unless q.Stale is set, reads are linearizable: the result reflects every write acknowledged
// before the query arrived. To guarantee this, the leader reads first and then verifies its leadership. If the order
// were reversed, a new leader could acknowledge a write between the two steps.
func read[T any](ctx context.Context, s *Server, q api.Query, l lookup[T]) (result T, meta api.ReadMeta, err error) {
	var t *leadership
	lost := (<-chan struct{})(nil)
	if !q.Stale {
		if t, err = s.currentLeadership(); err != nil {
			return result, meta, err
		}
		lost = t.ctx.Done()
	}
	meta.Stale = q.Stale
	if meta.Index, err = s.awaitIndex(ctx, q, lost, l.keys); err != nil {
		return result, meta, err
	}
	if q.Awake != nil {
		q.Awake()
	}
	s.metrics.reads.Add(1)
	// The result may be newer than meta.Index. This is harmless: the caller's next blocking query will return
	// immediately, so it can't miss a change.
	if result, err = l.get(s.machine.Snapshot()); err != nil {
		return result, meta, err
	}
	if !q.Stale {
		if err := s.verifyLeadership(ctx, t); err != nil {
			return result, meta, err
		}
	}
	return result, meta, nil
}

// staticKeys returns a lookup.keys function for a fixed set of watch keys.
func staticKeys(keys ...fsm.WatchKey) func(*fsm.Snapshot) ([]fsm.WatchKey, error) {
	return func(*fsm.Snapshot) ([]fsm.WatchKey, error) { return keys, nil }
}
