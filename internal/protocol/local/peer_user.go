package local

import (
	"net"
	"os/user"
	"strconv"
)

// PeerUID returns the user ID of the process at the other end of c. ok is false unless c is a Unix socket or an
// in-memory connection with a PeerUID method. TCP connections are not supported, because the kernel reports root for a
// peer that has closed its end.
func PeerUID(c net.Conn) (uid int, ok bool) {
	switch c := c.(type) {
	case *net.UnixConn:
		return socketPeer(c)
	case interface{ PeerUID() int }:
		return c.PeerUID(), true
	}
	return 0, false
}

// UserName returns the login name for uid, or the number if the user has no name.
func UserName(uid int) string {
	id := strconv.Itoa(uid)
	if u, err := user.LookupId(id); err == nil && u.Username != "" {
		return u.Username
	}
	return id
}
