package fsm

import (
	"cmp"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/fsm/volume"
	"cube/internal/model"
)

// keptVolumeMoves is the number of volume moves to retain. Beyond this limit, the oldest finished move is deleted.
const keptVolumeMoves = 50

// MoveVolume starts a volume move, and those of the rest of its VolumeSet. It locks the volumes on both nodes and stops
// the instances that use them.
type MoveVolume struct{ Volume, From, To string }

func (c *MoveVolume) apply(s *state, who string) Result {
	r, err := s.PlanMove(c)
	if err != nil {
		return refused(s.index, err)
	}
	if promote := s.promotionFor(c); promote != nil {
		return promote.apply(s, who)
	}
	s.beginMoves(s.VolumeAt(c.From, c.Volume), s.newMove(c), r)
	return s.done()
}

func (t *tables) newMove(c *MoveVolume) *api.VolumeMove {
	from, _ := t.nodes.get(c.From)
	return &api.VolumeMove{Volume: *from.node.Volume(c.Volume), From: c.From, To: c.To, FromName: from.node.Name,
		Stage: api.MoveStopping}
}

// beginMove gives a volume its incoming copy. v is zero for a directory that no job has written to.
func (s *state) beginMove(v api.Volume, m *api.VolumeMove) {
	to, _ := s.nodes.get(m.To)
	m.ID = s.text.Format(s.newID())
	m.Set = cmp.Or(m.Set, m.ID)
	m.ToName = to.node.Name
	m.By, m.StartedAt = s.by, s.time()
	m.Volume.Label = cmp.Or(v.VolumeLabel, m.Volume.Label)
	s.putMove(m)
	s.stepVolume(v, volume.Filling{Node: eventNode(to.node)})
	if m.Stage == api.MoveStopping {
		s.stopForMove(m)
	}
}

func (s *state) stopForMove(m *api.VolumeMove) {
	if m.Promotion != "" {
		s.stopPrimary(m)
		return
	}
	if !m.IsRestore() {
		s.stopUsers(m.From, m.Volume.Name, reason.VolumeMovesTo.New(m.Volume.Name, m.ToName))
		return
	}
	for _, node := range []string{m.From, m.To} {
		s.stopUsers(node, m.Volume.Name, reason.VolumeRestoring.New(m.Volume.Name))
	}
}

// switchCopies makes the incoming copy of a move or a restore the current one.
func (s *state) switchCopies(m *api.VolumeMove) {
	to, _ := s.nodes.get(m.To)
	found := to.node.Volume(m.Volume.Name)
	v := s.incomingVolume(m.To, found.Name)
	home := v.Home()
	switch {
	case home != nil && home.ID != "":
		m.Replaces = append([]string{home.ID}, home.Replaces...)
	case !m.IsRestore():
		m.Replaces = []string{m.Volume.ID}
	}
	if m.RestoresFrom(api.FromTrash) { // A snapshot may still know the copy that was deleted.
		m.Replaces = slices.Concat(m.Replaces, m.Volume.Replaces)
	}
	for _, other := range s.volumes.volumesOnNode(m.To, found.Name) {
		if other.ID != v.ID {
			s.stepVolume(other, volume.Unseen{Node: m.To})
		}
	}
	if m.Promotion != "" {
		v = s.endStandby(v, true) // Its node now reports it as the volume.
	}
	s.stepVolume(v, volume.Switched{Node: eventNode(to.node), ID: found.ID})
	if m.From != m.To {
		s.noteCopies(m.From) // The old home may be gone.
	}
	if m.IsRestore() {
		s.noteRestore(m, refOf(&v))
	}
	if m.Promotion != "" {
		s.handRoomOver(&v)
	}
}

func (s *state) abandonCopy(m *api.VolumeMove) {
	s.stepVolume(s.incomingVolume(m.To, m.Volume.Name), volume.Abandoned{Node: m.To})
	s.noteCopies(m.To)
}

// stopUsers stops the instances that use a node's volume.
func (s *state) stopUsers(node, volume string, why api.Reason) {
	s.stopInstances(node, why, func(t *api.Task) bool { return t.Uses(volume) })
}

