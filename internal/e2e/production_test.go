//go:build integration && rclone

package e2e

import (
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cube/agent/server/backup/s3test"
	"cube/internal/hello/helloimage"
	"cube/internal/lib/httpio"
	"cube/internal/waittest"
)

// withoutSystemd stands in for the commands that need systemd or a package mirror. The tests of internal/release
// install the real packages under the real systemd.
const withoutSystemd = `set -eo pipefail
apt-get() { mkdir -p /etc/docker; install -D -t /etc/cube "$PACKAGE/cube.hcl"; }
journalctl() { timeout 60 tail -f -n +1 ~/log; } 2>/dev/null
systemctl() {
	[ "$*" != "reload docker" ] || { kill -HUP $(cat /run/docker.pid); return; }
	[ "$*" = "enable --now cube" ] && touch ~/log
	setsid cube agent -config /etc/cube -data-dir ~/data >>~/log 2>&1 &
	grep -q '==> Cube agent' <(journalctl)
}
`

// TestProductionPath runs the commands of production.md on three machines and a laptop. The hello program plays the app
// and the database; TestRecoveryDrill has real ones.
func TestProductionPath(t *testing.T) {
	t.Parallel()
	router, store := newRouter(t), s3test.Start(t)
	names := []string{"m1", "m2", "m3", "computer"}
	machines := map[string]*reader{}
	for i, name := range names {
		machines[name] = rentForProduction(t, router.attach(t, name, i+1), store)
	}
	files, err := filepath.Abs("../release/package")
	if err != nil {
		t.Fatal(err)
	}
	prelude := fmt.Sprintf("export PACKAGE=%q SSL_CERT_FILE=%q\n%s", files, store.CAFile, withoutSystemd)
	own := []string{"203.0.113.1", "10.77.0.1", "YOUR-KEY-ID", s3test.KeyID, "YOUR-SECRET-KEY", s3test.Secret,
		"s3://s3.eu-west-1.amazonaws.com/acme-backups", store.Address,
		"cube operator doctor", "grep -F '[node-loss]' <(cube operator doctor)"}
	laptop := machines["computer"]
	laptop.file("# Dockerfile\nFROM " + helloimage.Tag + "\nCOPY shop.hcl /\n")
	for _, b := range blocks(readRepositoryFile(t, "website/docs/production.md")) {
		if b.language == "hcl" {
			laptop.file(b.text)
			continue
		}
		where, _, _ := strings.Cut(b.text, "\n")
		targets := regexp.MustCompile(strings.Join(names, "|")).FindAllString(where, -1)
		if len(targets) == 0 {
			t.Fatalf("this block doesn't say where it runs:\n%s", b.text)
		}
		for _, name := range targets {
			script := strings.NewReplacer(own...).Replace(b.text)
			out, ok := strings.CutSuffix(machines[name].run(prelude+script+"printf succeeded"), "succeeded")
			if t.Logf("%s$ %s\n%s", name, script, out); !ok {
				t.Fatalf("the commands failed. The log of m1:\n%s", machines["m1"].run("tail -n 40 ~/log"))
			}
			if m := regexp.MustCompile(`cube server accept ([\w-]+)`).FindStringSubmatch(out); m != nil {
				own = append(own, "CODE-OF-"+strings.ToUpper(name), m[1])
			}
			if m := regexp.MustCompile(`cube1-\S+`).FindString(out); m != "" {
				own = append(own, "INVITATION", m)
			}
		}
	}
	for _, name := range names[:3] {
		waittest.Eventually(t, name+" serves the site", generous, func() error {
			_, err := router.try("curl -fsS -m 10 -H Host:shop.example.com %s", machines[name].host.ip)
			return err
		})
	}
}

// rentForProduction gives a machine its own /etc, Docker with a database image, and a way to the store.
func rentForProduction(t *testing.T, m *machine, store *s3test.Server) *reader {
	t.Helper()
	p := &reader{t: t, host: m, dir: t.TempDir(), home: homeFor(t, 0)}
	if err := os.Symlink(binary, filepath.Join(p.home, "cube")); err != nil {
		t.Fatal(err)
	}
	m.sh(t, "cp -a /etc /run/etc; rm -rf /run/etc/cube; mount --bind /run/etc /etc")
	m.withDocker(t)
	p.file("# Dockerfile\nFROM " + helloimage.Tag + "\nCOPY Dockerfile /var/lib/postgresql/\n" +
		`CMD ["-listen", ":5432"]`)
	m.sh(t, "docker build -t postgres:18 %s", p.dir)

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
