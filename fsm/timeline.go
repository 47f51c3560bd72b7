package fsm

import "cube/internal/model"

// Timeline returns the given job's timeline, oldest row first. The caller must not modify the rows.
func (s *Snapshot) Timeline(job string) []*model.TimelineEntry { return s.timeline.EntriesOfJob(job) }

// persistTimeline writes the rows, ordered by job.
func (t *tables) persistTimeline(k *snapshotWriter) {
	t.timeline.Scan(func(number uint64, m *model.TimelineEntry) bool {
		k.Uvarint(number)
		k.json(m)
		return k.row()
	})
}

func (s *state) restoreTimeline(r *reader) {
	number, m := r.Uvarint(), &model.TimelineEntry{}
	r.json(m)
	if r.Err != nil {
		return
	}
	if !s.isJob(m.Job) || !s.timeline.Load(number, m) {
		r.Fail("timeline entry %d for job %q is out of order or refers to an unknown job", number, m.Job)
	}
}
