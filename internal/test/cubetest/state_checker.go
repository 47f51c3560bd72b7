package cubetest

import (
	"bytes"
	"fmt"
	"sync"

	"cube/fsm"
)

// isCompared samples the later entries. A fingerprint encodes the whole state, which would take most of a long test's
// time, and states that have diverged tend to stay different.
func isCompared(index uint64) bool {
	switch {
	case index <= 64:
		return true
	case index <= 1024:
		return index%8 == 0
	}
	return index%128 == 0
}

// stateChecker checks the state of every server after every log entry. All invariants must hold, and servers that have
// applied the same entries must have identical states.
type stateChecker struct {
	mu         sync.Mutex
	states     map[uint64][32]byte // states holds the state fingerprint for each log index. It is guarded by mu.
	violations []string            // guarded by mu
	compared   int                 // compared counts the state comparisons made so far. It is guarded by mu.
}

func newStateChecker() *stateChecker { return &stateChecker{states: map[uint64][32]byte{}} }

// forServer returns the AfterApply hook for one server.
func (c *stateChecker) forServer(server string) func(*fsm.Snapshot) {
	return func(s *fsm.Snapshot) {
		violations := fsm.Check(s)
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, f := range violations {
			c.violations = append(c.violations, fmt.Sprintf("%s at index %d: %v", server, s.Index(), f))
		}
		if !isCompared(s.Index()) {
			return
		}
		fingerprint := s.Fingerprint()
		first, known := c.states[s.Index()]
		switch {
		case !known:
			c.states[s.Index()] = fingerprint
			if err := checkSnapshot(s); err != nil {
				c.violations = append(c.violations, fmt.Sprintf("%s at index %d: %v", server, s.Index(), err))
			}
		case first != fingerprint:
			c.violations = append(c.violations,
				fmt.Sprintf("at index %d, the state of %s differs from that of the other servers", s.Index(), server))
		default:
			c.compared++
		}
	}
}

// checkSnapshot verifies, for some of the compared states, that a server could start from their snapshot.
func checkSnapshot(s *fsm.Snapshot) error {
	if s.Index()%64 != 0 {
		return nil
	}
	var saved bytes.Buffer
	if err := s.Persist(&saved); err != nil {
		return err
	}
	return fsm.New().Restore(&saved)
}

// report returns up to ten violations and the number of states compared.
func (c *stateChecker) report() (violations []string, compared int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.violations[:min(len(c.violations), 10)], c.compared
}
