package lifecycle

import (
	"fmt"
	"slices"
	"time"

	"pgregory.net/rapid"

	"cube/agent/server/workloads/periodic"
	"cube/api"
	"cube/fsm"
	launches "cube/fsm/launch"
)

// Two jobs launch others: tick is periodic, and resize is dispatched.

// submitParent registers a random version of a job that launches others.
func (w *world) submitParent(name string, n int) {
	job := &api.Job{Name: name, Type: api.JobBatch, Priority: 40}
	if name == "tick" {
		job.Periodic = &api.Periodic{Crons: []string{rapid.SampledFrom([]string{"*/3 * * * *", "*/10 * * * *",
			"15 * * * *"}).Draw(w.t, "cron")},
			ProhibitOverlap: new(rapid.Bool().Draw(w.t, "prohibit_overlap")),
			OnMissed:        rapid.SampledFrom([]string{api.MissedSkip, api.MissedRun}).Draw(w.t, "on_missed")}
	} else {
		job.Parameterized = &api.Parameterized{Payload: api.PayloadOptional, MetaOptional: []string{"size"}}
	}
	task := api.DefaultTask(name)
	task.Image = fmt.Sprint(rapid.SampledFrom([]string{"good", "good", "crash"}).Draw(w.t, "image"), "-", n)
	task.Resources, task.Count = api.Resources{CPU: 50, Memory: 10}, 1+w.pick("count", 2)
	task.Restart.Mode, task.Restart.Attempts = api.RestartFail, 1
	w.drawClaims(job, task)
	job.Tasks = []*api.Task{task}
	w.register(job)
}

// retire gives periodic jobs a schedule that never fires again during the test.
func (w *world) retire() {
	for job := range w.m.Snapshot().Jobs() {
		if job.Periodic != nil {
			last := *job
			last.Periodic = &api.Periodic{Crons: []string{"0 0 1 1 *"}}
			w.register(&last)
		}
	}
}

// dispatch dispatches a job, possibly with a request ID that was used before, or stops a launched job.
func (w *world) dispatch() {
	s := w.m.Snapshot()
	var parents, children []string
	for job := range s.Jobs() {
		if job.Launches() {
			parents = append(parents, job.Name)
		} else if job.Parent != "" {
			children = append(children, job.Name)
		}
	}
	switch w.pick("dispatch", 4) {
	case 0:
		if len(children) > 0 {
			name := children[w.pick("child", len(children))]
			w.note("alice stops %s", name)
			w.propose("alice", &fsm.StopJob{Name: name}, nil)
		}
	default:
		if len(parents) > 0 {
			order := launches.Request{Name: parents[w.pick("parent", len(parents))],
				Dispatch: &api.DispatchRequest{ID: rapid.SampledFrom([]string{"", "a", "b"}).Draw(w.t, "id")}}
			w.note("alice dispatches %s with request ID %q", order.Name, order.Dispatch.ID)
			w.propose("alice", &fsm.LaunchJob{Request: order}, nil)
		}
	}
}

// launch is the leader's loop that launches periodic jobs.
func (w *world) launch() (did bool) {
	s, l := w.m.Snapshot(), w.leader
	for _, name := range s.Launches().Periodic() {
		entry, _, err := periodic.DueLaunch(s, name, w.at)
		if err != nil {
			w.fatalf("%s: %v", name, err)
		}
		if entry != nil && !l.launching[name] {
			l.launching[name], did = true, true
			w.propose("leader/launch", entry, func(fsm.Result, bool) { delete(l.launching, name) })
		}
	}
	return did
}

// checkLaunch checks a launch. Each scheduled time and each request launches only one job. With prohibit_overlap, the
// previous job must have finished. If nothing was launched, the reason must be recorded.
func (w *world) checkLaunch(before, after *fsm.Snapshot, order *fsm.LaunchJob, r fsm.Result) {
	if r.Err != nil {
		return
	}
	parent, noted := before.Job(order.Name), after.Job(order.Name)
	due := time.Unix(order.Time, 0)
	if order.Dispatch == nil && (!noted.Launched.Time.Equal(due) || !due.After(parent.Launched.Time)) {
		w.fatalf("%s was launched for %s, but the last launch changed from %+v to %+v", parent.Name, due.UTC(),
			parent.Launched, noted.Launched)
	}
	if order.Dispatch == nil && (noted.Launched.Note == "") != (len(r.Registered) == 1) {
		w.fatalf("launch of %s for %s: %+v, but the note is %q", parent.Name, due.UTC(),
			r.Registered, noted.Launched.Note)
	}
	for _, n := range r.Registered {
		if !n.Changed {
			if order.Dispatch == nil || order.Dispatch.ID == "" ||
				before.Job(n.Name).Dispatched.ID != order.Dispatch.ID {
				w.fatalf("%+v returned %s", order, n.Name)
			}
			continue
		}
		if w.launched[n.Name] || parent.Stopped {
			w.fatalf("%s was launched twice, or although %s is stopped (%v)", n.Name, parent.Name, parent.Stopped)
		}
		w.launched[n.Name] = true
		for _, other := range before.Launches().Children(parent.Name) {
			if asked := before.Job(other).Dispatched; order.Dispatch != nil && order.Dispatch.ID != "" &&
				asked != nil &&
				asked.ID == order.Dispatch.ID {
				w.fatalf("%s was launched, although request %q had already launched %s", n.Name, asked.ID, other)
			}
			if parent.Periodic != nil && !parent.Periodic.AllowsOverlap() && !finished(after, other) {
				w.fatalf("%s was launched, although %s has not finished", n.Name, other)
			}
		}
	}
}

// finished reports whether a launched job has ended.
func finished(s *fsm.Snapshot, name string) bool {
	return slices.Contains([]string{api.JobComplete, api.JobFailed, api.JobDead}, s.Summary(name).Status)
}

// checkNoMissedLaunch checks that no launch time was missed.
func (w *world) checkNoMissedLaunch(s *fsm.Snapshot) {
	for job := range s.Jobs() {
		if job.Periodic == nil || job.Stopped {
			continue
		}
		if next, err := job.Periodic.Next(job.Launched.Time); err != nil || !next.After(w.at) {
			w.fatalf("%s was due at %s, but its last launch is %+v (%v)", job.Name,
				next.UTC(), job.Launched, err)
		}
	}
}

// checkLaunchCleanup checks that old launched jobs are deleted, and that the jobs that launched them have no instances
// themselves.
func (w *world) checkLaunchCleanup(s *fsm.Snapshot) {
	for job := range s.Jobs() {
		if !job.Launches() {
			continue
		}
		kept := 0
		for _, name := range s.Launches().Children(job.Name) {
			if finished(s, name) {
				kept++
			}
		}
		if kept > launches.KeptChildren {
			w.fatalf("%s has %d finished jobs", job.Name, kept)
		}
		for row := range s.JobAllRows(job.Name) {
			w.fatalf("%s only launches other jobs, but has an instance: #%d", job.Name, row.ID)
		}
	}
}

// awaitLaunches waits until all launched jobs have ended. Jobs that need a single-writer volume run one at a time, and
// failed jobs are retried.
func (w *world) awaitLaunches() {
	const rounds = 240
	for range rounds {
		s, runs := w.m.Snapshot(), false
		for row := range s.Rows() {
			runs = runs || (row.Live() && s.Job(row.Job).Parent != "")
		}
		if !runs {
			return
		}
		w.runWithoutFaults(1, time.Minute)
	}
}
