package api

import "strings"

// ImageQuery asks which of a node's images the job versions in the state refer to.
type ImageQuery struct {
	Node   string
	Epoch  uint32
	Index  uint64   // latest index that the node saw; the answer is based on this index or a later one
	Images []string // in the form of CanonicalImage
}

// ImageAnswer is the response to an ImageQuery.
type ImageAnswer struct{ Needed []string }

// CanonicalImage returns the same name for all spellings of an image, such as redis and docker.io/library/redis:latest.
// Unlike Docker's parser, it accepts names that still contain runtime variables.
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
