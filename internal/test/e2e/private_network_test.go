//go:build integration

package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/test/waittest"
)

const (
	// publicNet looks like the Internet to the agents. It only exists in the test's namespaces.
	publicNet  = "45.45.45."
	metadataIP = "169.254.169.254"
	tunnelPort = "5558"
	// dropWait is how long a test waits for an answer to packets that must be dropped.
	dropWait = time.Second
)

// rented is a cluster of machines that only have public addresses. n1 is also the server and the edge.
type rented struct {
	*routing
	db, app   *api.Allocation // on n2 and n3
	dbAddress string
}

// database returns a task on n2 that also echoes TCP and UDP. The settings apply to the two ports that do so.
func database(settings string) workload {
	return workload{name: "db", args: `"-echo-on", ":7"`, task: fmt.Sprintf(`%s
  port "tcp" {
    to = 7
    %s
  }
  port "udp" {
    to       = 7
    protocol = "udp"
    %[2]s
  }`, on("n2"), settings)}
}

// TestPrivateNetwork attacks a cluster with default settings from outside, from the cable and from its own tasks.
func TestPrivateNetwork(t *testing.T) {
	t.Parallel()
	r := newRented(t)
	r.db = r.deploy(database(""))[0]
	r.app = r.deploy(workload{name: "app", args: `"-echo-on", ":9"`, task: on("n3")})[0]
	r.dbAddress = r.resolve(r.app, "db")
	for _, s := range []struct {
		name string
		test func(*testing.T)
	}{
		{"port scan", r.portScan},
		{"forged routes", r.forgedRoutes},
		{"capture", r.nothingIsReadable},
		{"large datagram", r.largeDatagram},
		{"callers", r.callersOnAnyNode},
		{"small packets", r.smallPackets},
		{"other namespace", r.otherNamespace},
		{"allow", r.changeAllow},
		{"side doors", r.sideDoors},
		{"firewall flush", r.firewallFlush},
		{"upgrade and outage", r.upgradeAndOutage},
		{"blocked tunnel", r.blockedTunnel},
		{"removed node", r.removedNode},
		{"stopped edge", r.stoppedEdge},
	} {
		t.Run(s.name, func(inner *testing.T) {
			r.t = inner
			defer func() { r.t = t }()
			s.test(inner)
		})
	}
}

// newRented forms a cluster as the README says, without telling any agent its address.
func newRented(t *testing.T) *rented {
	s := &site{fleet: &fleet{t: t}, router: newRouter(t)}
	s.router.sh(t, "ip address add %s254/24 dev lan; ip address add %s/32 dev lan", publicNet, metadataIP)
	s.router.daemon(t, helloBinary, "-listen", metadataIP+":80")
	dir := t.TempDir()
	t.Cleanup(s.logFailure)
	for i := 1; i <= 3; i++ {
		m := s.router.attach(t, fmt.Sprint("n", i), i)
		m.ip = fmt.Sprint(publicNet, i)
		m.sh(t, "ip address flush dev eth0; ip address add %s/24 dev eth0; ip route add default via %s254",
			m.ip, publicNet)
		p := &process{name: m.name, host: m.withDocker(t), bind: m.ip, dir: filepath.Join(dir, m.name),
			log: &lockedBuffer{}, args: []string{"-client", "-join", publicNet + "1"}}
		s.clients = append(s.clients, p)
		if i > 1 {
			p.start(t)
			s.does("node", "accept", s.codeOf(p))
			continue
		}
		p.args = []string{"-server", "-client", "-edge", "-config", write(t, "n1.hcl", "client { raw_exec = true }")}
		s.servers = []*process{p}
		p.start(t)
		s.agentLogs(p, "cube agent -client -join "+m.ip)
		s.applySettings(patientSettings)
	}
	s.awaitNodes()
	return &rented{routing: &routing{site: s, edges: s.servers}}
}

