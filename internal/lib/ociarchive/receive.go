package ociarchive

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"sync"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

const (
	// maxPushes is the number of pushes that Receiver.Receive needs at most. The first one reveals the manifest, which
	// has the digests of the compressed layers. The second one delivers the layers that are needed.
	maxPushes = 2
	// maxManifests limits memory use. An image for one platform has an index, a manifest and a few attestations.
	maxManifests = 16
)

// Receiver gets some of an image's layers from a container engine. It implements just enough of the registry API for
// 'docker push', and claims to have every blob that it doesn't need. It never serves any content.
//
// Requests are not authenticated. Instead, everything is verified against the image's ID. A stranger can stall Receive
// or make it fail, but can't read or change the image. ServeHTTP is safe for concurrent use.
type Receiver struct {
	id     string
	layers []string
	needed func(digest string) bool

	mu        sync.Mutex // guards the fields below
	archive   *Archive   // nil once Receive has succeeded or r is closed
	uploads   int
	manifests map[string]ocispec.Manifest // by digest; includes indexes, which have no layers
	wanted    map[string]bool             // by the digest of the compressed blob; false once it has arrived
}

// NewReceiver returns a Receiver for the image that has the given ID and layers, as reported by 'docker image inspect'.
// It only asks for the layers for which needed returns true. The caller must close the result.
func NewReceiver(id string, layers []string, needed func(digest string) bool) (*Receiver, error) {
	archive, err := newArchive(maxArchiveSize)
	if err != nil {
		return nil, err
	}
	return &Receiver{id: id, layers: layers, needed: needed, archive: archive,
		manifests: map[string]ocispec.Manifest{}, wanted: map[string]bool{id: true}}, nil
}

// Receive calls push, which must make the engine push the image to r, until r has the configuration and all needed
// layers. It may only be called once. The caller must close the result.
func (r *Receiver) Receive(push func() error) (*Archive, error) {
	for range maxPushes {
		if err := push(); err != nil {
			return nil, err
		}
		if !r.askForMore() {
			break
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.archive
	if err := r.verify(a); err != nil {
		return nil, err
	}
	a.partial, r.archive = true, nil
	return a, nil
}

// Close deletes everything that was received, unless Receive has returned it.
func (r *Receiver) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.archive != nil {
		r.archive.Close()
		r.archive = nil
	}
}

// askForMore marks the needed blobs that haven't arrived as wanted, and reports whether there are any.
func (r *Receiver) askForMore() (more bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := r.archive.byDigest[r.id]; !ok {
		return false // The engine has pushed one platform of a multi-platform image, which can't be verified.
	}
	want := func(blob ocispec.Descriptor) {
		wanted, seen := r.wanted[string(blob.Digest)]
		arrived := seen && !wanted
		if blob.Digest != "" && !arrived {
			r.wanted[string(blob.Digest)], more = true, true
		}
	}
	for _, m := range r.manifests {
		want(m.Config)
		for i, layer := range m.Layers {
			if r.needed(r.layers[i]) {
				want(layer)
			}
		}
	}
	return more
}

// verify finds the image's configuration and checks the needed layers. With Docker's classic image store, the ID is the
// digest of the configuration. With containerd, it is the digest of a manifest or an index.
func (r *Receiver) verify(a *Archive) (err error) {
	config, ok := a.byDigest[r.id]
	if !ok {
		return errors.New("the engine did not push the image")
	}
	if _, ok := r.manifests[r.id]; ok {
		config, err = a.ociConfig(config)
		if err != nil {
			return err
		}
	}
	if err := a.useConfig(config); err != nil {
		return err
	}
	for _, digest := range a.layers {
		if r.needed(digest) {
			if _, err := a.find(digest); err != nil {
				return err
			}
		}
	}
	return nil
}

// ServeHTTP handles one request at a time, because all uploads are appended to the same file.
func (r *Receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	status, err := r.serve(w.Header(), req)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest) // Engines don't retry after this status.
		return
	}
	w.WriteHeader(status)
}

func (r *Receiver) serve(h http.Header, req *http.Request) (status int, err error) {
	dir, name := path.Split(req.URL.Path)
	upload := strings.HasSuffix(dir, "/blobs/uploads/")
	h.Set("Docker-Distribution-API-Version", "registry/2.0")
	switch {
	case r.archive == nil:
		return http.StatusNotFound, nil
	case req.URL.Path == "/v2/":
		return http.StatusOK, nil
	case req.Method == http.MethodHead && strings.HasSuffix(dir, "/blobs/") && !r.wanted[name]:
		h.Set("Content-Length", "0")
		return http.StatusOK, nil
	case req.Method == http.MethodPost && upload:
		h.Set("Location", dir+"blob")
		return http.StatusAccepted, nil
	// Engines send a blob in one piece, either with PATCH or with the final PUT.
	case req.Method == http.MethodPatch && upload:
		before := r.archive.spool.stored
		_, err := r.store(req.Body)
		h.Set("Location", req.URL.Path)
		h.Set("Range", fmt.Sprintf("0-%d", max(r.archive.spool.stored-before-1, 0)))
		return http.StatusAccepted, err
	case req.Method == http.MethodPut && upload:
		digest := req.URL.Query().Get("digest")
		_, err = r.store(req.Body)
		if err == nil {
			r.wanted[digest] = false
		}
		h.Set("Docker-Content-Digest", digest)
		return http.StatusCreated, err
	case req.Method == http.MethodPut && strings.HasSuffix(dir, "/manifests/"):
		digest, err := r.storeManifest(req.Body)
		h.Set("Docker-Content-Digest", digest)
		return http.StatusCreated, err
	}
	return http.StatusNotFound, nil
}

func (r *Receiver) store(content io.Reader) (entry, error) {
	r.uploads++
	if r.uploads > maxEntries {
		return entry{}, errors.New("too many uploads")
	}
	return r.archive.store(content)
}

func (r *Receiver) storeManifest(content io.Reader) (digest string, err error) {
	if len(r.manifests) == maxManifests {
		return "", errors.New("too many manifests")
	}
	e, err := r.store(content)
	if err != nil {
		return "", err
	}
	var m ocispec.Manifest
	if err := r.archive.decode(e, &m); err != nil {
		return "", err
	}
	m.Layers = m.Layers[:min(len(m.Layers), len(r.layers))]
	r.manifests[e.Digest] = m
	return e.Digest, nil
}
