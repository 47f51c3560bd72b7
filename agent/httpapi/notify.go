package httpapi

import "cube/api"

func (h *handler) notifyRoutes(service api.Notifier) []Route {
	return []Route{{
		Pattern: "POST /v1/operator/notify/test", summary: "Send a test notification",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "notify.test",
		handler: writeBody("", withoutID(service.SendTestNotification)),
	}}
}
