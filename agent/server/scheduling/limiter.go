package scheduling

import (
	"context"
	"runtime"

	"cube/api"
	"cube/internal/lib/share"
)

const (
	// maxParses is the maximum number of submissions being parsed or queued. See share.Soft.
	maxParses = 64
)

// limiter limits the requests that parse task files or run the scheduler, which need the most CPU time.
type limiter struct {
	cpus     int64
	admitted share.Pool // queued and running requests, by caller
	running  share.Pool
}

// acquire waits for a free slot, which the caller must release when done. It returns a CodeBusy error if the queue is
// full.
func (g *limiter) acquire(ctx context.Context) (release func(), err error) {
	who := api.PermissionsFrom(ctx).Who
	if !g.admitted.Take(who, 1, share.Soft(maxParses)) {
		return nil, api.Errorf(api.CodeBusy,
			"too many task files are waiting to be parsed (%d). Nothing was changed; try again",
			maxParses)
	}
	if err := g.running.Wait(ctx, who, share.Fixed(g.cpus, g.cpus)); err != nil {
		g.admitted.Release(who, 1)
		return nil, err
	}
	return func() {
		g.running.Release(who, 1)
		g.admitted.Release(who, 1)
	}, nil
}

func newLimiter() *limiter { return &limiter{cpus: int64(runtime.GOMAXPROCS(0))} }
