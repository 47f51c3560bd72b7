//go:build integration

package e2e

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"cube/internal/protocol/identity"
	"cube/internal/test/attack"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/tier"
)

const (
	besiegedHost = "shop.test"
	// The attackers' addresses lead to the router, and so does that of the visitors.
	attackerNetwork = "10.78.0.0/16"
	visitorIP       = "10.79.0.1"
)

const besiegedTask = `task "web" {
  image = %q
  args  = ["-listen", ":80", "-echo-on", ":7"]
  port "http" { to = 80 }
  port "tcp" { to = 7 }
  port "udp" {
    to       = 7
    protocol = "udp"
  }
  resources { memory = 512 }
  route %q {
    port       = "http"
    tls        = "off"
    compress   = true
    access_log = true
    rate_limit = "100000/s"
  }
  expose "7001" { port = "tcp" }
  expose "7002" { port = "udp" }
  update { min_healthy_time = "200ms" }
}`

// siege is a machine with 1 GiB that is server, client and edge, and the world that attacks it.
type siege struct {
	*soloAgent
	world *machine
	token string
}

// assault is an attack on one port.
type assault struct {
	attack.Attack
	port      string
	encrypted bool
}

// TestAttackOnMemory attacks every port of a small machine, from one address and from many. Cube must stay small, and
// serve a visitor and an administrator throughout.
func TestAttackOnMemory(t *testing.T) {
	s := newSiege(t)
	processes, containers := s.cubeProcesses(), s.host.sh(t, "docker ps -q")
	before := s.memory(processes)
	var sockets []net.Conn
	for range 2000 {
		sockets = append(sockets, s.openWebSocket())
	}
	for _, addresses := range []int{1, 1000} {
		for _, group := range assaults() {
			t.Run(fmt.Sprintf("%s from %d", group[0].Name, addresses), func(t *testing.T) {
				peaks := slices.Clone(before)
				stop := meanwhile(t, map[string]func() error{
					"the visitor":       func() error { return s.request("80", besiegedHost, "/work", "") },
					"the administrator": func() error { return s.request("5556", "localhost", "/v1/nodes", s.token) },
					"the measurement": func() error {
						for i, now := range s.memory(processes) {
							peaks[i] = max(peaks[i], now)
						}
						return nil
					},
				})
				s.attack(t, group, addresses)
				stop()
				t.Logf("Cube's processes grew from %v to %v MiB", before, peaks)
				if growth := sum(peaks) - sum(before); growth >= 150 {
					t.Errorf("Cube grew by %d MiB", growth)
				}
			})
		}
	}
	if now := s.cubeProcesses(); !slices.Equal(now, processes) || s.host.sh(t, "docker ps -q") != containers {
		t.Errorf("something was killed: the processes were %v, and are %v", processes, now)
	}
	for i, socket := range sockets {
		const ping, pong = "\x89\x80\x00\x00\x00\x00", "\x8a\x00"
		socket.SetDeadline(time.Now().Add(patience))
		io.WriteString(socket, ping)
		if answer, err := io.ReadAll(io.LimitReader(socket, 2)); string(answer) != pong {
			t.Fatalf("WebSocket %d answers %q, %v", i, answer, err)
		}
	}
}

// assaults returns groups of attacks that run at the same time: each kind on all ports that speak its protocol, and
// then all together.
func assaults() (groups [][]assault) {
	for _, a := range attack.HTTP1(besiegedHost) {
		if a.Name == "idle WebSocket" { // These would compete with the visitor's, who is then the heaviest sender.
			continue
		}
		groups = append(groups, []assault{{a, "80", false}, {a, "443", true}, {a, "5555", true}, {a, "5556", true}})
	}
	for _, a := range attack.HTTP2(besiegedHost) {
		groups = append(groups, []assault{{a, "80", false}, {a, "443", true}})
	}
	handshake := attack.UnfinishedHandshake()
	groups = append(groups,
		[]assault{{handshake, "443", false}, {handshake, "5555", false}, {handshake, "5556", false}})
	groups = append(groups, []assault{
		{attack.Attack{Name: "other ports", Data: make([]byte, 400_000)}, "7001", false},
		{attack.UnfinishedGossip(), "5557", false},
		{attack.Attack{Protocol: identity.ProtocolClient}, "5556", true},
		{attack.Attack{Protocol: identity.ProtocolJoin}, "5556", true},
	})
	all := slices.Concat(groups...)
	all[0].Name = "all at once"
	if tier.Size(true, false) {
		return [][]assault{all}
	}
	return append(groups, all)
}

