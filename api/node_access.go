package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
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
	Registries []RegistryAccess `json:",omitempty"`
}

// RegistryAccess restricts a set of images, and the node's registry credentials for them, to the listed namespaces.
type RegistryAccess struct {
	Prefix     string        // a registry with an optional path, such as ghcr.io or docker.io/acme
	Namespaces NamespaceList `json:",omitempty"`
}

// Check validates the lists.
func (a *NodeAccess) Check() error {
	if err := a.RawExec.Check(); err != nil {
		return fmt.Errorf("raw_exec: %w", err)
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
	return slices.Equal(a.RawExec, o.RawExec) &&
		slices.EqualFunc(a.Registries, o.Registries, func(x, y RegistryAccess) bool {
			return x.Prefix == y.Prefix && slices.Equal(x.Namespaces, y.Namespaces)
		})
}

// AllowsDriver reports whether the namespace may use the driver.
func (a *NodeAccess) AllowsDriver(namespace, driver string) bool {
	return !TraitsOf(driver).HostFiles || a.RawExec.Allows(namespace)
}

// AllowsImage reports whether the namespace is allowed to run the image. It returns true for image names that still
// contain runtime variables.
func (a *NodeAccess) AllowsImage(namespace, image string) bool {
	r := a.registryOf(image)
	return r.Prefix == "" || r.Namespaces.Allows(namespace)
}

// AllowsLogin reports whether the namespace may use the node's registry credentials for the image.
func (a *NodeAccess) AllowsLogin(namespace, image string) bool {
	return a.registryOf(image).Namespaces.Allows(namespace)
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
