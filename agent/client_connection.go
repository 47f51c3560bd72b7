package agent

import (
	"context"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/api"
	"cube/api/rest"
	"cube/client"
	"cube/internal/session"
)

// clientConn is a client's session with a server. The client uses it to call the server and, through the server, to
// fetch data from other nodes.
type clientConn struct {
	api.Dispatcher
	api.DataMigrator
	session *session.Session
}

func (c *clientConn) Done() <-chan struct{} { return c.session.Done() }
func (c *clientConn) Close() error          { return c.session.Close() }
func (c *clientConn) Probe()                { c.session.Probe() }
func (c *clientConn) Heard() time.Time      { return c.session.Heard() }

// Connector returns a function that opens client sessions over n, or over the host network if n is nil. The worker
// callback returns the handler for requests from the server. Each session is served by its own goroutine, which runs in
// the given errgroup until the session closes.
func Connector(n Network, group *errgroup.Group, worker func() http.Handler) func(context.Context, string,
	client.Hello) (client.Conn, error) {
	if n == nil {
		n = hostNetwork{}
	}
	return func(ctx context.Context, addr string, h client.Hello) (client.Conn, error) {
		conn, err := n.Dial(ctx, addr)
		if err != nil {
			return nil, api.Errorf(api.CodeUnavailable, "failed to connect to server %s: %w", addr, err)
		}
		s, err := session.Dial(ctx, conn, session.Hello{
			Protocol: session.RPC, ClusterID: h.ClusterID, Role: api.RoleClient, Sender: h.NodeID,
			Incarnation: h.Incarnation, Name: h.Name,
		})
		if err != nil {
			return nil, err
		}
		group.Go(func() error {
			// The error is ignored so that the agent keeps running. The client watches the Done channel to detect that
			// the session has ended.
			_ = s.Serve(context.WithoutCancel(ctx), session.Handler{HTTP: worker()})
			return nil
		})
		return &clientConn{Dispatcher: rest.NewDispatcher(s.Call), DataMigrator: rest.NewTransportClient(s.Transport()),
			session: s}, nil
	}
}
