package server

import (
	"io"
	"slices"

	"cube/agent/server/imagestore"
	"cube/api"
	"cube/internal/ociarchive"
)

// checkImageConfig verifies that the manifest lists exactly the layers in the image's configuration, and returns the
// image's architecture. Nodes reuse the layers that their container engine already has. Without this check, an image
// could include another namespace's layer just by naming its digest.
func (s *Server) checkImageConfig(p api.ImagePush) (architecture string, err error) {
	file, err := s.blobs.OpenBlob(imagestore.Key{Namespace: p.Namespace, Digest: p.Digest()})
	if err != nil {
		return "", err
	}
	defer file.Close()
	text, err := io.ReadAll(file)
	if err != nil {
		return "", err
	}
	config, err := ociarchive.ParseConfig(text)
	if err != nil {
		return "", err
	}
	if !slices.EqualFunc(p.Layers, config.RootFS.Layers, func(b api.Blob, d string) bool { return b.Digest == d }) {
		return "", api.Errorf(api.CodeInvalid, "the list of layers does not match the image's configuration")
	}
	return config.Architecture, nil
}
