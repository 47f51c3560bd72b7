//go:build integration

package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

// These are the columns and the rows of the table in networking.md.
const (
	fromOutside = "Another machine"
	fromNode    = "A node's programs"
	fromFriend  = "A task that the port allows"
	fromOther   = "Any other task"

	toPublic     = "Public port"
	toName       = "Private port, by name"
	toHostPort   = "Private port, by host port"
	toUndeclared = "Undeclared port"
	toLoopback   = "The node's loopback"
	toMetadata   = "Metadata service"
)

// accessMatrix is a cluster with every kind of caller and of port. n2 has no Docker, and a strict firewall.
type accessMatrix struct {
	*routing
	open    map[[2]string]bool // by row and column; cells that make no sense are missing
	callers []accessCaller
	doors   []door
}

type accessCaller struct {
	column, name, node string
	network            network
}

// door is an address that echoes TCP and UDP.
type door struct {
	row, address string
	node         string // set if the address means something else on other nodes
}

// TestWhoReachesWhat tries every kind of caller against every kind of port, and compares the result with the docs.
func TestWhoReachesWhat(t *testing.T) {
	t.Parallel()
	m := newAccessMatrix(t)
	m.holds("at first")
	m.comesToSay(generous, metadataIP, "task", "status", "other:exec-n2")
	m.downloadsHaveTheTasksRights()

	for _, node := range m.clients {
		m.edgeOn(node).kill(t)
		node.end(t, syscall.SIGKILL)
	}
	m.staysClosed("without Cube's processes")
	for _, node := range m.clients {
		node.host.sh(t, "rm %s", edgeFile(node, "table")) // The instances must remember their addresses and ports.
		node.start(t)
		m.staysClosed("while " + node.name + " starts")
	}
	m.holds("after a crash")

	m.deployTargets("2")
	upgraded := filepath.Join(filepath.Dir(m.servers[0].dir), "cube")
	m.router.sh(t, "cp %s %s; echo >>%[2]s", binary, upgraded)
	m.clients[0].args[1] = write(t, "off.hcl", "client { raw_exec = true }") // Its sandboxes must stay protected.
	for _, node := range m.clients {
		node.end(t, syscall.SIGTERM)
		node.exe = upgraded
		node.start(t)
	}
	m.comesToSay(generous, "no longer enabled", "node", "status", "n1")
	m.holds("after an update")

	m.clients[0].end(t, syscall.SIGTERM)
	m.holds("with a stopped agent")

	n1, edge := m.clients[0].host, m.edgeOn(m.clients[0]).pid
	n1.sh(t, "kill -STOP %s; iptables-save >/run/rules; nft flush ruleset; iptables-restore </run/rules", edge)
	m.staysClosed("before the edge has noticed a reload")
	n1.sh(t, "kill -CONT %s", edge)
	m.clients[1].host.sh(t, "nft flush ruleset; %s", strictFirewall)
	m.holds("after a reload of the firewall")

	m.oldEntriesFail()
}

const strictFirewall = `nft 'add table inet host; add chain inet host forward { type filter hook forward priority 0; ` +
	`policy drop; }'; iptables -A FORWARD -j REJECT`

func newAccessMatrix(t *testing.T) *accessMatrix {
	flags := []string{"-config", write(t, "agent.hcl", "client {\nsandbox = [\"*\"]\nraw_exec = true\n}")}
	s := newSite(t, newRouter(t), nil, flags)
	s.applySettings(patientSettings)
	n2 := &process{name: "n2", host: s.router.attach(t, "n2", 2), dir: s.clients[0].dir + "-2", log: &lockedBuffer{}}
	n2.bind = n2.host.ip
	n2.args = append(slices.Clone(flags), "-client", "-join", s.servers[0].bind, "-invite",
		strings.TrimSpace(s.does("node", "invite", "-t", "{{.Invitation}}")))
	n2.host.sh(t, "echo 0 >/proc/sys/net/ipv4/ip_forward; %s", strictFirewall)
	s.clients = append(s.clients, n2)
	n2.start(t)
	s.awaitNodes()
	s.router.sh(t, "ip address add %s/32 dev lan", metadataIP)
	s.router.daemon(t, helloBinary, "-listen", ":0", "-echo-on", metadataIP+":7")

	m := &accessMatrix{routing: &routing{site: s}, open: readAccessTable(t)}
	m.deployTargets("1")
	for i, node := range s.clients {
		node.host.daemon(t, helloBinary, "-listen", ":0", "-echo-on", "127.0.0.1:7")
		stranger := s.router.attach(t, "x"+node.name, 11+i)
		stranger.sh(t, "ip route add %s via %s", api.DefaultNetworkRange, node.bind)
		m.callers = append(m.callers, accessCaller{fromNode, node.name, node.name, node.host.network},
			accessCaller{fromOutside, stranger.name, node.name, stranger.network})
	}
	for namespace, column := range map[string]string{"default": fromFriend, "other": fromOther} {
		for _, name := range []string{"docker-n1", "exec-n1", "exec-n2", "qemu-n2"} {
			a := m.runTask(namespace, name, name, "", "")
			m.callers = append(m.callers, accessCaller{column, a.Job, a.NodeName, m.programOf(a).network()})
		}
	}
	return m
}

