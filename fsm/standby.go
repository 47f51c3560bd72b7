package fsm

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/fsm/volume"
	"cube/internal/model"
)

// StandbyStep is what ChangeStandby does.
type StandbyStep string

const (
	StandbyBegin   StandbyStep = "begin"   // a node gets a new standby
	StandbyLaunch  StandbyStep = "launch"  // the standby gets another one-off job
	StandbyAdvance StandbyStep = "advance" // it gets another stage, or a later position
	StandbyDiscard StandbyStep = "discard" // it ends, and goes to the trash
	StandbyKeep    StandbyStep = "keep"    // it ends, but may have commits that the home lacks
	StandbyForget  StandbyStep = "forget"  // the home no longer has Cube's settings
)

// ChangeStandby takes the standby of an api.VolumeOwn one step further. It is refused if the leader has decided on an
// earlier stage, and while the standby is being promoted.
type ChangeStandby struct {
	Volume string
	Seen   uint64 // see api.Standby.Changed
	Step   StandbyStep

	Node    string      `json:",omitempty"` // for StandbyBegin
	Primary api.Primary `json:",omitzero"`  // likewise

	Version uint64   `json:",omitempty"` // for StandbyLaunch: of the volume's job
	Command []string `json:",omitempty"` // likewise; see api.Job.StandbyJob

	Stage    api.StandbyStage `json:",omitempty"` // for StandbyAdvance
	Position uint64           `json:",omitempty"` // likewise
}

func (c *ChangeStandby) apply(s *state, who string) Result {
	v := s.OwnVolume(c.Volume)
	exists := v.StandbyCopy() != nil
	needsOne := c.Step != StandbyBegin && c.Step != StandbyForget
	promoting := s.Promotion(&v) != nil && c.Step != StandbyLaunch
	if v.Home() == nil || v.Standby.Changed != c.Seen || exists != needsOne || promoting {
		return refused(s.index, standbyChanged(c.Volume))
	}
	switch c.Step {
	case StandbyBegin:
		n, ok := s.nodes.get(c.Node)
		if !ok || c.Node == v.Home().NodeID {
			return refused(s.index, noNode(c.Node))
		}
		id := fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendln(nil, s.now, s.index, v.ID)))
		s.stepVolume(v, volume.StandbyBegun{Node: eventNode(n.node), ID: id, Primary: c.Primary, Index: s.index})
	case StandbyLaunch:
		return s.launchStandby(v, c, who)
	case StandbyAdvance:
		if c.Stage == api.StandbySynchronous && !v.Standby.Stage.IsAwaited() {
			return refused(s.index, standbyChanged(c.Volume))
		}
		next := v.Standby
		next.Position = max(next.Position, c.Position)
		s.advanceStandby(v, next, c.Stage)
	case StandbyDiscard, StandbyKeep:
		s.endStandby(v, c.Step == StandbyKeep)
	case StandbyForget:
		s.stepVolume(v, volume.StandbyChanged{})
	}
	return s.done()
}

func standbyChanged(volume string) error {
	return api.Errorf(api.CodeConflict, "the standby of volume %s has just changed: try again", volume)
}

func (s *state) advanceStandby(v api.Volume, next api.Standby, stage api.StandbyStage) {
	if next.Stage == api.StandbyCopying {
		next.Job = ""
	}
	if next.Stage != stage {
		next.Stage, next.Changed = stage, s.index
	}
	s.stepVolume(v, volume.StandbyChanged{Standby: next})
}

// launchStandby refuses while the previous container may still use the files.
func (s *state) launchStandby(v api.Volume, c *ChangeStandby, who string) Result {
	b, ok := s.StandbyWriter(&v)
	version := s.jobs.get(b.Job).version(c.Version)
	if !ok || version == nil || version.job.Task(b.Task) == nil || s.StandbyRun(&v).Active {
		return refused(s.index, standbyChanged(v.Name))
	}
	child := version.job.StandbyJob(version.job.Task(b.Task), b.Slot, v.StandbyCopy(), c.Command)
	next := v.Standby
	next.Job = s.launchOneOff(child, "-standby-", who).Name
	s.stepVolume(v, volume.StandbyChanged{Standby: next})
	return s.done()
}

func (s *state) endStandby(v api.Volume, keep bool) api.Volume {
	if s.StandbyRun(&v).Job != nil {
		s.stopJob(&StopJob{Name: v.Standby.Job}, s.by)
	}
	ended := v.StandbyCopy()
	v = s.stepVolume(v, volume.StandbyEnded{Keep: keep, Index: s.index})
	if ended != nil {
		n, _ := s.nodes.get(ended.NodeID)
		v = s.noteStandbys(v, ended.NodeID, n.node)
	}
	return v
}

// noteStandbys forgets the discarded standbys that a node no longer has. n is nil if the node is gone.
func (s *state) noteStandbys(v api.Volume, node string, n *api.Node) api.Volume {
	seen := volume.StandbysSeen{Node: node}
	if n != nil {
		seen.IDs = n.Standbys
	}
	return s.stepVolume(v, seen)
}

