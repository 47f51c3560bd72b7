package main

import (
	"context"
	"errors"
	"flag"

	"cube/internal/tools/bench/proxies"
)

// measureEdge compares the edge process with Traefik, Caddy and nginx.
func measureEdge(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("edge", flag.ContinueOnError)
	var o options
	cfg := proxies.Config{Progress: progress()}
	f.StringVar(&o.json, "json", "", "also write the result to this file")
	f.StringVar(&cfg.Cube, "cube", "bin/cube", "binary to measure")
	f.StringVar(&cfg.Tools, "tools", "bin/proxies/bin", "directory with traefik and caddy, unless they are on the PATH")
	f.IntVar(&cfg.Rounds, "rounds", 5, "number of times to measure each program")
	f.Float64Var(&cfg.Scale, "scale", 1, "multiply the number of requests per round by this factor")
	f.StringVar(&cfg.Only, "only", "", "only run the workloads whose name contains this text, such as TLS")
	if err := f.Parse(args); err != nil {
		return err
	}
	if cfg.Rounds < 1 || cfg.Scale <= 0 {
		return errors.New("-rounds and -scale must be positive")
	}
	r, err := proxies.Run(ctx, cfg)
	if err != nil {
		return err
	}
	return o.publish(r)
}
