// Package archivetest creates small images for tests.
package archivetest

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"runtime"
	"testing"

	"cube/api"
	"cube/internal/lib/ociarchive"
)

// Image is an image that Docker can load.
type Image struct {
	api.ImageManifest
	Content map[string][]byte // by digest
}

// New returns an image for this machine's architecture. Each argument is the content of the only file in a layer.
// The files are executable, and are named /file0, /file1 and so on.
func New(t testing.TB, files ...string) *Image { return NewFor(t, runtime.GOARCH, files...) }

// NewFor is like New, but for the given architecture.
func NewFor(t testing.TB, architecture string, files ...string) *Image {
	i := &Image{Content: map[string][]byte{}}
	var digests []string
	for n, content := range files {
		layer := i.add(Tar(t, fmt.Sprint("file", n), content))
		i.Layers = append(i.Layers, layer)
		digests = append(digests, layer.Digest)
	}
	config, err := json.Marshal(map[string]any{"architecture": architecture, "os": "linux", "config": struct{}{},
		"rootfs": map[string]any{"type": "layers", "diff_ids": digests}})
	if err != nil {
		t.Fatal(err)
	}
	i.Config = i.add(config)
	return i
}

func (i *Image) add(content []byte) api.Blob {
	b := ociarchive.BlobOf(content)
	i.Content[b.Digest] = content
	return b
}

// Open returns the content of a blob.
func (i *Image) Open(b api.Blob) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(i.Content[b.Digest])), nil
}

// Archive returns the complete image as an archive.
func (i *Image) Archive(t testing.TB, name string) []byte {
	var b bytes.Buffer
	if err := ociarchive.Write(&b, name, i.ImageManifest, 0, i.Open); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// Tar returns a tar archive. The arguments are pairs of a file name and the file's content.
func Tar(t testing.TB, files ...string) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for ; len(files) > 0; files = files[2:] {
		if err := w.WriteHeader(&tar.Header{Name: files[0], Mode: 0o755, Size: int64(len(files[1]))}); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(w, files[1]); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}
