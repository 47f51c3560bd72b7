package previews

import (
	"cmp"
	"fmt"
	"slices"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
)

// urlVariable holds the URL of the task's first route, or else of the preview's.
const urlVariable = "CUBE_PREVIEW_URL"

// Report says how a preview differs from its files.
type Report struct {
	Changes  []string
	Warnings []api.Problem
}

type adapter struct {
	Report
	snapshot     *fsm.Snapshot
	name, domain string
	hosts        map[string]string // the preview's hosts, by those in the files
}

// Adapt modifies the jobs of a submission to the given namespace, if they are for a preview. They must be valid and
// authorized. Adapting the result again changes nothing.
func Adapt(snapshot *fsm.Snapshot, namespace string, jobs []*api.Job) (Report, error) {
	if i := slices.IndexFunc(jobs, inPreview); i >= 0 && !api.IsPreview(namespace) {
		namespace = jobs[i].Namespace()
	}
	for _, j := range jobs {
		if api.IsPreview(namespace) && j.Namespace() != namespace {
			return Report{}, api.Errorf(api.CodeInvalid, "job %q would run outside preview %s: remove its namespace from the file", j.Name, namespace)
		}
		if err := snapshot.CheckPreviews(j.Namespace()); err != nil {
			return Report{}, err
		}
	}
	if !api.IsPreview(namespace) {
		return Report{}, nil
	}
	a := &adapter{snapshot: snapshot, domain: snapshot.Quota(api.RootNamespace(namespace)).Quota.PreviewDomain}
	_, a.name = api.SplitPreview(namespace)
	a.chooseHosts(jobs)
	for _, j := range jobs {
		if err := a.adaptJob(j); err != nil {
			return Report{}, err
		}
	}
	a.replaceHosts(jobs)
	setURLs(jobs)
	for _, j := range jobs {
		j.Canonicalize()
		if err := j.Validate(); err != nil {
			return Report{}, fmt.Errorf("as a preview: %w", err)
		}
	}
	return a.Report, nil
}

func inPreview(j *api.Job) bool { return api.IsPreview(j.Namespace()) }

// CheckVolumes refuses a preview that would mount anything but its own volumes. They must have their full names.
func CheckVolumes(jobs []*api.Job) error {
	for _, j := range jobs {
		for _, t := range j.Tasks {
			if inPreview(j) && len(t.SharedMounts) > 0 {
				m := t.SharedMounts[0]
				return refusal(j, t, fmt.Sprintf("volume %q", m.Name), "the shared directory "+m.Source)
			}
			for _, v := range t.Volumes {
				ofNode := v.Kind == api.VolumeOffered && v.Source != api.OfferedVolume(j.Namespace(), v.AsDeclared())
				if inPreview(j) && ofNode {
					return refusal(j, t, fmt.Sprintf("volume %q", v.Name), "the existing volume "+v.Source)
				}
			}
		}
	}
	return nil
}

func refusal(j *api.Job, t *api.Task, key, what string) error {
	return view.ErrorInFile(api.CodeForbidden, j, &api.FieldError{Path: []string{fmt.Sprintf("task %q", t.Name), key},
		Err: fmt.Errorf("task %q uses %s, through which a preview could reach production: leave it out of the preview's files", t.Name, what)})
}

func (a *adapter) note(format string, args ...any) {
	a.Changes = append(a.Changes, fmt.Sprintf(format, args...))
}

func (a *adapter) adaptJob(j *api.Job) error {
	j.Priority = api.MinPriority // Other jobs go first, and may take its place.
	if j.Periodic != nil {
		for _, t := range j.Tasks {
			if j.RunsOnce(t) { // Without its schedule, a failed run would be rescheduled.
				t.Reschedule = api.Reschedule{DelayFunction: api.DelayConstant}
			}
		}
		j.Periodic = nil
		j.Parameterized = cmp.Or(j.Parameterized, &api.Parameterized{})
		a.note("%s: no schedule; to run it, use 'cube task dispatch %s'", api.ShortName(j.Name), j.Name)
	}
	if j.Type.EveryNode() {
		j.Type = map[api.JobType]api.JobType{api.JobSystem: api.JobService, api.JobSysbatch: api.JobBatch}[j.Type]
		a.note("%s: runs on one node", api.ShortName(j.Name))
	}
	for _, t := range j.Tasks {
		if use := t.HostUse(); use != "" {
			return refusal(j, t, "", use)
		}
		a.shrink(t)
		a.moveRoutes(t)
		a.routeWebPorts(j, t)
		a.closePorts(t)
	}
	return nil
}

