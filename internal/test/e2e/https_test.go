//go:build integration

package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"cube/agent/server/network/certificates/certtest"
	"cube/internal/lib/signal"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

const httpsEdge1, httpsEdge2 = "127.0.176.4", "127.0.176.5"

// httpsFleet is a cluster of three servers and two edges that gets its certificates from Pebble.
type httpsFleet struct {
	*fleet
	ca   *pebble
	zone *pebbleZone

	traffic *lockedBuffer
	debug   []string   // flags that make an agent's output as verbose as possible
	retired []*process // servers that were replaced
	// n1 joins with an invitation on its command line, and n2 with a reusable one in its environment.
	singleUse, reusable string
}

func TestHTTPS(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newHTTPSFleet(t, newPebble(t, false), newPebbleZone(t))
	f.firstCertificateAndPermission()
	f.indirectHosts()
	f.renewalsAndOutage()
	f.leaderDiesDuringOrders()
	f.customCertificate()
	f.restoreOnNewServers()
	f.keysStaySecret()
	f.authorityChanges()
}

func newHTTPSFleet(t *testing.T, ca *pebble, zone *pebbleZone) *httpsFleet {
	f := &httpsFleet{fleet: &fleet{t: t}, ca: ca, zone: zone,
		traffic: capture(t, httpsEdge1),
		debug:   []string{"-log-level=trace", "-config", write(t, "debug.hcl", "debug = true\n")}}
	f.startServers("s")
	t.Cleanup(func() {
		f.close()
		for _, p := range f.clients {
			if out, err := exec.Command(binary, "edge", "stop", "-data-dir", p.dir).CombinedOutput(); err != nil {
				t.Errorf("stop the edge of %s: %s", p.name, out)
			}
		}
	})
	f.learnID()
	waittest.Eventually(f.t, "all servers vote", generous, f.voters)
	f.applySettings(ca.settings)
	edge := write(t, "edge.hcl", fmt.Sprintf("edge {\nhttp_port = %d\nhttps_port = %d\n}\n", pebbleHTTPPort,
		pebbleTLSPort))
	flags := append([]string{"-client", "-join", f.servers[0].bind, "-config", edge}, f.debug...)
	f.singleUse = strings.TrimSpace(f.does("node", "invite", "-edge", "-t", "{{.Invitation}}"))
	f.elsewhere("n1", httpsEdge1, slices.Concat(flags, []string{"-invite", f.singleUse})...)
	// This one is invited as an ordinary node, and only claims to be an edge.
	f.reusable = strings.TrimSpace(f.does("node", "invite", "-count", "2", "-t", "{{.Invitation}}"))
	t.Setenv("CUBE_INVITE", f.reusable)
	f.elsewhere("n2", httpsEdge2, flags...)
	t.Setenv("CUBE_INVITE", "")
	waittest.Eventually(f.t, "both nodes are ready", generous, func() error { return f.nodesReady(2) })
	return f
}

// startServers starts three servers with empty data directories, which bootstrap a new cluster.
func (f *httpsFleet) startServers(prefix string) {
	f.retired = append(f.retired, f.servers...)
	f.servers = nil
	for i := 1; i <= 3; i++ {
		p := &process{name: fmt.Sprint(prefix, i), bind: fmt.Sprint("127.0.176.", i), log: &lockedBuffer{},
			dir: f.t.TempDir(), args: slices.Concat(f.debug, []string{"-server", "-bootstrap-expect", "3",
				"-join", "127.0.176.1", "-join", "127.0.176.2"})}
		f.servers = append(f.servers, p)
		p.start(f.t)
	}
}

// route submits a job with no instances. The job is named after the host's first label.
func (f *httpsFleet) route(host, settings string, addresses ...string) {
	if len(addresses) > 0 {
		f.zone.point(host, addresses...)
	}
	name, _, _ := strings.Cut(host, ".")
	f.does("task", "run", "-detach", write(f.t, "site.hcl", fmt.Sprintf(
		"task %q {\ncount = 0\nimage = %q\nport \"http\" {}\nroute %q {\n%s\n}\n}\n", name, helloimage.Tag, host,
		settings)))
}

func (f *httpsFleet) dialTLS(edge, host string) (*tls.Conn, error) {
	return tls.DialWithDialer(&net.Dialer{Timeout: patience}, "tcp", net.JoinHostPort(edge, fmt.Sprint(pebbleTLSPort)),
		&tls.Config{ServerName: host, RootCAs: f.ca.roots})
}

// handshake verifies the chain that an edge serves and returns its serial number.
func (f *httpsFleet) handshake(edge, host string) (string, error) {
	conn, err := f.dialTLS(edge, host)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].SerialNumber.String(), nil
}

