//go:build integration

package dns

import (
	"fmt"
	"net"
	"os"
	"testing"

	"github.com/miekg/dns"

	"cube/internal/test/netnstest"
	"cube/internal/test/waittest"
)

// upstream starts a name server that resolves every name to its own address. It has 100 records for big.example.
func upstream(t *testing.T, ip string) (stop func()) {
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply, q := new(dns.Msg).SetReply(query), query.Question[0]
		for len(reply.Answer) == 0 || (q.Name == "big.example." && len(reply.Answer) < 100) {
			reply.Answer = append(reply.Answer, &dns.A{Hdr: header(q, 3600), A: net.ParseIP(ip)})
		}
		if w.LocalAddr().Network() == "udp" {
			reply.Truncate(int(query.IsEdns0().UDPSize()))
		}
		w.WriteMsg(reply)
	})
	udp, tcp := listen(t, net.JoinHostPort(ip, "53"))
	go dns.ActivateAndServe(nil, udp, handler)
	go dns.ActivateAndServe(tcp, nil, handler)
	return func() { udp.Close() }
}

// await retries failed queries, as resolvers do, because a query can exceed queryTimeout on a stalled machine.
func await(t *testing.T, name, want string) {
	t.Helper()
	waittest.Eventually(t, name+" gives "+want, netnstest.Patience, func() error {
		if got := describe(query(t, "udp", name, dns.TypeA)); got != want {
			return fmt.Errorf("got %s", got)
		}
		return nil
	})
}

func TestForwarding(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	netnstest.Sh(t, "ip address add 10.82.0.1/32 dev lo")
	upstream(t, "10.82.0.1") // simulates this server, which must not forward to itself
	stop := upstream(t, "127.0.0.53")
	s := serve(t, "nameserver 10.82.0.1\nnameserver 127.0.0.53")
	await(t, "nas.", "NOERROR 127.0.0.53")
	for i := range 5000 {
		await(t, fmt.Sprint(i, ".example."), "NOERROR 127.0.0.53")
	}
	waittest.Eventually(t, "a large answer is truncated over UDP and complete over TCP", netnstest.Patience, func() error {
		udp, tcp := query(t, "udp", "big.example.", dns.TypeA), query(t, "tcp", "big.example.", dns.TypeA)
		if !udp.Truncated || len(tcp.Answer) != 100 {
			return fmt.Errorf("got %s\nand %s", udp, tcp)
		}
		return nil
	})

	stop()
	await(t, "4999.EXAMPLE.", "NOERROR 127.0.0.53")
	await(t, "0.example.", "SERVFAIL") // The cache is bounded.

	listen(t, "127.0.0.54:53") // never answers
	upstream(t, "127.0.0.55")
	check(t, os.WriteFile(s.config.ResolvConf, []byte("nameserver 127.0.0.54\nnameserver 127.0.0.55"), 0o600))
	await(t, "4999.example.", "NOERROR 127.0.0.55")
}

func TestSilentUpstream(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	listen(t, "127.0.0.53:53")
	serve(t, "nameserver 127.0.0.53")
	await(t, "example.com.", "SERVFAIL")
	await(t, "db.cube.internal.", "NOERROR 10.83.0.3")
}
