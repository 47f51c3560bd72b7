package wording

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"cube/api"
	"cube/api/brief"
)

// JobWarning returns a warning about a submitted job. The summary names what it is about, and the hint may be empty.
func JobWarning(job, summary, hint string) api.Problem {
	return api.Problem{Object: api.ProblemJob, Name: job, Severity: api.SeverityWarning, Summary: summary, Hint: hint}
}

// FileWarnings finds the settings that are valid, but probably don't do what the user expects. It needs no cluster.
func FileWarnings(jobs []*api.Job) (warnings []api.Problem) {
	for _, j := range jobs {
		for _, t := range j.Tasks {
			warn := func(summary, hint string) {
				name := j.Name
				if t.Name != api.ShortName(j.Name) {
					name += "/" + t.Name
				}
				warnings = append(warnings, JobWarning(j.Name, fmt.Sprintf("task %q: %s", name, summary), hint))
			}
			if settings := t.HostAccess(); len(settings) > 0 {
				for i, setting := range settings {
					settings[i] = brief.Text(setting, 200) // A seccomp profile has thousands of characters.
				}
				warn("it gets host access: "+strings.Join(settings, ", "), "")
			}
			warnAboutTraffic(t, warn)
			warnAboutHooks(t, warn)
			if j.Namespace() != api.DefaultNamespace {
				warnAboutServiceNames(t, warn)
			}
			if api.TraitsOf(t.Driver).Guest {
				warnAboutGuest(t, j.Type, warn)
			}
		}
	}
	return warnings
}

func warnAboutTraffic(t *api.Task, warn func(summary, hint string)) {
	if t.Update.Canary == 0 && slices.ContainsFunc(t.Routes, func(r api.Route) bool { return r.Canary != nil }) {
		warn(`a route's "canary" attribute has no effect without canaries`, "Add update { canary = 1 }.")
	}
	for _, r := range t.Routes {
		for _, w := range t.RestrictionsHiddenBy(&r) {
			warn(fmt.Sprintf("%s lacks the 'password', 'auth' or 'from' setting of %s", r.Host+w.Path, w.Pattern()),
				"An exact host wins over a wildcard, so give the path a route of its own.")
		}
	}
	for _, p := range t.Ports {
		privateByDefault := p.Public == nil && p.Address == ""
		if p.Static != 0 && privateByDefault {
			warn(fmt.Sprintf("static port %d is private to the cluster", p.Static), fmt.Sprintf(
				"To open it, add public = true to port %q. To hide this warning, add public = false.", p.Label))
		}
	}
}

// warnAboutServiceNames warns if a task on the node's network uses a service name without a namespace. The DNS server
// can't tell such a task from the node itself, so it looks in the default namespace.
func warnAboutServiceNames(t *api.Task, warn func(summary, hint string)) {
	if !api.TraitsOf(t.Driver).HostNetwork() && api.NetworkModeOf(t.Config) != api.ModeHost {
		return
	}
	texts := slices.Clone(t.Args)
	for _, in := range t.AllInputs() {
		texts = slices.AppendSeq(texts, maps.Values(in.Env))
		for _, tmpl := range in.Templates {
			texts = append(texts, tmpl.Data)
		}
	}
	all := strings.Join(texts, " ")
	names := strings.Count(all, "."+api.Zone)
	namesWithNamespace := strings.Count(all, ".ns."+api.Zone)
	if names > namesWithNamespace {
		warn("on the node's network, a service name without a namespace leads to the default namespace",
			"Write it as in db.shop.${CUBE_NAMESPACE}.ns."+api.Zone+".")
	}
}

// LabelWarnings warns that Cube makes no routes from Traefik's labels. It only warns when a job first gets them,
// because the labels are right for users who run Traefik. current is nil for a new job.
func LabelWarnings(current, j *api.Job) []api.Problem {
	if !hasTraefikLabels(j) {
		return nil
	}
	if current != nil && hasTraefikLabels(current) {
		return nil
	}
	return []api.Problem{JobWarning(j.Name, fmt.Sprintf("job %q: Cube makes no routes from traefik.* labels", j.Name),
		"Unless you run Traefik, add routes under x-cube in a Compose file, or a route block in a task file.")}
}

func hasTraefikLabels(j *api.Job) bool {
	for _, t := range j.Tasks {
		labels, _ := api.OptionStringMap(t.Config["labels"])
		for name := range labels {
			if strings.HasPrefix(name, "traefik.") {
				return true
			}
		}
	}
	return false
}

func warnAboutHooks(t *api.Task, warn func(summary, hint string)) {
	if t.Count <= 1 && t.Scale == nil {
		return
	}
	for _, p := range t.Parts {
		migrates := strings.Contains(p.Name+" "+strings.Join(p.Args, " "), "migrat")
		if p.Kind == api.KindPrestart && migrates {
			warn(fmt.Sprintf("prestart %q runs in every instance, possibly at the same time", p.Name),
				"To run a migration once, use a release block.")
		}
	}
}

func warnAboutGuest(t *api.Task, kind api.JobType, warn func(summary, hint string)) {
	if api.QEMUOptionsOf(t.Config).Volume == "" && !kind.Completes() {
		warn("it loses all changes to its disk when it restarts",
			"To keep them, add a volume block and set volume in its config block.")
	}
	for _, tmpl := range t.Templates {
		to := path.Clean(tmpl.Destination)
		if !strings.HasPrefix(to, "/cloud-init/") && !strings.HasPrefix(to, "/secrets/") {
			warn(fmt.Sprintf("the guest can't see the template %q", to),
				"Use a destination in /cloud-init, and read it from the CIDATA disk.")
		}
	}
	reachesGuest := func(c api.Check) bool { return c.Type != api.CheckTCP }
	if len(t.Ports) > 0 && !slices.ContainsFunc(t.Checks, reachesGuest) {
		warn("it counts as healthy even if its guest doesn't boot, because QEMU accepts TCP connections itself",
			"Add an http check.")
	}
}

// StartOverWarnings warns that a stopped batch job with several instances starts over instead of resuming. current may
// be nil.
func StartOverWarnings(current, next *api.Job) []api.Problem {
	if current == nil || !current.Stopped {
		return nil
	}
	if next.Type != api.JobBatch || next.Launches() {
		return nil
	}
	instances := 0
	for _, t := range next.Tasks {
		instances += t.Count
	}
	if instances < 2 {
		return nil
	}
	return []api.Problem{JobWarning(next.Name, fmt.Sprintf("job %q was stopped, so it starts over: all %d instances run, including those that had completed", next.Name, instances), "")}
}
