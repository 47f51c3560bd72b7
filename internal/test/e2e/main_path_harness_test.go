//go:build integration && rclone && long

package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"cube/agent/server/storage/backup/s3test"
	"cube/internal/lib/httpio"
	"cube/internal/lib/version"
	"cube/internal/test/waittest"
)

// guide has what the main path needs: a laptop, machines, a bucket, DNS, a certificate authority and a chat.
type guide struct {
	t        *testing.T
	router   *machine
	laptop   *reader
	machines map[string]*rentedMachine
	store    *s3test.Server
	zone     pebbleZone
	prelude  string
	calls    lockedBuffer // the paths and bodies that the chat and the heartbeat's service have received
	own      []string     // pairs of the page's values and the reader's
	invited  string       // the latest invitation
}

func newGuide(t *testing.T, machines int) *guide {
	g := &guide{t: t, router: newRouter(t), store: s3test.Start(t), machines: map[string]*rentedMachine{}}
	g.laptop = newLaptop(t, g.router, buildPackage(t, version.Number))
	g.laptop.host.withDocker(t, "--registry-mirror", "http://"+mirror, "--insecure-registry", mirror)
	g.laptop.host.loadImage(t, "cube/python:1", pythonImage)
	for i := 1; i <= machines; i++ {
		g.rent(i)
	}
	g.startDNS()
	g.startMirror()
	g.publish("postgres:18")
	acme, root := g.startAuthority()
	receiver := g.startReceiver()
	g.prelude = fmt.Sprintf("set -eo pipefail; export USER=ada CURL_CA_BUNDLE=%q\n", root)
	g.own = []string{"203.0.113.", "10.77.0.", "YOUR-KEY-ID", s3test.KeyID, "YOUR-SECRET-KEY", s3test.Secret,
		"s3://s3.eu-west-1.amazonaws.com/shop-backups", g.store.Address, "shop.example.com", shopHost,
		"https://chat.example.com", receiver, "https://checks.example.com", receiver,
		"# cluster.hcl\n", "# cluster.hcl\n" + acme}
	t.Cleanup(g.logFailure)
	return g
}

func (g *guide) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *guide) logFailure() {
	if g.t.Failed() {
		g.t.Logf("the calls to the two URLs:\n%s", &g.calls)
	}
}

// rent adds a bare machine. Its files only lead Docker and Cube to the test's stand-ins for the internet.
func (g *guide) rent(number int) {
	m := rentMachine(g.t, g.router, g.laptop, number)
	g.machines[m.name] = m
	authority, err := os.ReadFile(g.store.CAFile)
	g.must(err)
	m.sh(g.t, `save() { echo "$2" | install -D -m 644 /dev/stdin "$1"; }
		save /etc/docker/daemon.json '{"registry-mirrors": ["http://%[1]s"], "insecure-registries": ["%[1]s"]}'
		save /etc/ssl/certs/store.pem '%s'
		save /etc/cube/edge.hcl 'edge { public_addresses = ["%s"] }'`, mirror, authority, m.ip)
	g.reachStore(m.machine)
}

func (g *guide) powerOn(name string) {
	g.machines[name].powerOn()
	g.reachStore(g.machines[name].machine)
}

// reachStore gives a machine a way to the store, which listens on the test's own loopback interface.
func (g *guide) reachStore(m *machine) {
	address, err := url.Parse(g.store.Address)
	g.must(err)
	listener := g.listen(m, "127.0.0.1:"+address.Port())
	go func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			if far, err := net.Dial("tcp", listener.Addr().String()); err == nil {
				go httpio.Splice(g.t.Context(), near, far)
			} else {
				near.Close()
			}
		}
	}()
}

func (g *guide) listen(m *machine, address string) (listener net.Listener) {
	g.must(inNamespace(string(m.network), func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	}))
	g.t.Cleanup(func() { listener.Close() })
	return listener
}

// mirror takes the place of Docker Hub. Only administrators and operators may run an image that is merely on a node.
const mirror = routerIP + ":5000"

func (g *guide) startMirror() {
	config := fmt.Sprintf("version: 0.1\nstorage: {filesystem: {rootdirectory: /run/mirror}}\nhttp: {addr: %q}", mirror)
	log := g.router.daemon(g.t, "docker-registry", "serve", write(g.t, "mirror.yml", config))
	awaitText(g.t, "the mirror's log", "listening on", log.String)
}

// publish offers our stand-in for an official image under that image's name.
func (g *guide) publish(image string) {
	name := mirror + "/library/" + image
	g.laptop.host.loadImage(g.t, "cube/"+image, name)
	g.laptop.host.sh(g.t, "docker push %s", name)
}

// shopHost takes the place of the pages' host name.
const shopHost = "shop.test"

func (g *guide) startDNS() {
	go dns.ActivateAndServe(g.listen(g.router, routerIP+":53"), nil, &g.zone)
	go dns.ActivateAndServe(nil, g.router.listenUDP(g.t, routerIP+":53"), &g.zone)
	g.pointDNS("10.77.0.1")
}

func (g *guide) pointDNS(addresses ...string) {
	for _, prefix := range []string{"", "staging.", "42-shop.pr."} {
		g.zone.point(prefix+shopHost, addresses...)
	}
}