// served waits until both edges serve the same valid certificate. Its serial number must differ from the given one.
func (f *httpsFleet) served(host, not string) (serial string) {
	f.t.Helper()
	waittest.Eventually(f.t, "both edges serve "+host, generous, func() error {
		one, err1 := f.handshake(httpsEdge1, host)
		two, err2 := f.handshake(httpsEdge2, host)
		serial = one
		if one != two || one == not {
			return fmt.Errorf("serial numbers %q and %q: %v", one, two, errors.Join(err1, err2))
		}
		return err1
	})
	return serial
}

func (f *httpsFleet) notServed(edge, host string) {
	f.t.Helper()
	waittest.Eventually(f.t, edge+" has no certificate for "+host, 100*time.Second, func() error {
		if _, err := f.handshake(edge, host); err == nil || !strings.Contains(err.Error(), "remote error") {
			return fmt.Errorf("got %v, want a TLS alert", err)
		}
		return nil
	})
}

func (f *httpsFleet) wantOrders(host string, want int) {
	f.t.Helper()
	if got := f.ca.ordersFor(host); got != want {
		f.t.Errorf("%d orders for %s, want %d", got, host, want)
	}
}

// showsValidity compares the output of 'cube route' with the certificate that an edge serves. remaining is a pattern.
func (f *httpsFleet) showsValidity(host, remaining string) {
	f.t.Helper()
	conn, err := f.dialTLS(httpsEdge1, host)
	if err != nil {
		f.t.Fatal(err)
	}
	defer conn.Close()
	until := conn.ConnectionState().PeerCertificates[0].NotAfter.UTC().Format("2006-01-02 15:04 UTC")
	for pattern, out := range map[string]string{
		host + `.* ` + remaining + ` left`:                             f.does("route"),
		`Certificate.* ` + remaining + ` left \(until ` + until + `\)`: f.does("route", host),
	} {
		if !regexp.MustCompile(pattern).MatchString(out) {
			f.t.Errorf("want %s in:\n%s", pattern, out)
		}
	}
}

func (f *httpsFleet) until(what string, ok func() bool) {
	f.t.Helper()
	waittest.Until(f.t, what, generous, ok)
}

func (f *httpsFleet) firstCertificateAndPermission() {
	f.route("web.test", "", httpsEdge1)
	f.comesToSay(generous, "https://web.test:18443", "route", "web.test")
	f.until("n1 has the certificate", func() bool { _, err := f.handshake(httpsEdge1, "web.test"); return err == nil })
	const advice = "cube node edge -allow n2"
	f.comesToSay(100*time.Second, advice, "route")
	f.until("n2 logs what to do", func() bool { return strings.Contains(f.clients[1].log.String(), advice) })
	f.notServed(httpsEdge2, "web.test")
	f.does("node", "edge", "-allow", "n2")
	f.served("web.test", "")
	f.does("node", "edge", "-deny", "n2")
	f.notServed(httpsEdge2, "web.test")
	f.does("node", "edge", "-allow", "n2")

	f.does("task", "stop", "web")
	f.served("web.test", "") // for the error page
	f.does("task", "stop", "-purge", "web")
	f.notServed(httpsEdge1, "web.test")
	f.route("web.test", "")
	f.served("web.test", "")
	f.wantOrders("web.test", 1)
	f.does("task", "scale", "web", "1")
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true,
		DialTLSContext: func(context.Context, string, string) (net.Conn, error) {
			return f.dialTLS(httpsEdge2, "web.test")
		}}}
	f.until("the instance answers over HTTPS", func() bool {
		resp, err := client.Get("https://web.test/")
		return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
	})
}

// indirectHosts covers names that don't resolve to an edge's own address. Each load balancer forwards only one port, so
// only one challenge type can succeed.
func (f *httpsFleet) indirectHosts() {
	const onlyTLS, onlyHTTP, stranger = "127.0.176.8", "127.0.176.9", "127.0.176.10"
	balancePort(f.t, onlyTLS, pebbleTLSPort, httpsEdge1, httpsEdge2)
	balancePort(f.t, onlyHTTP, pebbleHTTPPort, httpsEdge1, httpsEdge2)
	l, err := net.Listen("tcp", net.JoinHostPort(stranger, fmt.Sprint(pebbleHTTPPort)))
	if err != nil {
		f.t.Fatal(err)
	}
	defer l.Close()
	go http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, filepath.Base(r.URL.Path))
	}))
	f.route("elsewhere.test", "", stranger)
	f.route("missing.test", "")
	f.route("alpn.test", "", onlyTLS)
	f.route("http.test", "", onlyHTTP)
	f.route("fallback.test", "", onlyHTTP, httpsEdge1) // passes the host check, but then fails TLS-ALPN-01
	for host, orders := range map[string]int{"alpn.test": 1, "http.test": 1, "fallback.test": 2} {
		f.served(host, "")
		f.wantOrders(host, orders)
	}
	f.comesToSay(100*time.Second, "points to "+stranger, "route")
	f.comesToSay(100*time.Second, "has no DNS record", "route", "missing.test")
	f.showsValidity("web.test", `\d+m\S*`)
	f.wantOrders("elsewhere.test", 0)
	f.wantOrders("missing.test", 0)
	f.zone.point("missing.test", httpsEdge2)
	f.served("missing.test", "")
}

