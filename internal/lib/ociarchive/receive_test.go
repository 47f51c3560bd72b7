package ociarchive_test

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"testing"

	"cube/internal/lib/ociarchive"
	"cube/internal/lib/ociarchive/archivetest"
)

// TestAttackPushToReceiver lets another user of the machine push an image. Pushes by real engines are tested in the
// packages e2e and engines.
func TestAttackPushToReceiver(t *testing.T) {
	genuine, forged := archivetest.New(t, "base", "app"), archivetest.New(t, "base", "malware")
	config, base, app := genuine.Content[genuine.Digest()], genuine.Layers[0], genuine.Layers[1]
	manifestOf := func(digest string) []byte { return fmt.Appendf(nil, `{"config": {"digest": %q}}`, digest) }
	for store, id := range map[string]string{
		"classic": genuine.Digest(), "containerd": ociarchive.BlobOf(manifestOf(genuine.Digest())).Digest,
	} {
		for pushed, blobs := range map[string][][]byte{
			"nothing": nil, "the configuration": {config}, "everything": {config, genuine.Content[app.Digest]},
		} {
			r, err := ociarchive.NewReceiver(id, []string{base.Digest, app.Digest},
				func(digest string) bool { return digest == app.Digest })
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			send := func(method, path string, body []byte, want int) {
				w := httptest.NewRecorder()
				r.ServeHTTP(w, httptest.NewRequest(method, "/v2/x/"+path, bytes.NewReader(body)))
				if w.Code != want {
					t.Errorf("%s %s: got status %d, want %d", method, path, w.Code, want)
				}
			}
			a, err := r.Receive(func() error {
				for _, blob := range blobs {
					send("PUT", "blobs/uploads/x?digest="+ociarchive.BlobOf(blob).Digest, blob, http.StatusCreated)
				}
				send("PUT", "manifests/tag", manifestOf(genuine.Digest()), http.StatusCreated)

				send("PUT", "blobs/uploads/x?digest="+genuine.Digest(), forged.Content[forged.Digest()],
					http.StatusCreated)
				send("PUT", "blobs/uploads/x?digest="+app.Digest, forged.Content[forged.Layers[1].Digest],
					http.StatusCreated)
				send("PUT", "manifests/tag", manifestOf(forged.Digest()), http.StatusCreated)
				send("GET", "blobs/"+genuine.Digest(), nil, http.StatusNotFound)
				return nil
			})
			if (err == nil) != (pushed == "everything") {
				t.Errorf("%s store, the engine pushed %s: got error %v", store, pushed, err)
			}
			if err != nil {
				continue
			}
			defer a.Close()
			if m, err := a.Manifest(genuine.Layers[:1]); err != nil || !reflect.DeepEqual(m, genuine.ImageManifest) {
				t.Errorf("%s store: got %+v, %v", store, m, err)
			}
		}
	}
}
