package containers

import (
	"context"
	"fmt"
	"math"
	"time"

	"golang.org/x/sys/unix"

	"cube/internal/tools/bench/result"
)

// IdleMemory is the metric of MeasureIdleMemory.
const IdleMemory = "private memory of an idle machine"

// MeasureIdleMemory is like Run, but only measures Cube's memory, in a way that doesn't depend on the host.
func MeasureIdleMemory(ctx context.Context, cfg Config) (*result.Result, error) {
	// Some hosts would round each heap up to huge pages. Child processes inherit the setting.
	if err := unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0); err != nil {
		return nil, fmt.Errorf("failed to turn off huge pages: %w", err)
	}
	return withPrograms(ctx, cfg, func(ctx context.Context, cfg Config, program, hello string) (*result.Result, error) {
		t := trial{system: cube(program), cfg: cfg, result: result.New("containers")}
		t.agent = "export GOMAXPROCS=2; " + t.agent
		return t.result, t.run(ctx, hello, t.startAgents, t.measureStart, t.measureIdleMemory)
	})
}

// measureIdleMemory takes the lowest of many samples, because garbage comes and goes.
func (t *trial) measureIdleMemory(ctx context.Context) error {
	lowest := math.Inf(1)
	for range 20 {
		if err := sleep(ctx, time.Second); err != nil {
			return err
		}
		lowest = min(lowest, memory("Anonymous", processesExcept([]string{"bash", "sleep", "hello"}, t.machines...)))
	}
	t.result.Add(IdleMemory, lowest/float64(len(t.machines)), "MiB")
	return nil
}
