package volumebackup

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/agent/server/security/access"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// RestoreVolume implements api.VolumeBackups. It only starts the move, which package volumes carries out.
func (s *Service) RestoreVolume(ctx context.Context, name string, r api.VolumeRestoreRequest,
	w api.WriteMeta) (*api.VolumeMove, error) {
	ctx, stores, end, err := s.beginFor(ctx, api.CapExec, name)
	if err != nil {
		return nil, err
	}
	defer end()
	r.Backup = cmp.Or(r.Backup, "latest")
	m, err := s.findForRestore(ctx, stores, name, r)
	if err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	s.dispatcher.AwaitNodes(ctx, func(*api.Node) bool { return true })
	state := s.replica.Snapshot()
	m = forPresentOwner(state, m)
	if move := latestRestore(state, m); move != nil && move.Cancelable() {
		sameRequest := move.Backup.NoUndo == r.NoUndo && (api.VolumeLocation{Node: r.To}).Matches(move.To, move.ToName)
		if sameRequest {
			return view.FilterMove(api.PermissionsFrom(ctx), move), nil
		}
	}
	c, err := s.planRestore(ctx, state, m, r)
	if err != nil {
		return nil, err
	}
	warnings, err := s.checkRestore(ctx, state, m, c, r)
	if err != nil {
		return nil, err
	}
	w = auditlog.About(w, m.fullName(),
		auditlog.Fields("backup", m.ID[:8], "to", state.NodeName(c.To), "no-undo", r.NoUndo))
	c.Backup.Replace = w.Consent.CoversVolume(m.Volume) && r.LostNode == ""
	if old := state.Node(c.To).Volume(m.Volume); r.LostNode != "" && old != nil {
		c.Backup.Replace = old.State == api.CopyReplaced
	}
	if _, err := s.replica.Apply(c, replica.UserOrigin(w)); err != nil {
		return nil, wording.WithWarnings(err, warnings)
	}
	if move := latestRestore(s.replica.Snapshot(), m); move != nil {
		move.Warnings = warnings
		return view.FilterMove(api.PermissionsFrom(ctx), move), nil
	}
	return nil, api.Errorf(api.CodeConflict, "the request ID was already used for another request")
}

// checkRestore refuses a restore that the caller may not start or can't mean. It returns what the caller should know.
func (s *Service) checkRestore(ctx context.Context, state *fsm.Snapshot, m *manifest, c *fsm.RestoreVolume,
	r api.VolumeRestoreRequest) ([]api.Problem, error) {
	p := api.PermissionsFrom(ctx)
	if err := authorizeRestore(p, state, c); err != nil {
		return nil, err
	}
	if err := checkStillLost(c, r.LostNode); err != nil {
		return nil, err
	}
	if r.Backup == "latest" && !c.Backup.Off {
		if err := checkChangesData(state, m, c.From); err != nil {
			return nil, err
		}
	}
	relocation, err := s.Volumes.CheckRestore(ctx, state, c)
	if err == nil && r.Backup == "latest" && r.At.IsZero() && r.LostNode == "" {
		err = checkNoneLeftLost(state, m, c, relocation)
	}
	warnings := view.RestoreWarnings(p, state, c, relocation, m.Time)
	if !c.Backup.Off {
		warnings = append(warnings, otherMoments(p, state, m, c.From)...)
	}
	return warnings, err
}

// checkNoneLeftLost refuses to restore only one of the volumes that a lost machine has of an instance. That would start
// nothing, and the latest backups of each need not fit together. Whoever names a backup has chosen to go one by one.
func checkNoneLeftLost(state *fsm.Snapshot, m *manifest, c *fsm.RestoreVolume, r fsm.Relocation) error {
	for _, lost := range r.Lost {
		if !c.Backup.Off || lost.Home().NodeID != c.From {
			continue
		}
		node := cmp.Or(state.LostNode(c.From), state.NodeName(c.From))
		return api.Errorf(api.CodeConflict, "its instances also need volume %s, which is on the same machine. To bring back all of its volumes, run '%s'. To restore them one by one, name a backup, as in 'cube volume restore %s'", lost.Name, api.RecoverCommand(node), m.arguments())
	}
	return nil
}

