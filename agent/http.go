package agent

import (
	"context"
	"fmt"
	"net"

	"cube/agent/httpserver"
)

func (a *Agent) httpConfig() httpserver.Config {
	cfg := httpserver.Config{Name: a.cfg.Name, Listener: a.budgets.strangers.Listener(a.http), Sockets: a.sockets,
		SignedIn: a.budgets.signedIn, DisableUI: a.cfg.DisableUI, Debug: a.cfg.Debug,
		Metrics: a.metrics, Reload: a.reload, Logger: a.logger.Named("http")}
	if a.client != nil {
		cfg.NodeID = a.client.NodeID()
	}
	return cfg
}

func (a *Agent) httpServer() *httpserver.Server {
	return httpserver.NewServer(a.httpConfig(), a.serverID, a.server)
}

// serveAPI serves the HTTP API until ctx is done.
func (a *Agent) serveAPI(ctx context.Context) error {
	if a.server == nil {
		return httpserver.RunClientOnly(ctx, a.httpConfig(), upstream{a})
	}
	return a.httpServer().Run(ctx)
}

// upstream implements httpserver.Upstream.
type upstream struct{ agent *Agent }

func (u upstream) Changed() <-chan struct{} { return u.agent.client.CurrentChanged() }
func (u upstream) Servers() []string        { return u.agent.servers() }
func (u upstream) Unaccepted() bool         { return u.agent.showedCode.Load() }

func (u upstream) Waiting(ctx context.Context) []string { return u.agent.client.Waiting(ctx) }

func (u upstream) Current() (string, bool) {
	conn, _ := u.agent.client.Current()
	if c, ok := conn.(*clientConn); ok {
		return fmt.Sprint(c.session.RemoteAddr()), true
	}
	return "", false
}

func (u upstream) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return u.agent.cfg.Network.Dial(ctx, addr)
}
