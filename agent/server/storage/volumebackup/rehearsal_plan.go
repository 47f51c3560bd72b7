package volumebackup

import (
	"context"
	"fmt"
	"slices"

	"cube/api"
	"cube/fsm"
)

// plan finds the task and its backups, and checks the caller's rights to them.
func (r *rehearsal) plan(ctx context.Context, stores []store, name string) error {
	m, err := r.findBackup(ctx, stores, name, r.request.VolumeBackupSelector)
	if err != nil {
		return err
	}
	r.dispatcher.AwaitNodes(ctx, func(*api.Node) bool { return true })
	state := r.replica.Snapshot()
	m = forPresentOwner(state, m)
	j := state.Job(m.Job).ForSlot(m.Slot)
	t := writerOf(j, m.Task, m.Volume)
	if t == nil {
		return api.Errorf(api.CodeNotFound, "job %q no longer has a task with volume %s, so there is no image to start",
			m.Job, m.Volume)
	}
	if err := api.PermissionsFrom(ctx).RequireFor(api.CapExec, j.Name); err != nil {
		return err
	}
	if err := r.addBackup(m); err != nil {
		return err
	}
	if err := r.checkTask(j, t); err != nil {
		return err
	}
	r.parent = j.Name
	r.order.Version, r.order.Task, r.order.Slot = j.Version, t.Name, m.Slot
	r.result.Instance = api.InstanceName(j.Name, t.Name, m.Slot)
	r.order.NodeID, err = r.chooseNode(state)
	if err != nil {
		return err
	}
	r.noteDifferences(t)
	for _, v := range api.VolumeClaims(t.Volumes) {
		if v.Source == m.Volume {
			continue
		}
		if err := r.addVolume(ctx, stores, j, v); err != nil {
			return err
		}
	}
	return nil
}

// findBackup is like findData, except on a cluster that is on hold. Such a cluster may be a drill, while production
// keeps making backups. A rehearsal replaces no data, so "latest" then means the last backup before the restore.
func (r *rehearsal) findBackup(ctx context.Context, stores []store, name string,
	of api.VolumeBackupSelector) (*manifest, error) {
	f, err := r.find(ctx, stores, name, of.Instance)
	if err != nil {
		return nil, err
	}
	past := where(f.backups, func(m *manifest) bool { return !m.Foreign })
	drill := r.replica.Snapshot().Held() && of.Backup == "latest"
	if drill && len(past) > 0 {
		f.backups = past
		f.onlyPast = true
	}
	// "latest" is ambiguous while the store has backups of an earlier volume with this name. But Cube itself only
	// proves the data that is in use.
	if present := where(past, func(m *manifest) bool { return !m.Earlier }); r.order.Scheduled && len(present) > 0 {
		f.backups = present
		if own := where(present, func(m *manifest) bool { return m.Lineage == r.lineage }); len(own) > 0 {
			f.backups = own
		}
	}
	return f.selectBackup(ctx, of)
}

// chooseNode returns the node that the user has named, or "" to leave the choice to the scheduler. Right after a
// restore of the cluster, it picks a connected node itself, because the scheduler still counts the lost nodes as ready.
func (r *rehearsal) chooseNode(state *fsm.Snapshot) (id string, _ error) {
	if r.request.Node != "" {
		n, err := r.dispatcher.FindNode(state, r.request.Node)
		if err != nil {
			return "", err
		}
		return n.ID, nil
	}
	ready := slices.DeleteFunc(state.FindNodes(""), func(n *api.Node) bool { return !n.Ready() || !hasRestic(n) })
	if !slices.ContainsFunc(ready, func(n *api.Node) bool { return n.Restored }) {
		return "", nil
	}
	if i := slices.IndexFunc(ready, r.dispatcher.Reaches); i >= 0 {
		return ready[i].ID, nil
	}
	return "", api.Errorf(api.CodeBusy, "no node with restic has connected since the restore: see 'cube node status'")
}

// writerOf returns the task that writes to a volume, preferably the named one, or nil. j may be nil.
func writerOf(j *api.Job, task, volume string) (found *api.Task) {
	if j == nil {
		return nil
	}
	for _, t := range j.Tasks {
		if !t.Writes(volume) {
			continue
		}
		if found == nil || t.Name == task {
			found = t
		}
	}
	return found
}

func (r *rehearsal) checkTask(j *api.Job, t *api.Task) error {
	switch {
	case api.TraitsOf(t.Driver).Program:
		return api.Errorf(api.CodeNotSupported, "a rehearsal needs a container, which the %s driver does not run",
			t.Driver)
	case j.Type.Completes():
		return api.Errorf(api.CodeNotSupported, "a rehearsal needs a program that keeps running, but %q is a %s job",
			j.Name, j.Type)
	case len(r.request.Command)+len(t.Checks)+len(t.DefaultChecks(j.Type)) == 0 && !r.isPostgreSQL():
		return api.Errorf(api.CodeInvalid, "task %s has no checks: after --, give a command that reads its data",
			t.Name)
	}
	return nil
}

func (r *rehearsal) noteDifferences(t *api.Task) {
	if use := t.HostUse(); use != "" {
		r.note("It ran without %s", use)
	}
	if len(t.Parts) > 0 {
		r.note("It ran without its sidecars and hooks")
	}
	asksProgram := func(c api.Check) bool { return c.Type != api.CheckTCP && c.Type != api.CheckImage }
	if len(r.request.Command) == 0 && !slices.ContainsFunc(t.Checks, asksProgram) && !r.isPostgreSQL() {
		r.note("Its checks may pass before the program has read its data. To be sure, give a command after --")
	}
}

// addVolume adds the latest backup of another of the task's volumes, if the job backs it up.
func (r *rehearsal) addVolume(ctx context.Context, stores []store, j *api.Job, v api.VolumeRequest) error {
	if backsUp(j, v.Source) {
		of := api.VolumeBackupSelector{Backup: "latest"}
		if v.Access == api.AccessSingleWriter {
			of.Instance = r.result.Instance
		}
		m, err := r.findBackup(ctx, stores, j.Namespace()+":"+v.Source, of)
		if err == nil {
			return r.addBackup(m)
		}
		if api.CodeOf(err) != api.CodeNotFound {
			return fmt.Errorf("the task also needs volume %s: %w", v.Source, err)
		}
	}
	if v.Seeded() {
		r.note("Volume %s has no backup, so it started from the project's %s", v.Source, v.Seed.Source)
	} else {
		r.note("Volume %s has no backup, so it started empty", v.Source)
	}
	return nil
}

func (r *rehearsal) addBackup(m *manifest) error {
	if m.Dump {
		return api.Errorf(api.CodeNotSupported, "Cube can't restore a dump by itself, so it can't rehearse that. To read the backup back, run 'cube volume backup verify %s'", m.fullName())
	}
	r.backups = append(r.backups, m)
	r.order.Restored = append(r.order.Restored, m.Volume)
	r.result.Backups = append(r.result.Backups, m.VolumeBackup)
	return nil
}
