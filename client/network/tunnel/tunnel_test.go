//go:build integration

package tunnel

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/netnstest"
	"cube/internal/test/waittest"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == "edge" {
		os.Exit(Serve(os.Args[3:]))
	}
	m.Run()
}

// node is an agent's tunnel. The tests run its checks by hand.
type node struct {
	*Tunnel
	t       *testing.T
	machine *netnstest.Peer
	number  byte
	config  Config
}

// twoMachines returns a node in the test's namespace and one in another. Each machine is the other's default gateway,
// so a packet that misses the tunnel would arrive. They use kernel WireGuard if it exists.
func twoMachines(t *testing.T) (a, b *node) {
	other := netnstest.NewPeer(t, "wire",
		"ip link set eth0 mtu 1400; ip addr add 192.0.2.2/24 dev eth0; ip route add default via 192.0.2.1")
	netnstest.Sh(t, "ip link set wire mtu 1400; ip addr add 192.0.2.1/24 dev wire; ip route add default via 192.0.2.2")
	a, b = newNode(t, nil, 1), newNode(t, other, 2)
	if want := os.Getenv("CUBE_TEST_TUNNEL"); want != "" && a.describe().Attributes[api.AttributeTunnel] != want {
		t.Fatalf("want a tunnel of the kind %s, got %v", want, a.describe().Attributes)
	}
	return a, b
}

func newNode(t *testing.T, machine *netnstest.Peer, number byte) *node {
	n := &node{t: t, machine: machine, number: number, config: Config{Dir: filepath.Join(t.TempDir(), "tunnel"),
		Executable: "/proc/self/exe", Changed: func() {}, Logger: hclog.Default()}}
	n.config.Subnet = func() netip.Prefix { return netip.MustParsePrefix(fmt.Sprintf("10.82.%d.0/24", number)) }
	n.newIdentity()
	t.Cleanup(process{n.config.Dir}.kill)
	return n
}

func (n *node) do(f func() error) {
	n.t.Helper()
	if err := n.machine.Do(f); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) restartAgent() {
	if n.Tunnel != nil {
		n.do(n.save)
	}
	n.Tunnel = &Tunnel{}
	n.do(func() error { return n.Open(n.config) })
}

func (n *node) newIdentity() {
	rand.Read(n.config.Key[:])
	n.restartAgent()
	n.do(func() error { n.SetNetwork(api.NodeNetwork{Address: private(n.number)}); return nil })
}

func (n *node) describe() *api.Node {
	described := &api.Node{Attributes: map[string]string{}}
	n.Fingerprint(described)
	return described
}

func (n *node) repair() {
	n.t.Helper()
	waittest.Eventually(n.t, "the tunnel is repaired", netnstest.Patience, func() error { return n.machine.Do(n.reconcile) })
}

// formCluster makes the nodes each other's only peers.
func formCluster(nodes ...*node) {
	u := &rpc.PeersUpdate{Full: true}
	for _, n := range nodes {
		host := public(1).Addr()
		if n.machine != nil {
			host = public(2).Addr()
		}
		u.Peers = u.Peers.Append(rpc.TunnelPeer{Address: private(n.number), Key: n.publicKey,
			Endpoint: netip.AddrPortFrom(host, n.describe().Tunnel.Port)})
	}
	for _, n := range nodes {
		n.do(func() error { return n.ApplyPeers(u) })
		n.repair()
	}
}

// connect opens a connection to another node, and returns a function that sends a megabyte over it.
func (n *node) connect(to *node) (transfer func()) {
	n.t.Helper()
	var l net.Listener
	var out, in net.Conn
	to.do(func() (err error) { l, err = net.Listen("tcp", private(to.number).String()+":0"); return err })
	defer l.Close()
	n.do(func() (err error) {
		out, err = net.DialTimeout("tcp", l.Addr().String(), netnstest.Patience)
		return err
	})
	to.do(func() (err error) { in, err = l.Accept(); return err })
	return func() {
		n.t.Helper()
		go out.Write(bytes.Repeat([]byte("planted!"), 1<<17))
		in.SetDeadline(time.Now().Add(netnstest.Patience))
		if _, err := io.CopyN(io.Discard, in, 1<<20); err != nil {
			n.t.Fatal(err)
		}
	}
}

