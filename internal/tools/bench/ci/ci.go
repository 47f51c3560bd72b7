// Package ci runs small benchmarks for continuous integration. They take a few minutes and fail only if a ratio
// exceeds its limit. Wall-clock time is too noisy, so the benchmarks track counts (allocations, bytes, reads) and CPU
// time relative to a fixed reference workload. They cover bursts and busy servers, where work shares batches. What
// a single piece of work costs is in internal/test/cost.
package ci

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"cube/internal/tools/bench/cluster"
	"cube/internal/tools/bench/result"
	"cube/internal/tools/bench/scale"
	"cube/internal/tools/bench/watch"
)

// limits.json holds the baseline and limit for each metric. Limits are set to twice the baseline to catch regressions
// without tripping on noise. Counts of messages and idle memory vary less, so their limits are closer.
//
//go:embed testdata/limits.json
var limitsFile []byte

// Limit is the maximum allowed value for a metric.
type Limit struct {
	Metric   string
	Unit     string  `json:",omitempty"`
	Measured float64 // baseline at the time the limit was set
	AtMost   float64
	Reason   string
}

// Limits returns the limit for each metric.
func Limits() ([]Limit, error) {
	var all []Limit
	if err := json.Unmarshal(limitsFile, &all); err != nil {
		return nil, fmt.Errorf("failed to read the limits: %w", err)
	}
	return all, nil
}

// Config configures a benchmark run.
type Config struct {
	Cluster  cluster.Config // Cluster configures the three-server cluster that is started for each benchmark.
	Scale    scale.Config   // Scale configures the burst benchmark. Its Cluster field is ignored.
	Watch    []string       // see watch.Config
	Progress func(format string, args ...any)
}

// These are the smallest workloads that give meaningful results, since CPU time has a resolution of 10 ms.
const (
	jobs, count    = 20, 500
	queries        = 200
	changes        = 5
	benchmarkTimes = "3x"
)

// Run collects all metrics. It does not enforce their limits; use CheckLimits for that.
func Run(ctx context.Context, cfg Config) (*result.Result, error) {
	limits, err := Limits()
	if err != nil {
		return nil, err
	}
	metrics := map[string]float64{}
	for _, part := range []struct {
		name string
		run  func(context.Context, Config, map[string]float64) error
	}{{"benchmarks", measureMicro}, {"instances", measureBursts}, {"watch", measureWatch},
		{"followers", checkFollowers}, {"init", measureInit}, {"containers", measureContainers}} {
		cfg.Progress("%s", part.name)
		if err := part.run(ctx, cfg, metrics); err != nil {
			return nil, fmt.Errorf("%s: %w", part.name, err)
		}
	}
	r := result.New("ci")
	for _, b := range limits {
		v, ok := metrics[b.Metric]
		if !ok {
			return nil, fmt.Errorf("limits.json has a limit for %q, but no benchmark measures that metric", b.Metric)
		}
		r.Add(b.Metric, v, b.Unit)
		delete(metrics, b.Metric)
	}
	if len(metrics) > 0 {
		return nil, fmt.Errorf("limits.json has no limit for %v", metrics)
	}
	return r, nil
}

// CheckLimits returns an error listing any metrics that exceed their limits.
func CheckLimits(r *result.Result) error {
	limits, err := Limits()
	if err != nil {
		return err
	}
	var missed []string
	for _, b := range limits {
		f, ok := r.Metric(b.Metric)
		if !ok {
			continue
		}
		if f.Value > b.AtMost {
			missed = append(missed,
				fmt.Sprintf("%s is %.4g %s (baseline %.4g, limit %.4g): %s", b.Metric, f.Value, b.Unit,
					b.Measured, b.AtMost, b.Reason))
		}
	}
	if len(missed) > 0 {
		return fmt.Errorf("%d metrics exceeded their limits:\n  %s", len(missed), strings.Join(missed, "\n  "))
	}
	return nil
}

// measureBursts records the median of several bursts. A burst is so short that a noisy neighbor can slow it down
// without affecting the reference workload.
func measureBursts(ctx context.Context, cfg Config, metrics map[string]float64) error {
	const bursts = 3
	samples := map[string][]float64{}
	for range bursts {
		sample := map[string]float64{}
		if err := measureBurst(ctx, cfg, sample); err != nil {
			return err
		}
		for name, v := range sample {
			samples[name] = append(samples[name], v)
		}
	}
	for name, values := range samples {
		slices.Sort(values)
		metrics[name] = values[bursts/2]
	}
	return nil
}

