package fsm

import (
	"fmt"

	"cube/api"
	"cube/api/reason"
)

// RestoreVolume starts a move whose source is a backup. It locks the volume on both nodes, but stops no instance until
// the backup has been checked. See api.VolumeMove.Backup.
type RestoreVolume struct {
	Volume   api.NodeVolume
	From, To string
	Backup   api.VolumeRestore
}

func (c *RestoreVolume) apply(s *state, _ string) Result {
	if err := s.checkRestore(c); err != nil {
		return refused(s.index, err)
	}
	to, _ := s.nodes.get(c.To)
	m := &api.VolumeMove{ID: s.text.Format(s.newID()), Volume: c.Volume, From: c.From, To: c.To, ToName: to.node.Name,
		Stage: api.MoveChecking, By: s.by, StartedAt: s.time(), Backup: new(c.Backup)}
	if from, ok := s.nodes.get(c.From); ok {
		m.FromName = from.node.Name
	} else if bound := s.volumes.on(c.From, c.Volume.Name); len(bound) > 0 {
		m.FromName = bound[0].NodeName
	}
	s.putMove(m)
	if c.Backup.Off { // After a restore of the cluster, its lost nodes look ready for minutes.
		s.nodesDown(&NodesDown{Nodes: []string{c.From}, Reason: reason.MachineOff.New()})
	}
	return s.done()
}

func (t *tables) moveInTheWay(m *api.VolumeMove) error {
	advice := "See 'cube volume status " + m.Volume.Name + "'"
	if !m.Undecided() && !t.controls(m.To) {
		advice = fmt.Sprintf("That waits for node %s. If it is permanently lost, run 'cube node remove %.8s'", m.ToName,
			m.To)
	}
	return api.Errorf(api.CodeConflict, "volume %s is already being moved or restored. %s", m.Volume.Name, advice)
}

func (t *tables) checkRestore(c *RestoreVolume) error {
	name := c.Volume.Name
	to, ok := t.nodes.get(c.To)
	if !ok {
		return noNode(c.To)
	}
	for _, m := range t.volumes.moves {
		if m.Stage == api.MoveReverting && m.To != c.To && !t.controls(m.To) {
			continue // It has failed, and only waits to delete its temporary files on a lost node.
		}
		sameData := m.Backup != nil && m.Backup.Lineage == c.Backup.Lineage && m.Undecided()
		if m.Volume.Name == name && (sameData || m.Locks(c.To) || (c.From != "" && m.Locks(c.From))) {
			return t.moveInTheWay(m)
		}
	}
	switch {
	case to.node.Status != api.NodeReady:
		return api.Errorf(api.CodeConflict, "node %s is %s: use -to to select another node", to.node.Name,
			to.node.Status)
	case to.node.EngineDown():
		return api.Errorf(api.CodeConflict, "node %[1]s is unhealthy: see 'cube node status %[1]s'", to.node.Name)
	case c.From != c.To && !to.node.Ready():
		return api.Errorf(api.CodeConflict,
			"node %[1]s is not eligible for scheduling: run 'cube node eligibility -enable %[1]s' first", to.node.Name)
	}
	return t.checkOverwrite(c, to.node)
}

// checkOverwrite returns an error if the destination has a volume that the restore must leave alone.
func (t *tables) checkOverwrite(c *RestoreVolume, to *api.Node) error {
	name := c.Volume.Name
	switch v := to.Volume(name); {
	case c.From != c.To && !t.volumes.unbound(c.To, name):
		return api.Errorf(api.CodeConflict, "node %[1]s already has a volume named %[2]s that is used by other instances. See 'cube volume status %[2]s'", to.Name, name)
	case v == nil:
	case !v.Namespaces.Allows(api.NamespaceOf(c.Backup.Job)):
		return api.Errorf(api.CodeConflict, "node %s already has a volume named %s for another namespace", to.Name,
			name)
	case v.System || v.ReadOnly:
		return api.Errorf(api.CodeConflict, "volume %s on node %s is read-only or a system path: fetch its files with 'cube volume backup get'", name, to.Name)
	}
	return nil
}

// checkNoLiveData returns an error if a restore needs consent to take the place of a node's volume.
func (t *tables) checkNoLiveData(node, volume string) error {
	n, ok := t.nodes.get(node)
	if !ok || n.node.Status == api.NodeDown {
		return nil
	}
	v := n.node.Volume(volume)
	if v == nil || (v.Empty && (v.Emptied || t.volumeUsers(n.handle)[volume].Writers == 0)) {
		return nil
	}
	return api.Errorf(api.CodeConflict, "volume %s on node %s now has data or is in use: run the command again",
		volume, n.node.Name)
}

