//go:build linux

package command

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"sync"

	"cube/agent/config"
	"cube/internal/lib/heaptrim"
	"cube/internal/lib/sysmem"
)

// tuneGC lets a server's heap grow to three times its live size between garbage collections, unless GOGC is set.
// Collections slow down requests. GOGC=200 cuts p99 write latency by a third, at the cost of an extra 0.4 GiB on a
// server with a million instances (website/docs/internals/performance.md). Clients, -dev agents and small machines keep
// the default to save memory. It also turns off heap sampling unless debugging is enabled.
func tuneGC(cfg config.Config) {
	largeServer := cfg.Server.Enabled && !cfg.Dev && sysmem.Limit() > 2<<30
	if largeServer && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(200)
	}
	if !cfg.Debug { // Nobody can fetch the heap profile, and its table never shrinks.
		runtime.MemProfileRate = 0
	}
}

// trimHeap gives back unused memory until stop is called.
func trimHeap(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { heaptrim.Run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}
