package api

import (
	"strings"

	"github.com/distribution/reference"
)

// CanonicalImage normalizes an image name so that equivalent references, such as redis and
// docker.io/library/redis:latest, compare equal. Unlike Docker's parser, it accepts names that still contain runtime
// variables.
func CanonicalImage(name string) string {
	for _, prefix := range []string{"index.docker.io/", "docker.io/", "library/"} {
		name = strings.TrimPrefix(name, prefix)
	}
	name, digest, pinned := strings.Cut(name, "@")
	tag := ":latest"
	if i := strings.LastIndex(name, ":"); i > strings.LastIndex(name, "/") {
		name, tag = name[:i], name[i:]
	}
	if pinned {
		return name + "@" + digest
	}
	return name + tag
}

// ImageRepository returns an image's registry and path, such as docker.io/library/redis, or "" if the name is invalid.
func ImageRepository(image string) string {
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return ""
	}
	return strings.TrimSuffix(strings.ToLower(reference.Domain(named)), ":443") + "/" + reference.Path(named)
}
