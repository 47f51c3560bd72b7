package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/wording"
)

// SettleVolumes reads the VOLUMEs of the jobs' images, and refuses those that a task doesn't declare. With
// Job.AutoVolumes, it adds volumes for them instead, and the images' ports; see addFromImages. It follows PinTags,
// modifies the jobs, and returns warnings.
func (s *Service) SettleVolumes(ctx context.Context, jobs []*api.Job, built []api.BuiltImage,
	p Purpose) (warnings []api.Problem, _ error) {
	if err := s.readVolumes(ctx, jobs, built, p); err != nil {
		return nil, err
	}
	for _, j := range jobs {
		current := cmp.Or(s.replica.Snapshot().Job(j.Name), &api.Job{})
		if j.AutoVolumes {
			added, err := addFromImages(j, current, scheduledServices(j, jobs), p)
			if err != nil {
				return nil, err
			}
			warnings = append(warnings, added...)
		}
		if err := checkDeclared(j); err != nil {
			return nil, err
		}
		if s.replica.FSMVersion() >= 2 {
			if err := checkPartsMount(j, current); err != nil {
				return nil, err
			}
		}
	}
	return warnings, nil
}

// CheckVolumes refuses to start a stored version again if a node would refuse one of its images. An image on a node
// may have been rebuilt, and another may never have been read. The task "" stands for all. No registry is asked.
func (s *Service) CheckVolumes(ctx context.Context, j *api.Job, task string) error {
	ctx, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()
	for _, t := range j.Tasks {
		if task != "" && t.Name != task {
			continue
		}
		for _, part := range t.ImageUsers() {
			c := t.Container(part)
			r := imageReader{service: s, snapshot: s.replica.Snapshot(), job: j, task: t, image: c.Image, before: c}
			facts, err := r.read(ctx, nil)
			if err != nil {
				continue // The node still checks at the start.
			}
			if paths := c.Undeclared(facts.Volumes); len(paths) > 0 {
				return api.Errorf(api.CodeConflict, "image %s has a VOLUME at %s, which version %d of job %q doesn't declare: use 'cube run' with the job's file instead", api.ShortImage(c.Image), paths[0], j.Version, j.Name)
			}
		}
	}
	return nil
}

func checkDeclared(j *api.Job) error {
	for _, t := range j.Tasks {
		for _, part := range t.ImageUsers() {
			c := t.Container(part)
			if paths := c.Undeclared(c.ImageVolumes); len(paths) > 0 {
				return refuseTask(j, t, wording.UndeclaredVolumes(t, part, paths))
			}
		}
	}
	return nil
}

// checkPartsMount refuses a sidecar or hook that would lose what it writes to a VOLUME of the task's own image. One
// that already runs like this may stay until the image changes, because the remedy restarts the task.
func checkPartsMount(j, current *api.Job) error {
	for _, t := range j.Tasks {
		old := current.Task(t.Name)
		for _, p := range t.Parts {
			paths := t.UnmountedIn(&p)
			if len(paths) == 0 {
				continue
			}
			sameImage := old != nil && old.Image == t.Image
			if sameImage && old.Part(p.Name) != nil && slices.Equal(old.UnmountedIn(old.Part(p.Name)), paths) {
				continue
			}
			return refuseTask(j, t, wording.UndeclaredVolumes(t, p.Name, paths))
		}
	}
	return nil
}

func refuseTask(j *api.Job, t *api.Task, why string) error {
	return view.ErrorInFile(api.CodeInvalid, j,
		&api.FieldError{Path: []string{fmt.Sprintf("task %q", t.Name), "image"}, Err: errors.New(why)})
}

// scheduledServices returns the short names of the submitted jobs that are part of a Compose project.
func scheduledServices(project *api.Job, jobs []*api.Job) (names []string) {
	for _, j := range jobs {
		if j.ProjectJob() == project.Name {
			names = append(names, api.ShortName(j.Name))
		}
	}
	return names
}

// addFromImages gives a volume to each undeclared VOLUME of a main container. If the job spreads, or has scheduled
// services, it also adds the ports that the images EXPOSE.
func addFromImages(j, current *api.Job, scheduled []string, p Purpose) (warnings []api.Problem, _ error) {
	for _, t := range j.Tasks {
		for _, path := range t.Undeclared(t.ImageVolumes) {
			if near := t.Misplaced(path); near != nil {
				if near.Backup != nil && near.Contains(path) && p != BeforeBuild { // The build may drop the VOLUME.
					return nil, refuseTask(j, t, wording.VolumeEscapesBackups(t.Image, path, near))
				}
				if isNewImageVolume(current.Task(t.Name), path) {
					warnings = append(warnings, wording.VolumeBesideVolume(j.Name, t.Name, path, near))
				}
			}
			addVolume(j, t, path)
		}
		if !j.Together || len(scheduled) > 0 {
			j.AddImagePorts(t, scheduled...)
		}
	}
	return warnings, j.Validate()
}

// isNewImageVolume reports whether the task's current image has no VOLUME at path. current is nil for a new task.
func isNewImageVolume(current *api.Task, path string) bool {
	return current == nil || !slices.Contains(current.ImageVolumes, path)
}

// addVolume mounts a new volume at path, under a name that the job doesn't use yet.
func addVolume(j *api.Job, t *api.Task, path string) {
	name := api.VolumeNameAt(t.Name, path)
	for n := 2; hasVolume(j, name); n++ {
		name = api.VolumeNameAt(t.Name, fmt.Sprint(path, "-", n))
	}
	t.Volumes = append(slices.Clip(t.Volumes), api.VolumeRequest{Name: name, Source: name,
		Destination: path, Access: api.AccessSingleWriter, PerInstance: true})
	slices.SortFunc(t.Volumes, func(a, b api.VolumeRequest) int { return cmp.Compare(a.Name, b.Name) })
}

func hasVolume(j *api.Job, name string) bool {
	named := func(r api.VolumeRequest) bool {
		return r.Name == name || r.AsDeclared() == name || r.Source == j.OwnVolume(name)
	}
	return slices.ContainsFunc(j.Tasks, func(t *api.Task) bool { return slices.ContainsFunc(t.Mounts(), named) })
}
