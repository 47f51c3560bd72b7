package fsm

import "cube/api"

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
	for _, v := range s.volumes.backups.Items() {
		if lineage, ok := c.Lineages[v.Ref.Name]; ok && lineage == v.Lineage {
			v.Rehearsal = c.Result
			s.putBackedUp(v)
		}
	}
	return s.done()
}

// LastRehearsal returns the last rehearsal of a volume's backups, or nil if there has been none.
func (s *Snapshot) LastRehearsal(nodeID, volume string) *api.RehearsalRecord {
	if v, _ := s.BackedUpVolumeAt(nodeID, volume); !v.Rehearsal.Time.IsZero() {
		return &v.Rehearsal
	}
	return nil
}