// arguments returns the arguments of 'cube volume restore' that select exactly this data.
func (m *manifest) arguments() string {
	text := fmt.Sprintf("%s %.8s", m.fullName(), m.ID)
	if m.replay != "" {
		return "-at " + formatMoment(m.Time) + " " + text
	}
	return text
}

// findForRestore is findData with the rules of NotBefore.
func (s *Service) findForRestore(ctx context.Context, stores []store, name string,
	r api.VolumeRestoreRequest) (*manifest, error) {
	f, err := s.find(ctx, stores, name, r.Instance)
	if err != nil {
		return nil, err
	}
	if !r.NotBefore.IsZero() && len(f.backups) > 0 {
		f.errors = nil
	}
	// Anyone who can restore a backup can run a job that reads it.
	m, err := f.selectBackup(ctx, r.VolumeBackupSelector)
	if err == nil && m.Time.Before(r.NotBefore) {
		return nil, api.Errorf(api.CodeConflict, "backup %s is older than planned, so more would be lost: check the stores, and run the command again", m)
	}
	return m, err
}

// forPresentOwner returns the manifest with the job that has got the volume since the backup, if one has.
func forPresentOwner(state *fsm.Snapshot, m *manifest) *manifest {
	present := *m
	present.Source.Label.Owner = m.Job
	present.Source.Label = state.OwnLabel(m.Volume, present.Source.Label)
	present.Job = cmp.Or(homeOf(state, m).Job, present.Source.Label.Owner)
	return &present
}

// checkChangesData refuses the last backup of a stopped job while the node still has the files that it was made from.
// Whoever stops a job and then restores it wants the data from before some accident.
func checkChangesData(state *fsm.Snapshot, m *manifest, node string) error {
	if !m.AfterStop || m.whileRunning == nil {
		return nil
	}
	n := state.Node(node)
	if n == nil || state.NodeVolumes(node)[m.Volume].Writers > 0 {
		return nil
	}
	row, _ := state.BackedUpVolumeAt(node, m.Volume)
	otherData := row.Lineage != m.Lineage || row.Restore != m.Restore || row.Undecided().Any()
	v := n.Volume(m.Volume)
	noData := v == nil || v.Empty || v.Emptied
	if noData || otherData {
		return nil
	}
	if m.whileRunning.isBase() {
		return api.Errorf(api.CodeAmbiguous, "the latest backup has the data that job %q left when it stopped: instead of latest, give -at with a moment before the accident, or the ID %.8s for that data", m.Job, m.ID)
	}
	return api.Errorf(api.CodeAmbiguous, "the latest backup has the data that job %q left when it stopped, so give an ID instead of latest: %s is from before the stop, and %s from after it", m.Job, m.whileRunning, m)
}

func latestRestore(state *fsm.Snapshot, m *manifest) *api.VolumeMove {
	for _, move := range slices.Backward(state.VolumeMoves()) {
		if !move.IsRestore() || move.Backup.ID != m.ID {
			continue
		}
		sameMoment := m.replay != api.ReplayToTime || move.Backup.Time.Equal(m.Time)
		if move.Backup.Replay != m.replay || !sameMoment {
			continue
		}
		return new(*move)
	}
	return nil
}

