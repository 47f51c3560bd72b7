package scheduling

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
)

func TestParseLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newLimiter(8, 1<<30) // A small machine has one slot, however many CPUs it has.
		greedy, cancel := context.WithCancel(api.WithCaller(t.Context(), api.Caller{Name: "greedy"}))
		for range maxParses {
			go func() {
				if release, err := g.acquire(greedy); err == nil {
					time.Sleep(time.Second)
					release()
				} else if !errors.Is(err, context.Canceled) {
					t.Error(err)
				}
			}()
		}
		synctest.Wait()
		if _, err := g.acquire(greedy); api.CodeOf(err) != api.CodeBusy {
			t.Errorf("got %v, want %s", err, api.CodeBusy)
		}
		began := time.Now()
		release, err := g.acquire(api.WithCaller(t.Context(), api.Caller{Name: "ada"}))
		if err != nil || time.Since(began) > 2*time.Second {
			t.Fatalf("another caller got %v after %s", err, time.Since(began))
		}
		cancel()
		synctest.Wait()
		release()
		if n := g.admitted.Total() + g.running.Total(); n != 0 {
			t.Errorf("%d slots are still taken", n)
		}
	})
}
