package raftnode

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"cube/api"
)

// errIncompatible is returned to Raft when a dial fails with CodeIncompatible. It omits the details because the dial
// function has already logged them.
var errIncompatible = errors.New("the server is incompatible")

// Stream is Raft's network layer. Raft shares a port with other protocols, so the code that owns the listener hands off
// Raft connections by calling Deliver.
type Stream struct {
	address   string
	dial      Dial
	servers   atomic.Pointer[func() []raft.Server] // current configuration; nil until Raft is running
	conns     chan net.Conn
	lost      chan struct{}   // signaled when an inbound connection closes
	closed    context.Context // canceled by Close
	setClosed context.CancelFunc

	mu sync.Mutex
	// Open connections are tracked here because Raft doesn't close them itself. The map is nil once the stream is
	// closed.
	open map[*streamConn]struct{}
}

// streamConn is a tracked connection that is closed along with its Stream.
type streamConn struct {
	net.Conn
	stream   *Stream
	accepted bool
	deadline time.Time // only for the goroutine that has taken the connection from Raft's pool
}

// writeStep is how many bytes a follower must accept within transportTimeout.
const writeStep = 32 << 10

func (c *streamConn) SetDeadline(t time.Time) error {
	c.deadline = t
	return c.Conn.SetDeadline(t)
}

// Write extends the deadline while bytes flow. Raft sets one deadline for a whole batch. On a slow link, the batch
// would time out and be sent again forever.
func (c *streamConn) Write(p []byte) (written int, _ error) {
	for step := range slices.Chunk(p, writeStep) {
		n, err := c.Conn.Write(step)
		written += n
		if err != nil {
			return written, err
		}
		if next := time.Now().Add(transportTimeout); !c.deadline.IsZero() && next.After(c.deadline) {
			_ = c.SetDeadline(next) // It only fails if the connection is closed.
		}
	}
	return written, nil
}

// Close is called by Raft after a failed read or write. Either can be the first sign of the leader's exit.
func (c *streamConn) Close() error {
	if c.accepted {
		select {
		case c.stream.lost <- struct{}{}:
		default: // already signaled
		}
	}
	c.stream.mu.Lock()
	delete(c.stream.open, c)
	c.stream.mu.Unlock()
	return c.Conn.Close()
}

// track registers a connection to be closed on shutdown. If the stream is already closed, the connection is closed
// immediately.
func (s *Stream) track(conn net.Conn, accepted bool) (net.Conn, error) {
	c := &streamConn{Conn: conn, stream: s, accepted: accepted}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		conn.Close()
		return nil, net.ErrClosed
	}
	s.open[c] = struct{}{}
	return c, nil
}

var _ raft.StreamLayer = (*Stream)(nil)

// Dial connects to another server's Stream. id is the expected server ID, or "" if the address isn't in the Raft
// configuration.
type Dial func(ctx context.Context, address, id string) (net.Conn, error)

// NewStream returns a Stream that advertises the given address to other servers.
func NewStream(address string, dial Dial) *Stream {
	closed, setClosed := context.WithCancel(context.Background())
	return &Stream{address: address, dial: dial, conns: make(chan net.Conn), lost: make(chan struct{}, 1),
		closed: closed, setClosed: setClosed, open: make(map[*streamConn]struct{})}
}

// Deliver passes an incoming connection to Raft, or closes it if Raft has shut down.
func (s *Stream) Deliver(c net.Conn) {
	select {
	case s.conns <- c:
	case <-s.closed.Done():
		c.Close()
	}
}

// Accept implements net.Listener.
func (s *Stream) Accept() (net.Conn, error) {
	select {
	case c := <-s.conns:
		return s.track(c, true)
	case <-s.closed.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It also closes all open connections.
func (s *Stream) Close() error {
	s.mu.Lock()
	open := s.open
	s.open = nil
	s.mu.Unlock()
	if open == nil {
		return nil // already closed
	}
	s.setClosed()
	for c := range open {
		c.Conn.Close() // The goroutine using the connection will get an error on its next read or write.
	}
	return nil
}

// Addr implements net.Listener. It returns the advertised address.
func (s *Stream) Addr() net.Addr { return streamAddr(s.address) }

// configuration returns the servers, or nil until Raft is running.
func (s *Stream) configuration() []raft.Server {
	if servers := s.servers.Load(); servers != nil {
		return (*servers)()
	}
	return nil
}

// targetOf adds a server's ID to its address. Raft pools connections by this value. With the address alone, it would
// send requests to the wrong server after two have swapped addresses.
func targetOf(id raft.ServerID, address raft.ServerAddress) raft.ServerAddress {
	return address + " " + raft.ServerAddress(id)
}

// Dial implements raft.StreamLayer. The target comes from targetOf.
func (s *Stream) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.closed, timeout)
	defer cancel()
	address, id, _ := strings.Cut(string(target), " ")
	if !slices.ContainsFunc(s.configuration(), func(p raft.Server) bool { return string(p.ID) == id }) {
		id = ""
	}
	conn, err := s.dial(ctx, address, id)
	if api.CodeOf(err) == api.CodeIncompatible {
		return nil, errIncompatible
	}
	if err != nil {
		return nil, err
	}
	return s.track(conn, false)
}

type streamAddr string

func (streamAddr) Network() string  { return "cube" }
func (a streamAddr) String() string { return string(a) }