// leaveStandby ends the standby of a home that another copy has replaced. Unless the old home was at hand, and has thus
// been given up knowingly, the standby may have the latest commits. The node takes Cube's settings out of the new home.
func (s *state) leaveStandby(v api.Volume, was *api.Copy) api.Volume {
	atHand := was.State == api.CopyCurrent && s.controls(was.NodeID)
	return s.stepVolume(s.endStandby(v, !atHand), volume.StandbyChanged{})
}

// distrustStandby clears the fact for a volume that is about to be written to without its standby.
func (s *state) distrustStandby(name string) {
	if v := s.OwnVolume(name); v.Standby.Stage.IsAwaited() && s.Promotion(&v) == nil {
		s.advanceStandby(v, v.Standby, api.StandbyFollowing)
	}
}

// doubtStandby asks for a new proof before another program starts on the volume. After a major upgrade, for one, the
// database has none of Cube's settings, and acknowledges commits alone.
func (s *state) doubtStandby(v api.Volume, starting *api.Task) {
	next, run := v.Standby, s.StandbyRun(&v).Job
	if (next.Stage != api.StandbySynchronous && next.Stage != api.StandbyJoining) || s.Promotion(&v) != nil {
		return
	}
	if run != nil {
		known := s.jobs.get(run.Parent).version(run.OneOff.Version)
		if known != nil && api.RunsAlike(known.job.Task(starting.Name), starting) {
			return
		}
	}
	next.Stage, next.Changed = api.StandbyJoining, s.index
	s.stepVolume(v, volume.StandbyChanged{Standby: next})
}

// unconfirmStandbys runs when the servers are rebuilt. The entry that has cleared a fact may be lost.
func (s *state) unconfirmStandbys() {
	for _, v := range s.Volumes() {
		if v.Standby.Stage == api.StandbySynchronous {
			s.advanceStandby(v, v.Standby, api.StandbyUnconfirmed)
		}
	}
}

// StandbyWriter returns the slot that a volume's standby stands in for. ok is false unless exactly one uses the volume.
func (t *tables) StandbyWriter(v *api.Volume) (b api.VolumeBinding, ok bool) {
	bound := slices.DeleteFunc(t.volumes.bindingsOfVolume(v), func(b slotBinding) bool { return b.Use.Unused })
	if len(bound) != 1 {
		return b, false
	}
	return t.volumes.locate(bound[0]), true
}

// StandbyRun returns the latest one-off job of a volume's standby. Its Job is nil if there is none.
func (t *tables) StandbyRun(v *api.Volume) model.OneOffRun {
	if j := t.jobs.get(v.Standby.Job); j.current().StandbyRun() != nil {
		return t.oneOffRun(j)
	}
	return model.OneOffRun{}
}

// Promotion returns the undecided move that promotes a volume's standby, or nil.
func (t *tables) Promotion(v *api.Volume) *api.VolumeMove {
	if v.Home() == nil {
		return nil
	}
	if m := t.volumes.moveFrom(v.Home().NodeID, v.Name); m != nil && m.Promotion != "" {
		return m
	}
	return nil
}

// AwaitsSwitchover reports whether a drain leaves an instance alone, because its standby is going to take over.
func (t *tables) AwaitsSwitchover(id api.ID) bool {
	a, _ := t.allocations.get(id)
	return t.awaitsSwitchover(&a)
}

func (t *tables) awaitsSwitchover(a *allocation) bool {
	n, ok := t.nodes.get(t.names[a.node])
	if !ok || a.id == 0 || (n.node.Drain != nil && n.node.Drain.Stage == api.DrainForced) {
		return false
	}
	return slices.ContainsFunc(t.volumesOf(a), func(r api.VolumeRequest) bool {
		v := t.VolumeAt(n.id, r.Source)
		return v.StandbyCopy() != nil && t.mayTakeStandby(v.StandbyCopy().NodeID)
	})
}

func (t *tables) mayTakeStandby(node string) bool {
	n, _ := t.nodes.get(node)
	return t.controls(node) && n.node.Ready()
}

// PromoteStandby starts the move that makes a standby the home of an api.VolumeOwn. From then on, the fact can't be
// cleared, so the primary can acknowledge nothing that the standby lacks, wherever it is.
type PromoteStandby struct {
	Volume    string
	Promotion api.Promotion
}

func (c *PromoteStandby) apply(s *state, _ string) Result {
	v := s.OwnVolume(c.Volume)
	if err := s.CheckPromotion(&v, c.Promotion); err != nil {
		return refused(s.index, err)
	}
	home := v.Home()
	m := &api.VolumeMove{From: home.NodeID, FromName: home.NodeName, To: v.StandbyCopy().NodeID,
		Stage: api.MoveCopying, Promotion: c.Promotion,
		Volume: api.NodeVolume{Name: v.Name, Made: &api.VolumeOrigin{By: "Cube"},
			Namespaces: api.NamespaceList{api.NamespaceOf(v.Owner)}, CopyRecord: api.CopyRecord{ID: home.ID}}}
	if n, ok := s.nodes.get(home.NodeID); ok && n.node.Volume(v.Name) != nil {
		m.Volume = *n.node.Volume(v.Name)
	}
	m.Volume.Filled = true
	if c.Promotion == api.PromotionSwitchover {
		m.Stage = api.MoveStopping
	}
	s.beginMove(v, m)
	if m.Stage == api.MoveCopying {
		s.stopForMove(m)
	}
	return s.done()
}

