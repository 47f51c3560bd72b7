package docker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/image"

	"cube/api"
	"cube/api/reason"
	"cube/client/driver"
	"cube/internal/model"
)

func mayLogIn(c *driver.Config, image string) bool {
	return c.Access.AllowsLogin(api.NamespaceOf(c.Job), image)
}

func mayUseAnyImage(c *driver.Config) bool {
	return !c.NoHost && api.NamespaceOf(c.Job) == api.DefaultNamespace && len(c.Access.Registries) == 0
}

// pinByRegistry adds the registry's digest to a name that the servers have not pinned. The engine thus never resolves a
// tenant's tag or ID among the images of others, and a tenant's pull moves none of their tags.
func (d *Driver) pinByRegistry(ctx context.Context, c *driver.Config, name string) (string, error) {
	if api.ImageRepository(name) == "" {
		return "", imageFailed(fmt.Errorf("image %s is an ID or an invalid name: use the image's name", name))
	}
	c.Turn().Release()
	ctx, cancel := context.WithTimeout(ctx, d.pull)
	defer cancel()
	digest, err := d.registryDigest(ctx, name, mayLogIn(c, name))
	if err != nil {
		return "", withLoginHint(c, name, err)
	}
	name, _, _ = strings.Cut(name, "@")
	return name + "@" + digest, nil
}

// checkImageAccess verifies that the job is authorized to pull its images. This is needed because Docker runs any image
// that is already on the node without checking credentials.
func (d *Driver) checkImageAccess(ctx context.Context, c *driver.Config, progress driver.Progress) error {
	if mayUseAnyImage(c) {
		return nil
	}
	err := d.checkImage(ctx, c, c.Image, progress)
	for _, use := range c.Images {
		if err == nil && use.Name != c.Image {
			err = d.checkImage(ctx, c, use.Name, progress)
		}
	}
	return err
}

func (d *Driver) checkImage(ctx context.Context, c *driver.Config, name string, progress driver.Progress) error {
	if api.IsClusterImage(name) {
		return nil // The servers have already authorized this image, or findPinned has.
	}
	i, err := d.inspectImage(ctx, name)
	pull := isNotFound(err)
	if pull {
		if err := d.pullImage(ctx, c, name, progress); err != nil {
			return err
		}
		i, err = d.inspectImage(ctx, name)
	}
	if err != nil {
		return retryableFailure(fmt.Errorf("failed to inspect image %s: %s", name, d.errorText(err)))
	}
	switch {
	case !hasName(slices.Concat(i.RepoTags, i.RepoDigests), name):
		// Access is granted by image name, so an ID or alias would bypass the check.
		return &driver.StartError{Failure: model.FailureImage, Permanent: true,
			Err: fmt.Errorf("image %s is an ID or alias: use the image's name instead", name)}
	case !pull:
		return d.checkCachedImage(ctx, c, name, i)
	case !mayLogIn(c, name):
		d.pulled.markPublic(i.ID, api.CanonicalImage(name))
	}
	return nil
}

// checkCachedImage verifies that the job could have pulled an image that is already on the node.
func (d *Driver) checkCachedImage(ctx context.Context, c *driver.Config, name string, i image.InspectResponse) error {
	canonical := api.CanonicalImage(name)
	if mayLogIn(c, name) || d.pulled.isPublic(i.ID, canonical) {
		return nil
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	// The servers or pinByRegistry have already checked a tenant's pin. That isn't enough if the node has a login for
	// the registry. Only the node decides who may use its login, and the pin may come from a version that an operator
	// has written.
	if c.NoHost && !hasLogin(ctx, name) {
		return nil
	}
	_, ours := d.pulled.all()[i.ID]
	if !mayBePrivate(ctx, name, len(i.RepoDigests) > 0, ours) {
		return nil
	}
	// A successful pull would not prove access, because Docker can serve the image from its cache.
	if _, err := d.engine().DistributionInspect(ctx, name, ""); err != nil {
		return withLoginHint(c, name, pullError(name, err, d.errorText(err)))
	}
	d.pulled.markPublic(i.ID, canonical)
	return nil
}

// hasName reports whether name is one of an image's known names. The repositories must match as well, because Docker
// treats docker.io/ghcr.io/acme/app as another name for ghcr.io/acme/app, even though the two have different access
// rules.
func hasName(known []string, name string) bool {
	return slices.ContainsFunc(known, func(k string) bool {
		return api.CanonicalImage(k) == api.CanonicalImage(name) && api.ImageRepository(k) == api.ImageRepository(name)
	})
}

// mayBePrivate reports whether an image on the node could have required a login. Images that were built locally look
// like Docker Hub images, so those names require additional checks.
func mayBePrivate(ctx context.Context, name string, hasDigest, pulledByCube bool) bool {
	named, err := reference.ParseNormalizedNamed(name)
	switch {
	case err != nil || reference.Domain(named) != "docker.io":
		return true
	case !hasDigest || strings.HasPrefix(reference.Path(named), "library/"):
		return false
	}
	return pulledByCube || hasLogin(ctx, name)
}

// hasLogin reports whether the node may have credentials for an image's registry.
func hasLogin(ctx context.Context, name string) bool {
	named, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return true
	}
	auth, err := registryAuth(ctx, named)
	return auth != "" || err != nil
}

// withLoginHint adds to the error of a registry how the node can get access.
func withLoginHint(c *driver.Config, name string, err error) error {
	var failed *driver.StartError
	if !errors.As(err, &failed) {
		return err
	}
	if failed.Failure == model.FailureImageDenied {
		failed.LogIn = reason.LogIn.New(api.ImageRegistry(name), c.NodeName)
	}
	if !mayLogIn(c, name) {
		failed.Err = fmt.Errorf("%w (for a private image, add namespace %s to a registry block on the node)",
			failed.Err, api.RootNamespaceOf(c.Job))
	}
	return err
}
