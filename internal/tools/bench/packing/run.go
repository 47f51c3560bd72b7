package packing

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"cube/internal/tools/bench/result"
)

// Command is the name of the scenario.
const Command = "packing"

// config holds the flags.
type config struct {
	dir, nodes, tasks, json, vary, parts, algorithms string
	seeds, replays                                   int
}

// Benchmark phases, in execution order.
const (
	withoutDepartures = "without"
	withDepartures    = "with"
	compaction        = "compaction"
)

// Run reads a trace, replays it with every algorithm and writes the results to out. args holds the command-line flags.
func Run(ctx context.Context, args []string, out io.Writer) error {
	f := flag.NewFlagSet(Command, flag.ContinueOnError)
	var o config
	f.StringVar(&o.dir, "trace", "",
		"directory with *node_list*.csv and *pod_list*.csv, in the format of cluster-trace-gpu-v2023")
	f.StringVar(&o.nodes, "nodes", "", "name of the node list, if the directory has several")
	f.StringVar(&o.tasks, "tasks", "", "name of the task list, if the directory has several")
	f.StringVar(&o.json, "json", "", "also write the result to this file")
	f.StringVar(&o.vary, "vary", "",
		"trace variants to apply: gpushareN, multigpuN, gpuspecN, cpuN, nodesN (N in percent), gpunodes or shuffled, separated by commas")
	f.StringVar(&o.parts, "parts", strings.Join([]string{withoutDepartures, withDepartures, compaction}, ","),
		"comma-separated list of parts to run")
	f.StringVar(&o.algorithms, "algorithms", "",
		"algorithms to compare, separated by commas; default: all. cube:NAME selects another Cube algorithm")
	f.IntVar(&o.seeds, "seeds", 11, "number of random node orders for compaction")
	f.IntVar(&o.replays, "replays", 3, "number of replays to average, each with a different seed")
	if err := f.Parse(args); err != nil {
		return err
	}
	if o.dir == "" || o.seeds < 1 || o.replays < 1 {
		return errors.New("-trace is required, and -seeds and -replays must be at least 1")
	}
	t, err := ReadTrace(o.dir, o.nodes, o.tasks)
	if err != nil {
		return err
	}
	t, err = Vary(t, o.vary, 1)
	if err != nil {
		return err
	}
	chosen, err := choose(o.algorithms)
	if err != nil {
		return err
	}
	r := report{config: o, trace: t, chosen: chosen, out: out, result: result.New(Command)}
	return r.run(ctx)
}

// report accumulates the results of a run.
type report struct {
	config
	trace  *Trace
	chosen []contender
	out    io.Writer
	result *result.Result
}

func (r *report) run(ctx context.Context) error {
	r.describe()
	parts := strings.Split(r.parts, ",")
	for _, p := range parts {
		if !slices.Contains([]string{withoutDepartures, withDepartures, compaction}, p) {
			return fmt.Errorf("unknown part %q: must be %s, %s or %s", p, withoutDepartures, withDepartures, compaction)
		}
	}
	for _, part := range []struct {
		name string
		run  func() error
	}{
		{withoutDepartures, func() error {
			return r.replays(ctx, withoutDepartures,
				func(seed uint64) []arrival { return arrivals(r.trace, pressure, seed) })
		}},
		{withDepartures, func() error {
			return r.replays(ctx, withDepartures, func(seed uint64) []arrival { return withLifetimes(r.trace, seed) })
		}},
		{compaction, func() error { return r.compaction(ctx) }},
	} {
		if !slices.Contains(parts, part.name) {
			continue
		}
		if err := part.run(); err != nil {
			return err
		}
	}
	if r.json == "" {
		return nil
	}
	return r.result.Save(r.json)
}

func (r *report) describe() {
	c := newCluster(r.trace.Machines)
	var requested usage
	for i := range r.trace.Tasks {
		requested.add(&r.trace.Tasks[i], 1)
	}
	r.result.Set("trace", filepath.Join(filepath.Base(r.dir), r.tasks))
	r.result.Set("vary", r.vary)
	r.result.Set("replays", r.config.replays)
	r.result.Set("seeds", r.seeds)
	fmt.Fprintf(r.out, "packing on %s\n", r.result.Machine)
	fmt.Fprintf(r.out, "%d nodes. %d tasks that need %.1f %% of the CPU, %.1f %% of the memory and %.1f %% of the %d GPUs\n",
		len(r.trace.Machines), len(r.trace.Tasks), percent(requested.CPU, c.total.CPU),
		percent(requested.Memory, c.total.Memory),
		percent(requested.GPU, c.total.GPU), c.total.GPU/wholeGPU)
}

func percent(of, all int64) float64 { return 100 * ratio(of, all) }