func wantUnreachable(t *testing.T, address netip.Addr) {
	t.Helper()
	if _, err := net.Dial("udp", address.String()+":9"); !errors.Is(err, unix.EHOSTUNREACH) {
		t.Fatalf("sending to %s: got %v", address, err)
	}
}

// pid returns 0 if the node has no process.
func (n *node) pid() (pid int) {
	paths, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range paths {
		if args, _ := os.ReadFile(path); bytes.Contains(args, []byte("tunnel\x00"+n.cfg.Dir)) {
			fmt.Sscanf(path, "/proc/%d/", &pid)
		}
	}
	return pid
}

func TestNothingIsSentInTheClear(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	a, b := twoMachines(t)
	wantUnreachable(t, private(2))
	if a.pid() != 0 {
		t.Error("a node without peers has a process")
	}
	formCluster(a, b)
	// A raw socket gets a copy of each UDP packet that arrives.
	capture, err := net.ListenIP("ip4:udp", nil)
	if err != nil {
		t.Fatal(err)
	}
	b.connect(a)()
	capture.SetDeadline(time.Now().Add(netnstest.Patience))
	packet := make([]byte, 1<<16)
	for size := 0; size < 1000; {
		size, err = capture.Read(packet)
		if err != nil || bytes.Contains(packet, []byte("planted")) {
			t.Fatalf("got %q, %v", packet[:size], err)
		}
	}
	netnstest.Sh(t, "ip link delete cube-wg0")
	wantUnreachable(t, private(2))
	a.connect(a)()
	a.repair()
	a.NodeRemoved()
	wantUnreachable(t, private(2))
	if l, _ := slot(0).link(); l.index != 0 || a.pid() != 0 {
		t.Error("a removed node has kept its tunnel")
	}
}

func TestConnectionSurvives(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	a, b := twoMachines(t)
	formCluster(a, b)
	transfer, pid := b.connect(a), a.pid()
	a.restartAgent()
	if a.pid() != pid {
		t.Error("the new agent has replaced the process")
	}
	transfer()
	faults := []string{"ip link set cube-wg0 down", "ip route flush table all proto 203", "ip link delete cube-wg0"}
	if !a.link.kernel {
		netnstest.Sh(t, "grep '^CapPrm:.0*$' /proc/%d/status", pid)
		faults = append(faults, "kill -KILL $pid", "kill -STOP $pid")
	}
	for _, fault := range faults {
		netnstest.Sh(t, "pid=%d; %s", a.pid(), fault)
		start := time.Now()
		a.restartAgent() // without servers
		waittest.Eventually(t, "the repaired side has spoken first", netnstest.Patience, func() error {
			a.repair()
			if received, _ := a.received(); received[private(2)] == 0 {
				return errors.New("no handshake")
			}
			return nil
		})
		transfer()
		t.Logf("%s: recovered in %s", fault, time.Since(start))
	}
	a.newIdentity()
	formCluster(a, b)
	transfer()
}

