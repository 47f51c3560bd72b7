// Package proxies compares the edge process with Traefik, Caddy and nginx. The programs run the same workload in turn
// and are compared by CPU time, which depends much less on the machine's other load than throughput does.
package proxies

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"cube/internal/tools/bench/process"
	"cube/internal/tools/bench/result"
)

// Config configures Run.
type Config struct {
	Cube     string  // path of the binary
	Tools    string  // directory with traefik and caddy, unless they are on the PATH
	Rounds   int     // at least 1
	Scale    float64 // multiplier for the operations per round
	Only     string  // only run workloads whose name contains this string
	Progress func(format string, args ...any)
}

// selects reports whether the named measurement should run.
func (c Config) selects(name string) bool { return strings.Contains(name, c.Only) }

// workload is a single comparison.
type workload struct {
	name       string
	operations int
	load       load
}

var workloads = []workload{
	{"HTTP/1.1 request", 40_000, h2load("http", httpPort, "--h1", "-c64")},
	{"HTTP/1.1 request over TLS", 40_000, h2load("https", httpsPort, "--h1", "-c64")},
	{"HTTP/2 request", 40_000, h2load("https", httpsPort, "-c8", "-m16")},
	{"TLS handshake and request", 2000, concurrently(handshake)},
}

// Run starts all programs on loopback addresses, measures them and stops them. It returns an error if any request
// fails.
func Run(ctx context.Context, cfg Config) (*result.Result, error) {
	b := &testbed{cfg: cfg, peers: map[string]*process.Process{}}
	defer b.close()
	if err := b.start(ctx); err != nil {
		return nil, err
	}
	r := result.New("edge")
	r.Set("rounds", cfg.Rounds)
	r.Set("scale", cfg.Scale)
	// Measure memory first, because a process that has been busy has free memory to reuse.
	for _, p := range b.proxies {
		if !cfg.selects("memory") {
			break
		}
		if err := measureMemory(ctx, p, r); err != nil {
			return nil, fmt.Errorf("memory of %s: %w", p.name, b.explain(err))
		}
	}
	for _, w := range workloads {
		if !cfg.selects(w.name) {
			continue
		}
		cfg.Progress("%s", w.name)
		if err := b.compare(ctx, w, r); err != nil {
			return nil, fmt.Errorf("%s: %w", w.name, b.explain(err))
		}
	}
	r.Note("All times are CPU times of the proxy only, and medians across all rounds.")
	return r, nil
}

func (b *testbed) compare(ctx context.Context, w workload, r *result.Result) error {
	n := max(64, int(float64(w.operations)*b.cfg.Scale))
	micros := make([][]float64, len(b.proxies))
	for range b.cfg.Rounds {
		for i, p := range b.proxies {
			before, err := p.cpuTime()
			if err != nil {
				return fmt.Errorf("%s: %w", p.name, err)
			}
			if err := w.load(ctx, p, n); err != nil {
				return fmt.Errorf("%s: %w", p.name, err)
			}
			after, err := p.cpuTime()
			if err != nil {
				return fmt.Errorf("%s: %w", p.name, err)
			}
			micros[i] = append(micros[i], (after-before).Seconds()*1e6/float64(n))
		}
	}
	for i, p := range b.proxies {
		r.Add(w.name+", "+p.name, median(micros[i]), "us")
	}
	return nil
}

// cpuTime returns a process's CPU time. It reads the process's clock, since /proc only has a resolution of 10 ms.
func (p *program) cpuTime() (time.Duration, error) {
	const cpuClockSched = 2                     // CPUCLOCK_SCHED in Linux
	clockID := int32(^p.pid<<3 | cpuClockSched) // the ID that clock_getcpuclockid(3) returns
	var t unix.Timespec
	if err := unix.ClockGettime(clockID, &t); err != nil {
		return 0, fmt.Errorf("process %d has exited: %w", p.pid, err)
	}
	return time.Duration(t.Nano()), nil
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[len(sorted)/2] + sorted[(len(sorted)-1)/2]) / 2
}
