package agent

import (
	"net/netip"
	"os"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"cube/internal/lib/atomicfile"
	"cube/internal/lib/background"
)

// serversFile contains the gossip addresses of known servers, one per line.
const serversFile = "gossip-servers"

// maxCachedServers limits how many addresses are read from serversFile.
const maxCachedServers = 64

// peerCache persists the addresses of known servers so that a restarted agent can rejoin the cluster even if its -join
// address is down or points to the agent itself. Read and write errors are not fatal.
type peerCache struct {
	path   string
	logger hclog.Logger
	latest atomic.Pointer[[]string]
	writer *background.Task
}

func newPeerCache(path string, logger hclog.Logger) *peerCache {
	a := &peerCache{path: path, logger: logger}
	a.writer = background.NewTask(func() { a.write(*a.latest.Load()) })
	return a
}

// save doesn't wait for a stalled disk, because that would hold up all gossip events.
func (a *peerCache) save(servers []string) {
	a.latest.Store(&servers)
	a.writer.Run()
}

func (a *peerCache) write(servers []string) {
	if err := atomicfile.Write(a.path, []byte(strings.Join(servers, "\n")+"\n")); err != nil {
		a.logger.Warn(
			"failed to save known server addresses; only the -join addresses will be used after a restart",
			"error", err)
	}
}

func (a *peerCache) load() []string {
	b, err := os.ReadFile(a.path)
	if err != nil {
		return nil
	}
	var servers []string
	for line := range strings.Lines(string(b)) {
		addr := strings.TrimSpace(line)
		if _, err := netip.ParseAddrPort(addr); err == nil && len(servers) < maxCachedServers {
			servers = append(servers, addr)
		}
	}
	return servers
}
