package gossip

import (
	"sync"
	"time"
)

// limiter throttles repeated log messages to one per interval.
type limiter struct {
	interval time.Duration
	mu       sync.Mutex
	last     time.Time
}

func (l *limiter) allow() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if !l.last.IsZero() && now.Sub(l.last) < l.interval {
		return false
	}
	l.last = now
	return true
}
