package docker

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"

	"cube/api"
	"cube/client/driver"
)

// confineLabels returns o with the labels that the container may have. A program with Docker's socket obeys the labels
// of all containers, so a job without api.CapHost could otherwise configure another namespace's proxy. The same goes
// for a few variables.
func (d *Driver) confineLabels(ctx context.Context, c *driver.Config, o *options, i image.InspectResponse,
) (*options, error) {
	if !c.NoHost {
		return o, nil
	}
	var inherited, imageEnv []string
	if i.Config != nil {
		imageEnv = i.Config.Env
		inherited = slices.DeleteFunc(slices.Sorted(maps.Keys(i.Config.Labels)), onlyDescribes)
	}
	variables := proxyVariables(c.Env, imageEnv)
	shared := false
	if len(inherited)+len(o.labels)+len(variables) > 0 { // Most starts need no list of all containers.
		var err error
		shared, err = d.sharesSocket(ctx, c.Access)
		if err != nil {
			return nil, retryableFailure(err)
		}
	}
	withheld := func(name string) bool { return steersProxy(name) || (shared && !onlyDescribes(name)) }
	confined := *o
	confined.labels = map[string]string{}
	for name, value := range o.labels {
		if !withheld(name) {
			confined.labels[name] = value
		}
	}
	for _, name := range inherited {
		if withheld(name) {
			confined.labels[name] = "" // Docker can override an image's label, but not remove it.
		}
	}
	// By default, Traefik also serves a container without labels, as part of the service that its name resembles.
	confined.labels["traefik.enable"] = "false"
	if !shared {
		return &confined, nil
	}
	if n := slices.IndexFunc(inherited, api.IsProxyLabel); n >= 0 {
		return nil, imageRefused(fmt.Errorf("the image's label %.80q could steer a proxy on this node, which needs the %s capability: build the image without it", inherited[n], api.CapHost))
	}
	confined.emptyEnv = variables
	return &confined, nil
}

// proxyVariables returns the names of a container's variables that a proxy would obey.
func proxyVariables(own map[string]string, ofImage []string) (names []string) {
	entries := slices.AppendSeq(slices.Clone(ofImage), maps.Keys(own))
	for _, entry := range entries {
		if name, _, _ := strings.Cut(entry, "="); api.IsProxyVariable(name) {
			names = append(names, name)
		}
	}
	return names
}

// onlyDescribes reports whether a label is known to be plain metadata, which configures no program.
func onlyDescribes(name string) bool {
	return strings.HasPrefix(name, "org.opencontainers.image.") || strings.HasPrefix(name, "org.label-schema.") ||
		slices.Contains([]string{"description", "maintainer", "vendor", "version"}, name)
}

// steersProxy reports whether a label is withheld on every node, because somebody may start a proxy there by hand.
// Traefik takes containers with the same labels from Compose for one service.
func steersProxy(name string) bool {
	return api.IsProxyLabel(name) || strings.HasPrefix(name, "com.docker.compose.")
}

// sharesSocket reports whether any container has Docker's socket, or whether a job could ask for it later. The second
// case counts because the labels of a running container can't be changed.
func (d *Driver) sharesSocket(ctx context.Context, access api.NodeAccess) (bool, error) {
	if len(access.Host) > 0 {
		return true, nil
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	all, err := d.engine().ContainerList(ctx, container.ListOptions{All: true})
	if err != nil {
		return false, fmt.Errorf("failed to list containers: %s", d.errorText(err))
	}
	own := strings.TrimPrefix(d.engine().DaemonHost(), "unix://")
	hasSocket := func(m container.MountPoint) bool {
		within := func(socket string) bool {
			return strings.HasPrefix(socket+"/", strings.TrimSuffix(m.Source, "/")+"/")
		}
		return m.Source != "" && slices.ContainsFunc([]string{own, "/var/run/docker.sock", "/run/docker.sock"}, within)
	}
	mountsSocket := func(c container.Summary) bool { return slices.ContainsFunc(c.Mounts, hasSocket) }
	return slices.ContainsFunc(all, mountsSocket), nil
}
