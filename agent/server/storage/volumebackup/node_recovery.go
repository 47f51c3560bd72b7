package volumebackup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
	"cube/fsm"
	"cube/fsm/backupstate"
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
}

// PlanNodeRecovery implements api.VolumeBackups.
func (s *Service) PlanNodeRecovery(ctx context.Context, node string) (*api.NodeRecovery, error) {
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, err
	}
	s.dispatcher.AwaitNodes(ctx, func(*api.Node) bool { return true })
	r := &nodeRecovery{Service: s, state: s.replica.Snapshot(), past: map[string][]*manifest{}}
	if err := r.state.CheckNotHeld(); err != nil {
		return nil, err
	}
	if err := r.findNode(node); err != nil {
		return nil, err
	}
	if err := r.checkLost(ctx); err != nil {
		return nil, err
	}
	seen := map[string]bool{}
	for _, b := range r.state.AllVolumeBindings() {
		if b.NodeID == r.plan.NodeID && !seen[b.Volume] {
			seen[b.Volume] = true
			r.plan.Steps = append(r.plan.Steps, r.stepFor(ctx, b))
		}
	}
	r.chooseMoments()
	r.plan.Locked = r.state.LockedBy(r.plan.NodeID)
	r.addUnbound(seen)
	r.chooseNodes(s.dispatcher.Directory(l).Loads(time.Now()))
	for _, b := range r.state.HostBindingsOn(r.plan.NodeID) {
		if !b.Unused && !seen[b.Source] {
			seen[b.Source] = true
			r.plan.Steps = append(r.plan.Steps,
				api.RecoveryStep{Action: api.RecoverEmpty, Volume: b.Source, Job: b.Job, Instance: b.Instance()})
		}
	}
	r.holdReleases()
	// A restore marks the node as down, but a release has to wait for that.
	restores := slices.ContainsFunc(r.plan.Steps, func(s api.RecoveryStep) bool { return s.To != "" })
	seemsUp := r.node != nil && r.node.Status != api.NodeDown
	if seemsUp && !restores {
		return nil, r.notDownYet()
	}
	return &r.plan, s.replica.VerifyLeadership(ctx, l)
}

