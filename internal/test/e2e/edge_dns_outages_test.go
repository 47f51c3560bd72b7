//go:build integration && long

package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"cube/internal/lib/signal"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

// newDNSTrio starts three machines. Cube manages edgeName, and the operator manages manual.shop.test.
func newDNSTrio(t *testing.T, boot func(*dnsSite, *process)) *dnsSite {
	records := "www CNAME edges\nblog CNAME manual\n"
	for i := 1; i <= 3; i++ {
		records += fmt.Sprintf("edges A 10.77.0.%d\nedges AAAA fd77::%[1]d\nmanual A 10.77.0.%[1]d\n", i)
	}
	s := newDNSSite(t, rightEdgeKey, `"`+edgeName+`"`, records)
	key := write(t, "bootstrap-key", rand.Text()+rand.Text())
	for i := 1; i <= 3; i++ {
		boot(s, s.add(i, "-bootstrap-expect", "3", "-bootstrap-key", key, "-join", "10.77.0.1", "-join", "10.77.0.2"))
	}
	s.awaitAll()
	s.learnID()
	s.applySettings(s.settings)
	s.awaitAnswer("_cube."+edgeName, dns.TypeTXT, time.Minute, `"cube-cluster=`+s.id+`"`)
	return s
}

func (s *dnsSite) awaitAll() {
	s.t.Helper()
	waittest.Eventually(s.t, "all nodes are ready", generous, func() error { return s.nodesReady(3) })
	waittest.Eventually(s.t, "all servers vote", generous, s.voters)
}

func (s *dnsSite) boot(p *process) {
	s.powerOn(p)
	s.router.sh(s.t, "ip neighbor flush dev lan") // The machine has a new MAC address.
	p.start(s.t)
}

func (s *dnsSite) bootWithDocker(p *process) {
	s.powerOn(p).host.withDocker(s.t)
	s.router.sh(s.t, "ip neighbor flush dev lan")
	p.start(s.t)
}

func (s *dnsSite) cutPower(p *process) {
	s.router.sh(s.t, "ip link delete %s", p.name)
	p.host.halt()
	<-p.done
}

func (s *dnsSite) except(p *process) []*process {
	return slices.DeleteFunc(slices.Clone(s.servers), func(other *process) bool { return other == p })
}

// changesAtMost checks how often the zone changes while do runs.
func (s *dnsSite) changesAtMost(limit int, do func()) {
	s.t.Helper()
	serial := func() (n int) {
		soa, _, _ := s.ask("shop.test", dns.TypeSOA)
		if _, err := fmt.Sscan(strings.Join(soa, ""), new(string), new(string), &n); err != nil {
			s.t.Fatal(err)
		}
		return n
	}
	before := serial()
	do()
	if changes := serial() - before; changes > limit {
		s.t.Fatalf("the zone has changed %d times, want at most %d", changes, limit)
	}
}

// blockProbes drops what other machines send to the edge, until the result is called.
func (s *dnsSite) blockProbes(p *process) (unblock func()) {
	p.host.sh(s.t, `nft 'add table inet block; add chain inet block in { type filter hook input priority 0; };
		add rule inet block in iifname eth0 tcp dport 80 drop'`)
	return func() { p.host.sh(s.t, "nft delete table inet block") }
}

func TestEdgeDNSAfterPowerCuts(t *testing.T) {
	t.Parallel()
	s := newDNSTrio(t, (*dnsSite).boot)
	s.applySettings(s.settings + `ui { host = "blog.shop.test" }`)
	for _, role := range []string{"follower", "leader"} {
		victim := s.leader()
		if role == "follower" {
			victim = s.except(victim)[0]
		}
		start := time.Now()
		s.cutPower(victim)
		s.awaitEdges(s.except(victim)...)
		took := time.Since(start)
		t.Logf("the %s left DNS after %s", role, took)
		if took > 30*time.Second {
			t.Error("want at most 30s")
		}
		t.Log(s.awaitStatus("Remove " + victim.host.ip + " from the A records of manual.shop.test"))
		s.boot(victim)
		s.awaitEdges(s.servers...)
		s.awaitAll()
	}
}