func (s *Service) planRestore(ctx context.Context, state *fsm.Snapshot, m *manifest,
	r api.VolumeRestoreRequest) (*fsm.RestoreVolume, error) {
	home := homeOf(state, m)
	if m.Dump {
		n := state.Node(home.NodeID)
		homeWorks := s.dispatcher.Reaches(n) && n.Volume(m.Volume) != nil && home.Allows(n)
		return nil, dumpAdvice(state, m, home, homeWorks)
	}
	to, err := s.destination(ctx, state, r.To, home, m)
	if err != nil {
		return nil, err
	}
	c := &fsm.RestoreVolume{Volume: m.Source, From: home.NodeID, To: to.ID, Backup: api.VolumeRestore{ID: m.ID,
		Time: m.Time, Lineage: m.Lineage, Job: m.Job, AfterStop: m.AfterStop, NoUndo: r.NoUndo, Replay: m.replay,
		Moment: m.Moment, Failover: r.Failover}}
	c.Volume.Made = &api.VolumeOrigin{}
	switch {
	case !s.dispatcher.Reaches(to):
		return nil, api.Errorf(api.CodeConflict, "node %s is not ready: use -to to select another node", to.Name)
	case !hasRestic(to):
		return nil, api.Errorf(api.CodeInvalid, "node %s has no restic: %s", to.Name, installRestic)
	}
	isFenced := state.Lease(c.From, m.Volume).State == fsm.LeaseExpired && c.From != c.To
	c.Backup.Off = c.From != "" && (isFenced || !s.dispatcher.Reaches(state.Node(c.From)))
	return c, nil
}

// homeOf returns where the volume is whose place the backup would take. Job is empty if no slot is bound to that
// volume, and NodeID is empty too if there is no such volume.
func homeOf(state *fsm.Snapshot, m *manifest) (home api.VolumeBinding) {
	if m.Source.Label.Kind == api.VolumeOwn {
		for b := range state.VolumeBindings(state.OwnLabel(m.Volume, m.Source.Label).Owner, m.Volume) {
			b.Task = cmp.Or(b.Task, m.Task)
			return b
		}
		return home
	}
	for _, v := range state.BackedUpVolumes() {
		if v.Volume == m.Volume && v.Lineage == m.Lineage {
			home = api.VolumeBinding{NodeID: v.NodeID, Volume: v.Volume, Copy: v.Copy}
			for _, b := range state.VolumeBindingsOn(v.NodeID, v.Volume) {
				if !b.Borrowed && api.NamespaceOf(b.Job) == m.namespace() {
					return b
				}
			}
		}
	}
	for b := range state.VolumeBindings(m.Job, m.Volume) {
		if b.Slot == m.Slot && home.Task != m.Task {
			home = b
		}
	}
	return home
}

func (s *Service) destination(ctx context.Context, state *fsm.Snapshot, name string, home api.VolumeBinding,
	m *manifest) (*api.Node, error) {
	if name != "" {
		return s.dispatcher.FindNode(state, name)
	}
	if n := state.Node(home.NodeID); s.dispatcher.Reaches(n) {
		return n, nil
	}
	if n := s.newHome(ctx, state, home, m); n != nil {
		return n, nil
	}
	ready := slices.DeleteFunc(state.FindNodes(""), func(n *api.Node) bool {
		return !n.Ready() || !s.dispatcher.Reaches(n)
	})
	switch len(ready) {
	case 0: // After a cluster restore, the nodes take a moment to register again, so callers should retry.
		return nil, api.Errorf(api.CodeBusy, "no node is ready to take the volume: see 'cube node status'")
	case 1:
		return ready[0], nil
	}
	return nil, api.Errorf(api.CodeInvalid, "%d nodes are ready: select one, for example with -to %s", len(ready),
		ready[0].Name)
}

// authorizeRestore checks that the caller may change the volumes on both nodes, and the jobs that have data in them.
func authorizeRestore(p *api.Permissions, state *fsm.Snapshot, c *fsm.RestoreVolume) error {
	name := c.Volume.Name
	for _, id := range []string{c.From, c.To} {
		n := state.Node(id)
		foreign := n != nil && n.Volume(name) != nil && n.Volume(name).IsConfigured()
		for _, b := range state.VolumeBindingsOn(id, name) {
			foreign = foreign || api.NamespaceOf(b.Job) != api.NamespaceOf(c.Backup.Job)
		}
		denied := p.Require(api.CapNode, api.AllNamespaces)
		if foreign && denied != nil {
			return fmt.Errorf("volume %s is a host volume or is used by another namespace: %w", name, denied)
		}
	}
	if err := p.RequireFor(api.CapRun, c.Backup.Job); err != nil {
		return err
	}
	return access.CheckFilesIn(p, state, api.NamespaceOf(c.Backup.Job), name)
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
