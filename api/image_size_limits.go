package api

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
