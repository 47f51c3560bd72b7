package scheduling

import (
	"context"
	"runtime"

	"cube/api"
)

const (
	// maxParses is the maximum number of submissions being parsed or queued. Additional submissions are rejected.
	maxParses = 64
)

// limiter limits the requests that parse task files or run the scheduler, which need the most CPU time.
type limiter struct {
	admitted chan struct{} // semaphore for queued and running parsers
	running  chan struct{}
}

// acquire waits for a free slot, which the caller must release when done. It returns a CodeBusy error if the queue is
// full.
func (g *limiter) acquire(ctx context.Context) (release func(), err error) {
	select {
	case g.admitted <- struct{}{}:
	default:
		return nil, api.Errorf(api.CodeBusy,
			"too many task files are waiting to be parsed (%d). Nothing was changed; try again",
			maxParses)
	}
	select {
	case g.running <- struct{}{}:
	case <-ctx.Done():
		<-g.admitted
		return nil, ctx.Err()
	}
	return func() { <-g.running; <-g.admitted }, nil
}

func newLimiter() *limiter {
	return &limiter{admitted: make(chan struct{}, maxParses), running: make(chan struct{}, runtime.GOMAXPROCS(0))}
}
