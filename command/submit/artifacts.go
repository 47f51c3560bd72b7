package submit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"cube/api"
	"cube/command/cli"
)

// packArtifacts turns the jobs' local artifacts into images and records them in the submission. The caller must close
// the result, even if there is an error.
func (p *Project) packArtifacts(ctx context.Context, jobs []*api.Job) (images builtImages, err error) {
	s, sub, files := p.s, &p.Submission, &p.inputs.Files
	packed := map[string]api.BuiltImage{} // because tasks often share one program
	err = eachLocalArtifact(files, jobs, sub, func(j *api.Job, t *api.Task, a api.Artifact, source string) (err error) {
		inner := mountsInside(a, j, t, sub.Built)
		key := fmt.Sprintln(j.RootNamespace(), source, a.KeepsModes(), inner)
		b, done := packed[key]
		if !done {
			image := builtImage{namespace: j.RootNamespace(), artifact: a.Name}
			root := files.repository(j.Source.FileName)
			if a.KeepsModes() {
				image.archive, b.SecretFiles, err = root.PackMount(ctx, source, inner)
			} else {
				image.archive, err = root.PackArtifact(ctx, source, func(name string) {
					s.LogStep(false, "leaving %s out of artifact %q", name, a.Name)
				})
			}
			if err != nil {
				return err
			}
			b.Digest = image.archive.Digest()
			if p.isCompose() {
				p.compose.noteEdits(ctx, s, root, t.Name, a, source, b.Digest)
			}
			packed[key] = b
			images = append(images, image)
		}
		sub.Built = append(sub.Built, api.BuiltImage{Job: j.Name, Task: t.Name, Artifact: a.Name, Digest: b.Digest,
			SecretFiles: prefixed(a.SecretPrefix(), b.SecretFiles)})
		return nil
	})
	return images, err
}

// mountsInside returns the paths within an artifact at which the task mounts something else, and whether that is a
// directory. built must have the job's seeds.
func mountsInside(outer api.Artifact, j *api.Job, t *api.Task, built []api.BuiltImage) map[string]bool {
	inner := map[string]bool{}
	add := func(destination string, isDir bool) {
		if name, ok := strings.CutPrefix(destination, outer.Path()+"/"); ok {
			inner[name] = isDir
		}
	}
	isFile := func(source, name string) bool {
		local := resolvePath(filepath.Dir(j.Source.FileName), source)
		info, err := os.Stat(filepath.Join(local, name))
		return err == nil && !info.IsDir()
	}
	for _, a := range t.Artifacts {
		add(a.Path(), a.Extract || (a.IsLocal() && !isFile(a.Source, "")))
	}
	mountsFile := func(v api.VolumeRequest) bool {
		singleFileSeed := func(b api.BuiltImage) bool {
			return b.Job == j.Name && b.Seed == v.AsDeclared() && b.File != ""
		}
		if slices.ContainsFunc(built, singleFileSeed) {
			return true
		}
		if v.Seed != nil && isFile(v.Seed.Source, v.Subpath) {
			return true
		}
		return isFile(outer.Source, strings.TrimPrefix(v.Destination, outer.Path()))
	}
	for _, v := range t.Volumes {
		add(v.Destination, !mountsFile(v))
	}
	for _, f := range t.Templates {
		add(f.Destination, false)
	}
	for _, d := range t.EphemeralDisks {
		add(d.Destination, true)
	}
	return inner
}

// eachLocalArtifact calls visit with the real path of each local artifact. Errors point at the artifact's block.
func eachLocalArtifact(files *Files, jobs []*api.Job, sub *api.Submission,
	visit func(j *api.Job, t *api.Task, a api.Artifact, source string) error) error {
	for _, j := range jobs {
		for _, t := range j.Tasks {
			for _, a := range t.Artifacts {
				promoted := sub.From != "" && !a.KeepsModes()
				if promoted || !a.IsLocal() {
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
func findArtifact(files *Files, taskFile string, a api.Artifact) (string, error) {
	source, err := files.repository(taskFile).Resolve(resolvePath(filepath.Dir(taskFile), a.Source))
	if err != nil {
		return "", withAllowHint(cli.PlainPathError(err))
	}
	if info, err := os.Stat(source); err == nil && info.IsDir() && a.Extract {
		return "", errors.New("it is a directory, not an archive: remove extract")
	}
	return source, nil
}

// describe returns the image's name in the store, and what to call it in messages.
func (i *builtImage) describe() (name, title string) {
	if i.seed != "" {
		return "seed/" + i.seed, "the files of volume " + i.seed
	}
	if i.artifact == "" {
		return i.name, fmt.Sprintf("the image of %q", i.name)
	}
	name = "artifact/" + strings.ToLower(i.artifact)
	if (api.ImageRef{Name: name}).Check() != nil {
		name = "artifact"
	}
	return name, fmt.Sprintf("artifact %q", i.artifact)
}
