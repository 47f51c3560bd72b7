package fsm

import (
	"cmp"
	"slices"

	"cube/api"
	"cube/internal/model"
)

// RecordProblems changes what the cluster remembers about problems. It queues the messages about those changes in the
// same step, so that a new leader neither loses nor repeats them. It does nothing if the receiver has been removed.
type RecordProblems struct {
	Receiver string                 `json:",omitempty"` // see model.ProblemRecord
	Put      []model.ProblemRecord  `json:",omitempty"`
	Delete   []string               `json:",omitempty"` // IDs
	Messages []model.ProblemMessage `json:",omitempty"`
}

func (b *RecordProblems) apply(s *state, _ string) Result {
	if !s.isReceiver(b.Receiver) {
		return s.done()
	}
	deleted := map[string]bool{}
	for _, id := range b.Delete {
		deleted[id] = true
	}
	s.deleteProblems(func(r *model.ProblemRecord) bool { return r.Receiver == b.Receiver && deleted[r.ID] })
	for _, r := range b.Put {
		r.Receiver = b.Receiver
		if i, found := slices.BinarySearchFunc(s.problems, &r, compareProblems); found {
			s.problems[i] = &r
		} else {
			s.problems = slices.Insert(s.problems, i, &r)
		}
	}
	for _, m := range b.Messages {
		s.queueNotification(model.Notification{Event: api.NotifyProblem, Receiver: b.Receiver, Message: &m})
	}
	return s.done()
}

func (s *state) isReceiver(name string) bool { return name == "" || s.notifications.find(name) >= 0 }

// deleteProblems deletes the selected records. It always copies the list, so the caller can then modify it without
// affecting snapshots.
func (s *state) deleteProblems(selects func(*model.ProblemRecord) bool) {
	s.problems = slices.DeleteFunc(slices.Clone(s.problems), selects)
}

func compareProblems(a, b *model.ProblemRecord) int {
	return cmp.Or(cmp.Compare(a.Receiver, b.Receiver), cmp.Compare(a.ID, b.ID))
}

// ProblemRecords returns the records of all receivers, by receiver and ID. The caller must not modify them.
func (t *tables) ProblemRecords() []*model.ProblemRecord { return slices.Clip(t.problems) }

// ProblemRecord returns nil if there is no such record. The caller must not modify it.
func (t *tables) ProblemRecord(receiver, id string) *model.ProblemRecord {
	key := &model.ProblemRecord{Receiver: receiver, ID: id}
	if i, found := slices.BinarySearchFunc(t.problems, key, compareProblems); found {
		return t.problems[i]
	}
	return nil
}

func (s *state) rewindProblems(r rewind) {
	s.problems = slices.Clone(s.problems)
	for i, old := range s.problems {
		p := *old
		r.past(&p.Since, &p.ToldAt)
		s.problems[i] = &p
	}
}

func (t *tables) persistProblems(k *snapshotWriter) {
	for _, p := range t.problems {
		k.json(p)
		k.row()
	}
}

func (l *loader) restoreProblem(r *reader) {
	p := &model.ProblemRecord{}
	r.json(p)
	if n := len(l.problems); n > 0 && compareProblems(l.problems[n-1], p) >= 0 {
		r.Fail("the records of problems are out of order")
	}
	l.problems = append(l.problems, p)
}
