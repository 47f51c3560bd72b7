package wording

import (
	"fmt"
	"strconv"

	"cube/api"
	"cube/internal/model"
)

// Refusal holds the facts about a refusal that its reader may see.
type Refusal struct {
	model.RefusedTarget
	Caller api.SlotName // zero if the reader may not see the caller
	Count  uint64
	// Hidden is set if the reader may not see the target.
	Hidden bool
	// Job and Task are the target or, for a name that doesn't resolve, the nearest match. They may be nil.
	Job  *api.Job
	Task *api.Task
	// Declared is the port of Task that the caller wanted, if there is one.
	Declared *api.Port
	// Host is the name under which the caller reaches Task.
	Host string
	// OwnHost is set if Task is in another namespace, and the caller's has a task of the same name. It leads there.
	OwnHost string
}

// Summary says what happened.
func (r *Refusal) Summary() string {
	who, what := r.Caller.String(), ""
	if r.Caller.Job == "" {
		who = "a task in another namespace"
	}
	switch {
	case r.Kind == api.UnresolvedWord:
		what = fmt.Sprintf("can't resolve %q", r.Name)
	case r.Kind == api.UnresolvedName:
		what = fmt.Sprintf("can't resolve %q", r.Name+"."+api.Zone)
	case r.Kind == api.RefusedMetadata:
		what = "was refused access to the metadata service at " + r.Name
	case r.Kind == api.RefusedAddress:
		what = "was refused access to " + r.Name + " on port " + r.port()
	case r.Hidden:
		what = "was refused by port " + r.port() + " of a task in another namespace"
	case r.Kind == api.RefusedNeighbor:
		what = "was refused access to port " + r.port() + " at the container address of " + r.Host
	default:
		what = "was refused by " + r.Host + ":" + r.port()
	}
	if r.Count == 1 {
		return who + " " + what
	}
	return fmt.Sprintf("%s %s (%d times)", who, what, r.Count)
}

func (r *Refusal) port() string {
	if r.UDP {
		return fmt.Sprintf("%d/udp", r.Port)
	}
	return strconv.Itoa(int(r.Port))
}

// Fix says what to change.
func (r *Refusal) Fix() string {
	switch {
	case r.OwnHost != "":
		return fmt.Sprintf("that is in another namespace: use %q, which means the caller's own", r.OwnHost)
	case r.Kind == api.UnresolvedWord || r.Kind == api.UnresolvedName:
		return r.nameFix()
	case r.Kind == api.RefusedMetadata:
		return fmt.Sprintf("if it needs the node's cloud credentials, add metadata = true to task %q", r.Caller.Task)
	case r.Kind == api.RefusedPort && r.Hidden:
		return fmt.Sprintf("ask its owners to add %q to the port's allow list",
			api.NamespaceOf(r.Caller.Job)+":"+api.ShortName(r.Caller.Job))
	case r.Task != nil && r.Job.IsCompose() && (r.Kind == api.RefusedPort || !r.declaredAllows()):
		return r.composeFix()
	case r.Kind == api.RefusedPort && r.Declared == nil:
		return r.undeclaredFix()
	case r.Kind == api.RefusedPort:
		return r.allowFix()
	case r.Task == nil:
		return "connect to a service name instead. 'cube service' lists them"
	case r.Declared == nil:
		return fmt.Sprintf("%s, and connect to %s:%d", r.addPort(), r.Host, r.Port)
	case r.Declared.ServicePort() == 0:
		return fmt.Sprintf("add at = 80 to port %q of %s, and connect to %s:80", r.Declared.Label, r.task(), r.Host)
	}
	return fmt.Sprintf("connect to %s:%d instead", r.Host, r.Declared.ServicePort())
}

func (r *Refusal) task() string {
	if api.ShortName(r.Job.Name) == r.Task.Name {
		return fmt.Sprintf("task %q", r.Job.Name)
	}
	return fmt.Sprintf("task %q", r.Job.Name+"/"+r.Task.Name)
}

func (r *Refusal) nameFix() string {
	switch {
	case r.Task == nil:
		return "no service has this name. 'cube service' lists them"
	case len(r.Task.Ports) == 0 && r.Job.IsCompose():
		return r.composeFix()
	case len(r.Task.Ports) == 0:
		return "add a port block to " + r.task() + ", because only tasks with ports have names"
	case r.Job.Stopped:
		return fmt.Sprintf("job %q is stopped", r.Job.Name)
	}
	return fmt.Sprintf("did you mean %q?", r.Host)
}

func (r *Refusal) declaredAllows() bool {
	return r.Declared != nil && r.Declared.Allow.Allows(r.Job.Name, r.Caller)
}

func (r *Refusal) composeFix() string {
	if r.Caller.Job == r.Job.Name {
		return "across machines, only declared ports work: " + DeclarePort(r.Job, r.Task, int(r.Port))
	}
	return "projects are closed to each other: " + r.openFix()
}

