package volumebackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"cube/agent/server/storage/walarchive"
	"cube/api"
	"cube/api/attach"
	"cube/api/brief"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

const (
	// commandInterval is the pause between two attempts at a rehearsal's command.
	commandInterval = time.Second
	// logGrace is how long the last lines of a program that has exited may take to arrive.
	logGrace = 2 * time.Second
	// maxOutput is how much a rehearsal keeps of the command's and of the program's output.
	maxOutput = 8 << 10
)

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
	return withOutput{notPassed{fmt.Errorf("the program exited with code %d", code)}, joinLines(output.String())}
}

func appendOutput(text, output string) string {
	if output == "" {
		return text
	}
	return text + ": " + output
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
		c, err := r.planRestore(ctx, r.replica.Snapshot(), m, api.VolumeRestoreRequest{To: r.row.Node})
		if err != nil {
			return err
		}
		move := &api.VolumeMove{ID: r.row.Job, Volume: c.Volume, To: c.To, Backup: &c.Backup}
		change := model.VolumeChange{Step: model.VolumeMake, Name: m.Volume, Request: move.ID, Rehearsal: r.row.ID}
		err = r.sendBackup(ctx, &r.downloads, move, r.worker, change) // A real restore must not wait for it.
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
	err := fmt.Errorf("it did not pass within %s: %s", brief.Duration(r.request.Timeout), r.said)
	return withOutput{notPassed{err}, r.output}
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
			r.sayWithOutput(fmt.Sprintf("the command exited with code %d", code),
				brief.Text(joinLines(output.String()), 200))
		}
	}
	return r.timedOut()
}
