package memnet

import (
	"log"
	"os"
	"runtime"
	"runtime/pprof"
	"testing"
	"testing/synctest"
	"time"
)

// Bubble runs f in a testing/synctest bubble, in which time is virtual. It differs from synctest.Test in two ways:
//
// It empties all sync.Pools with two garbage collections, before and after f. Yamux keeps timers in a pool, and a timer
// from one bubble must not be used in another. For the same reason, tests that use sessions must not run in parallel
// with a bubble.
//
// It advances the clock by 30 seconds after the last cleanup. Memberlist's Shutdown does not wait for in-flight probes,
// and synctest fails if any goroutines are still sleeping when the bubble exits. Goroutines that wait for anything else
// still fail the test.
//
// If f is still running shortly before the tests time out, it ends the process with the test's name. Go would print
// thousands of stacks after that name.
func Bubble(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	if testing.Short() { // Most goroutines hand work to the next, so a second thread mostly spins.
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	}
	emptyPools()
	defer emptyPools()
	if deadline, ok := t.Deadline(); ok {
		began := time.Now()
		defer time.AfterFunc(time.Until(deadline)-time.Second, func() {
			_ = pprof.Lookup("goroutine").WriteTo(os.Stderr, 1)
			log.Fatalf("the tests timed out, %s into %s", time.Since(began).Round(time.Second), t.Name())
		}).Stop()
	}
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(30 * time.Second) })
		f(t)
	})
}

func emptyPools() {
	runtime.GC()
	runtime.GC()
}
