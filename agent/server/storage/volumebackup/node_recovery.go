package volumebackup

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/fsm"
)

// pingTimeout tells a node that works from one whose connection has yet to time out.
const pingTimeout = 3 * time.Second

// nodeRecovery plans how to continue without a node. The plan follows from the state and the stores, and is carried out
// with ordinary restores and releases. So there is nothing to resume: the next plan has what is left.
type nodeRecovery struct {
	*Service
	state *fsm.Snapshot
	node  *api.Node // nil if it was removed
	plan  api.NodeRecovery
	// past has the backups that a recovery may use, by volume. The first is the latest.
	past map[string][]*manifest

	byUser           bool
	trashesOldCopies bool // see rulesOut
}

// PlanNodeRecovery plans for a user if failingOver is nil. Otherwise, the plan only has the leased volumes of those
// jobs, and the node may be connected.
func (s *Service) PlanNodeRecovery(ctx context.Context, node string, failingOver []string) (*api.NodeRecovery, error) {
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, err
	}
	s.dispatcher.AwaitNodes(ctx, func(*api.Node) bool { return true })
	r := &nodeRecovery{Service: s, state: s.replica.Snapshot(), past: map[string][]*manifest{}}
	if err := r.state.CheckNotHeld(); err != nil {
		return nil, err
	}
	id, name, err := r.findNode(node)
	if err != nil {
		return nil, err
	}
	r.node = r.state.Node(id)
	r.plan = api.NodeRecovery{NodeID: id, NodeName: name, At: s.replica.Time().UTC(), Removed: r.node == nil,
		Steps: []api.RecoveryStep{}}
	if failingOver != nil {
		r.addSteps(ctx, func(volume string) bool {
			j := r.state.FailoverJob(id, volume)
			return j != nil && slices.Contains(failingOver, j.Name)
		})
		r.chooseNodes(ctx, s.dispatcher.Directory(l).Loads(time.Now()))
		return &r.plan, s.replica.VerifyLeadership(ctx, l)
	}
	if err := r.checkLost(ctx); err != nil {
		return nil, err
	}
	r.byUser = true
	seen := r.addSteps(ctx, func(string) bool { return true })
	r.plan.Locked = r.state.LockedBy(r.plan.NodeID)
	r.addUnbound(seen)
	r.chooseNodes(ctx, s.dispatcher.Directory(l).Loads(time.Now()))
	for _, b := range r.state.HostBindingsOn(r.plan.NodeID) {
		if !b.Unused && !seen[b.Source] {
			seen[b.Source] = true
			r.plan.Steps = append(r.plan.Steps,
				api.RecoveryStep{Action: api.RecoverEmpty, Volume: b.Source, Job: b.Job, Instance: b.Instance()})
		}
	}
	r.blockUselessReleases()
	// A restore marks the node as down, but a release has to wait for that.
	restores := slices.ContainsFunc(r.plan.Steps,
		func(s api.RecoveryStep) bool { return s.Action == api.RecoverRestore })
	seemsUp := r.node != nil && r.node.Status != api.NodeDown
	if seemsUp && !restores {
		return nil, r.notDownYet()
	}
	return &r.plan, s.replica.VerifyLeadership(ctx, l)
}

// addSteps adds a step for each selected volume that a slot is bound to, and returns their names.
func (r *nodeRecovery) addSteps(ctx context.Context, selects func(volume string) bool) (added map[string]bool) {
	added = map[string]bool{}
	for _, b := range r.state.AllVolumeBindings() {
		if b.NodeID == r.plan.NodeID && !added[b.Volume] && selects(b.Volume) {
			added[b.Volume] = true
			r.plan.Steps = append(r.plan.Steps, r.stepFor(ctx, b))
		}
	}
	r.chooseMoments(ctx)
	return added
}

// blockUselessReleases blocks the releases that would start nothing, because the instance still waits for another
// volume. If the machine returned, their data would have been given up in vain.
func (r *nodeRecovery) blockUselessReleases() {
	for _, blocker := range slices.Clone(r.plan.Steps) {
		if blocker.Action != api.RecoverBlocked {
			continue
		}
		j := r.state.Job(blocker.Job)
		for i, step := range r.plan.Steps {
			keptTogether := j != nil && j.Together && step.Job == j.Name
			tied := step.Instance == blocker.Instance || keptTogether
			if tied && step.Releases() {
				r.plan.Steps[i] = blocked(step, "it must stay with volume %s", blocker.Volume)
			}
		}
	}
}

