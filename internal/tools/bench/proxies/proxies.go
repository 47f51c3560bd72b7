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

// selects reports whether the named measurement should run.
func (c Config) selects(name string) bool { return strings.Contains(name, c.Only) }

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
		{name: "HTTP/1.1 request", operations: 40_000, limit: 3.5,
			peers: both, load: h2load("http", httpPort, "--h1", "-c64")},
		{name: "HTTP/1.1 request over TLS", operations: 40_000, limit: 3,
			peers: both, load: h2load("https", httpsPort, "--h1", "-c64")},
		{name: "HTTP/2 request", operations: 40_000, limit: 4.5,
			peers: both, load: h2load("https", httpsPort, "-c8", "-m16")},
		{name: "TLS handshake and request", operations: 2000, limit: 1.3,
			peers: []*program{b.haproxy, b.nginx}, load: concurrently(handshake)},
		{name: "TCP connection", operations: 4000, limit: 2.5,
			peers: []*program{b.haproxy}, load: concurrently(connect)},
		{name: "TCP transfer of 1 MiB", operations: 1000, limit: 1,
			peers: []*program{b.haproxy}, load: transfer},
		{name: "DNS query", operations: 60_000, limit: 1.1,
			peers: []*program{b.coreDNS}, load: b.dnsperf},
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
	if cfg.selects("memory") {
		if err := b.measureMemory(ctx, r); err != nil {
			return nil, fmt.Errorf("memory: %w", b.explain(err))
		}
	}
	for _, w := range b.workloads() {
		if !cfg.selects(w.name) {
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
		cube, firstPeer := micros[0], micros[1]
		ratios = append(ratios, cube[round]/firstPeer[round])
	}
	r.AtMost(w.name+", Cube / "+w.peers[0].name, median(ratios), "x", w.limit)
	for i, p := range programs {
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