func readAccessTable(t *testing.T) map[[2]string]bool {
	text, err := os.ReadFile("../../../website/docs/guides/networking.md")
	_, section, _ := strings.Cut(string(text), "### Who reaches what\n\n")
	table, _, _ := strings.Cut(section, "\n\n")
	lines := strings.Split(table, "\n")
	cells := func(line string) []string { return strings.Split(strings.Trim(line, "| "), " | ") }
	open := map[[2]string]bool{}
	for _, line := range lines {
		for i, cell := range cells(line) {
			if cell == "yes" || cell == "no" {
				open[[2]string{cells(line)[0], cells(lines[0])[i]}] = cell == "yes"
			}
		}
	}
	if len(open) == 0 {
		t.Fatalf("the docs have no table: %v", err)
	}
	return open
}

// runTask runs hello, or a guest that halts. The kind is the driver and the node, such as "exec-n1".
func (m *accessMatrix) runTask(namespace, name, kind, args, body string) *api.Allocation {
	m.t.Helper()
	driver, node, _ := strings.Cut(kind, "-")
	file := helloBinary
	args = `args = ["-listen", ":0", ` + args + "]\n"
	switch driver {
	case "docker":
		body += args + fmt.Sprintf("image = %q", helloimage.Tag)
	case "raw_exec":
		body += args + fmt.Sprintf("command = %q", file)
	case "exec":
		body += args + fmt.Sprintf("command = \"/artifacts/hello\"\nartifact \"hello\" { source = %q }", file)
	case "qemu":
		file = write(m.t, "disk", "\xfa\xf4"+strings.Repeat("\x00", 508)+"\x55\xaa")
		body += fmt.Sprintf("config {\ndisk = \"d\"\nemulate = true\n}\nartifact \"d\" { source = %q }", file)
	}
	m.does("run", "-namespace", namespace, "-allow-read", file, write(m.t, "task.hcl", fmt.Sprintf(
		"task %q {\ndriver = %q\n%s%s\nshutdown_delay = \"0s\"\nupdate { min_healthy_time = \"0s\" }\n"+
			"resources {\ncpu = 0.01\nmemory = 256\n}\n}", name, driver, on(node), body)))
	all := m.of(api.QualifiedName(namespace, name))
	return all[len(all)-1]
}

// programOf also finds the program of a sandbox. QEMU makes a guest's connections, so it stands for the guest.
func (m *accessMatrix) programOf(a *api.Allocation) guest {
	host := m.nodeOf(a)
	pid := host.sh(m.t, "grep -ls /cube/%s /proc/[0-9]*/cgroup | head -1 | cut -d/ -f3", a.ID)
	if pid == "" {
		return m.processOf(a)
	}
	return guest{host, pid}
}

// runEcho runs a task with a TCP and a UDP port that have the given host port.
func (m *accessMatrix) runEcho(namespace, name, kind string, port int, public bool, version string) *api.Allocation {
	body := fmt.Sprintf("env = { VERSION = %q }\n", version)
	for _, protocol := range []string{"tcp", "udp"} {
		body += fmt.Sprintf("port %q {\nprotocol = %[1]q\nstatic = %d\nto = 7\npublic = %t\n}\n",
			protocol, port, public)
	}
	return m.runTask(namespace, name, kind, `"-echo-on", ":${CUBE_PORT_tcp}"`, body)
}

func (m *accessMatrix) deployTargets(version string) {
	m.doors = []door{{toLoopback, "127.0.0.1:7", ""}, {toMetadata, metadataIP + ":7", ""}}
	for i, kind := range []string{"docker-n1", "exec-n1", "raw_exec-n1", "exec-n2"} {
		public := m.runEcho("default", fmt.Sprint("public", i), kind, 7100+i, true, version)
		private := m.runEcho("default", fmt.Sprint("private", i), kind, 7200+i, false, version)
		m.doors = append(m.doors, door{toPublic, fmt.Sprint(m.nodeOf(public).ip, ":", 7100+i), ""},
			door{toName, m.addressOf(private.Job), ""}, door{toHostPort, hostPortOf(private), ""})
		if kind == "raw_exec-n1" { // It also listens on the machine's own address.
			m.doors = append(m.doors, door{toHostPort, fmt.Sprint(m.nodeOf(private).ip, ":", 7200+i), "n1"})
			continue
		}
		hidden := m.runTask("default", fmt.Sprint("hidden", i), kind, `"-echo-on", ":7"`, "")
		address := m.nodeOf(hidden).sh(m.t, "nsenter -n -t %s ip -4 -br address show eth0 | grep -o '10[.]82[0-9.]*'",
			m.programOf(hidden).pid)
		m.doors = append(m.doors, door{toUndeclared, address + ":7", hidden.NodeName})
	}
}

