package server

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"cube/api"
	"cube/internal/session"
	"cube/internal/signal"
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

// serve handles conn until it is closed.
func (s *Server) serve(ctx context.Context, conn net.Conn, handler session.Handler) {
	in, err := session.Accept(ctx, conn, func(h session.Hello) error {
		if err := s.checkClientCluster(h, conn.RemoteAddr()); err != nil {
			return err
		}
		return s.admit(h)
	})
	if err != nil {
		s.logger.Debug("rejected a connection", "from", conn.RemoteAddr(), "error", err)
		return
	}
	if in.Conn != nil {
		s.stream.Deliver(in.Conn)
		return
	}
	if in.Hello.Role == api.RoleClient {
		remove := s.registry.Add(in.Hello.Sender, in.Hello.Incarnation, in.Session)
		defer remove()
		defer s.cursors.Remove(in.Hello.Sender, in.Hello.Incarnation)
		handler.PingInterval = s.registry.PingInterval
	}
	err = in.Session.Serve(ctx, handler)
	s.logger.Debug("session ended", "role", in.Hello.Role, "from", in.Hello.Sender, "reason", err)
}

// admit decides whether to accept a connection, based on its handshake.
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
		if s.cfg.Dev {
			return api.Errorf(api.CodeForbidden,
				"cannot join a server running in -dev mode: restart that server with -server instead")
		}
		return s.checkCompatible(h.Sender, h.Name, h.StateVersions, h.Rules)
	case api.RoleClient:
		if h.Protocol == session.Raft {
			return api.Errorf(api.CodeForbidden, "clients cannot open Raft connections")
		}
	default:
		return api.Errorf(api.CodeForbidden, "unknown role %.20q", h.Role)
	}
	return nil
}
