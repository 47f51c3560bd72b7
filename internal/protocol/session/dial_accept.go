package session

import (
	"context"
	"net"
	"time"

	"cube/api"
)

// Dial performs the handshake on a new connection and returns a Session. If the peer rejects the connection, Dial
// returns the peer's *api.Error. conn is closed on error. ctx only applies to the handshake. The caller must call Serve
// to start reading from the connection.
func Dial(ctx context.Context, conn net.Conn, h Hello) (*Session, error) {
	h.Protocol = RPC
	if err := clientHandshake(ctx, conn, h); err != nil {
		return nil, err
	}
	return open(conn, Hello{Protocol: RPC, ClusterID: h.ClusterID, Role: api.RoleServer, Sender: h.Target,
		Target: h.Sender}, true), nil
}

// DialRaw is like Dial but returns the raw connection for use by Raft.
func DialRaw(ctx context.Context, conn net.Conn, h Hello) (net.Conn, error) {
	h.Protocol = Raft
	if err := clientHandshake(ctx, conn, h); err != nil {
		return nil, err
	}
	return conn, nil
}

// Accept performs the server side of the handshake. If the optional check function returns an error, the connection is
// rejected and the error is sent to the peer. conn is closed on error. Accept can block for up to 30 seconds, so it
// should run in its own goroutine. The caller must then call Serve on the new session.
func Accept(ctx context.Context, conn net.Conn, check func(Hello) error) (*Incoming, error) {
	h, err := serverHandshake(ctx, conn, check)
	if err != nil {
		return nil, err
	}
	if h.Protocol == Raft {
		return &Incoming{Hello: h, Conn: conn}, nil
	}
	return &Incoming{Hello: h, Session: open(conn, h, false)}, nil
}

func open(conn net.Conn, peer Hello, dialled bool) *Session {
	s := &Session{peer: peer, conn: conn, started: time.Now(), done: make(chan struct{})}
	s.keepalive.isServer, s.keepalive.interval = !dialled, minPingInterval
	if dialled {
		// Assume the longest interval until the peer's first ping tells us the actual one.
		s.keepalive.interval = maxPingInterval
	}
	s.out = newFrameWriter(conn, func() { s.lastWrite.Store(int64(s.now())) })
	s.streams.session, s.streams.dialled = s, dialled
	return s
}

// Incoming is an accepted connection. Conn is set for Raft connections, and Session is set for RPC connections.
type Incoming struct {
	Hello   Hello
	Conn    net.Conn
	Session *Session
}
