//go:build integration

package e2e

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/tier"
	"cube/internal/test/waittest"
)

func TestRoutingByName(t *testing.T) {
	t.Parallel()
	r := newRouting(t)
	r.scenario("during an update", (*routing).callsDuringUpdate)
	r.scenario("without instances", (*routing).nameWithoutInstances)
	r.scenario("same task in two jobs", (*routing).sameTaskName)
	r.scenario("external names", (*routing).externalNames)
	r.scenario("random names", (*routing).randomNames)
	r.scenario("edge restarts", (*routing).addressAcrossEdgeRestarts)
}

// resolve looks up a name with the instance's own resolver.
func (r *routing) resolve(caller *api.Allocation, name string) (address string) {
	r.t.Helper()
	lookup := r.direct(caller, "/lookup?name="+name)
	r.responds(http.StatusOK, 30*time.Second, lookup)
	return lookup.must(r.t, http.MethodGet).text
}

func (r *routing) awaitUnknown(caller *api.Allocation, name string) {
	r.t.Helper()
	waittest.Eventually(r.t, name+" is unknown", 20*time.Second, func() error {
		if a := r.direct(caller, "/lookup?name="+name).ask(http.MethodGet); !strings.Contains(a.text, "no such host") {
			return fmt.Errorf("got %q, %v", a.text, a.err)
		}
		return nil
	})
}

// callsDuringUpdate uses callers that listen on the same port that they call. Half of the calls resolve the name each
// time, and the rest keep using the first result.
func (r *routing) callsDuringUpdate(t *testing.T) {
	w := workload{name: "api", count: 6, args: abrupt}
	instances := r.deploy(w)
	var targets []*target
	for _, caller := range r.deploy(workload{name: "frontend", count: 3}) {
		targets = append(targets, r.calling(caller, "api:80"), r.calling(caller, r.resolve(caller, "api")))
	}
	for _, to := range targets {
		to.path += "&delay=" + slowAnswer
	}
	answers := r.withoutLoss(targets, func(*load) { instances = append(instances, r.replace(&w)...) })
	if stray := those(answers, func(a *answer) bool { return !includes(instances, a.Instance) }); len(stray) > 0 {
		t.Errorf("not answered by api: %s", stray[0])
	}
}

func (r *routing) nameWithoutInstances(t *testing.T) {
	caller := r.deploy(workload{name: "waiter", task: on("n3")})[0]
	r.awaitUnknown(caller, "empty")
	r.deploy(workload{name: "empty"})
	address := r.resolve(caller, "empty")
	r.does("task", "scale", "empty", "0")
	waittest.Eventually(r.t, "the instance has stopped", 50*time.Second, func() error {
		if left := r.of("empty"); len(left) > 0 {
			return fmt.Errorf("%s", names(left))
		}
		return nil
	})
	if now := r.resolve(caller, "empty"); now != address {
		t.Errorf("the address changed from %s to %s", address, now)
	}
	a := r.calling(caller, "empty").ask(http.MethodGet)
	if !strings.Contains(a.text, "connection reset") || a.took() < 5*time.Second {
		t.Errorf("%s; want a reset after 5s", a)
	}
	measured(t, "time until the reset", a.took(), 5*time.Second)
	r.does("task", "stop", "empty")
	r.awaitUnknown(caller, "empty")
}

// addressAcrossEdgeRestarts uses an address on a node that has never looked it up, and then restarts that node's edge.
func (r *routing) addressAcrossEdgeRestarts(t *testing.T) {
	member := r.deploy(workload{name: "member", task: on("n1")})[0]
	peer := r.deploy(workload{name: "peer", task: on("n3")})[0]
	call := r.calling(peer, r.resolve(member, "0.member.cube.internal"))
	r.responds(http.StatusOK, 20*time.Second, call)
	r.resolve(peer, "peer.cube.internal")
	query := r.rawResolver(peer)

	// The agent is paused, so that the query arrives while there is no edge. It is only sent once.
	edge := r.edgeOn(r.clients[2])
	agent := edge.host.sh(t, "awk '/^PPid/ {print $2}' /proc/%s/status", edge.pid)
	edge.host.sh(t, "kill -STOP %s; kill -9 %s", agent, edge.pid)
	code := make(chan int, 1)
	go func() { code <- query("peer.cube.internal.", patience) }()
	edge.host.sh(t, "kill -CONT %s", agent)
	if got := <-code; got != dns.RcodeSuccess {
		t.Errorf("after a crash, the response code is %d", got)
	}
	r.responds(http.StatusOK, 20*time.Second, call)
	if a := call.must(t, http.MethodGet); a.Instance != member.ID {
		t.Errorf("the address does not lead to member[0]: %s", a)
	}
}

const appAndDatabase = `
job %q {
  task "app" {
    image = %[2]q
    port "http" { to = 8080 }
    update { min_healthy_time = "200ms" }
    %[3]s
  }
  task "db" {
    image = %[2]q
    args  = ["-listen", ":5432"]
    port "sql" { to = 5432 }
    update { min_healthy_time = "200ms" }
  }
}
`

