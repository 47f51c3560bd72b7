//go:build integration

package e2e

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/nftables"

	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

// routedHello is served at http://web.localhost, and at web:8080 inside the cluster.
const routedHello = `task "web" {
  image = "cube/hello:1"
  port "http" { to = 8080 }
  route "web.localhost" { tls = "off" }
}`

// withDocker starts the machine's Docker engine and imports the test image.
func (m *machine) withDocker(t *testing.T, flags ...string) *machine {
	t.Helper()
	log := m.startDocker(t, flags...)
	awaitText(t, "Docker's log", "API listen on", log.String)
	m.importHello(t)
	return m
}

func (m *machine) importHello(t *testing.T) {
	t.Helper()
	if err := helloimage.Import(t.Context(), "unix://"+m.path("/run/docker.sock"), helloimage.Tag,
		helloBinary); err != nil {
		t.Fatal(err)
	}
}

// awaitText waits until the result of get contains want.
func awaitText(t *testing.T, what, want string, get func() string) time.Duration {
	t.Helper()
	return waittest.Eventually(t, fmt.Sprintf("%s has %q", what, want), 150*time.Second, func() error {
		if got := get(); !strings.Contains(got, want) {
			return fmt.Errorf("got:\n%s", tail(got, 40))
		}
		return nil
	})
}

// soloAgent is a cluster of one agent on a machine. Several can share a machine if they have different addresses.
type soloAgent struct {
	*process
	t *testing.T
}

// newSoloAgent prepares an agent whose data directory path is too long for a socket address.
func newSoloAgent(t *testing.T, m *machine, bind string, flags ...string) *soloAgent {
	a := &soloAgent{t: t, process: &process{name: "n1", host: m, bind: bind, log: &lockedBuffer{},
		dir:  filepath.Join(t.TempDir(), strings.Repeat("d", 120)),
		args: append([]string{"-server", "-client", "-bind", bind}, flags...)}}
	t.Cleanup(func() {
		m.halt()
		if t.Failed() {
			log, _ := os.ReadFile(a.edgeFile("edge.log"))
			t.Logf("log of the agent:\n%s\nlog of the edge:\n%s", tail(a.log.String(), 30), tail(string(log), 30))
		}
	})
	return a
}

// boot starts the agent with an empty log and waits until it has connected to its server.
func (a *soloAgent) boot() *soloAgent {
	a.t.Helper()
	a.log = &lockedBuffer{}
	a.start(a.t)
	a.logs("connected: server=")
	return a
}

func (a *soloAgent) logs(want string) {
	a.t.Helper()
	awaitText(a.t, "the agent's log", want, a.log.String)
}

func (a *soloAgent) edgeFile(name string) string { return filepath.Join(a.dir, "client", "edge", name) }

// cube runs a command and returns its output, whether or not it fails.
func (a *soloAgent) cube(args string) string {
	a.t.Helper()
	return a.host.sh(a.t, "CUBE_ADDR=http://%s:5555 %s %s 2>&1 || true", a.bind, cmp.Or(a.exe, binary), args)
}

func (a *soloAgent) says(args, want string) {
	a.t.Helper()
	awaitText(a.t, "cube "+args, want, func() string { return a.cube(args) })
}

func (a *soloAgent) submit(task string) {
	a.t.Helper()
	a.host.sh(a.t, "CUBE_ADDR=http://%s:5555 %s task run -detach - <%s", a.bind, cmp.Or(a.exe, binary),
		write(a.t, "task.hcl", task))
}

// get sends a request for web.localhost to the address, and returns the status and body, or the error.
func (a *soloAgent) get(address, path string) string {
	conn, err := a.host.dial(a.t.Context(), "tcp", address)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(patience))
	fmt.Fprintf(conn, "GET %s HTTP/1.0\r\nHost: web.localhost\r\n\r\n", path)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err.Error()
	}
	body, _ := io.ReadAll(response.Body)
	return fmt.Sprintf("%d %s", response.StatusCode, body)
}

func (a *soloAgent) serves(address, path, want string) {
	a.t.Helper()
	awaitText(a.t, address+path, want, func() string { return a.get(address, path) })
}

// edgePIDs returns the machine's running edge processes.
func (m *machine) edgePIDs() (pids []string) {
	files, _ := filepath.Glob(m.path("/proc/[0-9]*/cmdline")) // the pattern is valid
	for _, file := range files {
		if args, _ := os.ReadFile(file); strings.Contains(string(args), "\x00edge\x00run\x00") {
			pids = append(pids, filepath.Base(filepath.Dir(file)))
		}
	}
	return pids
}

// awaitEdges waits until the machine has the given numbers of edge processes and of Cube's nftables tables.
func (m *machine) awaitEdges(t *testing.T, processes, tables int) (pids []string) {
	t.Helper()
	const format = "(%d edge processes, %d tables)"
	awaitText(t, m.name, fmt.Sprintf(format, processes, tables), func() string {
		found := 0
		if err := inNamespace(string(m.network), func() error {
			all, err := new(nftables.Conn).ListTables()
			for _, table := range all {
				if strings.Count(table.Name, "-") == 1 { // not the protected copy
					found += strings.Count(table.Name, "cube")
				}
			}
			return err
		}); err != nil {
			return err.Error()
		}
		pids = m.edgePIDs()
		return fmt.Sprintf(format, len(pids), found)
	})
	return pids
}
