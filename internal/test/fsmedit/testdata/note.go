package fsm

import (
	"slices"

	"cube/api"
	"cube/internal/lib/stored"
)

var nextStep = stored.Step{
	stored.Added[api.Task]("Colour"),
	stored.Renamed[SetEligibility]("Node", "Machine"),
	stored.Renamed[Secret]("Versions", "History"),
}

// PutNote adds a row to the new table.
type PutNote struct{ Text string }

func (b *PutNote) apply(s *state, _ string) Result {
	s.notes = append(slices.Clone(s.notes), b.Text)
	s.touch(WatchKey{Table: TableNotes})
	return s.done()
}

func (t *tables) persistNotes(k *snapshotWriter) {
	for _, note := range t.notes {
		k.String(note)
		k.row()
	}
}

func (l *loader) restoreNote(r *reader) { l.notes = append(l.notes, r.String()) }
