package rest

import (
	"context"
	"net/http"

	"cube/api"
)

// RPC methods for api.RestartPeer.
var (
	methodGrantRestartLock = newJSONMethod[api.RestartLockRequest, api.RestartLock]("grant-restart-lock")
	methodProgress         = newJSONMethod[uint64, api.ServerProgress]("progress")
)

func (h *handler) restartLockRoutes() []Route {
	return []Route{{
		Pattern: "POST /v1/operator/restart-lock", summary: "Acquire the restart lock for this server",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "server.restart-lock", forwarding: neverForward,
		signature: api.Cluster.AcquireRestartLock,
		handler: write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.RestartLock, error) {
			return h.cluster.AcquireRestartLock(ctx, m)
		}),
	}}
}

// AcquireRestartLock implements api.RestartLocker.
func (c *Client) AcquireRestartLock(ctx context.Context, w api.WriteMeta) (*api.RestartLock, error) {
	return post[*api.RestartLock](ctx, c, "/v1/operator/restart-lock", struct{}{}, w)
}

func serveRestartPeer(methods map[string]CallFunc, p api.Peer, sender senderFunc) {
	serve(methods, methodGrantRestartLock, fromServer(sender, p.GrantRestartLock))
	serve(methods, methodProgress, fromServer(sender, p.Progress))
}

func (p peer) GrantRestartLock(ctx context.Context, in *api.RestartLockRequest) (*api.RestartLock, error) {
	return methodGrantRestartLock.call(ctx, p.call, in)
}

func (p peer) Progress(ctx context.Context, in *uint64) (*api.ServerProgress, error) {
	return methodProgress.call(ctx, p.call, in)
}