func TestEdgeDNSStaysCalm(t *testing.T) {
	t.Parallel()
	s := newDNSTrio(t, (*dnsSite).boot)
	const severalRounds = 20 * time.Second
	s.changesAtMost(0, func() {
		p := s.leader()
		p.end(t, syscall.SIGTERM)
		s.awaitStatus("Node is down")
		<-time.After(severalRounds)
		p.start(t)
		s.awaitAll()
	})
	s.changesAtMost(0, func() {
		for _, p := range s.servers {
			defer s.blockProbes(p)()
		}
		t.Log(s.awaitStatus("The leader reaches too few edges"))
		<-time.After(severalRounds)
	})
	s.changesAtMost(1, func() {
		p := s.except(s.leader())[0]
		for range 3 {
			<-time.After(10 * time.Second)
			unblock := s.blockProbes(p)
			<-time.After(10 * time.Second)
			unblock()
		}
	})
	s.awaitEdges(s.servers...)

	drill := &dnsSite{site: &site{fleet: &fleet{t: t}, router: s.router}}
	n4 := drill.add(4)
	s.changesAtMost(2, func() { // The trial of the settings adds a record and deletes it.
		drill.boot(n4)
		drill.applySettings(s.settings)
		drill.awaitStatus("Another cluster has marked the name")
		drill.does("operator", "backup", "restore", "-yes", "-recovery-key",
			write(t, "key", s.does("operator", "recovery-key")), s.saveSnapshot())
		n4.end(t, syscall.SIGTERM)
		n4.args = append(n4.args, "-new-identity")
		n4.start(t)
		waittest.Eventually(t, "the copy has an edge", generous, func() error { return drill.nodesReady(1) })
		t.Log(drill.awaitStatus("This cluster was restored"))
		<-time.After(time.Minute + severalRounds) // long enough to add its own edge
	})
	drill.does("route", "adopt", edgeName)
	s.awaitStatus("Another cluster has marked the name")
	for _, p := range s.servers {
		s.cutPower(p)
	}
	drill.awaitEdges(n4)
}

func TestEdgeDNSDuringReboots(t *testing.T) {
	t.Parallel()
	s := newDNSTrio(t, (*dnsSite).bootWithDocker)
	s.does("task", "run", write(t, "web.hcl", fmt.Sprintf(
		"task \"web\" {\ncount = 2\nimage = %q\nport \"http\" {}\nroute \"www.shop.test\" { tls = \"off\" }\n}\n",
		helloimage.Tag)))
	ctx, stop := context.WithCancel(t.Context())
	var visitor sync.WaitGroup
	defer visitor.Wait()
	defer stop()
	visitor.Go(func() { s.visit(ctx, "www.shop.test") })
	for _, p := range s.servers {
		t.Log(s.says(0, "clients may remember", "node", "drain", "-reboot", p.name))
		s.cutPower(p)
		s.bootWithDocker(p)
		s.awaitAll()
	}
	s.awaitEdges(s.servers...)
}

// visit plays the unluckiest clients that honor the TTL: it uses every address until its last answer has expired, and
// never retries.
func (s *dnsSite) visit(ctx context.Context, host string) {
	expires := map[string]time.Time{}
	requests := 0
	for signal.Pause(ctx, 200*time.Millisecond) {
		addresses, ttl, err := s.ask(host, dns.TypeA)
		if len(addresses) == 0 {
			s.t.Errorf("%s has no address: %v", host, err)
			return
		}
		for _, a := range addresses {
			expires[a] = time.Now().Add(ttl)
		}
		for a, until := range expires {
			if time.Now().After(until) {
				continue
			}
			client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true,
				DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
					return s.router.dial(ctx, "tcp", a+":80")
				}}}
			requests++
			if r, err := client.Get("http://" + host); err != nil || r.Body.Close() != nil || r.StatusCode != 200 {
				s.t.Errorf("request %d to %s: %v, %v", requests, a, r, err)
				return
			}
		}
	}
	s.t.Logf("all %d requests have succeeded", requests)
}
