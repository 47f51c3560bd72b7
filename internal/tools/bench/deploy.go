package main

import (
	"context"
	"errors"
	"flag"
	"time"

	"cube/internal/tools/bench/containers"
)

// measureDeploy shows where the time goes between 'cube run' and two instances that serve the new code.
func measureDeploy(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("deploy", flag.ContinueOnError)
	var o options
	cfg := containers.Config{Progress: progress()}
	f.StringVar(&o.json, "json", "", "also write the result to this file")
	f.StringVar(&cfg.Cube, "cube", "bin/cube", "binary to measure")
	f.DurationVar(&cfg.Timeout, "timeout", 20*time.Minute, "maximum duration before the run fails")
	image := f.String("image", "cube/shop:1", "base image with Django and gunicorn")
	turns := f.Int("turns", 5, "number of changes to deploy")
	if err := f.Parse(args); err != nil {
		return err
	}
	if *turns < 1 {
		return errors.New("-turns must be positive")
	}
	r, err := containers.Deploy(ctx, cfg, *image, *turns)
	if err != nil {
		return err
	}
	return o.publish(r)
}
