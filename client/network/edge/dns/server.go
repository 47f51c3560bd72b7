// Package dns is the DNS server for a node's containers. It resolves service names, and forwards all other queries to
// the node's own name servers.
package dns

import (
	"context"
	"net"
	"net/netip"
	"strings"

	"github.com/miekg/dns"
	"golang.org/x/sync/errgroup"

	"cube/api"
	"cube/client/driver"
	"cube/client/network/edge/table"
	"cube/client/network/edge/vip"
	"cube/internal/model"
)

// maxUDPSize is small enough to avoid fragmentation on almost all networks (DNS Flag Day 2020).
const maxUDPSize = 1232

// Config configures a Server.
type Config struct {
	Table      *table.Table
	Network    api.Network
	IPv6       func() bool    // reports whether services are reachable over IPv6
	ResolvConf string         // replaces the node's own resolver settings
	Lookups    LookupObserver // optional
	// Caller returns the instance that has an address. It is optional.
	Caller func(netip.Addr) (api.SlotName, bool)
	// Hides reports whether a service doesn't exist for a container. It is optional.
	Hides func(netip.Addr, *model.Service) bool
	// JobMember returns the container that has an address on a job network, or nil. It is optional.
	JobMember func(netip.Addr) *driver.Member
}

// Server answers DNS queries. It performs no access control.
type Server struct {
	config    Config
	limits    limits
	upstreams *upstreams
}

// New returns a server with an empty cache.
func New(c Config) *Server {
	return &Server{config: c, upstreams: newUpstreams(resolverFilesAt(c.ResolvConf), c.Network.Prefix().Contains)}
}

// Serve answers queries until ctx is done or a socket fails. It then finishes the queries that it has already read, and
// closes both sockets. udp must be a *net.UDPConn.
func (s *Server) Serve(ctx context.Context, udp net.PacketConn, tcp net.Listener) error {
	group, ctx := errgroup.WithContext(ctx)
	tcpServer := &dns.Server{Listener: deadlineListener{tcp}, Handler: s,
		DecorateReader: newQueryReader}
	for _, server := range []*dns.Server{newUDPServer(udp, s.ServeDNS, maxUDPQueries), tcpServer} {
		server.NotifyStartedFunc = func() { // Calling Shutdown before this point would have no effect.
			group.Go(func() error {
				<-ctx.Done()
				return server.Shutdown()
			})
		}
		group.Go(server.ActivateAndServe)
	}
	return group.Wait()
}

// ServeDNS answers one query. It implements dns.Handler.
func (s *Server) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	client := w.RemoteAddr().(interface{ AddrPort() netip.AddrPort }).AddrPort().Addr().Unmap()
	reply := new(dns.Msg).SetReply(query)
	reply.RecursionAvailable = true
	reply.Rcode = s.searchedAnswer(client, query, reply)
	size := dns.MinMsgSize
	if edns := query.IsEdns0(); edns != nil {
		size = min(int(edns.UDPSize()), maxUDPSize)
		reply.SetEdns0(maxUDPSize, edns.Do())
	}
	if _, tcp := w.RemoteAddr().(*net.TCPAddr); tcp {
		size = dns.MaxMsgSize
	}
	reply.Truncate(size)
	_ = w.WriteMsg(reply) // If the write fails, the client retries.
}

// answer adds records to reply and returns the response code.
func (s *Server) answer(client netip.Addr, query, reply *dns.Msg) int {
	if len(query.Question) != 1 {
		return dns.RcodeFormatError
	}
	q := query.Question[0]
	name := strings.ToLower(q.Name)
	edns := query.IsEdns0()
	asksForAddress := q.Qtype == dns.TypeA || q.Qtype == dns.TypeAAAA
	switch {
	case edns != nil && edns.Version() != 0:
		return dns.RcodeBadVers
	case query.Opcode != dns.OpcodeQuery:
		return dns.RcodeNotImplemented
	case q.Qclass != dns.ClassINET, q.Qtype == dns.TypeAXFR, q.Qtype == dns.TypeIXFR:
		return dns.RcodeRefused
	case name == zone || strings.HasSuffix(name, "."+zone):
		return authoritative(reply, zone, s.answerInZone(client, name, reply))
	case dns.CountLabel(name) == 1 && asksForAddress:
		// Resolvers try the bare name after the search list, so it is no service. It may be a machine on the LAN. Many
		// name servers refuse single words, which must not make a misspelled service look like a temporary failure.
		if s.forward(client, query, reply) == dns.RcodeSuccess {
			return dns.RcodeSuccess
		}
		return dns.RcodeNameError
	}
	if addr := vip.IPv4(parseReverseName(name)); s.config.Network.Prefix().Contains(addr) {
		return authoritative(reply, name, s.answerReverse(client, addr, reply))
	}
	return s.forward(client, query, reply)
}
