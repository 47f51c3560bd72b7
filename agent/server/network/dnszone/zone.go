package dnszone

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
)

const (
	lookupTimeout  = 10 * time.Second
	maxNameServers = 8
)

// Zone is a zone with the host names of its authoritative servers.
type Zone struct {
	Name      string // with a trailing dot
	servers   []string
	resolvers []string
}

// Find returns the zone that contains name.
func Find(ctx context.Context, resolvers []string, name string) (*Zone, error) {
	z := &Zone{resolvers: resolvers}
	resolvers, err := orSystem(resolvers)
	if err != nil {
		return nil, err
	}
	for _, start := range dns.Split(name) {
		z.Name = name[start:] + "."
		reply, err := query(ctx, resolvers, z.Name, dns.TypeNS)
		if err != nil {
			return nil, fmt.Errorf("failed to look up its zone: %w", err)
		}
		for _, answer := range reply.Answer {
			// After a CNAME, the answer describes another name. The standard library wouldn't show that.
			if ns, ok := answer.(*dns.NS); ok && strings.EqualFold(ns.Hdr.Name, z.Name) {
				z.servers = append(z.servers, strings.TrimSuffix(ns.Ns, "."))
			}
		}
		if len(z.servers) > 0 {
			return z, nil
		}
	}
	return nil, errors.New("the domain has no name servers")
}

// orSystem returns the system's resolvers if none are given.
func orSystem(resolvers []string) ([]string, error) {
	if len(resolvers) > 0 {
		return resolvers, nil
	}
	system, err := dns.ClientConfigFromFile("/etc/resolv.conf")
	if err != nil {
		return nil, err
	}
	for _, server := range system.Servers {
		resolvers = append(resolvers, net.JoinHostPort(server, system.Port))
	}
	return resolvers, nil
}

// Check returns a server that answers without the record, if any, and whether some server has the record. It asks the
// zone's own servers, because a resolver would answer from its cache.
func (z *Zone) Check(ctx context.Context, record Record) (without string, seen bool) {
	replies := make([]*dns.Msg, min(len(z.servers), maxNameServers))
	var all sync.WaitGroup
	for i := range replies {
		all.Go(func() {
			addresses, _ := Resolve(ctx, z.resolvers, z.servers[i]) // without addresses, the query fails
			var targets []string
			for _, address := range addresses[:min(len(addresses), 2)] {
				targets = append(targets, netip.AddrPortFrom(address, 53).String())
			}
			replies[i], _ = query(ctx, targets, record.Name+".", dns.StringToType[record.Type])
		})
	}
	all.Wait()
	for i, reply := range replies {
		if reply == nil {
			continue
		}
		switch {
		case slices.ContainsFunc(answers(reply), func(r Record) bool { return r.Value == record.Value }):
			seen = true
		case without == "":
			without = z.servers[i]
		}
	}
	return without, seen
}

// Lookup returns the records that lead from a host to its addresses. Unlike Resolve, it shows which name has them.
func Lookup(ctx context.Context, resolvers []string, host string) (records []Record, err error) {
	resolvers, err = orSystem(resolvers)
	if err != nil {
		return nil, err
	}
	for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
		reply, err := query(ctx, resolvers, host+".", kind)
		if err != nil {
			return nil, err
		}
		records = append(records, answers(reply)...)
	}
	return records, nil
}

func answers(reply *dns.Msg) (records []Record) {
	for _, answer := range reply.Answer {
		h := answer.Header()
		r := Record{Name: strings.ToLower(strings.TrimSuffix(h.Name, ".")), Type: dns.TypeToString[h.Rrtype],
			TTL: time.Duration(h.Ttl) * time.Second}
		switch answer.(type) {
		case *dns.A, *dns.AAAA, *dns.CNAME, *dns.TXT:
			r.Value = dns.Field(answer, 1)
			records = append(records, r)
		}
	}
	return records
}

// query returns the first reply that says whether the name exists.
func query(ctx context.Context, servers []string, name string, kind uint16) (reply *dns.Msg, err error) {
	question := new(dns.Msg).SetQuestion(name, kind)
	err = errors.New("no DNS server is configured")
	for _, server := range servers {
		reply, err = exchange(ctx, &dns.Client{}, question, server)
		if err == nil && reply.Truncated {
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

// Resolve queries each DNS server in turn until one returns an address. Without servers, it uses the system's resolver.
func Resolve(ctx context.Context, servers []string, host string) (addresses []netip.Addr, err error) {
	for i := range max(1, len(servers)) {
		resolver := &net.Resolver{PreferGo: true}
		if len(servers) > 0 {
			resolver.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, network, servers[i])
			}
		}
		ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
		addresses, err = resolver.LookupNetIP(ctx, "ip", host+".")
		cancel()
		if err == nil {
			break
		}
	}
	for i := range addresses {
		addresses[i] = addresses[i].Unmap()
	}
	return addresses, err
}

// InDomain reports whether host is one of the domains, or a name below one.
func InDomain(host string, domains ...string) bool {
	for _, d := range domains {
		if host == d || strings.HasSuffix(host, "."+d) {
			return true
		}
	}
	return false
}
