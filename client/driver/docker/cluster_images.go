package docker

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"cube/api"
	"cube/client/driver"
	"cube/internal/model"
)

// withClusterImages loads any missing images from the cluster's image store into Docker, and keeps those with a local
// pin. It returns a copy of c that refers to both kinds by their names in the engine. If c.NoHost is set, all its
// other images have a digest.
func (d *Driver) withClusterImages(ctx context.Context, c *driver.Config,
	progress driver.Progress) (*driver.Config, error) {
	local := *c
	local.Images = slices.Clone(c.Images)
	for n, use := range c.Images {
		name, err := d.provideImage(ctx, c, use, progress)
		if err != nil {
			return nil, err
		}
		local.Images[n].Name = name
		if use.Name == c.Image {
			local.Image = name
		}
	}
	return &local, nil
}

// provideImage returns the image's name in the engine.
func (d *Driver) provideImage(ctx context.Context, c *driver.Config, use driver.ImageUse,
	progress driver.Progress) (string, error) {
	if !api.IsClusterImage(use.Name) {
		if c.NoHost && !api.IsPinned(use.Written) {
			return d.pinByRegistry(ctx, c, use.Name)
		}
		name, pin := api.CutLocalPin(use.Name)
		if err := d.checkNotClusterImage(ctx, name); err != nil || pin == "" {
			return name, err
		}
		return d.keepPinned(ctx, c, name, pin)
	}
	ref, err := pinnedRef(use)
	if err != nil {
		return "", imageFailed(err)
	}
	if c.ImageSource == nil {
		return "", imageFailed(fmt.Errorf("cannot download image %s: no access to the cluster's image store", use.Name))
	}
	name := engineName(api.NamespaceOf(c.Job), ref)
	return name, d.ensureLoaded(ctx, c.ImageSource, ref, name, progress)
}

// pinnedRef parses the name of a cluster image. The servers only authorize literal names, and pin each name to a digest
// when the job is submitted.
func pinnedRef(use driver.ImageUse) (api.ImageRef, error) {
	ref, err := api.ParseImageRef(use.Name)
	switch {
	case use.Name != use.Written:
		return ref, fmt.Errorf("cannot use image %s: cluster image names must not contain variables", use.Name)
	case err != nil:
		return ref, fmt.Errorf("cannot use image %s: %w", use.Name, err)
	case ref.Digest == "":
		return ref, fmt.Errorf("image %s has no digest: submit the job again with 'cube task run'", use.Name)
	}
	return ref, nil
}

// engineName returns the name of a cluster image in the engine. The digest becomes the tag, because Docker only
// resolves digests for images that came from a registry. Including the namespace forces each namespace to get its own
// authorization from a server before using the image.
func engineName(namespace string, ref api.ImageRef) string {
	return api.ClusterImagePrefix + namespace + "/" + ref.Name + ":" + strings.TrimPrefix(ref.Digest, "sha256:")
}

// checkNotClusterImage prevents a job from running another namespace's image by its ID or under an alias.
func (d *Driver) checkNotClusterImage(ctx context.Context, name string) error {
	if !regexp.MustCompile(`(?i)^[0-9a-f]+$|^sha256:|cube\.internal`).MatchString(name) {
		return nil
	}
	i, err := d.inspectImage(ctx, name)
	loaded := func(tag string) bool { return api.IsClusterImage(tag) && !keptTagPattern.MatchString(tag) }
	switch {
	case isNotFound(err):
		return nil
	case err != nil:
		return retryableFailure(fmt.Errorf("failed to inspect image %s: %s", name, d.errorText(err)))
	case slices.ContainsFunc(i.RepoTags, loaded):
		return imageFailed(errors.New("image " + name + " is an ID or alias: use the image's name instead"))
	}
	return nil
}

func imageRefused(err error) error {
	return &driver.StartError{Failure: model.FailureImageRefused, Permanent: true, Err: err}
}

func imageFailed(err error) error {
	return &driver.StartError{Failure: model.FailureImage, Permanent: true, Err: err}
}
