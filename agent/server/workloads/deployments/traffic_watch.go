package deployments

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/fsm"
	"cube/fsm/deployment"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/scheduler/rollout"
)

const (
	// The edges are asked every busyInterval while the new version gets requests.
	busyInterval  = time.Second
	quietInterval = 5 * time.Second
	// confirmTime is how long a version must stay worse. A fault that hits both versions shows in the meantime.
	confirmTime = 3 * time.Second
	// A rollout that is otherwise complete waits up to requestWait for enough requests, and up to suspectWait if too
	// many of them have failed.
	requestWait = 10 * time.Second
	suspectWait = time.Minute
	// A task's last old instance waits up to trialWait for the first requests to a new one, and up to suspectWait if
	// they fail. A new instance gets few requests during its slow start.
	trialWait = model.SlowStart
	// reconnectTime is how long a program may need to notice that another task of its job is back.
	reconnectTime = 3 * time.Second
	// minBaseline is the number of samples below which those of earlier versions are added.
	minBaseline = 50
)

// SampleReader asks all edges for their samples of a service. complete is false if one of them did not answer.
type SampleReader func(ctx context.Context, s *fsm.Snapshot, service string) (_ []model.RequestSample, complete bool)

// watchedTasks returns the tasks whose requests can fail the deployment. It returns none for an automatic revert, a
// restart or a repair, because failing requests must not block those.
func watchedTasks(s *fsm.Snapshot, d *model.Deployment) (tasks []*api.Task) {
	job := s.Job(d.Job)
	if d.Status != api.DeploymentRunning || d.Before == 0 {
		return nil
	}
	if d.Automatic || d.Repair || job.IsRestart() {
		return nil
	}
	for _, t := range job.Tasks {
		if len(t.Routes) > 0 && t.Count > 0 && !t.Update.IgnoreErrors {
			tasks = append(tasks, t)
		}
	}
	return tasks
}

// isOnTrial reports whether a deployment gives a task anything that has yet to prove itself. Otherwise, its errors are
// not the fault of the deployment, which may be meant to end them.
func isOnTrial(s *fsm.Snapshot, d *model.Deployment, t *api.Task) bool {
	isSameIn := func(j *api.Job) bool { return j != nil && api.RunsAlike(j.Task(t.Name), t) }
	if isSameIn(s.StableVersion(d.Job)) {
		return false
	}
	if target, _, reverts := reason.Reverted.Parse(s.Job(d.Job).Origin); reverts {
		if j := s.JobVersion(d.Job, target); j != nil && j.Stable && isSameIn(j) {
			return false
		}
	}
	for row := range s.JobRows(d.Job) {
		replaced := max(row.CreatedAt, row.ReloadedAt) >= d.CreatedAt.UnixNano()
		if row.Task == t.Name && row.Wanted() && (replaced || row.Version != d.Version) {
			return true
		}
	}
	return false
}

// acceptsVersion reports whether the step declares the new version good.
func acceptsVersion(m *deployment.Step) bool {
	if m == nil {
		return false
	}
	return m.To == model.StepSucceed || m.To == model.StepPromote
}

// trafficWatches runs a trafficWatch for each deployment that needs one. Only the loop's goroutine may use it.
type trafficWatches struct {
	ctx     context.Context
	running sync.WaitGroup
	byID    map[api.ID]*trafficWatch
}

// update starts and stops watches. There are none unless the loop runs.
func (all *trafficWatches) update(l *Loop, s *fsm.Snapshot) {
	needed := map[api.ID]*trafficWatch{}
	s.Deployments().Active(func(d *model.Deployment) bool {
		if all.ctx == nil || len(watchedTasks(s, d)) == 0 {
			return true
		}
		w := all.byID[d.ID]
		if w == nil {
			ctx, stop := context.WithCancel(all.ctx)
			w = &trafficWatch{loop: l, id: d.ID, stop: stop, servesSince: map[string]time.Time{}}
			if len(d.Tasks) > 1 {
				w.countFrom = l.Now() // A previous leader may have seen one of the tasks down.
			}
			all.running.Go(func() { w.run(ctx) })
		}
		needed[d.ID] = w
		return true
	})
	for id, w := range all.byID {
		if needed[id] == nil {
			w.stop()
		}
	}
	all.byID = needed
}

// trafficWatch fails a deployment whose version fails clearly more requests than the old one. It also takes the steps
// that accept the version, so that they rest on fresh samples. The edges keep the samples, so a new leader has them
// too.
type trafficWatch struct {
	loop  *Loop
	id    api.ID
	stop  func()
	ready signal.Broadcast // the loop would accept the version

	// These fields belong to run.
	countFrom   time.Time // earlier requests to the new version don't count
	readySince  time.Time
	worseSince  time.Time
	servesSince map[string]time.Time // by task: when a new instance was first seen to be healthy
}

