package fsm

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/fsm/backupstate"
	"cube/fsm/rowtree"
)

// VolumeKey names a node's volume.
type VolumeKey struct{ NodeID, Volume string }

// VolumeHome is a volume, and the place of its home. Only Ref is stored: the volume's row knows where it is.
type VolumeHome struct {
	Ref       VolumeRef
	VolumeKey `json:"-"`
	Copy      string `json:"-"` // see api.CopyRecord.ID
}

// homeOf returns false unless a node has created the volume's home. The home may be missing now.
func homeOf(v api.Volume) (_ VolumeHome, ok bool) {
	home := v.Home()
	if home == nil || home.State == api.CopyPending {
		return VolumeHome{}, false
	}
	return VolumeHome{refOf(&v), VolumeKey{home.NodeID, v.Name}, home.ID}, true
}

// HomeAt returns the volume whose home is a node's directory, unless the node has yet to create it. The node and the
// directory may be gone.
func (t *tables) HomeAt(node, name string) (_ VolumeHome, ok bool) {
	return homeOf(t.VolumeAt(node, name))
}

// BackedUpVolume sums up the backups of one volume. The stores know which backups exist; this row only saves asking
// them. It belongs to the volume's row, and ends when the volume gives up its home. See volume/DESIGN.md.
type BackedUpVolume struct {
	VolumeHome
	// Lineage names the data. A move or a restore keeps it, and a volume that starts empty gets a new one.
	Lineage string
	// Restore and RestoredFrom are the IDs of the latest restore into the volume, and of its backup.
	Restore, RestoredFrom string              `json:",omitempty"`
	RestoredMoment        string              `json:",omitempty"` // see api.VolumeRestore.Moment
	Stores                []backupstate.Store `json:",omitempty"` // immutable once stored
	// Writer is kept for the last backup, which may come after the job was purged.
	Writer VolumeWriter `json:",omitzero"`

	Rehearsals api.Rehearsals  `json:",omitzero"`
	Rollback   RollbackStage   `json:",omitempty"`
	Database   DatabaseFinding `json:",omitzero"`
}

// VolumeWriter is the slot that asks for a volume's backups.
type VolumeWriter struct {
	Job, Task string
	Slot      uint32
	Host      bool `json:",omitempty"` // the data is reserved for users with api.CapHost
	Keep      int
}

// Store returns the entry for a store.
func (v BackedUpVolume) Store(to string) (backupstate.Store, bool) {
	if i := slices.IndexFunc(v.Stores, func(s backupstate.Store) bool { return s.To == to }); i >= 0 {
		return v.Stores[i], true
	}
	return backupstate.Store{To: to}, false
}

// Undecided returns what all stores show about the volume's data. If no job asks for backups anymore, none expire, and
// a rollback leaves nothing to decide.
func (v BackedUpVolume) Undecided() backupstate.Undecided {
	u := backupstate.UndecidedIn(v.Stores)
	if v.Writer.Job == "" {
		u.Newer = time.Time{}
	}
	return u
}

// TakesBackups reports whether a backup to a store may start by itself. It would hide a rollback that another store
// has shown.
func (v BackedUpVolume) TakesBackups(s backupstate.Store) bool {
	return s.State().TakesBackups() && !v.Undecided().RolledBack()
}

// step returns v after an event in all its stores.
func (v BackedUpVolume) step(e backupstate.Event) BackedUpVolume {
	v.Stores = slices.Clone(v.Stores)
	for i, store := range v.Stores {
		v.Stores[i] = backupstate.Step(store, e)
	}
	return v
}

// stepIn returns v after an event in one store.
func (v BackedUpVolume) stepIn(to string, e backupstate.Event) BackedUpVolume {
	v.Stores = slices.Clone(v.Stores)
	for i, store := range v.Stores {
		if store.To == to {
			v.Stores[i] = backupstate.Step(store, e)
		}
	}
	return v
}

func newBackedUpVolumes() rowtree.Tree[BackedUpVolume] {
	return rowtree.New(func(a, b *BackedUpVolume) bool { return a.Ref.compare(b.Ref) < 0 })
}

// BackedUpVolume returns the backups of a volume. If it has had none, ok is false, and the result is the row that they
// would start with.
func (t *tables) BackedUpVolume(r VolumeRef) (_ BackedUpVolume, ok bool) {
	v, ok := t.volumes.backups.Get(BackedUpVolume{VolumeHome: VolumeHome{Ref: r}})
	v.VolumeHome, _ = homeOf(t.volumes.get(r))
	if !ok {
		v.Lineage = v.Copy
	}
	return v, ok
}

