package docker

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync"

	"cube/api"
	"cube/client/driver"
)

const (
	maxLinkSteps   = 255  // path elements that are looked up for one destination
	maxCachedLinks = 4096 // a node's images rarely need more than a few hundred
)

// errBadDestination marks the errors that are the task's fault.
var errBadDestination = errors.New("choose another destination")

// checkDestinations refuses a created container if links would put one of its mounts on the kernel's file systems. The
// runtime writes there as root while it sets up the container, so a task that can prepare these directories may be able
// to escape (CVE-2025-31133). The error is a driver.StartError.
func (d *Driver) checkDestinations(ctx context.Context, c *driver.Config, id string) error {
	created, err := d.inspect(ctx, id)
	if err != nil {
		return retryableFailure(fmt.Errorf("failed to inspect container: %s", d.errorText(err)))
	}
	sources := map[string]string{}
	for _, m := range created.Mounts {
		if m.Source != resolvConfOf(c) { // The engine would mount its own file in the same place.
			sources[m.Destination] = m.Source
		}
	}
	for _, entry := range passedOptions(c.Options).list("host_paths") {
		if !api.IsTimeZoneMount(entry) { // A task that may mount the node's paths has no need to escape.
			delete(sources, hostPathDestination(entry))
		}
	}
	for destination := range created.HostConfig.Tmpfs {
		sources[destination] = ""
	}
	if len(sources) == 0 {
		return nil
	}
	err = d.withImageLinks(ctx, created.Image, func(links linkReader) error { return checkMountPoints(sources, links) })
	switch {
	case errors.Is(err, errBadDestination):
		return permanentFailure(err)
	case err != nil:
		return retryableFailure(fmt.Errorf("failed to check the mount points: %s", d.errorText(err)))
	}
	return nil
}

// linkReader returns the target of a link in an image, or "" if the path is missing or not a link.
type linkReader func(path string) (string, error)

// mountPoint is where a destination leads in an image.
type mountPoint struct {
	destination, resolved string
	visited               map[string]bool // the paths on the way, and whether each is a link
}

// checkMountPoints takes a container's destinations, each with its path on the host if it has one.
func checkMountPoints(sources map[string]string, links linkReader) error {
	var points []mountPoint
	for _, destination := range slices.Sorted(maps.Keys(sources)) {
		p, err := resolveMountPoint(destination, links)
		if err != nil {
			return err
		}
		points = append(points, p)
	}
	// Inside another mount, the result would depend on the order of the mounts and on what tasks have written there.
	for _, p := range points {
		for _, outer := range points {
			for at, link := range p.visited {
				rest, inside := strings.CutPrefix(at, outer.resolved+"/")
				if !inside {
					continue
				}
				if link || isHostLink(sources[outer.destination], rest) {
					return fmt.Errorf("cannot mount at %q, because %q is a link inside another mount: %w",
						p.destination, at, errBadDestination)
				}
			}
		}
	}
	return nil
}

func isHostLink(dir, name string) bool {
	if dir == "" {
		return false
	}
	_, err := os.Readlink(path.Join(dir, name))
	return err == nil
}

func resolveMountPoint(destination string, links linkReader) (mountPoint, error) {
	p := mountPoint{destination: destination, resolved: "/", visited: map[string]bool{}}
	refuse := func(to string) error {
		return fmt.Errorf("cannot mount at %q, which leads to %s in the image: %w", destination, to, errBadDestination)
	}
	rest := strings.Split(destination, "/")
	for steps := 0; len(rest) > 0; steps++ {
		next := path.Join(p.resolved, rest[0])
		rest = rest[1:]
		switch {
		case steps > maxLinkSteps:
			return p, refuse("too many links")
		case next == "/dev" || next == "/proc" || next == "/sys":
			// Images commonly replace these two, and the runtime doesn't rely on them.
			p.resolved = strings.TrimSuffix(next+"/"+strings.Join(rest, "/"), "/")
			if p.resolved == "/dev/shm" || p.resolved == "/sys/fs/cgroup" {
				return p, nil
			}
			return p, refuse(next)
		case len(next) <= len(p.resolved): // "", "." or ".."
			p.resolved = next
			continue
		}
		target, err := links(next)
		if err != nil {
			return p, err
		}
		p.visited[next] = target != ""
		if target == "" {
			p.resolved = next
			continue
		}
		if path.IsAbs(target) {
			p.resolved = "/"
		}
		rest = append(strings.Split(target, "/"), rest...)
	}
	if p.resolved == "/" {
		return p, refuse("/")
	}
	return p, nil
}

// imageLinks remembers the results of linkReaders, because reading an image takes a temporary container.
type imageLinks struct {
	reading driver.Locks // by image ID

	mu      sync.Mutex
	targets map[string]string // by image ID and path
}

var errLinkUnknown = errors.New("the path has not been looked up")

func (l *imageLinks) get(image, path string) (string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if target, ok := l.targets[image+path]; ok {
		return target, nil
	}
	return "", errLinkUnknown
}

func (l *imageLinks) put(image, path, target string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.targets == nil || len(l.targets) >= maxCachedLinks {
		l.targets = map[string]string{}
	}
	l.targets[image+path] = target
}

// withImageLinks calls use with the cached links of an image. If they aren't enough, it calls use again with a reader
// for the image itself. The instance's own container won't do; see readAccounts.
func (d *Driver) withImageLinks(ctx context.Context, image string, use func(linkReader) error) error {
	unlock, err := d.links.reading.Lock(ctx, driver.Key{Part: image})
	if err != nil {
		return err
	}
	defer unlock()
	err = use(func(path string) (string, error) { return d.links.get(image, path) })
	if !errors.Is(err, errLinkUnknown) {
		return err
	}
	return d.withHelper(ctx, image, nil, func(id string) error {
		return use(func(path string) (string, error) {
			if target, err := d.links.get(image, path); err == nil {
				return target, nil
			}
			target, err := d.readLink(ctx, id, path)
			if err == nil {
				d.links.put(image, path, target)
			}
			return target, err
		})
	})
}

func (d *Driver) readLink(ctx context.Context, id, path string) (string, error) {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	stat, err := d.engine().ContainerStatPath(ctx, id, path)
	if isNotFound(err) {
		return "", nil
	}
	if err != nil || stat.Mode&fs.ModeSymlink == 0 {
		return "", err
	}
	// stat only has the end of a chain of links, but each step matters.
	archive, _, err := d.engine().CopyFromContainer(ctx, id, path)
	if err != nil {
		return "", err
	}
	defer archive.Close()
	header, err := tar.NewReader(archive).Next()
	if err != nil {
		return "", err
	}
	return cmp.Or(header.Linkname, stat.LinkTarget), nil
}
