//go:build integration && rclone

package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"cube/agent/server/backup/s3test"
	"cube/internal/hello/helloimage"
	"cube/internal/lib/httpio"
	"cube/internal/waittest"
)

// withoutSystemd stands in for the commands that need systemd or a package mirror. The tests of internal/release
// install the real packages under the real systemd.
const withoutSystemd = `set -eo pipefail
apt-get() {
	install -D -t /etc/cube "$PACKAGE/cube.hcl"
	echo "edge { public_addresses = [\"$ADDRESS\"] }" >/etc/cube/edge.hcl # because it is a private one
}
journalctl() { timeout 60 tail -f -n +1 ~/log; } 2>/dev/null
systemctl() {
	[ "$*" = "enable --now cube" ] && touch ~/log
	setsid cube agent -config /etc/cube -data-dir ~/data >>~/log 2>&1 &
	grep -q '==> Cube agent' <(journalctl)
}
`

// TestProductionPath follows production.md. The hello program plays the app and the database;
// TestProductionLosesAMachine has real ones.
func TestProductionPath(t *testing.T) {
	t.Parallel()
	g := newGuide(t)
	for _, name := range guideServers {
		p := g.machines[name]
		p.file("# Dockerfile\nFROM " + helloimage.Tag + "\nCOPY Dockerfile /var/lib/postgresql/\n" +
			`CMD ["-listen", ":5432"]`)
		p.host.sh(t, "docker build -t postgres:18 %s", p.dir)
	}
	g.machines["computer"].file("# Dockerfile\nFROM " + helloimage.Tag + "\nCOPY shop.hcl /\n")
	g.own = append(g.own, continuousLine, "")
	g.follow()
}

var guideServers = []string{"m1", "m2", "m3"}

// guide has what a reader of production.md needs: three machines, a laptop, a bucket and a DNS provider.
type guide struct {
	*dnsSite
	machines map[string]*reader
	prelude  string
	calls    lockedBuffer // the paths and bodies that the chat and the heartbeat's service have received
	own      []string     // pairs of the page's values and the reader's
}

func newGuide(t *testing.T) *guide {
	g, store := &guide{dnsSite: newDNSSite(t, "", "", "@ A 10.77.0.1"), machines: map[string]*reader{}},
		s3test.Start(t)
	for i, name := range append(guideServers, "computer") {
		g.machines[name] = rentForProduction(t, g.router.attach(t, name, i+1), store)
	}
	files, err := filepath.Abs("../release/package")
	if err != nil {
		t.Fatal(err)
	}
	g.prelude = fmt.Sprintf("export PACKAGE=%q SSL_CERT_FILE=%q\n%s", files, store.CAFile, withoutSystemd)
	receiver := g.startReceiver()
	g.own = []string{"203.0.113.1", "10.77.0.1", "YOUR-KEY-ID", s3test.KeyID, "YOUR-SECRET-KEY", s3test.Secret,
		"s3://s3.eu-west-1.amazonaws.com/acme-backups", store.Address,
		"https://chat.example.com", receiver, "https://checks.example.com", receiver,
		"shop.example.com", "shop.test", "YOUR-DNS-TOKEN", rightEdgeKey,
		`"cloudflare"`, fmt.Sprintf("%q\nserver = %q", "rfc2136", routerIP),
		"acme {", fmt.Sprintf("acme {\nenabled = false\nresolvers = [%q]", routerIP),
		"cube cluster status",
		`until [ "$(cube cluster status -t '{{.Voters}} {{.Nodes.Ready}}')" = "3 3" ]; do sleep 1; done`,
		"cube operator doctor", "grep -F '[node-loss]' <(cube operator doctor)"}
	return g
}

