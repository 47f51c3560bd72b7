package images

import (
	"fmt"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
)

// pinArtifacts sets the digests of a task's local artifacts.
func (p pinner) pinArtifacts(j *api.Job, t *api.Task) error {
	for i := range t.Artifacts {
		a := &t.Artifacts[i]
		if !a.IsLocal() {
			continue
		}
		a.Digest = p.artifactDigest(j.Name, t.Name, a)
		if err := p.checkArtifact(j.RootNamespace(), a); err != nil {
			path := []string{fmt.Sprintf("task %q", t.Name), fmt.Sprintf("artifact %q", a.Name), "source"}
			return view.ErrorInFile(api.CodeInvalid, j, &api.FieldError{Path: path, Err: err})
		}
	}
	return nil
}

// artifactDigest follows the rule of resultOf: without an upload, an unchanged block keeps its current content.
func (p pinner) artifactDigest(job, task string, a *api.Artifact) string {
	for _, b := range p.built {
		if b.Job == job && b.Task == task && b.Artifact == a.Name {
			return b.Digest
		}
	}
	if a.Digest != "" {
		return a.Digest
	}
	current := p.snapshot.Job(job)
	if current == nil || current.Task(task) == nil {
		return ""
	}
	if old := current.Task(task).Artifact(a.Name); old != nil && old.Source == a.Source {
		return old.Digest
	}
	return ""
}

func (p pinner) checkArtifact(namespace api.Root, a *api.Artifact) error {
	image := p.snapshot.Image(fsm.ImageKey{Namespace: namespace, Digest: a.Digest})
	switch {
	case a.Digest == "" && !p.purpose.allowsUnbuilt():
		return fmt.Errorf("%.80q is a local path: run 'cube task run' on the computer that has it, or use a URL with sha256", a.Source)
	case image == nil && p.purpose == ForSubmit:
		return fmt.Errorf("%.80q has not been uploaded to namespace %s: run 'cube task run' on the computer that has it", a.Source, namespace)
	case image != nil && image.Architecture != api.ArtifactArchitecture:
		return fmt.Errorf("image %s is not an artifact", api.ShortDigest(a.Digest))
	}
	return a.Check()
}
