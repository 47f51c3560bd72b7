package dns

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"cube/api"
	"cube/client/network/edge/table"
	"cube/client/network/edge/vip"
	"cube/internal/model"
)

const (
	zone = api.Zone + "."

	// TTLs, in seconds.
	addressTTL  = 60 // service addresses are stable
	srvTTL      = 5  // the list of instances can change
	negativeTTL = 1  // the job may be submitted at any moment

	// queryTimeout is shorter than the default resolver timeout of 5 seconds.
	queryTimeout = 4 * time.Second
)

// authoritative completes a reply for a name in this server's zone. Resolvers only cache an empty reply if it has an
// SOA record.
func authoritative(reply *dns.Msg, apex string, rcode int) int {
	reply.Authoritative = rcode != dns.RcodeServerFailure
	if reply.Authoritative && len(reply.Answer) == 0 {
		reply.Ns = []dns.RR{soa(apex)}
	}
	return rcode
}

func soa(apex string) dns.RR {
	return &dns.SOA{Hdr: header(dns.Question{Name: apex, Qtype: dns.TypeSOA}, negativeTTL), Ns: "ns." + zone,
		Mbox: "hostmaster." + zone, Serial: 1, Refresh: 3600, Retry: 600, Expire: 86400, Minttl: negativeTTL}
}

func header(q dns.Question, ttl uint32) dns.RR_Header {
	return dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: dns.ClassINET, Ttl: ttl}
}

func (s *Server) answerInZone(client netip.Addr, name string, reply *dns.Msg) int {
	q := reply.Question[0]
	if name == zone {
		if q.Qtype == dns.TypeSOA {
			reply.Answer = []dns.RR{soa(zone)}
		}
		return dns.RcodeSuccess
	}
	name = strings.TrimSuffix(name, "."+zone)
	var port, protocol string
	if strings.HasPrefix(name, "_") {
		port, name, _ = strings.Cut(name, ".")
		protocol, name, _ = strings.Cut(name, ".")
	}
	service, err := s.lookup(client, name)
	switch {
	case errors.Is(err, table.ErrNotFound):
		return dns.RcodeNameError
	case err != nil:
		return dns.RcodeServerFailure
	case s.config.Hides != nil && s.config.Hides(client, service.Spec()):
		return dns.RcodeNameError
	case port != "":
		return answerSRV(service.Spec(), s.namespaceOf(client), port[1:], protocol, reply)
	case !service.Spec().Address.IsValid():
		return dns.RcodeNameError
	case q.Qtype == dns.TypeA, q.Qtype == dns.TypeAAAA && s.config.IPv6():
		return answerAddress(service.Spec().Address, reply)
	}
	return dns.RcodeSuccess
}

func (s *Server) lookup(client netip.Addr, name string) (*table.Service, error) {
	name = withTaskLabel(name)
	if !wellFormed(name) {
		return nil, table.ErrNotFound
	}
	ctx, cancel := context.WithTimeout(context.Background(), queryTimeout)
	defer cancel()
	return s.config.Table.LookupFor(ctx, client, api.ResolveServiceName(s.namespaceOf(client), name))
}

// withTaskLabel lets a name of the form TASK.JOB[.NAMESPACE.ns] spell its task as a Compose file does, such as my_db.
func withTaskLabel(name string) string {
	if _, short := api.SplitServiceName("", name); strings.Count(short, ".") != 1 {
		return name
	}
	task, rest, _ := strings.Cut(name, ".")
	return api.HostLabel(task) + "." + rest
}

// namespaceOf returns the client's namespace. The node's own programs get the default namespace.
func (s *Server) namespaceOf(client netip.Addr) string {
	if s.config.Caller == nil {
		return api.DefaultNamespace
	}
	caller, _ := s.config.Caller(client)
	return api.NamespaceOf(caller.Job)
}

