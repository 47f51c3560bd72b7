package table

import (
	"time"

	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// InUse returns the services that have open connections.
func (t *Table) InUse() (names []rpc.FollowedName) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for name, s := range t.services {
		if s.active.Load() > 0 {
			names = append(names, rpc.FollowedName{Name: name, Version: s.Spec().Version})
		}
	}
	return names
}

// ChangesFor takes the result of InUse from a replaced process, and returns the services that have another version in
// this table. It keeps the table subscribed to all of them.
func (t *Table) ChangesFor(names []rpc.FollowedName) (changed []*model.Service) {
	now := time.Now()
	for _, n := range names {
		if s := t.find(n.Name, now); s == nil {
			t.follow(n.Name, now)
		} else if spec := s.Spec(); spec.Version != 0 && spec.Version != n.Version {
			changed = append(changed, spec)
		}
	}
	return changed
}