func hostPortOf(a *api.Allocation) string { return fmt.Sprint(a.NodeAddress, ":", a.Ports[0].Host) }

func (r *rented) containerIP(a *api.Allocation) string {
	return r.nodeOf(a).sh(r.t, "docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "+
		"$(docker ps -qf label=cube.alloc=%s)", a.ID)
}

// callDB connects the app to the database.
func (r *rented) callDB(protocol string) net.Conn {
	return r.processOf(r.app).network().connect(r.t, protocol, r.dbAddress+":7")
}

// knock sends an HTTP request to a TCP port, and returns nil if anything comes back in time.
func knock(from network, address string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	conn, err := from.dial(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(timeout))
	_, err = io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n")
	if err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	return err
}

func (r *rented) reaches(from network, address string) {
	r.t.Helper()
	waittest.Eventually(r.t, address+" answers", 100*time.Second,
		func() error { return knock(from, address, 3*time.Second) })
}

// refusal returns an error unless a connection fails without a timeout.
func refusal(from network, address string) error {
	if err := knock(from, address, patience); err == nil || os.IsTimeout(err) {
		return fmt.Errorf("the connection to %s was not refused: %v", address, err)
	}
	return nil
}

func (r *rented) portScan(t *testing.T) {
	r.deploy(workload{name: "git", args: `"-echo-on", ":22"`, task: on("n2") + `
  port "ssh" {
    to     = 22
    static = 2222
    public = true
  }
  port "admin" {
    to     = 80
    at     = 8081
    static = 8081
  }
  expose "7001" { port = "ssh" }`})
	r.does("task", "run", write(t, "raw.hcl", fmt.Sprintf(`task "raw" {
  driver  = "raw_exec"
  command = %q
  args    = ["-listen", ":${CUBE_PORT_http}"]
  port "http" { at = 80 }
  update { min_healthy_time = "200ms" }
}`, helloBinary)))
	r.responds(http.StatusOK, 50*time.Second, r.calling(r.app, "raw"))
	// The machine's own programs stay reachable, even among the ports that Cube assigns.
	r.clients[2].host.daemon(t, helloBinary, "-listen", ":31999")
	r.reaches(r.router.network, publicNet+"3:31999")
	r.reaches(r.router.network, publicNet+"1:7001")

	for i, want := range []string{"80 443 5556 5557 7001", "2222 5557", "5557 31999"} {
		if out := r.openPorts(r.clients[i].bind); out != want {
			t.Errorf("the open ports of %s are %q, want %q", r.clients[i].name, out, want)
		}
	}
}

// openPorts tries every TCP port of a machine from outside.
func (r *rented) openPorts(ip string) string {
	var open []string
	dropped := 0
	address := netip.MustParseAddr(ip).As4()
	if err := inNamespace(string(r.router.network), func() error {
		for port := 1; port < 1<<16; port++ {
			switch probePort(&unix.SockaddrInet4{Addr: address, Port: port}) {
			case nil:
				open = append(open, strconv.Itoa(port))
			case unix.EINPROGRESS, unix.EALREADY:
				dropped++
			}
			if dropped > 10 {
				return errors.New("more ports are filtered than the instances have")
			}
		}
		return nil
	}); err != nil {
		r.t.Fatal(err)
	}
	return strings.Join(open, " ")
}

// probePort opens a TCP connection and closes it. Without an answer, it returns EINPROGRESS or EALREADY. Package net
// would switch threads for each port, which makes a scan take minutes on a busy machine.
func probePort(address unix.Sockaddr) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	limit := unix.NsecToTimeval(5 * dropWait.Nanoseconds())
	if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_SNDTIMEO, &limit); err != nil {
		return err
	}
	for {
		if err := unix.Connect(fd, address); err != unix.EINTR {
			return err
		}
	}
}