// stopInstances stops a node's instances of the selected tasks, for the sake of a volume.
func (s *state) stopInstances(node string, why api.Reason, selects func(*api.Task) bool) {
	n, ok := s.nodes.get(node)
	if !ok {
		return
	}
	var jobs []string
	for _, a := range s.liveAllocations(n.handle) {
		stop := model.Stop{Allocation: a.id, Reason: why}
		if selects(s.taskOf(&a)) && s.stop(s.jobs.get(s.names[a.job]), stop) {
			s.emitStopping(&api.Evaluation{Cause: api.CauseVolumeMove}, stop)
			jobs = append(jobs, s.names[a.job])
		}
	}
	slices.Sort(jobs)
	for _, name := range slices.Compact(jobs) {
		s.evaluate(s.jobs.get(name), api.CauseVolumeMove, "", nil)
	}
}

// AdvanceVolumeMove records a volume move's progress. The command is rejected if the move cannot advance to the
// requested stage, for example because it has since been canceled.
//
// The moves of a set fail together, and switch together. Until all have their data, api.MoveSwitched only notes that
// this one has.
type AdvanceVolumeMove struct {
	ID            string
	Stage         api.VolumeMoveStage
	Copied, Total int64      `json:",omitempty"`
	Failure       api.Reason `json:",omitempty"`
}

func (c *AdvanceVolumeMove) apply(s *state, _ string) Result {
	old := s.volumes.move(c.ID)
	if old == nil || !s.VolumeMoveMayAdvance(old, c.Stage) {
		return refused(s.index, api.Errorf(api.CodeConflict, "the volume move was modified concurrently"))
	}
	m := *old
	if c.Total > 0 {
		m.Copied, m.Total = c.Copied, c.Total
	}
	if c.Stage == api.MoveSwitched && !s.othersMaySwitch(&m) {
		m.Received = true
		s.putMove(&m)
		return s.done()
	}
	s.advanceMove(m, c.Stage, c.Failure)
	if c.Stage == api.MoveSwitched || c.Stage == api.MoveReverting {
		for _, other := range s.volumes.othersOfSet(&m) {
			s.advanceMove(*other, c.Stage, reason.VolumeStays.New(m.Volume.Name, c.Failure))
		}
	}
	return s.done()
}

// advanceMove stores a move at its next stage. failure only counts for api.MoveReverting.
func (s *state) advanceMove(m api.VolumeMove, stage api.VolumeMoveStage, failure api.Reason) {
	if stage == api.MoveReverting {
		s.giveUpPromotion(&m)
	}
	m.Stage = stage
	switch stage {
	case api.MoveReverting:
		m.Failure = reason.Limit(failure, api.MaxStatusMessage)
	case api.MoveStopping:
		s.stopForMove(&m)
	case api.MoveSwitched:
		s.switchCopies(&m)
	case api.MoveFailed:
		s.abandonCopy(&m)
	}
	s.putMove(&m)
}

// VolumeMoveMayAdvance reports whether AdvanceVolumeMove would accept the stage for m, and change something.
func (t *tables) VolumeMoveMayAdvance(m *api.VolumeMove, to api.VolumeMoveStage) bool {
	if to == api.MoveSwitched && m.Received && !t.othersMaySwitch(m) {
		return false
	}
	return t.mayAdvanceAlone(m, to)
}

func (t *tables) othersMaySwitch(m *api.VolumeMove) bool {
	return !slices.ContainsFunc(t.volumes.othersOfSet(m), func(o *api.VolumeMove) bool {
		return !o.Received || !t.mayAdvanceAlone(o, api.MoveSwitched)
	})
}

func (t *tables) mayAdvanceAlone(m *api.VolumeMove, to api.VolumeMoveStage) bool {
	if m.IsRestore() {
		switch to {
		case api.MoveChecking:
			return m.Stage == to
		case api.MoveStopping, api.MoveCopying, api.MoveSwitched:
			return t.mayTakeOver(m, to)
		}
	}
	switch to {
	case api.MoveStopping: // It goes along with a restore.
		isChecked := func(o *api.VolumeMove) bool { return o.IsRestore() && o.Stage == api.MoveChecking }
		return m.Stage == api.MoveChecking && !slices.ContainsFunc(t.volumes.othersOfSet(m), isChecked)
	case api.MoveCopying:
		// The source node must be ready. If the node is down, its instances may still be writing to the volume even
		// though they are marked lost.
		n, ok := t.nodes.get(m.From)
		if m.Promotion != "" { // Without its standby, the primary acknowledges nothing.
			if !t.controls(m.From) {
				return m.Cancelable()
			}
			return m.Cancelable() && t.volumeUsers(n.handle)[m.Volume.Name] == api.VolumeUsers{}
		}
		sourceReady := ok && n.node.Status == api.NodeReady
		return m.Cancelable() && sourceReady && t.volumeUsers(n.handle)[m.Volume.Name] == api.VolumeUsers{}
	case api.MoveSwitched:
		n, ok := t.nodes.get(m.To)
		targetReady := ok && n.node.Status == api.NodeReady
		return m.Stage == api.MoveCopying && targetReady && n.node.Volume(m.Volume.Name) != nil
	case api.MoveComplete:
		return m.Stage == api.MoveSwitched
	case api.MoveReverting:
		return m.Cancelable()
	}
	return to == api.MoveFailed && m.Stage == api.MoveReverting
}

