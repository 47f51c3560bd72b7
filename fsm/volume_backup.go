package fsm

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
	"cube/api/brief"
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
	Restore, RestoredFrom string        `json:",omitempty"`
	RestoredMoment        string        `json:",omitempty"` // see api.VolumeRestore.Moment
	Stores                []VolumeStore `json:",omitempty"` // immutable once stored
	// Writer is kept for the last backup, which may come after the job was purged.
	Writer VolumeWriter `json:",omitzero"`

	Rehearsals api.Rehearsals `json:",omitzero"`
}

// VolumeWriter is the slot that asks for a volume's backups.
type VolumeWriter struct {
	Job, Task string
	Slot      uint32
	Host      bool `json:",omitempty"` // the data is reserved for users with api.CapHost
	Keep      int
}

// VolumeStore is the schedule and the results of a volume's backups in one store.
type VolumeStore struct {
	To    string
	Every time.Duration // 0 while no running job asks for backups
	Since time.Time     // when Every began to apply

	// Stopped is when the writer stopped, while its last backup is outstanding. Every applies until that has succeeded.
	Stopped time.Time `json:",omitzero"`
	Log     VolumeLog `json:",omitzero"`
	VolumeBackupResults
}

// VolumeBackupResults is what the leader has learned from its work on a store.
type VolumeBackupResults struct {
	// Synced is set once the results have been compared with the store. A cluster restore clears it.
	Synced     bool   `json:",omitempty"`
	Repository string `json:",omitempty"` // where the next backup goes; empty if it starts a new repository

	LastID   string    `json:",omitempty"`
	LastGood time.Time `json:",omitzero"`
	Size     int64     `json:",omitempty"`
	Dump     bool      `json:",omitempty"`
	Moment   string    `json:",omitempty"` // of the latest backup; see rpc.BackupResult
	Bases    LogBases  `json:",omitzero"`
	System   uint64    `json:",omitempty"` // of the PostgreSQL in the latest backup, if that is known

	// Copy and Count are the ID and the Backups of the latest backup's api.CopyRecord.
	Copy  string `json:",omitempty"`
	Count uint64 `json:",omitempty"`
	// Newer is the time of a backup that has later data than the volume.
	Newer time.Time `json:",omitzero"`

	Failures int       `json:",omitempty"` // consecutive failed attempts
	FailedAt time.Time `json:",omitzero"`
	Error    string    `json:",omitempty"` // of the latest attempt

	ReadBack   time.Time `json:",omitzero"`
	PartsRead  int       `json:",omitempty"`
	CheckError string    `json:",omitempty"` // why the stored data couldn't be checked
	Damage     string    `json:",omitempty"`
}

// Store returns the entry for a store.
func (v BackedUpVolume) Store(to string) (VolumeStore, bool) {
	if i := slices.IndexFunc(v.Stores, func(s VolumeStore) bool { return s.To == to }); i >= 0 {
		return v.Stores[i], true
	}
	return VolumeStore{To: to}, false
}

// Status returns the entry as the API shows it.
func (s VolumeStore) Status() api.VolumeBackupStatus {
	return api.VolumeBackupStatus{To: s.To, Every: s.Every, Since: s.Since, LastGood: s.LastGood, Size: s.Size,
		Dump: s.Dump, ReadBack: s.ReadBack, Error: cmp.Or(s.Error, s.CheckError), Damage: s.Damage, Stopped: s.Stopped,
		Log: s.logStatus(), StartedOver: s.StartedOver(), Newer: s.newerData()}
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
	v.VolumeHome = VolumeHome{Ref: v.Ref}
	s.volumes.backups.Set(v)
	s.touch(WatchKey{Table: TableVolumes})
}

// changeStores stores v with change applied to each of its entries.
func (s *state) changeStores(v BackedUpVolume, change func(*VolumeStore)) {
	v.Stores = slices.Clone(v.Stores)
	for i := range v.Stores {
		change(&v.Stores[i])
	}
	s.putBackedUp(v)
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
	v := old
	v.Writer = c.Writer
	v.Stores = nil
	for _, to := range c.Stores {
		store, _ := old.Store(to)
		switch {
		case !c.Last || store.Every == 0:
			store.setInterval(c.Every, s.time())
		case store.Stopped.IsZero():
			store.Stopped = s.time()
		}
		v.Stores = append(v.Stores, store)
	}
	s.putBackedUp(v)
	return s.done()
}

