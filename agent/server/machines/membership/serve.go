package membership

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"cube/agent/server/core/dispatcher"
	"cube/api"
	"cube/internal/lib/budget"
	"cube/internal/lib/signal"
	"cube/internal/protocol/address"
	"cube/internal/protocol/generation"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/lease"
	"cube/internal/protocol/session"
)

// These limits keep a compromised node from exhausting a server's memory.
const (
	MaxNodeSessions  = 8        // a node needs only one connection, but broken ones are slow to time out
	MaxNodeCallBytes = 16 << 20 // three times the size of the largest inventory
)

// AcceptConnections accepts connections until ctx is done, then waits for all open connections to close.
func (s *Service) AcceptConnections(ctx context.Context, handler session.Handler) error {
	stop := context.AfterFunc(ctx, func() { s.cfg.Listener.Close() })
	defer stop()
	var conns sync.WaitGroup
	defer conns.Wait()
	for {
		conn, err := s.cfg.Listener.Accept()
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				return api.Errorf(api.CodeUnavailable, "listener on %s was closed: %w", s.replica.Address(), err)
			}
			// The process has most likely run out of file descriptors. Keep trying, since descriptors will be freed as
			// connections close.
			s.logger.Error("failed to accept connection", "error", err)
			signal.Wait(ctx, nil, time.Now().Add(100*time.Millisecond))
			continue
		}
		conns.Go(func() { s.serve(ctx, conn, handler) })
	}
}

// serve performs the TLS handshake and passes the connection to the handler for its protocol.
func (s *Service) serve(ctx context.Context, raw net.Conn, handler session.Handler) {
	if s.CheckMember() != nil { // The CLI and the agents stay with the first server that completes a handshake.
		raw.Close()
		return
	}
	untilClosed := budget.Of(raw).Context(ctx)
	conn, err := s.acceptor.Accept(untilClosed, raw)
	switch {
	case err != nil:
		s.logger.Debug("TLS handshake failed", "from", raw.RemoteAddr(), "error", err)
		if ctx.Err() == nil && !errors.Is(err, io.EOF) { // TCP health checks disconnect without sending anything
			// Omit the error: it contains the source port, which would prevent repeated attempts from being merged.
			s.audit.RecordRefusal(api.AuditEntry{Action: "machine.connect", From: dispatcher.HostOf(raw.RemoteAddr()),
				Detail: "TLS handshake failed"})
		}
	case s.CheckMember() != nil:
		conn.Close()
	case conn.Protocol == identity.ProtocolJoin:
		s.serveJoin(untilClosed, conn)
	case conn.Protocol == identity.ProtocolGeneration:
		generation.Serve(ctx, conn, func(q generation.Query) generation.Answer { return s.answerQuery(conn.Peer, q) })
	case conn.Protocol == identity.ProtocolLease:
		// The certificate may have expired, because only a running agent renews it.
		m, revoked := s.memberWithKey(api.RoleClient, conn.Peer.ID, conn.Peer.PublicKey)
		if m == nil {
			lease.Refuse(untilClosed, conn, revoked != nil)
			return
		}
		budget.Of(conn).Exempt()
		ctx, release := s.whileMember(ctx)
		defer release()
		s.cfg.ServeLeases(ctx, conn)
	case conn.Protocol == identity.ProtocolHTTP:
		s.apiConns.deliver(ctx, conn)
	default:
		s.serveMember(ctx, conn, handler)
	}
}