func (r *rented) forgedRoutes(t *testing.T) {
	r.reaches(r.nodeOf(r.app).network, hostPortOf(r.db))
	addresses := []string{hostPortOf(r.db), r.dbAddress + ":80", r.containerIP(r.db) + ":80"}
	for _, gateway := range r.clients[1:] {
		r.router.sh(t, "ip route replace %s via %s", api.DefaultNetworkRange, gateway.bind)
		for _, address := range addresses {
			if knock(r.router.network, address, dropWait) == nil {
				t.Errorf("a stranger reached %s through %s", address, gateway.name)
			}
		}
	}
	r.router.sh(t, "ip route delete %s", api.DefaultNetworkRange)
}

// eavesdrop fails the test if the text that it passes to the action appears on the cable of n2 or n3.
func (r *rented) eavesdrop(action func(secret string)) {
	r.t.Helper()
	secret, end := rand.Text(), rand.Text()
	captures := map[*process]*lockedBuffer{}
	for _, node := range r.clients[1:] {
		cmd := r.router.command("tcpdump", "-nlA", "--immediate-mode", "-s", "2000", "-i", node.name)
		captures[node] = &lockedBuffer{}
		cmd.Stdout, cmd.Stderr = captures[node], captures[node]
		if err := r.router.start(cmd); err != nil {
			r.t.Fatal(err)
		}
		defer cmd.Wait()
		defer cmd.Process.Kill()
		awaitText(r.t, "tcpdump's output", "listening on", captures[node].String)
	}
	action(secret)
	for node, capture := range captures {
		// This proves that the capture is complete, and that it shows plain text.
		io.WriteString(r.router.connect(r.t, "udp", node.bind+":9"), end)
		awaitText(r.t, "the capture", end, capture.String)
		if strings.Contains(capture.String(), secret) {
			r.t.Errorf("the secret was readable on the cable of %s", node.name)
		}
	}
}

func (r *rented) nothingIsReadable(t *testing.T) {
	r.awaitEcho(r.callDB("udp"))
	r.eavesdrop(func(secret string) {
		for _, protocol := range []string{"tcp", "udp"} {
			conn := r.callDB(protocol)
			io.WriteString(conn, secret)
			if _, err := io.ReadFull(conn, make([]byte, len(secret))); err != nil {
				t.Errorf("%s: %v", protocol, err)
			}
		}
		r.outside(database(""), "/work?secret="+secret)[0].must(t, http.MethodGet)
	})
}

// smallPackets makes a link drop large packets without telling anyone.
func (r *rented) smallPackets(t *testing.T) {
	r.router.sh(t, "ip link set n2 mtu 1400")
	defer r.router.sh(t, "ip link set n2 mtu 1500")
	sent, got := make([]byte, 4<<20), make([]byte, 4<<20)
	rand.Read(sent)
	conn := r.callDB("tcp")
	go conn.Write(sent) // ends when the connection is closed
	if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("the transfer failed: %v", err)
	}
}

// largeDatagram must come before anything else that teaches the database's kernel the MTU of the tunnel.
func (r *rented) largeDatagram(t *testing.T) {
	conn := r.callDB("udp")
	sent, got := bytes.Repeat([]byte("x"), 1400), make([]byte, 2000)
	if _, err := conn.Write(sent); err != nil {
		t.Fatal(err)
	}
	if n, err := conn.Read(got); err != nil || n != len(sent) {
		t.Errorf("the answer has %d bytes: %v", n, err)
	}
}

