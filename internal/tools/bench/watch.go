package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strconv"

	"cube/internal/tools/bench/watch"
)

// measureWatch measures how quickly a change reaches many blocking queries.
func measureWatch(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("watch", flag.ContinueOnError)
	var o options
	o.register(f)
	cfg := watch.Config{Watch: []string{watchersName}}
	f.IntVar(&cfg.Queries, "queries", 10_000, "number of concurrent blocking queries")
	f.IntVar(&cfg.Changes, "changes", 20, "number of sequential changes to make")
	f.BoolVar(&cfg.Follower, "follower", false, "send stale queries to a follower instead of the leader")
	if err := f.Parse(args); err != nil {
		return err
	}
	cfg.Cluster, cfg.Progress = o.cluster(), progress()
	r, err := watch.Run(ctx, cfg)
	if err != nil {
		return err
	}
	return o.publish(r)
}

// watchersName is the command that runs the watching clients in a separate process.
const watchersName = "watchers"

func watchers(ctx context.Context, args []string) error {
	if len(args) != 4 {
		return fmt.Errorf("usage: watchers ADDRESS PATH INDEX QUERIES")
	}
	index, err := strconv.ParseUint(args[2], 10, 64)
	if err != nil {
		return fmt.Errorf("invalid index: %w", err)
	}
	n, err := strconv.Atoi(args[3])
	if err != nil {
		return fmt.Errorf("invalid number of queries: %w", err)
	}
	return watch.Watchers(ctx, args[0], args[1], index, n, os.Stdin, os.Stdout)
}
