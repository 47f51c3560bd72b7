package whatif

import (
	"path"
	"slices"
	"strings"

	"cube/api"
	"cube/api/reason"
)

// cause is a reason for a disruption, and the change that removes it. The remedy is "" if there is none.
type cause struct{ why, remedy api.Reason }

// explain sets a disruption's Cause and Remedy. If there are several causes, the remedy removes all of them. So one
// cause without a remedy is all that the user needs to know.
func (u *rollingUpdate) explain(d *api.Disruption) {
	for i, c := range u.causesOf(d) {
		if c.remedy == "" {
			d.Cause, d.Remedy = c.why, ""
			return
		}
		if i == 0 {
			d.Cause = c.why
		}
		d.Remedy = reason.Join(d.Remedy, c.remedy)
	}
}

func (u *rollingUpdate) causesOf(d *api.Disruption) []cause {
	if d.Kind == api.DisruptionEnd {
		return []cause{{why: reason.DownRemoved.New()}}
	}
	job := u.Job(d.Job)
	t := submittedTask{job, job.Task(d.Task)}
	if d.Kind == api.DisruptionMove {
		return []cause{t.newPort()}
	}
	if causes := t.causes(u.down[taskOf{d.Job, d.Task}]); len(causes) > 0 {
		return causes
	}
	return []cause{u.passingCause(t)}
}

// passingCause is for a task whose new version can hand over. The cause then lies in the old one, or in the cluster.
func (u *rollingUpdate) passingCause(t submittedTask) cause {
	old := u.State.Job(t.job.Name)
	for _, v := range t.job.WrittenVolumes() {
		if was := old.Task(t.Name); was != nil && was.Excludes(*v) {
			return cause{why: reason.DownOldWriter.New(v.Source)} // The scheduler takes this for a lack of room.
		}
	}
	gap := u.gaps[taskOf{t.job.Name, t.Name}]
	switch {
	case gap != nil && reason.Has(gap.RawReason, reason.OrderNoQuota):
		return cause{gap.RawReason, reason.AvoidNoQuota.New()}
	case gap != nil:
		return cause{gap.RawReason, t.inItsFile(reason.AvoidNoRoom.New(), reason.ComposeAvoidNoRoom.New())}
	case old.Together && !t.job.Together:
		return cause{why: reason.DownSpreading.New()}
	case old.Together:
		return cause{why: reason.DownTogether.New()}
	}
	return cause{}
}

// submittedTask is the new version of a task that an update disrupts.
type submittedTask struct {
	job *api.Job
	*api.Task
}

// inItsFile chooses the remedy for the kind of file that the user edits. Job.IsCompose can't tell, because it also
// holds for a task file that was converted from a project.
func (t submittedTask) inItsFile(taskFile, compose api.Reason) api.Reason {
	if t.job.Source != nil && slices.Contains([]string{".yaml", ".yml"}, path.Ext(t.job.Source.FileName)) {
		return compose
	}
	return taskFile
}

// newPort explains a site that leads to a port which no instance has yet. In a Compose file, the route is what makes
// the port, so the two can't be deployed one after the other.
func (t submittedTask) newPort() cause {
	c := cause{why: reason.DownNewPort.New()}
	if len(t.Routes) > 0 && t.StopsFirst(t.job.Type) == "" {
		c.remedy = t.inItsFile(reason.AvoidNewPort.New(), "")
	}
	return c
}

// causes returns what disrupts each update of the task. down is set if it has no instance for a while.
func (t submittedTask) causes(down bool) (causes []cause) {
	switch {
	case t.job.IsDatabase(t.Name):
		return []cause{{why: reason.DownDatabase.New()}}
	case t.HasStandbys():
		return []cause{{why: reason.DownStandbys.New()}}
	case down && t.StopsFirst(t.job.Type) != "":
		causes = t.stopFirstCauses()
	}
	if t.job.Together && t.calledByName() {
		causes = append(causes, cause{reason.DownTogether.New(), t.inItsFile("", reason.ComposeAvoidTogether.New())})
	}
	return causes
}

