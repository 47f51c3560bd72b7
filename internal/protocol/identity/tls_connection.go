package identity

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"
)

// The protocols on port 5556, as negotiated with ALPN.
const (
	ProtocolClient = "cube/1"        // a client's session
	ProtocolServer = "cube-server/1" // sessions and Raft between servers
	ProtocolJoin   = "cube-join/1"   // a single model.JoinRequest, from a machine that may not be a member
	ProtocolHTTP   = "http/1.1"      // the HTTP API, for users with tokens
	// ProtocolGeneration carries a single generation.Query, from a member that may be a copy.
	ProtocolGeneration = "cube-generation/1"
	ProtocolLease      = "cube-lease/1" // a node's renewals; see package lease
)

// handshakeTimeout is long enough for a slow network and a busy machine.
const handshakeTimeout = 5 * time.Second

// nodeHandshakeTimeout applies to ProtocolClient. When thousands of nodes connect at once, a handshake that is given up
// halfway has only added to the load.
const nodeHandshakeTimeout = 30 * time.Second

func baseTLS(protocol string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		NextProtos: []string{protocol},
		// Every connection must be authenticated from scratch, because the member may have been revoked.
		SessionTicketsDisabled: true,
		// Servers are verified by their root CA's pin or their ID, not by host name and the system trust store.
		InsecureSkipVerify: true,
		// Small TLS records cost a system call each, and their only benefit is faster page rendering in browsers.
		DynamicRecordSizingDisabled: true,
	}
}

// Conn is a TLS connection that has completed its handshake.
type Conn struct {
	*tls.Conn
	Protocol string
	Peer     Peer // empty for ProtocolHTTP

	once   sync.Once
	closed chan struct{}
}

// handshake performs the TLS handshake and closes the connection if it fails.
func handshake(ctx context.Context, conn *tls.Conn, limit time.Duration) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	c := &Conn{Conn: conn, closed: make(chan struct{})}
	err := conn.HandshakeContext(ctx)
	state := conn.ConnectionState()
	c.Protocol = state.NegotiatedProtocol
	if c.Protocol == "" && len(state.PeerCertificates) == 0 {
		c.Protocol = ProtocolHTTP
	}
	if err == nil && c.Protocol != ProtocolHTTP {
		c.Peer, err = newPeer(state.PeerCertificates)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Close closes the connection without sending a TLS alert, which would block if the peer has stopped reading. Cube's
// protocols detect truncated messages on their own.
func (c *Conn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.NetConn().Close()
}

// Closed returns a channel that is closed when Close is called.
func (c *Conn) Closed() <-chan struct{} { return c.closed }

// Connect performs the TLS handshake on an outgoing connection and returns the TLS connection if the verify callback
// accepts the peer. Otherwise, it closes conn.
//
// The peer is verified after the handshake. An unverified peer therefore sees this agent's certificate, but no other
// data. This lets a new cluster warn its operator about clients that still belong to the old one.
func (c *Credentials) Connect(ctx context.Context, conn net.Conn, protocol string,
	verify func(Peer) error) (*Conn, error) {
	config := baseTLS(protocol)
	// This post-quantum key exchange is as strong as the default, X25519MLKEM768. It takes less CPU time, because Go
	// implements P-256 in assembly. That matters when thousands of nodes reconnect at once.
	config.CurvePreferences = []tls.CurveID{tls.SecP256r1MLKEM768}
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return c.certificate(), nil
	}
	limit := handshakeTimeout
	if protocol == ProtocolClient {
		limit = nodeHandshakeTimeout
	}
	out, err := handshake(ctx, tls.Client(conn, config), limit)
	if err != nil {
		return nil, err
	}
	if err := verify(out.Peer); err != nil {
		out.Close()
		return nil, err
	}
	return out, nil
}

// ServerTLS returns a configuration for accepting connections with the given protocol. It always uses the latest
// certificate. The caller is responsible for verifying the peer.
func (c *Credentials) ServerTLS(protocol string) *tls.Config {
	config := baseTLS(protocol)
	config.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.certificate(), nil }
	if protocol != ProtocolHTTP {
		config.ClientAuth = tls.RequireAnyClientCert
	}
	return config
}
