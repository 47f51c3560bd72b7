package peers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/rpc"
	"cube/internal/protocol/session"
)

// CallTimeout limits calls to other servers that a user is waiting for.
const CallTimeout = 5 * time.Second

// dialTimeout is the timeout for opening a session with another server. A leader that doesn't respond in time is
// considered unreachable.
const dialTimeout = 3 * time.Second

// notSent is an error with CodeUnavailable that wraps ErrNotSent without repeating it in the message.
type notSent struct{ cause error }

func (e notSent) Error() string { return e.cause.Error() }

func (e notSent) Unwrap() []error {
	return []error{&api.Error{Code: api.CodeUnavailable, Message: e.cause.Error()}, replica.ErrNotSent, e.cause}
}

// pool is a connection pool that holds one session per remote server.
type pool struct {
	dial   func(ctx context.Context, id string) (*session.Session, error)
	failed func(id string) bool // reports whether a server that doesn't respond is no longer worth waiting for
	ctx    context.Context      // parent context for dials; canceled on close
	cancel context.CancelFunc

	serving sync.WaitGroup // goroutines that open and serve sessions

	mu       sync.Mutex
	sessions map[string]*session.Session // most recent session by server ID; may be closed
	attempts map[string]*attempt         // in-flight dials by server ID
}

// attempt is an in-flight dial. Concurrent requests share its result, even on failure, so that they don't queue up
// behind each other's dial timeouts.
type attempt struct {
	done    chan struct{} // closed once the dial has finished and its result is available
	session *session.Session
	err     error
}

