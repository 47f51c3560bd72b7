package sessions

import (
	"math"
	"sync"
	"time"
)

const (
	// maxRate is the target limit on polls or reports per second across all of a server's nodes. At 20µs of CPU time
	// per request, this amounts to 5% of a core.
	maxRate = 2500
	// quietRate is the threshold, in requests per second, at which batching starts. At lower rates, the savings aren't
	// worth the delay.
	quietRate = maxRate / 10
	// batchSpacing is the delay between requests under moderate load. It is long enough to batch a few changes into one
	// request.
	batchSpacing = 50 * time.Millisecond
	// MaxSpacing is the longest delay that a busy server imposes on a node.
	MaxSpacing = time.Second
	// rateWindow is the window over which the request rate is measured.
	rateWindow = 500 * time.Millisecond
)

// Rate is an adaptive rate limit for one kind of node request. Below quietRate, requests are not delayed. Under
// moderate load, each node may send one request per batchSpacing. Under heavy load, requests are spaced out to hold the
// total rate at maxRate. The spacing ramps gradually between these levels to avoid oscillation. The zero value is ready
// to use, and all methods are safe for concurrent use.
type Rate struct {
	mu        sync.Mutex
	perSecond float64 // exponential moving average
	count     int     // requests since the last update
	at        time.Time
}

// Count records one request.
func (r *Rate) Count(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.update(now)
	r.count++
}

// Spacing returns the minimum interval between requests from a single node.
func (r *Rate) Spacing(nodes int, now time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.update(now)
	longest := min(max(time.Duration(nodes)*time.Second/maxRate, batchSpacing), MaxSpacing)
	// Include requests that haven't been folded into the average yet, so that batching kicks in as soon as a burst
	// begins.
	recent := r.perSecond + float64(r.count)/rateWindow.Seconds()
	return ramp(recent, quietRate, batchSpacing) + ramp(r.perSecond, maxRate/2, longest-batchSpacing)
}

// ramp returns the delay for the given rate. The delay is zero at the threshold and grows linearly, reaching the limit
// at twice the threshold.
func ramp(rate, threshold float64, limit time.Duration) time.Duration {
	return time.Duration(min(max(rate/threshold-1, 0), 1) * float64(limit))
}

// update folds the pending count into the average, at most ten times per window. The caller must hold r.mu.
func (r *Rate) update(now time.Time) {
	if r.at.IsZero() {
		r.at = now
	}
	passed := now.Sub(r.at)
	if passed < rateWindow/10 {
		return
	}
	weight := 1 - math.Exp(-float64(passed)/float64(rateWindow))
	r.perSecond += weight * (float64(r.count)/passed.Seconds() - r.perSecond)
	r.count = 0
	r.at = now
}
