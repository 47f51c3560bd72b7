package compose

import (
	"context"
	"maps"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"cube/api"
	"cube/jobspec/convert"
)

// enableScheduled adds the scheduled services whose profile is off, which only keeps Compose from starting them.
func (l *load) enableScheduled(ctx context.Context, p *types.Project, start []types.ConfigFile,
	refs *references) error {
	l.Profiles = nil
	for name, s := range p.DisabledServices {
		if convert.HasSchedule(s) {
			p.Services[name] = s
			delete(p.DisabledServices, name)
			l.Profiles = slices.Concat(l.Profiles, p.Profiles, s.Profiles)
		}
	}
	if l.Profiles == nil {
		return nil
	}
	_, err := l.run(ctx, start, refs) // compose-go only checks the services whose profile is on.
	return err
}

// keepDeployed adds the services whose profile is off, but was on in an earlier run, because Compose leaves those
// alone. It returns the ones that are running. A service that isn't running is only added if it has volumes or other
// data, and gets no instance.
func (l *load) keepDeployed(p *types.Project) (running []string, _ error) {
	if l.Deployed == nil || len(p.DisabledServices) == 0 {
		return nil, nil
	}
	status, err := l.Deployed(p.Name)
	if err != nil {
		return nil, err
	}
	if status == nil {
		return nil, nil // The project isn't deployed yet.
	}
	for _, name := range slices.Sorted(maps.Keys(p.DisabledServices)) {
		s, t := p.DisabledServices[name], status.Job.Task(convert.TaskName(name))
		switch {
		case t == nil:
			continue
		case shouldRun(status, t):
			running = append(running, name)
		case len(t.Volumes) > 0 || t.KeepsData():
			s = convert.Idle(s, t.Image)
		default:
			continue
		}
		p.Services[name] = s
		delete(p.DisabledServices, name)
	}
	return running, nil
}

// shouldRun reports whether a task has neither been stopped nor ended by itself.
func shouldRun(status *api.JobStatus, t *api.Task) bool {
	if status.Job.Stopped || t.Count <= 0 {
		return false
	}
	if !t.MayEnd() {
		return true
	}
	return slices.ContainsFunc(status.Instances(), func(a *api.Allocation) bool {
		endedByItself := a.Phase.Terminal() && a.Phase != api.PhaseLost
		return a.Task == t.Name && !endedByItself
	})
}
