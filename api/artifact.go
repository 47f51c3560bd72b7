package api

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// ArtifactsDirectory is where a task's artifacts are mounted. Programs that run on the host read the path from the
// environment variable named by ArtifactsVariable.
const (
	ArtifactsDirectory = "/artifacts"
	ArtifactsVariable  = "CUBE_ARTIFACTS_DIR"
)

// ArtifactArchitecture is the architecture of an image that holds an artifact. OCI tools use the same value for content
// that isn't a container.
const ArtifactArchitecture = "unknown"

const (
	maxArtifacts      = 64
	maxArtifactSource = 4096 // signed URLs are long
)

// Artifact is a read-only file or directory that a node fetches before it starts the task.
type Artifact struct {
	Name    string // required; the name in ArtifactsDirectory
	Source  string // required; an HTTP or HTTPS URL, or a path relative to the task file
	SHA256  string `json:",omitempty"` // the checksum of a URL's content, in hexadecimal
	Extract bool   `json:",omitempty"` // the source is an archive, which becomes a directory
	// Destination is the path in the container. The default is in ArtifactsDirectory.
	Destination string `json:",omitempty"`
	// Digest identifies the image that holds a local source in the cluster's store. The servers set it from
	// Submission.Built.
	Digest string `json:",omitempty"`
}

// IsLocal reports whether the source is a path on the computer that submits the job.
func (a Artifact) IsLocal() bool { return !strings.Contains(a.Source, "://") }

// Path returns where the artifact is mounted.
func (a Artifact) Path() string { return cmp.Or(a.Destination, ArtifactsDirectory+"/"+a.Name) }

// KeepsModes reports whether the task sees the source as through a bind mount: with its modes, links and secret files.
func (a Artifact) KeepsModes() bool { return a.Destination != "" && a.IsLocal() && !a.Extract }

// CacheKey identifies the content of a stored job's artifact. It has the form NAMESPACE/FILE. Namespaces share nothing,
// or else knowing a checksum would be enough to read another team's file.
func (a Artifact) CacheKey(namespace Root) string {
	key := string(namespace) + "/url-" + a.SHA256
	if a.IsLocal() {
		key = string(namespace) + "/image-" + strings.TrimPrefix(a.Digest, "sha256:")
	}
	if a.Extract {
		key += "-extracted"
	}
	if a.KeepsModes() {
		key += "-modes"
	}
	return key
}

// Artifact returns the artifact with the given name, or nil if there is none.
func (t *Task) Artifact(name string) *Artifact {
	i := slices.IndexFunc(t.Artifacts, func(a Artifact) bool { return a.Name == name })
	if i < 0 {
		return nil
	}
	return &t.Artifacts[i]
}

// SameCode reports whether two tasks have the same image, and artifacts with the same content.
func SameCode(a, b *Task) bool {
	return a.Image == b.Image && slices.EqualFunc(a.Artifacts, b.Artifacts, func(x, y Artifact) bool {
		return x.CacheKey("") == y.CacheKey("")
	})
}

func (t *Task) canonicalizeArtifacts() {
	t.Artifacts = slices.Clone(t.Artifacts)
	slices.SortStableFunc(t.Artifacts, func(a, b Artifact) int { return cmp.Compare(a.Name, b.Name) })
	for i := range t.Artifacts {
		a := &t.Artifacts[i]
		a.SHA256 = strings.ToLower(a.SHA256)
		if CheckDigest(a.SHA256) == nil {
			a.SHA256 = strings.TrimPrefix(a.SHA256, "sha256:")
		}
	}
}

func (t *Task) validateArtifacts() error {
	if len(t.Artifacts) > maxArtifacts {
		return tooMany("", "artifacts", maxArtifacts, len(t.Artifacts))
	}
	for i, a := range t.Artifacts {
		err := a.Check()
		if err == nil {
			err = t.checkArtifactMount(a)
		}
		if t.Artifact(a.Name) != &t.Artifacts[i] {
			err = errorAt("", "the task has two artifacts with this name")
		}
		if err != nil {
			return inBlock(fmt.Sprintf("artifact %.80q", a.Name), err)
		}
	}
	return nil
}

func (t *Task) checkArtifactMount(a Artifact) error {
	if TraitsOf(t.Driver).HostFiles && t.User != "" {
		return errorAt("", "with the %s driver, only the agent's user can read artifacts: remove user, or use the exec driver", t.Driver)
	}
	var mounts []string
	for _, v := range t.Mounts() {
		mounts = append(mounts, v.Destination)
	}
	for _, inputs := range t.AllInputs() {
		for _, f := range inputs.Templates {
			mounts = append(mounts, f.Destination)
		}
	}
	for _, d := range t.EphemeralDisks {
		mounts = append(mounts, d.Destination)
	}
	for _, o := range t.Artifacts {
		if o.Name != a.Name {
			mounts = append(mounts, o.Destination)
		}
	}
	if a.Destination == "" {
		for _, m := range mounts {
			if pathsOverlap(m, ArtifactsDirectory) {
				return errorAt("", "artifacts are mounted in %s: choose another destination than %.80q",
					ArtifactsDirectory, m)
			}
		}
		return nil
	}
	switch {
	case TraitsOf(t.Driver).Program:
		return errorAt("destination", "the %s driver does not support destination: the artifact is in ${%s}", t.Driver,
			ArtifactsVariable)
	case slices.Contains(mounts, a.Destination):
		return errorAt("destination", "something else is already mounted at %.80q", a.Destination)
	}
	return checkDestination(a.Destination)
}

// Check validates the artifact. The name and the cache key of a valid artifact are safe to use in paths. Errors never
// quote the source, which may hold a token.
func (a Artifact) Check() error {
	switch {
	case !isAccount(a.Name) || a.Name[0] == '.':
		return errorAt("", `the name must be a file name such as "app.jar", with at most 64 letters, digits, dots, hyphens and underscores`)
	case a.Source == "":
		return errorAt("source", `source is required: use a path such as "./app.jar", or a URL`)
	case len(a.Source) > maxArtifactSource || !printable(a.Source):
		return errorAt("source", "source must be at most %d bytes, without control characters", maxArtifactSource)
	case strings.Contains(a.Source, "${"):
		return errorAt("source", "source cannot contain runtime variables or secrets")
	case !a.IsLocal():
		return a.checkURL()
	case a.SHA256 != "":
		return errorAt("sha256", "sha256 is only for URLs: remove it, or start source with https://")
	case a.Digest != "" && CheckDigest(a.Digest) != nil:
		return errorAt("", "%w", CheckDigest(a.Digest))
	}
	return nil
}

func (a Artifact) checkURL() error {
	u, err := url.Parse(a.Source)
	switch {
	case err != nil || !isWebURL(u):
		return errorAt("source", "source must be a local path, or a valid http:// or https:// URL")
	case u.User != nil:
		return errorAt("source", "source must not contain a login, which every reader of the job would see: download the file, and use its local path")
	case a.SHA256 == "":
		return errorAt("source", "a URL requires sha256: get it with 'curl -fsSL URL | sha256sum'")
	case CheckDigest("sha256:"+a.SHA256) != nil:
		return errorAt("sha256", "sha256 must be 64 hexadecimal digits, got %.80q", a.SHA256)
	case a.Digest != "":
		return errorAt("", "only a local source can have a digest")
	}
	return nil
}
