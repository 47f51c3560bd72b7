package fsm

import (
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// TagVersion adds or removes a tag on a job version. Version has the same format as RevertJob.To.
type TagVersion struct {
	Name    string
	Version string `json:",omitempty"`
	Tag     string
	Remove  bool `json:",omitempty"`
}

// apply adds, moves or removes a tag. It leaves the job's modify index unchanged, because tags do not affect
// plans.
func (b *TagVersion) apply(s *state, _ string) Result {
	row := s.jobs.get(b.Name)
	if row.current() == nil {
		return refused(s.index, noJob(b.Name))
	}
	if err := api.CheckTag(b.Tag); err != nil {
		return refused(s.index, api.Errorf(api.CodeInvalid, "tag %.80q %w", b.Tag, err))
	}
	had := slices.IndexFunc(row.versions, func(v version) bool { return slices.Contains(v.job.Tags, b.Tag) })
	to := had
	if !b.Remove {
		var err error
		to, err = row.find(b.Version)
		if err != nil {
			return refused(s.index, err)
		}
	} else if had < 0 {
		return refused(s.index, api.Errorf(api.CodeNotFound, "job %.80q has no tag %s", b.Name, b.Tag))
	}
	tags := 0
	for i := range row.versions {
		tags += len(row.versions[i].job.Tags)
	}
	isNew := !b.Remove && had < 0
	if isNew && tags >= api.MaxTags {
		return refused(s.index, api.Errorf(api.CodeConflict,
			"job %.80q has reached the limit of %d tags. Remove a tag first", b.Name, tags))
	}
	changed := b.Remove || had != to
	if had >= 0 && changed {
		without := *row.versions[had].job
		without.Tags = slices.DeleteFunc(slices.Clone(without.Tags), func(tag string) bool { return tag == b.Tag })
		row = s.replaceVersion(row, had, &without)
	}
	if !b.Remove && had != to {
		with := *row.versions[to].job
		with.Tags = append(slices.Clone(with.Tags), b.Tag)
		slices.Sort(with.Tags)
		row = s.replaceVersion(row, to, &with)
	}
	r := s.done()
	version := row.versions[to].job.Version
	r.Registered = []RegisteredJob{{Name: row.name, Version: version, Changed: changed}}
	switch {
	case b.Remove:
		s.emit(model.Event{Type: model.EventTagged, Job: row.name, Version: version, By: s.by,
			Detail: reason.Untagged.New(version, b.Tag)})
	case had != to:
		s.emit(model.Event{Type: model.EventTagged, Job: row.name, Version: version, By: s.by,
			Detail: reason.Tagged.New(version, b.Tag)})
	}
	return r
}
