package server

import (
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/scheduler"
	"cube/scheduler/whatif"
)

// warnAboutMaximums adds a warning to the forecast for each task that would not fit if all autoscaled tasks in the
// submission were at their maximum.
func warnAboutMaximums(f *api.Forecast, snapshot *fsm.Snapshot, jobs []*api.Job, o scheduler.Options) {
	largest := make([]*api.Job, len(jobs))
	autoscaled := false
	for i, j := range jobs {
		largest[i] = new(*j)
		largest[i].Tasks = slices.Clone(j.Tasks)
		for k, t := range j.Tasks {
			if t.Scale != nil {
				fixed := *t
				_, fixed.Count = t.Scale.Bounds()
				fixed.Scale = nil
				largest[i].Tasks[k] = &fixed
				autoscaled = true
			}
		}
	}
	if !autoscaled || !f.Changes() {
		return
	}
	for i, job := range whatif.Plan(snapshot, largest, o).Jobs {
		for _, atMax := range job.Tasks {
			k := slices.IndexFunc(f.Jobs[i].Tasks, func(t api.TaskForecast) bool { return t.Task == atMax.Task })
			if warning := wording.MaximumWarning(&atMax); warning != "" && k >= 0 &&
				f.Jobs[i].Tasks[k].Wanted < atMax.Wanted {
				f.Jobs[i].Tasks[k].Obstacles = append(f.Jobs[i].Tasks[k].Obstacles, warning)
			}
		}
	}
}
