package api

import (
	"fmt"
	"iter"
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
	image, _ = CutLocalPin(image)
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return ""
	}
	return strings.TrimSuffix(strings.ToLower(reference.Domain(named)), ":443") + "/" + reference.Path(named)
}

// ImageRegistry returns the host under which 'docker login' stores the login for an image. It returns "" if the name is
// invalid.
func ImageRegistry(image string) string {
	image, _ = CutLocalPin(image)
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return ""
	}
	return reference.Domain(named)
}

// ClusterImagePrefix identifies images that come from the cluster's store instead of a registry.
const ClusterImagePrefix = "cube.internal/"

// IsClusterImage reports whether an image name refers to the cluster's store.
func IsClusterImage(image string) bool { return strings.HasPrefix(image, ClusterImagePrefix) }

// ImageRef is a reference to an image in the cluster's store: cube.internal/NAME[:TAG][@DIGEST]. If Digest is set, the
// name and tag are ignored when looking up the image.
type ImageRef struct{ Name, Tag, Digest string }

// ParseImageRef parses a reference. ClusterImagePrefix is optional. The tag defaults to "latest" unless the reference
// has a digest.
func ParseImageRef(image string) (ImageRef, error) {
	var r ImageRef
	name, digest, pinned := strings.Cut(strings.TrimPrefix(image, ClusterImagePrefix), "@")
	name, tag, tagged := strings.Cut(name, ":")
	r.Name, r.Tag, r.Digest = name, tag, digest
	emptyTag := tagged && tag == ""
	emptyDigest := pinned && digest == ""
	if emptyTag || emptyDigest {
		return r, invalidImageName(image)
	}
	if !tagged && !pinned {
		r.Tag = "latest"
	}
	return r, r.Check()
}

// maxImagePath leaves room for the namespace, which nodes add to the image name before passing it to Docker.
const maxImagePath = 128

// Check validates the reference.
func (r ImageRef) Check() error {
	_, err := reference.Parse(r.String())
	if err != nil || len(r.Name) > maxImagePath || strings.ContainsAny(r.Name+r.Tag, ":@") {
		return invalidImageName(strings.TrimPrefix(r.String(), ClusterImagePrefix))
	}
	if r.Digest != "" {
		return CheckDigest(r.Digest)
	}
	return nil
}

func invalidImageName(image string) error {
	return Errorf(CodeInvalid, "invalid image name %.80q: use a lowercase name and a tag, such as web:7", image)
}

// NameAndTag returns the reference in the format used by Image.Tags.
func (r ImageRef) NameAndTag() string { return r.Name + ":" + r.Tag }

func (r ImageRef) String() string {
	text := ClusterImagePrefix + r.Name
	if r.Tag != "" {
		text += ":" + r.Tag
	}
	if r.Digest != "" {
		text += "@" + r.Digest
	}
	return text
}

// CheckDigest validates a SHA-256 digest. A valid digest is safe to use in a file name.
func CheckDigest(digest string) error {
	hex, ok := strings.CutPrefix(digest, "sha256:")
	if !ok || len(hex) != 64 || strings.Trim(hex, "0123456789abcdef") != "" {
		return Errorf(CodeInvalid, "invalid digest %.80q: must be sha256: followed by 64 hex digits", digest)
	}
	return nil
}

// ShortDigest returns the first 12 digits of a digest, matching Docker's short form.
func ShortDigest(digest string) string {
	return fmt.Sprintf("%.12s", strings.TrimPrefix(digest, "sha256:"))
}

// ImageField is an image name in a task, a sidecar or a hook.
type ImageField struct {
	Image *string  // points into the task, so it must not be modified if the task belongs to a stored job
	Path  []string // see FieldError
}

// ClusterImages yields the fields that refer to the cluster's store.
func (t *Task) ClusterImages() iter.Seq[ImageField] {
	return func(yield func(ImageField) bool) {
		task := func() string { return fmt.Sprintf("task %q", t.Name) }
		if IsClusterImage(t.Image) && !yield(ImageField{&t.Image, []string{task(), "image"}}) {
			return
		}
		for i := range t.Parts {
			p := &t.Parts[i]
			if !IsClusterImage(p.Image) {
				continue
			}
			block := fmt.Sprintf("%s %q", p.Kind, p.Name)
			if !yield(ImageField{&p.Image, []string{task(), block, "image"}}) {
				return
			}
		}
	}
}

// ImageDigests returns the digests of the task's images in the cluster's store. The digest is empty for images that
// have not been pinned. Local artifacts and seeds count as images.
func (t *Task) ImageDigests() (digests []string) {
	for field := range t.ClusterImages() {
		_, digest, _ := strings.Cut(*field.Image, "@")
		digests = append(digests, digest)
	}
	for _, a := range t.Artifacts {
		if a.IsLocal() {
			digests = append(digests, a.Digest)
		}
	}
	for _, v := range t.Volumes {
		if v.SeedDigest() != "" {
			digests = append(digests, v.Seed.Digest)
		}
	}
	return digests
}