// callersOnAnyNode has a route that admits the cluster's machines, and a VPN that only the edge is in.
func (r *rented) callersOnAnyNode(t *testing.T) {
	const vpn, floating = "10.8.0.1", "45.45.46.1"
	edge := r.servers[0]
	for _, address := range []string{vpn, floating} {
		edge.host.sh(t, "ip address add %s/32 dev lo", address)
		defer edge.host.sh(t, "ip address del %s/32 dev lo", address)
	}
	w := workload{name: "near", task: on("n1"), route: fmt.Sprintf(`from = ["%s0/24", %q]`, publicNet, vpn)}
	near := r.deploy(w)[0]
	defer r.does("task", "stop", "-purge", w.name)
	for _, call := range []struct {
		from     *api.Allocation
		to, want string
	}{{near, edge.bind, "200"}, {r.app, edge.bind, "200"}, {near, floating, "200"}, {near, vpn, "403"}} {
		conn := r.processOf(call.from).network().connect(t, "tcp", call.to+":80")
		fmt.Fprintf(conn, "GET / HTTP/1.0\r\nHost: %s\r\n\r\n", w.host())
		if answer, _ := io.ReadAll(conn); !bytes.HasPrefix(answer, []byte("HTTP/1.0 "+call.want)) {
			t.Errorf("%s calls %s and gets %.40q, want %s", call.from.Name, call.to, answer, call.want)
		}
	}
}

func (r *rented) otherNamespace(t *testing.T) {
	for _, node := range []string{"n2", "n3"} {
		w := workload{name: "spy-" + node, task: on(node)}
		r.does("task", "run", "-namespace", "blog", r.file(w))
		spy := r.of("blog:" + w.name)[0]
		from := r.processOf(spy).network()
		r.reaches(from, r.resolve(spy, w.name)+":80")
		for _, address := range []string{r.dbAddress + ":7", r.resolve(r.app, "0.db.cube.internal") + ":7"} {
			if err := refusal(from, address); err != nil {
				t.Error(err)
			}
		}
		r.comesToSay(150*time.Second, strconv.Quote(spy.Job), "task", "status", spy.Job)
	}
}

func (r *rented) changeAllow(t *testing.T) {
	conn := r.callDB("tcp")
	echoes(t, conn, conn)
	r.deploy(database("allow = []"))
	if _, err := conn.Read(make([]byte, 1)); err == nil || os.IsTimeout(err) {
		t.Errorf("the forbidden connection was not closed: %v", err)
	}
	app := r.processOf(r.app).network()
	if err := refusal(app, r.dbAddress+":7"); err != nil {
		t.Error(err)
	}
	r.reaches(r.processOf(r.db).network(), r.dbAddress+":7")
	r.comesToSay(150*time.Second, `"app"`, "status")

	now := r.deploy(database(`allow = ["app"]`))[0]
	r.reaches(app, r.dbAddress+":7")
	if now.ID != r.db.ID || now.Restarts != 0 {
		t.Errorf("the database was restarted: %+v", now)
	}
}

// sideDoorsAreShut tries the ways to another container that avoid its declared ports, and the metadata service.
func (r *rented) sideDoorsAreShut() (err error) {
	from := r.processOf(r.of("neighbor")[0]).network()
	for _, address := range []string{r.containerIP(r.app) + ":9", r.containerIP(r.app) + ":80",
		r.resolve(r.app, "app") + ":9", hostPortOf(r.app), hostPortOf(r.db), metadataIP + ":80"} {
		err = errors.Join(err, refusal(from, address))
	}
	return err
}

func (r *rented) sideDoors(t *testing.T) {
	r.deploy(workload{name: "neighbor", task: on("n3")})
	trusted := r.deploy(workload{name: "trusted", task: on("n3") + "\nmetadata = true"})[0]
	r.reaches(r.processOf(trusted).network(), metadataIP+":80")
	if err := r.sideDoorsAreShut(); err != nil {
		t.Error(err)
	}
	r.comesToSay(150*time.Second, "metadata = true", "task", "status", "neighbor")
}