func (s *state) putBackedUp(v BackedUpVolume) {
	old, _ := s.BackedUpVolume(v.Ref)
	v.VolumeHome = VolumeHome{Ref: v.Ref}
	if v.Rollback == RollbackConfirmed && !v.Undecided().RolledBack() {
		v.Rollback = ""
	}
	s.volumes.backups.Set(v)
	s.touch(WatchKey{Table: TableVolumes})
	if v.Rollback != old.Rollback {
		s.noteCopyStates(old.NodeID)
		s.resourcesFreed()
	}
}

// ScheduleVolumeBackups sets how often a volume is backed up, and to which stores.
type ScheduleVolumeBackups struct {
	Volume VolumeRef
	Every  time.Duration
	Stores []string
	Writer VolumeWriter `json:",omitzero"`
	// Last asks for one more backup in each store that has a schedule. Every must be 0.
	Last bool `json:",omitempty"`
}

func (c *ScheduleVolumeBackups) apply(s *state, _ string) Result {
	old, _ := s.BackedUpVolume(c.Volume)
	if old.Ref != c.Volume { // It has given up its home in the meantime.
		return s.done()
	}
	var e backupstate.Event = backupstate.Scheduled{Every: c.Every, At: s.time()}
	if c.Last {
		e = backupstate.WriterStopped{At: s.time()}
	}
	v := old
	v.Writer = c.Writer
	v.Stores = nil
	for _, to := range c.Stores {
		store, _ := old.Store(to)
		v.Stores = append(v.Stores, backupstate.Step(store, e))
	}
	s.putBackedUp(v)
	return s.done()
}

// Changes reports whether the command would change the volume's row.
func (c *ScheduleVolumeBackups) Changes(v BackedUpVolume) bool {
	unchanged := func(s backupstate.Store, to string) bool {
		if !s.Stopped.IsZero() {
			return s.To == to && c.Last
		}
		return s.To == to && s.Every == c.Every
	}
	return v.Writer != c.Writer || !slices.EqualFunc(v.Stores, c.Stores, unchanged)
}

// maxBackupError is the maximum size of a stored error, in bytes.
const maxBackupError = 512

// RecordVolumeBackup stores the results of the work on one store. It fails if the volume has been released or
// restored in the meantime.
type RecordVolumeBackup struct {
	Volume           VolumeRef
	Lineage, Restore string // as in the row when the work began
	To               string
	Results          backupstate.Results
	LastFor          time.Time `json:",omitzero"` // see backupstate.Recorded
	// Decided is set if the user has accepted a rollback, and a backup has that data. It holds for all stores.
	Decided bool `json:",omitempty"`
}

func (c *RecordVolumeBackup) apply(s *state, _ string) Result {
	v, _ := s.BackedUpVolume(c.Volume)
	old, ok := v.Store(c.To)
	sameData := v.Lineage == c.Lineage && v.Restore == c.Restore
	if !ok || !sameData {
		return refused(s.index, api.Errorf(api.CodeConflict, "volume %s was released or restored", c.Volume.Name))
	}
	r := c.Results
	for _, text := range []*string{&r.Error, &r.CheckError, &r.Damage} {
		*text = brief.Text(*text, maxBackupError)
	}
	v = v.stepIn(c.To, backupstate.Recorded{Results: r, LastFor: c.LastFor, At: s.time()})
	if c.Decided {
		v = v.step(backupstate.Accepted{})
	}
	s.putBackedUp(v)
	backupChanged := r.LastID != old.LastID || r.Damage != old.Damage
	if backupChanged && s.VolumeData(v.NodeID, v.Volume).Lost {
		s.resourcesFreed() // The advice in the slot's blocked evaluation depends on whether there is a good backup.
	}
	return s.done()
}

// RecordVolumeLog stores the health of a continuous backup. It fails if the volume has been released or
// restored in the meantime.
type RecordVolumeLog struct {
	Volume           VolumeRef
	Lineage, Restore string
	To               string
	Log              backupstate.Log
}