func (m *accessMatrix) addressOf(job string) string {
	return strings.TrimSpace(m.does("service", "-t", "{{(index . 0).Address}}", job)) + ":7"
}

// echoesFrom reports whether an address echoes in time.
func echoesFrom(from network, protocol, address string, timeout time.Duration) bool {
	if protocol == "udp" { // The socket isn't connected, because a server may answer from another of its addresses.
		return inNamespace(string(from), func() error {
			conn, err := net.ListenUDP("udp4", nil)
			if err != nil {
				return err
			}
			defer conn.Close()
			conn.SetDeadline(time.Now().Add(timeout))
			_, err = conn.WriteToUDPAddrPort([]byte("hello"), netip.MustParseAddrPort(address))
			if err == nil {
				_, err = conn.Read(make([]byte, 5))
			}
			return err
		}) == nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	conn, err := from.dial(ctx, protocol, address)
	if err != nil {
		return false
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(timeout))
	_, err = io.WriteString(conn, "hello")
	if err == nil {
		_, err = conn.Read(make([]byte, 5))
	}
	return err == nil
}

// try makes the calls that the table allows, or those that it forbids, and returns the surprises.
func (m *accessMatrix) try(allowed bool) (surprises error) {
	var mu sync.Mutex
	var calls sync.WaitGroup
	untried := maps.Clone(m.open)
	for _, c := range m.callers {
		for _, d := range m.doors {
			cell := [2]string{d.row, c.column}
			delete(untried, cell)
			if open, listed := m.open[cell]; !listed || open != allowed || (d.node != "" && d.node != c.node) {
				continue
			}
			for _, protocol := range []string{"tcp", "udp"} {
				calls.Go(func() {
					if echoesFrom(c.network, protocol, d.address, 2*dropWait) != allowed {
						mu.Lock()
						defer mu.Unlock()
						surprises = errors.Join(surprises, fmt.Errorf("%s to %s %s %q: want open = %t", c.name,
							protocol, d.address, cell, allowed))
					}
				})
			}
		}
	}
	calls.Wait()
	if len(untried) > 0 {
		m.t.Fatalf("nothing tries these cells: %q", slices.Collect(maps.Keys(untried)))
	}
	return surprises
}

// staysClosed gives the rules no time, because they must never be open.
func (m *accessMatrix) staysClosed(when string) {
	m.t.Helper()
	if err := m.try(false); err != nil {
		m.t.Fatalf("%s:\n%v", when, err)
	}
}

func (m *accessMatrix) holds(when string) {
	m.t.Helper()
	m.staysClosed(when)
	waittest.Eventually(m.t, "the allowed calls work "+when, generous, func() error { return m.try(true) })
	m.staysClosed(when)
}

// downloadsHaveTheTasksRights names each door as an artifact. An echo is an invalid response.
func (m *accessMatrix) downloadsHaveTheTasksRights() {
	want := map[string]string{}
	for i, d := range m.doors {
		if d.node == "n2" || d.row == toName { // The edge accepts a connection before it decides.
			continue
		}
		name := fmt.Sprint("fetch", i)
		m.does("run", "-detach", "-namespace", "other", write(m.t, "task.hcl", fmt.Sprintf(
			"task %q {\nimage = %q\n%sresources { cpu = 0.01 }\n"+
				"artifact \"a\" {\nsource = %q\nsha256 = \"%064d\"\n}\n}", name, helloimage.Tag, on("n1"),
			"http://"+d.address, i)))
		switch {
		case m.open[[2]string{d.row, fromOther}]:
			want[name] = "the response is invalid"
		case d.row == toLoopback || d.row == toMetadata:
			want[name] = "loopback or link-local"
		default:
			want[name] = "connection refused"
		}
	}
	for name, text := range want {
		m.comesToSay(generous, text, "task", "status", "other:"+name)
		m.does("stop", "-detach", "other:"+name)
	}
}

// oldEntriesFail gives a port on n2 to another namespace, while n1 has no agent to tell its edge.
func (m *accessMatrix) oldEntriesFail() {
	name, n1 := m.addressOf("private3"), m.clients[0].host.network
	m.does("stop", "private3")
	thief := m.runEcho("other", "thief", "exec-n2", 7203, false, "1")
	for _, protocol := range []string{"tcp", "udp"} {
		if !echoesFrom(n1, protocol, hostPortOf(thief), patience) {
			m.t.Errorf("the port's new owner doesn't answer %s", protocol)
		}
		if echoesFrom(n1, protocol, name, 2*dropWait) {
			m.t.Errorf("an old entry leads %s to the port's new owner", protocol)
		}
	}
}
