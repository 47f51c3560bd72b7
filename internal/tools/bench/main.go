// Command bench benchmarks Cube end to end, using real servers, clients and sockets, and an on-disk Raft log.
//
//	go run ./internal/tools/bench SCENARIO [flags]
//
// Each scenario prints a table of metrics. With -json FILE it also writes them as JSON. Run bench without arguments to
// list the scenarios.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"cube/internal/tools/bench/fleet"
	"cube/internal/tools/bench/packing"
)

// scenario is a measurement that can be run by name.
type scenario struct {
	// description is empty for internal subcommands, which are hidden from the help text.
	name, description string
	run               func(ctx context.Context, args []string) error // args excludes the scenario name
}

// scenarios returns all scenarios in the order they appear in the help text.
func scenarios() []scenario {
	return []scenario{
		{"deploy", "follow a one-line change from 'cube run' until two instances serve it", measureDeploy},
		{"waits", "compare large deployments, backups, moves and log searches with the plain tools", measureWaits},
		{"containers", "compare the start of 60 containers with Docker, and cut a machine's power", measureContainers},
		{"recovery", "compare the backup and the restore of PostgreSQL with pg_basebackup and restic", measureRecovery},
		{"postgres", "measure what continuous backups cost PostgreSQL and the leader", measurePostgres},
		{"backups", "measure what the default backups lose and cost, for five kinds of volume", measureBackups},
		{"footprint", "compare the memory and CPU time of Cube and Docker on one machine with an app", measureFootprint},
		{"edge", "compare the CPU time and memory of the edge process with Traefik, Caddy and nginx", measureEdge},
		{"c1m", "submit a million instances to 5,000 simulated nodes at the same time", c1m()},
		{"c100k", "submit 100,000 instances to 500 simulated nodes at the same time", c100k()},
		{"churn", "replace 500 instances per second in a cluster running 200,000", churn},
		{"sizes", "run churn at three cluster sizes and chart its cost", measureSizes},
		{"framework", "send 10,000 short runs through a scheduler that takes offers", framework},
		{"nodeloss", "kill 500 of 5,000 nodes and measure the time to replace their instances", nodeLoss},
		{"reconnect", "kill a server and measure the time until its 2,500 nodes have reconnected", reconnect},
		{"idle", "measure an idle cluster with 200,000 instances on 5,000 nodes", idle},
		{fleet.Command, "", serveFleet},
		{packing.Command, "replay a real cluster trace to compare packing efficiency across schedulers",
			func(ctx context.Context, args []string) error { return packing.Run(ctx, args, os.Stdout) }},
		{"restart", "kill and restart a server that holds a million instances", restart},
		{"ci", "run scaled-down benchmarks and fail if any metric exceeds its limit", measureCI},
		{watchersName, "", watchers},
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := dispatch(ctx, os.Args[1:], os.Stdout); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "bench:", err)
		stop()
		os.Exit(1)
	}
}

// dispatch runs the scenario named by args.
func dispatch(ctx context.Context, args []string, help io.Writer) error {
	if len(args) == 0 || slices.Contains([]string{"-h", "-help", "--help", "help"}, args[0]) {
		usage(help)
		return nil
	}
	for _, s := range scenarios() {
		if s.name == args[0] {
			if err := s.run(ctx, args[1:]); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
			return nil
		}
	}
	return fmt.Errorf("unknown scenario %q. Run bench without arguments to list them", args[0])
}

func usage(w io.Writer) {
	fmt.Fprintln(w, "Usage: go run ./internal/tools/bench SCENARIO [flags]")
	fmt.Fprintln(w)
	for _, s := range scenarios() {
		if s.description == "" {
			continue
		}
		fmt.Fprintf(w, "  %-10s %s\n", s.name, s.description)
	}
	fmt.Fprintln(w, "\nRun SCENARIO -h to list its flags.")
}