func (f *httpsFleet) renewalsAndOutage() {
	ctx, stop := context.WithCancel(f.t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for _, edge := range []string{httpsEdge1, httpsEdge2} {
		clients.Go(func() {
			n := 0
			for ; signal.Pause(ctx, 10*time.Millisecond); n++ {
				if _, err := f.handshake(edge, "web.test"); err != nil {
					f.t.Errorf("handshake %d with %s: %v", n, edge, err)
					return
				}
			}
			f.t.Logf("%d handshakes with %s", n, edge)
		})
	}
	serial := f.served("web.test", "")
	f.ca.renewNow.Store(true)
	f.does("certificate", "renew", "web.test")
	for range 11 { // the requested renewal and ten scheduled ones
		serial = f.served("web.test", serial)
	}

	var dropped atomic.Int32
	f.ca.inject(func(_ http.ResponseWriter, r *http.Request) bool {
		if strings.Contains(r.URL.Path, "/renewalInfo/") { // let a finishing renewal schedule the next one
			return false
		}
		dropped.Add(1)
		panic(http.ErrAbortHandler)
	})
	f.until("several attempts have failed", func() bool { return dropped.Load() >= 12 })
	f.comesToSay(100*time.Second, "the certificate authority is unavailable", "route", "web.test")
	serial = f.served("web.test", "")
	f.ca.renewNow.Store(false)
	f.ca.fault.Store(nil)
	f.served("web.test", serial)
	if timeline := f.does("task", "timeline", "web"); strings.Count(timeline, "cannot renew") != 1 {
		f.t.Errorf("want exactly one warning:\n%s", timeline)
	}
}

// leaderDiesDuringOrders kills the leader while one host is rate limited and another has just passed its challenge.
func (f *httpsFleet) leaderDiesDuringOrders() {
	f.ca.inject(func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/order-plz" {
			return false
		}
		w.Header().Set("Retry-After", "20")
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusTooManyRequests)
		fmt.Fprint(w, `{"type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many certificates"}`)
		return true
	})
	limitedUntil := time.Now().Add(20 * time.Second)
	f.route("limited.test", "", httpsEdge1)
	f.comesToSay(100*time.Second, "too many certificates", "route", "limited.test")
	f.does("certificate", "renew", "limited.test") // must not override the limit

	var finalizing atomic.Bool
	f.ca.inject(func(_ http.ResponseWriter, r *http.Request) bool {
		if !strings.HasPrefix(r.URL.Path, "/finalize-order/") {
			return false
		}
		finalizing.Store(true)
		<-r.Context().Done()
		return true
	})
	f.route("resumed.test", "", httpsEdge2)
	f.until("the leader tries to finalize the order", finalizing.Load)
	leader := f.leader()
	leader.end(f.t, syscall.SIGKILL)
	f.ca.fault.Store(nil)
	f.served("resumed.test", "")
	f.wantOrders("resumed.test", 1)
	leader.start(f.t)

	f.until("the rate-limited host is ordered", func() bool { return f.ca.ordersFor("limited.test") > 0 })
	if early := time.Until(limitedUntil); early > 0 {
		f.t.Errorf("the order came %s before the end of Retry-After", early)
	}
	f.served("limited.test", "")
	waittest.Eventually(f.t, "all servers vote", generous, f.voters)
}

func (f *httpsFleet) customCertificate() {
	pair := certtest.SelfSigned(f.t, 1000*time.Hour, "*.custom.test")
	f.ca.roots.AppendCertsFromPEM([]byte(pair.Chain))
	combined := write(f.t, "combined.pem", pair.Chain+pair.Key)
	other := write(f.t, "other.pem", certtest.SelfSigned(f.t, time.Hour, "*.custom.test").Key)
	f.says(1, "does not match the certificate (-cert "+combined+", -key "+other+")",
		"certificate", "set", "mine", "-cert", combined, "-key", other)
	f.does("certificate", "set", "mine", "-cert", combined, "-key", combined)
	f.route("shop.custom.test", `tls = "mine"`)
	f.served("shop.custom.test", "")
	f.showsValidity("shop.custom.test", "41 days")
	f.says(0, "shop.custom.test", "certificate", "list")
	f.says(0, "certificate.set", "audit")

	f.does("task", "stop", "shop")
	f.does("certificate", "delete", "mine")
	f.notServed(httpsEdge1, "shop.custom.test")
	f.does("certificate", "set", "mine", "-cert", combined, "-key", combined)
	f.route("shop.custom.test", `tls = "mine"`)
	f.served("shop.custom.test", "")
}

