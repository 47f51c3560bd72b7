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

// Values of Task.Pull. A submission's PullAll or PullNone overrides the first two.
const (
	PullAlways  = "always"
	PullMissing = "missing" // the tag is only looked up while it is new to the job, and first on the node
	PullNever   = "never"   // the task runs the image that the node has under the tag, with a local pin
)

func checkPull(pull string) error {
	switch pull {
	case "", PullAlways, PullMissing, PullNever:
		return nil
	}
	return notOneOf("pull", pull, PullAlways, PullMissing, PullNever)
}

// Check validates the policy.
func (p PullPolicy) Check() error {
	if p != PullDefault && p != PullAll && p != PullNone {
		return Errorf(CodeInvalid, "invalid Pull %.40q: use %q or %q, or leave it out", p, PullAll, PullNone)
	}
	return nil
}

// SplitPin returns the tag that an image name has in a registry, such as docker.io/library/redis:latest, and its
// digest or local pin, if any. The tag is "" for cluster images, IDs and names with runtime variables.
func SplitPin(image string) (tag, digest string) {
	name, digest, _ := strings.Cut(image, "@")
	ref, _ := reference.ParseAnyReference(name) // nil if the name is invalid
	if named, ok := ref.(reference.Named); ok && !IsClusterImage(name) {
		tag = reference.TagNameOnly(named).String()
	}
	return tag, digest
}

// IsPinned reports whether an image name has a digest or a local pin, and no runtime variables. It is false for cluster
// images. If a job's submitter lacks CapHost, the servers have checked that its namespace may have such an image.
func IsPinned(image string) bool {
	tag, pin := SplitPin(image)
	if tag == "" {
		return false
	}
	return CheckDigest(pin) == nil || IsLocalPin(pin)
}

// NodeImages returns the task's images that are neither pinned nor in the cluster's store. If the job's submitter has
// CapHost, a node runs the image that it has under such a name.
func (t *Task) NodeImages() (images []string) {
	if !TraitsOf(t.Driver).NeedsImage {
		return nil
	}
	for _, image := range t.ImageNames() {
		if *image != "" && !IsPinned(*image) && !IsClusterImage(*image) {
			images = append(images, *image)
		}
	}
	return images
}

// LocalPinPrefix begins a local pin, which takes the place of the digest for an image that comes from a node instead of
// a registry, as in shop@local:3f2a9c01b7de. The digits are a hash of the image's layers and settings.
const LocalPinPrefix = "local:"

var localPin = regexp.MustCompile(`^` + LocalPinPrefix + `[0-9a-f]{12}$`)

// IsLocalPin reports whether pin is a valid local pin.
func IsLocalPin(pin string) bool { return localPin.MatchString(pin) }

// CutLocalPin splits an image name at its local pin. If it has none, the name is returned whole.
func CutLocalPin(image string) (name, pin string) {
	if name, pin, _ := strings.Cut(image, "@"); IsLocalPin(pin) {
		return name, pin
	}
	return image, ""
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

// NeedsLocalImage reports whether the task has an image that was built or loaded on one node, and that others may lack.
// For a project that spreads, Cube has checked that they have it.
func (j *Job) NeedsLocalImage(t *Task) bool {
	if j.IsCompose() && !j.Together {
		return false
	}
	return slices.ContainsFunc(t.ImageNames(), func(image *string) bool {
		_, pin := CutLocalPin(*image)
		return pin != ""
	})
}
