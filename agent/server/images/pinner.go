package images

import (
	"fmt"
	"slices"
	"strings"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
)

// Purpose indicates how a submission will be used. A dry run accepts images that only a real run would create.
type Purpose int

const (
	ForSubmit   Purpose = iota
	ForPlan             // built images don't have to be in the store yet
	ForSimulate         // build blocks don't have to be built at all
	BeforeBuild         // like ForSimulate, but the builds are about to run, and registries are asked about new tags
)

// allowsUnbuilt reports whether images, artifacts and seeds from the user's computer may be missing.
func (p Purpose) allowsUnbuilt() bool { return p == ForSimulate || p == BeforeBuild }

// resolvesNewTags reports whether a tag that is new to its job is looked up even with api.PullNone.
func (p Purpose) resolvesNewTags() bool { return p == ForSubmit || p == BeforeBuild }

// Pin replaces the names of j's cluster images and the results of its build blocks with digests.
func Pin(snapshot *fsm.Snapshot, j *api.Job, built []api.BuiltImage, p Purpose) error {
	return pinner{snapshot, built, p}.pinJob(j)
}

// pinner replaces references to images in the cluster's store with their digests. This way, a job version always
// runs the same code, even after its tag has moved to another image.
type pinner struct {
	snapshot *fsm.Snapshot
	built    []api.BuiltImage
	purpose  Purpose
}

// pinJob modifies j, which must not be a stored job. It also restricts each task to nodes that can run its images.
func (p pinner) pinJob(j *api.Job) error {
	for _, t := range j.Tasks {
		if err := p.pinArtifacts(j, t); err != nil {
			return err
		}
		if err := p.pinSeeds(j, t); err != nil {
			return err
		}
		for field := range t.ClusterImages() {
			architecture, err := p.pinField(j, t, &field)
			if err == nil && architecture != "" {
				err = p.requireArchitecture(t, architecture)
			}
			if err != nil {
				return view.ErrorInFile(api.CodeInvalid, j, &api.FieldError{Path: field.Path, Err: err})
			}
		}
	}
	return nil
}

// pinField returns the image's architecture, or "" if the image has not been built and no build is required.
func (p pinner) pinField(j *api.Job, t *api.Task, field *api.ImageField) (architecture string, err error) {
	if strings.Contains(*field.Image, "${") {
		return "", fmt.Errorf("the name of a %s image cannot contain runtime variables", api.ClusterImagePrefix)
	}
	ref, err := api.ParseImageRef(*field.Image)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(j.Builds(), func(b api.Build) bool { return b.Task == t.Name })
	if i >= 0 && field.Image == &t.Image {
		field.Path = []string{field.Path[0], "build"}
		ref.Tag = ""
		ref.Digest, architecture = p.resultOf(j, j.Builds()[i])
		switch {
		case p.purpose == BeforeBuild: // What is wrong with the current image may be what the build fixes.
			return "", nil
		case ref.Digest == "" && p.purpose == ForSimulate:
			return "", nil
		case ref.Digest == "":
			return "", fmt.Errorf("the image for task %q must be built first: run 'cube task run%s' with this file on a machine that has the source code", t.Name, api.NamespaceFlag(j.Namespace()))
		case p.purpose != ForSubmit && architecture != "":
			*field.Image = ref.String()
			return architecture, ref.Check()
		}
	}
	image := p.snapshot.ResolveImage(j.RootNamespace(), ref)
	if image == nil {
		i := slices.IndexFunc(p.built, func(b api.BuiltImage) bool { return b.Digest == ref.Digest })
		awaitsUpload := ref.Digest != "" && i >= 0
		if awaitsUpload && p.purpose != ForSubmit {
			return p.built[i].Architecture, nil
		}
		return "", fmt.Errorf("image %s not found in namespace %s: upload it with 'cube image push%s', or check 'cube image list'", ref, j.RootNamespace(), api.NamespaceFlag(string(j.RootNamespace())))
	}
	ref.Digest = image.Digest()
	*field.Image = ref.String()
	return image.Architecture, nil
}

// resultOf returns the digest of the image that was built for a task. If the submission doesn't include a built image
// and the build block is unchanged, it returns the task's current image. This lets users edit other settings without
// having the source code.
func (p pinner) resultOf(j *api.Job, build api.Build) (digest, architecture string) {
	for _, b := range p.built {
		if b.Job == j.Name && b.Task == build.Task && b.Artifact == "" {
			return b.Digest, b.Architecture
		}
	}
	if current := p.snapshot.Job(j.Name); slices.ContainsFunc(current.Builds(), build.Equal) {
		_, digest, _ = strings.Cut(current.Task(build.Task).Image, "@")
	}
	return digest, ""
}

// architectureAttribute is the node attribute that must match an image's architecture.
const architectureAttribute = "attr.cpu.arch"

// requireArchitecture adds a constraint for the architecture. It fails if the cluster has nodes, but none that match.
func (p pinner) requireArchitecture(t *api.Task, architecture string) error {
	other := ""
	for n := range p.snapshot.Nodes() {
		other, _ = n.Attribute(architectureAttribute)
		if other == architecture {
			break
		}
	}
	if other != "" && other != architecture {
		return fmt.Errorf(`the image is for %.20s, but no node has that architecture: use build { platform = "linux/%s" } or 'docker build --platform linux/%[2]s'`, architecture, other)
	}
	c := api.Constraint{Attribute: architectureAttribute, Operator: api.OpEqual, Value: architecture}
	if !slices.Contains(t.Constraints, c) {
		t.Constraints = append(t.Constraints, c)
	}
	return nil
}
