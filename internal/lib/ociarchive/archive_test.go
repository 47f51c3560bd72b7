package ociarchive_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"cube/api"
	"cube/internal/lib/ociarchive"
	"cube/internal/lib/ociarchive/archivetest"
)

func compress(t *testing.T, content []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	if _, err := w.Write(content); errors.Join(err, w.Close()) != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func compressZstd(t *testing.T, content []byte) []byte {
	w, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	return w.EncodeAll(content, nil)
}

// skippableFrame is a zstd frame without content. The pzstd command starts its output with one.
const skippableFrame = "\x50\x2a\x4d\x18\x02\x00\x00\x00hi"

// zstdWithWindow returns a frame that holds one byte, and asks the decoder for a window of 2^log bytes.
func zstdWithWindow(log byte) string {
	return "\x28\xb5\x2f\xfd\x00" + string([]byte{(log - 10) << 3}) + "\x09\x00\x00x"
}

func TestReadFormats(t *testing.T) {
	image := archivetest.New(t, "base", "app")
	config := string(image.Content[image.Digest()])
	base, app := image.Content[image.Layers[0].Digest], image.Content[image.Layers[1].Digest]
	manifest := fmt.Sprintf(`{"config": {"digest": %q}}`, image.Digest())
	const attestation = `{"config": {"digest": "sha256:0"}}`
	nested := fmt.Sprintf(`{"manifests": [{"digest": %q}, {"digest": %q, "platform": {"os": "unknown"}},
		{"digest": "sha256:another-platform"}]}`,
		ociarchive.BlobOf([]byte(manifest)).Digest, ociarchive.BlobOf([]byte(attestation)).Digest)
	for name, archive := range map[string][]byte{
		"our own":    image.Archive(t, "web:7"),
		"compressed": compress(t, image.Archive(t, "web:7")),
		"zstd":       compressZstd(t, image.Archive(t, "web:7")),
		"zstd around zstd layers": compressZstd(t, archivetest.Tar(t, "a", string(compressZstd(t, base)),
			"b", skippableFrame+string(compressZstd(t, app))+skippableFrame, "c.json", config,
			"manifest.json", `[{"Config": "c.json", "RepoTags": ["web:7"]}]`)),
		"old Docker": archivetest.Tar(t, "b/layer.tar", string(app), "./a/layer.tar", string(base), "c.json", config,
			"manifest.json", `[{"Config": "c.json", "RepoTags": ["web:7"]}]`),
		"OCI with compressed layers and an attestation": archivetest.Tar(t, "index.json", fmt.Sprintf(
			`{"manifests": [{"digest": %q, "annotations": {"io.containerd.image.name": "web:7"}}]}`,
			ociarchive.BlobOf([]byte(nested)).Digest), "blobs/1", nested, "blobs/2", manifest, "blobs/3", attestation,
			"blobs/4", config, "blobs/5", string(compress(t, base)), "blobs/6", string(compress(t, app))),
	} {
		a, err := ociarchive.Read(bytes.NewReader(archive))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		m, err := a.Manifest(nil)
		if err != nil || !reflect.DeepEqual(m, image.ImageManifest) || fmt.Sprint(a.Tags) != "[web:7]" {
			t.Errorf("%s: got %+v with tags %v: %v", name, m, a.Tags, err)
		}
		for _, b := range m.Blobs() {
			if got, err := readBlob(a, b); err != nil || !bytes.Equal(got, image.Content[b.Digest]) {
				t.Errorf("%s: blob %s has the wrong content: %v", name, b.Digest, err)
			}
		}
		a.Close()
	}
}

func readBlob(a *ociarchive.Archive, b api.Blob) ([]byte, error) {
	content, err := a.Open(b.Digest)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(content)
}

// noise returns text that is too large to be metadata, even after compression.
func noise(size int) string {
	b := make([]byte, api.MaxImageConfigSize+size)
	rand.Read(b)
	return string(b)
}

func TestKnownLayersAreOnlyReadOnDemand(t *testing.T) {
	image := archivetest.New(t, noise(200_000), noise(100_000))
	base, known := compress(t, image.Content[image.Layers[0].Digest]), image.Layers[:1]
	// A truncated base layer causes an error if, and only if, it is read.
	for _, cut := range []int{0, 100} {
		a, err := ociarchive.Read(bytes.NewReader(archivetest.Tar(t, "base", string(base[:len(base)-cut]),
			"app", string(image.Content[image.Layers[1].Digest]), "config", string(image.Content[image.Digest()]),
			"manifest.json", `[{"Config": "config"}]`)))
		if err != nil {
			t.Fatal(err)
		}
		defer a.Close()
		if m, err := a.Manifest(known); err != nil || !reflect.DeepEqual(m, image.ImageManifest) {
			t.Errorf("%d bytes cut: got %+v, %v", cut, m, err)
		}
		got, err := readBlob(a, known[0])
		intact := bytes.Equal(got, image.Content[known[0].Digest])
		if (cut == 0 && !intact) || (cut > 0 && api.CodeOf(err) != api.CodeInvalid) {
			t.Errorf("%d bytes cut: read %d bytes of the known layer: %v", cut, len(got), err)
		}
	}
}

// link returns an archive whose only entry is a link.
func link(t *testing.T, kind byte, name, target string) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	header := &tar.Header{Typeflag: kind, Name: name, Linkname: target}
	if err := errors.Join(w.WriteHeader(header), w.Close()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestAttackHostileArchives(t *testing.T) {
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	image := archivetest.New(t, "the content of the layer")
	good := image.Archive(t, "web:7")
	withConfig := func(config string) []byte {
		return archivetest.Tar(t, "c", config, "manifest.json", `[{"Config": "c"}]`)
	}
	var many []string
	for i := range 6000 {
		many = append(many, fmt.Sprint(i), "")
	}
	bomb := make([]byte, 20<<20)
	huge := strings.Repeat(" ", 2<<20)
	hugeName := ociarchive.BlobOf([]byte(huge)).Digest
	for _, c := range []struct {
		name, want string
		archive    []byte
	}{
		{"empty", "no manifest.json", nil},
		{"text", "not an image archive", bytes.Repeat([]byte("hello\n"), 1000)},
		{"cut in a layer", "incomplete", good[:2000]},
		{"parent directory", "invalid path", archivetest.Tar(t, "a/../../escape", "x")},
		{"absolute path", "invalid path", archivetest.Tar(t, "/etc/escape", "x")},
		{"symbolic link", "no manifest.json", link(t, tar.TypeSymlink, "manifest.json", "/etc/passwd")},
		{"hard link", "no manifest.json", link(t, tar.TypeLink, "manifest.json", "../../etc/passwd")},
		{"many entries", "more than 5000 entries", archivetest.Tar(t, many...)},
		{"bomb in a layer", "expands to more than", archivetest.Tar(t, "layer", string(compress(t, bomb)))},
		{"bomb around the archive", "expands to more than", compress(t, archivetest.Tar(t, "layer", string(bomb)))},
		{"bomb in a large layer", "expands to more than", archivetest.Tar(t, "c", string(image.Content[image.Digest()]),
			"manifest.json", `[{"Config": "c"}]`, "layer", string(compress(t, append([]byte(noise(1)), bomb...))))},
		{"zstd bomb in a layer", "expands to more than", archivetest.Tar(t, "layer", string(compressZstd(t, bomb)))},
		{"zstd bomb around", "expands to more than", compressZstd(t, archivetest.Tar(t, "layer", string(bomb)))},
		{"zstd that is cut off", "incomplete", compressZstd(t, good)[:100]},
		{"zstd window in a layer", "zstd window", archivetest.Tar(t, "layer", zstdWithWindow(28))},
		{"zstd window around", "zstd window", []byte(zstdWithWindow(40))},
		{"zstd size as the window", "zstd window", []byte("\x28\xb5\x2f\xfd\xa0\x00\x00\x00\x40\x09\x00\x00x")},
		{"changed layer", "missing from the archive or is corrupt",
			bytes.Replace(good, []byte("the content"), []byte("bad content"), 1)},
		{"changed configuration", "missing from the archive or is corrupt",
			bytes.Replace(good, []byte(`"linux"`), []byte(`"Linux"`), 1)},
		{"configuration outside", "missing from the archive",
			archivetest.Tar(t, "manifest.json", `[{"Config": "../../etc/passwd"}]`)},
		{"two images", "contains 2 images", archivetest.Tar(t, "manifest.json", `[{}, {}]`)},
		{"Windows", "only runs Linux images", withConfig(`{"os": "windows"}`)},
		{"path as digest", "invalid digest",
			withConfig(`{"os": "linux", "architecture": "amd64", "rootfs": {"diff_ids": ["sha256:../../x"]}}`)},
		{"huge configuration", "larger than", withConfig(huge)},
		{"huge configuration named after its digest", "larger than", archivetest.Tar(t, hugeName, huge,
			"manifest.json", fmt.Sprintf(`[{"Config": %q}]`, hugeName))},
	} {
		a, err := ociarchive.ReadWithLimit(bytes.NewReader(c.archive), 10<<20)
		if err == nil {
			_, err = a.Manifest(nil)
			a.Close()
		}
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") ||
			api.CodeOf(err) == api.CodeInternal {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
	if left, err := os.ReadDir(temp); len(left) > 0 || err != nil {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestZstdLayersShareOneWindow(t *testing.T) {
	var files []string
	for i := range 100 {
		files = append(files, fmt.Sprint(i), zstdWithWindow(27))
	}
	archive := archivetest.Tar(t, files...)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := ociarchive.Read(bytes.NewReader(archive))
	runtime.ReadMemStats(&after)
	if mib := (after.TotalAlloc - before.TotalAlloc) >> 20; mib > 200 ||
		!strings.Contains(fmt.Sprint(err), "no manifest.json") {
		t.Errorf("allocated %d MiB, and got %v", mib, err)
	}
}

func TestWriteOmitsAndVerifiesLayers(t *testing.T) {
	image := archivetest.New(t, "the base layer", "the app layer")
	var out bytes.Buffer
	if err := ociarchive.Write(&out, "web:7", image.ImageManifest, 1, image.Open); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(out.String(), "the base layer") || !strings.Contains(out.String(), "the app layer") {
		t.Error("the archive must contain only the upper layer")
	}
	image.Content[image.Layers[1].Digest][600]++
	err := ociarchive.Write(io.Discard, "web:7", image.ImageManifest, 1, image.Open)
	if !errors.Is(err, ociarchive.ErrDigest) {
		t.Errorf("a corrupt layer: %v", err)
	}
}
