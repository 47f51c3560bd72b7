package rest

import (
	"context"
	"net/http"

	"cube/api"
)

// The methods of api.RestartPeer.
var (
	methodGrantRestartTurn = newJSONMethod[api.RestartTurnRequest, api.RestartTurn]("grant-restart-turn")
	methodProgress         = newJSONMethod[uint64, api.ServerProgress]("progress")
)

func (h *handler) restartTurnRoutes(r *router) {
	r.handle(routeRestartTurn,
		write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.RestartTurn, error) {
			return h.cluster.TakeRestartTurn(ctx, m)
		}))
}

// TakeRestartTurn implements api.RestartTurns.
func (c *Client) TakeRestartTurn(ctx context.Context, w api.WriteMeta) (*api.RestartTurn, error) {
	return post[*api.RestartTurn](ctx, c, routeRestartTurn.path(), struct{}{}, w)
}

func serveRestartPeer(methods map[string]CallFunc, p api.Peer, sender senderFunc) {
	serve(methods, methodGrantRestartTurn, fromServer(sender, p.GrantRestartTurn))
	serve(methods, methodProgress, fromServer(sender, p.Progress))
}

func (p peer) GrantRestartTurn(ctx context.Context, in *api.RestartTurnRequest) (*api.RestartTurn, error) {
	return methodGrantRestartTurn.call(ctx, p.call, in)
}

func (p peer) Progress(ctx context.Context, in *uint64) (*api.ServerProgress, error) {
	return methodProgress.call(ctx, p.call, in)
}