func (r *rented) firewallFlush(t *testing.T) {
	for _, node := range r.clients {
		node.host.sh(t, "nft list tables | grep 'cube-[0-9.]*$' | sed 's/^/delete /' | nft -f -")
	}
	r.reaches(r.processOf(r.app).network(), r.dbAddress+":7")
	waittest.Eventually(r.t, "the rules are back", 50*time.Second, func() error {
		if knock(r.router.network, fmt.Sprint(publicNet, "1:", r.of("raw")[0].Ports[0].Host), dropWait) == nil {
			return errors.New("the port of the raw_exec task is public")
		}
		return r.sideDoorsAreShut()
	})
	r.reaches(r.processOf(r.of("trusted")[0]).network(), metadataIP+":80")
}

func (r *rented) upgradeAndOutage(t *testing.T) {
	conn := r.callDB("tcp")
	works := func() {
		t.Helper()
		conn.SetDeadline(time.Now().Add(3 * patience))
		echoes(t, conn, conn)
		fresh := r.callDB("tcp")
		echoes(t, fresh, fresh)
	}
	works()
	for _, p := range r.clients {
		p.end(t, syscall.SIGTERM)
	}
	works()
	upgraded := filepath.Join(filepath.Dir(r.servers[0].dir), "cube")
	r.router.sh(t, "cp %s %s; echo >>%[2]s", binary, upgraded)
	for _, p := range slices.Backward(r.clients) { // the server last
		old := r.edgeOn(p).pid
		p.exe = upgraded
		p.start(t)
		waittest.Eventually(r.t, "the edge process is replaced", 100*time.Second, func() error {
			if r.edgeOn(p).pid == old {
				return errors.New("it is still " + old)
			}
			return nil
		})
		works()
	}
	r.awaitNodes()
	works()

	r.deploy(database("allow = []"))
	if _, err := conn.Read(make([]byte, 1)); err == nil || os.IsTimeout(err) {
		t.Errorf("the replaced edge process kept a forbidden connection: %v", err)
	}
	r.deploy(database(""))
	r.reaches(r.processOf(r.app).network(), r.dbAddress+":7")
}

func (r *rented) blockedTunnel(t *testing.T) {
	const rule = "INPUT -s " + publicNet + "3 -p udp --dport " + tunnelPort + " -j DROP"
	r.nodeOf(r.db).sh(t, "iptables -I "+rule)
	r.eavesdrop(func(secret string) {
		io.WriteString(r.callDB("udp"), secret)
		io.WriteString(r.callDB("tcp"), secret)
		waittest.Eventually(r.t, "the doctor names the nodes and the port", generous, func() error {
			_, out := r.cube("operator", "doctor")
			for line := range strings.Lines(out) {
				if strings.Contains(line, "n2") && strings.Contains(line, "n3") && strings.Contains(line, tunnelPort) {
					return nil
				}
			}
			return errors.New(out)
		})
	})
	r.nodeOf(r.db).sh(t, "iptables -D "+rule)
	r.reaches(r.processOf(r.app).network(), r.dbAddress+":7")
}

// removedNode kills the agent first, because a stolen machine would not give up its tunnel.
func (r *rented) removedNode(t *testing.T) {
	stolen := r.clients[2]
	stolen.end(t, syscall.SIGKILL)
	r.reaches(stolen.host.network, hostPortOf(r.db))
	r.does("node", "remove", "-force", r.nodeID(stolen.name))
	waittest.Eventually(r.t, "the machine is cut off", 50*time.Second, func() error {
		if knock(stolen.host.network, hostPortOf(r.db), dropWait) == nil {
			return errors.New("it still reaches the database")
		}
		return nil
	})
	r.reaches(r.clients[0].host.network, hostPortOf(r.db))
}

func (r *rented) stoppedEdge(t *testing.T) {
	node, db := r.clients[1], r.processOf(r.db).network()
	node.end(t, syscall.SIGTERM)
	if out := node.host.sh(t, "%s edge stop -data-dir %s", binary, node.dir); !strings.Contains(out, "rules stay") {
		t.Errorf("cube edge stop printed %q", out)
	}
	if knock(db, metadataIP+":80", dropWait) == nil {
		t.Error("the database reaches the metadata service")
	}
}
