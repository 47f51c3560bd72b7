package main

import (
	"context"
	"flag"
	"os"
	"time"

	"cube/api"
	"cube/internal/tools/bench/fleet"
	"cube/internal/tools/bench/result"
	"cube/internal/tools/bench/scale"
)

// scaleFlags are the flags shared by all scenarios with simulated nodes.
type scaleFlags struct {
	*flag.FlagSet
	options
	cfg scale.Config
}

func newScaleFlags(name string, nodes, classes int) *scaleFlags {
	f := newUnsizedFlags(name)
	f.IntVar(&f.cfg.Nodes, "nodes", nodes, "simulated nodes")
	f.IntVar(&f.cfg.Classes, "classes", classes, "number of node classes; each job requires one class")
	return f
}

// newUnsizedFlags leaves the numbers of nodes and classes to the scenario.
func newUnsizedFlags(name string) *scaleFlags {
	f := &scaleFlags{FlagSet: flag.NewFlagSet(name, flag.ContinueOnError)}
	f.register(f.FlagSet)
	// Match the node size used in Nomad's Million Container Challenge: 8 cores, 30 GiB.
	f.cfg.Node = api.Resources{CPU: 8000, Memory: 30 << 10, Disk: 100 << 10}
	f.IntVar(&f.cfg.Concurrency, "concurrency", 32, "concurrent submissions; the servers accept at most 64")
	f.DurationVar(&f.cfg.Timeout, "timeout", 10*time.Minute, "maximum duration of each phase before the run fails")
	return f
}

// measure parses the flags, runs the scenario and publishes its result.
func (f *scaleFlags) measure(ctx context.Context, args []string,
	run func(context.Context, scale.Config) (*result.Result, error)) error {
	if err := f.Parse(args); err != nil {
		return err
	}
	f.cfg.Cluster, f.cfg.Profile = f.cluster(), f.profile
	f.cfg.Progress = progress()
	r, err := run(ctx, f.cfg)
	if err != nil {
		return err
	}
	return f.publish(r)
}

// measureBurst submits many jobs at once to an empty cluster. b holds the flag defaults.
func measureBurst(b scale.Burst, nodes, classes int) func(context.Context, []string) error {
	return func(ctx context.Context, args []string) error {
		f := newScaleFlags(b.Name, nodes, classes)
		f.IntVar(&b.Jobs, "jobs", b.Jobs, "jobs to submit")
		f.IntVar(&b.Count, "count", b.Count, "number of instances per job")
		f.StringVar(&b.Scheduler, "scheduler", "",
			"scheduling algorithm to use; defaults to the servers' setting")
		// Use a closure so that b is read only after measure has parsed the flags.
		return f.measure(ctx, args,
			func(ctx context.Context, cfg scale.Config) (*result.Result, error) { return b.Run(ctx, cfg) })
	}
}

// c1m starts a million instances. The instances are small so that 200 fit on each node.
func c1m() func(context.Context, []string) error {
	return measureBurst(scale.Burst{Name: "c1m", Jobs: 1000, Count: 1000, CPU: 0.03, Memory: 100,
		ProfileFor: time.Minute}, 5000, 20)
}

// c100k is c1m scaled down by a factor of ten.
func c100k() func(context.Context, []string) error {
	return measureBurst(scale.Burst{Name: "c100k", Jobs: 318, Count: 315, CPU: 0.03, Memory: 100,
		ProfileFor: 5 * time.Second}, 500, 2)
}

// idle measures a fully loaded cluster with no activity.
func idle(ctx context.Context, args []string) error {
	f := newScaleFlags("idle", 5000, 20)
	i := scale.Idle{}
	f.IntVar(&i.Instances, "instances", 200_000, "running instances")
	f.DurationVar(&i.SettleTime, "rest", 30*time.Second, "time to let the cluster settle before measuring")
	f.DurationVar(&i.Duration, "duration", time.Minute, "duration of the measurement")
	return f.measure(ctx, args,
		func(ctx context.Context, cfg scale.Config) (*result.Result, error) { return i.Run(ctx, cfg) })
}

// churn stops and replaces instances at a steady rate.
func churn(ctx context.Context, args []string) error {
	f := newScaleFlags("churn", 5000, 20)
	c := scale.Churn{}
	f.IntVar(&c.Instances, "instances", 200_000, "running instances")
	f.IntVar(&c.Rate, "rate", 500, "instances to stop and replace per second")
	f.IntVar(&c.Count, "count", 10, "number of instances per short-lived job")
	f.IntVar(&c.Followers.Names, "follow", 20, "service names to watch per node; if 0, jobs have no ports")
	f.IntVar(&c.Followers.Churning, "follow-churning", 2, "number of watched names that belong to short-lived jobs")
	f.IntVar(&c.Followers.Edges, "edges", 3, "number of edge nodes")
	f.DurationVar(&c.Lifetime, "lifetime", 20*time.Second, "lifetime of each short-lived job")
	f.DurationVar(&c.Duration, "duration", time.Minute, "duration of the measurement")
	return f.measure(ctx, args,
		func(ctx context.Context, cfg scale.Config) (*result.Result, error) { return c.Run(ctx, cfg) })
}

// nodeLoss kills some of the nodes.
func nodeLoss(ctx context.Context, args []string) error {
	f := newScaleFlags("nodeloss", 5000, 20)
	l := scale.NodeLoss{}
	f.IntVar(&l.Instances, "instances", 200_000, "running instances")
	f.IntVar(&l.Lost, "lost", 500, "number of nodes to kill")
	return f.measure(ctx, args,
		func(ctx context.Context, cfg scale.Config) (*result.Result, error) { return l.Run(ctx, cfg) })
}

// framework sends short runs through a scheduler of its own.
func framework(ctx context.Context, args []string) error {
	f := newScaleFlags("framework", 500, 1)
	w := scale.Framework{}
	f.IntVar(&w.Runs, "runs", 10_000, "runs to dispatch; beyond 10,000, the limit on a token's writes applies")
	f.IntVar(&w.Parallel, "parallel", 500, "runs in flight")
	f.DurationVar(&w.RunFor, "run-for", 100*time.Millisecond, "duration of each run")
	return f.measure(ctx, args,
		func(ctx context.Context, cfg scale.Config) (*result.Result, error) { return w.Run(ctx, cfg) })
}

// reconnect kills a server that half of the nodes are connected to.
func reconnect(ctx context.Context, args []string) error {
	return newScaleFlags("reconnect", 5000, 20).measure(ctx, args, scale.Reconnect)
}

// serveFleet runs the simulated nodes in a separate process.
func serveFleet(ctx context.Context, _ []string) error { return fleet.Serve(ctx, os.Stdin, os.Stdout) }