// openFix says how to declare a port of a task, and open it to the caller.
func (r *Refusal) openFix() string {
	entry := "JOB"
	if r.Caller.Job != "" {
		entry = api.AllowEntry(r.Job.Name, r.Caller.Job)
	}
	if !r.Job.IsCompose() {
		return fmt.Sprintf("give %s a port block that isn't bound to 127.0.0.1, with allow = [%q]", r.task(), entry)
	}
	return fmt.Sprintf("give service %s of job %q the port under expose, and x-cube: {allow: [%q]} (in a task file, a port block without an address, with allow = [%[3]q])", r.Task.Name, r.Job.Name, entry)
}

// DeclarePort says how to declare a port of a task. number is 0 if it isn't known.
func DeclarePort(j *api.Job, t *api.Task, number int) string {
	switch {
	case j.IsCompose() && number == 0:
		return fmt.Sprintf("list the port of %s under expose (in a task file, give it a port block)", t.Name)
	case j.IsCompose():
		return fmt.Sprintf(`give %s expose: [%d] (in a task file, port "p%[2]d" { to = %[2]d })`, t.Name, number)
	case number == 0:
		return fmt.Sprintf("give task %q a port block", t.Name)
	}
	return fmt.Sprintf(`add port "p%d" { to = %[1]d } to task %q`, number, t.Name)
}

// ClosedTaskWarning says that a caller has the address of a task that has no port for it.
func ClosedTaskWarning(caller api.SlotName, j *api.Job, t *api.Task) api.Problem {
	r := &Refusal{Caller: caller, Job: j, Task: t}
	summary := fmt.Sprintf("job %q has the address of %s, which would refuse it", caller.Job, r.task())
	if j.IsCompose() || len(t.Ports) == 0 {
		return JobWarning(caller.Job, summary, "To let it in, "+r.openFix()+".")
	}
	return JobWarning(caller.Job, summary,
		fmt.Sprintf("Check the number of the port, and add %q to its allow list.", api.AllowEntry(j.Name, caller.Job)))
}

func (r *Refusal) allowFix() string {
	port := fmt.Sprintf("port %q of %s", r.Declared.Label, r.task())
	entry := api.AllowEntry(r.Job.Name, r.Caller.Job)
	switch {
	case r.Caller.Job == "":
		return `if you expect this caller, add its "namespace:job" to allow in ` + port
	case r.Declared.Allow == nil: // A list with only the caller would lock out the port's own namespace.
		return fmt.Sprintf("add allow = [%q, %q] to %s", api.AllowOwnNamespace, entry, port)
	}
	return fmt.Sprintf("add %q to allow in %s", entry, port)
}

func (r *Refusal) undeclaredFix() string {
	var numbers []int
	for _, p := range r.Task.Ports {
		if p.UDP() != r.UDP {
			continue
		}
		switch {
		case p.ServicePort() == 0:
			if api.TraitsOf(r.Task.Driver).Sandboxed {
				return fmt.Sprintf("add at = %d to port %q of %s", r.Port, p.Label, r.task())
			}
		case p.To == int(r.Port) || p.Static == int(r.Port):
			return fmt.Sprintf("connect to %s:%d instead", r.Host, p.ServicePort())
		default:
			numbers = append(numbers, p.ServicePort())
		}
	}
	if len(numbers) == 1 {
		return fmt.Sprintf("connect to port %d, or %s", numbers[0], r.addPort())
	}
	return r.addPort()
}

func (r *Refusal) addPort() string {
	key := "to"
	if api.TraitsOf(r.Task.Driver).HostNetwork() {
		key = "static"
	}
	if r.UDP {
		return fmt.Sprintf(`add a port with %s = %d and protocol = "udp" to %s`, key, r.Port, r.task())
	}
	return fmt.Sprintf(`add port "p%d" { %s = %[1]d } to %[3]s`, r.Port, key, r.task())
}

// RefusalProblem returns the problem of a job whose call was refused. other is the problem that the job has anyway, or
// nil. It isn't modified.
func RefusalProblem(job string, v api.RefusalView, other *api.Problem) *api.Problem {
	if other != nil {
		p := *other
		p.Reason += " Also, " + endSentence(v.String())
		return &p
	}
	if v.Kind == api.BrokenTunnel {
		return new(refusalProblem(job, v.Task, "cut off from another node", "Job "+endSentence(v.String())))
	}
	summary := "a connection was refused"
	if v.Kind == api.UnresolvedWord || v.Kind == api.UnresolvedName {
		summary = "a name doesn't resolve"
	}
	return new(refusalProblem(job, v.Task, summary, "Instance "+endSentence(v.String())))
}

func refusalProblem(job, task, summary, why string) api.Problem {
	return rated(api.Problem{ID: "refused/" + job, Kind: api.KindRefused, Object: api.ProblemJob, Name: job, Job: job,
		Task: task, Summary: summary, Reason: why})
}

func endSentence(text string) string {
	if text[len(text)-1] == '?' {
		return text
	}
	return text + "."
}

// UnknownAllowEntry warns about an entry in a port's allow list that names no job, or no task of its job.
func UnknownAllowEntry(job, port, entry string) api.Problem {
	return JobWarning(job, fmt.Sprintf("job %q: port %q allows %q, but namespace %q has no such job or task", job, port,
		entry, api.NamespaceOf(job)), `Entries have the form "job", "job/task" or "namespace:job".`)
}
