package docker

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestEngineIsUpgraded(t *testing.T) {
	var version atomic.Value
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		only := version.Load().(string)
		w.Header().Set("Api-Version", only)
		if r.URL.Path != "/_ping" && !strings.HasPrefix(r.URL.Path, "/v"+only+"/") {
			http.Error(w, "the client's version is not supported", http.StatusBadRequest)
			return
		}
		fmt.Fprint(w, `{"OSType": "linux"}`)
	}))
	defer server.Close()
	t.Setenv("DOCKER_HOST", "tcp://"+server.Listener.Addr().String())
	t.Setenv("DOCKER_API_VERSION", "")
	d, err := New(Config{DataDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	for _, v := range []string{"1.41", "1.44", "1.41"} {
		version.Store(v)
		if info := d.Fingerprint(t.Context()); !info.Healthy || info.Attributes["api_version"] != v {
			t.Errorf("with API %s: %+v", v, info)
		}
	}
}
