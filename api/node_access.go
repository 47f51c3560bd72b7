package api

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"cube/api/brief"
	"cube/api/reason"
)

// NamespaceList lists the namespaces that may use a resource on a node. An empty list means only the default namespace,
// and the entry "*" means all namespaces.
type NamespaceList []string

// Allows reports whether the list includes the namespace.
func (l NamespaceList) Allows(namespace string) bool {
	if len(l) == 0 {
		return namespace == DefaultNamespace
	}
	return slices.Contains(l, namespace) || slices.Contains(l, "*")
}

// Reaches reports whether the list includes the namespace or one of its previews.
func (l NamespaceList) Reaches(root string) bool {
	return l.Allows(root) || slices.ContainsFunc(l, func(n string) bool { return string(RootNamespace(n)) == root })
}

func (l NamespaceList) String() string { return cmp.Or(strings.Join(l, ", "), DefaultNamespace) }

// Check validates the list.
func (l NamespaceList) Check() error {
	if len(l) > maxEntries {
		return Errorf(CodeInvalid, "at most %d namespaces are allowed, got %d", maxEntries, len(l))
	}
	for _, namespace := range l {
		if err := CheckNamespace(namespace); err != nil && namespace != "*" {
			return err
		}
	}
	return nil
}

// NodeAccess specifies which namespaces may use a node's drivers and registry credentials. Each volume has its own
// list.
type NodeAccess struct {
	RawExec    NamespaceList    `json:",omitempty"` // applies to all drivers that use the node's file system
	Sandbox    NamespaceList    `json:",omitempty"` // applies to all sandboxed drivers
	Host       NamespaceList    `json:",omitempty"` // whose containers may have host access; nobody's if empty
	Runtimes   []string         `json:",omitempty"` // the Docker runtimes that tasks in any namespace may ask for
	Registries []RegistryAccess `json:",omitempty"`
}

// Check validates the lists.
func (a *NodeAccess) Check() error {
	if err := a.RawExec.Check(); err != nil {
		return fmt.Errorf("raw_exec: %w", err)
	}
	if err := a.Sandbox.Check(); err != nil {
		return fmt.Errorf("sandbox: %w", err)
	}
	if err := a.Host.Check(); err != nil {
		return fmt.Errorf("host_access: %w", err)
	}
	if len(a.Runtimes) > maxEntries {
		return fmt.Errorf("at most %d docker_runtimes are allowed, got %d", maxEntries, len(a.Runtimes))
	}
	for _, name := range a.Runtimes {
		if err := checkRuntime(name); err != nil {
			return fmt.Errorf("each of docker_runtimes %w", err)
		}
	}
	if len(a.Registries) > maxEntries {
		return fmt.Errorf("at most %d registries are allowed, got %d", maxEntries, len(a.Registries))
	}
	for i, r := range a.Registries {
		if sample := r.Prefix + "/team/image"; ImageRepository(sample) != sample {
			return fmt.Errorf("invalid registry %.80q: use a host and an optional path, such as docker.io/acme",
				r.Prefix)
		}
		if slices.ContainsFunc(a.Registries[:i], func(o RegistryAccess) bool { return o.Prefix == r.Prefix }) {
			return fmt.Errorf("registry %q is defined twice", r.Prefix)
		}
		if err := r.Namespaces.Check(); err != nil {
			return fmt.Errorf("registry %q: %w", r.Prefix, err)
		}
	}
	return nil
}

// Equal reports whether a and o have the same lists.
func (a *NodeAccess) Equal(o *NodeAccess) bool {
	return slices.Equal(a.RawExec, o.RawExec) && slices.Equal(a.Sandbox, o.Sandbox) &&
		slices.Equal(a.Runtimes, o.Runtimes) && slices.Equal(a.Host, o.Host) &&
		slices.EqualFunc(a.Registries, o.Registries, func(x, y RegistryAccess) bool {
			return x.Prefix == y.Prefix && slices.Equal(x.Namespaces, y.Namespaces)
		})
}

