package loops

import "time"

const (
	// If more than half of at least massFailureMinNodes nodes would go down within massFailureWindow, they probably
	// share a fault, which may be in the leader's own network. No node is then declared down for massFailureDelay. This
	// gives a failed switch time to come back. Otherwise, everything would restart on the remaining nodes, which may
	// not even have enough capacity.
	massFailureWindow   = 30 * time.Second
	massFailureDelay    = 2 * time.Minute
	massFailureMinNodes = 4
)

// massFailureDetector decides whether to wait before declaring nodes down.
type massFailureDetector struct {
	until  time.Time   // zero: not waiting
	recent []downEvent // within massFailureWindow
}

// downEvent records how many nodes were declared down at the same time.
type downEvent struct {
	at    time.Time
	nodes int
}

// check returns the time until which no node may be declared down, or zero if there is no need to wait. up is the
// number of nodes that are not down, and due the number of nodes whose deadline has passed. soon is due plus the nodes
// whose deadline is within massFailureWindow.
func (h *massFailureDetector) check(now time.Time, up, due, soon int) (until time.Time) {
	recent := 0
	kept := h.recent[:0]
	for _, f := range h.recent {
		if now.Sub(f.at) < massFailureWindow {
			kept = append(kept, f)
			recent += f.nodes
		}
	}
	h.recent = kept
	total := up + recent
	switch {
	case total < massFailureMinNodes || 2*(soon+recent) <= total:
		h.until = time.Time{}
	case h.until.IsZero() && due > 0:
		h.until = now.Add(massFailureDelay)
	}
	if now.Before(h.until) {
		return h.until
	}
	return time.Time{}
}

// recordDown records that nodes were declared down.
func (h *massFailureDetector) recordDown(now time.Time, nodes int) {
	h.recent = append(h.recent, downEvent{now, nodes})
}
