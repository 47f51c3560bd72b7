package session

import (
	"context"
	"net"
	"time"

	"cube/api"
)

// Dial sends the preamble on a new connection and returns a Session. If the other side refuses the connection, the
// error is the *api.Error that it sent. After an error, conn is closed. ctx only applies to the preamble. The caller
// must call Serve, which reads the connection.
func Dial(ctx context.Context, conn net.Conn, h Hello) (*Session, error) {
	h.Protocol = RPC
	if err := clientHandshake(ctx, conn, h); err != nil {
		return nil, err
	}
	return open(conn, Hello{Protocol: RPC, ClusterID: h.ClusterID, Role: api.RoleServer, Sender: h.Target,
		Target: h.Sender}, true), nil
}

// DialRaw is like Dial, but returns the connection itself, for Raft.
func DialRaw(ctx context.Context, conn net.Conn, h Hello) (net.Conn, error) {
	h.Protocol = Raft
	if err := clientHandshake(ctx, conn, h); err != nil {
		return nil, err
	}
	return conn, nil
}

// Accept reads the preamble of a new connection and accepts it unless check returns an error. The other side receives
// that error, too. A nil check accepts everything. Accept takes at most five seconds, but fails immediately if the data
// is not a preamble. After an error, conn is closed. Call Accept in its own goroutine, and then Serve.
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
		s.keepalive.interval = maxPingInterval // until the first ping contains the actual value
	}
	s.out = newFrameWriter(conn, func() { s.lastWrite.Store(int64(s.now())) })
	s.streams.session, s.streams.dialled = s, dialled
	return s
}

// Incoming is an accepted connection. Conn is set for Raft, and Session for RPC.
type Incoming struct {
	Hello   Hello
	Conn    net.Conn
	Session *Session
}