// serveMember handles a session or Raft connection until it is closed.
func (s *Service) serveMember(ctx context.Context, conn *identity.Conn, handler session.Handler) {
	s.noteForeignClient(conn)
	in, err := session.Accept(ctx, conn, func(h session.Hello) error {
		err := s.authenticateMember(ctx, conn.Peer, h)
		if err == nil {
			err = s.dispatcher.CheckClientCluster(h, conn.RemoteAddr())
		}
		if err == nil {
			err = s.CheckHello(h)
		}
		if err != nil {
			s.noteRefusal("connect", conn.RemoteAddr(), err)
		}
		if m := s.replica.Snapshot().MemberKey(conn.Peer.ID); m != nil && api.CodeOf(err) == api.CodeNodeRemoved {
			s.returned.add(m.Name, waitingCopy{address: address.Of(conn.RemoteAddr().String()), seen: time.Now()})
		}
		return err
	})
	if err != nil {
		s.logger.Debug("rejected a connection", "from", conn.RemoteAddr(), "error", err)
		return
	}
	budget.Of(conn).Exempt()
	if in.Hello.Role == api.RoleServer { // CheckHello has refused addresses that this server doesn't announce.
		s.replica.Addresses().ReachedAt(address.Of(in.Hello.TargetAddress))
	}
	member := &memberConn{Conn: conn, session: in.Session, renewal: newRenewal(conn.Peer.Version, conn.Peer.Expires)}
	defer s.memberConns.add(member)()
	if conn.Peer.Role == api.RoleClient && s.memberConns.count(conn.Peer.ID) > MaxNodeSessions {
		conn.Close()
		return
	}
	s.checkConnection(ctx, member) // the member may have been revoked during the handshake
	if in.Conn != nil {
		s.cfg.Stream.Deliver(in.Conn)
		signal.Wait(ctx, conn.Closed(), time.Time{})
		return
	}
	handler.Call = s.withCheckIn(conn.Peer, in.Hello, handler.Call)
	if in.Hello.Role == api.RoleClient {
		remove := s.dispatcher.AddSession(in.Hello, in.Session)
		defer remove()
		handler.MaxCallBytes = MaxNodeCallBytes
		handler.PingInterval = s.dispatcher.Registry().PingInterval
	} else {
		handler = s.onlyFromPeer(conn.Peer.ID, handler)
	}
	err = in.Session.Serve(ctx, handler)
	s.logger.Debug("session ended", "role", in.Hello.Role, "from", in.Hello.Sender, "reason", err)
}

// CheckHello decides whether to accept an authenticated member's connection.
func (s *Service) CheckHello(h session.Hello) error {
	if h.Role == api.RoleServer && s.replica.InConfiguration(h.Sender) {
		// Skip the cluster ID check for Raft peers. Restoring a snapshot from another cluster changes the ID, and the
		// servers disagree about it until all of them have the snapshot.
		h.ClusterID = ""
	}
	if err := h.Admit(s.replica.Snapshot().ClusterID(), s.replica.ID()); err != nil {
		return err
	}
	switch h.Role {
	case api.RoleServer:
		accepted := []string{"", s.replica.Address(), s.externalAddress(), s.formerAddress()}
		if !slices.Contains(accepted, h.TargetAddress) {
			return api.Errorf(api.CodeConflict, "address mismatch: this server advertises %s, not %s",
				s.replica.Address(), h.TargetAddress)
		}
		if err := s.peers.CheckCompatible(h.Sender, h.Name, h.StateVersions, h.FSMVersion); err != nil {
			return err
		}
		return s.checkInConfiguration(h.Sender)
	case api.RoleClient:
		if h.Protocol == session.Raft {
			return api.Errorf(api.CodeForbidden, "clients cannot open Raft connections")
		}
	default:
		return api.Errorf(api.CodeForbidden, "unknown role %.20q", h.Role)
	}
	return nil
}

// APIListener returns a listener for TLS connections to the RPC port that request the HTTP API. The clients have not
// been authenticated. The caller must serve or close the listener.
func (s *Service) APIListener() net.Listener { return s.apiConns }

// APITLS returns a configuration for serving the HTTP API on another port with this server's certificate.
func (s *Service) APITLS() *tls.Config { return s.credentials.ServerTLS(identity.ProtocolHTTP) }

// apiListener is a net.Listener for connections that were accepted elsewhere.
type apiListener struct {
	addr   net.Addr
	conns  chan net.Conn
	once   sync.Once
	closed chan struct{}
}

func newAPIListener(addr net.Addr) *apiListener {
	return &apiListener{addr: addr, conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *apiListener) deliver(ctx context.Context, conn *identity.Conn) {
	select {
	case l.conns <- conn.Conn:
	case <-l.closed:
		conn.Close()
	case <-ctx.Done():
		conn.Close()
	}
}

func (l *apiListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *apiListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *apiListener) Addr() net.Addr { return l.addr }

// noteForeignClient adds the peer to the refused list if its certificate belongs to another cluster. Such a client
// doesn't trust this server, so it disconnects without sending a hello.
func (s *Service) noteForeignClient(conn *identity.Conn) {
	p := conn.Peer
	if p.Role != api.RoleClient || p.RootPin() == "" {
		return
	}
	if p.Cluster != "" && p.Cluster != s.credentials.Self().Cluster {
		s.dispatcher.NoteForeignClient(p.Cluster, conn.RemoteAddr())
	}
}
