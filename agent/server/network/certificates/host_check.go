package certificates

import (
	"bufio"
	"bytes"
	"cmp"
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
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"cube/agent/server/network/dnszone"
	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

const maxAddresses = 8

// checkHost postpones the order unless the host points to one of the cluster's edges, because failed validations count
// toward the CA's rate limits. Renewals skip the check, so that a failed check can never cause a certificate to expire.
func (a *attempt) checkHost(ctx context.Context) error {
	if a.dns != nil || a.loop.Authority.SkipHostCheck {
		return nil
	}
	if hasValidCertificate(&a.row, a.now()) {
		return nil
	}
	addresses, err := dnszone.Resolve(ctx, a.loop.Authority.Resolvers, a.row.Host)
	if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
		return a.checkLater(reason.HostUnknown.New())
	} else if err != nil {
		return a.checkLater(reason.LookupFailed.New())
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
	method, why := probe(ctx, probeTargets(addresses, edges), a.row.Progress.Challenge)
	if method == "" {
		return a.checkLater(cmp.Or(why, reason.HostElsewhere.New(addresses[0])))
	}
	if a.row.Progress.Failures == 0 { // otherwise, rely on the CA's validation result
		a.row.Method = method
	}
	return nil
}

// checkLater postpones the order. Checks are frequent at first, when the user is probably fixing the problem.
func (a *attempt) checkLater(why api.Reason) error {
	now := a.now()
	delay := max(now.Sub(a.row.Progress.Since)/10, 5*time.Second)
	return &postponed{why, now.Add(min(delay, 5*time.Minute))}
}

func addressOf(n *api.Node) netip.Addr {
	address, _ := netip.ParseAddr(n.Address) // the zero value matches nothing
	return address
}

const (
	probeTime        = 3 * time.Second
	maxProbeResponse = 16 << 10
	challengePath    = "/.well-known/acme-challenge/"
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
			bothLoopback := address.IsLoopback() && addressOf(n).IsLoopback()
			if address.IsGlobalUnicast() || bothLoopback {
				add(address, 443, true)
				add(address, 80, false)
				add(address, n.Edge.HTTPSPort, true)
				add(address, n.Edge.HTTPPort, false)
			}
		}
	}
	return targets
}

// probe returns the best challenge type for which at least one target serves c. If there is none, it may know why.
//
// The addresses come from DNS records that an attacker may control. To prevent scans of the servers' network, the
// request is fixed, redirects never lead beyond the targets, and all failures at private addresses look the same and
// take the same time.
func probe(ctx context.Context, targets []probeTarget, c *model.Challenge) (method string, why api.Reason) {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	var overTLS, overHTTP atomic.Bool
	reasons := make([]api.Reason, len(targets))
	var probes sync.WaitGroup
	for i, t := range targets {
		probes.Go(func() {
			if t.tls {
				if conn, err := t.dial(ctx); err == nil && answersTLS(conn, c) {
					overTLS.Store(true)
					cancel()
				}
				return
			}
			answer := t.fetch(ctx, c)
			if next := t.redirected(answer.location, c); slices.Contains(targets, next) {
				answer = next.fetch(ctx, c)
			}
			if answer.correct {
				overHTTP.Store(true)
			}
			reasons[i] = explainStatus(t.address.Addr(), answer.status)
		})
	}
	<-ctx.Done()
	probes.Wait()
	switch {
	case overTLS.Load():
		return acme.ChallengeTypeTLSALPN01, ""
	case overHTTP.Load():
		return acme.ChallengeTypeHTTP01, ""
	}
	return "", cmp.Or(reasons...)
}

// explainStatus describes a wrong answer, unless the address is private.
func explainStatus(address netip.Addr, status int) api.Reason {
	const invalidOriginCertificate = 526 // Cloudflare's
	switch {
	case status == 0, !address.IsGlobalUnicast(), address.IsPrivate(),
		netip.MustParsePrefix("100.64.0.0/10").Contains(address), // carrier-grade NAT (RFC 6598)
		netip.MustParsePrefix("198.18.0.0/15").Contains(address): // benchmarking (RFC 2544)
		return ""
	case status == invalidOriginCertificate:
		return reason.ProxyRejectsEdge.New(address)
	}
	return reason.HostAnswers.New(address, status)
}

// dial returns a connection that is closed when ctx is done.
func (t probeTarget) dial(ctx context.Context) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", t.address.String())
	if err == nil {
		context.AfterFunc(ctx, func() { conn.Close() })
	}
	return conn, err
}

// redirected returns the target of a redirect to the same URL over HTTPS, or the zero value for any other location.
func (t probeTarget) redirected(location string, c *model.Challenge) probeTarget {
	u, err := url.Parse(location)
	if err != nil || u.Scheme != "https" {
		return probeTarget{}
	}
	if !strings.EqualFold(u.Hostname(), c.Host) || u.Path != challengePath+c.Token {
		return probeTarget{}
	}
	port, _ := strconv.ParseUint(cmp.Or(u.Port(), "443"), 10, 16) // the caller only accepts known ports
	return probeTarget{netip.AddrPortFrom(t.address.Addr(), uint16(port)), true}
}

func answersTLS(conn net.Conn, c *model.Challenge) bool {
	// The certificate is self-signed. Only the digest that it contains is checked (RFC 8737, section 3).
	client := tls.Client(conn,
		&tls.Config{ServerName: c.Host, NextProtos: []string{"acme-tls/1"}, InsecureSkipVerify: true})
	digest := sha256.Sum256([]byte(c.KeyAuthorization))
	return client.Handshake() == nil && bytes.Contains(client.ConnectionState().PeerCertificates[0].Raw, digest[:])
}

type probeAnswer struct {
	status   int // 0 if there was no answer
	location string
	correct  bool
}

// fetch requests an HTTP-01 challenge. Like a CA, it accepts any certificate.
func (t probeTarget) fetch(ctx context.Context, c *model.Challenge) probeAnswer {
	conn, err := t.dial(ctx)
	if err != nil {
		return probeAnswer{}
	}
	if t.tls { // The host may have no valid certificate yet.
		conn = tls.Client(conn, &tls.Config{ServerName: c.Host, InsecureSkipVerify: true})
	}
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: cube\r\nConnection: close\r\n\r\n",
		challengePath+c.Token, c.Host)
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxProbeResponse)), nil)
	if err != nil {
		return probeAnswer{}
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return probeAnswer{status: resp.StatusCode, location: resp.Header.Get("Location")}
	}
	body, err := io.ReadAll(resp.Body)
	correct := err == nil && string(bytes.TrimSpace(body)) == c.KeyAuthorization
	return probeAnswer{status: resp.StatusCode, correct: correct}
}
