package gossip

import (
	"context"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"

	"cube/internal/protocol/address"
)

// maxDiscoveryAnswer limits the size of a discovery response. It is large enough for the server addresses of any
// realistic cluster.
const maxDiscoveryAnswer = 1024

// selfPrefix marks the RPC address of the responding server, if that server also answers at other addresses.
const selfPrefix = "self="

// detourSeparator stands between a server's own address and the one at which the responder has joined it.
const detourSeparator = ">"

// detours returns extra fields for a discovery response. They cover the servers that announce no external address, but
// that this agent has reached at one. Gossip doesn't carry those addresses.
func (p *Pool) detours() (fields []string) {
	for _, m := range p.table.servers(p.cluster()) {
		own := address.Of(m.GossipAddr)
		at := p.paths.reached(own)
		if !at.IsValid() || m.ExternalAddress != "" {
			continue
		}
		if address.IsPublic(own) { // The caller may have no route to the address that this machine uses.
			fields = append(fields, m.RPCAddr)
		} else {
			fields = append(fields, own.String()+detourSeparator+at.String())
		}
	}
	return fields
}

// DiscoverServers asks the agents at the given gossip addresses for the RPC addresses of their servers, and returns the
// first non-empty response. It needs no gossip key, which lets a new machine join through any member. The response is
// not authenticated, so the caller must verify the servers.
func (p *Pool) DiscoverServers(ctx context.Context, addrs []string) []string {
	targets, failed := resolve(ctx, addrs)
	targets = slices.DeleteFunc(targets, func(t string) bool { return t == p.addr })
	type answer struct {
		servers []string
		failure joinError
	}
	answers := make(chan answer, len(targets))
	for _, target := range targets {
		p.joins.Go(func() {
			servers, err := p.askForServers(target)
			answers <- answer{servers, joinError{target, err}}
		})
	}
	for range targets {
		select {
		case a := <-answers:
			if len(a.servers) > 0 {
				return a.servers
			}
			if a.failure.err != nil {
				failed = append(failed, a.failure)
			}
		case <-ctx.Done():
			return nil
		}
	}
	// Once the agent has a key, stayJoined reports these errors.
	if len(p.keys()) == 0 {
		p.warnRetrying(&p.discoveryWarnings, failed)
	}
	return nil
}

func (p *Pool) askForServers(target string) ([]string, error) {
	conn, err := p.transport.dial(memberlist.Address{Addr: target}, streamTimeout)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	servers, err := readDiscovery(conn)
	if len(servers) > 0 {
		self, marked := strings.CutPrefix(servers[0], selfPrefix)
		own, at := address.Of(self), address.Of(target)
		isDetour := at != own && at.IsGlobalUnicast()
		if marked && isDetour {
			p.paths.noteReached(own, at)
			servers[0] = address.WithHost(self, at.String()) // This address has just worked.
		}
	}
	for _, field := range servers {
		first, second, _ := strings.Cut(field, detourSeparator)
		own, at := address.Of(first), address.Of(second)
		// Only an agent without a key accepts a detour from another agent. A member asks the servers themselves.
		if address.CanBeExternal(own, at) && len(p.keys()) == 0 {
			p.paths.noteReached(own, at)
		}
	}
	notAddress := func(field string) bool {
		_, err := netip.ParseAddrPort(field)
		return err != nil
	}
	return slices.DeleteFunc(servers, notAddress), err
}

func readDiscovery(conn net.Conn) (fields []string, err error) {
	if err := conn.SetDeadline(time.Now().Add(streamTimeout)); err != nil {
		return nil, err
	}
	if _, err := conn.Write([]byte{streamDiscovery}); err != nil {
		return nil, err
	}
	answer, err := io.ReadAll(io.LimitReader(conn, maxDiscoveryAnswer))
	return strings.Fields(string(answer)), err
}

// ServersKnownTo is like Pool.DiscoverServers, for a machine that must not take part in gossip.
func ServersKnownTo(ctx context.Context, dial func(context.Context, string) (net.Conn, error),
	addr string) (servers []string) {
	targets, _ := resolve(ctx, []string{addr})
	for _, target := range targets {
		conn, err := dial(ctx, target)
		if err != nil {
			continue
		}
		stop := context.AfterFunc(ctx, func() { conn.Close() })
		fields, _ := readDiscovery(conn) // Part of an answer is better than none.
		stop()
		conn.Close()
		for _, field := range fields {
			if server, err := netip.ParseAddrPort(strings.TrimPrefix(field, selfPrefix)); err == nil {
				servers = append(servers, server.String())
			}
		}
	}
	return servers
}

func answerDiscovery(w io.Writer, servers []string) {
	_, _ = io.WriteString(w, strings.Join(servers, " ")+"\n") // the peer retries if this fails
}