// startAuthority runs Pebble as a program, because the one of newPebble can't reach other machines. It returns the
// cluster's acme block, and the file with the root certificate.
func (g *guide) startAuthority() (settings, root string) {
	dir := g.t.TempDir()
	out, err := exec.Command("go", "build", "-o", dir, "github.com/letsencrypt/pebble/v2/cmd/pebble").CombinedOutput()
	if err != nil {
		g.t.Fatalf("build Pebble: %v: %s", err, out)
	}
	g.router.sh(g.t, "cd %s; openssl req -x509 -newkey rsa:2048 -nodes -keyout key -out cert -subj /CN=pebble "+
		"-addext subjectAltName=IP:%s", dir, routerIP)
	config := write(g.t, "pebble.json", `{"pebble": {"listenAddress": ":14000", "managementListenAddress": ":15000",
		"certificate": "cert", "privateKey": "key", "httpPort": 80, "tlsPort": 443}}`)
	log := g.router.daemon(g.t, "env", "--chdir", dir, "PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0",
		"./pebble", "-config", config, "-dnsserver", routerIP+":53")
	awaitText(g.t, "Pebble's log", "ACME directory available", log.String)
	certificate := g.router.sh(g.t,
		"cd %s; curl -fsS --retry 5 --retry-connrefused --cacert cert -o root https://%s:15000/roots/0; cat cert",
		dir, routerIP)
	settings = fmt.Sprintf("acme {\ndirectory = \"https://%s:14000/dir\"\nresolvers = [%[1]q]\nca = %q\n}\n",
		routerIP, certificate)
	return settings, filepath.Join(dir, "root")
}

// startReceiver returns the URL of a server that records its calls.
func (g *guide) startReceiver() string {
	listener := g.listen(g.router, routerIP+":0")
	server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // A partial body fails the checks.
		fmt.Fprintf(&g.calls, "%s %s\n", r.URL.Path, body)
	})}
	go server.Serve(listener)
	g.t.Cleanup(func() { server.Close() })
	return "http://" + listener.Addr().String()
}

// section is the part of a page under one heading.
type section struct{ title, text string }

func (g *guide) sections(page string) (all []section) {
	for _, part := range strings.Split(readRepositoryFile(g.t, "website/docs/"+page), "\n## ")[1:] {
		title, text, _ := strings.Cut(part, "\n")
		all = append(all, section{title, text})
	}
	return all
}

// follow does what a section's blocks say. Unlike TestDocumentation, it also runs sh blocks, and every command must
// succeed. They all run on the laptop.
func (g *guide) follow(s section) {
	for _, b := range blocks(s.text) {
		switch b.language {
		case "sh":
			g.run(b.text)
		case "console":
			g.transcript(b.text)
		default:
			b.text = g.personalize(b.text)
			g.laptop.save(b)
		}
	}
}

func (g *guide) personalize(text string) string {
	text = regexp.MustCompile(`[A-Z]+-INVITATION`).ReplaceAllLiteralString(text, g.invited)
	return strings.NewReplacer(g.own...).Replace(text)
}

func (g *guide) transcript(text string) {
	onlyLooks := regexp.MustCompile(`^(curl -sS \S+|cube cluster status)$`)
	for _, step := range strings.Split("\n"+text, "\n$ ")[1:] {
		command, want, _ := strings.Cut(step, "\n")
		if onlyLooks.MatchString(command) {
			g.await(command, want)
		} else if err := g.compare(want, g.run("set +e; "+command)); err != nil {
			g.t.Errorf("$ %s\n%v", command, err)
		}
	}
}

// compare ignores which machine or instance Cube has chosen, besides all that normalize ignores. It also ignores
// the shop's version: behind a mirror, Cube only learns the image's volumes in the second run, which adds one.
func (g *guide) compare(want, got string) error {
	choice := regexp.MustCompile(`\bm[123]\b|web\[\d\]|"shop" (\(from )?version \d+( back to \d+)?`)
	want = normalize(choice.ReplaceAllString(g.personalize(want), "ANY"))
	got = normalize(choice.ReplaceAllString(got, "ANY"))
	if !matches(want, got) {
		return fmt.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
	return nil
}

func (g *guide) try(script string) (out string, ok bool) {
	script = g.prelude + g.personalize(script) + "\n[ $? = 0 ] && printf succeeded"
	return strings.CutSuffix(g.laptop.runWithin(10*time.Minute, script), "succeeded")
}

// run runs a script on the laptop that must succeed, and returns its output.
func (g *guide) run(script string) string {
	g.t.Helper()
	out, ok := g.try(script)
	g.t.Logf("$ %s\n%s", script, out)
	if !ok {
		g.t.Fatal("the commands failed")
	}
	if invitation := regexp.MustCompile(`cube1-[\w-]+`).FindString(out); invitation != "" {
		g.invited = invitation
	}
	return strings.TrimSpace(out)
}

// says runs a script on the laptop, which must succeed and print want, among other things.
func (g *guide) says(script, want string) {
	g.t.Helper()
	if !strings.Contains(g.run(script), want) {
		g.t.Errorf("want %q in that output", want)
	}
}

// await repeats a script on the laptop until its whole output matches.
func (g *guide) await(script, want string) {
	g.t.Helper()
	waittest.Eventually(g.t, script, generous, func() error {
		got, _ := g.try(script)
		return g.compare(want, got)
	})
}
