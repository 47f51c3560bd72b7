package rest

import (
	"context"

	"cube/api"
)

func (h *handler) taskFileRoutes(r *router) {
	r.handle(routeFormat, writeBody("", withoutMeta(h.cluster.FormatFile)))
	r.handle(routeVariables, writeBody("", withoutMeta(h.cluster.FileVariables)))
}

// withoutMeta adapts f for routes that use POST, but don't write anything.
func withoutMeta[In, Out any](f func(context.Context, In) (Out, error)) writeFunc[In, Out] {
	return func(ctx context.Context, _ string, in In, _ api.WriteMeta) (Out, error) { return f(ctx, in) }
}

// FormatFile implements api.TaskFiles.
func (c *Client) FormatFile(ctx context.Context, f api.TaskFile) (*api.TaskFile, error) {
	return post[*api.TaskFile](ctx, c, routeFormat.path(), f, api.WriteMeta{})
}

// FileVariables implements api.TaskFiles.
func (c *Client) FileVariables(ctx context.Context, f api.TaskFile) ([]api.Variable, error) {
	return post[[]api.Variable](ctx, c, routeVariables.path(), f, api.WriteMeta{})
}