func TestRemovedPeerIsSilent(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	a, b := twoMachines(t)
	c := newNode(t, nil, 3)
	formCluster(a, b, c)
	peers := []netip.Addr{private(2), private(3)}
	if silent := a.Probe(t.Context(), peers); len(silent) > 0 {
		t.Fatalf("got %v", silent)
	}
	formCluster(b, c)
	waittest.Eventually(t, "the node reports the peer", netnstest.Patience, func() error {
		sendProbe(private(1), private(2))
		a.check()
		if !slices.Equal(a.describe().SilentPeers(), peers[:1]) {
			return fmt.Errorf("got %v", a.describe().Attributes)
		}
		return nil
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if silent := a.Probe(ctx, peers); !slices.Equal(silent, peers[:1]) {
		t.Errorf("got %v", silent)
	}
}

func TestAgentsShareAMachine(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	a, b := twoMachines(t)
	netnstest.Sh(t, "cd /proc/sys/net/ipv4; echo 1 >conf/all/rp_filter; ip addr add 10.82.3.1/24 dev lo")
	second, foreign, foreignPeer := newNode(t, nil, 3), newNode(t, nil, 4), newNode(t, b.machine, 5)
	formCluster(a, b, second)
	formCluster(foreign, foreignPeer)
	for _, pair := range [][2]*node{{b, a}, {b, second}, {second, b}, {second, a}, {foreign, foreignPeer}} {
		pair[0].connect(pair[1])()
	}
	if got := netnstest.Sh(t, "ip route get %s from 10.82.3.1", private(2)); !strings.Contains(got, "cube-wg1") {
		t.Errorf("the second agent's containers respond through %s", got)
	}

	os.RemoveAll(second.cfg.Dir)
	waittest.Eventually(t, "the process has noticed that its directory is gone", netnstest.Patience, func() error {
		if l, _ := slot(1).link(); second.pid() != 0 || (l.index != 0 && !l.kernel) {
			return errors.New("still there")
		}
		return nil
	})
	heir := newNode(t, nil, 6)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	for _, n := range []*node{foreign, heir, a} {
		n.Run(stopped, func() bool { return false })
	}
	if left := netnstest.Sh(t, "ip link; ip rule; ip route show table all"); strings.Contains(left, "cube-wg") ||
		strings.Contains(left, "10.82.128") {
		t.Errorf("left behind: %s", left)
	}
}

func TestBrokenTunnelIsReported(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	taken, err := net.ListenPacket("udp", ":5558")
	if err != nil {
		t.Fatal(err)
	}
	a, b := twoMachines(t)
	a.ApplyPeers(&rpc.PeersUpdate{
		Peers: rpc.PeerList{}.Append(rpc.TunnelPeer{Address: private(2), Key: b.publicKey, Endpoint: public(2)})})
	n := a.describe()
	if n.Tunnel.PublicKey == "" || !strings.Contains(n.Attributes[api.AttributeTunnelTrouble], "in use") {
		t.Errorf("got %v, %v", n.Tunnel, n.Attributes)
	}
	taken.Close()
	formCluster(b, a)
	a.connect(b)()
}

func TestFiveThousandPeers(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	a, b := twoMachines(t)
	formCluster(a, b)
	u := &rpc.PeersUpdate{}
	for i := range uint32(4999) {
		p := rpc.TunnelPeer{Address: api.AddressAt(a.Network().Nodes(), 256+i), Endpoint: public(9)}
		rand.Read(p.Key[:])
		u.Peers = u.Peers.Append(p)
	}
	start := time.Now()
	a.do(func() error { return a.ApplyPeers(u) })
	added := time.Now()
	a.repair()
	t.Logf("added in %s, checked in %s", added.Sub(start), time.Since(added))
	if received, err := a.received(); len(received) != 5000 {
		t.Fatalf("got %d peers, %v", len(received), err)
	}
	a.connect(b)()
	if !a.link.kernel {
		t.Log(netnstest.Sh(t, "grep RssAnon /proc/%d/status /proc/%d/status", a.pid(), b.pid()))
	}
}

func TestTunnelFollowsTheMTU(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	a, b := twoMachines(t)
	formCluster(a, b)
	transfer := a.connect(b)
	for _, c := range []struct{ line, tunnel int }{{1280, 1216}, {1000, 928}, {1400, 1280}} {
		netnstest.Sh(t, "ip link set wire mtu %d", c.line)
		transfer() // before the agent has noticed
		a.repair()
		netnstest.Sh(t, "ip link show cube-wg0 | grep 'mtu %d'", c.tunnel)
		transfer()
	}
}

func TestProbeFindsAPathThatLosesLargePackets(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	a, b := twoMachines(t)
	formCluster(a, b)
	a.connect(b)()
	probe := func() []model.PathMTU { return a.ProbeMTU(t.Context(), []netip.Addr{private(2)}) }
	if got := probe(); len(got) > 0 {
		t.Errorf("a good path: got %v", got)
	}
	netnstest.Sh(t, "ip link set wire mtu 1500") // The other end stays at 1400.
	if got := probe(); !slices.Equal(got, []model.PathMTU{{Peer: private(2), MTU: 1372}}) {
		t.Errorf("a path that is only too small outside the tunnel: got %v", got)
	}
	b.do(exec.Command("sh", "-ec", `ip link set eth0 mtu 1200`).Run)
	netnstest.Sh(t, "ip link set wire gso_max_segs 1") // A veth pair lets batches of any size pass.
	waittest.Eventually(t, "the probe finds the limit", netnstest.Patience, func() error {
		if got := probe(); !slices.Equal(got, []model.PathMTU{{Peer: private(2), MTU: 1148}}) {
			return fmt.Errorf("got %v", got)
		}
		return nil
	})
	netnstest.Sh(t, "ip link set wire mtu 1148")
	a.repair()
	if got := probe(); len(got) > 0 {
		t.Errorf("after the fix: got %v", got)
	}
	a.connect(b)()
}
