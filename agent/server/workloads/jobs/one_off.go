package jobs

import (
	"context"
	"slices"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/fsm/launch"
)

// OpenConsole implements api.Dispatches.
func (s *Service) OpenConsole(ctx context.Context, name string, r api.ConsoleRequest,
	w api.WriteMeta) (*api.Registered, error) {
	if j := s.replica.Snapshot().Job(name); j != nil {
		t, err := j.CheckConsole(&r)
		if err != nil {
			return nil, err
		}
		// Exec checks this again. By then, the console may already have stopped an instance.
		if check := s.access.NewHostCheck(ctx); !check.Exempt(name) {
			if err := check.Tasks(j, t); err != nil {
				return nil, err
			}
		}
	}
	return s.replica.WriteJobs(&fsm.LaunchJob{Request: launch.Request{Name: name, Console: &r}}, w)
}

// releaseKeys returns the keys to watch for the placement of a job's latest release step, and for the other jobs' steps
// that it waits for.
func releaseKeys(snapshot *fsm.Snapshot, job string) (keys []fsm.WatchKey) {
	if j := snapshot.Job(job); j != nil {
		for _, h := range j.Holds {
			keys = append(keys, fsm.WatchKey{Table: fsm.TableDeployments, Key: h.StepJob})
		}
	}
	for _, run := range snapshot.OneOffs(job) {
		if !run.Job.IsConsole() {
			return append(keys, fsm.WatchKey{Table: fsm.TableJobEvaluations, Key: run.Job.Name})
		}
	}
	return keys
}

// releaseStatus returns the latest run of each task's release step.
func releaseStatus(snapshot *fsm.Snapshot, job *api.Job) (out []api.ReleaseStatus) {
	for _, run := range snapshot.OneOffs(job.Name) {
		listed := slices.ContainsFunc(out, func(r api.ReleaseStatus) bool { return r.Task == run.Task() })
		if listed || run.Job.IsConsole() || run.Job.CreateIndex < job.CreateIndex {
			continue
		}
		r := api.ReleaseStatus{Task: run.Task(), Job: run.Job.Name, Version: run.Job.OneOff.Version, Status: run.Status}
		if all := view.AllocationsOfJob(snapshot, run.Job.Name); len(all) > 0 {
			r.Allocation = all[0]
		} else if e := snapshot.Open(run.Job.Name); e != nil {
			r.Explanations = wording.PlainExplanations(e.Explanations)
		}
		out = append(out, r)
	}
	return out
}

// forecastReleases adds to f which release steps would run, and what they could do with single-writer volumes.
func forecastReleases(f *api.Forecast, snapshot *fsm.Snapshot, jobs []*api.Job) {
	for i, j := range jobs {
		pending := j.PendingReleases(snapshot.Versions(j.Name))
		if j.Launches() && len(j.Holds) > 0 { // Its forecast has no tasks.
			f.Jobs[i].RawMessage = reason.Join(f.Jobs[i].RawMessage,
				reason.LaunchWillWait.New(j.Holds[0].Step(j.Name)))
		}
		for k := range f.Jobs[i].Tasks {
			task := &f.Jobs[i].Tasks[k]
			if !slices.Contains(pending, task.Task) {
				if step := j.AwaitedRelease(task.Task); step != "" {
					task.RawRelease = reason.ReleaseWillWait.New(step)
				}
				continue
			}
			task.RawRelease = reason.ReleaseWillRun.New()
			if task.Replace+task.InPlace+task.Keep > 0 {
				note := singleWriterNote(j.Task(task.Task), snapshot.Job(j.Name))
				task.RawRelease = reason.Join(task.RawRelease, note)
			}
		}
	}
}

func singleWriterNote(t *api.Task, current *api.Job) (note api.Reason) {
	for _, v := range t.Mounts() {
		excluded := slices.ContainsFunc(current.Tasks, func(old *api.Task) bool { return old.Excludes(v) })
		if !v.OneWriter() && !excluded {
			continue
		}
		switch {
		case slices.Contains(t.Release.Volumes, v.Name):
			return reason.ReleaseWillStop.New(v.Name)
		case note == "":
			note = reason.ReleaseReadOnly.New(v.Name)
		}
	}
	return note
}
