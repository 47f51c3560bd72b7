package volumebackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/agent/server/storage/walarchive"
	"cube/api"
	"cube/api/attach"
	"cube/api/brief"
	"cube/api/wording"
	"cube/fsm"
	"cube/fsm/launch"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

const (
	// commandInterval is the pause between two attempts at a rehearsal's command.
	commandInterval = time.Second
	// logGrace is how long the last lines of a program that has exited may take to arrive.
	logGrace = 2 * time.Second
	// maxOutput is how much a rehearsal keeps of the command's and of the program's output.
	maxOutput = 8 << 10
)

// rehearsal runs a task on its backups. Its container is a console to which the leader is attached, so the node stops
// it and deletes its data when the caller, the leader or the agent is gone.
type rehearsal struct {
	*Service
	request  api.RehearsalRequest
	progress func(api.VolumeBackupProgress)
	parent   string
	order    api.RehearsalOrder
	backups  []*manifest // the first is of the volume that the user has named
	lineage  string      // of that volume, if the rehearsal is scheduled

	row    model.AllocationRow
	worker rpc.Worker
	said   string
	result api.Rehearsal
}

// notPassed is an error that says something about the backup, unlike one of the cluster.
type notPassed struct{ error }

// RehearseVolumeBackup implements api.VolumeBackups.
func (s *Service) RehearseVolumeBackup(ctx context.Context, name string, request api.RehearsalRequest,
	progress func(api.VolumeBackupProgress), w api.WriteMeta) (*api.Rehearsal, error) {
	ctx, stores, end, err := s.beginFor(ctx, api.CapExec, name)
	if err != nil {
		return nil, err
	}
	defer end()
	if err := request.Check(); err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	request.Backup = cmp.Or(request.Backup, "latest")
	request.Timeout = cmp.Or(request.Timeout, api.DefaultRehearsalTimeout)
	r := &rehearsal{Service: s, request: request, progress: progress}
	err = r.plan(ctx, stores, name)
	if err == nil {
		err = r.run(ctx, r.userOrigin(w))
	}
	if err != nil {
		return nil, orLeaderChange(ctx, stores, err)
	}
	return &r.result, nil
}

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

