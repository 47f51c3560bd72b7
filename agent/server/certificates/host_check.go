package certificates

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"cube/api"
)

const (
	lookupTimeout = 10 * time.Second
	maxAddresses  = 8
)

// checkHost postpones the order unless the host points to one of the cluster's edges, because failed validations count
// toward the CA's rate limits. Renewals skip the check, so that a failed check can never cause a certificate to expire.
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

const (
	probeTime        = 3 * time.Second
	maxProbeResponse = 16 << 10
)

type probeTarget struct {
	address netip.AddrPort
	tls     bool
}

// probeTargets returns the standard ports and the edges' ports at each address. It excludes link-local addresses, where
// cloud providers run their metadata services, and loopback addresses unless the edge itself has a loopback address.
func probeTargets(addresses []netip.Addr, edges []*api.Node) (targets []probeTarget) {
	add := func(address netip.Addr, port int, tls bool) {
		if t := (probeTarget{netip.AddrPortFrom(address, uint16(port)), tls}); !slices.Contains(targets, t) {
			targets = append(targets, t)
		}
	}
	for _, address := range addresses {
		for _, n := range edges {
			if address.IsGlobalUnicast() || address.IsLoopback() && addressOf(n).IsLoopback() {
				add(address, 443, true)
				add(address, 80, false)
				add(address, n.Edge.HTTPSPort, true)
				add(address, n.Edge.HTTPPort, false)
			}
		}
	}
	return targets
}

// probe returns the best challenge type for which at least one target serves c, or "" if there is none.
//
// The addresses come from DNS records that an attacker may control. To prevent scans of the servers' network, the
// request is fixed, redirects are not followed, and all failures look the same and take the same time.
func probe(ctx context.Context, targets []probeTarget, c *api.Challenge) string {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	var overTLS, overHTTP atomic.Bool
	var probes sync.WaitGroup
	for _, t := range targets {
		probes.Go(func() {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", t.address.String())
			if err != nil {
				return
			}
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { conn.Close() })()
			if t.tls && answersTLS(conn, c) {
				overTLS.Store(true)
				cancel()
			} else if !t.tls && answersHTTP(conn, c) {
				overHTTP.Store(true)
			}
		})
	}
	<-ctx.Done()
	probes.Wait()
	switch {
	case overTLS.Load():
		return acme.ChallengeTypeTLSALPN01
	case overHTTP.Load():
		return acme.ChallengeTypeHTTP01
	}
	return ""
}

func answersTLS(conn net.Conn, c *api.Challenge) bool {
	// The certificate is self-signed. Only the digest that it contains is checked (RFC 8737, section 3).
	client := tls.Client(conn,
		&tls.Config{ServerName: c.Host, NextProtos: []string{"acme-tls/1"}, InsecureSkipVerify: true})
	digest := sha256.Sum256([]byte(c.KeyAuthorization))
	return client.Handshake() == nil && bytes.Contains(client.ConnectionState().PeerCertificates[0].Raw, digest[:])
}

func answersHTTP(conn net.Conn, c *api.Challenge) bool {
	fmt.Fprintf(conn, "GET /.well-known/acme-challenge/%s HTTP/1.1\r\nHost: %s\r\nUser-Agent: cube\r\n"+
		"Connection: close\r\n\r\n", c.Token, c.Host)
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxProbeResponse)), nil)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return err == nil && string(bytes.TrimSpace(body)) == c.KeyAuthorization
}
