package api

import "strings"

// ImageQuery asks which images on a node are still referenced by a stored job version.
type ImageQuery struct {
	Node  string
	Epoch uint32
	// Index is the latest index that the node has seen. The response is based on state at least that recent.
	Index  uint64
	Images []string // normalized with CanonicalImage
}

// ImageAnswer is the response to an ImageQuery.
type ImageAnswer struct{ Needed []string }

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