// isPostgreSQL reports whether one of the backups is continuous.
func (r *rehearsal) isPostgreSQL() bool {
	return slices.ContainsFunc(r.backups, func(m *manifest) bool { return m.Log != nil })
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

func (r *rehearsal) note(format string, args ...any) {
	r.result.Notes = append(r.result.Notes, fmt.Sprintf(format, args...))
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

func (r *rehearsal) userOrigin(w api.WriteMeta) replica.Origin {
	program := ""
	if len(r.request.Command) > 0 {
		program = r.request.Command[0] // Don't log the arguments, which may hold a password.
	}
	w = auditlog.About(w, r.backups[0].fullName(), auditlog.Fields("backup", r.backups[0].ID[:8], "command", program))
	w.RequestID = "" // A retry needs a new job, because the job of an earlier attempt has ended with that attempt.
	return replica.UserOrigin(w)
}

// run launches the job, and records the result if it says something about the backup.
func (r *rehearsal) run(ctx context.Context, by replica.Origin) error {
	launched, err := r.replica.Apply(&fsm.LaunchJob{Request: launch.Request{Name: r.parent, Rehearsal: &r.order}}, by)
	if err != nil {
		return err
	}
	job := launched.Registered[0].Name
	origin := replica.LoopOrigin("rehearsal")
	if err := r.awaitPlacement(ctx, job); err != nil {
		_, _ = r.replica.Apply(&fsm.StopJob{Name: job}, origin) // Otherwise, it expires.
		return err
	}
	r.result.Outcome = api.RehearsalPassed
	err = r.restoreAndTest(ctx)
	if err != nil {
		_, testFailed := errors.AsType[notPassed](err)
		if !testFailed || ctx.Err() != nil {
			return err
		}
		if err := r.checkCluster(ctx); err != nil {
			return err
		}
		r.result.Outcome = api.RehearsalFailed
		r.result.Failure = err.Error()
		if r.order.Scheduled { // Nobody reads the notes, and they may be the cause.
			r.result.Failure = strings.Join(append([]string{r.result.Failure}, r.result.Notes...), ". ")
		}
	}
	r.result.Time = r.replica.Time()
	record := &fsm.RecordRehearsal{Lineages: map[string]string{}, Result: r.result.RehearsalRecord}
	latest := r.request.Backup == "latest" && r.request.At.IsZero()
	for _, m := range r.backups { // Other data says nothing about what a recovery would get.
		present := func(v fsm.BackedUpVolume) bool { return m.isPastOf(v) && !v.Undecided().StartedOver }
		if latest && slices.ContainsFunc(r.replica.Snapshot().BackedUpVolumes(), present) {
			record.Lineages[m.Volume] = m.Lineage
		} else {
			r.note("The result is not recorded for volume %s, because this was not its present data", m.Volume)
		}
	}
	_, err = r.replica.Apply(record, origin)
	return err
}

// checkCluster tells a backup that doesn't work from a node or a store that has failed under the rehearsal.
func (r *rehearsal) checkCluster(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	n := r.replica.Snapshot().Node(r.row.Node)
	if !r.dispatcher.Reaches(n) || n.Unhealthy() || r.worker.Ping(limited) != nil {
		return api.Errorf(api.CodeConflict, "node %s failed during the rehearsal", r.result.NodeName)
	}
	if !r.order.Scheduled { // A user learns more from the store's own error.
		return nil
	}
	return r.checkStores(ctx, r.backups[0].fullName())
}

func (r *rehearsal) awaitPlacement(ctx context.Context, job string) (err error) {
	for {
		changed := r.replica.Watch(fsm.WatchKey{Table: fsm.TableJobEvaluations, Key: job})
		state := r.replica.Snapshot()
		if rows := slices.Collect(state.JobRows(job)); len(rows) > 0 {
			r.row = rows[0]
			r.result.NodeName = state.NodeName(r.row.Node)
			r.worker, err = r.dispatcher.WorkerOf(r.row.Node)
			return err
		}
		e := state.Open(job)
		switch {
		case e == nil:
			return api.Errorf(api.CodeConflict, "job %s was stopped", job)
		case e.Status != api.EvalPending && len(e.Explanations) > 0:
			explanation := wording.PlainExplanation(&e.Explanations[0])
			why := strings.Join(wording.Explanation(explanation, time.Time{}), " ")
			return api.Errorf(api.CodeConflict, "no node can run the rehearsal: %s", joinLines(why))
		}
		if !signal.Wait(ctx, changed, time.Time{}) {
			return context.Cause(ctx)
		}
	}
}

func joinLines(text string) string { return strings.Join(strings.Fields(text), " ") }

// restoreAndTest keeps the container alive while it gets its backups and is tested.
func (r *rehearsal) restoreAndTest(outer context.Context) error {
	var session sync.WaitGroup
	defer session.Wait()
	ctx, cancel := context.WithCancelCause(outer)
	defer cancel(nil)
	session.Go(func() { cancel(r.keepAlive(ctx)) })

	began := time.Now()
	err := r.restore(ctx)
	r.result.Restoring = time.Since(began)
	r.result.Took = r.result.Restoring
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	finishLog := r.followLog(outer)
	err = r.test(ctx)
	r.result.Took = time.Since(began)
	if err == nil {
		finishLog(0)
		return nil
	}
	r.result.Log = finishLog(logGrace)
	return cmp.Or(context.Cause(ctx), err)
}

// keepAlive stays attached to the container until ctx is done. It returns why the container has ended before that.
func (r *rehearsal) keepAlive(ctx context.Context) error {
	output := brief.Tail{Limit: maxOutput}
	code, err := r.exec(ctx, api.ExecRequest{Command: []string{"rehearsal"}, Fresh: true}, &output)
	if err != nil {
		return api.Errorf(api.CodeConflict, "the rehearsal broke off on node %s: %v", r.result.NodeName, err)
	}
	text := fmt.Sprintf("the program exited with code %d: %s", code, joinLines(output.String()))
	return notPassed{errors.New(strings.TrimSuffix(text, ": "))}
}

func (r *rehearsal) exec(ctx context.Context, request api.ExecRequest, output io.Writer) (int, error) {
	conn, err := r.worker.Exec(ctx, r.row.ID, request)
	if err != nil {
		return -1, err
	}
	return (&attach.Client{Stdout: output, Stderr: output}).Run(ctx, conn)
}

// restore sends the backups as a real restore would, but its moves never enter the state.
func (r *rehearsal) restore(ctx context.Context) error {
	for _, m := range r.backups {
		r.say(fmt.Sprintf("restoring a copy of volume %s to %s from backup %s", m.Volume, r.result.NodeName, m))
		c, err := r.planRestore(r.replica.Snapshot(), m, api.VolumeRestoreRequest{To: r.row.Node})
		if err != nil {
			return err
		}
		move := &api.VolumeMove{ID: r.row.Job, Volume: c.Volume, To: c.To, Backup: &c.Backup}
		change := model.VolumeChange{Step: model.VolumeMake, Name: m.Volume, Request: move.ID, Rehearsal: r.row.ID}
		err = r.SendBackup(ctx, move, r.worker, change)
		if err == nil {
			continue
		}
		if r.order.Scheduled && errors.Is(err, errStoreFailed) {
			return obstacle(api.ObstacleStore)
		}
		if api.CodeOf(err) == api.CodeConflict {
			return notPassed{fmt.Errorf("volume %s could not be restored: %w", m.Volume, err)}
		}
		return fmt.Errorf("node %s: %w", r.result.NodeName, err)
	}
	return nil
}

// poolFor keeps a rehearsal, whose moves have no stage, from holding up a real restore.
func (s *Service) poolFor(move *api.VolumeMove) *share.ByRoot {
	if move.Stage == "" {
		return &s.downloads
	}
	return &s.restores
}

// followLog reads the program's output as it comes, because a console is deleted as soon as it ends.
func (r *rehearsal) followLog(ctx context.Context) (finish func(grace time.Duration) string) {
	ctx, cancel := context.WithCancel(ctx)
	log := brief.Tail{Limit: maxOutput}
	done := make(chan struct{})
	go func() {
		defer close(done)
		stream, err := r.worker.Logs(ctx, r.row.ID, api.LogRequest{Tail: -1, Follow: true})
		if err != nil {
			fmt.Fprintf(&log, "(unavailable: %v)\n", err)
			return
		}
		defer stream.Close()
		_, _ = io.Copy(&log, stream) // It normally ends by being canceled.
	}()
	return func(grace time.Duration) string {
		signal.Wait(ctx, done, time.Now().Add(grace))
		cancel()
		<-done
		return log.String()
	}
}

// test waits for the program to start, and then for it to pass.
func (r *rehearsal) test(ctx context.Context) error {
	r.say("starting the program")
	if !r.await(ctx, func(a *model.AllocationRow) bool { return a.Phase == api.PhaseRunning }) {
		return context.Cause(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, r.request.Timeout)
	defer cancel()
	if err := r.awaitReplay(ctx); err != nil {
		return err
	}
	if len(r.request.Command) > 0 {
		return r.repeatCommand(ctx)
	}
	if r.isPostgreSQL() {
		r.say("reading its tables")
		if err := walarchive.ReadTables(ctx, r.instance(r.row)); err != nil {
			return notPassed{fmt.Errorf("the query failed: %w", err)}
		}
		return nil
	}
	r.say("waiting for its checks")
	if r.await(ctx, func(a *model.AllocationRow) bool { return a.Health == api.HealthHealthy }) {
		return nil
	}
	return r.timedOut()
}

// awaitReplay waits until PostgreSQL has replayed its log. A check of its port passes long before that.
func (r *rehearsal) awaitReplay(ctx context.Context) error {
	if !r.isPostgreSQL() {
		return nil
	}
	r.say("waiting for PostgreSQL to replay its log")
	for walarchive.Ping(ctx, r.instance(r.row)) != nil {
		if !signal.Pause(ctx, commandInterval) {
			return r.timedOut()
		}
	}
	return nil
}

func (r *rehearsal) timedOut() error {
	return notPassed{fmt.Errorf("it did not pass within %s: %s", brief.Duration(r.request.Timeout), r.said)}
}

// await passes on the node's messages until the instance is ready. It reports false if ctx is done first.
func (r *rehearsal) await(ctx context.Context, ready func(*model.AllocationRow) bool) bool {
	for {
		changed := r.replica.Watch(fsm.WatchKey{Table: fsm.TableAllocations, ID: r.row.ID})
		state := r.replica.Snapshot()
		if row, ok := state.Row(r.row.ID); ok && row.Live() {
			if ready(&row) {
				return true
			}
			message, _ := state.AllocationReasons(row.ID)
			r.say(wording.Reason(message))
		}
		if !signal.Wait(ctx, changed, time.Time{}) {
			return false
		}
	}
}

// repeatCommand doesn't stop at a failure, because a database refuses queries while it replays its log.
func (r *rehearsal) repeatCommand(ctx context.Context) error {
	r.say("running the command")
	for pause := time.Duration(0); signal.Pause(ctx, pause); pause = commandInterval {
		output := brief.Tail{Limit: maxOutput}
		code, err := r.exec(ctx, api.ExecRequest{Command: r.request.Command}, &output)
		if ctx.Err() != nil {
			continue // Pause ends the loop.
		}
		cannotRun := code == 126 || code == 127 // See attach.Client.Run.
		switch {
		case err != nil && cannotRun:
			return api.Errorf(api.CodeInvalid, "%v", err)
		case err != nil:
			r.say(err.Error())
		case code == 0:
			r.result.Output, r.result.OutputCut = output.String(), output.Cut()
			return nil
		default:
			r.result.Output, r.result.OutputCut = output.String(), output.Cut()
			text := fmt.Sprintf("the command exited with code %d: %s", code, brief.Text(joinLines(output.String()), 200))
			r.say(strings.TrimSuffix(text, ": "))
		}
	}
	return r.timedOut()
}

func (r *rehearsal) say(message string) {
	if message == "" || message == r.said {
		return
	}
	r.said = message
	if r.progress != nil {
		r.progress(api.VolumeBackupProgress{Instance: r.result.Instance, Stage: api.BackupChecking, Message: message})
	}
}
