package agent

import (
	"context"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"cube/agent/config"
	"cube/agent/gossip"
	"cube/api"
	"cube/internal/lib/background"
	"cube/internal/lib/signal"
	"cube/internal/protocol/address"
	"cube/internal/protocol/identity"
)

const (
	// sourceInterval is how often a server checks whether its provider has given it another external address. A client
	// loses its session when that happens, so it only checks once in each session.
	sourceInterval = time.Minute
	// maxSourceServers limits how many servers are asked at once.
	maxSourceServers = 9
)

func (a *Agent) openAddresses() {
	own := address.Of(a.cfg.Advertise)
	a.addresses = address.Chosen(own)
	if a.detectedAddress {
		_, public := a.cfg.Network.DefaultAddress()
		a.addresses = address.Detected(own, address.Of(public), a.cfg.EarlierAddresses())
	}
}

// announceAddresses tells the cluster about each new external address until ctx is done.
func (a *Agent) announceAddresses(ctx context.Context) error {
	announced := ""
	for {
		changed := a.addresses.Changed.Wait()
		if external := a.addresses.External(); external != announced {
			announced = external
			a.logger.Info("other networks know this machine by another address", "address", external)
			a.pool.Update(func(self *api.Member) { self.ExternalAddress = external })
			if a.client != nil {
				a.client.FingerprintSoon()
			}
		}
		if !signal.Wait(ctx, changed, time.Time{}) {
			return nil
		}
	}
}

// saveAddresses keeps the addresses on disk until ctx is done. It only starts once the machine has joined. If the
// machine had another address before, it first gives that address time to come back.
func (a *Agent) saveAddresses(ctx context.Context) error {
	earlier := a.cfg.EarlierAddresses().Own
	earlierMayReturn := a.detectedAddress && earlier.IsGlobalUnicast()
	if earlierMayReturn && earlier != a.addresses.Record().Own {
		signal.Pause(ctx, config.LateAddressWait)
	}
	awaitJoined(ctx, a.credentials())
	writer := background.NewTask(func() {
		for role, enabled := range map[api.Role]bool{api.RoleServer: a.server != nil, api.RoleClient: a.client != nil} {
			dir, record := filepath.Join(a.cfg.DataDir, string(role)), a.addresses.Record()
			if !enabled || a.cfg.Dev || address.Load(dir) == record {
				continue
			}
			if err := record.Save(dir); err != nil {
				a.logger.Warn("failed to save the machine's address; a restart may choose another", "error", err)
			}
		}
	})
	for ctx.Err() == nil {
		changed := a.addresses.Changed.Wait()
		writer.Run()
		signal.Wait(ctx, changed, time.Time{})
	}
	writer.Flush()
	return nil
}

func awaitJoined(ctx context.Context, c *identity.Credentials) {
	for {
		changed := c.Changed.Wait()
		if c.Joined() || !signal.Wait(ctx, changed, time.Time{}) {
			return
		}
	}
}

// learnAddress finds out where the servers see this machine, until ctx is done.
func (a *Agent) learnAddress(ctx context.Context) error {
	switch {
	case !a.addresses.Learns():
		<-ctx.Done()
	case a.server != nil:
		a.learnAsServer(ctx)
	default:
		a.learnAsClient(ctx)
	}
	return nil
}

func (a *Agent) learnAsClient(ctx context.Context) {
	for ctx.Err() == nil {
		changed, retry := a.client.CurrentChanged(), time.Time{}
		server, connected := upstream{a}.Current()
		if connected && !a.askSource(ctx, []string{server}) {
			retry = time.Now().Add(rejoinInterval)
		}
		signal.Wait(ctx, changed, retry)
	}
}

// learnAsServer asks at the addresses in the Raft configuration and in -join. An address from gossip could lead through
// a hostile node, and this server would then take that node's address for its own. So it only uses gossip as a last
// resort, while it has no peers.
func (a *Agent) learnAsServer(ctx context.Context) {
	newcomer := !a.credentials().Joined()
	awaitJoined(ctx, a.credentials())
	var asked []string
	var due time.Time
	leaderSeen := time.Now()
	for ; ctx.Err() == nil; signal.Pause(ctx, rejoinInterval) {
		servers := a.server.Replica.ServerAddresses()
		_, _, hasLeader := a.server.Replica.LeaderInfo()
		if hasLeader {
			leaderSeen = time.Now()
		} else if time.Since(leaderSeen) > sourceInterval {
			a.addresses.AnnounceSource()
		}
		settled := hasLeader && slices.Equal(servers, asked)
		if settled && time.Now().Before(due) {
			continue
		}
		asked = slices.Clone(servers)
		due = time.Now().Add(sourceInterval)
		// A member avoids the address in -join, because a stranger may have it by now.
		cutOff := !newcomer && !hasLeader && !a.askSource(ctx, servers)
		if newcomer || cutOff {
			for _, ip := range gossip.Resolve(ctx, a.cfg.Join) {
				servers = append(servers, netip.AddrPortFrom(ip, config.DefaultRPCPort).String())
			}
		}
		if a.askSource(ctx, servers) {
			newcomer = false
		} else if len(asked) == 0 {
			a.askSource(ctx, a.pool.DiscoverServers(ctx, a.cfg.Join))
		} else if len(asked) > 1 {
			due = time.Time{} // No other server has answered, so ask again in the next round.
		}
	}
}

// askSource records where the servers see this machine, and reports whether any has answered.
func (a *Agent) askSource(ctx context.Context, servers []string) bool {
	servers = slices.Compact(slices.Sorted(slices.Values(servers)))
	self := a.addresses.Record()
	sources := make([]netip.Addr, min(len(servers), maxSourceServers))
	var all sync.WaitGroup
	for i := range sources {
		host := address.Of(servers[i])
		ownAddress := host == self.Own || host == self.External
		if a.server != nil && ownAddress {
			continue
		}
		all.Go(func() {
			source, err := a.joiner(a.credentials()).Source(ctx, servers[i])
			if err != nil {
				a.logger.Debug("failed to ask a server for this machine's address", "server", servers[i], "error", err)
				return
			}
			sources[i] = address.Of(source)
			if sources[i] == host { // a relay, or this machine
				sources[i] = self.Own
			}
		})
	}
	all.Wait()
	a.addresses.SeenAt(sources)
	return slices.ContainsFunc(sources, netip.Addr.IsValid)
}
