package server

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"cube/api"
	"cube/internal/identity"
	"cube/internal/session"
	"cube/internal/signal"
)

// These limits keep a compromised node from exhausting a server's memory.
const (
	maxNodeSessions  = 8        // a node needs only one connection, but broken ones are slow to time out
	maxNodeCallBytes = 16 << 20 // three times the size of the largest inventory
)

// accept accepts connections until ctx is done, then waits for all open connections to close.
func (s *Server) accept(ctx context.Context, handler session.Handler) error {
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
				return api.Errorf(api.CodeUnavailable, "listener on %s was closed: %w", s.cfg.Advertise, err)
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
func (s *Server) serve(ctx context.Context, raw net.Conn, handler session.Handler) {
	conn, err := s.acceptor.Accept(ctx, raw)
	switch {
	case err != nil:
		s.logger.Debug("TLS handshake failed", "from", raw.RemoteAddr(), "error", err)
		if ctx.Err() == nil && !errors.Is(err, io.EOF) { // TCP health checks disconnect without sending anything
			// Omit the error: it contains the source port, which would prevent repeated attempts from being merged.
			s.RecordRefusal(api.AuditEntry{Action: "machine.connect", From: hostOf(raw.RemoteAddr()),
				Detail: "TLS handshake failed"})
		}
	case conn.Protocol == identity.ProtocolJoin:
		s.serveJoin(ctx, conn)
	case conn.Protocol == identity.ProtocolHTTP:
		s.apiConns.deliver(ctx, conn)
	default:
		s.serveMember(ctx, conn, handler)
	}
}

// serveMember handles a session or Raft connection until it is closed.
func (s *Server) serveMember(ctx context.Context, conn *identity.Conn, handler session.Handler) {
	s.noteForeignClient(conn)
	in, err := session.Accept(ctx, conn, func(h session.Hello) error {
		err := s.authenticateMember(ctx, conn.Peer, h)
		if err == nil {
			err = s.checkClientCluster(h, conn.RemoteAddr())
		}
		if err == nil {
			err = s.admit(h)
		}
		if err != nil {
			s.noteRefusal("connect", conn.RemoteAddr(), err)
		}
		return err
	})
	if err != nil {
		s.logger.Debug("rejected a connection", "from", conn.RemoteAddr(), "error", err)
		return
	}
	member := &memberConn{Conn: conn, session: in.Session, renewal: newRenewal(conn.Peer.Version, conn.Peer.Expires)}
	defer s.memberConns.add(member)()
	if conn.Peer.Role == api.RoleClient && s.memberConns.count(conn.Peer.ID) > maxNodeSessions {
		conn.Close()
		return
	}
	s.checkConnection(ctx, member) // the member may have been revoked during the handshake
	if in.Conn != nil {
		s.stream.Deliver(in.Conn)
		signal.Wait(ctx, conn.Closed(), time.Time{})
		return
	}
	if in.Hello.Role == api.RoleClient {
		remove := s.registry.Add(in.Hello.Sender, in.Hello.Incarnation, in.Session)
		defer remove()
		defer s.cursors.Remove(in.Hello.Sender, in.Hello.Incarnation)
		handler.MaxCallBytes = maxNodeCallBytes
		handler.PingInterval = s.registry.PingInterval
	} else {
		handler = s.onlyFromPeer(conn.Peer.ID, handler)
	}
	err = in.Session.Serve(ctx, handler)
	s.logger.Debug("session ended", "role", in.Hello.Role, "from", in.Hello.Sender, "reason", err)
}

// admit decides whether to accept an authenticated member's connection.
func (s *Server) admit(h session.Hello) error {
	if h.Role == api.RoleServer && s.inConfiguration(h.Sender) {
		// Skip the cluster ID check for Raft peers. Restoring a snapshot from another cluster changes the ID, and the
		// servers disagree about it until all of them have the snapshot.
		h.ClusterID = ""
	}
	if err := h.Admit(s.machine.Snapshot().ClusterID(), s.cfg.ID); err != nil {
		return err
	}
	switch h.Role {
	case api.RoleServer:
		if h.TargetAddress != "" && h.TargetAddress != s.cfg.Advertise {
			return api.Errorf(api.CodeConflict, "address mismatch: this server advertises %s, not %s",
				s.cfg.Advertise, h.TargetAddress)
		}
		return cmp.Or(s.checkCompatible(h.Sender, h.Name, h.StateVersions, h.FSMVersion),
			s.checkInConfiguration(h.Sender))
	case api.RoleClient:
		if h.Protocol == session.Raft {
			return api.Errorf(api.CodeForbidden, "clients cannot open Raft connections")
		}
	default:
		return api.Errorf(api.CodeForbidden, "unknown role %.20q", h.Role)
	}
	return nil
}