// CheckPromotion returns why PromoteStandby would be refused, or nil.
func (t *tables) CheckPromotion(v *api.Volume, p api.Promotion) error {
	standby := v.StandbyCopy()
	accepted := p == api.PromotionAccepted && v.Standby.Stage == api.StandbyUnconfirmed
	if standby == nil || (v.Standby.Stage != api.StandbySynchronous && !accepted) {
		return api.Errorf(api.CodeConflict, "volume %s has no standby with all of its commits", v.Name)
	}
	to, _ := t.nodes.get(standby.NodeID)
	switch {
	case !t.mayTakeStandby(standby.NodeID):
		return api.Errorf(api.CodeConflict, "node %s is not ready, or not eligible", standby.NodeName)
	case p == api.PromotionSwitchover && t.StandbyRun(v).Status != api.OneOffRunning:
		return api.Errorf(api.CodeConflict, "the standby of volume %s is not running", v.Name)
	case !slices.Contains(to.node.Standbys, standby.ID):
		return api.Errorf(api.CodeConflict, "node %s no longer has the standby's files", standby.NodeName)
	case slices.Contains(t.volumes.locked(v.Home().NodeID), v.Name), slices.Contains(to.node.MovingVolumes, v.Name):
		return volumeMoving(to.node, v.Name)
	case to.node.Volume(v.Name) != nil:
		return api.Errorf(api.CodeConflict, "node %s has another copy of volume %s", standby.NodeName, v.Name)
	case len(t.VolumeSetOf(*v).Volumes) > 1:
		return api.Errorf(api.CodeConflict, "volume %s must stay with another volume", v.Name)
	}
	return nil
}

// promotionFor returns the command that carries out a move without copying, or nil.
func (t *tables) promotionFor(c *MoveVolume) *PromoteStandby {
	v := t.VolumeAt(c.From, c.Volume)
	toStandby := v.StandbyCopy() != nil && v.StandbyCopy().NodeID == c.To
	if !toStandby || t.CheckPromotion(&v, api.PromotionSwitchover) != nil {
		return nil
	}
	return &PromoteStandby{Volume: v.Name, Promotion: api.PromotionSwitchover}
}

// stopPrimary doesn't wait for connections to close. The standby's never would, and the others have to reconnect.
func (s *state) stopPrimary(m *api.VolumeMove) {
	s.stopUsers(m.From, m.Volume.Name, reason.VolumeSwitches.New(m.Volume.Name, m.ToName))
	n, ok := s.nodes.get(m.From)
	if !ok {
		return
	}
	for _, a := range s.liveAllocations(n.handle) {
		if s.taskOf(&a).Uses(m.Volume.Name) && !a.skipShutdownDelay {
			s.skipShutdownDelay(s.jobs.get(s.names[a.job]), a)
		}
	}
}

// handRoomOver lets the promoted volume's job go first, so that no other takes the room that its standby frees.
func (s *state) handRoomOver(v *api.Volume) {
	j := s.jobs.get(v.Owner)
	if j.current() == nil || s.fullyStopped(j) {
		return
	}
	old := s.evaluations.get(s.evaluate(j, api.CauseVolumeMove, "", nil))
	first := *old
	first.Priority = api.MaxPriority
	s.putEvaluation(j, old, &first)
}

// giveUpPromotion ends the standby of a promotion that has failed. It may have left the primary's timeline.
func (s *state) giveUpPromotion(m *api.VolumeMove) {
	if v := s.OwnVolume(m.Volume.Name); m.Promotion != "" && m.Cancelable() && v.StandbyCopy() != nil {
		s.endStandby(v, s.Held() || !s.controls(m.From))
	}
}

// IsFormerPrimary reports whether a standby with all of a copy's commits has replaced it.
func (s *Snapshot) IsFormerPrimary(c api.Copy) bool {
	return slices.ContainsFunc(s.volumes.moves, func(m *api.VolumeMove) bool {
		return m.Promotion.IsLossless() && m.From == c.NodeID && len(m.Replaces) > 0 && m.Replaces[0] == c.ID
	})
}

// VolumeOfStandby returns the volume that lists one of a node's standbys, or the zero Volume.
func (s *Snapshot) VolumeOfStandby(node, id string) api.Volume {
	return firstVolume(s.volumes.volumesOnNode(node, ""), func(v *api.Volume) bool {
		return slices.ContainsFunc(v.Copies, func(c api.Copy) bool { return c.State == api.CopyStandby && c.ID == id })
	})
}
