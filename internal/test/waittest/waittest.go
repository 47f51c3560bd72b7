// Package waittest lets tests wait for facts that no event announces. It works on real and on virtual time.
package waittest

import (
	"errors"
	"testing"
	"time"
)

// Eventually calls check until it returns nil, and fails the test with its last error once the limit has passed. It
// returns the time that it took, accurate to 20 ms or half a percent, whichever is more.
//
// On real time, choose a limit that a very busy machine meets. Tight limits belong on virtual time.
func Eventually(t testing.TB, what string, limit time.Duration, check func() error) time.Duration {
	t.Helper()
	start := time.Now()
	for {
		err := check()
		took := time.Since(start)
		if err == nil {
			return took
		}
		if took > limit {
			t.Fatalf("timed out after %s: %s: %v", limit, what, err)
		}
		// Even on virtual time, each check costs real time, so long waits poll less often.
		time.Sleep(max(20*time.Millisecond, min(took/200, limit-took)))
	}
}

// Until is Eventually for a condition that has nothing to say about why it is false.
func Until(t testing.TB, what string, limit time.Duration, condition func() bool) time.Duration {
	t.Helper()
	return Eventually(t, what, limit, func() error {
		if !condition() {
			return errors.New("not yet")
		}
		return nil
	})
}