// calledByName reports whether the task has callers besides visitors. A published port alone makes it one of the job's
// Callees, but a route in its place would not.
func (t submittedTask) calledByName() bool {
	if len(t.Routes) > 0 {
		return slices.Contains(t.job.Callees, t.Name)
	}
	mentioned := slices.ContainsFunc(t.job.Mentions(), func(m api.HostMention) bool { return m.Callee == t.Task })
	return t.staticPort() == 0 || mentioned || t.job.Needed(t.Task)
}

// stopFirstCauses returns all that keeps a new instance from starting beside the old one. Task.StopsFirst only has the
// first reason.
func (t submittedTask) stopFirstCauses() (causes []cause) {
	if t.Count > 1 && t.Update.MaxParallel >= t.Count {
		remedy := t.inItsFile(reason.AvoidAllAtOnce.New(), reason.ComposeAvoidAllAtOnce.New())
		return []cause{{reason.DownAllAtOnce.New(), remedy}}
	}
	if c := t.volumeCause(); c.why != "" {
		causes = append(causes, c)
	}
	if t.staticPort() != 0 {
		causes = append(causes, t.portCause())
	}
	if why := t.otherCause(); why != "" {
		return append(causes, cause{why: why})
	}
	// In a project, the route that replaces the port also changes the default order.
	getsRoute := t.job.IsCompose() && t.staticPort() != 0 && len(t.Routes) == 0 && !t.calledByName()
	if !getsRoute && (t.Update.Order == api.OrderStopFirst || t.Migrate.Order == api.OrderStopFirst) {
		remedy := t.inItsFile(reason.AvoidOrder.New(), reason.ComposeAvoidOrder.New())
		causes = append(causes, cause{reason.DownOrder.New(), remedy})
	}
	return causes
}

// volumeCause is the zero value if the task's volumes allow a second instance. Only a task with a route is advised to
// share them. Any other is likely to be a store that Cube doesn't know.
func (t submittedTask) volumeCause() cause {
	exclusive := slices.DeleteFunc(slices.Clone(t.Mounts()), func(v api.VolumeRequest) bool { return !v.OneWriter() })
	if len(exclusive) == 0 {
		return cause{}
	}
	var names, paths []string
	for _, v := range exclusive {
		if len(t.Routes) == 0 || v.PerInstance || v.Replicated {
			return cause{why: reason.DownVolume.New(v.Source)}
		}
		names = append(names, v.Name)
		paths = append(paths, v.Destination)
	}
	remedy := t.inItsFile(reason.AvoidVolume.New(strings.Join(names, ", ")),
		reason.ComposeAvoidVolume.New(strings.Join(paths, ", ")))
	return cause{reason.DownVolume.New(exclusive[0].Source), remedy}
}

func (t submittedTask) portCause() cause {
	c := cause{why: reason.DownPort.New(t.staticPort())}
	switch {
	case len(t.Routes) > 0:
		c.remedy = t.inItsFile(reason.AvoidPort.New(), reason.ComposeAvoidPort.New())
	case !t.job.IsCompose() || !t.calledByName():
		c.remedy = t.inItsFile(reason.AvoidOnlyPort.New(), reason.ComposeAvoidOnlyPort.New())
	}
	return c
}

// staticPort returns the task's first static port, or 0.
func (t submittedTask) staticPort() int {
	for _, p := range t.Ports {
		if p.Static != 0 {
			return p.Static
		}
	}
	return 0
}

// otherCause returns why the task would still stop first without its volumes, static ports and orders, or "".
func (t submittedTask) otherCause() api.Reason {
	rest := *t.Task
	rest.Volumes, rest.SharedMounts = nil, nil
	rest.Update, rest.Migrate = api.DefaultUpdate(), api.DefaultMigrate()
	rest.Ports = slices.Clone(t.Ports)
	for i := range rest.Ports {
		rest.Ports[i].Static = 0
	}
	return rest.StopsFirst(t.job.Type)
}