// CheckDisplaced returns an error if what the user has agreed to for a restore no longer holds.
func (t *tables) CheckDisplaced(m *api.VolumeMove) error {
	if err := t.checkSlotUnmoved(m); err != nil || m.From == "" || m.From == m.To {
		return err
	}
	from, ok := t.nodes.get(m.From)
	switch down := !ok || from.node.Status == api.NodeDown; {
	case m.Backup.Off && !down:
		return api.Errorf(api.CodeConflict, "node %s is back, so its data is not lost", m.FromName)
	case !m.Backup.Off && (down || from.node.EngineDown()):
		return api.Errorf(api.CodeConflict, "node %s has failed, so an instance may still write to the volume there",
			m.FromName)
	case m.Backup.Replace:
		return nil
	}
	return t.checkNoLiveData(m.From, m.Volume.Name)
}

// checkSlotUnmoved returns an error if the slot of a restore has got another volume since the restore began.
func (t *tables) checkSlotUnmoved(m *api.VolumeMove) error {
	if m.IsImport() && m.Backup.Task == "" && len(t.volumes.nodesOf(m.Backup.Job, m.Volume.Name, false)) > 0 {
		return api.Errorf(api.CodeConflict, "job %q has started with another volume: run the command again",
			m.Backup.Job)
	}
	if b, ok := t.volumes.bySlot.Get(restoredSlot(m)); ok && t.volumes.unbound(m.From, b.Volume) {
		return api.Errorf(api.CodeConflict, "%s has started with another volume on node %s: run the command again",
			b.Instance(), b.NodeName)
	}
	return nil
}

func restoredSlot(m *api.VolumeMove) api.VolumeBinding {
	return api.VolumeBinding{Job: m.Backup.Job, Task: m.Backup.Task, Slot: m.Backup.Slot, Volume: m.Volume.Name}
}

// mayTakeOver reports whether a restore may stop the instances, copy the data, or switch over to it.
func (t *tables) mayTakeOver(m *api.VolumeMove, stage api.VolumeMoveStage) bool {
	name := m.Volume.Name
	to, _ := t.nodes.get(m.To)
	if !t.controls(m.To) || t.CheckDisplaced(m) != nil || (m.From != "" && !m.Backup.Off && !t.controls(m.From)) {
		return false
	}
	if stage == api.MoveStopping {
		return m.Stage == api.MoveChecking
	}
	for _, id := range []string{m.From, m.To} {
		if n, ok := t.nodes.get(id); ok && t.volumeUsers(n.handle)[name] != (api.VolumeUsers{}) {
			return false
		}
	}
	if stage == api.MoveCopying {
		return m.Stage == api.MoveStopping || m.Stage == stage
	}
	return m.Stage == api.MoveCopying && to.node.Volume(name) != nil
}

// switchToRestored binds the slots to the restored volume, and keeps all tasks away from the one that it replaces.
func (s *state) switchToRestored(m *api.VolumeMove) {
	name := m.Volume.Name
	restored, _ := s.currentCopy(m.To, name)
	replaced, ok := s.currentCopy(m.From, name)
	bindings := s.volumes.on(m.From, name)
	if len(bindings) > 0 && !bindings[0].Pending {
		replaced.ID = bindings[0].Copy
	}
	v, _ := s.backedUp(replaced)
	backup := ""
	if m.Backup.Source == api.FromBackup {
		backup = m.Backup.ID
	}
	var stores []VolumeStore
	for _, old := range v.Stores {
		store := VolumeStore{To: old.To, Every: old.Every, Since: s.time(),
			Log: VolumeLog{On: old.Log.On, Starting: old.Log.On, Slot: old.Log.Slot}}
		if backup != "" && !old.LastGood.IsZero() && old.Damage == "" { // The leader asks the store in a moment.
			store.VolumeBackupResults = VolumeBackupResults{LastID: m.Backup.ID, Size: m.Total,
				LastGood: api.Earliest(m.Backup.Time, s.time())}
		}
		stores = append(stores, store)
	}
	if ok && replaced != restored {
		m.Replaces = s.historyOf(replaced)
		s.deleteBackedUp(replaced.VolumeKey)
		s.markReplaced(m.From, replaced.ID)
	} else if _, marked := s.volumes.replaced.Get(restored.ID); marked {
		m.Replaces = s.historyOf(restored) // It gets a new ID that way.
	} else if m.Backup.Source == api.FromTrash {
		m.Replaces = m.Volume.Replaces // A snapshot of the cluster may still know the copy that was deleted.
	}
	s.putBackedUp(BackedUpVolume{VolumeCopy: restored, Lineage: m.Backup.Lineage, Restore: m.ID,
		RestoredFrom: backup, Stores: stores})
	if len(bindings) == 0 && m.Backup.Bind {
		bindings = append(bindings, restoredSlot(m))
	}
	for _, b := range bindings {
		b.NodeID, b.NodeName = m.To, m.ToName
		b.Copy = restored.ID
		b.Pending = false
		s.volumes.put(b)
	}
	if j := s.currentJob(m.Backup.Job); j != nil {
		s.noteMounts(j)
	}
}