func newPool(dial func(context.Context, string) (*session.Session, error), failed func(string) bool) *pool {
	p := &pool{dial: dial, failed: failed, sessions: make(map[string]*session.Session),
		attempts: make(map[string]*attempt)}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

func (p *pool) get(ctx context.Context, id string) (*session.Session, error) {
	p.mu.Lock()
	if s := p.sessions[id]; s != nil && s.Err() == nil {
		p.mu.Unlock()
		return s, nil
	}
	if p.ctx.Err() != nil {
		p.mu.Unlock()
		return nil, notSent{errors.New("this server is shutting down")}
	}
	a := p.attempts[id]
	if a == nil {
		a = &attempt{done: make(chan struct{})}
		p.attempts[id] = a
		p.serving.Go(func() { p.open(id, a) })
	}
	p.mu.Unlock()
	select {
	case <-a.done:
		return a.session, a.err
	case <-ctx.Done():
		return nil, notSent{ctx.Err()}
	}
}

// open dials for an attempt. It uses no request's context, because the requests that share the attempt have different
// deadlines.
func (p *pool) open(id string, a *attempt) {
	dial, cancel := context.WithTimeout(p.ctx, dialTimeout)
	defer cancel()
	s, err := p.dial(dial, id)
	if err != nil {
		err = notSent{err}
	}
	p.mu.Lock()
	if err == nil && p.ctx.Err() != nil {
		s.Close() // Close only fails if the session is already closed.
		s, err = nil, notSent{errors.New("this server is shutting down")}
	}
	if err == nil {
		p.sessions[id] = s
		// The error can be ignored because the next request will notice that the session has closed.
		p.serving.Go(func() { _ = s.Serve(p.ctx, session.Handler{GiveUp: func() bool { return p.failed(id) }}) })
	}
	delete(p.attempts, id)
	p.mu.Unlock()
	a.session, a.err = s, err
	close(a.done)
}

// close closes all sessions. All further requests fail.
func (p *pool) close() {
	p.mu.Lock()
	p.cancel() // Cancel while holding the lock so that no session can be added once we start waiting below.
	p.mu.Unlock()
	p.serving.Wait()
}

// Peer returns a client for another server. It uses the same sessions and errors as Transport.
func (s *Service) Peer(id string) rpc.Peer {
	return rpc.NewPeer(func(ctx context.Context, method string, body []byte) ([]byte, error) {
		link, err := s.Session(ctx, id)
		if err != nil {
			return nil, err
		}
		return link.Call(ctx, method, body)
	})
}

// hasFailed reports whether gossip has lost a server.
func (s *Service) hasFailed(id string) bool {
	m, _ := s.roster.Server(id)
	return m.Status != api.MemberAlive
}

// dialServer opens a session with another server.
func (s *Service) dialServer(ctx context.Context, id string) (*session.Session, error) {
	address, hello := s.address(id), s.Hello(id)
	if address == "" {
		m, _ := s.roster.Server(id)
		address = m.RPCAddr
		hello.TargetAddress = address // Gossip can be forged.
	}
	if address == "" {
		return nil, api.Errorf(api.CodeNotFound, "server %s not found", id)
	}
	conn, err := s.locate(ctx, id, address)
	if err != nil {
		return nil, fmt.Errorf("failed to connect to server %s: %w", s.replica.ServerName(id), err)
	}
	link, err := session.Dial(ctx, conn, hello)
	s.noteCompatibility(id, err)
	if err != nil {
		return nil, fmt.Errorf("failed to connect to server %s at %s: %w", s.replica.ServerName(id), address, err)
	}
	return link, nil
}

// DialRaft opens a Raft connection. The handshake includes the expected server ID in case the address now belongs to a
// different server.
func (s *Service) DialRaft(ctx context.Context, address, id string) (net.Conn, error) {
	conn, err := s.locate(ctx, id, address)
	if err != nil {
		return nil, err
	}
	raw, err := session.DialRaw(ctx, conn, s.Hello(id))
	s.noteCompatibility(id, err)
	return raw, err
}

// connect opens a TLS connection and checks that the server at the other end has the given ID. If id is empty, any
// server of this cluster is accepted. Raft uses an empty ID to tell a server that it has been removed.
func (s *Service) connect(ctx context.Context, id, address string) (*identity.Conn, error) {
	conn, err := s.cfg.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return s.credentials.Connect(ctx, conn, identity.ProtocolServer, func(p identity.Peer) error {
		if id == "" {
			return s.credentials.VerifyServer(p)
		}
		found := identity.ServerID(p.PublicKey)
		if m := s.replica.Snapshot().MemberKey(found); m != nil && m.Revoked {
			return api.Errorf(api.CodeForbidden, "server %s was removed from the cluster", m.Name)
		}
		if found != id {
			return api.Errorf(api.CodeConflict, "the address now belongs to server %.8s instead of %.8s", found, id)
		}
		return nil
	})
}

// Greet checks that the server with the given ID is compatible with this one and advertises the given address.
func (s *Service) Greet(ctx context.Context, id, address string) (identity.Peer, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := s.connect(ctx, id, address)
	if err != nil {
		return identity.Peer{}, fmt.Errorf("failed to connect to server %s: %w", s.replica.ServerName(id), err)
	}
	defer conn.Close()
	hello := s.Hello(id)
	hello.TargetAddress = address
	_, err = session.Dial(ctx, conn, hello)
	s.noteCompatibility(id, err)
	return conn.Peer, err
}

// Hello returns this server's greeting for the server with the given ID.
func (s *Service) Hello(target string) session.Hello {
	return session.Hello{ClusterID: s.replica.Snapshot().ClusterID(), Role: api.RoleServer, Sender: s.replica.ID(),
		Target: target, Name: s.replica.Name(), StateVersions: fsm.StateVersions(), FSMVersion: s.RequiredFSMVersion()}
}

// address looks up the given server's RPC address in the Raft configuration. It returns "" if there is none.
func (s *Service) address(id string) string {
	for _, peer := range s.replica.Servers() {
		if string(peer.ID) == id {
			return string(peer.Address)
		}
	}
	return ""
}

// transport sends HTTP requests to another server.
type transport struct {
	peers *pool
	id    string
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	s, err := t.peers.get(r.Context(), t.id)
	if err != nil {
		if r.Body != nil {
			r.Body.Close() // a RoundTripper must close the body even on errors
		}
		return nil, err
	}
	return s.Transport().RoundTrip(r)
}

// Transport returns an HTTP transport for the given server. The transport keeps a session open and reconnects if the
// session fails. Its errors wrap ErrNotSent if the request definitely did not reach the server.
func (s *Service) Transport(serverID string) http.RoundTripper { return transport{s.pool, serverID} }

// Session returns the shared session with a server, and opens it if necessary. The caller must not close it.
func (s *Service) Session(ctx context.Context, id string) (*session.Session, error) {
	return s.pool.get(ctx, id)
}
