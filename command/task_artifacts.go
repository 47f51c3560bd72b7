package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"cube/api"
)

// packArtifacts turns the jobs' local artifacts into images and records them in sub. The caller must close the result,
// even if there is an error.
func packArtifacts(ctx context.Context, s *session, sub *api.Submission, files *projectFiles,
	jobs []*api.Job) (images builtImages, err error) {
	digests := map[[2]string]string{} // by namespace and path, because tasks often share one program
	err = eachLocalArtifact(files, jobs, func(j *api.Job, t *api.Task, a api.Artifact, source string) error {
		key := [2]string{j.Namespace(), source}
		if digests[key] == "" {
			archive, err := files.repository(j.Source.FileName).PackArtifact(ctx, source, func(name string) {
				s.logStep(false, "leaving %s out of artifact %q", name, a.Name)
			})
			if err != nil {
				return err
			}
			digests[key] = archive.Digest()
			images = append(images,
				builtImage{namespace: j.Namespace(), task: t.Name, artifact: a.Name, archive: archive})
		}
		sub.Built = append(sub.Built, api.BuiltImage{Job: j.Name, Task: t.Name, Artifact: a.Name, Digest: digests[key]})
		return nil
	})
	return images, err
}

// eachLocalArtifact calls visit with the real path of each local artifact. Errors point at the artifact's block.
func eachLocalArtifact(files *projectFiles, jobs []*api.Job,
	visit func(j *api.Job, t *api.Task, a api.Artifact, source string) error) error {
	for _, j := range jobs {
		for _, t := range j.Tasks {
			for _, a := range t.Artifacts {
				if !a.IsLocal() {
					continue
				}
				source, err := findArtifact(files, j.Source.FileName, a)
				if err == nil {
					err = visit(j, t, a, source)
				}
				if err != nil {
					return locatedError(j, &api.FieldError{Err: fmt.Errorf("cannot read %.200q: %w", a.Source, err),
						Path: []string{fmt.Sprintf("task %q", t.Name), fmt.Sprintf("artifact %q", a.Name), "source"}})
				}
			}
		}
	}
	return nil
}

// findArtifact allows the same paths as a build block does.
func findArtifact(files *projectFiles, taskFile string, a api.Artifact) (string, error) {
	source, err := files.repository(taskFile).Resolve(resolvePath(filepath.Dir(taskFile), a.Source))
	if err != nil {
		return "", withAllowHint(plainPathError(err))
	}
	if info, err := os.Stat(source); err == nil && info.IsDir() && a.Extract {
		return "", errors.New("it is a directory, not an archive: remove extract")
	}
	return source, nil
}

// describe returns the image's name in the store, and what to call it in messages.
func (i *builtImage) describe() (name, title string) {
	if i.artifact == "" {
		return i.task, fmt.Sprintf("the image of %q", i.task)
	}
	name = "artifact/" + strings.ToLower(i.artifact)
	if (api.ImageRef{Name: name}).Check() != nil {
		name = "artifact"
	}
	return name, fmt.Sprintf("artifact %q", i.artifact)
}
