package rest

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/internal/local"
)

const dialTimeout = 5 * time.Second

// dialer connects a Client to a server whose identity is known. Requests can contain secrets and any user can listen on
// a free port, so it never returns a plain TCP connection.
type dialer struct {
	host   string                     // host:port; "" if socket is set
	socket string                     // path of a socket that the user has chosen, and therefore trusts
	agent  atomic.Pointer[LocalAgent] // the agent at that address, if it runs on this machine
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
	if conn, err = d.dialLocal(ctx); !errors.Is(err, local.ErrNoSocket) {
		return conn, err
	}
	return nil, api.Errorf(api.CodeUnauthenticated,
		"the agent at %s requires authentication: run this command on a server", d.host)
}

// dialLocal connects to the agent's socket or, if the agent is only a client, to one of its servers on this machine.
func (d *dialer) dialLocal(ctx context.Context) (net.Conn, error) {
	conn, agent, err := d.greet(ctx)
	if err != nil || len(agent.Servers) == 0 {
		return conn, err
	}
	conn.Close()
	for _, server := range agent.Servers {
		if conn, err := local.Dial(ctx, server); err == nil {
			return conn, nil
		}
	}
	// A server on this machine that has just stopped has no socket either. That is worth a retry.
	if conn, err = dialTCP(ctx, agent.Servers[0]); err != nil {
		return nil, api.Errorf(api.CodeUnavailable, "%s cannot reach its server: %v", agent.Name, err)
	}
	conn.Close()
	return nil, api.Errorf(api.CodeUnauthenticated, "%s is a client and cannot authenticate users: "+
		"run this command on a server", agent.Name)
}

// greet connects to the agent's socket and finds out what kind of agent it is.
func (d *dialer) greet(ctx context.Context) (conn net.Conn, agent LocalAgent, err error) {
	if d.socket != "" {
		conn, err = new(net.Dialer).DialContext(ctx, "unix", d.socket)
	} else {
		conn, err = local.Dial(ctx, d.host)
	}
	if untrusted, ok := errors.AsType[*local.UntrustedError](err); ok {
		return nil, agent, api.Errorf(api.CodeForbidden,
			"the agent at %s is run by another user, %s. If you trust that user, set CUBE_ADDR=unix://%s",
			d.host, local.UserName(untrusted.UID), untrusted.Path)
	}
	if err != nil {
		return nil, agent, err
	}
	if agent, err = ReadLocalAgent(conn); err != nil {
		conn.Close()
		return nil, agent, err
	}
	d.agent.Store(&agent)
	return conn, agent, nil
}

// probe returns nil if an agent is listening on the TCP address. It sends nothing of value.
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
	return err
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", addr)
}