func (r *routing) sameTaskName(t *testing.T) {
	instances := map[string]*api.Allocation{}
	for _, job := range []string{"shop", "blog"} {
		r.does("task", "run", write(t, "job.hcl", fmt.Sprintf(appAndDatabase, job, helloimage.Tag, on("n3"))))
		for _, a := range r.of(job) {
			instances[job+"/"+a.Task] = a
		}
	}
	for _, c := range []struct{ from, name, want string }{
		{"shop/app", "db", "shop/db"},
		{"blog/app", "db", "blog/db"},
		{"shop/db", "db", "shop/db"},
		{"shop/app", "db.blog.cube.internal", "blog/db"},
		{"blog/app", "0.db.shop.cube.internal", "shop/db"},
	} {
		call := r.calling(instances[c.from], c.name+":5432")
		r.responds(http.StatusOK, 20*time.Second, call)
		if a := call.must(t, http.MethodGet); a.Instance != instances[c.want].ID {
			t.Errorf("from %s, %s does not lead to %s: %s", c.from, c.name, c.want, a)
		}
	}
}

// upstreamDNS is a name server that gives all names under example.com the same address.
type upstreamDNS struct {
	silent atomic.Bool
}

func startUpstreamDNS(t *testing.T, host *machine, listen, result string) *upstreamDNS {
	u := &upstreamDNS{}
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	server := &dns.Server{PacketConn: host.listenUDP(t, listen)}
	server.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		q, reply := query.Question[0], new(dns.Msg).SetReply(query)
		switch {
		case strings.Contains(q.Name, api.Zone):
			t.Errorf("%s was sent upstream", q.Name)
		case !strings.HasSuffix(q.Name, ".example.com."):
			reply.Rcode = dns.RcodeNameError
		case q.Qtype == dns.TypeA:
			reply.Answer = []dns.RR{&dns.A{A: net.ParseIP(result),
				Hdr: dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: q.Qclass, Ttl: 60}}}
		}
		if !u.silent.Load() {
			w.WriteMsg(reply)
		}
	})
	serving.Go(func() { server.ActivateAndServe() }) // until the socket is closed
	return u
}

// rawResolver returns a function that sends a single query from the instance's network. It returns the response code,
// or -1 if there is no response.
func (r *routing) rawResolver(a *api.Allocation) func(name string, timeout time.Duration) int {
	r.t.Helper()
	container, ctx := r.processOf(a), r.t.Context()
	config, err := dns.ClientConfigFromFile(container.proc("root/etc/resolv.conf"))
	if err != nil {
		r.t.Fatal(err)
	}
	return func(name string, timeout time.Duration) int {
		conn, err := container.network().dial(ctx, "udp", config.Servers[0]+":53")
		if err != nil {
			return -1
		}
		defer conn.Close()
		client := dns.Client{Timeout: timeout}
		reply, _, err := client.ExchangeWithConn(new(dns.Msg).SetQuestion(name, dns.TypeA), &dns.Conn{Conn: conn})
		if err != nil {
			return -1
		}
		return reply.Rcode
	}
}

func (r *routing) externalNames(t *testing.T) {
	upstream := startUpstreamDNS(t, r.router, routerIP+":53", "192.0.2.1")
	caller := r.deploy(workload{name: "crawler"})[0]
	lookup := r.direct(caller, "")
	defer lookup.closeIdle()
	for i := range tier.Size(1000, 5000) {
		lookup.path = fmt.Sprintf("/lookup?name=host%d.example.com", i)
		if a := lookup.send(http.MethodGet, ""); a.text != "192.0.2.1" {
			t.Fatalf("%s: %q, %v", lookup.path, a.text, a.err)
		}
	}
	r.awaitUnknown(caller, "missing.example") // This makes the resolver try its search domains.

	upstream.silent.Store(true)
	query := r.rawResolver(caller)
	start := time.Now()
	if code := query("new.example.com.", patience); code != dns.RcodeServerFailure {
		t.Errorf("with a silent upstream, the response code is %d", code)
	}
	measured(t, "time until SERVFAIL", time.Since(start), 5*time.Second)
	r.resolve(caller, "crawler")
}

// randomNames counts the names that are reported as unknown, since each one required a query to the server.
func (r *routing) randomNames(t *testing.T) {
	instances := r.deploy(workload{name: "noisy", count: 2, task: on("n3")})
	query, edge := r.rawResolver(instances[0]), r.edgeOn(r.clients[2])
	r.awaitUnknown(instances[0], "random")
	before, start := edge.memory(t), time.Now()
	var asked atomic.Int64
	var queries sync.WaitGroup
	pace := time.Tick(time.Millisecond) // The kernel would drop most of a burst.
	for i := range 1000 {
		queries.Go(func() {
			if query(fmt.Sprintf("random%d.cube.internal.", i), 5*time.Second) == dns.RcodeNameError {
				asked.Add(1)
			}
		})
		<-pace
	}
	r.resolve(instances[1], "noisy")
	queries.Wait()
	took := time.Since(start)
	t.Logf("the server was asked for %d names in %s", asked.Load(), took)
	if float64(asked.Load()) > 100*took.Seconds() {
		t.Error("that is more than 100 a second")
	}
	measured(t, "growth of the edge in KiB", edge.memory(t)-before, 5000)
}