// AllowsDriver reports whether the namespace may use the driver.
func (a *NodeAccess) AllowsDriver(namespace, driver string) bool {
	if TraitsOf(driver).Sandboxed {
		return a.Sandbox.Allows(string(RootNamespace(namespace)))
	}
	return !TraitsOf(driver).HostFiles || a.RawExec.Allows(namespace)
}

// AllowsHost reports whether the namespace's containers may have host access; see Task.HostAccess.
func (a *NodeAccess) AllowsHost(namespace string) bool {
	return len(a.Host) > 0 && a.Host.Allows(namespace)
}

// LacksVolume returns a non-empty reason if the node does not have the volume, the job may not use it, or the access
// mode is not allowed. It ignores whether the volume is in use. A volume that the node would create counts as present.
func (n *Node) LacksVolume(j *Job, r *VolumeRequest) Reason {
	v := n.Volume(r.Source)
	switch {
	case slices.Contains(n.MovingVolumes, r.Source):
		return reason.VolumeMoving.New(r.Source)
	case v != nil && v.State.IsSpare():
		return reason.VolumeReplaced.New(r.Source)
	case v == nil && r.CreatesIfMissing():
		if len(n.Volumes) >= MaxNodeVolumes {
			return reason.VolumeLimit.New(MaxNodeVolumes)
		}
	case v == nil:
		return reason.VolumeMissing.New(r.Source)
	case !v.Namespaces.Allows(j.Namespace()):
		return reason.VolumeDenied.New(r.Source, j.Namespace())
	case v.IsConfigured() && j.NoHost:
		return reason.VolumeOnHost.New(r.Source)
	case v.Emptied:
		return reason.VolumeEmptied.New(r.Source)
	case slices.Contains(n.OutdatedVolumes, r.Source) && !r.Reads():
		return reason.VolumeOutdated.New(r.Source)
	case v.ReadOnly && !r.Reads():
		return reason.VolumeReadOnly.New(r.Source)
	}
	return ""
}

// RegistryAccess restricts a set of images, and the node's registry credentials for them, to the listed namespaces.
type RegistryAccess struct {
	Prefix     string        // a registry with an optional path, such as ghcr.io or docker.io/acme
	Namespaces NamespaceList `json:",omitempty"`
}

// AllowsImage reports whether a job of the namespace may run the image. noHost is the job's NoHost. It returns
// true for image names that still contain runtime variables.
//
// A malicious registry can make the container engine send requests to any address that the node reaches, and can
// read parts of the responses. Tenants therefore only pull from the well-known registries, and from those that the node
// lists for them.
func (a *NodeAccess) AllowsImage(namespace string, noHost bool, image string) bool {
	r := a.registryOf(image)
	if r.Prefix != "" && !r.Namespaces.Allows(string(RootNamespace(namespace))) {
		return false
	}
	if !noHost || IsClusterImage(image) {
		return true
	}
	host, path, _ := strings.Cut(ImageRepository(image), "/")
	// Docker shortens docker.io/example.com/app to example.com/app, and then pulls from that host.
	user, _, _ := strings.Cut(path, "/")
	looksLikeHost := strings.Contains(user, ".") || user == "localhost"
	if host == "docker.io" && looksLikeHost {
		return false
	}
	return host == "" || r.Prefix != "" || isPublicRegistry(host)
}

func isPublicRegistry(host string) bool {
	switch host {
	case "docker.io", "registry-1.docker.io", "ghcr.io", "quay.io", "gcr.io", "registry.k8s.io", "public.ecr.aws",
		"mcr.microsoft.com", "registry.gitlab.com", "codeberg.org", "lscr.io", "nvcr.io", "cgr.dev",
		"docker.elastic.co", "registry.access.redhat.com", "registry.hub.docker.com":
		return true
	}
	return strings.HasSuffix(host, ".gcr.io") || strings.HasSuffix(host, "-docker.pkg.dev")
}

// AllowsLogin reports whether the namespace may use the node's registry credentials for the image.
func (a *NodeAccess) AllowsLogin(namespace, image string) bool {
	return a.registryOf(image).Namespaces.Allows(string(RootNamespace(namespace)))
}

