//go:build integration

package e2e

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"cube/internal/test/waittest"
)

const (
	edgeName     = "edges.shop.test"
	edgeSecret   = "dGhlIGtleSB0aGF0IG1heSBjaGFuZ2UgdGhlIHpvbmU="
	rightEdgeKey = "hmac-sha256:cube:" + edgeSecret
)

// dnsSite is a cluster whose machines are servers and edges. Its router serves shop.test with BIND.
type dnsSite struct {
	*site
	key      string // the path of the file
	settings string
}

func newDNSSite(t *testing.T, key, names, records string) *dnsSite {
	s := &dnsSite{site: &site{fleet: &fleet{t: t}, router: newRouter(t)}, key: write(t, "key", key)}
	zone := write(t, "zone", "$TTL 60\n@ SOA ns admin 1 60 60 60 1\n@ NS ns\nns A "+routerIP+"\n"+records+"\n")
	log := s.router.daemon(t, bindProgram(), "-g", "-n1", "-c", write(t, "named.conf", fmt.Sprintf(`
key "cube" { algorithm hmac-sha256; secret %q; };
options { directory %q; pid-file none; session-keyfile none; recursion no; notify no; dnssec-validation no; };
controls {};
zone "shop.test" { type primary; file "zone"; update-policy { grant cube zonesub ANY; }; };
`, edgeSecret, filepath.Dir(zone))))
	awaitText(t, "BIND's log", "all zones loaded", log.String)
	s.settings = fmt.Sprintf(`acme {
  enabled   = false
  resolvers = [%[1]q]
  dns "shop.test" {
    provider   = "rfc2136"
    server     = %[1]q
    token      = file(%q)
    edge_names = [%s]
  }
}
`, routerIP, s.key, names)
	return s
}

// add describes a machine, but doesn't boot it.
func (s *dnsSite) add(number int, flags ...string) *process {
	edge := write(s.t, "edge.hcl", fmt.Sprintf(`edge { public_addresses = ["10.77.0.%d", "fd77::%[1]d"] }`, number))
	p := &process{name: fmt.Sprint("n", number), dir: filepath.Join(s.t.TempDir(), "data"), log: &lockedBuffer{},
		args: append(flags, "-server", "-client", "-config", edge)}
	s.servers = append(s.servers, p)
	if len(s.servers) == 1 {
		s.t.Cleanup(s.logFailure)
	}
	return p
}

func (s *dnsSite) powerOn(p *process) *process {
	p.host = s.router.attach(s.t, p.name, int(p.name[1]-'0'))
	p.host.sh(s.t, "mount --bind %s /proc/sys/kernel/random/boot_id", write(s.t, "boot-id", rand.Text()))
	return p
}

// ask returns BIND's sorted answers, and their TTL.
func (s *dnsSite) ask(name string, kind uint16) (values []string, ttl time.Duration, _ error) {
	conn, err := s.router.dial(s.t.Context(), "tcp", routerIP+":53")
	if err != nil {
		return nil, 0, err
	}
	defer conn.Close()
	reply, _, err := (&dns.Client{Timeout: patience}).ExchangeWithConn(new(dns.Msg).SetQuestion(name+".", kind),
		&dns.Conn{Conn: conn})
	if err != nil {
		return nil, 0, err
	}
	for _, r := range reply.Answer {
		if r.Header().Rrtype == kind {
			values = append(values, strings.TrimPrefix(r.String(), r.Header().String()))
			ttl = time.Duration(r.Header().Ttl) * time.Second
		}
	}
	slices.Sort(values)
	return values, ttl, nil
}

func (s *dnsSite) awaitAnswer(name string, kind uint16, ttl time.Duration, want ...string) {
	s.t.Helper()
	waittest.Eventually(s.t, fmt.Sprint(name, " has ", want), generous, func() error {
		if got, gotTTL, err := s.ask(name, kind); !slices.Equal(got, want) || gotTTL != ttl {
			return fmt.Errorf("got %v with a TTL of %s, %v", got, gotTTL, err)
		}
		return nil
	})
}

