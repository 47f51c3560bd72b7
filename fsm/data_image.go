package fsm

import (
	"maps"
	"slices"

	"cube/api"
)

// noteDataImage updates Job.DataImages for an instance that has become healthy.
func (s *state) noteDataImage(row *job, a *allocation) {
	v := row.version(uint64(a.version))
	if v == nil || v.job.Type.Completes() {
		return
	}
	t := v.job.Task(s.names[a.task])
	if t == nil || t.Image == "" || !t.KeepsData() {
		return
	}
	row = s.jobs.get(row.name)
	if had := row.current().DataImages[t.Name]; had.Image == t.Image || had.Version > v.job.Version {
		return
	}
	next := *row.current()
	next.DataImages = map[string]api.DataImage{}
	maps.Copy(next.DataImages, row.current().DataImages)
	maps.DeleteFunc(next.DataImages, func(task string, _ api.DataImage) bool {
		hasTask := func(v version) bool { return v.job.Task(task) != nil }
		return !slices.ContainsFunc(row.versions, hasTask)
	})
	next.DataImages[t.Name] = api.DataImage{Image: t.Image, Version: v.job.Version}
	s.replaceVersion(row, 0, &next)
}
