package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"regexp"

	"cube/internal/tools/bench/micro"
)

// measureMicro runs the hot-path microbenchmarks.
func measureMicro(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("micro", flag.ContinueOnError)
	var cfg micro.Config
	f.IntVar(&cfg.Count, "count", 10, "number of times to run each benchmark")
	f.StringVar(&cfg.Time, "time", "1s", "duration of each run, or 100x for 100 iterations")
	f.BoolVar(&cfg.Instructions, "instructions", false, "count instructions with valgrind instead of measuring time")
	only := f.String("only", "", "regular expression that selects the steps to measure")
	if err := f.Parse(args); err != nil {
		return err
	}
	var err error
	cfg.Only, err = regexp.Compile(*only)
	if err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	return micro.Run(ctx, cfg, os.Stdout)
}
