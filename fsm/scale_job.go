package fsm

import (
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// ScaleJob changes a task's instance count. Task may be empty if the job has only one task. Scaling does not create a
// new version, because the instances themselves are unchanged and frequent scaling would push older versions out of the
// history.
type ScaleJob struct {
	Name       string
	Task       string `json:",omitempty"`
	Count      int
	CheckIndex *uint64    `json:",omitempty"`
	Why        api.Reason `json:",omitempty"` // set by the autoscaler
}

func (b *ScaleJob) apply(s *state, who string) Result {
	row := s.jobs.get(b.Name)
	old := row.current()
	if old == nil {
		return refused(s.index, noJob(b.Name))
	}
	if err := s.checkIndex(b.CheckIndex, old); err != nil {
		return refused(s.index, err)
	}
	pos, err := old.CheckScale(b.Task, b.Count)
	if err != nil {
		return refused(s.index, err)
	}
	r := s.done()
	before := old.Tasks[pos]
	had := old.CountOf(before)
	if had == b.Count && before.Count == b.Count {
		r.Registered = []RegisteredJob{{Name: old.Name, Version: old.Version, Evaluation: s.counters(row.handle).open}}
		return r
	}
	what := reason.Scaled.New(before.Name, had, b.Count, "")
	if b.Why != "" {
		what = reason.Scaled.New(before.Name, had, b.Count, b.Why)
	}
	scaled := old.WithCount(pos, b.Count)
	scaled.ModifyIndex = s.index
	if err := s.checkAddresses(scaled); err != nil {
		return refused(s.index, err)
	}
	scaled.Scaled = &api.Scaling{At: time.Unix(0, s.now).UTC(), By: userOf(who), What: what}
	next := s.replaceVersion(row, 0, scaled)
	s.recount(next)
	s.emit(model.Event{Type: model.EventScaled, Job: old.Name, Version: old.Version, By: s.by, Detail: what})
	if b.Why == "" { // Otherwise it is the autoscaler, which follows the file.
		s.queueOfflineSites(old, scaled)
	}
	r.Registered = []RegisteredJob{{Name: old.Name, Version: old.Version, Changed: true,
		Evaluation: s.evaluate(next, api.CauseScale, "", nil)}}
	return r
}
