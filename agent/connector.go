package agent

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"cube/agent/server/core/dispatcher"
	"cube/api"
	"cube/client/core/link"
	"cube/internal/model"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/rpc"
	"cube/internal/protocol/session"
)

// clientConn is a client's session with a server.
type clientConn struct {
	rpc.Dispatcher
	rpc.ImageSource
	session *session.Session
}

func (c *clientConn) Done() <-chan struct{} { return c.session.Done() }
func (c *clientConn) Close() error          { return c.session.Close() }
func (c *clientConn) Probe()                { c.session.Probe() }
func (c *clientConn) Heard() time.Time      { return c.session.Heard() }

// Connector opens a client's sessions with servers. It is safe for concurrent use.
type Connector struct {
	Credentials *identity.Credentials
	Dial        func(ctx context.Context, addr string) (net.Conn, error)
	Worker      func() http.Handler // returns the handler for requests from the server

	givesUp    func(server string) bool // see session.Handler.GiveUp; can be nil
	rejectedBy chan string              // receives a server's address if the client needs a new certificate; can be nil
	serving    sync.WaitGroup
}

// Connect implements client.Config.Connect. Each session is served by its own goroutine until it closes.
func (c *Connector) Connect(ctx context.Context, addr string, h link.Hello) (link.Conn, error) {
	s, err := c.dial(ctx, addr, h)
	if api.CodeOf(err) == api.CodeUnauthenticated {
		select {
		case c.rejectedBy <- addr:
		default: // the agent is already requesting a certificate
		}
	}
	if err != nil {
		return nil, err
	}
	c.serving.Go(func() {
		// The error is ignored so that the agent keeps running. The client watches the Done channel to detect that the
		// session has ended.
		_ = s.Serve(context.WithoutCancel(ctx), session.Handler{HTTP: c.Worker(), Call: c.receiveCredentials,
			GiveUp: func() bool { return c.givesUp != nil && c.givesUp(addr) }})
	})
	return &clientConn{Dispatcher: rpc.NewDispatcher(s.Call), ImageSource: rpc.NewImageSource(s.Transport()),
		session: s}, nil
}

// Wait blocks until all sessions have closed.
func (c *Connector) Wait() { c.serving.Wait() }

// dialTimeout is short, because the kernel of even the busiest server answers at once.
const dialTimeout = 5 * time.Second

func (c *Connector) dial(ctx context.Context, addr string, h link.Hello) (*session.Session, error) {
	dial, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := c.Dial(dial, addr)
	if err == nil {
		conn, err = c.Credentials.Connect(ctx, conn, identity.ProtocolClient, c.verifyServer)
	}
	if api.CodeOf(err) == api.CodeInternal {
		return nil, api.Errorf(api.CodeUnavailable, "failed to connect to server %s: %w", addr, err)
	}
	if err != nil {
		return nil, err
	}
	return session.Dial(ctx, conn, session.Hello{
		Protocol: session.RPC, ClusterID: h.ClusterID, Role: api.RoleClient, Sender: h.NodeID,
		Incarnation: h.Incarnation, Name: h.Name,
	})
}

func (c *Connector) verifyServer(p identity.Peer) error {
	err := c.Credentials.VerifyServer(p)
	own := c.Credentials.Self().Cluster
	switch {
	case !errors.Is(err, identity.ErrUnknownRoot):
		return err
	case p.RootPin() == "":
		return errors.New("the server has no certificate yet")
	case p.Cluster != own:
		return api.Errorf(api.CodeForbidden,
			"the server belongs to cluster %.40q, but this client belongs to cluster %s. If -join is correct, %s",
			p.Cluster, own, dispatcher.HowToJoin)
	}
	return api.Errorf(api.CodeUnauthenticated, "the server has an unknown root certificate. If the cluster was restored without its recovery key, this client must be accepted again")
}

func (c *Connector) receiveCredentials(_ context.Context, method string, body []byte) ([]byte, error) {
	if method != model.MethodCredentials {
		return nil, api.Errorf(api.CodeNotFound, "unknown RPC method %s", method)
	}
	var credentials model.MemberCredentials
	if err := json.Unmarshal(body, &credentials); err != nil {
		return nil, err
	}
	if len(credentials.Chain) == 0 {
		return nil, c.Credentials.InstallGossipKeys(credentials.GossipKeys)
	}
	return nil, c.Credentials.Install(&credentials)
}
