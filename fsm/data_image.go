package fsm

import (
	"maps"
	"slices"
	"strings"

	"cube/api"
)

// noteDataImage updates Job.DataImages for an instance that has become healthy.
func (s *state) noteDataImage(row *job, a *allocation) {
	v := row.version(uint64(a.version))
	if v == nil || v.job.Type.Completes() {
		return
	}
	t := v.job.Task(s.names[a.task])
	if t == nil || t.Image == "" {
		return
	}
	for _, sidecar := range t.DataContainers() {
		if sidecar == "" || s.fsmVersion >= 2 {
			image := api.DataImage{Image: t.Container(sidecar).Image, Version: v.job.Version}
			s.setDataImage(s.jobs.get(row.name), api.ContainerName(t.Name, sidecar), image)
		}
	}
}

func (s *state) setDataImage(row *job, container string, image api.DataImage) {
	if had := row.current().DataImages[container]; had.Image == image.Image || had.Version > image.Version {
		return
	}
	next := *row.current()
	next.DataImages = map[string]api.DataImage{}
	maps.Copy(next.DataImages, row.current().DataImages)
	maps.DeleteFunc(next.DataImages, func(name string, _ api.DataImage) bool {
		task, _, _ := strings.Cut(name, "/")
		hasTask := func(v version) bool { return v.job.Task(task) != nil }
		return !slices.ContainsFunc(row.versions, hasTask)
	})
	next.DataImages[container] = image
	s.replaceVersion(row, 0, &next)
}
