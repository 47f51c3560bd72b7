package rest

import (
	"context"

	"cube/api"
)

func (h *handler) notifyRoutes(r *router) {
	r.handle(routeTestNotify, writeBody("", withoutID(h.cluster.SendTestNotification)))
}

// SendTestNotification implements api.Notifier.
func (c *Client) SendTestNotification(ctx context.Context, r api.NotifyTestRequest,
	w api.WriteMeta) ([]api.NotifyTestResult, error) {
	return post[[]api.NotifyTestResult](ctx, c, routeTestNotify.path(), r, w)
}