// wellFormed reports whether name has the form [[SLOT.]TASK.]JOB[.NAMESPACE.ns]. The check avoids a server lookup for
// most names that resolvers build from the search list, such as www.example.com.cube.internal.
func wellFormed(name string) bool {
	labels := strings.Split(name, ".")
	if slices.ContainsFunc(labels, func(label string) bool { return api.CheckName(label) != nil }) {
		return false
	}
	n := len(labels)
	if labels[n-1] == "ns" {
		n -= 2
	}
	if n == 3 {
		return strings.Trim(labels[0], "0123456789") == "" // The slot is a number.
	}
	return n == 1 || n == 2
}

func answerAddress(addr netip.Addr, reply *dns.Msg) int {
	if q := reply.Question[0]; q.Qtype == dns.TypeA {
		reply.Answer = []dns.RR{&dns.A{Hdr: header(q, addressTTL), A: addr.AsSlice()}}
	} else {
		reply.Answer = []dns.RR{&dns.AAAA{Hdr: header(q, addressTTL), AAAA: vip.IPv6(addr).AsSlice()}}
	}
	return dns.RcodeSuccess
}

// answerSRV lists the slots that have a healthy instance. The host names are those that work in the caller's namespace.
func answerSRV(service *model.Service, namespace, label, protocol string, reply *dns.Msg) int {
	i := slices.IndexFunc(service.Ports, func(p api.ServicePort) bool {
		portProtocol := "_tcp"
		if p.UDP {
			portProtocol = "_udp"
		}
		return strings.EqualFold(p.Label, label) && protocol == portProtocol
	})
	if i < 0 || service.Ports[i].At == 0 {
		return dns.RcodeNameError
	}
	// A label with a slash refers to a port that exists only in older versions of the job.
	if strings.Contains(label, "/") {
		return dns.RcodeNameError
	}
	q := reply.Question[0]
	if q.Qtype != dns.TypeSRV {
		return dns.RcodeSuccess
	}
	var slots []uint32
	for _, e := range service.Endpoints {
		if e.State < model.EndpointUnhealthy && !e.Unnamed {
			slots = append(slots, e.Slot)
		}
	}
	slices.Sort(slots)
	for _, slot := range slices.Compact(slots) { // A slot can have two instances during an update.
		host := api.ServiceHost(namespace, api.ServiceName(service.Job, service.Task))
		reply.Answer = append(reply.Answer, &dns.SRV{Hdr: header(q, srvTTL), Weight: 1, Port: service.Ports[i].At,
			Target: fmt.Sprintf("%d.%s.", slot, host)})
	}
	return dns.RcodeSuccess
}

func (s *Server) answerReverse(client, addr netip.Addr, reply *dns.Msg) int {
	if !s.config.Network.Services().Contains(addr) {
		return dns.RcodeNameError
	}
	ctx, cancel := context.WithTimeout(context.Background(), queryTimeout)
	defer cancel()
	service, err := s.config.Table.LookupFor(ctx, client, s.config.Table.Name(addr))
	if errors.Is(err, table.ErrNotFound) {
		return dns.RcodeNameError
	}
	if err != nil {
		return dns.RcodeServerFailure
	}
	if q := reply.Question[0]; q.Qtype == dns.TypePTR {
		host := api.ServiceHost(s.namespaceOf(client), service.Spec().FullName())
		reply.Answer = []dns.RR{&dns.PTR{Hdr: header(q, addressTTL), Ptr: host + "."}}
	}
	return dns.RcodeSuccess
}

// parseReverseName returns the address that a name in in-addr.arpa or ip6.arpa represents, or the zero value.
func parseReverseName(name string) (addr netip.Addr) {
	reverse := func(name, separator string) string {
		labels := strings.Split(name, ".")
		slices.Reverse(labels)
		return strings.Join(labels, separator)
	}
	if octets, ok := strings.CutSuffix(name, ".in-addr.arpa."); ok {
		addr, _ = netip.ParseAddr(reverse(octets, "."))
	} else if nibbles, ok := strings.CutSuffix(name, ".ip6.arpa."); ok {
		if raw, err := hex.DecodeString(reverse(nibbles, "")); err == nil && len(raw) == 16 {
			addr = netip.AddrFrom16([16]byte(raw))
		}
	}
	return addr
}