// measureBurst runs thousands of instances on real servers and simulated nodes.
func measureBurst(ctx context.Context, cfg Config, metrics map[string]float64) error {
	b := scale.Burst{Name: "ci", Jobs: jobs, Count: count, CPU: 0.03, Memory: 100}
	sc := cfg.Scale
	sc.Cluster, sc.Progress = cfg.Cluster, cfg.Progress
	var unit time.Duration
	add := func() error {
		d, err := runReference()
		unit += d
		return err
	}
	if err := add(); err != nil {
		return err
	}
	r, err := b.Run(ctx, sc)
	if err != nil {
		return err
	}
	if err := add(); err != nil {
		return err
	}
	of := func(name string) float64 {
		f, _ := r.Metric(name)
		return f.Value
	}
	followers := float64(cfg.Cluster.Servers - 1)
	servers := of("CPU of the leader") + followers*of("CPU of a follower, mean")
	reference := unit.Seconds() / 2
	metrics["CPU of the servers for 10,000 instances"] = servers / reference
	metrics["CPU of the nodes for 10,000 instances"] = of("CPU of the simulated nodes") / reference
	metrics["snapshot size per instance"] = of("snapshot size per instance")
	metrics["memory per simulated instance"] = of("memory per simulated instance")
	return nil
}

// measureWatch counts how many times the state is read and encoded when a single change wakes many clients.
func measureWatch(ctx context.Context, cfg Config, metrics map[string]float64) error {
	one := cfg.Cluster
	one.Servers = 1
	r, err := watch.Run(ctx,
		watch.Config{Cluster: one, Queries: queries, Changes: changes, Watch: cfg.Watch, Progress: cfg.Progress})
	if err != nil {
		return err
	}
	f, _ := r.Metric("state reads per change")
	metrics["state reads per change with 200 waiting clients"] = f.Value
	return nil
}

// measureMicro collects the deterministic metrics, such as allocation counts, from go test -bench.
func measureMicro(ctx context.Context, _ Config, metrics map[string]float64) error {
	for _, m := range []struct {
		metric, pkg, benchmark, unit string
		per                          float64
	}{
		{"Schedule: allocations per placement", "scheduler", "BenchmarkSchedule/binpack/1x1000", "allocs/op", 1000},
		{"Schedule with constraints: allocations per placement",
			"scheduler", "BenchmarkSchedule/constraints/1x1000", "allocs/op", 1000},
		{"Apply: allocations per placement", "fsm", "BenchmarkCommitPlan", "allocs/op", 1000},
		{"Apply: allocations per status", "fsm", "BenchmarkUpdateStatuses", "allocs/op", 1000},
		{"Diff of 200 instances: allocations", "client/core/instance", "BenchmarkDiff", "allocs/op", 1},
		{"log size per placement", "fsm", "BenchmarkEncodePlan", "B/placement", 1},
		{"state memory per allocation", "fsm", "BenchmarkMemory", "B/allocation", 1},
	} {
		exactly := "^" + strings.ReplaceAll(m.benchmark, "/", "$/^") + "$"
		out, err := exec.CommandContext(ctx, "go", "test", "-vet=off", "cube/"+m.pkg, "-run", "^$", "-bench", exactly,
			"-benchmem", "-benchtime", benchmarkTimes).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%s: %w\n%s", m.benchmark, err, out)
		}
		v, err := parseMetric(string(out), m.benchmark, m.unit)
		if err != nil {
			return err
		}
		metrics[m.metric] = v / m.per
	}
	return nil
}

// parseMetric extracts a benchmark metric from go test output.
func parseMetric(text, benchmark, unit string) (float64, error) {
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		if words[0] != benchmark && !strings.HasPrefix(words[0], benchmark+"-") {
			continue
		}
		for i, w := range words {
			if w == unit {
				return strconv.ParseFloat(words[i-1], 64)
			}
		}
	}
	return 0, fmt.Errorf("no %s value for %s in output:\n%s", unit, benchmark, text)
}
