package fsm

import (
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// Without auto_revert, a failed deployment goes back where that can do no harm: the old instances still serve, and no
// data has seen the new version.

// revertsByDefault reports whether that holds for the deployment's own job.
func (t *tables) revertsByDefault(d *model.Deployment) bool {
	row := t.jobs.get(d.Job)
	current, stable := row.current(), row.stable()
	if t.fsmVersion < 2 || d.Automatic || d.Before == 0 || stable == nil || !current.CanRevertTo(stable) {
		return false
	}
	return t.oldInstancesServe(row, d) && !t.waitsForPerson(RevertedJob{Current: current, Target: stable})
}

// waitsForPerson reports whether a job keeps its whole run from going back unasked.
func (t *tables) waitsForPerson(j RevertedJob) bool {
	refuses := slices.ContainsFunc(j.Current.Tasks, func(task *api.Task) bool { return task.Update.NoRevert })
	return refuses || t.hasTouchedData(j)
}

// oldInstancesServe reports whether any instance is healthy, and each task in trouble has a healthy old one. A task
// that must complete has no instances to keep. One that was replaced early counts as if its last old one were left.
func (t *tables) oldInstancesServe(row *job, d *model.Deployment) bool {
	var troubled []string
	if task, _, _, _, failsRequests := reason.MoreErrors.Parse(d.Reason); failsRequests {
		troubled = append(troubled, task)
	}
	keepsOld, anyHealthy := map[string]bool{}, false
	for _, task := range d.Tasks {
		keepsOld[task.Task] = task.Early
		anyHealthy = anyHealthy || task.Early
	}
	t.eachOfJob(row.handle, func(a allocation) bool {
		name, isNew := t.names[a.task], uint64(a.version) == d.Version
		switch {
		case a.wanted() && a.proven():
			anyHealthy = true
			keepsOld[name] = keepsOld[name] || !isNew
		case isNew && a.desired == api.DesiredRun && !t.taskOf(&a).MayEnd() && !slices.Contains(troubled, name):
			troubled = append(troubled, name)
		}
		return true
	})
	return anyHealthy && !slices.ContainsFunc(troubled, func(task string) bool { return !keepsOld[task] })
}

// hasTouchedData reports whether a task with data has been started in a form that the revert would take back.
func (t *tables) hasTouchedData(j RevertedJob) (touched bool) {
	compared := map[*api.Task]bool{} // Most instances have the same version, and the comparison is expensive.
	t.eachOfJob(t.jobs.get(j.Current.Name).handle, func(a allocation) bool {
		if uint64(a.version) <= j.Target.Version {
			return true
		}
		if task := t.taskOf(&a); task != nil && task.KeepsData() && !compared[task] {
			compared[task] = true
			touched = !api.RunsAlike(j.Target.Task(task.Name), task)
		}
		return !touched
	})
	return touched || len(j.KeptDatabases) > 0
}