// abandonMoves terminates the moves in a restored snapshot without cleaning up. A move may have progressed after the
// snapshot was taken, so cleaning up could delete the only copy of the data.
func (s *state) abandonMoves() {
	for _, old := range s.volumes.moves {
		if !old.Ended() {
			m := *old
			s.giveUpPromotion(&m)
			m.Stage = api.MoveFailed
			m.Failure = reason.VolumeRestored.New()
			s.abandonCopy(&m)
			s.putMove(&m)
		}
	}
}

// putMove stores a move and updates the locks on its nodes.
func (s *state) putMove(m *api.VolumeMove) {
	moves := slices.Clone(s.volumes.moves)
	if i := slices.Index(moves, s.volumes.move(m.ID)); i >= 0 {
		moves[i] = m
	} else {
		if oldest := slices.IndexFunc(moves, (*api.VolumeMove).Ended); oldest >= 0 && len(moves) >= keptVolumeMoves {
			moves = slices.Delete(moves, oldest, oldest+1)
		}
		moves = append(moves, m)
	}
	s.volumes.moves = moves
	s.touch(WatchKey{Table: TableVolumes})
	for _, id := range []string{m.From, m.To} {
		locked := s.volumes.locked(id)
		if n, ok := s.nodes.get(id); ok && !slices.Equal(locked, n.node.MovingVolumes) {
			changed := *n.node
			changed.MovingVolumes = locked
			n.node = &changed
			s.putNode(n)
			// Wake blocked evaluations even if the node is not ready, because their explanations depend on which
			// volumes are locked.
			s.resourcesFreed()
		}
	}
}

func (t *volumeTables) move(id string) *api.VolumeMove {
	if i := slices.IndexFunc(t.moves, func(m *api.VolumeMove) bool { return m.ID == id }); i >= 0 {
		return t.moves[i]
	}
	return nil
}

// locked returns the names of the node's volumes that are locked by a move (see Node.MovingVolumes).
func (t *volumeTables) locked(node string) (names []string) {
	for _, m := range t.moves {
		if m.Locks(node) {
			names = append(names, m.Volume.Name)
		}
	}
	return names
}

// VolumeMoves returns active and recently finished moves, oldest first.
func (s *Snapshot) VolumeMoves() []*api.VolumeMove { return s.volumes.moves }

// VolumeMove returns the move with the given ID, or nil if there is none.
func (s *Snapshot) VolumeMove(id string) *api.VolumeMove { return s.volumes.move(id) }

// IsFilling reports whether a move may still bring a volume to a node. An incoming copy doesn't prove that: a move that
// has failed keeps it until the node deletes it, which a lost node never does.
func (s *Snapshot) IsFilling(node, volume string) bool {
	return slices.ContainsFunc(s.volumes.moves, func(m *api.VolumeMove) bool {
		return m.Volume.Name == volume && m.To == node && m.Cancelable()
	})
}

func (t *volumeTables) persistMoves(k *snapshotWriter) {
	for _, m := range t.moves {
		k.json(m)
		k.row()
	}
}

func (s *state) restoreVolumeMove(r *reader) {
	m := &api.VolumeMove{}
	r.json(m)
	if r.Err == nil {
		s.volumes.moves = append(s.volumes.moves, m)
	}
}

// PlanMove returns what a move would take along, or why it can't be started.
func (t *tables) PlanMove(c *MoveVolume) (Relocation, error) {
	if err := t.checkMove(c); err != nil {
		return Relocation{}, err
	}
	if t.promotionFor(c) != nil { // The standby has reserved its room.
		return Relocation{To: c.To}, nil
	}
	v := t.VolumeAt(c.From, c.Volume)
	r, err := t.relocation(v, c.To, "")
	for _, lost := range r.Lost {
		if err == nil && lost.Home().NodeID == c.From { // Its disk may only need to be mounted.
			err = mustStayWith(v, lost, api.Errorf(api.CodeConflict, "its data is missing. See 'cube volume status %s'", lost.Name))
		}
	}
	return r, err
}

