//go:build integration

package docker

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/client"

	"cube/api/reason"
	"cube/api/wording"
	"cube/client/driver"
	"cube/client/driver/drivertest"
	"cube/internal/model"
)

// testRegistry is a registry with one image, shop/one:1. The image's only layer is a file of random bytes. The registry
// implements those parts of the OCI distribution protocol that the engine needs.
type testRegistry struct {
	host  string
	blobs map[string][]byte // by digest
	user  string            // if set, clients must log in as this user with the password "secret"
	stall chan struct{}     // if set, manifests are only served after this channel is closed
}

func newShelf(t *testing.T) *testRegistry {
	t.Helper()
	r := &testRegistry{blobs: map[string][]byte{}}
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	r.host = server.Listener.Addr().String()

	content := make([]byte, 3*mib)
	if _, err := rand.Read(content); err != nil {
		t.Fatal(err)
	}
	var plain, packed bytes.Buffer
	w := tar.NewWriter(&plain)
	err := w.WriteHeader(&tar.Header{Name: "bytes", Typeflag: tar.TypeReg, Mode: 0o600, Size: int64(len(content))})
	if err == nil {
		_, err = w.Write(content)
	}
	z := gzip.NewWriter(&packed)
	err = errors.Join(err, w.Close())
	if err == nil {
		_, err = z.Write(plain.Bytes())
	}
	err = errors.Join(err, z.Close())
	if err != nil {
		t.Fatal(err)
	}
	config := mustJSON(t, map[string]any{
		"architecture": "amd64", "os": "linux", "config": map[string]any{},
		"rootfs": map[string]any{"type": "layers", "diff_ids": []string{digest(plain.Bytes())}},
	})
	const docker = "application/vnd.docker."
	r.blobs["manifest"] = mustJSON(t, map[string]any{
		"schemaVersion": 2, "mediaType": docker + "distribution.manifest.v2+json",
		"config": map[string]any{"mediaType": docker + "container.image.v1+json", "size": len(config),
			"digest": r.add(config)},
		"layers": []any{map[string]any{"mediaType": docker + "image.rootfs.diff.tar.gzip", "size": packed.Len(),
			"digest": r.add(packed.Bytes())}},
	})
	return r
}

func (r *testRegistry) add(blob []byte) string {
	d := digest(blob)
	r.blobs[d] = blob
	return d
}

func digest(b []byte) string {
	sum := sha256.Sum256(b)
	return "sha256:" + hex.EncodeToString(sum[:])
}

func mustJSON(t *testing.T, v any) []byte {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func (r *testRegistry) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	user, password, _ := q.BasicAuth()
	if r.user != "" && (user != r.user || password != "secret") {
		w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	if q.URL.Path == "/v2/" {
		return
	}
	path, found := strings.CutPrefix(q.URL.Path, "/v2/shop/one/")
	kind, name, _ := strings.Cut(path, "/")
	switch {
	case found && kind == "manifests" && (name == "1" || name == digest(r.blobs["manifest"])):
		if r.stall != nil {
			<-r.stall
		}
		w.Header().Set("Content-Type", "application/vnd.docker.distribution.manifest.v2+json")
		w.Header().Set("Docker-Content-Digest", digest(r.blobs["manifest"]))
		w.Write(r.blobs["manifest"])
	case found && kind == "blobs" && r.blobs[name] != nil:
		w.Write(r.blobs[name])
	default:
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusNotFound)
		w.Write([]byte(`{"errors": [{"code": "MANIFEST_UNKNOWN", "message": "manifest unknown"}]}`))
	}
}

func TestPull(t *testing.T) {
	s, r := newHarness(t), newShelf(t)
	r.user = "ann"
	login(t, fmt.Sprintf(`{"auths": {%q: {"auth": %q}}}`, r.host, base64.StdEncoding.EncodeToString(
		[]byte("ann:secret"))))
	name := r.host + "/shop/one:1"
	if err := s.pullImage(s.ctx, &driver.Config{}, name, func(string) {}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.fault.engine.(*client.Client).ImageRemove(s.ctx, name, image.RemoveOptions{}); err != nil {
		t.Errorf("failed to remove the pulled image: %v", err)
	}
	login(t, `{}`)
	err := s.pullImage(s.ctx, &driver.Config{}, name, func(string) {})
	var failed *driver.StartError
	if !errors.As(err, &failed) || !failed.Permanent || failed.Failure != model.FailureImageDenied ||
		!strings.HasPrefix(err.Error(), "image "+name+" cannot be pulled: ") {
		t.Errorf("without credentials the pull returns %v", err)
	}
}

func TestMissingImage(t *testing.T) {
	s, r := newHarness(t), newShelf(t)
	for name, want := range map[string]struct {
		failure model.Failure
		shown   string // a pattern for what users read
	}{
		r.host + "/shop/nope:1": {model.FailureImage, "image " + regexp.QuoteMeta(r.host) + "/shop/nope:1 not found"},
		"UPPER:CASE:1": {model.FailureStart, "failed to create container from UPPER:CASE:1: " +
			`invalid reference format: repository name (\S+ )?must be lowercase`},
	} {
		c := s.config(drivertest.Program{})
		c.Image = name
		_, _, err := s.Start(s.ctx, c, func(string) {})
		var failed *driver.StartError
		if !errors.As(err, &failed) || failed.Failure != want.failure || !failed.Permanent {
			t.Errorf("starting %s returns %#v, want a permanent StartError", name, err)
			continue
		}
		shown := wording.Reason(reason.StartFailed.New(err))
		if !regexp.MustCompile("^start failed: " + want.shown + "$").MatchString(shown) {
			t.Errorf("starting %s shows %q, want %q", name, shown, want.shown)
		}
	}
	if left := s.containers(); len(left) != 0 {
		t.Errorf("the failed starts left %v", left[0].Names)
	}
}

func TestStalledPull(t *testing.T) {
	t.Parallel()
	s, r := newHarness(t), newShelf(t)
	r.stall = make(chan struct{})
	t.Cleanup(func() { close(r.stall) }) // this must run before the server is closed
	s.pull = 2 * time.Second
	c := s.config(drivertest.Program{})
	c.Image = r.host + "/shop/one:1"
	result := make(chan error, 1)
	go func() {
		_, _, err := s.Start(s.ctx, c, func(string) {})
		result <- err
	}()
	s.start(drivertest.Program{}) // other calls do not wait for the pull
	err := <-result
	if err == nil || !strings.Contains(err.Error(),
		"made no progress for 2s; check that the registry "+r.host+" is reachable from this node") {
		t.Errorf("a pull without progress returns %v", err)
	}
}
