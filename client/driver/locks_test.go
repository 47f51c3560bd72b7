package driver

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Locks
		one, two := Key{Allocation: 1}, Key{Allocation: 1, Restarts: 1}
		leave, err := l.Lock(t.Context(), one)
		if err != nil {
			t.Fatal(err)
		}
		other, err := l.Lock(t.Context(), two) // a different key is not blocked
		if err != nil {
			t.Fatal(err)
		}
		other()

		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := l.Lock(short, one); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Lock after its deadline returns %v", err)
		}

		entered := make(chan func())
		go func() {
			leave, err := l.Lock(t.Context(), one)
			if err != nil {
				t.Error(err)
			}
			entered <- leave
		}()
		synctest.Wait()
		select {
		case <-entered:
			t.Error("two callers hold the same lock")
		default:
		}
		leave()
		(<-entered)()
		if len(l.locks) != 0 {
			t.Errorf("%d unused locks are left", len(l.locks))
		}
	})
}
