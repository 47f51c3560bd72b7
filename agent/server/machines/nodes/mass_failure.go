package nodes

import "time"

const (
	// If more than half of the nodes fail within massFailureWindow, the failures probably have a common cause, such as
	// a problem with the leader's own network. The leader then waits massFailureDelay before marking any node as down.
	// This gives a failed switch time to recover and avoids rescheduling everything onto the few remaining nodes.
	// Clusters with fewer than massFailureMinNodes nodes are exempt.
	massFailureWindow   = 30 * time.Second
	massFailureDelay    = 2 * time.Minute
	massFailureMinNodes = 4
)

// massFailureDetector delays marking nodes as down when many of them fail at once.
type massFailureDetector struct {
	until      time.Time   // end of the current delay; zero if there is none
	recovering bool        // most nodes have reconnected, so the delay now covers the remaining nodes
	recent     []downEvent // events within the last massFailureWindow
}

// downEvent records how many nodes were marked as down at the same time.
type downEvent struct {
	at    time.Time
	nodes int
}

// check returns the earliest time at which nodes may be marked as down, or zero if there is no need to wait. The
// arguments count the nodes that are not yet marked as down (up), have missed their deadline (due), and have missed it
// or will do so within massFailureWindow (soon).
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
	if h.recovering {
		if soon != 0 && now.Before(h.until) {
			return h.until
		}
		h.recovering = false
		h.until = time.Time{}
	}
	minority := total < massFailureMinNodes || 2*(soon+recent) <= total
	switch {
	case minority && soon > 0 && now.Before(h.until):
		// Nodes don't all reconnect at the same moment when the network comes back.
		h.recovering = true
		h.until = now.Add(massFailureWindow)
	case minority:
		h.until = time.Time{}
	case h.until.IsZero() && due > 0:
		h.until = now.Add(massFailureDelay)
	}
	if now.Before(h.until) {
		return h.until
	}
	return time.Time{}
}

// recordDown records that the given number of nodes were marked as down.
func (h *massFailureDetector) recordDown(now time.Time, nodes int) {
	h.recent = append(h.recent, downEvent{now, nodes})
}