func (t *tables) checkMove(c *MoveVolume) error {
	for _, id := range []string{c.From, c.To} {
		n, ok := t.nodes.get(id)
		switch {
		case !ok:
			return noNode(id)
		case slices.Contains(n.node.MovingVolumes, c.Volume):
			return volumeMoving(n.node, c.Volume)
		case n.node.Status == api.NodeDown && id == c.From && !t.volumes.unbound(id, c.Volume):
			return api.Errorf(api.CodeConflict, "node %s is down, so its data cannot be copied. If the machine is gone for good, run '%s'", n.node.Name, api.RecoverCommand(t.LostNode(id)))
		case n.node.EngineDown() && id == c.From:
			return api.Errorf(api.CodeConflict, "node %[1]s is unhealthy, so an instance may still write to the volume. Repair it first: see 'cube node status %[1]s'", n.node.Name)
		case n.node.Status != api.NodeReady:
			return api.Errorf(api.CodeConflict, "node %s is %s", n.node.Name, n.node.Status)
		}
	}
	return t.checkMovedVolume(c)
}

func (t *tables) checkMovedVolume(c *MoveVolume) error {
	from, _ := t.nodes.get(c.From)
	to, _ := t.nodes.get(c.To)
	v, other := from.node.Volume(c.Volume), to.node.Volume(c.Volume)
	backups, _ := t.BackedUpVolumeAt(c.From, c.Volume)
	switch {
	case v == nil:
		return api.Errorf(api.CodeNotFound, "node %s has no volume %.80q", from.node.Name, c.Volume)
	case c.From == c.To:
		return api.Errorf(api.CodeConflict, "volume %s is already on node %s", c.Volume, to.node.Name)
	case v.Emptied || v.State.IsSpare():
		return api.Errorf(api.CodeConflict, "volume %[1]s on node %[2]s was emptied or replaced. See 'cube volume status %[1]s'", c.Volume, from.node.Name)
	case backups.Undecided().RolledBack(): // Nothing would show that the new copy is older than the backups.
		return api.Errorf(api.CodeConflict, "volume %s has older data than its backup. First decide which to keep: see 'cube status'", c.Volume)
	case v.System:
		return api.Errorf(api.CodeConflict, "volume %s is a system path and cannot be moved", c.Volume)
	case other != nil && other.Namespaces.String() != v.Namespaces.String():
		return api.Errorf(api.CodeConflict, "node %s already has a volume named %s for another namespace",
			to.node.Name, c.Volume)
	case !to.node.Ready():
		return api.Errorf(api.CodeConflict,
			"node %[1]s is not eligible for scheduling: run 'cube node eligibility -enable %[1]s' first", to.node.Name)
	case len(t.volumes.bindingsOnNode(c.To, c.Volume)) > 0 || t.volumeUsers(to.handle)[c.Volume] != api.VolumeUsers{}:
		return api.Errorf(api.CodeConflict, "node %[1]s already has a volume named %[2]s that is used by other instances. See 'cube volume status %[2]s'", to.node.Name, c.Volume)
	}
	return t.checkUsersCanFollow(c.From, c.Volume)
}

// checkUsersCanFollow refuses a move that would stop an instance, and leave it no node to start on.
func (t *tables) checkUsersCanFollow(from, name string) error {
	for _, b := range t.volumes.bindingsOnNode(from, name) {
		j := t.currentJob(b.Job)
		for _, h := range t.hostBindingsOfJob(b.Job) {
			if h.Unused || b.Use.Unused || h.NodeID != from {
				continue
			}
			together := j != nil && j.Together
			sameSlot := h.Task == b.Task && h.Slot == b.Slot
			if together || sameSlot {
				return api.Errorf(api.CodeConflict, "%s could not follow the volume, because it has written to %s on %s. Copy those files if you need them, and run 'cube volume release -node %[3]s %[2]s'", h.Instance(), h.Source, h.NodeName)
			}
		}
	}
	return nil
}

func volumeMoving(n *api.Node, volume string) error {
	return api.Errorf(api.CodeConflict, "volume %[1]s on node %[2]s is being moved. See 'cube volume status %[1]s'",
		volume, n.Name)
}