// replays runs the arrivals through every algorithm and prints the averages.
func (r *report) replays(ctx context.Context, name string, order func(seed uint64) []arrival) error {
	heading := "\nwithout departures, until the tasks have requested %.0f %% of the GPUs\n"
	if name == withDepartures {
		heading = "\nwith departures, so that without refusals the tasks would use %.0f %% of the GPUs; capacity is the average over the second half\n"
	}
	fmt.Fprintf(r.out, heading, 100*pressure)
	fmt.Fprintf(r.out, "%-12s %21s   %21s\n", "", "% placed of requested", "% of capacity")
	fmt.Fprintf(r.out, "%-12s %7s%7s%7s   %7s%7s%7s %9s%9s%10s%17s\n", "algorithm", "GPU", "CPU", "memory",
		"GPU", "CPU", "memory",
		"refused", "stranded", "untouched", "decisions/CPU s")
	for _, k := range r.chosen {
		var sum outcome
		for seed := range uint64(r.config.replays) {
			c := newCluster(r.trace.Machines)
			o, err := replay(ctx, c, r.trace, k.build(c, r.trace, seed+1), order(seed+1))
			if err != nil {
				return fmt.Errorf("%s: %w", k.name, err)
			}
			if o.missed > 0 {
				return fmt.Errorf("%s rejected %d tasks that would have fit", k.name, o.missed)
			}
			sum.merge(&o)
		}
		r.row(name, k.name, &sum)
	}
	return nil
}

// merge adds the outcome of another replay.
func (o *outcome) merge(other *outcome) {
	for _, u := range [][2]*usage{{&o.requested, &other.requested}, {&o.placed, &other.placed}, {&o.mean, &other.mean},
		{&o.total, &other.total}} {
		u[0].CPU += u[1].CPU
		u[0].Memory += u[1].Memory
		u[0].GPU += u[1].GPU
	}
	o.arrivals += other.arrivals
	o.refused += other.refused
	o.stranded += other.stranded
	o.untouched += other.untouched
	o.cpu += other.cpu
}

// row prints a line and adds its metrics to the result.
func (r *report) row(part, name string, o *outcome) {
	used := o.placed
	if part == withDepartures {
		used = o.mean
	}
	times := float64(r.config.replays)
	metrics := []struct {
		name   string
		value  float64
		unit   string
		format string
	}{
		{"GPU placed", percent(o.placed.GPU, o.requested.GPU), "% of requested", "%7.2f"},
		{"CPU placed", percent(o.placed.CPU, o.requested.CPU), "% of requested", "%7.2f"},
		{"memory placed", percent(o.placed.Memory, o.requested.Memory), "% of requested", "%7.2f"},
		{"GPU of capacity", percent(used.GPU, o.total.GPU), "%", "   %7.2f"},
		{"CPU of capacity", percent(used.CPU, o.total.CPU), "%", "%7.2f"},
		{"memory of capacity", percent(used.Memory, o.total.Memory), "%", "%7.2f"},
		{"refused", float64(o.refused) / times, "instances", " %9.0f"},
		{"stranded", float64(o.stranded) / times, "instances", "%9.0f"},
		{"nodes untouched", float64(o.untouched) / times, "", "%10.0f"},
		{"decisions per CPU second", float64(o.arrivals) / max(o.cpu.Seconds(), 1e-9), "1/s", "%17.0f"},
	}
	fmt.Fprintf(r.out, "%-12s ", name)
	for _, f := range metrics {
		fmt.Fprintf(r.out, f.format, f.value)
		r.result.Add(strings.Join([]string{part, name, f.name}, ": "), f.value, f.unit)
	}
	fmt.Fprintln(r.out)
}

// compaction finds the number of nodes each algorithm needs to place all tasks.
func (r *report) compaction(ctx context.Context) error {
	limit := maxCopies * len(r.trace.Machines)
	fmt.Fprintf(r.out, "\ncompaction: the fewest nodes that hold all tasks, over %d random node orders (the trace has %d nodes; larger clusters repeat them)\n",
		r.seeds, len(r.trace.Machines))
	var sums []int
	for seed := range uint64(r.seeds) {
		sums = append(sums, lowerBound(r.trace, seed+1))
	}
	fmt.Fprintf(r.out, "lower bound based on total capacity: %d nodes (90th percentile)\n", percentile(sums, 0.9))
	r.result.Add(compaction+": sums", float64(percentile(sums, 0.9)), "nodes")
	fmt.Fprintf(r.out, "%-12s %16s%14s%9s%9s\n", "algorithm", "90th percentile", "of the nodes", "fewest", "most")
	for _, k := range r.chosen {
		var found []int
		guess := percentile(sums, 0.9) * 21 / 20
		for seed := range uint64(r.seeds) {
			n, err := compact(ctx, r.trace, k.build, seed+1, guess)
			if err != nil {
				return fmt.Errorf("%s: %w", k.name, err)
			}
			if n == 0 {
				n = limit + 1
			} else {
				guess = n
			}
			found = append(found, n)
		}
		n := percentile(found, 0.9)
		fmt.Fprintf(r.out, "%-12s %16s%12.1f %%%9s%9s\n", k.name, formatNodes(n, limit),
			percent(int64(n), int64(len(r.trace.Machines))),
			formatNodes(slices.Min(found), limit), formatNodes(slices.Max(found), limit))
		r.result.Add(compaction+": "+k.name, float64(n), "nodes")
	}
	return nil
}

// formatNodes formats a node count. A count greater than limit means that the tasks never fit.
func formatNodes(n, limit int) string {
	if n > limit {
		return fmt.Sprintf("> %d", limit)
	}
	return fmt.Sprint(n)
}
