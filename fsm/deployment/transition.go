package deployment

import (
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// Statuses returns all possible deployment statuses.
func Statuses() []api.DeploymentStatus {
	return []api.DeploymentStatus{api.DeploymentRunning, api.DeploymentPaused, api.DeploymentSuccessful,
		api.DeploymentFailed,
		api.DeploymentReverted, api.DeploymentCancelled}
}

// Begin creates a deployment for the new job version j. The "before" argument is the previous version, or nil if the
// job is new or was stopped. The "last" argument is the previous deployment, if any.
//
// A task gets canaries only if its existing instances will be replaced. If the canaries of the previous deployment were
// never promoted, the new version also starts with canaries, which replace the previous ones.
func Begin(id api.ID, j, before *api.Job, last *model.Deployment, who string, now time.Time) *model.Deployment {
	d := &model.Deployment{ID: id, Job: j.Name, Version: j.Version, Status: api.DeploymentRunning, By: who,
		Since: now, ProgressAt: now, CreatedAt: now}
	if before != nil {
		d.Before = before.Version
	}
	for _, t := range j.Tasks {
		task := api.DeploymentTask{Task: t.Name, Desired: t.Count}
		if before != nil {
			old := before.Task(t.Name)
			untried := last != nil && last.Version == before.Version && last.Unpromoted(t.Name)
			if old != nil && (untried || !api.SameInstance(old, t)) {
				task.Canaries = t.Update.Canary
			}
		}
		d.Tasks = append(d.Tasks, task)
	}
	return d
}

// Inputs holds the external state that a deployment transition depends on.
type Inputs struct {
	Current bool                  // true if the deployment is for the current version and the job is not stopped
	Healthy func(task string) int // Healthy returns the number of healthy instances running the deployed version.
	Who     string
	Now     time.Time
}

// ApplyAction applies a user's action to a copy of the deployment and returns the copy.
func ApplyAction(old *model.Deployment, o api.DeploymentAction, f Inputs) (*model.Deployment, error) {
	d := *old
	d.By, d.Reason = f.Who, reason.FromText(o.Reason)
	conflict := func(format string, args ...any) error {
		return api.Errorf(api.CodeConflict, "the deployment for version %d of job %.80q %s", d.Version, d.Job,
			fmt.Sprintf(format, args...))
	}
	ended := func() error { return conflict("is %s, so you cannot %s it", d.Status, o.Action) }
	switch o.Action {
	case api.DeploymentPause:
		if d.Status != api.DeploymentRunning {
			return nil, ended()
		}
		d.Status = api.DeploymentPaused
	case api.DeploymentResume:
		switch {
		case d.Status != api.DeploymentPaused && d.Status != api.DeploymentFailed:
			return nil, ended()
		case !f.Current:
			return nil, conflict("cannot be resumed: the job is stopped or has a newer version")
		}
		d.Status = api.DeploymentRunning
		d.Since = f.Now
		d.ProgressAt = f.Now
	case api.DeploymentPromote:
		if d.Status != api.DeploymentRunning {
			return nil, ended()
		}
		if err := promote(&d, f, conflict); err != nil {
			return nil, err
		}
	case api.DeploymentFail:
		if !d.Status.Active() {
			return nil, ended()
		}
		d.Status = api.DeploymentFailed
		if d.Reason == "" {
			d.Reason = reason.FailedOnRequest.New()
		}
	default:
		return nil, api.Errorf(api.CodeInvalid, "invalid action %.40q: must be %s, %s, %s or %s", o.Action,
			api.DeploymentPause,
			api.DeploymentResume,
			api.DeploymentPromote, api.DeploymentFail)
	}
	return &d, nil
}

// promote marks every task's canaries as promoted. It fails unless all canaries are healthy.
func promote(d *model.Deployment, f Inputs, conflict func(string, ...any) error) error {
	some := false
	tasks := append([]api.DeploymentTask(nil), d.Tasks...)
	for i := range tasks {
		t := &tasks[i]
		if t.Canaries == 0 || t.Promoted {
			continue
		}
		if healthy, wanted := f.Healthy(t.Task), min(t.Canaries, t.Desired); healthy < wanted {
			return conflict("cannot be promoted: only %d of %d canaries are healthy in task %s",
				healthy, wanted, t.Task)
		}
		t.Promoted, some = true, true
	}
	if !some {
		return conflict("has no canaries to promote")
	}
	d.Tasks, d.ProgressAt = tasks, f.Now
	return nil
}

// Step is a transition proposed by the leader. It only applies if the deployment's modify index still equals Seen.
type Step struct {
	ID      api.ID
	Seen    uint64
	To      string     // one of the steps in package model, such as model.StepProgress
	Task    string     `json:",omitempty"` // only for model.StepRelease
	OnTrial []string   `json:",omitempty"` // only for model.StepTrial
	Reason  api.Reason `json:",omitempty"`
	Healthy int        `json:",omitempty"`
	Tasks   []api.DeploymentTask
}

// Apply applies a step to a copy of the deployment and returns the copy, or nil if the step is stale.
func Apply(old *model.Deployment, m *Step, f Inputs) *model.Deployment {
	if old == nil || old.ModifyIndex != m.Seen {
		return nil
	}
	if !old.Status.Active() || !f.Current {
		return nil
	}
	d := *old
	if m.To == model.StepTrial {
		d.OnTrial = slices.Clone(m.OnTrial)
		return &d
	}
	d.By = f.Who
	d.Tasks = append([]api.DeploymentTask(nil), m.Tasks...)
	for i := range d.Tasks {
		// Keep the stored canary counts and promotion flags, ignoring the values proposed by the leader.
		if was := old.Task(d.Tasks[i].Task); was != nil {
			d.Tasks[i].Canaries, d.Tasks[i].Promoted = was.Canaries, was.Promoted
			d.Tasks[i].Release = was.Release
			scaledToZero := was.Desired > 0 && d.Tasks[i].Desired == 0 && was.Healthy == 0
			d.Tasks[i].Unproven = d.Tasks[i].Healthy == 0 && (was.Unproven || scaledToZero)
		}
	}
	d.Reason = m.Reason
	switch m.To {
	case model.StepProgress, model.StepRelease:
		d.ProgressAt = f.Now
	case model.StepExtend:
		d.Since = f.Now
		d.ProgressAt = f.Now
	case model.StepPromote:
		refused := func(string, ...any) error { return api.Errorf(api.CodeConflict, "not yet") }
		if promote(&d, f, refused) != nil {
			return nil
		}
	case model.StepSucceed:
		d.Status = api.DeploymentSuccessful
	case model.StepFail:
		d.Status = api.DeploymentFailed
	default:
		return nil
	}
	d.Healthy = max(old.Healthy, m.Healthy)
	return &d
}

// Proven reports whether a successful deployment actually verified the new version. At least one instance must have
// become healthy. The version is not proven if any task was scaled to 0 before it had a healthy instance, or if
// it only passed because the version before it was broken too.
func Proven(d *model.Deployment) bool {
	return d.Healthy > 0 && !reason.Has(d.Reason, reason.StillFailing) &&
		!slices.ContainsFunc(d.Tasks, func(t api.DeploymentTask) bool { return t.Unproven })
}
