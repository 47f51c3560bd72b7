package edge

import (
	"context"
	"net/netip"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"cube/client/network/edge/shortage"
	"cube/internal/lib/budget"
	"cube/internal/lib/priority"
	"cube/internal/lib/signal"
)

const (
	// budgetDivisor gives visitors 51 MiB of each GiB: 2,500 idle WebSockets with TLS, or 800 requests in flight.
	budgetDivisor = 20
	// An address can have 1,500 idle connections, or 1,000 HTTP/2 requests, and more on a very large machine.
	minPerSender     = 48 << 20
	perSenderDivisor = 512
	// allowedDivisor gives the whole process twice the budget, for garbage, its tables and the Go runtime.
	allowedDivisor = 10
	minAllowed     = 64 << 20
	// gcPercent makes the GC run less often to save CPU time. This only costs a few megabytes, since the live heap is
	// usually tiny. In a flood, it is not.
	gcPercent, floodGCPercent = 300, 50
	// floodCooldown is how long the process assumes a flood after it has shed connections.
	floodCooldown = 10 * time.Second
	// memoryInterval is the time between measurements.
	memoryInterval = time.Second
)

// newBudget returns the budget for connections from outside.
func (p *process) newBudget(machineMemory int64, guard *memoryGuard) *budget.Budget {
	logging := rate.Sometimes{Interval: 10 * time.Second}
	limit := machineMemory / budgetDivisor
	return budget.New(budget.Config{
		Limit:     limit,
		PerSender: max(minPerSender, machineMemory/perSenderDivisor),
		FileShare: 2.0 / 3, // The rest is for DNS and the connections between tasks.
		Trusted:   p.isTrusted,
		OnShed: func(r budget.Report) {
			guard.noteFlood()
			// Only connections that were served count as a shortage. Any stranger can open the other kind.
			if r.Served > 0 {
				p.table.Shortages.Record(shortage.Memory)
			}
			logging.Do(func() {
				p.log.Warn("closed the connections that held the most memory", "connections", r.Closed,
					"heaviest", r.Heaviest, "budget_mib", limit>>20)
			})
		},
	})
}

// isTrusted reports whether an address is that of a trusted proxy, of this machine, or of the cluster's network.
func (p *process) isTrusted(addr netip.Addr) bool {
	network := p.network.Load()
	if addr == network.Machine || network.Prefix().Contains(addr) {
		return true
	}
	if _, container := p.streams.Caller(addr); container {
		return true
	}
	return slices.ContainsFunc(p.fixed.Settings.Ingress.TrustedProxies,
		func(proxies netip.Prefix) bool { return proxies.Contains(addr) })
}

// memoryGuard tunes the garbage collector, so that garbage doesn't multiply the memory that the budget allows. If the
// process grows far beyond that anyway, the guard makes it the kernel's first choice for an OOM kill. The edge restarts
// in a second, and a database doesn't.
type memoryGuard struct {
	allowed   int64    // bytes, including garbage
	scoreFile *os.File // nil if it can't be written
	ownScore  int      // which the process has inherited
	tuneGC    bool     // the user has set neither GOGC nor GOMEMLIMIT

	outgrown bool // only run uses it

	mu        sync.Mutex // guards the fields below
	shedAt    time.Time
	gcLimit   int64
	gcPercent int
}

// newMemoryGuard must be called while the process is dumpable. After that, its files in /proc belong to root.
func newMemoryGuard(machineMemory int64) *memoryGuard {
	file, _ := os.OpenFile("/proc/self/oom_score_adj", os.O_WRONLY, 0)
	return &memoryGuard{
		allowed:   max(minAllowed, machineMemory/allowedDivisor),
		scoreFile: file,
		ownScore:  priority.Score(os.Getpid()),
		tuneGC:    os.Getenv("GOGC") == "" && os.Getenv("GOMEMLIMIT") == "",
	}
}

// run measures until ctx is done.
func (g *memoryGuard) run(ctx context.Context) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	g.adjust(0)
	for signal.Pause(ctx, memoryInterval) {
		metrics.Read(samples)
		g.adjust(int64(samples[0].Value.Uint64() + samples[1].Value.Uint64()))
	}
}

// noteFlood makes the collector work harder at once, because a flood can fill the heap before the next measurement.
func (g *memoryGuard) noteFlood() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.shedAt = time.Now()
	g.setGC(floodGCPercent, max(g.allowed, g.gcLimit))
}

// limitGarbage sets the memory limit at least a quarter above what is needed. Otherwise, the collector could run
// nonstop, because connections between tasks are not in the budget. limitGarbage does nothing during a flood. The
// measurement then includes much new garbage, which a higher limit would only increase.
func (g *memoryGuard) limitGarbage(needed int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.shedAt) > floodCooldown {
		g.setGC(gcPercent, max(g.allowed, needed+needed/4))
	}
}

// setGC avoids needless calls, because they stop the world. g.mu must be held.
func (g *memoryGuard) setGC(percent int, limit int64) {
	unchanged := percent == g.gcPercent && limit == g.gcLimit
	if !g.tuneGC || unchanged {
		return
	}
	g.gcPercent = percent
	g.gcLimit = limit
	debug.SetGCPercent(percent)
	debug.SetMemoryLimit(limit)
}

// adjust updates the collector's settings and the OOM score. needed is the bytes in use, without garbage.
func (g *memoryGuard) adjust(needed int64) {
	g.limitGarbage(needed)
	outgrown := needed > g.allowed+g.allowed/2
	if outgrown == g.outgrown {
		return
	}
	g.outgrown = outgrown
	score := g.ownScore // A process needs no privilege to return to its inherited score.
	if outgrown {
		score = priority.Expendable
	}
	_, _ = g.scoreFile.WriteString(strconv.Itoa(score))
}