// startReceiver returns the URL of a server that records its calls.
func (g *guide) startReceiver() string {
	var listener net.Listener
	err := inNamespace(string(g.router.network), func() (err error) {
		listener, err = net.Listen("tcp", routerIP+":0")
		return err
	})
	if err != nil {
		g.t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // A partial body fails the checks.
		fmt.Fprintf(&g.calls, "%s %s\n", r.URL.Path, body)
	})}
	go server.Serve(listener)
	g.t.Cleanup(func() { server.Close() })
	return "http://" + listener.Addr().String()
}

// follow runs the page's blocks until the site is up, and returns the last one, which is for a lost machine.
func (g *guide) follow() (recovery string) {
	all := blocks(readRepositoryFile(g.t, "website/docs/production.md"))
	for _, b := range all[:len(all)-1] {
		if b.language == "hcl" {
			g.machines["computer"].file(strings.NewReplacer(g.own...).Replace(b.text))
			continue
		}
		where, _, _ := strings.Cut(b.text, "\n")
		targets := regexp.MustCompile(`m\d|computer`).FindAllString(where, -1)
		if len(targets) == 0 {
			g.t.Fatalf("this block doesn't say where it runs:\n%s", b.text)
		}
		for _, name := range targets {
			g.run(name, b.text)
		}
	}
	addresses := []string{"10.77.0.1", "10.77.0.2", "10.77.0.3"}
	g.awaitAnswer("shop.test", dns.TypeA, time.Minute, addresses...)
	for _, address := range addresses {
		waittest.Eventually(g.t, address+" serves the site", generous, func() error {
			_, err := g.router.try("curl -fsS -m 10 -H Host:shop.test %s", address)
			return err
		})
	}
	if calls := g.calls.String(); !strings.Contains(calls, "/hook") || strings.Count(calls, "/ping") < 2 {
		g.t.Errorf("want a test message, a test call and a heartbeat, got:\n%s", calls)
	}
	g.t.Cleanup(func() { g.t.Logf("the calls to the two URLs:\n%s", &g.calls) })
	return all[len(all)-1].text
}

func (g *guide) run(name, script string) {
	p, script := g.machines[name], strings.NewReplacer(g.own...).Replace(script)
	out := p.runWithin(2*generous, "ADDRESS="+p.host.ip+"\n"+g.prelude+script+"printf succeeded")
	out, ok := strings.CutSuffix(out, "succeeded")
	if g.t.Logf("%s$ %s\n%s", name, script, out); !ok {
		for _, name := range guideServers {
			log, _ := os.ReadFile(filepath.Join(g.machines[name].home, "log"))
			g.t.Logf("the log of %s:\n%s", name, tail(string(log), 30))
		}
		g.t.Fatal("the commands failed")
	}
	if m := regexp.MustCompile(`cube1-\S+`).FindString(out); m != "" && strings.Contains(script, "server invite") {
		g.own = append(g.own, "SERVER-INVITATION", m)
	} else if m != "" {
		g.own = append(g.own, "YOUR-INVITATION", m)
	}
}

// rentForProduction gives a machine its own /etc, Docker, and a way to the store.
func rentForProduction(t *testing.T, m *machine, store *s3test.Server) *reader {
	t.Helper()
	p := &reader{t: t, host: m, dir: t.TempDir(), home: homeFor(t, 0)}
	if err := os.Symlink(binary, filepath.Join(p.home, "cube")); err != nil {
		t.Fatal(err)
	}
	m.sh(t, "cp -a /etc /run/etc; rm -rf /run/etc/cube; mount --bind /run/etc /etc")
	m.withDocker(t)

	address, err := url.Parse(store.Address)
	if err != nil {
		t.Fatal(err)
	}
	var listener net.Listener
	err = inNamespace(string(m.network), func() (err error) {
		listener, err = net.Listen("tcp", "127.0.0.1:"+address.Port())
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			if far, err := net.Dial("tcp", listener.Addr().String()); err == nil {
				go httpio.Splice(t.Context(), near, far)
			} else {
				near.Close()
			}
		}
	}()
	return p
}