func (a *adapter) shrink(t *api.Task) {
	// The members of a replica set know of each other, and may not start alone.
	members := t.StableAddress || slices.ContainsFunc(t.Volumes, func(v api.VolumeRequest) bool { return v.Replicated })
	canScaleDown := t.Count > 1 && !members
	if t.Scale != nil || canScaleDown {
		t.Scale = nil
		t.Count = 1
		t.Parallel = 0
		a.note("%s: 1 instance", t.Name)
	}
	if t.Update.Canary > 0 {
		t.Update.Canary = 0
		t.Update.AutoPromote = false
		a.note("%s: no canaries", t.Name)
	}
	for i := range t.Volumes {
		if v := &t.Volumes[i]; v.Backup != nil {
			v.Backup = nil
			a.note("%s: no backups of volume %s", t.Name, v.Name)
		}
	}
}

// routeWebPorts gives a route to each web port that is open to everyone. A port on one address is not meant for that.
func (a *adapter) routeWebPorts(j *api.Job, t *api.Task) {
	label := api.ShortName(j.Name)
	if !j.Bare() {
		label += "-" + t.Name
	}
	var routed []int
	for _, r := range t.Routes {
		p, _ := t.Port(r.Port)
		routed = append(routed, cmp.Or(p.To, p.Static))
	}
	for _, p := range t.Ports {
		number := cmp.Or(p.To, p.Static)
		if j.Type.Completes() || !p.IsPublic() {
			continue
		}
		if slices.Contains(routed, number) || !servesHTTP(t, p) {
			continue
		}
		host := a.host(label)
		if len(routed) > 0 {
			host = a.host(fmt.Sprint(label, "-", number))
		}
		routed = append(routed, number)
		t.Routes = append(t.Routes, api.Route{Host: host, Port: p.Label})
		a.note("%s: port %s becomes %s", t.Name, portName(p), host)
	}
}

// servesHTTP recognizes a web port by its label, its check, or the numbers that web servers and frameworks use.
func servesHTTP(t *api.Task, p api.Port) bool {
	if p.UDP() || p.Count != 0 {
		return false
	}
	labeled := p.Label == "http" || p.Label == "web"
	usualNumber := isWebPort(cmp.Or(p.To, p.Static)) || p.Static == 80 || p.Static == 8080
	checked := slices.ContainsFunc(t.Checks, func(c api.Check) bool {
		return c.Type == api.CheckHTTP && c.Port == p.Label
	})
	return labeled || usualNumber || checked
}

// isWebPort reports whether web servers or frameworks usually listen on a port.
func isWebPort(n int) bool {
	if slices.Contains([]int{80, 2368, 4000, 4200, 4321, 5000, 5173, 8501, 8888}, n) {
		return true
	}
	return (n >= 3000 && n <= 3010) || (n >= 8000 && n <= 8090)
}

func portName(p api.Port) string {
	if number := cmp.Or(p.Static, p.To); number != 0 {
		return fmt.Sprint(number)
	}
	return p.Label
}

// closePorts leaves the nodes' own ports to production. Within the preview, each port keeps its number.
func (a *adapter) closePorts(t *api.Task) {
	for _, e := range t.Exposes {
		a.note("%s: port %d is not exposed", t.Name, e.Listen)
	}
	t.Exposes = nil
	for i := range t.Ports {
		p := &t.Ports[i]
		if p.Published() && !slices.ContainsFunc(t.Routes, func(r api.Route) bool { return r.Port == p.Label }) {
			a.note("%s: port %s is private", t.Name, portName(*p))
		}
		if api.TraitsOf(t.Driver).HostNetwork() {
			p.At = p.ServicePort()
		} else {
			p.To = cmp.Or(p.To, p.Static)
		}
		p.Static = 0
		p.Count = 0
		p.Public = nil
		p.Address = ""
	}
}