// holdReleases blocks the releases that would start nothing, because the instance still waits for another volume. If
// the machine returned, their data would have been given up in vain.
func (r *nodeRecovery) holdReleases() {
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

// findNode also finds a removed node that slots still wait for. If several nodes match, it prefers
// those that aren't connected, because a replacement machine may have the lost one's name.
func (r *nodeRecovery) findNode(text string) error {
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
		return api.Errorf(api.CodeNotFound, "no node matches %.80q, and no instance waits for one. It may have been recovered already: see 'cube node status'", text)
	case 1:
		r.node = r.state.Node(found[0])
		r.plan = api.NodeRecovery{NodeID: found[0], NodeName: names[found[0]], Removed: r.node == nil,
			Steps: []api.RecoveryStep{}}
		return nil
	}
	return api.Errorf(api.CodeAmbiguous, "%q matches %d nodes. Use an ID: %s", text, len(found), brief.List(found, 10))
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

// checkStillLost refuses a restore whose plan is out of date. The consent that came with it was for other data.
func checkStillLost(c *fsm.RestoreVolume, node string) error {
	if node == "" {
		return nil
	}
	if c.From != node || !c.Backup.Off {
		return api.Errorf(api.CodeConflict, "volume %[1]s is no longer lost: see 'cube volume status %[1]s'",
			c.Volume.Name)
	}
	return nil
}

func (r *nodeRecovery) stepFor(ctx context.Context, b api.VolumeBinding) api.RecoveryStep {
	d := r.state.VolumeData(b.NodeID, b.Volume)
	step := api.RecoveryStep{Volume: b.Volume, Job: d.Job, Instance: d.Instance, Size: d.Size, Seed: d.Seed,
		Unused: d.Unused}
	name := api.QualifiedName(api.NamespaceOf(d.Job), b.Volume)
	if r.node != nil && r.isInstalling(b) {
		return blocked(step, "a restore to this machine has yet to end. To end it, run 'cube node remove %.8s'", b.NodeID)
	}
	if n := r.spareCopy(b); n != nil {
		step = blocked(step, "node %s has a copy that may be newer than any backup: see 'cube volume status %s'",
			n.Name, name)
		if n.Status == api.NodeDown { // By its ID, because it may have the name of the node that is being recovered.
			step.Problem += fmt.Sprintf(". That node is down too. If it is gone for good, first run '%s'",
				api.RecoverCommand(fmt.Sprintf("%.8s", n.ID)))
		}
		return step
	}
	wanted := slices.ContainsFunc(r.state.VolumeBindingsOn(b.NodeID, b.Volume),
		func(b api.VolumeBinding) bool { return b.Use.BackedUp })
	var m *manifest
	var err error
	if wanted || len(d.Backups) > 0 {
		m, step.Warnings, err = r.latestBackup(ctx, &d)
	}
	switch {
	case err != nil && m != nil:
		return blocked(step, "%v. To use it anyway, run 'cube volume restore %s'. For others, see 'cube volume backup list %s'", err, m.arguments(), name)
	case err != nil:
		return blocked(step, "%v. See 'cube volume backup list %s', and give your choice in place of latest to 'cube volume restore %[2]s latest'", err, name)
	case m != nil && m.Dump:
		return blocked(step, "%v", dumpAdvice(r.state, m, homeOf(r.state, m), false))
	case m != nil:
		step.Action = api.RecoverRestore
		return step
	case api.LastGoodBackup(d.Backups) != nil, wanted && !r.wasEmpty(b):
		// Whoever accepts the loss of this volume expects a restore.
		return blocked(step, "it should have a backup, but no store has one. To go on without its data, run 'cube volume release -node %.8s %s'", b.NodeID, name)
	case d.Seed != "":
		step.Action = api.RecoverSeed
	default:
		step.Action = api.RecoverEmpty
	}
	return step
}

// isInstalling reports whether the node was lost just as it put a restore in place, which then waits for the node.
func (r *nodeRecovery) isInstalling(b api.VolumeBinding) bool {
	return slices.ContainsFunc(r.state.VolumeMoves(), func(m *api.VolumeMove) bool {
		return m.Volume.Name == b.Volume && m.Stage == api.MoveSwitched && m.Locks(b.NodeID)
	})
}

func blocked(step api.RecoveryStep, format string, args ...any) api.RecoveryStep {
	step.Action = api.RecoverBlocked
	step.Problem = fmt.Sprintf(format, args...)
	return step
}

// chooseMoments gives each restore its backup. The volumes that share their pauses get the latest one that all have.
func (r *nodeRecovery) chooseMoments() {
	found, _ := findSources(r.state)
	warned := map[string]bool{} // by the first volume of a set
	for i := range r.plan.Steps {
		step := &r.plan.Steps[i]
		if step.Action != api.RecoverRestore {
			continue
		}
		latest := r.past[step.Volume][0]
		names, backups := r.sharePauses(step, found[fsm.VolumeKey{NodeID: r.plan.NodeID, Volume: step.Volume}])
		if len(names) < 2 || r.restoreOf(step.Volume) != nil {
			r.setBackup(step, latest)
			continue
		}
		m, common := latest, commonMoment(backups)
		switch {
		case common != nil:
			m = common[slices.Index(names, step.Volume)]
		case !warned[names[0]]:
			warned[names[0]] = true
			step.Warnings = append(step.Warnings, wording.NoCommonMoment(step.Job, names))
		}
		if m.ID != latest.ID {
			step.Backup = m.ID
			step.Warnings = append(step.Warnings, wording.PassedOverBackup(step.Job, step.Volume, latest.String()))
		}
		r.setBackup(step, m)
	}
}

// sharePauses returns the volumes that must be of one moment with that of a step, and the backups that each could get.
// For one that has been restored or is being restored, that is only a stand-in for the backup that it has got.
func (r *nodeRecovery) sharePauses(step *api.RecoveryStep, v *source) (names []string, backups [][]*manifest) {
	if v == nil || !v.pauses() || v.empty(r.state) {
		return nil, nil
	}
	for _, b := range r.state.AllVolumeBindings() {
		joins := slices.ContainsFunc(v.together, func(o *source) bool {
			return o.Ref.ID == b.VolumeID && !o.empty(r.state) // It gets no backups, and must not hold the others back.
		})
		related := joins || (b.Instance() == step.Instance && !b.Use.Unused)
		if !related || slices.Contains(names, b.Volume) {
			continue
		}
		if moment := r.chosenMoment(b); moment != "" {
			names, backups = append(names, b.Volume), append(backups, []*manifest{{Moment: moment}})
		} else if (joins || b.VolumeID == v.Ref.ID) && r.restores(b.Volume) {
			names, backups = append(names, b.Volume), append(backups, r.past[b.Volume])
		}
	}
	return names, backups
}

func (r *nodeRecovery) restores(volume string) bool {
	return slices.ContainsFunc(r.plan.Steps, func(s api.RecoveryStep) bool {
		return s.Volume == volume && s.Action == api.RecoverRestore
	})
}

// chosenMoment returns the pause that a volume is being restored to, or has been restored to on another node.
// It returns "" for any other volume.
func (r *nodeRecovery) chosenMoment(b api.VolumeBinding) string {
	if move := r.restoreOf(b.Volume); move != nil {
		return move.Backup.Moment
	}
	if row, _ := r.state.BackedUpVolumeAt(b.NodeID, b.Volume); b.NodeID != r.plan.NodeID {
		return row.RestoredMoment
	}
	return ""
}

// restoreOf returns the restore that has begun for a volume of the lost node, or nil.
func (r *nodeRecovery) restoreOf(volume string) *api.VolumeMove {
	for _, move := range r.state.VolumeMoves() {
		if move.Volume.Name == volume && move.From == r.plan.NodeID && move.Backup != nil && move.Cancelable() {
			return move
		}
	}
	return nil
}

func (r *nodeRecovery) setBackup(step *api.RecoveryStep, m *manifest) {
	step.BackupOf = m.Instance
	step.Size = m.Size
	step.Until = m.Time
	step.Move = r.restoreOf(step.Volume)
	if step.Move != nil { // Somebody may have chosen another backup or moment.
		step.To, step.ToName = step.Move.To, step.Move.ToName
		step.Until = step.Move.Backup.Time
	}
	step.Lost = max(0, r.replica.Time().Sub(step.Until))
	step.Warnings = append(step.Warnings, view.OlderDataWarnings(r.state, m.namespace(), m.Volume, step.Until)...)
}

// latestBackup returns what "latest" means for the data, or nil if it has no backup. A store may have been lost with
// the machine, so one that can't be read only causes a warning if another has a backup.
func (r *nodeRecovery) latestBackup(ctx context.Context,
	d *api.VolumeData) (_ *manifest, warnings []api.Problem, _ error) {
	ctx, stores, end, err := r.begin(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer end()
	f, err := r.find(ctx, stores, api.NamespaceOf(d.Job)+":"+d.Volume, "")
	replacesIt := func(m *manifest) bool {
		return m.Volume == d.Volume && homeOf(r.state, forPresentOwner(r.state, m)).NodeID == d.NodeID
	}
	i := slices.IndexFunc(f.backups, replacesIt)
	if err != nil || i < 0 {
		return nil, nil, cmp.Or(err, f.storeError())
	}
	for _, e := range f.errors {
		warnings = append(warnings, wording.JobWarning(d.Job,
			fmt.Sprintf("%s can't be read, and may have a newer backup: %s", e.To, e.Message), ""))
	}
	f.errors = nil
	f.backups = ofInstance(f.backups, f.backups[i].Instance)
	row, _ := r.state.BackedUpVolumeAt(d.NodeID, d.Volume)
	latest, err := f.selectBackup(ctx, api.VolumeBackupSelector{})
	if err != nil {
		return nil, warnings, err
	}
	switch {
	case !replacesIt(latest) || latest.Lineage != row.Lineage:
		err = fmt.Errorf("the latest backup %s is of another copy of the volume", latest)
	case !latest.isPastOf(row) && !latest.isLaterThan(row, f.backups):
		err = fmt.Errorf("the latest backup %s may have data that a restore has replaced since", latest)
	case latest.Damaged:
		err = fmt.Errorf("the latest backup %s may be damaged", latest)
	}
	r.past[d.Volume] = append([]*manifest{latest}, where(f.backups, func(m *manifest) bool {
		return (m.sameHistory(latest) || m.isPastOf(row)) && !m.Damaged && !m.Foreign && !m.Dump
	})...)
	return latest, warnings, err
}

// isLaterThan reports whether m has the data of a restore that the row has missed, as that of a restored cluster can.
func (m *manifest) isLaterThan(v fsm.BackedUpVolume, all []*manifest) bool {
	if m.Restore == "" || m.Restore == v.Restore {
		return false
	}
	return v.Restore == "" || slices.ContainsFunc(all, func(o *manifest) bool { return o.hasPresentData(v) })
}

// isPastOf reports whether a volume's present data descends from the data of m. After a restore, and until the next
// backup, the latest backup may hold exactly the data that the user wanted to undo.
func (m *manifest) isPastOf(v fsm.BackedUpVolume) bool {
	if m.Volume != v.Volume || m.Lineage != v.Lineage {
		return false
	}
	if m.Restore == v.Restore {
		return true
	}
	if m.ID != v.RestoredFrom {
		return false
	}
	restoredAll := slices.ContainsFunc(v.Stores, func(s backupstate.Store) bool { return !s.LastGood.Before(m.Time) })
	return m.replay == "" || restoredAll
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
