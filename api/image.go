package api

import (
	"context"
	"io"
	"slices"
	"time"
)

// Images is the API for the cluster's image store. To push an image, call BeginImagePush, upload the missing blobs with
// UploadBlob, and then call CommitImage. Each namespace has its own images and blobs.
type Images interface {
	ListImages(ctx context.Context, q Query) ([]*ImageView, ReadMeta, error)
	BeginImagePush(ctx context.Context, p ImagePush) ([]BlobUpload, error)
	UploadBlob(ctx context.Context, namespace string, at BlobUpload, chunk io.Reader) (*BlobUpload, error)
	CommitImage(ctx context.Context, p ImagePush, w WriteMeta) (*Image, error)
	DeleteImage(ctx context.Context, r ImageRemoval, w WriteMeta) error
}

// Blob identifies an image's configuration or one of its uncompressed layers.
type Blob struct {
	Digest string // required; "sha256:" followed by 64 hexadecimal digits
	Size   int64  // required; bytes
}

// BlobUpload is the progress of an upload.
type BlobUpload struct {
	Blob
	Offset int64 // number of bytes the server has received
}

// ImageManifest lists the blobs of an image. The digest of the configuration identifies the whole image, because the
// configuration contains the digests of the layers.
type ImageManifest struct {
	Config Blob   // required
	Layers []Blob // base layer first
}

// Digest returns the image's digest.
func (m ImageManifest) Digest() string { return m.Config.Digest }

// Blobs returns the configuration and the layers, without duplicates.
func (m ImageManifest) Blobs() []Blob {
	blobs := []Blob{m.Config}
	for _, layer := range m.Layers {
		if !slices.Contains(blobs, layer) {
			blobs = append(blobs, layer)
		}
	}
	return blobs
}

// Size returns the total size of the blobs in bytes.
func (m ImageManifest) Size() (size int64) {
	for _, b := range m.Blobs() {
		size += b.Size
	}
	return size
}

// ImagePush describes an image to add to the store.
type ImagePush struct {
	Namespace string // required
	Name      string // required; without ClusterImagePrefix
	// Tag is optional. An image without a tag is removed once no retained job version uses it.
	Tag string `json:",omitempty"`
	ImageManifest
}

// Check validates the names and the manifest.
func (p ImagePush) Check() error {
	if err := CheckRootNamespace(p.Namespace); err != nil {
		return err
	}
	if err := (ImageRef{Name: p.Name, Tag: p.Tag}).Check(); err != nil {
		return err
	}
	return p.ImageManifest.Check()
}

// Image is an image in the cluster's store. Stored images are immutable.
type Image struct {
	Namespace    string
	Name         string   // the name under which the image was last pushed
	Tags         []string `json:",omitempty"` // sorted, in the form name:tag
	Architecture string   // same format as the cpu.arch node attribute
	ImageFacts
	ImageManifest
	PushedAt time.Time
	PushedBy string
}

// ImageView is the API representation of an image.
type ImageView struct {
	Image
	UsedBy []string `json:",omitempty"` // jobs with a retained version that uses this image
	// Incomplete is set if the responding server lacks some of the image's blobs, for example after a restore.
	Incomplete bool `json:",omitempty"`
}

// ImageRemoval selects the image to delete.
type ImageRemoval struct {
	Namespace string // required
	Image     string // required; name:tag, or a unique prefix of the digest
}

// Limits for the images in the cluster's store. Sizes are in bytes, before compression.
const (
	MaxImageSize       = 10 << 30
	MaxLayerSize       = 5 << 30
	MaxImageConfigSize = 1 << 20
	MaxImageLayers     = 127 // Docker can't run an image with more layers
	// MaxBlobChunk is the maximum chunk size for a single upload request.
	MaxBlobChunk = 8 << 20
)

// Check validates the digest and the size.
func (b Blob) Check() error {
	if err := CheckDigest(b.Digest); err != nil {
		return err
	}
	if b.Size < 1 || b.Size > MaxLayerSize {
		return Errorf(CodeInvalid, "layer %s must be between 1 byte and %s, got %d bytes", ShortDigest(b.Digest),
			FormatBytes(MaxLayerSize), b.Size)
	}
	return nil
}

// Check validates the digests and enforces the limits.
func (m ImageManifest) Check() error {
	if len(m.Layers) > MaxImageLayers {
		return Errorf(CodeInvalid, "an image can have at most %d layers, got %d", MaxImageLayers, len(m.Layers))
	}
	for _, b := range m.Blobs() {
		if err := b.Check(); err != nil {
			return err
		}
	}
	switch {
	case m.Config.Size > MaxImageConfigSize:
		return Errorf(CodeTooLarge, "the image's configuration must not exceed %s", FormatBytes(MaxImageConfigSize))
	case m.Size() > MaxImageSize:
		return Errorf(CodeTooLarge, "an image must not exceed %s, got %s", FormatBytes(MaxImageSize),
			FormatBytes(m.Size()))
	}
	return nil
}
