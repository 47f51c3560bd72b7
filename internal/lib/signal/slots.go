package signal

import "sync"

// Slots limits concurrent use of a resource, both in total and per holder, so that one holder can't lock out the
// others. The zero value is ready to use.
type Slots struct {
	mu    sync.Mutex
	total int
	held  map[string]int
}

// TryAcquire takes a slot, unless that would exceed one of the limits. It never blocks.
func (s *Slots) TryAcquire(holder string, perHolder, total int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.total >= total || s.held[holder] >= perHolder {
		return false
	}
	if s.held == nil {
		s.held = map[string]int{}
	}
	s.held[holder]++
	s.total++
	return true
}

// Release frees a slot acquired with TryAcquire.
func (s *Slots) Release(holder string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total--
	if s.held[holder]--; s.held[holder] == 0 {
		delete(s.held, holder)
	}
}
