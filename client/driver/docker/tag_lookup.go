package docker

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/image"

	"cube/api"
	"cube/client/driver"
	"cube/internal/model"
)

var _ driver.TagResolver = (*Driver)(nil)

// ResolveTag implements driver.TagResolver.
func (d *Driver) ResolveTag(ctx context.Context, q model.TagQuery, logIn bool) (string, error) {
	if err := d.negotiate(ctx); err != nil {
		return "", err
	}
	local, err := d.inspectImage(ctx, q.Image)
	if err != nil && !isNotFound(err) {
		return "", fmt.Errorf("failed to inspect image %s: %s", q.Image, d.errorText(err))
	}
	onNode := err == nil && !q.Pinned
	// A stranger may own the same name on Docker Hub, and must not replace what was built here.
	if onNode {
		if isLocal, _ := d.isLocalImage(ctx, q.Image, local, logIn); isLocal {
			return "", nil
		}
	}
	if onNode && q.Local { // Data that is moved into Cube must not be opened by a newer image.
		return digestsOf(local, q.Image)[0], nil
	}
	return d.registryDigest(ctx, q.Image, logIn)
}

// isLocalImage reports whether an image with the given name was built or loaded on the node. If that is only
// assumed because a registry has not answered, the error says so.
func (d *Driver) isLocalImage(ctx context.Context, name string, i image.InspectResponse, logIn bool) (bool, error) {
	digests := digestsOf(i, name)
	if _, pulled := d.pulled.all()[i.ID]; pulled || !slices.Contains(digests, i.ID) {
		return len(digests) == 0, nil
	}
	// The containerd image store gives a digest to every image, so only the registry knows if it came from there.
	_, err := d.registryDigest(ctx, name+"@"+i.ID, logIn)
	if refusal, ok := errors.AsType[*driver.StartError](err); ok && refusal.Permanent {
		return true, nil
	}
	return err != nil, err
}

// registryDigest fetches an image's manifest, but none of its layers.
func (d *Driver) registryDigest(ctx context.Context, name string, logIn bool) (string, error) {
	named, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return "", fmt.Errorf("invalid image name %q: %w", name, err)
	}
	auth := ""
	if logIn {
		auth, _ = registryAuth(ctx, named) // As with pulls, fall back to anonymous access on error.
	}
	found, err := d.engine().DistributionInspect(ctx, name, auth)
	switch {
	case err == nil:
		return found.Descriptor.Digest.String(), nil
	case ctx.Err() != nil:
		return "", fmt.Errorf("registry %s did not respond in time", reference.Domain(named))
	}
	return "", pullError(name, err, d.errorText(err))
}

// ImageCopies implements driver.TagResolver.
func (d *Driver) ImageCopies(ctx context.Context, use model.JobImage) (copies []model.ImageCopy, _ error) {
	if err := d.negotiate(ctx); err != nil {
		return nil, err
	}
	running, err := d.engine().ContainerList(ctx, container.ListOptions{Filters: filters.NewArgs(
		filters.Arg("label", labelNode+"="+d.owner.NodeID), filters.Arg("label", labelJob+"="+use.Job))})
	if err != nil {
		return nil, fmt.Errorf("failed to list containers: %s", d.errorText(err))
	}
	names := []string{use.Image}
	for _, c := range running {
		// The list shows the ID in place of a tag that has moved.
		if c.Image == c.ImageID && !slices.Contains(names, c.ImageID) {
			if i, err := d.engine().ContainerInspect(ctx, c.ID); err == nil && i.Config.Image == use.Image {
				names = append(names, c.ImageID)
			}
		}
	}
	for _, name := range names {
		i, err := d.inspectImage(ctx, name)
		switch {
		case err == nil:
			content := sha256.Sum256(fmt.Append(nil, parseTime(i.Created).Unix(), i.RootFS.Layers))
			runs := func(c container.Summary) bool { return c.ImageID == i.ID }
			copies = append(copies, model.ImageCopy{Image: use.Image, ID: i.ID, Content: fmt.Sprintf("%x", content),
				Digests: digestsOf(i, use.Image), Running: slices.ContainsFunc(running, runs)})
		case !isNotFound(err):
			return nil, fmt.Errorf("failed to inspect image %s: %s", name, d.errorText(err))
		case name != use.Image: // The containerd image store may forget an image that lost its tag.
			copies = append(copies, model.ImageCopy{Image: use.Image, ID: name, Content: name, Running: true})
		}
	}
	return copies, nil
}

// digestsOf returns the digests that an image has in the repository of name.
func digestsOf(i image.InspectResponse, name string) (digests []string) {
	for _, known := range i.RepoDigests {
		if _, digest, _ := strings.Cut(known, "@"); api.ImageRepository(known) == api.ImageRepository(name) {
			digests = append(digests, digest)
		}
	}
	return digests
}
