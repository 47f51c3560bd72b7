package certificates

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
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
	probeTime        = 3 * time.Second
	maxProbeResponse = 16 << 10
)

type probeTarget struct {
	address netip.AddrPort
	tls     bool
}

// probeTargets returns the standard ports and the edges' ports at each address. It excludes link-local addresses, where
// cloud providers run their metadata services, and loopback addresses unless the edge itself has one.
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
	// The certificate is self-signed. What matters is that it contains the digest (RFC 8737, section 3).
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
