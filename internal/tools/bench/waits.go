package main

import (
	"context"
	"flag"
	"time"

	"cube/internal/tools/bench/containers"
)

// measureWaits compares deployments, backups, moves and searches of logs with the plain tools.
func measureWaits(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("waits", flag.ContinueOnError)
	var o options
	cfg := containers.Config{Progress: progress()}
	f.StringVar(&o.json, "json", "", "also write the result to this file")
	f.StringVar(&cfg.Cube, "cube", "bin/cube", "binary to measure")
	f.DurationVar(&cfg.Timeout, "timeout", time.Hour, "maximum duration before the run fails")
	image := f.String("image", "cube/python:1", "base image with a shell")
	only := f.String("only", "", "only use the inputs whose name contains this, such as 'logs' or 'image, 1000'")
	if err := f.Parse(args); err != nil {
		return err
	}
	r, err := containers.Waits(ctx, cfg, *image, *only)
	if err != nil {
		return err
	}
	return o.publish(r)
}
