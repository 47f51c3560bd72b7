package rest

import (
	"context"

	"cube/api"
)

func (h *handler) notifyRoutes() []Route {
	return []Route{{
		Pattern: "POST /v1/operator/notify/test", summary: "Send a test notification",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "notify.test",
		handler: writeBody("", withoutID(h.cluster.SendTestNotification)),
	}}
}

// SendTestNotification implements api.Notifier.
func (c *Client) SendTestNotification(ctx context.Context, r api.NotifyTestRequest,
	w api.WriteMeta) ([]api.NotifyTestResult, error) {
	return post[[]api.NotifyTestResult](ctx, c, "/v1/operator/notify/test", r, w)
}
