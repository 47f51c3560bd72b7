package status

import (
	"slices"

	"cube/api"
	"cube/fsm"
	"cube/scheduler/whatif"
)

// maxBackends is how many backends a namespace may have before it says nothing that a site is allowed to call one.
const maxBackends = 16

// outage is an api.Outage with the job that decides who may see it.
type outage struct {
	api.Outage
	owner string // the site's job, or else the task's
}

// jobTask names a task.
type jobTask struct{ job, task string }

// withSites turns the outages of tasks into those of the sites that need them. A task that no site needs keeps its own.
func withSites(s *fsm.Snapshot, ofTasks map[string][]api.Outage) map[string][]outage {
	if len(ofTasks) == 0 {
		return nil
	}
	type stop struct {
		node string
		api.Outage
	}
	stops := map[jobTask]stop{}
	for node, list := range ofTasks {
		for _, o := range list {
			stops[jobTask{o.Job, o.Task}] = stop{node, o}
		}
	}

	byNode, needed, calls := map[string][]outage{}, map[jobTask]bool{}, newCallGraph(s)
	for j := range s.Jobs() {
		for _, t := range j.Tasks {
			sites := whatif.Sites(t)
			if len(sites) == 0 || !keepsRunning(j, t) {
				continue
			}
			for _, n := range calls.needsOf(j, t) {
				stop, stopped := stops[n.jobTask]
				if !stopped {
					continue
				}
				needed[n.jobTask] = true
				for _, site := range sites {
					o := outage{stop.Outage, j.Name}
					o.Site = site
					o.Guess = n.guess
					byNode[stop.node] = append(byNode[stop.node], o)
				}
			}
		}
	}
	for node, list := range ofTasks {
		for _, o := range list {
			if !needed[jobTask{o.Job, o.Task}] {
				byNode[node] = append(byNode[node], outage{o, o.Job})
			}
		}
		slices.SortStableFunc(byNode[node], func(a, b outage) int { return b.Outcome.Rank() - a.Outcome.Rank() })
	}
	return byNode
}

func keepsRunning(j *api.Job, t *api.Task) bool {
	return !j.Stopped && !j.Type.Completes() && j.Slots(t) > 0
}

// callGraph knows which tasks call each other while they serve a visitor.
type callGraph struct {
	*fsm.Snapshot
	// backends has, by namespace, the tasks with ports in jobs without routes. They only exist for other jobs.
	backends map[string][]jobTask
}

func newCallGraph(s *fsm.Snapshot) *callGraph {
	g := &callGraph{Snapshot: s, backends: map[string][]jobTask{}}
	for j := range s.Jobs() {
		if slices.ContainsFunc(j.Tasks, func(t *api.Task) bool { return len(t.Routes) > 0 }) {
			continue
		}
		for _, t := range j.Tasks {
			if len(t.Ports) > 0 && keepsRunning(j, t) {
				g.backends[j.Namespace()] = append(g.backends[j.Namespace()], jobTask{j.Name, t.Name})
			}
		}
	}
	return g
}

// need is a task without which a site fails.
type need struct {
	jobTask
	guess bool
}

// needsOf returns what the sites of a task need. The task itself, its gateways and their depends_on are facts, and the
// rest is a guess.
func (g *callGraph) needsOf(j *api.Job, t *api.Task) (needs []need) {
	seen := map[jobTask]bool{}
	add := func(callee jobTask, guess bool) {
		if seen[callee] {
			return
		}
		for _, task := range g.Job(callee.job).WithDependencies(callee.task) {
			if next := (jobTask{callee.job, task}); !seen[next] {
				seen[next] = true
				needs = append(needs, need{next, guess})
			}
		}
	}
	add(jobTask{j.Name, t.Name}, false)
	for _, r := range t.Routes {
		if gateway, ok := g.ResolveService(r.Gateway().Service(j)); ok {
			add(jobTask{gateway.Job, gateway.Task}, false)
		}
	}
	for _, other := range j.Tasks {
		otherSite := len(other.Routes) > 0 && !slices.Contains(j.Callees, other.Name)
		if !otherSite && whatif.IsCalled(j, other) {
			add(jobTask{j.Name, other.Name}, true)
		}
	}
	for i := 0; i < len(needs); i++ {
		for _, callee := range g.calleesInOtherJobs(needs[i].jobTask) {
			add(callee, true)
		}
	}
	return needs
}

// calleesInOtherJobs returns the tasks that a task names in its environment, and the backends that it may call. An
// address is often in a secret, where Cube doesn't look.
func (g *callGraph) calleesInOtherJobs(caller jobTask) (callees []jobTask) {
	own := g.Job(caller.job)
	var names []string
	for _, m := range own.Task(caller.task).ServicesInEnv() {
		names = append(names, m.Name)
	}
	for _, h := range own.Task(caller.task).HostsInEnv() {
		if own.TaskCalled(h.Host) == nil {
			names = append(names, h.Host+"."+own.Namespace()+".ns")
		}
	}
	for _, name := range names {
		if target, ok := g.ResolveService(name); ok {
			callees = append(callees, jobTask{target.Job, target.Task})
		}
	}
	backends := g.backends[api.NamespaceOf(caller.job)]
	if len(backends) > maxBackends {
		return callees
	}
	for _, b := range backends {
		j := g.Job(b.job)
		isOpen := func(p api.Port) bool {
			return !j.IsLocalOnly(p) && p.Allow.Allows(j.Name, api.SlotName{Job: caller.job, Task: caller.task})
		}
		if slices.ContainsFunc(j.Task(b.task).Ports, isOpen) {
			callees = append(callees, b)
		}
	}
	return callees
}
