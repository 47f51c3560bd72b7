package api

import "strings"

// RegistryAccess restricts a set of images, and the node's registry credentials for them, to the listed namespaces.
type RegistryAccess struct {
	Prefix     string        // a registry with an optional path, such as ghcr.io or docker.io/acme
	Namespaces NamespaceList `json:",omitempty"`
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
