package agent

import (
	"context"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/memberlist"

	"cube/agent/config"
)

func TestPortFallsBackOnlyIfAllowed(t *testing.T) {
	const mayMove, fixed = true, false
	n := fakeNetwork{taken: map[string]bool{"127.0.0.1:5555": true, "127.0.0.1:5557": true, "127.0.0.1:5567": true}}
	if _, _, err := listen(n, "127.0.0.1", 5555, fixed); err == nil || !strings.Contains(err.Error(), "5555") {
		t.Errorf("listen on a taken port: got %v, want an error that names port 5555", err)
	}
	if _, moved, err := listen(n, "127.0.0.1", 5555, mayMove); err != nil || !moved {
		t.Errorf("listen with a fallback: moved = %v, error = %v, want another port", moved, err)
	}
	if port, moved, err := gossipPort(n, "127.0.0.1", mayMove); err != nil || !moved || port != 5577 {
		t.Errorf("gossip with a fallback: port = %d, moved = %v, error = %v, want port 5577", port, moved, err)
	}
	if _, _, err := gossipPort(n, "127.0.0.1", fixed); err == nil {
		t.Error("gossip on a taken port succeeded, want an error")
	}
}

// fakeNetwork has a single address and some ports already in use.
type fakeNetwork struct {
	config.Network
	own    string
	public string
	taken  map[string]bool
}

func (n fakeNetwork) DefaultAddress() (string, string) { return n.own, n.public }
func (n fakeNetwork) Listen(addr string) (net.Listener, error) {
	if n.taken[addr] {
		return nil, &net.OpError{Op: "listen", Err: os.NewSyscallError("bind", syscall.EADDRINUSE)}
	}
	return addrListener(addr), nil
}
func (n fakeNetwork) Dial(context.Context, string) (net.Conn, error)       { return nil, syscall.ENETUNREACH }
func (n fakeNetwork) Gossip(string) (memberlist.NodeAwareTransport, error) { return nil, nil }
func (n fakeNetwork) CheckGossipPort(addr string) error {
	_, err := n.Listen(addr)
	return err
}

type addrListener string

func (l addrListener) Accept() (net.Conn, error) { return nil, net.ErrClosed }
func (l addrListener) Close() error              { return nil }
func (l addrListener) Addr() net.Addr            { return addr(l) }

type addr string

func (addr) Network() string  { return "tcp" }
func (a addr) String() string { return string(a) }

// TestFailedStartRemovesDataDir checks that an agent with -dev removes its temporary directory if it fails to start.
func TestFailedStartRemovesDataDir(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	for name, breakConfig := range map[string]func(*config.Config){
		"invalid log level": func(c *config.Config) { c.LogLevel = "loud" },
		"invalid port":      func(c *config.Config) { c.HTTP = "127.0.0.1:99999" },
	} {
		cfg := config.Dev()
		cfg.Network = fakeNetwork{own: "127.0.0.1"}
		breakConfig(&cfg)
		if _, err := New(cfg, io.Discard); err == nil {
			t.Errorf("%s: New succeeded, want an error", name)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("%s: files left behind: %v, error = %v", name, left, err)
		}
	}
}
