package local

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
)

// Dial connects to the Unix socket of the local agent listening on addr (host:port). It returns ErrNoSocket if there is
// no such socket, and an *UntrustedError if the agent is run by another, unprivileged user.
func Dial(ctx context.Context, addr string) (net.Conn, error) {
	return dial(ctx, addr, func(uid int) bool { return IsOwner(uid) || controlsDocker(uid) })
}

// DialAnyUser is like Dial, but accepts any user's agent. Don't send secrets to such an agent or run anything on its
// behalf.
func DialAnyUser(ctx context.Context, addr string) (net.Conn, error) {
	return dial(ctx, addr, func(int) bool { return true })
}

func dial(ctx context.Context, addr string, trusted func(uid int) bool) (net.Conn, error) {
	names := socketNames(ctx, addr)
	if len(names) == 0 {
		return nil, ErrNoSocket
	}
	if conn, err := dialFirst(ctx, []string{systemDir, userDir()}, names, trusted); err == nil {
		return conn, nil
	}
	others, _ := filepath.Glob(userDirPrefix + "[0-9]*") // Glob only fails if the pattern is invalid.
	return dialFirst(ctx, append(others, systemDir), names, trusted)
}

// IsLocal reports whether addr (host:port) belongs to this machine, so that its agent would have a socket here.
func IsLocal(ctx context.Context, addr string) bool { return len(socketNames(ctx, addr)) > 0 }

// dialFirst returns a connection to the first trusted socket. Untrusted sockets are skipped.
func dialFirst(ctx context.Context, dirs, names []string, trusted func(uid int) bool) (net.Conn, error) {
	failure := ErrNoSocket
	for _, dir := range dirs {
		for _, name := range names {
			conn, err := dialTrusted(ctx, dir, name, trusted)
			if err == nil {
				return conn, nil
			}
			if !errors.Is(err, ErrNoSocket) {
				failure = err
			}
		}
	}
	return nil, failure
}

func dialTrusted(ctx context.Context, dir, name string, trusted func(uid int) bool) (net.Conn, error) {
	owner, err := dirOwner(dir)
	if err != nil {
		return nil, ErrNoSocket // Agents refuse to use an unsafe directory, so skip it.
	}
	path := filepath.Join(dir, name)
	conn, err := new(net.Dialer).DialContext(ctx, "unix", path)
	if err != nil {
		if isBusy(err) || ctx.Err() != nil {
			return nil, err
		}
		return nil, ErrNoSocket
	}
	peer, ok := PeerUID(conn)
	switch {
	case !ok:
		err = ErrNoSocket
	case dir != systemDir && !trusted(owner):
		err = &UntrustedError{Path: path, UID: owner}
	case peer != owner:
		err = &UntrustedError{Path: path, UID: peer}
	default:
		return conn, nil
	}
	conn.Close()
	return nil, err
}

// isBusy reports whether a socket has a listener whose backlog is full.
func isBusy(err error) bool { return errors.Is(err, syscall.EAGAIN) }

// controlsDocker reports whether uid belongs to the group with write access to the root-owned Docker socket. Such a
// user can become root at any time and has nothing to gain from impersonating an agent.
func controlsDocker(uid int) bool {
	var socket syscall.Stat_t
	if syscall.Stat("/var/run/docker.sock", &socket) != nil {
		return false
	}
	if socket.Uid != 0 || socket.Mode&syscall.S_IWGRP == 0 {
		return false
	}
	u, err := user.LookupId(strconv.Itoa(uid))
	if err != nil {
		return false
	}
	groups, err := u.GroupIds()
	return err == nil && slices.Contains(groups, strconv.Itoa(int(socket.Gid)))
}

// socketNames returns the sockets that could belong to addr, or nil if addr is not an address of this machine.
func socketNames(ctx context.Context, addr string) []string {
	host, portText, err := net.SplitHostPort(addr)
	if err != nil {
		return nil
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return nil
	}
	ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // A host that can't be resolved is not local.
	var names []string
	for _, ip := range ips {
		if ip.Unmap().IsUnspecified() {
			ip = netip.AddrFrom4([4]byte{127, 0, 0, 1})
		}
		if isOwnAddress(ip) {
			names = append(names, socketName(netip.AddrPortFrom(ip, uint16(port))))
		}
	}
	if names == nil {
		return nil
	}
	return append(names, socketName(netip.AddrPortFrom(netip.IPv4Unspecified(), uint16(port))))
}

func isOwnAddress(ip netip.Addr) bool {
	if ip.IsLoopback() {
		return true
	}
	own, err := net.InterfaceAddrs()
	return err == nil && slices.ContainsFunc(own, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.Equal(ip.AsSlice())
	})
}

func socketPeer(c *net.UnixConn) (uid int, ok bool) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, false
	}
	var cred *syscall.Ucred
	controlErr := raw.Control(func(fd uintptr) {
		cred, err = syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	})
	if controlErr != nil || err != nil {
		return 0, false
	}
	return int(cred.Uid), true
}
