//go:build integration

package netns

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"testing"

	"cube/internal/test/netnstest"
)

func TestListeners(t *testing.T) {
	if netnstest.Rerun(t) {
		return
	}
	listen := func(in *netnstest.Peer, network, address string) {
		if err := in.Do(func() error {
			l, err := net.Listen(network, address)
			if err == nil {
				t.Cleanup(func() { l.Close() })
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(proc, want string) {
		t.Helper()
		got, err := Listeners(t.Context(), proc)
		slices.SortFunc(got, netip.AddrPort.Compare)
		if err != nil || fmt.Sprint(got) != want {
			t.Errorf("got %v, %v, want %s", got, err, want)
		}
	}
	listen(nil, "tcp4", "127.0.0.1:70")
	conn, err := net.Dial("tcp", "127.0.0.1:70")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	expect("/proc/self", "[127.0.0.1:70]")

	// One process's directory only has the tables, and the other only the namespace.
	tables, entrance := t.TempDir(), t.TempDir()
	peer := netnstest.NewPeer(t, "peer", "true")
	netnstest.Sh(t, "ln -s /proc/self/net %s; mkdir %s/ns; ln -s /proc/%d/fd/%d %[2]s/ns/net",
		tables, entrance, os.Getpid(), openNamespace(t, peer).Fd())
	expect(tables, "[127.0.0.1:70]")
	expect(entrance, "[]")
	listen(peer, "tcp4", ":80")
	listen(peer, "tcp", ":8080")
	listen(peer, "tcp6", "[::1]:81")
	expect(entrance, "[0.0.0.0:80 [::]:8080 [::1]:81]")
}

func openNamespace(t *testing.T, p *netnstest.Peer) (namespace *os.File) {
	if err := p.Do(func() (err error) {
		namespace, err = os.Open("/proc/thread-self/ns/net")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { namespace.Close() })
	return namespace
}