// findings sums up the comparisons of a job's tasks.
type findings struct {
	worse    api.Reason
	unproven api.Reason               // see unprovenReason
	wait     time.Duration            // how long it is worth waiting for more requests
	active   bool                     // there is traffic to judge
	trials   map[string]time.Duration // by task: how long it is worth keeping an old instance
}

func (w *trafficWatch) run(ctx context.Context) {
	for {
		ready, pause := w.ready.Wait(), quietInterval
		if w.check(ctx) {
			pause = busyInterval
		}
		if !w.readySince.IsZero() {
			ready, pause = nil, busyInterval
		}
		if !signal.Wait(ctx, ready, time.Now().Add(pause)) {
			return
		}
	}
}

// check takes the step that is due, if any. It returns findings.active.
func (w *trafficWatch) check(ctx context.Context) (active bool) {
	s := w.loop.Machine.Snapshot()
	d := s.Deployments().Get(w.id)
	if d == nil {
		return false
	}
	f := w.compare(ctx, s, d)
	s, now := w.loop.Machine.Snapshot(), w.loop.Now() // The edges may have been slow.
	d = s.Deployments().Get(w.id)
	running := d != nil && d.Status == api.DeploymentRunning
	if !running || ctx.Err() != nil {
		return false
	}
	_, m := evaluateDeployment(s, d, now)
	w.readySince = trueSince(acceptsVersion(m), w.readySince, now)
	w.worseSince = trueSince(f.worse != "", w.worseSince, now)
	switch {
	case f.worse != "" && now.Sub(w.worseSince) >= confirmTime:
		v := Assess(s, d, now)
		m = &deployment.Step{ID: d.ID, Seen: d.ModifyIndex, To: model.StepFail, Reason: f.worse, Healthy: v.Healthy,
			Tasks: v.Tasks}
	case !acceptsVersion(m):
		return w.updateTrials(s, d, f, now) || f.active
	case f.worse != "" || now.Sub(w.readySince) < f.wait:
		return f.active
	case m.To == model.StepSucceed:
		m.Reason = cmp.Or(f.unproven, m.Reason)
	}
	w.loop.log(d, m)
	w.apply(d, *m)
	w.readySince = time.Time{}
	return true
}

// updateTrials stores which tasks keep an old instance, and reports whether any does. A site without steady traffic
// keeps none, so its rollout isn't delayed.
func (w *trafficWatch) updateTrials(s *fsm.Snapshot, d *model.Deployment, f findings, now time.Time) bool {
	if len(f.trials)+len(d.OnTrial) == 0 {
		return false
	}
	var onTrial []string
	for _, t := range Assess(s, d, now).Tasks {
		if t.Healthy > 0 && w.servesSince[t.Task].IsZero() {
			w.servesSince[t.Task] = now
		}
		if wait := f.trials[t.Task]; wait > 0 && (t.Healthy == 0 || now.Sub(w.servesSince[t.Task]) < wait) {
			onTrial = append(onTrial, t.Task)
		}
	}
	if !slices.Equal(onTrial, d.OnTrial) {
		w.apply(d, deployment.Step{ID: d.ID, Seen: d.ModifyIndex, To: model.StepTrial, OnTrial: onTrial})
	}
	return len(onTrial)+len(d.OnTrial) > 0
}

func (w *trafficWatch) apply(d *model.Deployment, m deployment.Step) {
	if err := w.loop.Apply(&fsm.AdvanceDeployments{Moves: []deployment.Step{m}}); err != nil {
		w.loop.Logger.Warn("failed to update a deployment, retrying", "job", d.Job, "error", err)
	}
}

// trueSince returns the time since which a condition has held, or zero.
func trueSince(holds bool, before, now time.Time) time.Time {
	if !holds {
		return time.Time{}
	}
	return api.Earliest(before, now)
}

