//go:build integration

package e2e

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"github.com/miekg/dns"
)

const (
	pebbleHTTPPort, pebbleTLSPort = 18080, 18443
	pebbleResolver                = "127.0.176.53:18053"
	// pebbleLifetime outlasts the test even on a slow machine. Renewals are triggered with pebble.renewNow.
	pebbleLifetime = 15 * time.Minute
)

// pebble is Let's Encrypt's test CA, wrapped in a handler that counts orders and injects faults.
type pebble struct {
	roots     *x509.CertPool
	settings  string // the acme block
	directory string
	next      http.Handler

	renewNow atomic.Bool // suggest renewing new certificates at once
	// fault, if set, sees each request first and reports whether it has answered it.
	fault    atomic.Pointer[func(http.ResponseWriter, *http.Request) bool]
	orders   lockedBuffer // the payloads of all requests for an order that reached Pebble
	received lockedBuffer // the paths and payloads of all requests that reached Pebble
}

// newPebble starts a CA. Like Let's Encrypt, it lets anyone register, unless externalAccount is set.
// The settings go into its acme block.
func newPebble(t *testing.T, externalAccount bool, settings ...string) *pebble {
	t.Setenv("PEBBLE_VA_NOSLEEP", "1")
	t.Setenv("PEBBLE_AUTHZREUSE", "0")
	t.Setenv("PEBBLE_WFE_NONCEREJECT", "0") // retries would look like additional orders
	logger, store := log.New(io.Discard, "", 0), db.NewMemoryStore()
	account := ""
	if externalAccount {
		key := base64.RawURLEncoding.EncodeToString(bytes.Repeat([]byte{0xfb}, 32))
		if err := store.AddExternalAccountKeyByID("cube", key); err != nil {
			t.Fatal(err)
		}
		account = fmt.Sprintf("eab_key_id = \"cube\"\neab_key = %q", key)
	}
	issuer := ca.New(logger, store, "", "ecdsa", 0, 1,
		map[string]ca.Profile{"default": {ValidityPeriod: uint64(pebbleLifetime.Seconds())}})
	validator := va.New(logger, pebbleHTTPPort, pebbleTLSPort, false, pebbleResolver, store)
	front := wfe.New(logger, store, validator, issuer, []string{"pebble.test"}, false, externalAccount, 0, 0)
	p := &pebble{roots: x509.NewCertPool(), next: front.Handler()}
	p.roots.AddCert(issuer.GetRootCert(0).Cert)
	server := httptest.NewTLSServer(p)
	t.Cleanup(server.Close)
	root := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	p.directory = server.URL + "/dir"
	p.settings = fmt.Sprintf(`acme {
  directory = %q
  ca        = %q
  resolvers = [%q]
  %s
}
`, p.directory, root, pebbleResolver, strings.Join(append(settings, account), "\n"))
	return p
}

func (p *pebble) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	if fault := p.fault.Load(); fault != nil && (*fault)(w, r) {
		return
	}
	if strings.Contains(r.URL.Path, "/renewalInfo/") { // Pebble's own window would span the whole lifetime
		start := time.Now().Add(pebbleLifetime)
		if p.renewNow.Load() {
			start = time.Now().Add(-time.Hour)
		}
		suggestRenewal(w, start)
		return
	}
	var signed struct{ Payload string }
	_ = json.Unmarshal(body, &signed) // GET requests have no payload
	payload, _ := base64.RawURLEncoding.DecodeString(signed.Payload)
	fmt.Fprintln(&p.received, r.URL.Path, string(payload))
	if r.URL.Path == "/order-plz" {
		p.orders.Write(payload)
	}
	p.next.ServeHTTP(w, r)
}

// suggestRenewal answers with a window of one minute.
func suggestRenewal(w http.ResponseWriter, start time.Time) {
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"suggestedWindow": {"start": %q, "end": %q}}`, start.Format(time.RFC3339),
		start.Add(time.Minute).Format(time.RFC3339))
}

func (p *pebble) inject(fault func(http.ResponseWriter, *http.Request) bool) { p.fault.Store(&fault) }

func (p *pebble) ordersFor(host string) int { return strings.Count(p.orders.String(), `"`+host+`"`) }

func (p *pebble) requestsTo(path string) int { return strings.Count(p.received.String(), path+" ") }

// pebbleZone is the DNS server for Pebble and Cube's servers.
type pebbleZone struct{ records sync.Map }

func newPebbleZone(t *testing.T) *pebbleZone {
	z := &pebbleZone{}
	for _, protocol := range []string{"udp", "tcp"} {
		started := make(chan error, 2)
		s := &dns.Server{Addr: pebbleResolver, Net: protocol, Handler: z, NotifyStartedFunc: func() { started <- nil }}
		go func() { started <- s.ListenAndServe() }()
		if err := <-started; err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.Shutdown() })
	}
	return z
}

// point sets a host's addresses. Pebble only connects to the first.
func (z *pebbleZone) point(host string, addresses ...string) { z.records.Store(host+".", addresses) }

func (z *pebbleZone) ServeDNS(w dns.ResponseWriter, r *dns.Msg) {
	reply, q := new(dns.Msg).SetReply(r), r.Question[0]
	reply.Authoritative = true
	if addresses, ok := z.records.Load(q.Name); !ok {
		reply.Rcode = dns.RcodeNameError
	} else if q.Qtype == dns.TypeA {
		for _, a := range addresses.([]string) {
			reply.Answer = append(reply.Answer,
				&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(a)})
		}
	}
	w.WriteMsg(reply)
}

// balancePort forwards one port of an address to the targets in turn, like a cloud's load balancer.
func balancePort(t *testing.T, address string, port int, targets ...string) {
	l, err := net.Listen("tcp", net.JoinHostPort(address, fmt.Sprint(port)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for i := 0; ; i++ {
			in, err := l.Accept()
			if err != nil {
				return
			}
			target := net.JoinHostPort(targets[i%len(targets)], fmt.Sprint(port))
			go func() {
				defer in.Close()
				if out, err := net.Dial("tcp", target); err == nil {
					go func() { io.Copy(out, in); out.Close() }()
					io.Copy(in, out)
				}
			}()
		}
	}()
}
