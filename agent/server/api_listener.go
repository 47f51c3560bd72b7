package server

import (
	"context"
	"crypto/tls"
	"net"
	"sync"

	"cube/internal/identity"
)

// APIListener returns a listener for TLS connections to the RPC port that request the HTTP API. The clients have not
// been authenticated. The caller must serve or close the listener.
func (s *Server) APIListener() net.Listener { return s.apiConns }

// APITLS returns a configuration for serving the HTTP API on another port with this server's certificate.
func (s *Server) APITLS() *tls.Config { return s.cfg.Credentials.ServerTLS(identity.ProtocolHTTP) }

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