func (s *dnsSite) awaitEdges(edges ...*process) {
	s.t.Helper()
	var ipv4, ipv6 []string
	for _, p := range edges {
		ipv4, ipv6 = append(ipv4, p.host.ip), append(ipv6, p.host.ip6)
	}
	s.awaitAnswer(edgeName, dns.TypeA, time.Minute, ipv4...)
	s.awaitAnswer(edgeName, dns.TypeAAAA, time.Minute, ipv6...)
}

// awaitStatus returns the status once it has the text, whatever its exit code and line breaks.
func (s *dnsSite) awaitStatus(want string) (out string) {
	s.t.Helper()
	awaitText(s.t, "the status", want, func() string {
		_, out = s.cube("status")
		return strings.Join(strings.Fields(out), " ")
	})
	return out
}

func TestEdgeDNSOnlyChangesItsOwnRecords(t *testing.T) {
	t.Parallel()
	s := newDNSSite(t, "hmac-sha256:cube:d3Jvbmc=",
		`"edges.shop.test", "shop.test", "mixed.shop.test", "alias.shop.test"`, `$TTL 3600
@ A 10.77.0.1
@ MX 10 mail
@ TXT "v=spf1 -all"
* CNAME edges
alias CNAME mail
mail A 10.77.0.1
mixed A 10.77.0.1
mixed A 192.0.2.9`)
	n1 := s.powerOn(s.add(1))
	n1.start(t)
	s.learnID()
	s.says(1, "10.77.0.254:53 answered NOTAUTH. Check the key", "settings", "apply", write(t, "wrong.hcl", s.settings))
	if err := os.WriteFile(s.key, []byte(rightEdgeKey), 0o600); err != nil {
		t.Fatal(err)
	}
	s.applySettings(s.settings)
	s.says(1, "not among the edge_names", "route", "adopt", "mail.shop.test")
	s.awaitAnswer("www.shop.test", dns.TypeA, time.Minute, "10.77.0.1")
	s.awaitEdges(n1)
	s.awaitAnswer("shop.test", dns.TypeA, time.Minute, "10.77.0.1")
	s.awaitStatus("the name has a CNAME record")
	t.Log(s.awaitStatus("It points to 192.0.2.9, which is not"))
	s.awaitAnswer("mixed.shop.test", dns.TypeA, time.Hour, "10.77.0.1", "192.0.2.9")
	s.awaitAnswer("mail.shop.test", dns.TypeA, time.Hour, "10.77.0.1")
	s.awaitAnswer("shop.test", dns.TypeMX, time.Hour, "10 mail.shop.test.")
	s.awaitAnswer("shop.test", dns.TypeTXT, time.Hour, `"v=spf1 -all"`)

	s.applySettings(s.settings + `ui { host = "ui.shop.test" }`)
	s.comesToSay(generous, `"State": "published"`, "route", "-json")
	t.Log(s.says(0, "DNS records", "route"))
	s.says(0, "You can reboot", "node", "drain", "-reboot", "n1") // The only edge has nothing to wait for.
	if strings.Contains(n1.log.String(), edgeSecret) {
		t.Error("the key was logged")
	}
}

func TestEdgeDNSDetectsPublicAddresses(t *testing.T) {
	t.Parallel()
	s := newDNSSite(t, rightEdgeKey, `"`+edgeName+`"`, "")
	n1 := s.powerOn(s.add(1))
	n1.args = []string{"-server", "-client", "-advertise", n1.host.ip}
	n1.host.sh(t, `ip address add 192.0.2.1/32 dev lo
		ip address add 203.0.113.4/24 dev eth0
		ip address add 2001:db8::4/64 dev eth0 nodad
		ip address add 2001:db8::5/64 dev eth0 nodad preferred_lft 0`)
	n1.start(t)
	waittest.Eventually(t, "the node is ready", generous, func() error { return s.nodesReady(1) })
	s.applySettings(s.settings)
	s.does("node", "edge", "n1")
	s.awaitAnswer(edgeName, dns.TypeA, time.Minute, "203.0.113.4")
	s.awaitAnswer(edgeName, dns.TypeAAAA, time.Minute, "2001:db8::4")
}
