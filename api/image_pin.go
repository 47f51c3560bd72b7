package api

import (
	"regexp"
	"slices"
	"strings"

	"github.com/distribution/reference"
)

// PullPolicy says which tasks of a submission follow a tag that has moved in its registry.
type PullPolicy string

const (
	PullDefault PullPolicy = ""     // all except those that have data
	PullAll     PullPolicy = "all"  // the submission fails if a registry doesn't answer
	PullNone    PullPolicy = "none" // only tags that are new to the job are looked up, and not by a plan
)

// Values of Task.Pull. A submission's PullAll or PullNone overrides them.
const (
	PullAlways  = "always"
	PullMissing = "missing" // the tag is only looked up while it is new to the job, and first on the node
)

func checkPull(pull string) error {
	if pull != "" && pull != PullAlways && pull != PullMissing {
		return notOneOf("pull", pull, PullAlways, PullMissing)
	}
	return nil
}

// Check validates the policy.
func (p PullPolicy) Check() error {
	if p != PullDefault && p != PullAll && p != PullNone {
		return Errorf(CodeInvalid, "invalid Pull %.40q: use %q or %q, or leave it out", p, PullAll, PullNone)
	}
	return nil
}

// SplitPin returns the tag that an image name has in a registry, such as docker.io/library/redis:latest, and its
// digest, if any. The tag is "" for cluster images, IDs and names with runtime variables.
func SplitPin(image string) (tag, digest string) {
	name, digest, _ := strings.Cut(image, "@")
	ref, _ := reference.ParseAnyReference(name) // nil if the name is invalid
	if named, ok := ref.(reference.Named); ok && !IsClusterImage(name) {
		tag = reference.TagNameOnly(named).String()
	}
	return tag, digest
}

var longDigest = regexp.MustCompile(`(sha256:[0-9a-f]{12})[0-9a-f]{52}`)

// ShortImage shortens the digests in an image name, or in a message about one.
func ShortImage(text string) string { return longDigest.ReplaceAllString(text, "$1") }

// ImageNames returns the image fields of the task, its sidecars and its hooks. Some may be empty.
func (t *Task) ImageNames() []*string {
	names := []*string{&t.Image}
	for i := range t.Parts {
		names = append(names, &t.Parts[i].Image)
	}
	return names
}

// KeepsData reports whether the task writes to a volume or a host path.
func (t *Task) KeepsData() bool {
	return len(t.WrittenHostPaths()) > 0 ||
		slices.ContainsFunc(t.Mounts(), func(v VolumeRequest) bool { return !v.Reads() })
}
