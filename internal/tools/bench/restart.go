package main

import (
	"context"

	"cube/internal/tools/bench/result"
	"cube/internal/tools/bench/scale"
)

// restart measures how long a server in a fully loaded cluster takes to restart.
func restart(ctx context.Context, args []string) error {
	f := newScaleFlags("restart", 500, 20)
	f.cfg.Node.CPU, f.cfg.Node.Memory = 80_000, 300<<10 // Use large nodes, since only the instance count matters.
	b := scale.Restart{Burst: scale.Burst{Name: "restart", CPU: 0.03, Memory: 100}}
	f.IntVar(&b.Jobs, "jobs", 1000, "number of jobs to submit before restarting")
	f.IntVar(&b.Count, "count", 1000, "number of instances per job")
	f.IntVar(&b.Times, "times", 3, "number of restarts")
	return f.measure(ctx, args,
		func(ctx context.Context, cfg scale.Config) (*result.Result, error) { return b.Run(ctx, cfg) })
}
