package rest

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"cube/api"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/local"
)

const (
	dialTimeout = 5 * time.Second
	// handshakeTimeout is long enough for a client agent to fail over to another server before forwarding the
	// connection.
	handshakeTimeout = 20 * time.Second

	howToLogIn = "run 'cube access invite' on a server and then 'cube login' here, or set CUBE_TOKEN"
)

// dialer connects a Client to an agent on this machine. Requests can contain secrets and any user can listen on a free
// port, so the dialer never returns a plain TCP connection.
type dialer struct {
	host   string                     // host:port; "" if socket is set
	socket string                     // socket path specified by the user; always trusted
	tls    *tls.Config                // set if the client has a token, and so connects through a serverList
	agent  atomic.Pointer[LocalAgent] // the agent at host, if it runs on this machine

	anyUser bool // accept the sockets of untrusted users; see Client.AllowOtherUsers
}

func (d *dialer) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	conn, err := d.dialLocal(ctx)
	if !errors.Is(err, local.ErrNoSocket) {
		return conn, err
	}
	if err := d.probe(ctx); err != nil {
		return nil, err
	}
	// The agent may have been starting up during the first attempt.
	conn, err = d.dialLocal(ctx)
	if !errors.Is(err, local.ErrNoSocket) {
		return conn, err
	}
	return nil, api.Errorf(api.CodeUnauthenticated, "you are not logged in to %s: %s", d.host, howToLogIn)
}

// dialLocal connects to the agent's socket. If the agent is only a client, dialLocal instead connects to one of the
// agent's servers that runs on this machine.
func (d *dialer) dialLocal(ctx context.Context) (net.Conn, error) {
	conn, agent, err := d.greet(ctx)
	if err != nil || len(agent.Servers) == 0 {
		return conn, err
	}
	conn.Close()
	var untrusted error
	for _, server := range agent.Servers {
		conn, err := d.dialSocket(ctx, server)
		if err == nil {
			return conn, nil
		}
		if api.CodeOf(err) == api.CodeForbidden {
			untrusted = err
		}
	}
	if untrusted != nil {
		return nil, untrusted
	}
	if local.IsLocal(ctx, agent.Servers[0]) { // The server is probably shutting down, so the caller should retry.
		return nil, api.Errorf(api.CodeUnavailable, "client %s cannot reach the local socket of server %s",
			agent.Name, agent.Servers[0])
	}
	return nil, api.Errorf(api.CodeUnauthenticated, "%s is a client, so you need to log in: %s", agent.Name, howToLogIn)
}

// dialSocket connects to the Unix socket that corresponds to addr.
func (d *dialer) dialSocket(ctx context.Context, addr string) (net.Conn, error) {
	if d.anyUser {
		return local.DialAnyUser(ctx, addr)
	}
	conn, err := local.Dial(ctx, addr)
	if untrusted, ok := errors.AsType[*local.UntrustedError](err); ok {
		return nil, api.Errorf(api.CodeForbidden, "%w. If you trust that user, set CUBE_ADDR=unix://%s", err,
			untrusted.Path)
	}
	return conn, err
}

// dialAgent connects to the agent's own socket, regardless of the agent's role.
func (d *dialer) dialAgent(ctx context.Context) (net.Conn, error) {
	if d.socket != "" {
		return new(net.Dialer).DialContext(ctx, "unix", d.socket)
	}
	return d.dialSocket(ctx, d.host)
}

// greet connects to the agent's socket and determines what kind of agent it is.
func (d *dialer) greet(ctx context.Context) (conn net.Conn, agent LocalAgent, err error) {
	conn, err = d.dialAgent(ctx)
	if err != nil {
		return nil, agent, err
	}
	agent, err = ReadLocalAgent(conn)
	if err != nil {
		conn.Close()
		return nil, agent, err
	}
	d.agent.Store(&agent)
	return conn, agent, nil
}

// probe returns nil if an agent is listening on the TCP address. It sends no sensitive data.
func (d *dialer) probe(ctx context.Context) error {
	conn, err := dialTCP(ctx, d.host)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = ReadLocalAgent(conn)
	if code := api.CodeOf(err); code == api.CodeUnauthenticated || code == api.CodeInvalid {
		return nil
	}
	// The RPC port only speaks TLS. No certificate matches an empty pin, so the handshake always fails and no data is
	// sent.
	if _, tlsErr := dialTLS(ctx, d.host, identity.ClientTLS("", nil)); api.CodeOf(tlsErr) == api.CodeForbidden {
		return nil
	}
	return err
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	// Detect a dead server machine after one minute. With Go's defaults, it takes two and a half minutes.
	probes := net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 9}
	tcp := &net.Dialer{Timeout: dialTimeout, KeepAliveConfig: probes}
	return tcp.DialContext(ctx, "tcp", addr)
}

// dialTLS opens a TLS connection and verifies the server using config.
func dialTLS(ctx context.Context, addr string, config *tls.Config) (net.Conn, error) {
	raw, err := dialTCP(ctx, addr)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	conn := tls.Client(raw, config)
	err = conn.HandshakeContext(ctx)
	if err == nil {
		return conn, nil
	}
	raw.Close()
	if errors.Is(err, identity.ErrUnknownRoot) {
		return nil, api.Errorf(api.CodeForbidden, "refusing to send credentials: %s is not a server of the cluster that issued them. Check the address. If the cluster there was restored or replaced, 'cube install USER@MACHINE' logs you in again", addr)
	}
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		return nil, errors.New("the agent closed the connection. If the agent is a client, check that it can reach a server")
	}
	return nil, fmt.Errorf("TLS handshake failed: %w", err)
}

// localNode returns the ID of the node on this machine, or "" if there is none.
func (d *dialer) localNode(ctx context.Context) string {
	if agent := d.agent.Load(); agent != nil {
		return agent.Node
	}
	if d.tls == nil {
		return ""
	}
	for _, host := range []string{d.host, strings.TrimPrefix(DefaultAddress, "http://")} {
		withoutToken := &dialer{host: host}
		conn, agent, err := withoutToken.greet(ctx)
		if err == nil {
			conn.Close()
			return agent.Node
		}
	}
	return ""
}
