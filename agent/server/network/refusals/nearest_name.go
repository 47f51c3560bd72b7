package refusals

import (
	"strings"

	"github.com/agext/levenshtein"

	"cube/api"
	"cube/fsm"
)

// maxComparisons keeps the search for a similar name at about a millisecond.
const maxComparisons = 500

// searchList returns the names that a job's resolver tries for a single word.
func searchList(job, word string) []string {
	return []string{api.ServiceName(job, word), api.JobDomain(api.QualifiedName(api.NamespaceOf(job), word))}
}

// namesTried returns the service names that would have answered a failed lookup.
func namesTried(e entry) []string {
	if e.target.Kind == api.UnresolvedWord {
		return searchList(e.caller.Job, e.target.Name)
	}
	// A resolver that has cached the answer from its second search domain only repeats the query for the first.
	if word, ok := strings.CutSuffix(e.target.Name, "."+api.JobDomain(e.caller.Job)); ok {
		return searchList(e.caller.Job, word)
	}
	return []string{api.ResolveServiceName(api.NamespaceOf(e.caller.Job), e.target.Name)}
}

// resolve returns the target of the first name that resolves.
func (x *Explainer) resolve(names ...string) (fsm.ServiceTarget, bool) {
	for _, name := range names {
		if target, ok := x.snapshot.ResolveService(name); ok && !x.snapshot.Job(target.Job).Stopped {
			return target, true
		}
	}
	return fsm.ServiceTarget{}, false
}

// hostName returns the shortest name under which the job caller reaches a task.
func (x *Explainer) hostName(caller string, job *api.Job, task *api.Task) string {
	want := fsm.ServiceTarget{Job: job.Name, Task: task.Name, Slot: fsm.AllSlots}
	for _, word := range []string{task.Name, api.ShortName(job.Name)} {
		if got, _ := x.resolve(searchList(caller, word)...); got == want {
			return word
		}
	}
	if got, _ := x.resolve(api.JobDomain(job.Name)); got == want {
		return api.ServiceHost(api.NamespaceOf(caller), api.JobDomain(job.Name))
	}
	return api.ServiceHost(api.NamespaceOf(caller), api.ServiceName(job.Name, task.Name))
}

// namesakeHost returns the name of the caller's own copy of another namespace's task, or "" if it has none. task may be
// nil.
func (x *Explainer) namesakeHost(caller string, job *api.Job, task *api.Task) string {
	if task == nil || job.Namespace() == api.NamespaceOf(caller) {
		return ""
	}
	own := x.snapshot.Job(api.QualifiedName(api.NamespaceOf(caller), api.ShortName(job.Name)))
	if own == nil || own.Task(task.Name) == nil {
		return ""
	}
	return x.hostName(caller, own, own.Task(task.Name))
}

// nearest returns the task that a failed lookup was probably meant for, among those that the reader may see. It stays
// in the name's namespace, or it would lead staging to production.
func (x *Explainer) nearest(e entry) (job *api.Job, task *api.Task) {
	for _, name := range namesTried(e) {
		j, t := taskOf(x.snapshot, name)
		if t == nil {
			continue
		}
		if !j.Launches() && x.reader.Sees(j.Name) {
			return j, t
		}
	}
	var m matcher
	m.namespace, m.name = api.SplitServiceName(api.NamespaceOf(e.caller.Job), e.target.Name)
	m.consider(x.snapshot.Job(e.caller.Job))
	for j := range x.snapshot.Jobs() {
		if j.Name != e.caller.Job && x.reader.Sees(j.Name) {
			m.consider(j)
		}
	}
	return m.job, m.task
}

// matcher finds the service whose name is most like a given one. Of two equal ones, it keeps the first.
type matcher struct {
	namespace, name string
	comparisons     int

	job      *api.Job
	task     *api.Task
	distance int
}

func (m *matcher) consider(j *api.Job) {
	namespace, short := api.SplitName(j.Name)
	if namespace != m.namespace || j.Stopped {
		return
	}
	if j.Launches() || j.Parent != "" {
		return
	}
	for _, t := range j.Tasks {
		if len(t.Ports) == 0 {
			continue
		}
		// A name also matches if only its first label is right. The rest then counts as the distance.
		first, rest, _ := strings.Cut(m.name, ".")
		matches := first == t.Name || first == short
		d := len(rest)
		if edits, similar := m.compare(j, t); similar {
			d, matches = edits, true
		}
		if !matches {
			continue
		}
		if m.task == nil || d < m.distance {
			m.job = j
			m.task = t
			m.distance = d
		}
	}
}

// compare returns the edit distance to the nearest of a task's names, if that is small enough for a typo.
func (m *matcher) compare(j *api.Job, t *api.Task) (distance int, similar bool) {
	m.comparisons++
	if m.comparisons > maxComparisons {
		return 0, false
	}
	distance = len(m.name)
	names := []string{t.Name, api.ShortName(j.Name), api.ServiceName(api.ShortName(j.Name), t.Name)}
	for _, name := range names {
		distance = min(distance, levenshtein.Distance(m.name, name, nil))
	}
	return distance, distance <= min(3, len(m.name)/3+1)
}