// restoreOnNewServers replaces all servers and restores a snapshot. The nodes have no access to the new servers'
// sockets, and must reconnect without being accepted again.
func (f *httpsFleet) restoreOnNewServers() {
	const password = "kept across the restore"
	f.setSecret(0, "db", password)
	f.does("task", "run", write(f.t, "app.hcl", fmt.Sprintf(
		"task \"app\" {\nimage = %q\nsecret \"db\" {}\nupdate { min_healthy_time = \"0s\" }\n}\n", helloimage.Tag)))
	for _, node := range f.clients {
		f.t.Cleanup(func() { clearMemory(node) })
	}
	serials := map[string]string{}
	for _, host := range []string{"web.test", "alpn.test", "resumed.test", "shop.custom.test"} {
		serials[host] = f.served(host, "")
	}
	containers, orders := f.running(), f.ca.requestsTo("/order-plz")
	key, snapshot := write(f.t, "key", f.does("operator", "recovery-key")), f.saveSnapshot()
	for _, s := range f.servers {
		s.end(f.t, syscall.SIGKILL)
	}
	f.startServers("new")
	waittest.Eventually(f.t, "the new servers vote", generous, f.voters)
	f.says(1, "its secrets (db) and its custom certificates (mine)",
		"operator", "backup", "restore", "-yes", snapshot)
	f.does("operator", "backup", "restore", "-yes", "-recovery-key", key, snapshot)
	waittest.Eventually(f.t, "the old nodes are back", generous, func() error { return f.nodesReady(2) })

	// A new instance and an edge that has dropped its certificates can only get their secrets from the new servers.
	f.does("task", "scale", "app", "2")
	f.comesToSay(generous, password, slices.Insert(execHello("app", "-print=/secrets/db"), 2, "-instance=1")...)
	f.does("node", "edge", "-deny", "n2")
	f.notServed(httpsEdge2, "web.test")
	f.does("node", "edge", "-allow", "n2")
	for host, serial := range serials {
		if f.served(host, "") != serial {
			f.t.Errorf("%s has a different certificate", host)
		}
	}
	if now := f.running(); len(containers) != 2 || !slices.Contains(now, containers[0]) ||
		!slices.Contains(now, containers[1]) {
		f.t.Errorf("want the containers of web and app to keep running: %v, then %v", containers, now)
	}

	// This renewal shows that the new leader has started to order certificates, and that it has the old account.
	f.does("certificate", "renew", "resumed.test")
	f.served("resumed.test", serials["resumed.test"])
	if got := f.ca.requestsTo("/order-plz") - orders; got != 1 {
		f.t.Errorf("%d orders since the restore, want only the requested one", got)
	}
	if got := f.ca.requestsTo("/sign-me-up"); got != 1 {
		f.t.Errorf("%d accounts were registered, want 1", got)
	}
}

func (f *httpsFleet) authorityChanges() {
	for _, s := range f.servers {
		s.end(f.t, syscall.SIGKILL)
	}
	f.served("web.test", "")
	f.ca = newPebble(f.t, true)
	for _, s := range f.servers {
		s.start(f.t)
	}
	f.applySettings(f.ca.settings)
	f.served("web.test", "")
	if got := strings.Count(f.ca.received.String(), "externalAccountBinding"); got != 1 {
		f.t.Errorf("the binding was used %d times, but some CAs accept it only once", got)
	}
	refuses := func(old, next, want string) {
		f.t.Helper()
		f.says(1, want, "settings", "apply", write(f.t, "wrong.hcl", strings.Replace(f.ca.settings, old, next, 1)))
	}
	refuses(`/dir"`, `/typo"`, "not an ACME directory")
	refuses("  ca ", "# ca ", "unknown authority")
	refuses(`eab_key = "`, `eab_key = "AAAA`, "Check eab_key_id and eab_key")
	unbound := write(f.t, "wrong.hcl", strings.ReplaceAll(newPebble(f.t, true).settings, "eab_key", "# eab_key"))
	f.says(1, "requires an external account binding", "settings", "apply", "-accept-loss", "acme/eab_key", unbound)
}
