package fsm

import (
	"time"

	"cube/api"
	"cube/api/brief"
)

// openRehearsal launches the one-off job for a rehearsal.
func (s *state) openRehearsal(parent *api.Job, o *api.RehearsalOrder, who string) Result {
	t := parent.Task(o.Task)
	if t == nil || parent.Version != o.Version { // The caller's rights were checked for that version.
		return refused(s.index, api.Errorf(api.CodeBusy, "job %q has just changed: try again", parent.Name))
	}
	if err := s.checkStoredRun(parent); err != nil {
		return refused(s.index, err)
	}
	child := parent.RehearsalJob(t, o)
	child.SubmittedBy = who
	result := s.done()
	result.Registered = []RegisteredJob{s.launchOneOff(child, "-rehearsal-", who)}
	return result
}

// RecordRehearsal stores the result of a rehearsal with the volumes that still have the data of its backups.
type RecordRehearsal struct {
	Lineages map[string]string // by volume; see BackedUpVolume
	Result   api.RehearsalRecord
}

func (c *RecordRehearsal) apply(s *state, _ string) Result {
	result := c.Result
	result.Failure = brief.Text(result.Failure, maxBackupError)
	for _, v := range s.volumes.backups.Items() {
		if lineage, ok := c.Lineages[v.Ref.Name]; ok && lineage == v.Lineage {
			v.Rehearsals = v.Rehearsals.With(result)
			s.putBackedUp(v)
		}
	}
	return s.done()
}

// Rehearsals returns the rehearsals of a volume's backups.
func (t *tables) Rehearsals(nodeID, volume string) api.Rehearsals {
	v, _ := t.BackedUpVolumeAt(nodeID, volume)
	return v.Rehearsals
}

// RehearsalInterval returns the time between a volume's scheduled rehearsals. It is 0 unless a slot that should run
// asks for them.
func (s *Snapshot) RehearsalInterval(v BackedUpVolume) time.Duration {
	w := v.Writer
	j := s.Job(w.Job).ForSlot(w.Slot)
	if j == nil || j.Stopped {
		return 0
	}
	t := j.Task(w.Task)
	if t == nil || int(w.Slot) >= j.Slots(t) {
		return 0
	}
	for _, r := range t.Volumes {
		if r.Source == v.Volume && r.Backup != nil {
			return r.Backup.Rehearse
		}
	}
	if s.IsContinuousByDefault(j, w.Task, v) {
		return api.DefaultRehearse
	}
	return 0
}
