package docker

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/image"

	"cube/api"
	"cube/client/driver"
	"cube/internal/model"
)

var _ driver.LocalImageKeeper = (*Driver)(nil)

// PinLocalImage implements driver.LocalImageKeeper. It keeps an image by giving it a tag of its own, which outlasts
// the next build and 'docker image prune'.
func (d *Driver) PinLocalImage(ctx context.Context, c *driver.Config, q model.LocalImageQuery) (string, error) {
	if err := d.negotiate(ctx); err != nil {
		return "", err
	}
	i, found, err := d.findByName(ctx, c.Image)
	if !found {
		return "", err
	}
	if digests := digestsOf(i, c.Image); !q.Always {
		if slices.Contains(digests, q.Digest) {
			return q.Digest, nil
		}
		// If the registry is silent, there must be time left to keep the image.
		limited, cancel := context.WithTimeout(ctx, model.RegistryTimeout/2)
		defer cancel()
		isLocal, doubt := d.isLocalImage(limited, c.Image, i, mayLogIn(c, c.Image))
		switch {
		case !isLocal:
			return digests[0], nil
		case doubt != nil && q.Digest != "": // A registry outage must not change the image of a database.
			return "", doubt
		}
	}
	if err := d.checkLocalAccess(ctx, c, c.Image, i); err != nil {
		return "", err
	}
	pin := localPinOf(i)
	if !q.Keep {
		return pin, nil
	}
	return pin, d.tagImage(ctx, i.ID, d.keptTag(c.Job, c.Image, pin))
}

// localPinOf hashes what a container gets from an image. The ID won't do, because it depends on the engine's image
// store, and can change in a build that changes nothing.
func localPinOf(i image.InspectResponse) string {
	content, _ := json.Marshal([]any{i.Architecture, i.RootFS.Layers, i.Config}) // These are plain data.
	return fmt.Sprintf("%s%.6x", api.LocalPinPrefix, sha256.Sum256(content))
}

// keptTag returns the tag under which the node keeps an image. Access is granted by namespace and name, so the tag
// depends on both. It also depends on the node, so that agents that share an engine don't remove each other's tags.
func (d *Driver) keptTag(job, name, pin string) string {
	tag, _ := api.SplitPin(name)
	return fmt.Sprintf("%s%s/%s:local-%s-%s-%.8x", api.ClusterImagePrefix, api.NamespaceOf(job),
		path.Base(api.ImageRepository(name)), strings.TrimPrefix(pin, api.LocalPinPrefix), d.nodeInTags(),
		sha256.Sum256([]byte(tag)))
}

func (d *Driver) nodeInTags() string {
	return fmt.Sprintf("%.4x", sha256.Sum256([]byte(d.owner.NodeID)))
}

// keptTagPattern matches the result of keptTag, and captures the digits of the pin and of the node.
var keptTagPattern = regexp.MustCompile(`^cube\.internal/.+:local-([0-9a-f]{12})-([0-9a-f]{8})-[0-9a-f]{16}$`)

// keptPin returns the local pin for which this node has added the tag, or "" if it is another tag.
func (d *Driver) keptPin(tag string) string {
	if m := keptTagPattern.FindStringSubmatch(tag); m != nil && m[2] == d.nodeInTags() {
		return api.LocalPinPrefix + m[1]
	}
	return ""
}

// findPinned returns the image that has the local pin. A node that hasn't kept it may still have it under its name.
func (d *Driver) findPinned(ctx context.Context, c *driver.Config, name, pin string) (image.InspectResponse, error) {
	i, found, err := d.findByName(ctx, d.keptTag(c.Job, name, pin))
	if err == nil && !found {
		i, found, err = d.findByName(ctx, name)
		found = found && localPinOf(i) == pin
	}
	if err == nil && !found {
		i, found, err = d.findKeptEarlier(ctx, d.keptTag(c.Job, name, pin))
	}
	switch {
	case err != nil:
		return i, err
	case !found:
		return i, imageFailed(fmt.Errorf("this node doesn't have image %s@%s, which was built or loaded by hand", name, pin))
	}
	return i, d.checkLocalAccess(ctx, c, name, i)
}

// findKeptEarlier finds the image of a kept tag if the machine has kept it as another node, before it rejoined.
func (d *Driver) findKeptEarlier(ctx context.Context, tag string) (_ image.InspectResponse, found bool, _ error) {
	images, err := d.listImages(ctx)
	if err != nil {
		return image.InspectResponse{}, false, retryableFailure(err)
	}
	for _, names := range images {
		for _, other := range names.tags {
			m := keptTagPattern.FindStringSubmatch(other)
			if m != nil && strings.Replace(other, "-"+m[2]+"-", "-"+d.nodeInTags()+"-", 1) == tag {
				return d.findByName(ctx, other)
			}
		}
	}
	return image.InspectResponse{}, false, nil
}

// keepPinned returns the kept tag of an image with a local pin, and adds that tag if it is missing.
func (d *Driver) keepPinned(ctx context.Context, c *driver.Config, name, pin string) (string, error) {
	i, err := d.findPinned(ctx, c, name, pin)
	if err != nil {
		return "", err
	}
	tag := d.keptTag(c.Job, name, pin)
	if slices.Contains(i.RepoTags, tag) {
		return tag, nil
	}
	return tag, d.tagImage(ctx, i.ID, tag)
}

// findByName finds no image by an ID or an alias, which would bypass the rules for its name.
func (d *Driver) findByName(ctx context.Context, name string) (_ image.InspectResponse, found bool, _ error) {
	i, err := d.inspectImage(ctx, name)
	if err != nil && !isNotFound(err) {
		return i, false, retryableFailure(fmt.Errorf("failed to inspect image %s: %s", name, d.errorText(err)))
	}
	return i, err == nil && hasName(i.RepoTags, name), nil
}

// checkLocalAccess applies the rules for the name to an image that has it, or that had it when it was kept.
func (d *Driver) checkLocalAccess(ctx context.Context, c *driver.Config, name string, i image.InspectResponse) error {
	if mayUseAnyImage(c) {
		return nil
	}
	return d.checkCachedImage(ctx, c, name, i)
}

func (d *Driver) tagImage(ctx context.Context, id, tag string) error {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	if err := d.engine().ImageTag(ctx, id, tag); err != nil {
		return retryableFailure(fmt.Errorf("failed to tag image %s: %s", tag, d.errorText(err)))
	}
	return nil
}

// keptImages returns an entry for each tag that the node has added to the images. The tag serves as its ID.
func (d *Driver) keptImages(images map[string]imageNames) (kept []driver.Image) {
	for _, names := range images {
		for _, tag := range names.tags {
			if pin := d.keptPin(tag); pin != "" {
				kept = append(kept, driver.Image{ID: tag, Names: []string{pin}})
			}
		}
	}
	return kept
}

// removeKeptTag removes the image too, unless it has another tag.
func (d *Driver) removeKeptTag(ctx context.Context, tag string) error {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	if _, err := d.engine().ImageRemove(ctx, tag, image.RemoveOptions{}); err != nil && !isNotFound(err) {
		return fmt.Errorf("failed to remove %s: %s", tag, d.errorText(err))
	}
	d.log.Info("removed unused tag", "tag", tag)
	return nil
}
