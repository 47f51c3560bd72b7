package scheduling

import (
	"context"

	"cube/api"
	"cube/internal/lib/share"
)

const (
	// maxParses is the maximum number of submissions being parsed or queued. See share.Soft.
	maxParses = 64
	// memoryPerSlot is the machine's memory for each running request. The worst ones take a tenth of it.
	memoryPerSlot = 768 << 20
)

// limiter limits the requests that parse task files, compare versions or run the scheduler. They need the most CPU time
// and memory.
type limiter struct {
	slots    int64
	admitted share.Pool // queued and running requests, by caller
	running  share.Pool
}

// acquire waits for a free slot, which the caller must release when done. It returns a CodeBusy error if the queue is
// full.
func (g *limiter) acquire(ctx context.Context) (release func(), err error) {
	who := api.PermissionsFrom(ctx).Who
	if !g.admitted.Take(who, 1, share.Soft(maxParses)) {
		return nil, api.Errorf(api.CodeBusy,
			"too many task files, plans and diffs are waiting for this server (%d). Nothing was changed; try again",
			maxParses)
	}
	if err := g.running.Wait(ctx, who, share.Fixed(g.slots, g.slots)); err != nil {
		g.admitted.Release(who, 1)
		return nil, err
	}
	return func() {
		g.running.Release(who, 1)
		g.admitted.Release(who, 1)
	}, nil
}

// newLimiter returns a limiter for a machine with the given number of CPUs and bytes of memory.
func newLimiter(cpus int, memory int64) *limiter {
	return &limiter{slots: min(int64(cpus), max(1, memory/memoryPerSlot))}
}
