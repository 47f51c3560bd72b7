package replica

import (
	"context"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
)

// catchUpWait is how long a request waits if this server's state is older than what the node has already seen, and
// isn't catching up.
const catchUpWait = 5 * time.Second

// Lookup describes a blocking query: what to watch and how to compute the result.
type Lookup[T any] struct {
	// Keys returns the watch keys that the result depends on. With more than five, it is called after every change to
	// the state. It returns an error if the requested object does not exist.
	Keys func(*fsm.Snapshot) ([]fsm.WatchKey, error)
	// Get computes the result from a state snapshot.
	Get func(*fsm.Snapshot) (T, error)
}

// Read executes a query. Unless q.Stale is set, reads are linearizable: the result reflects every write acknowledged
// before the query arrived. To guarantee this, the leader reads first and then verifies its leadership. If the order
// were reversed, a new leader could acknowledge a write between the two steps.
//
// Without a leader, the result of a stale read goes through api.MarkUnknown, so Get must not return shared views.
func Read[T any](ctx context.Context, r *Replica, q api.Query,
	l Lookup[T]) (result T, meta api.ReadMeta, err error) {
	meta, err = r.read(ctx, q, l.Keys, func(s *fsm.Snapshot) (err error) {
		result, err = l.Get(s)
		return err
	})
	if _, _, hasLeader := r.LeaderInfo(); err == nil && q.Stale && !hasLeader {
		api.MarkUnknown(result)
	}
	return result, meta, err
}

type keysFunc = func(*fsm.Snapshot) ([]fsm.WatchKey, error)

func (r *Replica) read(ctx context.Context, q api.Query, keys keysFunc,
	get func(*fsm.Snapshot) error) (meta api.ReadMeta, err error) {
	var l *Leadership
	var lost <-chan struct{}
	if !q.Stale {
		l, err = r.CurrentLeadership()
		if err != nil {
			return meta, err
		}
		lost = l.ctx.Done()
	}
	meta.Stale = q.Stale
	meta.Index, err = r.awaitChange(ctx, q, lost, keys)
	if err != nil {
		return meta, err
	}
	if q.Awake != nil {
		q.Awake()
	}
	r.readCount.Add(1)
	// The result may be newer than meta.Index. This is harmless: the caller's next blocking query will return
	// immediately, so it can't miss a change.
	err = get(r.machine.Snapshot())
	if err != nil {
		return meta, err
	}
	if !q.Stale {
		if err := r.VerifyLeadership(ctx, l); err != nil {
			return meta, err
		}
	}
	return meta, nil
}

// StaticKeys returns a Lookup.Keys function for a fixed set of watch keys.
func StaticKeys(keys ...fsm.WatchKey) func(*fsm.Snapshot) ([]fsm.WatchKey, error) {
	return func(*fsm.Snapshot) ([]fsm.WatchKey, error) { return keys, nil }
}

// awaitChange blocks until one of the watched keys changes after q.Index or the query times out. It returns the index
// of the latest change.
func (r *Replica) awaitChange(ctx context.Context, q api.Query, lost <-chan struct{},
	keys func(*fsm.Snapshot) ([]fsm.WatchKey, error)) (uint64, error) {
	wait := q.Wait
	if wait <= 0 {
		wait = api.DefaultWait
	}
	timer := time.NewTimer(min(wait, api.MaxWait))
	defer timer.Stop()
	for {
		named, err := keys(r.machine.Snapshot())
		if err != nil {
			return 0, err
		}
		var changed [5]<-chan struct{}
		watched := named
		if len(named) > len(changed) {
			watched = []fsm.WatchKey{{Table: fsm.TableAny}}
		}
		for i, k := range watched {
			changed[i] = r.machine.Watch(k)
		}
		snapshot, index := r.machine.Snapshot(), max(1, r.node.RestoredAt())
		for _, k := range named {
			index = max(index, snapshot.TableIndex(k))
		}
		if q.Index == 0 || index > q.Index {
			return index, nil
		}
		select {
		case <-changed[0]:
		case <-changed[1]:
		case <-changed[2]:
		case <-changed[3]:
		case <-changed[4]:
		case <-timer.C:
			return index, nil
		case <-lost:
			return 0, NotLeader()
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// AwaitIndex blocks until the local state has caught up to the given index.
func (r *Replica) AwaitIndex(ctx context.Context, index uint64) error {
	began := time.Now()
	deadline := began.Add(catchUpWait)
	reached := r.machine.Snapshot().Index()
	for {
		changed := r.machine.Watch(fsm.WatchKey{Table: fsm.TableAny})
		applied := r.machine.Snapshot().Index()
		if applied >= index {
			return nil
		}
		if !time.Now().Before(deadline) {
			catchingUp := applied > reached && applied < r.node.CommitIndex()
			if !catchingUp {
				return api.Errorf(api.CodeUnavailable,
					"this server is stale (server index %d, node index %d). Try another server", applied, index)
			}
			// This server is working off a backlog. If its nodes left, the next server would have even more to do.
			reached = applied
			deadline = time.Now().Add(catchUpWait)
		}
		// Look less and less often. If every entry woke every node's poll, a server that lags would never catch up.
		pause := min(time.Since(began)/2, time.Until(deadline))
		if !signal.Pause(ctx, pause) || !signal.Wait(ctx, changed, deadline) {
			return ctx.Err()
		}
	}
}
