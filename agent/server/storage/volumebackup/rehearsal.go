package volumebackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/fsm/launch"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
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
	output string // what the program or the command printed along with said
	result api.Rehearsal
}

// notPassed is an error that says something about the backup, unlike one of the cluster.
type notPassed struct{ error }

// withOutput is an error together with what a program has printed. That may be a password, so only the caller gets it.
// It is no part of the message, which is stored and logged.
type withOutput struct {
	notPassed
	output string
}

func (e withOutput) Unwrap() error { return e.notPassed }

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

// isPostgreSQL reports whether one of the backups is continuous.
func (r *rehearsal) isPostgreSQL() bool {
	return slices.ContainsFunc(r.backups, (*manifest).isBase)
}

func (r *rehearsal) note(format string, args ...any) {
	r.result.Notes = append(r.result.Notes, fmt.Sprintf(format, args...))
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
	if e, ok := errors.AsType[withOutput](err); ok {
		r.result.Failure = appendOutput(r.result.Failure, e.output)
	}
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

func (r *rehearsal) say(message string) { r.sayWithOutput(message, "") }

func (r *rehearsal) sayWithOutput(message, output string) {
	repeated := message == r.said && output == r.output
	if message == "" || repeated {
		return
	}
	r.said = message
	r.output = output
	message = appendOutput(message, output)
	if r.progress != nil {
		r.progress(api.VolumeBackupProgress{Instance: r.result.Instance, Stage: api.BackupChecking, Message: message})
	}
}