func (w *trafficWatch) compare(ctx context.Context, s *fsm.Snapshot, d *model.Deployment) (f findings) {
	tasks := slices.DeleteFunc(watchedTasks(s, d), func(t *api.Task) bool { return !isOnTrial(s, d, t) })
	f.trials = map[string]time.Duration{}
	if len(tasks) > 0 && len(d.Tasks) > 1 && anyServiceDown(s, s.Job(d.Job)) {
		// While the rollout restarts the database, errors are not the fault of the web app.
		w.countFrom = w.loop.Now().Add(reconnectTime)
		f.active = true
	}
	for _, t := range tasks {
		samples, complete := w.loop.ReadSamples(ctx, s, api.ServiceName(d.Job, t.Name))
		now := w.loop.Now()
		deploymentAge := now.Sub(d.CreatedAt)
		maxAge := min(now.Sub(d.Since), now.Sub(w.countFrom))
		old, next := split(s, d, samples, deploymentAge, maxAge)
		c := rollout.Compare(old, next)
		busy := rollout.Busy(old, deploymentAge)
		// Errors that have stopped don't count, however many there were. The program may have been warming up.
		if c.Worse() && stillFails(next) {
			f.worse = c.Reason(t.Name)
		}
		f.unproven = cmp.Or(f.unproven, unprovenReason(s, d, t.Name, samples, next))
		switch {
		case c.Suspect() && stillFails(next):
			f.wait = suspectWait
			f.trials[t.Name] = min(suspectWait, t.Update.ProgressDeadline/2)
		case busy && !c.Tried() && c.Failed > 0:
			f.wait = max(f.wait, requestWait)
			f.trials[t.Name] = min(suspectWait, t.Update.ProgressDeadline/2)
		case busy && !c.Tried():
			f.wait = max(f.wait, requestWait)
			f.trials[t.Name] = min(trialWait, t.Update.ProgressDeadline/2)
		case !complete, busy && !c.Enough():
			f.wait = max(f.wait, requestWait)
		}
		recentRequests := len(samples) > 0 && samples[0].Age < quietInterval
		if !complete || f.worse != "" || recentRequests {
			f.active = true
		}
	}
	return f
}

// unprovenReason returns a reason if the new version replaces an unstable one, and still fails more requests than the
// last stable version. The deployment may then succeed, but a revert must still lead to that stable version.
func unprovenReason(s *fsm.Snapshot, d *model.Deployment, task string, all, next []model.RequestSample) api.Reason {
	stable, before := s.RevertTarget(d.Job, ""), s.JobVersion(d.Job, d.Before)
	if stable == nil || before == nil || before.Stable {
		return ""
	}
	good := slices.DeleteFunc(slices.Clone(all),
		func(x model.RequestSample) bool { return x.Version != stable.Version })
	if !rollout.Compare(good, next).Suspect() || !stillFails(next) {
		return ""
	}
	return reason.StillFailing.New(task, stable.Version)
}

// stillFails reports whether a request has failed in the last seconds, or among the last few.
func stillFails(newestFirst []model.RequestSample) bool {
	const few = 15
	i := slices.IndexFunc(newestFirst, func(s model.RequestSample) bool { return s.Failed })
	if i < 0 {
		return false
	}
	return i < few || newestFirst[i].Age < confirmTime/2
}

// anyServiceDown reports whether a task that others can call has no healthy instance.
func anyServiceDown(s *fsm.Snapshot, job *api.Job) bool {
	up := map[string]bool{}
	for row := range s.JobRows(job.Name) {
		if row.Wanted() && row.Health == api.HealthHealthy {
			up[row.Task] = true
		}
	}
	return slices.ContainsFunc(job.Tasks, func(t *api.Task) bool {
		return len(t.Ports) > 0 && t.Count > 0 && !up[t.Name]
	})
}

// split sorts the samples, newest first, and divides them. The old samples are from the versions that were running when
// the deployment began. If there are too few, it adds samples of earlier versions. Samples of the new
// version only count up to maxAge.
func split(s *fsm.Snapshot, d *model.Deployment, samples []model.RequestSample,
	deploymentAge, maxAge time.Duration) (old, next []model.RequestSample) {
	slices.SortFunc(samples, func(a, b model.RequestSample) int { return cmp.Compare(a.Age, b.Age) })
	found, rejected := map[uint64]bool{d.Before: true}, map[uint64]bool{}
	for _, earlier := range s.Deployments().OfJob(d.Job) {
		rejected[earlier.Version] = earlier.Status == api.DeploymentFailed || earlier.Status == api.DeploymentReverted
	}
	for _, x := range samples {
		if x.Age < deploymentAge && !rejected[x.Version] {
			found[x.Version] = true
		}
		fillsBaseline := len(old) < minBaseline && !rejected[x.Version]
		switch {
		case x.Version == d.Version && x.Age <= maxAge:
			next = append(next, x)
		case x.Version < d.Version && (found[x.Version] || fillsBaseline):
			old = append(old, x)
		}
	}
	return old, next
}
