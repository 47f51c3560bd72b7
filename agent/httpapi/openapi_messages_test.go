package httpapi_test

import (
	"testing"

	"cube/agent/httpapi"
	"cube/agent/watch"
	"cube/api"
	"cube/api/attach"
	"cube/internal/lib/httpio"
)

// TestOpenAPIDocument checks that openapi.json is complete and up to date. It is outside of package httpapi because
// package watch imports that.
func TestOpenAPIDocument(t *testing.T) {
	httpapi.CheckOpenAPIDocument(t, map[string]httpapi.Messages{
		httpapi.RouteWatch.Pattern: {
			Client: []any{httpio.SocketLogin{}, watch.SubscriptionRequest{}},
			Server: []any{httpio.SocketStatus{}, watch.SubscriptionMessage{}},
		},
		httpapi.RouteExecWebSocket.Pattern: {
			Client: []any{httpio.SocketLogin{}, api.ExecRequest{}},
			Server: []any{httpio.SocketStatus{}, attach.ExitStatus{}},
		},
	})
}
