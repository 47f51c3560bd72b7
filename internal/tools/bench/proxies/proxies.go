// Package proxies compares the edge process with nginx, HAProxy and CoreDNS. The programs run the same workload in turn
// and are compared by CPU time, which depends much less on the machine's other load than throughput does.
package proxies

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"cube/internal/tools/bench/process"
	"cube/internal/tools/bench/result"
)

// Config configures Run.
type Config struct {
	Cube, CoreDNS string  // paths of the binaries
	Rounds        int     // at least 1
	Scale         float64 // multiplier for the operations per round
	Only          string  // only run workloads whose name contains this string
	Progress      func(format string, args ...any)
}

// workload is a single comparison. Cube's time must not exceed the first peer's time multiplied by limit.
type workload struct {
	name       string
	operations int
	limit      float64
	peers      []*program
	load       load
}

func (b *testbed) workloads() []workload {
	both := []*program{b.nginx, b.haproxy}
	return []workload{
		{"HTTP/1.1 request", 40_000, 3.5, both, h2load("http", httpPort, "--h1", "-c64")},
		{"HTTP/1.1 request over TLS", 40_000, 3, both, h2load("https", httpsPort, "--h1", "-c64")},
		{"HTTP/2 request", 40_000, 4.5, both, h2load("https", httpsPort, "-c8", "-m16")},
		{"TLS handshake and request", 2000, 1.3, []*program{b.haproxy, b.nginx}, concurrently(handshake)},
		{"TCP connection", 4000, 2.5, []*program{b.haproxy}, concurrently(connect)},
		{"TCP transfer of 1 MiB", 1000, 1, []*program{b.haproxy}, transfer},
		{"DNS query", 60_000, 1.1, []*program{b.coreDNS}, b.dnsperf},
	}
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
	if info, err := os.Stat(cfg.Cube); err == nil {
		r.AtMost("binary", float64(info.Size())/1e6, "MB", 40)
	}
	// Measure memory first, because a process that has been busy has free memory to reuse.
	if strings.Contains("memory", cfg.Only) {
		if err := b.measureMemory(ctx, r); err != nil {
			return nil, fmt.Errorf("memory: %w", b.explain(err))
		}
	}
	for _, w := range b.workloads() {
		if !strings.Contains(w.name, cfg.Only) {
			continue
		}
		if w.peers[0] == b.coreDNS && !b.cube.dns.IsValid() {
			r.Note("DNS was not measured, because service names need root and nftables.")
			continue
		}
		cfg.Progress("%s", w.name)
		if err := b.compare(ctx, w, r); err != nil {
			return nil, fmt.Errorf("%s: %w", w.name, b.explain(err))
		}
	}
	r.Note("All times are CPU times of the proxy or server only. Times and ratios are medians across all rounds.")
	return r, nil
}

func (b *testbed) compare(ctx context.Context, w workload, r *result.Result) error {
	programs := append([]*program{b.cube}, w.peers...)
	n := max(64, int(float64(w.operations)*b.cfg.Scale))
	micros := make([][]float64, len(programs))
	var ratios []float64
	for round := range b.cfg.Rounds {
		for i, p := range programs {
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
		ratios = append(ratios, micros[0][round]/micros[1][round])
	}
	r.AtMost(w.name+", Cube / "+w.peers[0].name, median(ratios), "x", w.limit)
	for i, p := range programs {
		r.Add(w.name+", "+p.name, median(micros[i]), "us")
	}
	return nil
}

// cpuTime returns a process's CPU time. It uses clock_getcpuclockid(3), since /proc only has a resolution of 10 ms.
func (p *program) cpuTime() (time.Duration, error) {
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^p.pid<<3|2), &t); err != nil {
		return 0, fmt.Errorf("process %d has exited: %w", p.pid, err)
	}
	return time.Duration(t.Nano()), nil
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[len(sorted)/2] + sorted[(len(sorted)-1)/2]) / 2
}
