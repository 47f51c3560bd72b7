package server

import (
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/fsm"
)

// purpose indicates how a submission will be used. A dry run accepts images that only a real run would create.
type purpose int

const (
	forSubmit   purpose = iota
	forPlan             // built images don't have to be in the store yet
	forSimulate         // build blocks don't have to be built at all
)

// imagePinner replaces references to images in the cluster's store with their digests. This way, a job version always
// runs the same code, even after its tag has moved to another image.
type imagePinner struct {
	snapshot *fsm.Snapshot
	built    []api.BuiltImage
	purpose  purpose
}

// pinJob modifies j, which must not be a stored job. It also restricts each task to nodes that can run its images.
func (p imagePinner) pinJob(j *api.Job) error {
	for _, t := range j.Tasks {
		for field := range t.ClusterImages() {
			architecture, err := p.pinField(j, t, &field)
			if err == nil && architecture != "" {
				err = p.requireArchitecture(t, architecture)
			}
			if err != nil {
				return errorInFile(api.CodeInvalid, j, &api.FieldError{Path: field.Path, Err: err})
			}
		}
	}
	return nil
}

// pinField returns the image's architecture, or "" if the image has not been built and no build is required.
func (p imagePinner) pinField(j *api.Job, t *api.Task, field *api.ImageField) (architecture string, err error) {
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
		case ref.Digest == "" && p.purpose == forSimulate:
			return "", nil
		case ref.Digest == "":
			return "", fmt.Errorf("the image for task %q must be built first: run 'cube task run' with this file "+
				"on a machine that has the source code", t.Name)
		case p.purpose != forSubmit && architecture != "":
			*field.Image = ref.String()
			return architecture, ref.Check()
		}
	}
	image := p.snapshot.ResolveImage(j.Namespace(), ref)
	if image == nil {
		return "", fmt.Errorf("image %s not found in namespace %s: upload it with 'cube image push', or check "+
			"'cube image list'", ref, j.Namespace())
	}
	ref.Digest = image.Digest()
	*field.Image = ref.String()
	return image.Architecture, nil
}

// resultOf returns the digest of the image that was built for a task. If the submission doesn't include a built image
// and the build block is unchanged, it returns the task's current image. This lets users edit other settings without
// having the source code.
func (p imagePinner) resultOf(j *api.Job, build api.Build) (digest, architecture string) {
	for _, b := range p.built {
		if b.Job == j.Name && b.Task == build.Task {
			return b.Digest, b.Architecture
		}
	}
	if current := p.snapshot.Job(j.Name); slices.ContainsFunc(current.Builds(), build.Equal) {
		_, digest, _ = strings.Cut(current.Task(build.Task).Image, "@")
	}
	return digest, ""
}
