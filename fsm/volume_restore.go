package fsm

import (
	"fmt"

	"cube/api"
	"cube/api/reason"
	"cube/fsm/backupstate"
)

// RestoreVolume starts a move whose source is a backup. It locks the volume on both nodes, but stops no instance until
// the backup has been checked. If the volume changes nodes, the rest of its VolumeSet moves along.
// See api.VolumeMove.Backup.
type RestoreVolume struct {
	Volume   api.NodeVolume
	From, To string
	Backup   api.VolumeRestore
}

func (c *RestoreVolume) apply(s *state, _ string) Result {
	r, err := s.PlanRestore(c)
	if err != nil {
		return refused(s.index, err)
	}
	v := s.restoredVolume(c)
	if v.ID == "" && v.Owner != "" {
		v = s.newVolume(c.To, v.Name, v.VolumeLabel)
	}
	s.beginMoves(v, &api.VolumeMove{Volume: c.Volume, From: c.From, To: c.To, Stage: api.MoveChecking,
		Backup: new(c.Backup), FromName: s.VolumeData(c.From, c.Volume.Name).NodeName}, r)
	// The user says that the old machine is off, so mark its node as down now. After a restore of the cluster, a lost
	// node would look ready for minutes.
	if c.Backup.Off && !s.IsFencedInPlace(c.From, c.Volume.Name) {
		s.nodesDown(&NodesDown{Nodes: []string{c.From}, Reason: reason.MachineOff.New()})
	}
	return s.done()
}

// PlanRestore returns what a restore would take along, or why it can't be started.
func (t *tables) PlanRestore(c *RestoreVolume) (Relocation, error) {
	if err := t.checkRestore(c); err != nil {
		return Relocation{}, err
	}
	off := ""
	if c.Backup.Off {
		off = c.From
	} else if c.From != c.To {
		if err := t.checkUsersCanFollow(c.From, c.Volume.Name); err != nil {
			return Relocation{}, err
		}
	}
	v := t.restoredVolume(c)
	if err := checkHomeUnmoved(v, c.From); err != nil {
		return Relocation{}, err
	}
	return t.relocation(v, c.To, off)
}

// restoredVolume returns the volume that a restore fills. If that has no row, it only has its name and its label.
func (t *tables) restoredVolume(c *RestoreVolume) api.Volume {
	if v := t.VolumeAt(c.From, c.Volume.Name); v.ID != "" || c.Volume.Label.Owner == "" {
		return v
	}
	v := t.existingVolume(c.To, c.Volume.Name, c.Volume.Label)
	if v.ID == "" || (v.Home() != nil && v.Kind == api.VolumeOffered) { // See volumeWithoutHome.
		return api.Volume{Name: c.Volume.Name, VolumeLabel: c.Volume.Label}
	}
	return v
}

func (t *tables) moveInTheWay(m *api.VolumeMove) error {
	advice := "See 'cube volume status " + m.Volume.Name + "'"
	if !m.Cancelable() && !t.controls(m.To) {
		advice = fmt.Sprintf("That waits for node %s. If the machine is gone for good, first run 'cube node remove %.8s'", m.ToName,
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
		revertsElsewhere := m.Stage == api.MoveReverting && m.To != c.To
		if revertsElsewhere && !t.controls(m.To) {
			continue // It has failed, and only waits to delete its temporary files on a lost node.
		}
		if m.Volume.Name != name {
			continue
		}
		sameData := m.IsRestore() && m.Backup.Lineage == c.Backup.Lineage && m.Cancelable()
		locksSource := c.From != "" && m.Locks(c.From)
		if sameData || m.Locks(c.To) || locksSource {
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
	if c.From != c.To && !t.volumes.unbound(c.To, name) {
		return api.Errorf(api.CodeConflict, "node %[1]s already has a volume named %[2]s that is used by other instances. See 'cube volume status %[2]s'", to.Name, name)
	}
	v := to.Volume(name)
	if v == nil {
		return nil
	}
	switch {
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
	if v == nil {
		return nil
	}
	if v.Empty && (v.Emptied || t.volumeUsers(n.handle)[volume].Writers == 0) {
		return nil
	}
	return api.Errorf(api.CodeConflict, "volume %s on node %s now has data or is in use: run the command again",
		volume, n.node.Name)
}

// CheckDisplaced returns an error if what the user has agreed to for a restore no longer holds.
func (t *tables) CheckDisplaced(m *api.VolumeMove) error {
	if err := checkHomeUnmoved(t.incomingVolume(m.To, m.Volume.Name), m.From); err != nil {
		return err
	}
	if m.From == "" || m.From == m.To {
		return nil
	}
	from, ok := t.nodes.get(m.From)
	down := !ok || from.node.Status == api.NodeDown
	switch {
	case m.Backup.Off && t.IsFencedInPlace(m.From, m.Volume.Name):
		return nil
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

// checkHomeUnmoved returns an error if the volume has got a home that the restore wasn't planned for.
func checkHomeUnmoved(v api.Volume, from string) error {
	if home := v.Home(); home != nil && home.NodeID != from {
		return api.Errorf(api.CodeConflict, "job %q has started with another volume on node %s: run the command again",
			v.Owner, home.NodeName)
	}
	return nil
}

// mayTakeOver reports whether a restore may stop the instances, copy the data, or switch over to it.
func (t *tables) mayTakeOver(m *api.VolumeMove, stage api.VolumeMoveStage) bool {
	name := m.Volume.Name
	to, _ := t.nodes.get(m.To)
	if !t.controls(m.To) || t.CheckDisplaced(m) != nil {
		return false
	}
	needsOldHome := m.From != "" && !m.Backup.Off
	if needsOldHome && !t.controls(m.From) {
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

// restartBackups keeps the schedule of a restored volume, but drops the results of its previous data. from is the
// backup that the volume was restored from, or zero.
func (s *state) restartBackups(v BackedUpVolume, restore string, from backupstate.Latest) {
	v = BackedUpVolume{VolumeHome: v.VolumeHome, Lineage: v.Lineage, Restore: restore, RestoredFrom: from.LastID,
		RestoredMoment: from.Moment, Stores: v.Stores}
	s.putBackedUp(v.step(backupstate.VolumeRestored{From: from, At: s.time()}))
}

func (s *state) noteRestore(m *api.VolumeMove, restored VolumeRef) {
	v, _ := s.BackedUpVolume(restored)
	if v.Ref.ID == "" { // No job has written to the directory.
		return
	}
	v.Lineage = m.Backup.Lineage
	var from backupstate.Latest
	if m.Backup.Source == api.FromBackup {
		from = backupstate.Latest{LastID: m.Backup.ID, Moment: m.Backup.Moment, Size: m.Total,
			LastGood: api.Earliest(m.Backup.Time, s.time())}
	}
	s.restartBackups(v, m.ID, from)
}
