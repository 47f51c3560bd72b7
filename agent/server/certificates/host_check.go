package certificates

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"

	"cube/api"
)

const (
	lookupTimeout = 10 * time.Second
	maxAddresses  = 8
)

// checkHost postpones the order unless the host points to one of the cluster's edges, because failed validations count
// toward the CA's rate limits. Renewals skip the check, so that it can never cause a certificate to expire.
func (a *attempt) checkHost(ctx context.Context) error {
	if a.loop.Authority.SkipHostCheck || valid(&a.row, a.now()) {
		return nil
	}
	addresses, err := resolve(ctx, a.loop.Authority.Resolvers, a.row.Host)
	if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
		return a.checkLater(api.NewReason(api.ReasonHostUnknown))
	} else if err != nil {
		return a.checkLater(api.NewReason(api.ReasonLookupFailed))
	}
	edges := allowedEdges(a.loop.Machine.Snapshot())
	if slices.ContainsFunc(edges, func(n *api.Node) bool { return slices.Contains(addresses, addressOf(n)) }) {
		return nil
	}
	// An edge behind NAT or a load balancer doesn't know its public address. Give the edges a test challenge, and check
	// whether the host serves it.
	if a.row.Progress.Challenge == nil {
		if err := a.publish(ctx, rand.Text(), rand.Text()); err != nil {
			return err
		}
	}
	addresses = addresses[:min(len(addresses), maxAddresses)]
	method := probe(ctx, probeTargets(addresses, edges), a.row.Progress.Challenge)
	if method == "" {
		return a.checkLater(api.NewReason(api.ReasonHostElsewhere, addresses[0]))
	}
	if a.row.Progress.Failures == 0 { // otherwise, rely on the CA's validation result
		a.row.Method = method
	}
	return nil
}

// checkLater schedules another host check. Checks are frequent at first, when the user is probably creating the DNS
// record.
func (a *attempt) checkLater(why api.Reason) error {
	now := a.now()
	return &postponed{why, now.Add(min(max(now.Sub(a.row.Progress.Since)/10, 5*time.Second), 5*time.Minute))}
}

func addressOf(n *api.Node) netip.Addr {
	address, _ := netip.ParseAddr(n.Address) // the zero value matches nothing
	return address
}

// resolve queries each DNS server in turn until one returns an address. Without servers, it uses the system's resolver.
func resolve(ctx context.Context, servers []string, host string) (addresses []netip.Addr, err error) {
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
