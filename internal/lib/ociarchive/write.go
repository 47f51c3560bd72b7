package ociarchive

import (
	"archive/tar"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"cube/api"
)

// Write writes an archive that 'docker load' imports under the given name. The archive has a table of contents in both
// formats, because Docker's classic image store and containerd each read a different format.
//
// The skip argument is the number of leading layers that are listed but not included. An engine accepts such an archive
// if it already has an image that starts with the same layers. Write opens one blob at a time and verifies each blob's
// digest.
func Write(w io.Writer, name string, m api.ImageManifest, skip int, open func(api.Blob) (io.ReadCloser, error)) error {
	files := tar.NewWriter(w)
	for _, b := range Included(m, skip) {
		content, err := open(b)
		if err != nil {
			return err
		}
		err = writeFile(files, blobPath(b), b.Size, Verify(content, b))
		content.Close()
		if err != nil {
			return fmt.Errorf("layer %s: %w", api.ShortDigest(b.Digest), err)
		}
	}
	if err := writeContents(files, name, m); err != nil {
		return err
	}
	return files.Close()
}

// Included returns the blobs that Write includes in the archive.
func Included(m api.ImageManifest, skip int) []api.Blob {
	return api.ImageManifest{Config: m.Config, Layers: m.Layers[skip:]}.Blobs()
}

// descriptor is the subset of an OCI descriptor that engines require.
type descriptor struct {
	MediaType   string            `json:"mediaType"`
	Digest      string            `json:"digest"`
	Size        int64             `json:"size"`
	Annotations map[string]string `json:"annotations,omitempty"`
}

func describe(mediaType string, b api.Blob) descriptor {
	return descriptor{MediaType: mediaType, Digest: b.Digest, Size: b.Size}
}

func writeContents(files *tar.Writer, name string, m api.ImageManifest) error {
	docker := dockerManifest{Config: blobPath(m.Config), RepoTags: []string{name}, Layers: []string{}}
	layers := []descriptor{}
	for _, b := range m.Layers {
		docker.Layers = append(docker.Layers, blobPath(b))
		layers = append(layers, describe(ocispec.MediaTypeImageLayer, b))
	}
	manifest := map[string]any{"schemaVersion": 2, "mediaType": ocispec.MediaTypeImageManifest,
		"config": describe(ocispec.MediaTypeImageConfig, m.Config), "layers": layers}
	text, err := json.Marshal(manifest)
	if err != nil {
		return err
	}
	blob := BlobOf(text)
	image := describe(ocispec.MediaTypeImageManifest, blob)
	image.Annotations = map[string]string{annotationImageName: name}
	index := map[string]any{"schemaVersion": 2, "mediaType": ocispec.MediaTypeImageIndex,
		"manifests": []descriptor{image}}
	if err := writeJSON(files, blobPath(blob), manifest); err != nil {
		return err
	}
	layout := ocispec.ImageLayout{Version: ocispec.ImageLayoutVersion}
	if err := writeJSON(files, ocispec.ImageLayoutFile, layout); err != nil {
		return err
	}
	if err := writeJSON(files, ocispec.ImageIndexFile, index); err != nil {
		return err
	}
	return writeJSON(files, dockerManifestFile, []dockerManifest{docker})
}

func blobPath(b api.Blob) string { return "blobs/" + strings.Replace(b.Digest, ":", "/", 1) }

func writeJSON(files *tar.Writer, name string, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return writeFile(files, name, int64(len(text)), strings.NewReader(string(text)))
}

func writeFile(files *tar.Writer, name string, size int64, content io.Reader) error {
	if err := files.WriteHeader(&tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: 0o444, Size: size}); err != nil {
		return err
	}
	_, err := io.Copy(files, content)
	return err
}
