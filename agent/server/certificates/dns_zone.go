package certificates

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"cube/fsm"
)

// dnsZone is a zone with the host names of its authoritative servers.
type dnsZone struct {
	name      string // with a trailing dot
	servers   []string
	resolvers []string
}

// findZone returns the zone that contains name.
func findZone(ctx context.Context, resolvers []string, name string) (*dnsZone, error) {
	z := &dnsZone{resolvers: resolvers}
	if len(resolvers) == 0 {
		system, err := dns.ClientConfigFromFile("/etc/resolv.conf")
		if err != nil {
			return nil, err
		}
		for _, server := range system.Servers {
			resolvers = append(resolvers, net.JoinHostPort(server, system.Port))
		}
	}
	for _, start := range dns.Split(name) {
		z.name = name[start:] + "."
		reply, err := query(ctx, resolvers, z.name, dns.TypeNS)
		if err != nil {
			return nil, fmt.Errorf("failed to look up its zone: %w", err)
		}
		for _, answer := range reply.Answer {
			// After a CNAME, the answer describes another name. The standard library wouldn't show that.
			if ns, ok := answer.(*dns.NS); ok && strings.EqualFold(ns.Hdr.Name, z.name) {
				z.servers = append(z.servers, strings.TrimSuffix(ns.Ns, "."))
			}
		}
		if len(z.servers) > 0 {
			return z, nil
		}
	}
	return nil, errors.New("the domain has no name servers")
}

// check returns a server that answers without the record, if any, and whether some server has the record. It asks the
// zone's own servers, because a resolver would cache that the record is missing.
func (z *dnsZone) check(ctx context.Context, record fsm.DNSRecord) (behind string, seen bool) {
	for _, server := range z.servers[:min(len(z.servers), maxAddresses)] {
		addresses, _ := resolve(ctx, z.resolvers, server) // without addresses, the query fails
		var targets []string
		for _, address := range addresses[:min(len(addresses), 2)] {
			targets = append(targets, netip.AddrPortFrom(address, 53).String())
		}
		reply, err := query(ctx, targets, record.Name+".", dns.TypeTXT)
		if err != nil {
			continue
		}
		if !slices.ContainsFunc(reply.Answer, func(answer dns.RR) bool {
			txt, ok := answer.(*dns.TXT)
			return ok && slices.Contains(txt.Txt, record.Value)
		}) {
			return server, seen
		}
		seen = true
	}
	return "", seen
}

// query returns the first reply that says whether the name exists.
func query(ctx context.Context, servers []string, name string, kind uint16) (reply *dns.Msg, err error) {
	question := new(dns.Msg).SetQuestion(name, kind)
	err = errors.New("no DNS server is configured")
	for _, server := range servers {
		if reply, err = exchange(ctx, &dns.Client{}, question, server); err == nil && reply.Truncated {
			reply, err = exchange(ctx, &dns.Client{Net: "tcp"}, question, server)
		}
		if err != nil {
			continue
		}
		if reply.Rcode == dns.RcodeSuccess || reply.Rcode == dns.RcodeNameError {
			return reply, nil
		}
		err = fmt.Errorf("%s answered %s", server, dns.RcodeToString[reply.Rcode])
	}
	return nil, err
}
