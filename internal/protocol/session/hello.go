package session

import (
	"context"
	"net"

	"cube/api"
)

// Protocol identifies the protocol spoken after the handshake.
type Protocol byte

const (
	RPC  Protocol = 2 // carries RPC calls and HTTP requests; see Session
	Raft Protocol = 3 // carries Raft's transport
)

// Hello is the handshake message sent by the dialing side. Each string field is limited to 255 bytes.
type Hello struct {
	Protocol    Protocol
	ClusterID   string // ClusterID is empty if the sender doesn't know it yet. An empty ID matches any cluster.
	Role        api.Role
	Sender      string // ID of the server or node
	Incarnation uint64 // changes each time the sender starts
	Target      string // target server ID; "" matches any server
	// TargetAddress, if set, must be the address that the target server advertises. It detects relayed connections.
	TargetAddress string
	Name          string // sender's name, for use in messages

	// Only servers set these fields; see fsm.Compatible.
	StateVersions string
	FSMVersion    uint16 // FSMVersion is the version required to apply the sender's log.
}

// Admit checks that the hello is addressed to the given cluster and server. It returns CodeForbidden if the cluster
// doesn't match, and CodeConflict if the server doesn't. Empty values match anything.
func (h Hello) Admit(clusterID, id string) error {
	if conflicts(h.ClusterID, clusterID) {
		return api.Errorf(api.CodeForbidden, "this server belongs to cluster %s, but %s %s belongs to cluster %s",
			clusterID, h.Role, h.Sender, h.ClusterID)
	}
	if conflicts(h.Target, id) {
		return api.Errorf(api.CodeConflict, "this is server %s, not %s: the address now belongs to a different server",
			id,
			h.Target)
	}
	return nil
}

// conflicts reports whether two IDs are both known, and differ.
func conflicts(a, b string) bool {
	return a != "" && b != "" && a != b
}

type peerKey struct{}

// From returns the peer identity stored in a request context.
func From(ctx context.Context) (Hello, bool) {
	h, ok := ctx.Value(peerKey{}).(Hello)
	return h, ok
}

type connKey struct{}

// RemoteIP returns the IP address that a request's session comes from, or "" if it comes from this machine.
func RemoteIP(ctx context.Context) string {
	conn, ok := ctx.Value(connKey{}).(net.Conn)
	if !ok {
		return ""
	}
	local, _, _ := net.SplitHostPort(conn.LocalAddr().String())
	remote, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	if remote == local || net.ParseIP(remote).IsLoopback() {
		return ""
	}
	return remote
}
