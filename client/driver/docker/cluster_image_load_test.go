package docker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/image"

	"cube/api"
	"cube/client/driver"
	"cube/internal/ociarchive/archivetest"
)

// testSource serves one image and counts the layers that are downloaded.
type testSource struct {
	*archivetest.Image
	layers int
	// beforeLayer can replace the content of a layer.
	beforeLayer func() io.Reader
}

func (s *testSource) Manifest(context.Context, string) (*api.ImageManifest, error) {
	return &s.ImageManifest, nil
}

func (s *testSource) OpenBlob(_ context.Context, _, digest string) (io.ReadCloser, error) {
	if digest != s.Digest() {
		s.layers++
		if s.beforeLayer != nil {
			if replaced := s.beforeLayer(); replaced != nil {
				return io.NopCloser(replaced), nil
			}
		}
	}
	return s.Open(api.Blob{Digest: digest})
}

func (s *testSource) name() string { return "cube.internal/web:7@" + s.Digest() }

// source returns an image that is removed from the engine when the test ends.
func (s *harness) source(files ...string) *testSource {
	source := &testSource{Image: archivetest.New(s.T, files...)}
	s.Cleanup(func() { s.removeByID(source) })
	return source
}

func (s *harness) removeByID(source *testSource) {
	_, err := s.engine.ImageRemove(context.Background(), source.Digest(), image.RemoveOptions{Force: true})
	if err != nil && !isNotFound(err) {
		s.Error(err)
	}
}

func (s *harness) provide(job, name, written string, source driver.ImageSource) (*driver.Config, error) {
	s.Helper()
	if err := s.negotiate(s.ctx); err != nil {
		s.Fatal(err)
	}
	return s.withClusterImages(s.ctx, &driver.Config{Job: job, Image: name, ImageSource: source,
		Images: []driver.ImageUse{{Name: name, Written: written}}}, func(string) {})
}

func (s *harness) wantDownload(source *testSource, layers int) {
	s.Helper()
	source.layers = 0
	c, err := s.provide("shop:web", source.name(), source.name(), source)
	if err != nil {
		s.Fatal(err)
	}
	if i, err := s.inspectImage(s.ctx, c.Image); err != nil || len(i.RootFS.Layers) != len(source.Layers) {
		s.Fatalf("the engine has %+v, %v", i.RootFS, err)
	}
	if source.layers != layers {
		s.Errorf("downloaded %d layers, want %d", source.layers, layers)
	}
}

func TestLoadOnlyMissingLayers(t *testing.T) {
	s, base := newHarness(t), rand.Text()
	v1, v2, v3 := s.source(base, "1"), s.source(base, "2"), s.source(base, "3")
	s.wantDownload(v1, 2)
	s.wantDownload(v1, 0)
	s.wantDownload(v2, 1)

	unused, err := s.UnusedImages(s.ctx)
	i := slices.IndexFunc(unused, func(i driver.Image) bool {
		return slices.Contains(i.Names, api.CanonicalImage(v1.name()))
	})
	if len(unused) != 2 || i < 0 {
		t.Fatalf("cleanup doesn't know the images by their names in jobs: %v, %v", unused, err)
	}
	if err := s.RemoveImage(s.ctx, unused[i].ID); err != nil {
		t.Fatal(err)
	}
	if _, err := s.inspectImage(s.ctx, unused[i].ID); !isNotFound(err) {
		t.Errorf("after the cleanup: %v", err)
	}

	// The base layer disappears after the driver has decided to skip it.
	v3.beforeLayer = func() io.Reader {
		s.removeByID(v2)
		return nil
	}
	s.wantDownload(v3, 1+2)
}

func TestLoadRetriesBadDownloads(t *testing.T) {
	s := newHarness(t)
	source := s.source(rand.Text())
	source.beforeLayer = func() io.Reader { return strings.NewReader(strings.Repeat("x", 1<<20)) }
	_, err := s.provide("shop:web", source.name(), source.name(), source)
	if failed, ok := errors.AsType[*driver.StartError](err); !ok || failed.Permanent ||
		!strings.Contains(err.Error(), "wrong digest") {
		t.Errorf("a corrupt layer: %v", err)
	}
	if _, err := s.inspectImage(s.ctx, source.Digest()); !isNotFound(err) {
		t.Errorf("the engine has the corrupt image: %v", err)
	}
	source.beforeLayer = func() io.Reader {
		source.beforeLayer = nil
		return strings.NewReader("cut off")
	}
	s.wantDownload(source, 2)
}

func TestAttackLoadedImageOfOtherNamespace(t *testing.T) {
	s := newHarness(t)
	source := s.source(rand.Text())
	s.wantDownload(source, 1)
	local := engineName("shop", api.ImageRef{Name: "web", Digest: source.Digest()})
	for _, c := range []struct{ name, written, want string }{
		{source.Digest(), source.Digest(), "an ID or alias"},
		{api.ShortDigest(source.Digest()), api.ShortDigest(source.Digest()), "an ID or alias"},
		{local, local, "has no digest"},
		{"cube.internal/web:", "cube.internal/web:", "cannot use image"},
		{source.name(), "${meta.image}", "must not contain variables"},
	} {
		if _, err := s.provide("web", c.name, c.written, source); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
	if _, err := s.provide("web", source.name(), source.name(), nil); !strings.Contains(fmt.Sprint(err), "no access") {
		t.Errorf("without an image source: got %v", err)
	}
}