func (c *RecordVolumeLog) apply(s *state, _ string) Result {
	v, _ := s.BackedUpVolume(c.Volume)
	_, ok := v.Store(c.To)
	sameData := v.Lineage == c.Lineage && v.Restore == c.Restore
	if !ok || !sameData {
		return refused(s.index, api.Errorf(api.CodeConflict, "volume %s was released or restored", c.Volume.Name))
	}
	l := c.Log
	l.Error = brief.Text(l.Error, maxBackupError)
	s.putBackedUp(v.stepIn(c.To, backupstate.LogRecorded{Log: l}))
	return s.done()
}

// updateBackups adjusts a volume's backups to a change of its row.
func (s *state) updateBackups(old, now api.Volume) {
	v, ok := s.BackedUpVolume(refOf(&old))
	if !ok {
		return
	}
	if _, hasHome := homeOf(now); !hasHome { // Other data must never make these backups expire.
		s.volumes.backups.Delete(BackedUpVolume{VolumeHome: VolumeHome{Ref: refOf(&old)}})
		return
	}
	n, known := s.nodes.get(v.NodeID)
	if !known || old.Home().ID == v.Copy {
		return
	}
	found := n.node.Volume(v.Volume)
	if found == nil || slices.Contains(n.node.MovingVolumes, v.Volume) {
		return
	}
	if found.Restore != "" && found.Restore != v.Restore { // It was restored after the cluster's snapshot.
		s.restartBackups(v, found.Restore, backupstate.Latest{})
	}
}

func (s *state) markBackupsOutdated() {
	for _, v := range s.volumes.backups.Items() {
		v = s.forgetAcceptance(v)
		s.putBackedUp(v.step(backupstate.ClusterRestored{At: s.time()}))
	}
}

func (s *state) retryVolumeBackups(to string) {
	for _, v := range s.volumes.backups.Items() {
		s.putBackedUp(v.stepIn(to, backupstate.Reconfigured{}))
	}
}

func (s *state) rewindVolumeBackups(r rewind) {
	for _, v := range s.volumes.backups.Items() {
		r.past(&v.Rehearsals.Passed.Time, &v.Rehearsals.Failed.Time, &v.Rehearsals.Undecided.Time)
		s.putBackedUp(v.step(backupstate.ClockRewound{Correct: r.past}))
	}
}

// BackedUpVolumeAt is BackedUpVolume for the volume whose home is a node's directory.
func (t *tables) BackedUpVolumeAt(node, volume string) (_ BackedUpVolume, ok bool) {
	home, _ := t.HomeAt(node, volume)
	return t.BackedUpVolume(home.Ref)
}

// BackedUpVolumes returns the volumes that are or were backed up, ordered by name.
func (s *Snapshot) BackedUpVolumes() []BackedUpVolume {
	all := s.volumes.backups.Items()
	for i := range all {
		all[i].VolumeHome, _ = homeOf(s.volumes.get(all[i].Ref))
	}
	return all
}

// VolumeBackups returns the status of a volume's backups in each store, or nil if it has never been backed up. The node
// may be gone. The caller owns the result, which has the stores' addresses in To and possibly in its errors.
func (t *tables) VolumeBackups(nodeID, volume string) (out []api.VolumeBackupStatus) {
	v, _ := t.BackedUpVolumeAt(nodeID, volume)
	for _, store := range v.Stores {
		status := store.Status()
		if !v.Undecided().RolledBack() {
			status.Newer = time.Time{}
		}
		if v.Writer.Job != "" && t.BacksUpByDefault(t.currentJob(v.Writer.Job).ForSlot(v.Writer.Slot), volume) {
			status.NotContinuous = v.Database.Reason
		}
		status.Off = store.Every == 0 && t.isUsedByRunningJob(nodeID, volume)
		status.WritersStopped = v.Rollback == RollbackConfirmed
		out = append(out, status)
	}
	return out
}

func (s *state) restoreBackedUpVolume(r *reader) {
	var v BackedUpVolume
	r.json(&v)
	if r.Err == nil {
		s.volumes.backups.Set(v)
	}
}

func (t *tables) isUsedByRunningJob(nodeID, volume string) bool {
	return slices.ContainsFunc(t.VolumeBindingsOn(nodeID, volume), func(b api.VolumeBinding) bool {
		j := t.currentJob(b.Job)
		return j != nil && !j.Stopped && !b.Borrowed && !b.Use.Unused && j.ForSlot(b.Slot).Uses(volume)
	})
}
