package main

import (
	"context"
	"flag"

	"cube/internal/tools/bench/failover"
)

// measureFailover kills the leader under load and measures how long writes are unavailable.
func measureFailover(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("failover", flag.ContinueOnError)
	var o options
	o.register(f)
	var cfg failover.Config
	f.IntVar(&cfg.Times, "times", 100, "number of times to kill the leader")
	f.IntVar(&cfg.Rate, "rate", 500, "writes per second")
	f.BoolVar(&cfg.Freeze, "freeze", false,
		"freeze the leader's process instead of killing it, as if its machine had lost power")
	if err := f.Parse(args); err != nil {
		return err
	}
	cfg.Cluster, cfg.Progress = o.cluster(), progress()
	r, err := failover.Run(ctx, cfg)
	if err != nil {
		return err
	}
	return o.publish(r)
}
