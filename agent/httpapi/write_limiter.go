package httpapi

import (
	"maps"
	"net/http"
	"sync"
	"time"

	"cube/api"
	"cube/internal/lib/httpio"
)

const (
	// writesPerSecond limits one caller's audit entries to about 350 MB a day.
	writesPerSecond = 10
	// writeBurst is enough to redeploy every job or dispatch a large batch without waiting.
	writeBurst = 10_000
)

// writeLimiter keeps a token bucket per caller to limit requests that can create audit entries. The zero value is ready
// to use.
type writeLimiter struct {
	mu sync.Mutex
	// fullAt maps each subject to the time at which its bucket will be full again.
	fullAt map[string]time.Time
}

// take removes a token from the subject's bucket. It returns false if the bucket is empty.
func (l *writeLimiter) take(subject string) bool {
	const interval = time.Second / writesPerSecond
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	refill := max(0, l.fullAt[subject].Sub(now)) + interval
	if refill > writeBurst*interval {
		return false
	}
	if l.fullAt == nil {
		l.fullAt = map[string]time.Time{}
	}
	if _, known := l.fullAt[subject]; !known {
		// Forget the full buckets, or the map would keep growing: a pipeline can have a new subject for each branch.
		maps.DeleteFunc(l.fullAt, func(_ string, full time.Time) bool { return full.Before(now) })
	}
	l.fullAt[subject] = now.Add(refill)
	return true
}

// limit applies the rate limit to everyone but the cluster's administrators. It must run inside a Guard.
func (l *writeLimiter) limit(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		caller, _ := api.CallerFrom(r.Context())
		admin := api.PermissionsFrom(r.Context()).Allows(api.CapOperator, api.AllNamespaces)
		if admin || l.take(caller.Subject) {
			next(w, r)
			return
		}
		w.Header().Set("Retry-After", "1")
		httpio.WriteError(w, api.Errorf(api.CodeBusy,
			"%s has exceeded the limit of %d writes per second. Try again later",
			caller.Name, writesPerSecond))
	}
}