func newSiege(t *testing.T) *siege {
	world := newRouter(t)
	world.sh(t, "ip route add local %s dev lo; ip address add %s dev lo", attackerNetwork, visitorIP)
	m := world.attach(t, "n1", 1).withDocker(t)
	a := newSoloAgent(t, m, m.ip, "-edge", "-config", write(t, "agent.hcl", `http = "10.77.0.1:5555"`))
	a.exe = withMemoryLimit(t, m, 1<<30)
	s := &siege{soloAgent: a.boot(), world: world}
	a.exe = ""
	a.submit(fmt.Sprintf(besiegedTask, helloimage.Tag, besiegedHost))
	s.token = m.sh(t, "CUBE_ADDR=http://%s:5555 %s token create admin -role admin 2>/dev/null", m.ip, binary)
	awaitText(t, "the site", "<nil>", func() string { return fmt.Sprint(s.request("80", besiegedHost, "/work", "")) })
	return s
}

// withMemoryLimit returns a script that runs Cube in the machine's cgroup, beside its containers, and limits that.
func withMemoryLimit(t *testing.T, m *machine, bytes int) string {
	dir, file := "/sys/fs/cgroup"+m.cgroup, "memory.max"
	if _, err := os.Stat("/sys/fs/cgroup/memory/memory.limit_in_bytes"); err == nil {
		dir, file = "/sys/fs/cgroup/memory"+m.cgroup, "memory.limit_in_bytes"
	}
	m.sh(t, "mkdir -p %s/cube; echo %d >%[1]s/%[3]s", dir, bytes, file)
	script := write(t, "cube", fmt.Sprintf("#!/bin/sh -e\necho $$ >%s/cube/cgroup.procs\nexec %s \"$@\"\n", dir, binary))
	if err := os.Chmod(script, 0o755); err != nil {
		t.Fatal(err)
	}
	return script
}

// cubeProcesses returns the agent, the edge and the tunnel, if that is a process.
func (s *siege) cubeProcesses() (found []string) {
	links, _ := filepath.Glob(s.host.path("/proc/[0-9]*/exe")) // the pattern is valid
	for _, link := range links {
		if target, _ := os.Readlink(link); target == binary {
			found = append(found, filepath.Dir(link))
		}
	}
	if len(found) < 2 {
		s.t.Errorf("Cube's processes are %v", found)
	}
	return found
}

// memory returns what each process uses, in MiB and without the program's code.
func (s *siege) memory(processes []string) (mib []int) {
	for _, dir := range processes {
		status, _ := os.ReadFile(dir + "/status") // The test notices later if one is gone.
		_, rest, _ := strings.Cut(string(status), "RssAnon:")
		var kib int
		fmt.Sscan(rest, &kib)
		mib = append(mib, kib>>10)
	}
	return mib
}

func sum(numbers []int) (total int) {
	for _, n := range numbers {
		total += n
	}
	return total
}

// dial connects from one of the world's addresses. A small window keeps the test's own sockets from using much memory.
func (s *siege) dial(ctx context.Context, protocol string, from netip.Addr, port string) (net.Conn, error) {
	leave, err := enterNamespace(string(s.world.network))
	if err != nil {
		return nil, err
	}
	defer leave()
	dialer := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		var err error
		raw.Control(func(fd uintptr) {
			err = errors.Join(unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, 4096),
				unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1),
				unix.Bind(int(fd), &unix.SockaddrInet4{Addr: from.As4()}))
		})
		return errors.Join(err, leave())
	}}
	return dialer.DialContext(ctx, protocol, net.JoinHostPort(s.host.ip, port))
}

