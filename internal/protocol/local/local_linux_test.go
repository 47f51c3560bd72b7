package local

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"syscall"
	"testing"
)

// reservePort returns a TCP listener whose port is unique on this machine for the duration of the test.
func reservePort(t *testing.T) (l net.Listener, port string) {
	t.Helper()
	l, err := net.Listen("tcp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l, fmt.Sprint(":", l.Addr().(*net.TCPAddr).Port)
}

func TestDialFindsSocket(t *testing.T) {
	for _, c := range []struct {
		listen, dial string
		want         error
	}{
		{"127.0.0.1", "127.0.0.1", nil}, {"127.0.0.1", "localhost", nil}, {"[::]", "127.0.0.9", nil},
		{"0.0.0.0", "0.0.0.0", nil}, {"127.0.0.1", "127.0.0.2", ErrNoSocket}, {"0.0.0.0", "203.0.113.77", ErrNoSocket},
	} {
		_, port := reservePort(t)
		l, err := Listen(c.listen + port)
		if err != nil {
			t.Fatal(err)
		}
		t.Setenv("TMPDIR", "/nowhere"+port)
		t.Setenv("XDG_RUNTIME_DIR", "/nowhere"+port)
		conn, err := Dial(t.Context(), c.dial+port)
		if !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
		if err == nil {
			conn.Close()
		}
		l.Close()
		if left, _ := filepath.Glob(l.Addr().String() + "*"); len(left) > 0 {
			t.Errorf("left behind: %v", left)
		}
	}
}

func TestListenReplacesOnlyStaleSockets(t *testing.T) {
	_, port := reservePort(t)
	addr := "127.0.0.1" + port
	first, err := Listen(addr)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Listen(addr); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("second listener: %v", err)
	}
	crashed := first.(*aliasedListener).Listener.(*net.UnixListener)
	crashed.SetUnlinkOnClose(false)
	crashed.Close()
	if _, err := Dial(t.Context(), addr); !errors.Is(err, ErrNoSocket) {
		t.Errorf("stale socket: %v", err)
	}
	second, err := Listen(addr)
	if err != nil {
		t.Fatal(err)
	}
	defer second.Close()
	if second.Addr().String() != first.Addr().String() {
		t.Errorf("the socket moved from %s to %s", first.Addr(), second.Addr())
	}
}

func TestAttackTCPHasNoUser(t *testing.T) {
	l, port := reservePort(t)
	peer, err := net.Dial("tcp", "127.0.0.1"+port)
	if err != nil {
		t.Fatal(err)
	}
	peer.Close()
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if uid, ok := PeerUID(conn); ok {
		t.Errorf("got UID %d", uid)
	}
}
