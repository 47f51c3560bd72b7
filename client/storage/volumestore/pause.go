package volumestore

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

// joinTimeout is how long the backups of a pause wait for an order that the leader has announced.
const joinTimeout = 2 * time.Minute

// PauseFunc keeps the writers of some volumes still, for at most limit, until resume is called or ctx is done. If it
// can't go on, it calls abort, which must cancel ctx. resume returns an error unless they were still all the time.
type PauseFunc func(ctx context.Context, abort context.CancelCauseFunc, volumes []string,
	limit time.Duration) (resume func() error, err error)

// backupStep is how far a backup has come. No backup of a pause goes on from a step before all have reached it.
type backupStep int

const (
	stepAnnounced backupStep = iota
	stepBegun
	stepUploaded
	stepCaughtUp
	stepReady
	stepCopied
)

// Pauses lets the backups of several volumes copy their last changes in one pause, so that the copies are of one
// moment. A backup that fails leaves, and the others go on. The zero value is ready for concurrent use.
type Pauses struct {
	mu      sync.Mutex // also guards the pauses
	joint   map[string]*jointPause
	running sync.WaitGroup
}

// jointPause is the state that the backups of one rpc.JointBackup share.
type jointPause struct {
	members map[string]*Pause // by volume
	changed signal.Broadcast
	ctx     context.Context // ends with the last member, or when the writers can't be paused
	abort   context.CancelCauseFunc

	moment string
	// paused and resumed are closed by run. If it fails, it aborts instead.
	paused, resumed chan struct{}
}

// Pause is one backup's part in a pause.
type Pause struct {
	all      *Pauses
	joint    *jointPause
	ctx      context.Context
	step     backupStep
	progress func(api.VolumeBackupProgress)
}

// Join enters a backup into its pause. It leaves when ctx is done, so the caller must cancel ctx afterward. abort
// must cancel ctx too.
func (all *Pauses) Join(ctx context.Context, abort context.CancelCauseFunc, o rpc.BackupOrder, pause PauseFunc,
	progress func(api.VolumeBackupProgress)) *Pause {
	all.mu.Lock()
	defer all.mu.Unlock()
	id, j := o.Together.ID, all.joint[o.Together.ID]
	if j == nil || j.members[o.Volume] == nil { // It is the first, or the others have gone on without it.
		j = all.newJoint(o, pause)
		if id == "" || all.joint[id] != nil {
			id = j.moment
		}
		all.joint[id] = j
	}
	p := &Pause{all: all, joint: j, ctx: ctx, step: stepBegun, progress: progress}
	j.members[o.Volume] = p
	stop := context.AfterFunc(j.ctx, func() { abort(context.Cause(j.ctx)) })
	context.AfterFunc(ctx, func() {
		stop()
		all.drop(j, func(member *Pause) bool { return member == p })
	})
	return p
}

func (all *Pauses) newJoint(o rpc.BackupOrder, pause PauseFunc) *jointPause {
	if all.joint == nil {
		all.joint = map[string]*jointPause{}
	}
	j := &jointPause{members: map[string]*Pause{}, moment: rand.Text(), paused: make(chan struct{}),
		resumed: make(chan struct{})}
	j.ctx, j.abort = context.WithCancelCause(context.Background())
	for _, volume := range o.Together.Volumes {
		j.members[volume] = &Pause{step: stepAnnounced}
	}
	all.running.Go(func() {
		if err := all.run(j, pause, o.Policy.MaxPause); err != nil {
			j.abort(err)
		}
	})
	return j
}

// run pauses the writers once all backups are ready, and resumes them once all have copied their changes.
func (all *Pauses) run(j *jointPause, pause PauseFunc, limit time.Duration) error {
	late := time.AfterFunc(joinTimeout, func() { all.drop(j, func(p *Pause) bool { return p.step == stepAnnounced }) })
	defer late.Stop()
	volumes, err := all.await(j.ctx, j, stepReady)
	if err != nil {
		return err
	}
	resume, err := pause(j.ctx, j.abort, volumes, limit)
	if err != nil {
		return err
	}
	close(j.paused)
	_, _ = all.await(j.ctx, j, stepCopied) // resume has the same error.
	if err := resume(); err != nil {
		return err
	}
	close(j.resumed)
	return nil
}

// await returns the volumes of a pause once all of their backups have reached a step.
func (all *Pauses) await(ctx context.Context, j *jointPause, step backupStep) (volumes []string, _ error) {
	behind := func(p *Pause) bool { return p.step < step }
	for {
		changed := j.changed.Wait()
		all.mu.Lock()
		volumes = slices.Sorted(maps.Keys(j.members))
		reached := !slices.ContainsFunc(slices.Collect(maps.Values(j.members)), behind)
		all.mu.Unlock()
		if reached || !signal.Wait(ctx, changed, time.Time{}) {
			return volumes, context.Cause(ctx)
		}
	}
}

// Close ends the pauses, which may still be waiting for orders, and returns when they have.
func (all *Pauses) Close() {
	all.mu.Lock()
	for _, j := range all.joint {
		j.abort(errors.New("the agent is stopping"))
	}
	all.mu.Unlock()
	all.running.Wait()
}

// drop takes members out of a pause, and ends it with the last one.
func (all *Pauses) drop(j *jointPause, leaves func(*Pause) bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(j.members, func(_ string, p *Pause) bool { return leaves(p) })
	j.changed.Notify()
	if len(j.members) == 0 {
		j.abort(errors.New("the backup has ended"))
		maps.DeleteFunc(all.joint, func(_ string, other *jointPause) bool { return other == j })
	}
}

// Progress reports the backup's progress. So do the backups that wait for it, or the leader would give them up.
func (p *Pause) Progress(step api.VolumeBackupProgress) {
	p.all.mu.Lock()
	reporting := slices.DeleteFunc(slices.Collect(maps.Values(p.joint.members)), func(member *Pause) bool {
		return member != p && member.step <= p.step
	})
	p.all.mu.Unlock()
	for _, member := range reporting {
		member.progress(step)
	}
}

// reach returns when all backups of the pause have reached a step.
func (p *Pause) reach(step backupStep) error {
	p.all.mu.Lock()
	p.step = step
	p.all.mu.Unlock()
	p.joint.changed.Notify()
	_, err := p.all.await(p.ctx, p.joint, step)
	return err
}

// begin returns once the writers are paused. The moment is the same for all backups of the pause.
func (p *Pause) begin() (moment string, _ error) {
	if err := p.reach(stepReady); err != nil {
		return "", err
	}
	signal.Wait(p.ctx, p.joint.paused, time.Time{})
	return p.joint.moment, context.Cause(p.ctx)
}

// end returns once the writers run again, with an error unless they were paused all the time.
func (p *Pause) end() error {
	if err := p.reach(stepCopied); err != nil {
		return err
	}
	signal.Wait(p.ctx, p.joint.resumed, time.Time{})
	return context.Cause(p.ctx)
}
