package main

import (
	"context"
	"errors"
	"flag"

	"cube/internal/tools/bench/network"
)

// measureNetwork compares a call between nodes with a direct connection and a hand-made tunnel.
func measureNetwork(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("network", flag.ContinueOnError)
	var o options
	cfg := network.Config{Progress: progress()}
	f.StringVar(&o.json, "json", "", "also write the result to this file")
	f.StringVar(&cfg.Cube, "cube", "bin/cube", "binary to measure")
	f.StringVar(&cfg.WireGuard, "wireguard", "bin/wireguard-go", "wireguard-go binary, for kernels without WireGuard")
	f.IntVar(&cfg.Rounds, "rounds", 5, "number of times to measure each path")
	if err := f.Parse(args); err != nil {
		return err
	}
	if cfg.Rounds < 1 {
		return errors.New("-rounds must be positive")
	}
	r, err := network.Run(ctx, cfg)
	if err != nil {
		return err
	}
	return o.publish(r)
}