// registryOf returns the most specific entry for an image, or the zero value if there is none.
func (a *NodeAccess) registryOf(image string) (best RegistryAccess) {
	if len(a.Registries) == 0 {
		return best
	}
	repository := ImageRepository(image) + "/"
	for _, r := range a.Registries {
		if strings.HasPrefix(repository, r.Prefix+"/") && len(r.Prefix) > len(best.Prefix) {
			best = r
		}
	}
	return best
}

// CheckNodeAccess returns a FieldError if the job needs a volume, driver or image that exists in the cluster but is not
// available to the job's namespace on any node. A missing resource is not an error, because it may be added later.
func (j *Job) CheckNodeAccess(nodes iter.Seq2[*Node, Resources]) error {
	for _, t := range j.Tasks {
		if err := t.checkNodeAccess(j, nodes); err != nil {
			return inBlock(fmt.Sprintf("task %q", t.Name), err)
		}
	}
	return nil
}

func (t *Task) checkNodeAccess(j *Job, nodes iter.Seq2[*Node, Resources]) error {
	namespace := j.Namespace()
	// denied reports whether some nodes have a resource, but none of them allows the job to use it.
	denied := func(has, allows func(*Node) bool) (found bool) {
		for n := range nodes {
			if has(n) && allows(n) {
				return false
			}
			found = found || has(n)
		}
		return found
	}
	hasDriver := func(n *Node) bool { _, ok := n.Drivers[t.Driver]; return ok }
	if denied(hasDriver, func(n *Node) bool { return n.Access.AllowsDriver(namespace, t.Driver) }) {
		return errorAt("driver", "namespace %s may not use driver %s: add the namespace to %s in a node's configuration", j.RootNamespace(), t.Driver, driverSetting(t.Driver))
	}
	allowsHost := func(n *Node) bool { return n.Access.AllowsHost(namespace) }
	if settings := t.HostAccess(); len(settings) > 0 && denied(hasDriver, allowsHost) {
		return errorAt("config", "task %q needs host access (%s), which no node allows: %s", t.Name,
			brief.List(settings, 3), fmt.Sprintf(HostAccessFix, namespace))
	}
	for _, v := range t.Volumes {
		// Any node can create the job's own volume, whatever another node has under that name.
		if v.CreatesIfMissing() {
			continue
		}
		hasVolume := func(n *Node) bool { return n.Volume(v.Source) != nil }
		allowsVolume := func(n *Node) bool { return n.Volume(v.Source).Namespaces.Allows(namespace) }
		if denied(hasVolume, allowsVolume) {
			return errorAt(fmt.Sprintf("volume %q", v.Name), "namespace %s may not use volume %q: allow it in the node's configuration, or run 'cube volume create -namespace %[1]s <name>'", namespace, v.Source)
		}
	}
	for _, m := range t.SharedMounts {
		hasDirectory := func(n *Node) bool { return n.SharedDirectory(m.Source) != nil }
		allowsDirectory := func(n *Node) bool { return n.SharedDirectory(m.Source).Namespaces.Allows(namespace) }
		if denied(hasDirectory, allowsDirectory) {
			return errorAt(fmt.Sprintf("volume %q", m.Name), "namespace %s may not use shared directory %q: allow it in the nodes' configuration, or choose another source", namespace, m.Source)
		}
	}
	checkImage := func(image string) error {
		if denied(hasDriver, func(n *Node) bool { return n.Access.AllowsImage(namespace, j.NoHost, image) }) {
			return errorAt("image", "namespace %s may not use image %s: add the namespace to a registry block in a node's configuration", j.RootNamespace(), image)
		}
		return nil
	}
	if err := checkImage(t.Image); err != nil {
		return err
	}
	for i := range t.Parts {
		p := &t.Parts[i]
		if err := checkImage(p.ImageIn(t)); err != nil {
			return inBlock(fmt.Sprintf("%s %q", p.Kind, p.Name), err)
		}
	}
	return nil
}
