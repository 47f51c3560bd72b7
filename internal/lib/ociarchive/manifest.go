package ociarchive

import (
	"encoding/json"
	"io"
	"path"
	"regexp"
	"slices"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"cube/api"
)

// dockerManifestFile is Docker's table of contents. It holds a list of dockerManifest values.
const dockerManifestFile = "manifest.json"

type dockerManifest struct {
	Config   string
	RepoTags []string
	Layers   []string
}

// annotationImageName holds an image's full name in an OCI index that containerd reads or writes.
const annotationImageName = "io.containerd.image.name"

// maxIndexDepth is the maximum nesting depth for OCI indexes. Docker uses two levels.
const maxIndexDepth = 4

// findImage reads the table of contents and the image's configuration.
func (a *Archive) findImage() error {
	config, err := a.findConfig()
	if err != nil {
		return err
	}
	return a.useConfig(config)
}

func (a *Archive) useConfig(config entry) error {
	text, err := a.metadata(config)
	if err != nil {
		return err
	}
	c, err := ParseConfig(text)
	if err != nil {
		return err
	}
	a.Config = config.Blob
	a.Architecture = c.Architecture
	a.ImageFacts = *api.FactsOfImage(c.Config.Volumes, c.Config.ExposedPorts, c.Config.Env)
	a.layers = c.RootFS.Layers
	return nil
}

func (a *Archive) findConfig() (entry, error) {
	if contents, ok := a.byName[dockerManifestFile]; ok {
		return a.dockerConfig(contents)
	}
	if index, ok := a.byName[ocispec.ImageIndexFile]; ok {
		return a.ociConfig(index)
	}
	return entry{}, invalid("the archive has no manifest.json or index.json: create one with 'docker save'")
}

func (a *Archive) dockerConfig(contents entry) (entry, error) {
	var images []dockerManifest
	if err := a.decode(contents, &images); err != nil {
		return entry{}, err
	}
	if len(images) != 1 {
		return entry{}, notOneImage(len(images))
	}
	a.Tags = images[0].RepoTags
	name := path.Clean(images[0].Config)
	config, ok := a.byName[name]
	// Tools name the file after its digest, with various prefixes and suffixes.
	hex := regexp.MustCompile(`[0-9a-f]{64}`).FindString(name)
	oversized := config.Size > api.MaxImageConfigSize // Such a file has no digest yet, and is rejected when it is read.
	corrupt := hex != "" && !oversized && config.Digest != "sha256:"+hex
	if !ok || corrupt {
		return entry{}, invalid("the image's configuration %.100q is missing from the archive or is corrupt", name)
	}
	return config, nil
}

// ociConfig follows an index to its only manifest, and returns the manifest's configuration.
func (a *Archive) ociConfig(next entry) (entry, error) {
	for range maxIndexDepth + 1 {
		var node struct { // an index or a manifest
			Manifests []ocispec.Descriptor
			Config    *ocispec.Descriptor
		}
		if err := a.decode(next, &node); err != nil {
			return entry{}, err
		}
		if node.Config != nil {
			config, ok := a.byDigest[string(node.Config.Digest)]
			if !ok {
				return entry{}, invalid("the image's configuration is missing from the archive or is corrupt")
			}
			return config, nil
		}
		// An index can list platforms that were not exported. It can also list attestations.
		present := slices.DeleteFunc(node.Manifests, func(d ocispec.Descriptor) bool {
			_, exported := a.byDigest[string(d.Digest)]
			attestation := d.Platform != nil && d.Platform.OS == "unknown"
			return !exported || attestation
		})
		if len(present) != 1 {
			return entry{}, notOneImage(len(present))
		}
		if name := present[0].Annotations[annotationImageName]; name != "" {
			a.Tags = []string{name}
		}
		next = a.byDigest[string(present[0].Digest)]
	}
	return entry{}, invalid("the archive has more than %d nested indexes", maxIndexDepth)
}

func notOneImage(found int) error {
	return invalid("the archive contains %d images: export exactly one image for one platform", found)
}

func (a *Archive) metadata(e entry) ([]byte, error) {
	if e.Size > api.MaxImageConfigSize {
		return nil, invalid("the archive has a manifest or configuration that is larger than %s",
			api.FormatBytes(api.MaxImageConfigSize))
	}
	return io.ReadAll(a.spool.open(e))
}

func (a *Archive) decode(e entry, v any) error {
	text, err := a.metadata(e)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, v); err != nil {
		return invalid("failed to parse the archive's manifest or index: %w", err)
	}
	return nil
}
