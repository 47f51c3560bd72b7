package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"cube/api/rest"
	"cube/internal/tools/bench/process"
)

// addRow adds a line to the table.
type addRow func(description, measured, target string)

// measureAgent measures a single agent: the time for a -dev agent to become leader, its idle CPU and memory usage, the
// binary size, and the latency from submission to driver call. Targets are printed but not enforced, because short
// timings are too noisy on a shared machine. Only compare results within a run.
func measureAgent(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("agent", flag.ContinueOnError)
	cube := f.String("cube", "bin/cube", "binary to measure")
	runs := f.Int("runs", 20, "number of starts to measure")
	only := f.String("only", "binary,ready,path,rest", "comma-separated list of measurements to run")
	if err := f.Parse(args); err != nil {
		return err
	}
	return measureParts(ctx, *cube, *runs, strings.Split(*only, ","))
}

func measureParts(ctx context.Context, cube string, runs int, only []string) error {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer table.Flush()
	row := func(description, measured, target string) {
		fmt.Fprintf(table, "%s\t%s\t%s\n", description, measured, target)
	}
	row("what", "measured", "target")
	for _, part := range []struct {
		name    string
		measure func() error
	}{
		{"binary", func() error { return measureBinarySize(cube, row) }},
		{"ready", func() error { return measureStartup(ctx, cube, row) }},
		{"path", func() error { return measureSubmitLatency(ctx, runs, row) }},
		{"rest", func() error { return measureIdleAgent(ctx, cube, row) }},
	} {
		if !slices.Contains(only, part.name) {
			continue
		}
		if err := part.measure(); err != nil {
			return fmt.Errorf("%s: %w", part.name, err)
		}
	}
	return nil
}

func measureBinarySize(cube string, row addRow) error {
	info, err := os.Stat(cube)
	if err != nil {
		return fmt.Errorf("failed to find the binary: %w", err)
	}
	row("binary", fmt.Sprintf("%.1f MB", float64(info.Size())/1e6), "")
	return nil
}

func measureStartup(ctx context.Context, cube string, row addRow) error {
	var took []time.Duration
	for range 9 {
		a, err := startDev(ctx, cube)
		if err != nil {
			return err
		}
		took = append(took, a.ready)
		if err := a.stop(); err != nil {
			return err
		}
	}
	row("time until a -dev agent is leader, p50 (p90)", formatPercentiles(took), "<= 300ms")
	return nil
}

// devAgent is a running cube agent -dev.
type devAgent struct {
	process *process.Process
	api     *rest.Client
	ready   time.Duration // time from process start until the agent reports that it is the leader
	log     string
}

// startDev starts an agent, with env added to its environment, and waits until it becomes the leader.
func startDev(ctx context.Context, cube string, env ...string) (*devAgent, error) {
	log, err := os.CreateTemp("", "cube-bench-*.log")
	if err != nil {
		return nil, fmt.Errorf("failed to create the agent's log: %w", err)
	}
	defer log.Close()
	path, err := filepath.Abs(cube)
	if err != nil {
		return nil, fmt.Errorf("failed to find the binary: %w", err)
	}
	d := &devAgent{log: log.Name()}
	d.api, err = rest.NewClient("http://127.0.7.1:5555")
	if err != nil {
		return nil, err
	}
	start := time.Now()
	d.process, err = process.Start(path, []string{"agent", "-dev", "-bind", "127.0.7.1"}, d.log,
		func(cmd *exec.Cmd) { cmd.Env = append(os.Environ(), env...) })
	if err != nil {
		return nil, fmt.Errorf("failed to start the agent: %w", err)
	}
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for {
		if h, err := d.api.Health(ctx); err == nil && h.Leading {
			d.ready = time.Since(start)
			return d, nil
		}
		if time.Since(start) > 10*time.Second || ctx.Err() != nil {
			err := fmt.Errorf("agent did not become leader within %s. Log output:\n%s",
				time.Since(start).Round(time.Millisecond), process.Tail(d.log))
			return nil, cmp.Or(d.stop(), err)
		}
		<-tick.C
	}
}

func (d *devAgent) stop() error {
	defer os.Remove(d.log)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	return d.process.Stop(ctx)
}

// measureIdleAgent measures an idle agent.
func measureIdleAgent(ctx context.Context, cube string, row addRow) (err error) {
	d, err := startDev(ctx, cube)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.stop()) }()
	settle := time.NewTimer(5 * time.Second) // let startup work finish
	defer settle.Stop()
	select {
	case <-settle.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	before, err := process.ReadUsage(d.process.PID())
	if err != nil {
		return err
	}
	const watch = 20 * time.Second
	settle.Reset(watch)
	select {
	case <-settle.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	after, err := process.ReadUsage(d.process.PID())
	if err != nil {
		return err
	}
	row("private memory of an idle -dev agent", fmt.Sprintf("%.1f MB", float64(after.AnonRSS)/1e6), "")
	row("CPU usage of an idle -dev agent",
		fmt.Sprintf("%.2f %%", 100*float64(after.CPU-before.CPU)/float64(watch)), "<= 0.5 %")
	return nil
}
