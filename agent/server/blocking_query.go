package server

import (
	"context"
	"time"

	"cube/api"
	"cube/fsm"
)

// awaitIndex blocks until one of the watched keys changes after q.Index or the query times out. It returns the index of
// the latest change.
func (s *Server) awaitIndex(ctx context.Context, q api.Query, lost <-chan struct{},
	keys func(*fsm.Snapshot) ([]fsm.WatchKey, error)) (uint64, error) {
	wait := q.Wait
	if wait <= 0 {
		wait = api.DefaultWait
	}
	timer := time.NewTimer(min(wait, api.MaxWait))
	defer timer.Stop()
	for {
		named, err := keys(s.machine.Snapshot())
		if err != nil {
			return 0, err
		}
		var changed [5]<-chan struct{}
		if len(named) > len(changed) {
			return 0, api.Errorf(api.CodeInternal, "a blocking query can watch at most %d keys, got %d", len(changed),
				len(named))
		}
		for i, k := range named {
			changed[i] = s.machine.Watch(k)
		}
		snapshot, index := s.machine.Snapshot(), max(1, s.node.RestoredAt())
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
			return 0, notLeader()
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}
