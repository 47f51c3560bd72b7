//go:build long

package httpapi

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cube/api/rest"
	"cube/internal/test/tier"
)

// TestSharedReadsAreCurrent checks that no response is older than its request.
func TestSharedReadsAreCurrent(t *testing.T) {
	tier.Search(t, 200, searchForStaleReads)
}

func searchForStaleReads(t *testing.T, seed uint64) {
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(seed, 1))
		var guard sync.Mutex
		up := func(limit time.Duration) time.Duration {
			guard.Lock()
			defer guard.Unlock()
			return time.Duration(random.Int64N(int64(limit)))
		}
		c := newCounter()
		c.took = func() time.Duration { return up(5 * time.Millisecond) }
		h := ownerHandler(c)
		ctx, stop := context.WithCancel(t.Context())
		var writer, readers sync.WaitGroup
		writer.Go(func() {
			for version := uint64(2); ctx.Err() == nil; version++ {
				time.Sleep(up(10 * time.Millisecond))
				c.set(version)
			}
		})
		responses := 0
		for range 50 {
			readers.Go(func() {
				index := uint64(0)
				for range 100 {
					time.Sleep(up(10 * time.Millisecond))
					before := c.now()
					mine, leave := context.WithTimeout(ctx, time.Millisecond+up(40*time.Millisecond))
					a := request(mine, h,
						fmt.Sprintf("/v1/jobs/web?index=%d&wait=%s", index, time.Millisecond+up(40*time.Millisecond)))
					leave()
					if a.Code != http.StatusOK {
						continue // the request was cancelled
					}
					var got uint64
					if _, err := fmt.Sscan(a.Header().Get(rest.HeaderIndex), &got); err != nil || got < before {
						t.Errorf("seed %d: got version %d (%v), but version %d existed before the request", seed,
							got, err, before)
					}
					guard.Lock()
					responses++
					guard.Unlock()
					index = []uint64{got, got, 0}[up(3)]
				}
			})
		}
		readers.Wait()
		stop()
		writer.Wait()
		if c.reads.Load() >= int64(responses) {
			t.Errorf("%d responses took %d reads, so none were shared", responses, c.reads.Load())
		}
	})
}
