package cubetest

import (
	"fmt"
	"sync"

	"cube/fsm"
)

// audit checks the state of every server after every log entry. All invariants must hold, and servers that have applied
// the same entries must have identical states.
type audit struct {
	mu         sync.Mutex
	states     map[uint64][32]byte // states holds the state fingerprint for each log index. It is guarded by mu.
	violations []string            // guarded by mu
	compared   int                 // compared counts the state comparisons made so far. It is guarded by mu.
}

// forServer returns the audit function for one server.
func (a *audit) forServer(server string) func(*fsm.Snapshot) {
	return func(s *fsm.Snapshot) {
		violations := fsm.Check(s)
		fingerprint := s.Fingerprint()
		a.mu.Lock()
		defer a.mu.Unlock()
		for _, f := range violations {
			a.violations = append(a.violations, fmt.Sprintf("%s at index %d: %v", server, s.Index(), f))
		}
		first, known := a.states[s.Index()]
		switch {
		case !known:
			a.states[s.Index()] = fingerprint
		case first != fingerprint:
			a.violations = append(a.violations,
				fmt.Sprintf("at index %d, the state of %s differs from the others", s.Index(), server))
		default:
			a.compared++
		}
	}
}

// report returns up to ten violations and the number of states compared.
func (a *audit) report() (violations []string, compared int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.violations[:min(len(a.violations), 10)], a.compared
}