// request makes one attempt, on a new connection. With a token, it uses TLS.
func (s *siege) request(port, host, path, token string) error {
	conn, err := s.dial(s.t.Context(), "tcp4", netip.MustParseAddr(visitorIP), port)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(patience))
	header := "Cookie: a=" + strings.Repeat("x", 8000)
	if token != "" {
		conn, header = tls.Client(conn, &tls.Config{InsecureSkipVerify: true}), "Authorization: Bearer "+token
	}
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\n%s\r\n\r\n", path, host, header)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err
	}
	if _, err := io.ReadAll(response.Body); err != nil || response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d, %v", response.StatusCode, err)
	}
	return nil
}

func (s *siege) openWebSocket() net.Conn {
	conn, err := s.dial(s.t.Context(), "tcp4", netip.MustParseAddr(visitorIP), "80")
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(patience))
	io.WriteString(conn, attack.Upgrade(besiegedHost))
	if response, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || response.StatusCode != 101 {
		s.t.Fatalf("no WebSocket: %+v, %v", response, err)
	}
	return conn
}

// meanwhile repeats each check until stop is called. The first failure ends a check.
func meanwhile(t *testing.T, checks map[string]func() error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for name, check := range checks {
		running.Go(func() {
			n := 0
			for pace := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-pace {
				n++
				if err := check(); err != nil {
					t.Errorf("%s failed at attempt %d: %v", name, n, err)
					return
				}
			}
			t.Logf("%s succeeded %d times", name, n)
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// attack opens a bounded number of connections, sends junk to the UDP ports meanwhile, and holds them for a moment.
func (s *siege) attack(t *testing.T, group []assault, addresses int) {
	const connections, senders = 6000, 16
	ctx, cancel := context.WithTimeout(t.Context(), generous)
	defer cancel()
	var next atomic.Int64
	var running sync.WaitGroup
	for range senders {
		running.Go(func() {
			for i := next.Add(1); i <= connections && ctx.Err() == nil; i = next.Add(1) {
				a, n := group[int(i)%len(group)], int(i)/len(group)
				if a.Protocol == "h2" && len(a.Data) > 1000 && n >= 100 { // Each expands to megabytes.
					continue
				}
				n = 1 + int(i)%addresses
				from := netip.AddrFrom4([4]byte{10, 78, byte(n >> 8), byte(n)})
				s.send(ctx, a, from)
				if i%2 == 0 {
					s.sendDatagrams(ctx, from)
				}
			}
		})
	}
	running.Wait()
	if ctx.Err() != nil {
		t.Errorf("the machine has only accepted %d connections", next.Load())
	}
	for range 10 { // The edge accepts connections in order, so it holds all that it will.
		if err := s.request("80", besiegedHost, "/work?delay=100ms", ""); err != nil {
			t.Errorf("a visitor failed at the height of the attack: %v", err)
		}
	}
}

// send leaves the connection open until ctx is done. Cube may hang up at any point.
func (s *siege) send(ctx context.Context, a assault, from netip.Addr) {
	conn, err := s.dial(ctx, "tcp4", from, a.port)
	if errors.Is(err, syscall.ECONNREFUSED) {
		s.t.Errorf("port %s is closed", a.port)
	}
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() {
		conn.(*net.TCPConn).SetLinger(0)
		conn.Close()
	})
	conn.SetDeadline(time.Now().Add(5 * time.Second))
	var to io.Writer = conn
	if a.encrypted {
		to = tls.Client(conn, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{a.Protocol}})
	}
	to.Write(a.Data)
}

func (s *siege) sendDatagrams(ctx context.Context, from netip.Addr) {
	const wireGuardInitiation = 1
	junk := make([]byte, 148)
	junk[0] = wireGuardInitiation
	for _, port := range []string{"5557", "5558", "7002"} {
		if conn, err := s.dial(ctx, "udp4", from, port); err == nil {
			conn.Write(junk)
			conn.Close()
		}
	}
}
