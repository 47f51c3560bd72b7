// Package network measures a call between two nodes. It compares Cube's path, which is a service name, the edge process
// and the tunnel, with a direct connection and with a WireGuard tunnel that was set up by hand. It needs root and wg.
package network

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"cube/internal/tools/bench/result"
)

const serviceAddress = "sink.cube.internal.:7001"

// Config configures Run.
type Config struct {
	Cube, WireGuard string // paths of the binaries
	Rounds          int
	Progress        func(format string, args ...any)
}

// path is one way to reach the other machine, and its results in each round.
type path struct {
	name, address string
	latency, cpu  []float64
}

// Run measures the paths in turn, and reports the medians.
func Run(ctx context.Context, cfg Config) (_ *result.Result, err error) {
	var b testbed
	defer func() { err = errors.Join(err, b.stop()) }()
	if err := b.start(ctx, cfg); err != nil {
		return nil, err
	}
	handMade, cube := &path{name: "hand-made", address: "10.78.0.2:7000"}, &path{name: "Cube", address: serviceAddress}
	paths := []*path{{name: "direct", address: "10.77.0.2:7000"}, handMade, cube}
	var ratios []float64
	for round := range cfg.Rounds {
		for _, p := range paths {
			if err := p.measure(ctx, &b); err != nil {
				return nil, err
			}
			cfg.Progress("%s: %.0f µs, %.2f s/GB", p.name, p.latency[round], p.cpu[round])
		}
		ratios = append(ratios, cube.cpu[round]/handMade.cpu[round])
	}
	r := result.New("network")
	r.Set("kernel WireGuard", b.kernel)
	for _, p := range paths {
		r.Add("round trip, "+p.name, median(p.latency), "µs")
		r.Add("CPU time, "+p.name, median(p.cpu), "s/GB")
	}
	r.AtMost("CPU time, Cube to hand-made", median(ratios), "x", 1.3)
	if !b.kernel {
		r.Add("peak memory of the tunnel process", float64(b.tunnelMemory())/1e6, "MB")
	}
	r.Note("CPU time covers both ends, which are programs on the nodes. Both tunnels have an MTU of 1280.")
	return r, nil
}

func (p *path) measure(ctx context.Context, b *testbed) error {
	const traffic = `"$BENCH" ` + Command
	out, _, err := b.machines[1].Sh(ctx, traffic+" ping "+p.address)
	if err != nil {
		return err
	}
	latency, err := strconv.ParseFloat(out, 64)
	if err != nil {
		return err
	}
	cpu, err := b.cpuTime(ctx, traffic+" download "+p.address)
	p.latency = append(p.latency, latency)
	p.cpu = append(p.cpu, cpu.Seconds()/(downloadBytes/1e9))
	return err
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