// Changes reports whether the command would change the volume's row.
func (c *ScheduleVolumeBackups) Changes(v BackedUpVolume) bool {
	unchanged := func(s VolumeStore, to string) bool {
		if !s.Stopped.IsZero() {
			return s.To == to && c.Last
		}
		return s.To == to && s.Every == c.Every
	}
	return v.Writer != c.Writer || !slices.EqualFunc(v.Stores, c.Stores, unchanged)
}

func (s *VolumeStore) setInterval(every time.Duration, now time.Time) {
	// A shorter interval must not make a backup overdue at once.
	if s.Every == 0 || every < s.Every {
		s.Since = now
	}
	s.Stopped = time.Time{}
	s.Every = every
	if every == 0 {
		s.Failures, s.Error = 0, ""
	}
}

// maxBackupError is the maximum size of a stored error, in bytes.
const maxBackupError = 512

// RecordVolumeBackup stores the results of the work on one store. It fails if the volume has been released or
// restored in the meantime.
type RecordVolumeBackup struct {
	Volume           VolumeRef
	Lineage, Restore string // as in the row when the work began
	To               string
	Results          VolumeBackupResults
	// LastFor is the VolumeStore.Stopped whose last backup the work has made, if any.
	LastFor time.Time `json:",omitzero"`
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
	if old.Every == 0 { // No later attempt would clear the failure.
		r.Failures, r.Error = 0, ""
	}
	s.changeStores(v, func(store *VolumeStore) {
		if store.To == c.To {
			store.VolumeBackupResults = r
			store.finishLast(c.LastFor, s.time())
		}
		if c.Decided {
			store.Newer = time.Time{}
			store.Log.RolledBack = time.Time{}
		}
	})
	backupChanged := r.LastID != old.LastID || r.Damage != old.Damage
	if backupChanged && s.VolumeData(v.NodeID, v.Volume).Lost {
		s.resourcesFreed() // The advice in the slot's blocked evaluation depends on whether there is a good backup.
	}
	return s.done()
}

// finishLast ends the schedule, unless the writer has run again since it stopped at the given time.
func (s *VolumeStore) finishLast(stopped, now time.Time) {
	if !stopped.IsZero() && stopped.Equal(s.Stopped) {
		s.setInterval(0, now)
	}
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
		s.restartBackups(v, found.Restore, VolumeBackupResults{})
	}
}

// noteRollbacks compares the volumes of an agent that has just started with their latest backups. The leader does the
// same with the stores, which know better. But one may be out of reach, while a move or a backup hides the rollback.
func (s *state) noteRollbacks(n, old *api.Node) {
	if old == nil || old.Incarnation == n.Incarnation { // An agent's later reports may lag behind a backup.
		return
	}
	for _, found := range n.Volumes {
		v, _ := s.BackedUpVolumeAt(n.ID, found.Name)
		isAhead := func(store VolumeStore) bool { return store.Copy == found.ID && store.Count > found.Backups }
		if !slices.ContainsFunc(v.Stores, isAhead) {
			continue
		}
		s.changeStores(v, func(store *VolumeStore) {
			if isAhead(*store) {
				store.Newer = store.LastGood
			}
		})
	}
}

// markBackupsOutdated marks the results in a restored snapshot as outdated, and makes the next backups start new
// repositories. The backups from before the restore are then never deleted, and a test restore never writes to the
// repositories of the original cluster.
func (s *state) markBackupsOutdated() {
	for _, v := range s.volumes.backups.Items() {
		s.changeStores(v, func(store *VolumeStore) {
			store.Since = s.time()
			store.Synced = false
			if store.Log.On && store.Log.Until.IsZero() {
				store.Log.Until = store.LastGood
			}
			store.Repository = ""
			store.Failures, store.Error = 0, ""
		})
	}
}

// retryVolumeBackups ends the delays after failures in a store. The errors stay until a backup succeeds.
func (s *state) retryVolumeBackups(to string) {
	for _, v := range s.volumes.backups.Items() {
		s.changeStores(v, func(store *VolumeStore) {
			if store.To == to {
				store.FailedAt = time.Time{}
			}
		})
	}
}

func (s *state) rewindVolumeBackups(r rewind) {
	for _, v := range s.volumes.backups.Items() {
		r.past(&v.Rehearsals.Passed.Time, &v.Rehearsals.Failed.Time, &v.Rehearsals.Undecided.Time)
		s.changeStores(v, func(store *VolumeStore) {
			r.past(&store.Since, &store.LastGood, &store.FailedAt, &store.ReadBack, &store.Stopped,
				&store.Log.Until, &store.Log.Gap, &store.Log.RolledBack, &store.Newer, &store.Bases.Since)
		})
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
		if !v.RolledBack() {
			status.Newer = time.Time{}
		}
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
