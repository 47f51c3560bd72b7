package whatif

import (
	"fmt"
	"slices"

	"cube/api"
)

// disruptions returns what visitors would notice of a job's update: at most one entry for each of its tasks.
func (u *rollingUpdate) disruptions(f *api.JobForecast) (found []api.Disruption) {
	old := u.State.Job(f.Name)
	if old == nil || old.Type.Completes() {
		return nil
	}
	for _, t := range old.Tasks {
		name := u.currentName(old, t.Name)
		if !u.served[taskOf{f.Name, name}] {
			continue // It is down anyway.
		}
		if d := u.siteDisruption(old, t); d != nil {
			found = append(found, *d)
			continue
		}
		replaces := func(o api.TaskForecast) bool { return o.Task == name && o.Replace > 0 }
		replaced := slices.ContainsFunc(f.Tasks, replaces)
		interrupted := u.down[taskOf{f.Name, name}] || (replaced && !handsOver(old, u.Job(f.Name), t))
		if interrupted && IsCalled(old, t) {
			found = append(found, api.Disruption{Kind: u.kindOf(f.Name, name), Job: f.Name, Task: name})
		}
	}
	found = append(found, u.leftoverDisruptions(old)...)
	for i := range found {
		u.explain(&found[i])
	}
	return found
}

// leftoverDisruptions is like disruptions for the tasks that old has dropped, but that still run because its deployment
// has not got that far.
func (u *rollingUpdate) leftoverDisruptions(old *api.Job) (found []api.Disruption) {
	for row := range u.State.JobRows(old.Name) {
		if !row.Wanted() || old.Task(row.Task) != nil {
			continue
		}
		version := u.JobVersion(old.Name, row.Version)
		name := u.currentName(version, row.Task)
		if version.RenamedIn(old, row.Task) != nil || !u.down[taskOf{old.Name, name}] {
			continue
		}
		d := api.Disruption{Kind: u.kindOf(old.Name, name), Job: old.Name, Task: name}
		if IsCalled(version, version.Task(row.Task)) && !slices.Contains(found, d) {
			found = append(found, d)
		}
	}
	return found
}

// kindOf says whether a task that goes down comes back.
func (u *rollingUpdate) kindOf(job, task string) api.DisruptionKind {
	if t := u.Job(job).Task(task); t == nil || u.Job(job).Slots(t) == 0 {
		return api.DisruptionEnd
	}
	return api.DisruptionRestart
}

// siteDisruption returns what happens to the first of a task's routes and published ports that goes down, or nil.
func (u *rollingUpdate) siteDisruption(old *api.Job, t *api.Task) *api.Disruption {
	for _, before := range sitesOf(t) {
		d := &api.Disruption{Job: old.Name, Task: t.Name, Site: before.name}
		job, task, after := u.findSite(before.name)
		switch {
		case before.port == "": // A redirect needs no instance.
			continue
		case job == nil:
			d.Kind = api.DisruptionEnd
			return d
		case after.port == "":
			continue
		}
		d.Job, d.Task = job.Name, task.Name
		if u.down[taskOf{job.Name, task.Name}] {
			d.Kind = u.kindOf(job.Name, task.Name)
			return d
		}
		if !u.runsPort(job, task, after.port) {
			d.Kind = api.DisruptionMove
			return d
		}
	}
	return nil
}

// site is a way in for visitors.
type site struct {
	name string // see api.Disruption.Site
	port string // the label of the task's port; "" for a redirect
}

func sitesOf(t *api.Task) (sites []site) {
	for _, r := range t.Routes {
		if r.Redirect != "" {
			r.Port = ""
		}
		sites = append(sites, site{r.Pattern(), r.Port})
	}
	for _, e := range t.Exposes {
		sites = append(sites, site{fmt.Sprint("port ", e.Listen), e.Port})
	}
	for _, p := range t.Ports {
		if p.Static != 0 && p.OpenToOthers() {
			sites = append(sites, site{fmt.Sprint("port ", p.Static), p.Label})
		}
	}
	return sites
}

// Sites returns the routes and ports through which visitors reach a task's instances; see api.Disruption.Site.
func Sites(t *api.Task) (names []string) {
	for _, s := range sitesOf(t) {
		if s.port != "" {
			names = append(names, s.name)
		}
	}
	return names
}

// findSite returns the submitted task that has a site. The job is nil if there is none.
func (u *rollingUpdate) findSite(name string) (*api.Job, *api.Task, site) {
	for _, job := range u.names {
		for _, t := range u.Job(job).Tasks {
			for _, s := range sitesOf(t) {
				if s.name == name {
					return u.Job(job), t, s
				}
			}
		}
	}
	return nil, nil, site{}
}

// runsPort reports whether the instances that a submitted task has now can serve one of its ports. The edges match
// ports by label, by number, or because there is only one.
func (u *rollingUpdate) runsPort(job *api.Job, t *api.Task, label string) bool {
	wanted, _ := t.Port(label)
	matches := func(p api.Port) bool {
		sameNumber := p.ServicePort() != 0 && p.ServicePort() == wanted.ServicePort()
		return p.Label == label || sameNumber
	}
	for row := range u.State.JobRows(job.Name) {
		if !row.Wanted() || row.Health != api.HealthHealthy {
			continue
		}
		version := u.JobVersion(job.Name, row.Version)
		has := version.Task(row.Task).Ports
		onlyPort := len(has) == 1 && len(t.Ports) == 1
		if u.currentName(version, row.Task) == t.Name && (onlyPort || slices.ContainsFunc(has, matches)) {
			return true
		}
	}
	return false
}

// handsOver reports whether callers can move from one instance of a task to another without noticing. A database's
// instances differ, and on a job's own networks, a name also leads to containers that are not ready.
func handsOver(old, next *api.Job, t *api.Task) bool {
	if old.IsDatabase(t.Name) || t.HasStandbys() {
		return false
	}
	onOwnNetworks := old.Together || next.Together
	return !onOwnNetworks || (len(sitesOf(t)) > 0 && !slices.Contains(old.Callees, t.Name))
}

// IsCalled reports whether other tasks may call t while they serve a visitor. Outside of Compose, its ports say so. A
// Compose service needn't declare any, and a worker often has those of the web service's image.
func IsCalled(j *api.Job, t *api.Task) bool {
	switch {
	case j.MustComplete(t):
		return false
	case !j.Together && !j.IsCompose():
		return len(t.Ports) > 0
	case slices.Contains(j.Callees, t.Name), len(t.Routes) > 0:
		return true
	}
	partOfSite := slices.ContainsFunc(j.Tasks, func(o *api.Task) bool {
		sharesVolume := slices.ContainsFunc(t.Volumes, func(v api.VolumeRequest) bool { return o.Uses(v.Source) })
		ownPort := slices.ContainsFunc(t.ImagePorts, func(p string) bool { return !slices.Contains(o.ImagePorts, p) })
		return len(sitesOf(o)) > 0 && (api.SameImage(o.Image, t.Image) || (sharesVolume && !ownPort))
	})
	return !partOfSite && (len(t.ImagePorts) > 0 || t.KeepsData())
}
