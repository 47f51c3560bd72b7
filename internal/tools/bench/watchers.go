package main

import (
	"context"
	"fmt"
	"os"
	"strconv"

	"cube/internal/tools/bench/watch"
)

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
