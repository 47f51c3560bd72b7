//go:build integration

package docker

import (
	"bytes"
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
	"github.com/docker/docker/client"
	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/drivertest"
	"cube/internal/lib/ociarchive/archivetest"
	"cube/internal/test/hello/helloimage"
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

// localName returns the image's name in the engine. The digest won't do, because it is only the image's ID in some
// engines.
func (s *testSource) localName() string {
	return engineName("shop", api.ImageRef{Name: "web", Digest: s.Digest()})
}

// source returns an image that is removed from the engine when the test ends.
func (s *harness) source(files ...string) *testSource {
	source := &testSource{Image: archivetest.New(s.T, files...)}
	s.Cleanup(func() { s.removeLoaded(source) })
	return source
}

func (s *harness) removeLoaded(source *testSource) {
	_, err := s.engine().ImageRemove(context.Background(), source.localName(), image.RemoveOptions{Force: true})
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

// download makes the engine load an image, and returns the number of layers that were downloaded.
func (s *harness) download(source *testSource) int {
	s.Helper()
	source.layers = 0
	c, err := s.provide("shop:web", source.name(), source.name(), source)
	if err != nil {
		s.Fatal(err)
	}
	if i, err := s.inspectImage(s.ctx, c.Image); err != nil || len(i.RootFS.Layers) != len(source.Layers) {
		s.Fatalf("the engine has %+v, %v", i.RootFS, err)
	}
	return source.layers
}

func (s *harness) wantDownload(source *testSource, layers int) {
	s.Helper()
	if got := s.download(source); got != layers {
		s.Errorf("downloaded %d layers, want %d", got, layers)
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

	// Each engine reports a missing base layer differently, so 'make test-long' runs this case on all of them.
	v3.beforeLayer = func() io.Reader {
		s.removeLoaded(v2)
		return nil
	}
	s.wantDownload(v3, 1+2)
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
		s.removeLoaded(v1)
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
	if _, err := s.inspectImage(s.ctx, source.localName()); !isNotFound(err) {
		t.Errorf("the engine has the corrupt image: %v", err)
	}
	source.beforeLayer = func() io.Reader {
		source.beforeLayer = nil
		return strings.NewReader("cut off")
	}
	// The containerd image store needs a third download if it has kept some of the corrupt bytes.
	if n := s.download(source); n != 2 && n != 3 {
		t.Errorf("downloaded the layer %d times, want 2 or 3", n)
	}
}

// hidingEngine lists no images, as Docker 26's containerd image store does for images that it considers incomplete.
type hidingEngine struct{ engine }

func (hidingEngine) ImageList(context.Context, image.ListOptions) ([]image.Summary, error) {
	return nil, nil
}

func TestLoadedImagesThatAreNotListed(t *testing.T) {
	s, base := newHarness(t), rand.Text()
	s.fault.engine = hidingEngine{s.fault.engine}
	v1, v2 := s.source(base, "1"), s.source(base, "2")
	s.wantDownload(v1, 2)
	s.wantDownload(v2, 1)
	s.removeLoaded(v2)

	unused, err := s.UnusedImages(s.ctx)
	if len(unused) != 1 || !slices.Contains(unused[0].Names, api.CanonicalImage(v1.name())) {
		t.Fatalf("got the unused images %v and %v, want only the first version", unused, err)
	}
	if err := s.RemoveImage(s.ctx, unused[0].ID); err != nil {
		t.Fatal(err)
	}
	if _, err := s.inspectImage(s.ctx, v1.localName()); !isNotFound(err) {
		t.Errorf("after the cleanup: %v", err)
	}
}

// failingUnpack makes the first loads end as they do in Docker 28's containerd image store if a layer is missing: an
// incomplete image gets the name, and the response has no error field.
type failingUnpack struct {
	engine
	failures   int
	incomplete []byte // an archive
}

func (f *failingUnpack) ImageLoad(ctx context.Context, archive io.Reader,
	_ ...client.ImageLoadOption) (image.LoadResponse, error) {
	f.failures--
	if f.failures < 0 {
		return f.engine.ImageLoad(ctx, archive)
	}
	response, err := f.engine.ImageLoad(ctx, bytes.NewReader(f.incomplete))
	if err != nil {
		return response, err
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, io.MultiReader(archive, response.Body))
	const output = `{"stream":"Loaded image: web\n"}
		{"stream":"Error unpacking image web: content digest sha256:1234: not found\n"}`
	return image.LoadResponse{Body: io.NopCloser(strings.NewReader(output))}, err
}

func TestLoadThatFailsToUnpack(t *testing.T) {
	s, base := newHarness(t), rand.Text()
	v1, v2 := s.source(base, "1"), s.source(base, "2")
	s.wantDownload(v1, 2)
	failing := &failingUnpack{s.fault.engine, 3, archivetest.New(t, rand.Text()).Archive(t, v2.localName())}
	s.fault.engine = failing

	if _, err := s.provide("shop:web", v2.name(), v2.name(), v2); !strings.Contains(fmt.Sprint(err), "unpacking") {
		t.Errorf("got %v, want the engine's message", err)
	}
	if _, err := s.inspectImage(s.ctx, v2.localName()); !isNotFound(err) {
		t.Errorf("the engine still has the incomplete image: %v", err)
	}
	failing.failures = 2
	s.wantDownload(v2, 1+2+2)
}

func TestAttackLoadedImageOfOtherNamespace(t *testing.T) {
	s := newHarness(t)
	source := s.source(rand.Text())
	s.wantDownload(source, 1)
	local := source.localName()
	loaded, err := s.inspectImage(s.ctx, local)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ name, written, want string }{
		{loaded.ID, loaded.ID, "an ID or alias"},
		{api.ShortDigest(loaded.ID), api.ShortDigest(loaded.ID), "an ID or alias"},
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
