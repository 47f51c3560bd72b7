package rest

import (
	"context"

	"cube/api"
)

func (h *handler) taskFileRoutes() []Route {
	return []Route{{
		Pattern: "POST /v1/fmt", summary: "Format a task file",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "job.format", forwarding: neverForward,
		signature: api.Cluster.FormatFile,
		handler:   writeBody("", withoutMeta(h.cluster.FormatFile)),
	}, {
		Pattern: "POST /v1/variables", summary: "List the variables of a task file",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "job.variables", forwarding: neverForward,
		signature: api.Cluster.FileVariables,
		handler:   writeBody("", withoutMeta(h.cluster.FileVariables)),
	}}
}

// withoutMeta adapts f for routes that use POST, but don't write anything.
func withoutMeta[In, Out any](f func(context.Context, In) (Out, error)) writeFunc[In, Out] {
	return func(ctx context.Context, _ string, in In, _ api.WriteMeta) (Out, error) { return f(ctx, in) }
}

// FormatFile implements api.TaskFiles.
func (c *Client) FormatFile(ctx context.Context, f api.TaskFile) (*api.TaskFile, error) {
	return post[*api.TaskFile](ctx, c, "/v1/fmt", f, api.WriteMeta{})
}

// FileVariables implements api.TaskFiles.
func (c *Client) FileVariables(ctx context.Context, f api.TaskFile) ([]api.Variable, error) {
	return post[[]api.Variable](ctx, c, "/v1/variables", f, api.WriteMeta{})
}