// findNode also finds a removed machine, so that a recovery can be repeated. If several nodes match, it prefers
// those that aren't connected, because a replacement machine may have the lost one's name.
func (r *nodeRecovery) findNode(text string) (id, name string, _ error) {
	names := map[string]string{}
	for _, b := range r.state.AllVolumeBindings() {
		names[b.NodeID] = b.NodeName
	}
	for _, b := range r.state.AllHostBindings() {
		names[b.NodeID] = b.NodeName
	}
	for _, l := range r.state.WriteLocks() {
		names[l.NodeID] = l.NodeName
	}
	for n := range r.state.Nodes() {
		names[n.ID] = n.Name
	}
	found := slices.DeleteFunc(slices.Sorted(maps.Keys(names)), func(id string) bool {
		return text == "" || !api.VolumeLocation{Node: text}.Matches(id, names[id])
	})
	if lost := slices.DeleteFunc(slices.Clone(found), r.connected); len(lost) > 0 {
		found = lost
	}
	switch len(found) {
	case 0:
		return r.findRemoved(text)
	case 1:
		return found[0], names[found[0]], nil
	}
	return "", "", api.Errorf(api.CodeAmbiguous, "%q matches %d nodes. Use an ID: %s", text, len(found),
		brief.List(found, 10))
}

// findRemoved finds a machine that was removed, unless a member has taken its name.
func (r *nodeRecovery) findRemoved(text string) (id, name string, _ error) {
	notFound := api.Errorf(api.CodeNotFound, "no node matches %.80q: see 'cube node status'", text)
	for key := range r.state.MemberKeys() {
		if text == "" || !(api.VolumeLocation{Node: text}).Matches(key.ID, key.Name) {
			continue
		}
		if !key.Revoked {
			return "", "", notFound
		}
		id, name = key.ID, key.Name
	}
	if id == "" {
		return "", "", notFound
	}
	return id, name, nil
}

func (r *nodeRecovery) connected(node string) bool {
	_, ok := r.dispatcher.SessionServer(node)
	return ok
}

func (r *nodeRecovery) checkLost(ctx context.Context) error {
	if r.node == nil || !r.connected(r.node.ID) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	worker, err := r.dispatcher.WorkerOf(r.node.ID)
	if err != nil {
		return r.notDownYet()
	}
	if err := worker.Ping(ctx); err != nil {
		return r.notDownYet()
	}
	return api.Errorf(api.CodeConflict, "node %[1]s is connected, so it isn't lost: see 'cube node status %[1]s'",
		r.node.Name)
}

func (r *nodeRecovery) notDownYet() error {
	return api.Errorf(api.CodeBusy, "node %s doesn't answer, but doesn't count as down yet", r.node.Name)
}

func (r *nodeRecovery) stepFor(ctx context.Context, b api.VolumeBinding) api.RecoveryStep {
	d := r.state.VolumeData(b.NodeID, b.Volume)
	step := api.RecoveryStep{Volume: b.Volume, Job: d.Job, Instance: d.Instance, Size: d.Size, Seed: d.Seed,
		Unused: d.Unused, WasEmpty: r.wasEmpty(b)}
	name := api.QualifiedName(api.NamespaceOf(d.Job), b.Volume)
	if r.node != nil && r.isInstalling(b) {
		return blocked(step, "a restore to this machine has yet to end. To end it, run 'cube node remove %.8s'", b.NodeID)
	}
	if r.byUser && r.promotes(&step) {
		return step
	}
	wanted := slices.ContainsFunc(r.state.VolumeBindingsOn(b.NodeID, b.Volume),
		func(b api.VolumeBinding) bool {
			return b.Use.BackedUp || r.state.BacksUpByDefault(r.state.Job(b.Job).ForSlot(b.Slot), b.Volume)
		})
	var usable []*manifest
	var err error
	if wanted || len(d.Backups) > 0 {
		usable, step.Warnings, err = r.usableBackups(ctx, &d)
	}
	var m *manifest
	if len(usable) > 0 {
		m = usable[0]
		r.past[d.Volume] = usable
	}
	spare := r.spareCopy(b)
	switch {
	case spare != nil:
		return blocked(step, "node %s has a copy that may be newer than any backup: see 'cube volume status %s'%s",
			spare.Name, name, r.withoutSpare(spare, m, name))
	case err != nil && m != nil:
		return blocked(step, "%v. To use it anyway, run 'cube volume restore %s'. For others, see 'cube volume backup list %s'", err, m.arguments(), name)
	case err != nil:
		return blocked(step, "%v. See 'cube volume backup list %s', and give your choice in place of latest to 'cube volume restore %[2]s latest'", err, name)
	case m != nil && m.Dump:
		return blocked(step, "%v", dumpAdvice(r.state, m, homeOf(r.state, m), false))
	case m != nil:
		step.Action = api.RecoverRestore
		return step
	case api.LastGoodBackup(d.Backups) != nil, wanted && !step.WasEmpty:
		// Whoever accepts the loss of this volume expects a restore.
		return blocked(step, "it should have a backup, but no store has one. To go on without its data, run 'cube volume release -node %.8s %s'", b.NodeID, name)
	case d.Seed != "":
		step.Action = api.RecoverSeed
	default:
		step.Action = api.RecoverEmpty
	}
	return step
}

