package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"cube/internal/tools/bench/result"
	"cube/internal/tools/bench/scale"
)

// measureSizes runs churn on clusters of several sizes, with the same load for each node.
func measureSizes(ctx context.Context, args []string) error {
	f := newUnsizedFlags("sizes")
	list := f.String("nodes", "500,1500,5000", "cluster sizes, separated by commas")
	duration := f.Duration("duration", 15*time.Second, "duration of each measurement")
	svg := f.String("svg", "", "also write a chart to this file")
	return f.measure(ctx, args, func(ctx context.Context, cfg scale.Config) (*result.Result, error) {
		sizes, err := parseSizes(*list)
		if err != nil {
			return nil, err
		}
		if *duration < 11*time.Second || *duration > time.Minute { // Churn samples memory once a minute.
			return nil, errors.New("-duration must be between 11s and 1m")
		}
		r := result.New("sizes")
		r.Set("duration", *duration)
		r.Note("Each simulated node runs 40 instances, and replaces one every 10 s. CPU time covers all processes")
		cpu := result.Series{Title: "CPU time per replaced instance (ms)"}
		memory := result.Series{Title: "Memory of the leader (MiB)"}
		for _, nodes := range sizes {
			cost, err := churnAt(ctx, cfg, nodes, *duration)
			if err != nil {
				return nil, fmt.Errorf("%d nodes: %w", nodes, err)
			}
			r.Add(fmt.Sprint(nodes, " nodes: CPU per replaced instance"), cost.cpuMillis, "ms")
			r.Add(fmt.Sprint(nodes, " nodes: RSS of the leader"), cost.leaderMiB, "MiB")
			r.Add(fmt.Sprint(nodes, " nodes: submit to running, p99"), cost.p99Millis, "ms")
			cpu.Values = append(cpu.Values, cost.cpuMillis)
			memory.Values = append(memory.Values, cost.leaderMiB)
		}
		if *svg == "" {
			return r, nil
		}
		return r, os.WriteFile(*svg, result.Chart("Simulated nodes", sizes, cpu, memory), 0o644)
	})
}

func parseSizes(list string) (sizes []int, _ error) {
	for word := range strings.SplitSeq(list, ",") {
		nodes, err := strconv.Atoi(word)
		if err != nil || nodes < 50 {
			return nil, fmt.Errorf("-nodes needs numbers of at least 50, got %q", word)
		}
		sizes = append(sizes, nodes)
	}
	slices.Sort(sizes)
	return slices.Compact(sizes), nil
}

type churnCost struct{ cpuMillis, leaderMiB, p99Millis float64 }

// churnAt scales the defaults of churn to the given number of nodes.
func churnAt(ctx context.Context, cfg scale.Config, nodes int, duration time.Duration) (churnCost, error) {
	cfg.Nodes = nodes
	cfg.Classes = max(1, nodes/250)
	for _, dir := range []*string{&cfg.Cluster.Dir, &cfg.Profile} {
		if *dir != "" {
			*dir = filepath.Join(*dir, strconv.Itoa(nodes))
		}
	}
	r, err := scale.Churn{Steady: scale.Steady{Instances: 40 * nodes}, Rate: nodes / 10, Count: 10,
		Lifetime: 20 * time.Second, Duration: duration,
		Followers: scale.Followers{Names: 20, Churning: 2, Edges: 3}}.Run(ctx, cfg)
	if err != nil {
		return churnCost{}, err
	}
	value := func(name string) float64 {
		m, ok := r.Metric(name)
		if !ok {
			err = fmt.Errorf("churn did not report %q", name)
		}
		return m.Value
	}
	cost := churnCost{cpuMillis: value("CPU per replaced instance"),
		leaderMiB: 1024 * value("minute 1: RSS of the leader"), p99Millis: value("submit to running per job, p99")}
	return cost, err
}
