//go:build integration

package e2e

import (
	"archive/tar"
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// registry serves images of the hello program in one repository.
type registry struct {
	t          *testing.T
	repository string
	layer      []byte
	content    sync.Map               // by tag or digest
	login      atomic.Pointer[string] // if set, the base64 credentials that requests must contain
}

const manifestType = "application/vnd.docker.distribution.manifest.v2+json"

func newRegistry(t *testing.T) *registry {
	t.Helper()
	dir := t.TempDir()
	copyHello(t, dir)
	var layer bytes.Buffer
	archive := tar.NewWriter(&layer)
	if err := errors.Join(archive.AddFS(os.DirFS(dir)), archive.Close()); err != nil {
		t.Fatal(err)
	}
	r := &registry{t: t, layer: layer.Bytes()}
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	r.repository = server.Listener.Addr().String() + "/hello"
	t.Cleanup(func() {
		for _, id := range r.local("{{.ID}}") {
			_ = exec.Command("docker", "rmi", "-f", id).Run() // an image is listed once for each tag
		}
	})
	return r
}

func (r *registry) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	if login := r.login.Load(); login != nil && q.Header.Get("Authorization") != "Basic "+*login {
		w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	if content, ok := r.content.Load(path.Base(q.URL.Path)); ok {
		w.Header().Set("Content-Type", manifestType)
		w.Write(content.([]byte))
	} else if q.URL.Path != "/v2/" {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, `{"errors": [{"code": "MANIFEST_UNKNOWN", "message": "manifest unknown"}]}`)
	}
}

func (r *registry) add(content []byte) (digest string) {
	digest = fmt.Sprintf("sha256:%x", sha256.Sum256(content))
	r.content.Store(digest, content)
	return digest
}

// push adds a new image, and returns its name with the first tag.
func (r *registry) push(tags ...string) string {
	layer := r.add(r.layer)
	config := fmt.Appendf(nil, `{"architecture": %q, "os": "linux", "author": %q,
		"config": {"Entrypoint": ["/hello"]}, "rootfs": {"type": "layers", "diff_ids": [%q]}}`,
		runtime.GOARCH, rand.Text(), layer)
	manifest := fmt.Appendf(nil, `{"schemaVersion": 2, "mediaType": %q,
		"config": {"mediaType": "application/vnd.docker.container.image.v1+json", "size": %d, "digest": %q},
		"layers": [{"mediaType": "application/vnd.docker.image.rootfs.diff.tar", "size": %d, "digest": %q}]}`,
		manifestType, len(config), r.add(config), len(r.layer), layer)
	r.add(manifest)
	for _, tag := range tags {
		r.content.Store(tag, manifest)
	}
	return r.repository + ":" + tags[0]
}

// digest returns what a tag points to.
func (r *registry) digest(tag string) string {
	manifest, _ := r.content.Load(tag)
	return r.add(manifest.([]byte))
}

// local formats the engine's images from this registry, and sorts the results.
func (r *registry) local(format string) []string {
	return slices.Sorted(strings.FieldsSeq(docker(r.t, "images", "--format", format, r.repository)))
}
