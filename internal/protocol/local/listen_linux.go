package local

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

// Listen opens the socket for addr, an IP address and port, and replaces any socket left behind by a crash. All users
// can connect to it, so the caller must check PeerUID. The listener's Addr is the path to show to users.
func Listen(addr string) (net.Listener, error) {
	parsed, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, fmt.Errorf("invalid socket address %q: %w", addr, err)
	}
	dir, err := Dir()
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, socketName(parsed))
	removeIfStale(path)
	alias := filepath.Join(dir, aliasName(parsed))
	removeIfStale(alias)
	socket, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o666); err != nil {
		socket.Close()
		return nil, err
	}
	if err := os.Symlink(filepath.Base(path), alias); err != nil {
		return socket, nil // An agent in another network namespace already owns the alias.
	}
	return &aliasedListener{Listener: socket, alias: alias}, nil
}

// socketName returns the socket's file name. The name includes the network namespace, because several namespaces can
// share a file system and each has its own 127.0.0.1:5555.
func socketName(addr netip.AddrPort) string {
	var namespace syscall.Stat_t
	_ = syscall.Stat("/proc/thread-self/ns/net", &namespace) // The inode is 0 if /proc is unavailable.
	return fmt.Sprintf("%s.%d", aliasName(addr), namespace.Ino)
}

// aliasName is a predictable name for use with tools such as curl.
func aliasName(addr netip.AddrPort) string {
	ip := addr.Addr().Unmap().WithZone("")
	if ip.IsUnspecified() {
		ip = netip.IPv4Unspecified()
	}
	return netip.AddrPortFrom(ip, addr.Port()).String() + ".sock"
}

func removeIfStale(path string) {
	conn, err := net.Dial("unix", path)
	if err == nil {
		conn.Close()
	} else if !isBusy(err) {
		os.Remove(path) // The error can be ignored, because creating the file would then fail too.
	}
}

type aliasedListener struct {
	net.Listener
	alias  string
	unlink sync.Once
}

func (l *aliasedListener) Addr() net.Addr { return &net.UnixAddr{Net: "unix", Name: l.alias} }

func (l *aliasedListener) Close() error {
	l.unlink.Do(func() { os.Remove(l.alias) })
	return l.Listener.Close()
}
