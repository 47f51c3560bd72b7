//go:build integration

package helloimage

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"
)

// TestEnsureTag checks that an unchanged program is imported only once. It needs a Docker engine.
func TestEnsureTag(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	tag := "cube/hello-test:" + strings.ToLower(rand.Text())
	e, err := dial(os.Getenv("DOCKER_HOST"))
	if err != nil {
		t.Fatal(err)
	}
	defer e.client.CloseIdleConnections()
	t.Cleanup(func() {
		if _, err := e.do(context.Background(), http.MethodDelete, "/images/"+tag, nil); err != nil {
			t.Errorf("remove the image: %v", err)
		}
	})
	id := func() string {
		t.Helper()
		if err := EnsureTag(ctx, tag); err != nil {
			t.Fatal(err)
		}
		data, err := e.do(ctx, http.MethodGet, "/images/"+tag+"/json", nil)
		if err != nil {
			t.Fatal(err)
		}
		var image struct {
			ID     string `json:"Id"`
			Config struct{ Entrypoint []string }
		}
		if err := json.Unmarshal(data, &image); err != nil {
			t.Fatal(err)
		}
		if len(image.Config.Entrypoint) != 1 || image.Config.Entrypoint[0] != "/hello" {
			t.Errorf("the entry point is %q", image.Config.Entrypoint)
		}
		return image.ID
	}
	if first, second := id(), id(); first != second {
		t.Errorf("imported the same program twice, as %s and %s", first, second)
	}
}