// promotes reports whether a step can use its volume's standby instead of a backup, and completes it if so.
func (r *nodeRecovery) promotes(step *api.RecoveryStep) bool {
	v := r.state.VolumeAt(r.plan.NodeID, step.Volume)
	step.Move = r.state.Promotion(&v)
	if step.Move == nil && r.state.CheckPromotion(&v, api.PromotionAccepted) != nil {
		return false
	}
	step.Action, step.To, step.ToName = api.RecoverPromote, v.StandbyCopy().NodeID, v.StandbyCopy().NodeName
	return true
}

// withoutSpare says how to go on without a copy whose node is down too. m is the volume's latest backup, or nil. That
// node's recovery may be waiting for this one, so it is only named if this node has no such copy itself.
func (r *nodeRecovery) withoutSpare(spare *api.Node, m *manifest, volume string) string {
	if spare.Status != api.NodeDown {
		return ""
	}
	const intro = ". That node is down too. If it is gone for good, "
	isConflicting := func(v api.NodeVolume) bool { return v.State == api.CopyConflicting && !v.Empty }
	switch {
	case r.node == nil || !slices.ContainsFunc(r.node.Volumes, isConflicting):
		// By its ID, because it may have the name of the node that is being recovered.
		return intro + "first run '" + api.RecoverCommand(fmt.Sprintf("%.8s", spare.ID)) + "'"
	case m != nil && !m.Dump:
		return intro + "run 'cube volume restore " + m.arguments() + "'"
	}
	return intro + fmt.Sprintf("run 'cube volume release -node %.8s %s'", r.plan.NodeID, volume)
}

// isInstalling reports whether the node was lost just as it put a restore in place, which then waits for the node.
func (r *nodeRecovery) isInstalling(b api.VolumeBinding) bool {
	return slices.ContainsFunc(r.state.VolumeMoves(), func(m *api.VolumeMove) bool {
		return m.Volume.Name == b.Volume && m.Stage == api.MoveSwitched && m.Locks(b.NodeID)
	})
}

func blocked(step api.RecoveryStep, format string, args ...any) api.RecoveryStep {
	step.Block(fmt.Sprintf(format, args...))
	return step
}

// spareCopy returns a node with data of the volume that nobody uses or has given up, or nil.
func (r *nodeRecovery) spareCopy(b api.VolumeBinding) *api.Node {
	for _, c := range r.state.VolumeAt(b.NodeID, b.Volume).Copies {
		n := r.state.Node(c.NodeID)
		if c.State != api.CopyConflicting || n == r.node {
			continue
		}
		if !n.Volume(b.Volume).Empty {
			return n
		}
	}
	return nil
}

// wasEmpty reports whether the volume has never had files or had none when its node last looked, and another node would
// create it again.
func (r *nodeRecovery) wasEmpty(b api.VolumeBinding) bool {
	if b.Label.Kind != api.VolumeOwn {
		return false
	}
	if v := r.state.VolumeAt(b.NodeID, b.Volume); b.State == api.CopyPending || v.Home().Unfilled {
		return true
	}
	if r.node == nil || r.node.Restored {
		return false
	}
	return b.State == api.CopyCurrent && r.node.Volume(b.Volume).Empty
}

// addUnbound adds the rest of the data that would leave with the node.
func (r *nodeRecovery) addUnbound(bound map[string]bool) {
	if r.node == nil {
		return
	}
	for _, l := range r.state.RemovalLosses(r.node) {
		if d := l.Data; !bound[d.Volume] || l.Trashed != "" {
			r.plan.Steps = append(r.plan.Steps,
				api.RecoveryStep{Action: api.RecoverDrop, Volume: d.Volume, Size: d.Size, Trashed: l.Trashed})
		}
	}
}
