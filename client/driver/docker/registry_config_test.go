package docker

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
)

func TestRegistryVolumes(t *testing.T) {
	documents := map[string]string{}
	add := func(format string, args ...any) string {
		text := fmt.Sprintf(format, args...)
		digest := fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(text)))
		documents[digest] = text
		return digest
	}
	manifest := add(`{"config":{"digest":%q}}`, add(`{"config":{"Volumes":{"/data/":{}}}}`))
	index := add(`{"manifests":[{"digest":%q},{"digest":%q,"platform":{"os":"linux","architecture":%q}}]}`,
		add("{}"), manifest, runtime.GOARCH)
	forged, moved := add("forged"), add("moved")
	documents[forged] = documents[manifest]

	private := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("a registry has sent the agent to another service")
	}))
	defer private.Close()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, password, _ := r.BasicAuth()
		switch {
		case r.FormValue("scope") == "repository:db:pull" && password == "b":
			fmt.Fprint(w, `{"token":"yes"}`)
		case r.Header.Get("Authorization") != "Bearer yes":
			w.Header().Set("WWW-Authenticate", `Bearer realm="http://`+r.Host+`/token",service="test"`)
			w.WriteHeader(http.StatusUnauthorized)
		case path.Base(r.URL.Path) == moved:
			http.Redirect(w, r, private.URL, http.StatusFound)
		default:
			fmt.Fprint(w, documents[path.Base(r.URL.Path)])
		}
	}))
	defer server.Close()
	host, dir := server.Listener.Addr().String(), t.TempDir()
	t.Setenv("DOCKER_CONFIG", dir)
	login := fmt.Appendf(nil, `{"auths":{%q:{"auth":"YTpi"}}}`, host)
	if err := os.WriteFile(filepath.Join(dir, "config.json"), login, 0o600); err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		digest       string
		logIn, works bool
	}{
		"a manifest": {manifest, true, true},
		"an index":   {index, true, true},
		"no login":   {index, false, false},
		"a forgery":  {forged, true, false},
		"a redirect": {moved, true, false},
	} {
		got, err := registryFacts(t.Context(), host+"/db:1@"+c.digest, c.logIn)
		if (err == nil) != c.works || (c.works && !slices.Equal(got.Volumes, []string{"/data"})) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}
