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

func TestPorts(t *testing.T) {
	n := card{taken: map[string]bool{"127.0.0.1:5555": true, "127.0.0.1:5557": true, "127.0.0.1:5567": true}}
	if _, _, err := listen(n, "127.0.0.1", 5555, false); err == nil || !strings.Contains(err.Error(), "5555") {
		t.Errorf("a server whose port is taken: %v", err)
	}
	if _, moved, err := listen(n, "127.0.0.1", 5555, true); err != nil || !moved {
		t.Errorf("a client whose port is taken: moved %v, %v", moved, err)
	}
	if port, moved, err := gossipPort(n, "127.0.0.1", true); err != nil || !moved || port != 5577 {
		t.Errorf("gossip moved to %d (%v), %v", port, moved, err)
	}
	if _, _, err := gossipPort(n, "127.0.0.1", false); err == nil {
		t.Error("the server fell back to another gossip port")
	}
}

// card is a fake network with a single address and some ports already in use.
type card struct {
	config.Network
	own    string
	public string
	taken  map[string]bool
}

func (c card) DefaultAddress() (string, string) { return c.own, c.public }
func (c card) Listen(addr string) (net.Listener, error) {
	if c.taken[addr] {
		return nil, &net.OpError{Op: "listen", Err: os.NewSyscallError("bind", syscall.EADDRINUSE)}
	}
	return addrListener(addr), nil
}
func (c card) Dial(context.Context, string) (net.Conn, error)       { return nil, syscall.ENETUNREACH }
func (c card) Gossip(string) (memberlist.NodeAwareTransport, error) { return nil, nil }
func (c card) CheckGossipPort(addr string) error {
	_, err := c.Listen(addr)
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
	for name, spoil := range map[string]func(*config.Config){
		"the level of the log": func(c *config.Config) { c.LogLevel = "loud" },
		"the port":             func(c *config.Config) { c.HTTP = "127.0.0.1:99999" },
	} {
		cfg := config.Dev()
		cfg.Network = card{own: "127.0.0.1"}
		spoil(&cfg)
		if _, err := New(cfg, io.Discard); err == nil {
			t.Errorf("%s: it starts", name)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("%s: %v is left, %v", name, left, err)
		}
	}
}
