package rpc

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"cube/api"
)

func TestAttackNodeUsesImagePeerRoutes(t *testing.T) {
	h := NewImagePeerHandler(nil, func(context.Context) (api.Role, string) { return api.RoleClient, "n1" })
	for path, method := range map[string]string{"blobs/shop/sha256:0": "GET", "replicate": "POST", "index": "POST"} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(method, PathImagePeer+path, nil))
		if w.Code != http.StatusForbidden {
			t.Errorf("%s: got %d %s", path, w.Code, w.Body)
		}
	}
}
