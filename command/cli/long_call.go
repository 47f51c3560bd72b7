package cli

import (
	"context"
	"fmt"
	"sync"
	"time"

	"cube/api/brief"
	"cube/internal/lib/signal"
)

// stillWorkingEvery is the time between two lines about a call that has no progress of its own to report.
const stillWorkingEvery = 10 * time.Second

// ShowWork prints the activity and its elapsed time to standard error now and then, until stop is called.
func (s *Session) ShowWork(ctx context.Context, activity string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var printing sync.WaitGroup
	printing.Go(func() {
		var elapsed time.Duration
		for signal.Pause(ctx, stillWorkingEvery) {
			elapsed += stillWorkingEvery
			fmt.Fprintf(s.Stderr, "Still %s (%s)\n", activity, brief.Duration(elapsed))
		}
	})
	return func() {
		cancel()
		printing.Wait()
	}
}
