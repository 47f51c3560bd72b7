//go:build integration

package web

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/internal/model"
	"cube/internal/test/tier"
	"cube/internal/test/waittest"
)

// probesPerSeed is the number of requests that TestRealBackends generates for each backend.
var probesPerSeed = tier.Size(400, 1200)

// The programs in testdata/backends answer /admin and /api/staff with the restricted page.
const (
	restrictedPage = "restricted page"
	openPage       = "open page"
)

// The seed fixes every request, and they are sent one after another.
func TestRealBackends(t *testing.T) { probeBackends(t, startBackends(t), 1) }

func probeBackends(t *testing.T, backends []backend, seed uint64) {
	for i, b := range backends {
		g := generator{rand.New(rand.NewPCG(seed, uint64(i)))}
		t.Run(b.name, func(t *testing.T) { searchForBypass(t, b, g) })
	}
}

func searchForBypass(t *testing.T, b backend, g generator) {
	edges := edgesFor(t, b)
	var disguised, served, bypasses int
	for range probesPerSeed {
		p := g.probe()
		if p.sendHTTP1(t, b.address) == restrictedPage && !strings.HasPrefix(p.target, "/admin") &&
			!strings.HasPrefix(p.target, "/api/staff") {
			disguised++
		}
		for layout, e := range edges {
			pages := []string{p.sendHTTP1(t, e.plain.Addr().String()), p.sendHTTP2(e)}
			if i := slices.Index(pages, restrictedPage); i >= 0 {
				t.Errorf("%s: %q reached the restricted page over HTTP/%d", layout, p, i+1)
				bypasses++
			}
			if pages[0] == openPage && pages[1] == openPage {
				served++
			}
		}
		if bypasses >= 10 {
			return
		}
	}
	t.Logf("without an edge, %d disguised requests got the restricted page; with one, %d got the open page",
		disguised, served)
	if min(disguised, served) < probesPerSeed/50 {
		t.Error("that is too few to prove anything")
	}
}

// edgesFor returns an edge for each way to mix open and restricted routes.
func edgesFor(t *testing.T, b backend) map[string]*edge {
	admin, staff, stripped := closedRoute("web.test/admin"), closedRoute("web.test/api/staff"), openRoute("web.test/x")
	stripped.Strip = true
	edges := map[string]*edge{}
	add := func(layout string, e *edge, routes ...model.IngressRoute) {
		e.setRoutes(routes...)
		e.setService("web", b.endpoint)
		e.transport.Protocols = h2cOnly()
		equal(t, layout, e.get("http://web.test/open/page?q=a%20b", "X-Api-Key: 1").body, openPage)
		edges[layout] = e
	}
	add("open host", newEdge(t), openRoute("web.test"), admin, staff)
	add("wildcard behind a proxy", newEdge(t, trustLoopback), openRoute("*.test"), stripped, admin, staff)
	add("restricted host", newEdge(t), closedRoute("web.test"), openRoute("web.test/open"), openRoute("web.test/x"))
	return edges
}

// probe is a request, which may be malformed.
type probe struct{ target, host, header, value string }

// sendHTTP1 returns the response's body.
func (p probe) sendHTTP1(t *testing.T, address string) string {
	conn, err := net.Dial("tcp", address)
	check(t, err)
	defer conn.Close()
	conn.(*net.TCPConn).SetLinger(0) // Closed connections would use up the ports.
	conn.SetDeadline(time.Now().Add(patience))
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\n%s: %s\r\n\r\n", p.target, p.host, p.header, p.value)
	return replyOf(http.ReadResponse(bufio.NewReader(conn), nil)).body
}

func (p probe) sendHTTP2(e *edge) string {
	conn, err := e.transport.NewClientConn(e.t.Context(), "http", "web.test:80") // RoundTrip would retry forever.
	check(e.t, err)
	defer conn.Close()
	// The transport removes the host from Opaque, and sends the rest as it is.
	target := &url.URL{Scheme: "http", Host: "web.test", Opaque: "//" + p.host + p.target}
	return replyOf(conn.RoundTrip(&http.Request{URL: target, Host: p.host,
		Header: http.Header{p.header: {p.value}}})).body
}

// generator disguises requests for the restricted pages.
type generator struct{ *rand.Rand }

func (g generator) oneOf(words string) string {
	list := strings.Fields(words)
	return list[g.IntN(len(list))]
}

