// Package ociarchive reads and writes the tar archives that container engines use to import and export images. It
// supports the format of 'docker save' and the OCI image layout. It can also receive part of an image from
// 'docker push'.
//
// A layer is identified by the digest of its uncompressed content, as in the image's configuration. This way, the same
// layer has the same name no matter which tool compressed it.
package ociarchive

import (
	"encoding/json"
	"regexp"

	"cube/api"
)

// Config holds the fields of an image's configuration that Cube uses.
type Config struct {
	Architecture string
	OS           string
	Config       struct {
		Volumes      map[string]struct{}
		ExposedPorts map[string]struct{}
		Env          []string
	}
	RootFS struct {
		Layers []string `json:"diff_ids"` // digests, base layer first
	}
}

// ParseConfig parses the configuration of a Linux image. Errors have api.CodeInvalid.
func ParseConfig(text []byte) (*Config, error) {
	c := &Config{}
	if err := json.Unmarshal(text, c); err != nil {
		return nil, invalid("the image's configuration is not valid: %w", err)
	}
	switch {
	case c.OS != "linux":
		return nil, invalid("the image was built for %.20q, but Cube only runs Linux images", c.OS)
	case !regexp.MustCompile(`^[a-z0-9]{1,20}$`).MatchString(c.Architecture):
		return nil, invalid("invalid image architecture %.20q", c.Architecture)
	case len(c.RootFS.Layers) > api.MaxImageLayers:
		return nil, invalid("an image can have at most %d layers, got %d", api.MaxImageLayers, len(c.RootFS.Layers))
	}
	for _, digest := range c.RootFS.Layers {
		if err := api.CheckDigest(digest); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func invalid(format string, args ...any) error { return api.Errorf(api.CodeInvalid, format, args...) }
