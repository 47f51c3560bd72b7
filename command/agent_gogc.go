//go:build linux

package command

import (
	"os"
	"runtime/debug"

	"cube/agent/config"
)

// tuneGC lets a server's heap grow to three times its live size between garbage collections, unless GOGC is set.
// Collections slow down requests. GOGC=200 cuts p99 write latency by a third, at the cost of an extra 0.4 GiB on a
// server with a million instances (website/docs/performance.md). Clients and -dev agents keep the default to save
// memory.
func tuneGC(cfg config.Config) {
	if cfg.Server.Enabled && !cfg.Dev && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(200)
	}
}