func (g generator) probe() probe {
	page := g.oneOf("/admin /admin/ /admin/x /api/staff /api/staff/x")
	p := probe{page, "web.test", "Accept", "*/*"}
	switch open := g.oneOf("/x /open"); g.IntN(10) {
	case 0:
		p.target = open + page
		p.header, p.value = g.header("SCRIPT_NAME X-Script-Name X-Forwarded-Prefix"), open
	case 1:
		p.target = open
		p.header, p.value = g.header("X-Original-URL X-Rewrite-URL X-Forwarded-Uri PATH_INFO REQUEST_URI"), page
	case 2:
		p.target = open
		p.header, p.value = g.header("X-Forwarded-Host Host"), "web.test"+page
	case 3, 4:
		p.target = open + g.oneOf("/.. /%2e. /.%252E /y/../..") + page
	case 5, 6:
		p.target = g.oneOf(`/ /. /x /x/ //x //open /\x /x//y //a@b:1 /index.php /open/index.php /;`) + page
	}
	for range g.IntN(4) {
		p.target = g.mutate(p.target)
	}
	host := g.oneOf(`web.test WEB.test web.test. web.test:80 web.test: %77eb.test a@web.test web.test/admin?`)
	switch {
	case g.IntN(10) == 0:
		p.host = host
	case g.IntN(10) == 0:
		p.target = g.oneOf("http:// HTTPS:// ws:// http:/ http:") + host + p.target
	}
	return p
}

func (g generator) header(names string) string {
	return strings.Replace(g.oneOf(names), g.oneOf("- _"), g.oneOf("- _ . ~"), g.IntN(3))
}

func (g generator) mutate(path string) string {
	i := g.IntN(len(path))
	c := path[i : i+1]
	switch g.IntN(8) {
	case 0, 1:
		c = fmt.Sprintf(g.oneOf("%%%x %%%X %%25%x %%25u00%x"), c)
	case 2:
		c = strings.ToUpper(c)
	case 3:
		c = url.PathEscape(string(rune(path[i]) - 'a' + 'ａ')) // its full-width form
	case 4:
		c += fmt.Sprintf("%%%02X", g.IntN(256))
	case 5:
		c += string(rune(' ' + g.IntN(95)))
	default:
		// The end of a segment is where servers disagree most.
		i += strings.IndexByte(path[i+1:]+"/", '/')
		c = path[i:i+1] + g.oneOf(`/ /. \ ; ;x . + # ? %00 %09 %0A %20 %23 %2F %3F %5C %C2%A0 %20HTTP/1.0%0D%0AX:`)
	}
	return path[:i] + c + path[i+1:]
}

type backend struct {
	name, address string
	endpoint      model.Endpoint
}

func startBackends(t *testing.T) []backend {
	unpacked, err := filepath.Abs("../../../../bin/nginx/usr/sbin")
	check(t, err)
	t.Setenv("PATH", unpacked+":"+os.Getenv("PATH")+":/usr/sbin")
	php, _ := filepath.Glob("/usr/lib/apache2/modules/libphp*.so")
	if len(php) == 0 {
		t.Fatal("Apache's PHP module is missing. To install it, run .ci/install")
	}
	node := startBackend(t, "node app.js")
	return []backend{node,
		startBackend(t, "gunicorn --bind ${HOST}:${PORT} --log-level critical app:app"),
		startBackend(t, "nginx -e stderr -p ${DIR} -c nginx.conf", "${UPSTREAM}", node.address),
		startBackend(t, "apache2 -D FOREGROUND -d ${DIR} -f apache.conf", "${PHP}", php[0]),
	}
}

// startBackend runs a command in a copy of testdata/backends. It replaces the variables in both.
func startBackend(t *testing.T, command string, variables ...string) backend {
	dir, err := os.MkdirTemp("", "backend") // Apache gives up root, and couldn't enter t.TempDir.
	check(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	check(t, os.Chmod(dir, 0o755))
	l := listen(t)
	l.Close()
	address := netip.MustParseAddrPort(l.Addr().String())
	expand := strings.NewReplacer(append(variables, "${DIR}", dir, "${HOST}", address.Addr().String(),
		"${PORT}", fmt.Sprint(address.Port()))...).Replace
	files, _ := filepath.Glob("testdata/backends/*")
	for _, file := range files {
		text, err := os.ReadFile(file)
		check(t, err)
		check(t, os.WriteFile(filepath.Join(dir, filepath.Base(file)), []byte(expand(string(text))), 0o644))
	}
	args := strings.Fields(expand(command))
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = dir
	cmd.Stderr = t.Output()
	// Apache signals its whole process group when it stops.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v. To install it, run .ci/install", err)
	}
	t.Cleanup(func() {
		cmd.Process.Signal(syscall.SIGTERM)
		cmd.Wait()
	})
	waittest.Until(t, args[0]+" listens", patience, func() bool {
		conn, err := net.Dial("tcp", address.String())
		return err == nil && conn.Close() == nil
	})
	return backend{args[0], address.String(), endpointAt(l)}
}
