package docker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/image"
	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/drivertest"
	"cube/internal/hello/helloimage"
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
	v1, v2 := s.source(base, "1"), s.source(base, "2")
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
}

func TestBaseImageIsPrunedDuringLoad(t *testing.T) {
	s := newHarness(t)
	var log strings.Builder
	logger := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: io.Discard})
	sink := hclog.NewSinkAdapter(&hclog.LoggerOptions{Output: &log})
	logger.RegisterSink(sink)
	s.log = logger
	path, err := helloimage.Binary(s.ctx, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	base := string(program) + rand.Text() // The engine must not have this layer from another test.
	v1, v2 := s.source(base, "1"), s.source(base, "2")
	s.wantDownload(v1, 2)

	// The base layer disappears after the driver has decided to skip it.
	v2.beforeLayer = func() io.Reader {
		s.removeByID(v1)
		return nil
	}
	c := s.config(drivertest.Program{})
	c.Image, c.ImageSource = v2.name(), v2
	c.Images = []driver.ImageUse{{Name: v2.name(), Written: v2.name()}}
	c.Command, c.Args = "/file0", []string{"-listen", "none"}
	h, _, err := s.Start(s.ctx, c, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	defer s.discard(h.Data) // Docker can't remove the image while the container is running.
	if all := s.containers(); len(all) != 1 || all[0].State != "running" {
		t.Errorf("want one running container, got %+v", all)
	}
	logger.DeregisterSink(sink)
	if v2.layers != 1+2 || strings.Count(log.String(), "loading the whole image") != 1 {
		t.Errorf("downloaded %d layers, want the top layer and then both, with one warning in:\n%s", v2.layers, &log)
	}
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
