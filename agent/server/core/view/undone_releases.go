package view

import (
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// undoneReleases warns about the release steps that may have changed a volume's data since a moment. Which database a
// step talks to is a guess, so nothing but the warning follows from it.
func undoneReleases(s *fsm.Snapshot, namespace, volume string, at time.Time) (found []api.Problem) {
	var jobs []*api.Job
	for j := range s.Jobs() {
		if j.Namespace() == namespace && j.Type == api.JobService {
			jobs = append(jobs, j)
		}
	}
	for _, j := range jobs {
		for _, t := range j.Tasks {
			migrates := func(owner *api.Job) bool { return mayMigrate(j, t, owner, volume) }
			if t.Release == nil || !slices.ContainsFunc(jobs, migrates) {
				continue
			}
			if then, undoes := api.UndoesRelease(s.Versions(j.Name), t.Name, at); undoes {
				found = append(found, wording.UndoneRelease(j.Name, t, then))
			}
		}
	}
	return found
}

// mayMigrate reports whether the release step of j's task t writes to a volume, or may call a task of owner that does.
// A job with a database of its own is taken to use only that one, unless the task names the other job.
func mayMigrate(j *api.Job, t *api.Task, owner *api.Job, volume string) bool {
	listed := func(r api.VolumeRequest) bool {
		return r.Source == volume && slices.Contains(t.Release.Volumes, r.Name)
	}
	if slices.ContainsFunc(t.Volumes, listed) {
		return true
	}
	namesOwner := func(h api.HostInEnv) bool {
		return slices.Contains(strings.Split(h.Host, "."), api.ShortName(owner.Name))
	}
	if owner != j && len(j.Databases) > 0 && !slices.ContainsFunc(t.HostsInEnv(), namesOwner) {
		return false
	}
	admits := func(p api.Port) bool { return p.Allow.Allows(owner.Name, api.SlotName{Job: j.Name, Task: t.Name}) }
	return slices.ContainsFunc(owner.Tasks, func(db *api.Task) bool {
		serves := owner.IsDatabase(db.Name) || slices.Contains(owner.Callees, db.Name)
		reachable := owner == j || slices.ContainsFunc(db.Ports, admits)
		return db != t && db.Writes(volume) && serves && reachable
	})
}
