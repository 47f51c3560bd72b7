package watchdog

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestTimeoutIsExactWithoutAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = time.Second + 7
		began := time.Now()
		ctx, cancel := WithTimeout(t.Context(), limit)
		defer cancel()
		<-ctx.Done()
		if took := time.Since(began); took != limit || !errors.Is(ctx.Err(), context.DeadlineExceeded) {
			t.Errorf("got %v after %v", ctx.Err(), took)
		}
	})
}

func TestResetAndStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		timer := AfterFunc(time.Minute, func() { calls.Add(1) })
		for range 5 {
			time.Sleep(54 * time.Second)
			timer.Reset(time.Minute)
		}
		timer.Stop()
		time.Sleep(time.Hour)
		timer.Reset(time.Minute)
		time.Sleep(time.Hour)
		if calls.Load() != 1 {
			t.Errorf("the timer expired %d times, want once", calls.Load())
		}
	})
}
