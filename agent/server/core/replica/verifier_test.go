package replica

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
)

// TestVerifierCoalesces checks that readers share a round of heartbeats, and that no reader uses a round that began
// before it arrived.
func TestVerifierCoalesces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var rounds atomic.Int32
		v := newVerifier(func() error {
			rounds.Add(1)
			time.Sleep(time.Second)
			return nil
		})
		var wait sync.WaitGroup
		read := func(want time.Duration) {
			start := time.Now()
			wait.Go(func() {
				if err := v.wait(context.Background()); err != nil {
					t.Error(err)
				}
				if took := time.Since(start); took != want {
					t.Errorf("a read took %s, want %s", took, want)
				}
			})
		}
		read(time.Second)
		synctest.Wait()
		time.Sleep(250 * time.Millisecond)
		for range 100 {
			read(1750 * time.Millisecond) // the rest of the current round, and the next one
		}
		wait.Wait()
		if rounds.Load() != 2 {
			t.Errorf("%d rounds for 101 readers, want 2", rounds.Load())
		}
	})
	lost := newVerifier(func() error { return errors.New("no quorum") })
	err := lost.wait(context.Background())
	if api.CodeOf(err) != api.CodeNotLeader {
		t.Errorf("got %v, want %s", err, api.CodeNotLeader)
	}
}
