package status

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/problemkind"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// detectionLag is how much later Cube may notice a cause than its consequence. If a problem began even earlier, it
// has another cause.
const detectionLag = time.Minute

// causes relates problems to each other. It only follows what the state says: where instances and their data are, which
// nodes are edges, and depends_on. It guesses nothing from timing, other than that a cause comes first.
type causes struct {
	*fsm.Snapshot
	machines map[string]*api.Problem    // by node ID: why the node is out of service
	volumes  map[[2]string]*api.Problem // by node ID and name: why no instance can use the volume
	tasks    map[[2]string]*api.Problem // by job and task
	others   map[[2]string]*api.Problem // by kind and name
	lastEdge *api.Problem               // set if all edge nodes are down
	states   map[string]map[string]*taskState
}

// taskState sums up a task's instances.
type taskState struct {
	serves  bool         // at least one is healthy, or has done its work
	machine *api.Problem // the problem of a machine that keeps an instance from running
	volume  *api.Problem // the problem of a volume that keeps an instance from running
}

// groupByCause returns the problems that don't follow from another, with the rest as their consequences. It modifies
// all.
func groupByCause(reader *api.Permissions, s *fsm.Snapshot, all []api.Problem) (list []api.Problem) {
	if len(all) == 0 {
		return nil
	}
	c := newCauses(s, all)
	roots := make([]*api.Problem, len(all))
	for i := range all {
		roots[i] = c.rootOf(&all[i])
	}
	c.addSites(reader, all)
	for i, root := range roots {
		if p := all[i]; root != &all[i] {
			if p.Kind == api.KindStaleRecord && isPlannedReboot(c.Snapshot, root) && !c.isStillUp(root) {
				continue // The machine is back before a change to DNS would take effect.
			}
			if p.Severity == api.SeverityError && !p.Planned {
				root.Severity = p.Severity
			}
			if p.Kind == api.KindStaleRecord { // Recovering from the loss of a machine doesn't correct DNS.
				p.Reason = strings.TrimSpace(p.Reason + " " + p.Hint)
			}
			p.Hint = ""
			root.Consequences = append(root.Consequences, p)
		}
	}
	for i, root := range roots {
		isOver := root.Kind == api.KindReboot && !c.isStillUp(root) && len(root.Consequences) == 0
		if root == &all[i] && !isOver {
			list = append(list, *root)
		}
	}
	return list
}

func newCauses(s *fsm.Snapshot, all []api.Problem) *causes {
	c := &causes{Snapshot: s, machines: map[string]*api.Problem{}, volumes: map[[2]string]*api.Problem{},
		tasks: map[[2]string]*api.Problem{}, states: map[string]map[string]*taskState{},
		others: map[[2]string]*api.Problem{}}
	for i := range all {
		p := &all[i]
		switch problemkind.Of(p.Kind).Blocks {
		case problemkind.BlocksMachine:
			c.machines[p.NodeID] = p
		case problemkind.BlocksVolume:
			c.volumes[[2]string{p.NodeID, p.Name}] = p
		case problemkind.BlocksTask:
			c.tasks[[2]string{p.Name, p.Task}] = p
		default:
			c.others[[2]string{p.Kind, p.Name}] = p
		}
		if p.Kind == "backup-"+string(api.BackupRolledBack) {
			if v, _ := s.BackedUpVolumeAt(p.NodeID, p.Name); v.Rollback == fsm.RollbackConfirmed {
				c.volumes[[2]string{p.NodeID, p.Name}] = p
			}
		}
	}
	for _, n := range s.Edges() {
		if n.Edge.Local {
			continue
		}
		if n.Status != api.NodeDown {
			c.lastEdge = nil
			break
		}
		c.lastEdge = latest(c.lastEdge, c.machines[n.ID])
	}
	return c
}

// latest returns the problem that began last. Either may be nil.
func latest(a, b *api.Problem) *api.Problem {
	if a == nil {
		return b
	}
	if b != nil && b.Since.After(a.Since) {
		return b
	}
	return a
}

// rootOf returns the first cause of a problem, or the problem itself. Causes can't form a cycle: they only lead from
// routes to tasks, along depends_on, to volumes, and to machines.
func (c *causes) rootOf(p *api.Problem) *api.Problem {
	cause := c.causeOf(p)
	if cause == nil {
		return p
	}
	root := c.rootOf(cause)
	// A volume blocks its instance for certain, even if something else did before.
	if predates(p.Since, root) && root.Object != api.ProblemVolume {
		return p
	}
	return root
}

// predates reports whether something began too early to follow from a cause. It is false if its start is unknown.
func predates(began time.Time, cause *api.Problem) bool {
	return !began.IsZero() && cause.Since.Sub(began) > detectionLag
}

// causeOf returns nil if Cube knows no other problem that explains p.
func (c *causes) causeOf(p *api.Problem) *api.Problem {
	for _, relation := range problemkind.Of(p.Kind).Causes {
		if cause := c.follow(relation, p); cause != nil {
			return cause
		}
	}
	return nil
}

func (c *causes) follow(relation problemkind.Cause, p *api.Problem) *api.Problem {
	switch machine := c.machines[p.NodeID]; relation {
	case problemkind.OwnMachine:
		return machine
	case problemkind.AbsentMachine:
		if machine != nil && !c.isStillUp(machine) {
			return machine
		}
	case problemkind.InstanceMachine:
		return c.state(p.Name, p.Task).machine
	case problemkind.InstanceVolume:
		return c.state(p.Name, p.Task).volume
	case problemkind.Dependency:
		return c.dependencyOf(p.Name, p.Task)
	case problemkind.TaskOutage:
		return c.siteOutageOf(p.Name, p.Task, p.Since)
	case problemkind.TaskError:
		return c.failureOf(p.Name, p.Task)
	case problemkind.StuckDrain:
		return c.drainOf(p)
	case problemkind.LastEdge:
		return c.lastEdge
	case problemkind.FullDisk:
		return c.others[[2]string{api.KindDiskFull, p.Name}]
	case problemkind.NoLeader:
		return c.others[[2]string{api.KindNoLeader, ""}]
	case problemkind.BlockingRun:
		return c.blockerOf(p.Name)
	}
	return nil
}

// drainOf returns the stuck drain of a node that a waiting task has to leave, or nil.
func (c *causes) drainOf(p *api.Problem) *api.Problem {
	if p.Kind != api.KindWaiting {
		return nil
	}
	for row := range c.JobRows(p.Name) {
		if row.Task != p.Task || !row.Live() {
			continue
		}
		if drain := c.others[[2]string{api.KindDrainStuck, c.NodeName(row.Node)}]; drain != nil {
			return drain
		}
	}
	return nil
}

// isStillUp reports whether a machine's problem is a reboot that has not begun.
func (c *causes) isStillUp(machine *api.Problem) bool {
	return machine.Kind == api.KindReboot && c.Node(machine.NodeID).AwaitsReboot()
}

// failureOf returns the error of a task, or nil. An empty name selects any task of the job.
func (c *causes) failureOf(job, task string) *api.Problem {
	for _, t := range cmp.Or(c.Job(job), &api.Job{}).Tasks {
		if task != "" && task != t.Name {
			continue
		}
		if p := c.tasks[[2]string{job, t.Name}]; p != nil && p.Severity == api.SeverityError {
			return p
		}
	}
	return nil
}

// blockerOf returns the problem of a job's latest run, if that is waiting for a node.
func (c *causes) blockerOf(job string) (found *api.Problem) {
	c.Launches().Each(job, func(run string) bool {
		for _, t := range c.Job(run).Tasks {
			if p := c.tasks[[2]string{run, t.Name}]; p != nil && p.Kind == api.KindWaiting {
				found = p
			}
		}
		return false
	})
	return found
}

// outageOf returns why none of a task's instances serves. It is nil if one does, or if no problem explains it. A task
// that keeps crashing counts as down, although it may look healthy between two crashes.
func (c *causes) outageOf(job, task string) *api.Problem {
	state, own := c.state(job, task), c.tasks[[2]string{job, task}]
	if state.serves {
		return nil
	}
	// A crash stays in the list for a while. If the task's machine has failed since, that is why it is down now.
	if own != nil && state.machine != nil && state.machine.Since.After(own.Since) && isCrash(own) {
		return state.machine
	}
	return cmp.Or(own, state.machine, state.volume)
}

func isCrash(p *api.Problem) bool {
	return p.Kind == api.KindCrashing || p.Kind == api.KindRestarted || p.Kind == api.KindOutOfMemory
}

// siteOutageOf is like outageOf for a task that serves a site, which may be known to have failed at the given time. If
// the task had a problem before, but its site only failed along with a dependency, that dependency is the cause.
func (c *causes) siteOutageOf(job, task string, failedAt time.Time) *api.Problem {
	own, dependency := c.outageOf(job, task), c.dependencyOf(job, task)
	if own == nil || !c.stopsInstances(dependency) {
		return own
	}
	if root := c.rootOf(dependency); root.Since.After(c.rootOf(own).Since) && !predates(failedAt, root) {
		return dependency
	}
	return own
}

// dependencyOf returns the outage of a task that the given one depends on, or nil.
func (c *causes) dependencyOf(job, task string) *api.Problem {
	j := c.Job(job)
	if j == nil || j.Task(task) == nil { // The problem may come from an earlier state.
		return nil
	}
	for _, other := range j.WithDependencies(task)[1:] {
		if p := c.outageOf(job, other); p != nil && !j.MustComplete(j.Task(other)) { // A migration serves nobody.
			return p
		}
	}
	return nil
}

func (c *causes) state(job, task string) taskState {
	if c.states[job] == nil {
		c.states[job] = c.scan(c.Job(job))
	}
	return *cmp.Or(c.states[job][task], &taskState{})
}

// scan returns the states of a job's tasks. j may be nil.
func (c *causes) scan(j *api.Job) map[string]*taskState {
	states := map[string]*taskState{}
	if j == nil {
		return states
	}
	for _, t := range j.Tasks {
		states[t.Name] = &taskState{}
	}
	rows := slices.Collect(c.JobRows(j.Name))
	for i, row := range rows {
		t := j.Task(row.Task)
		surplus := t == nil || int(row.Slot) >= j.Slots(t)
		if surplus {
			continue
		}
		state, machine := states[t.Name], c.machineOf(&row)
		isReplaced := i+1 < len(rows) && rows[i+1].Task == row.Task && rows[i+1].Slot == row.Slot
		if machine == nil && c.serves(&row) {
			state.serves = true
		} else if !isReplaced {
			state.machine = latest(state.machine, machine)
		}
	}
	for b := range c.VolumeBindings(j.VolumeOwner(), "") {
		if state := states[b.Task]; state != nil {
			state.volume = cmp.Or(state.volume, c.volumes[[2]string{b.NodeID, b.Volume}])
		}
	}
	return states
}

func (c *causes) serves(row *model.AllocationRow) bool {
	if row.Phase == api.PhaseComplete {
		return row.Desired == api.DesiredRun
	}
	own := c.tasks[[2]string{row.Job, row.Task}]
	keepsCrashing := row.Failure != model.FailureNone && own != nil && own.Kind == api.KindCrashing
	return row.Live() && row.Health == api.HealthHealthy && !keepsCrashing
}

// machineOf returns the problem of the machine that keeps an instance from serving, or nil.
func (c *causes) machineOf(row *model.AllocationRow) *api.Problem {
	healthy := row.Live() && row.Health == api.HealthHealthy
	ownFault := row.Failure != model.FailureNone && row.Failure != model.FailureEngine
	machine := c.machines[row.Node]
	switch {
	case row.Phase == api.PhaseComplete:
		return nil
	case machine != nil && machine.Kind != api.KindNodeUnhealthy && !c.isStillUp(machine):
		// This also applies just after a reboot. The instance may be healthy again, but its callers recover later.
		return machine
	case healthy || ownFault:
		return nil
	case machine != nil:
		return machine
	}
	// A replacement that is still starting is missing for the same reason as the instance before it.
	before, ok := c.Row(row.Replaces)
	replacesLost := ok && before.Phase == api.PhaseLost
	if replacesLost && row.Health != api.HealthUnhealthy {
		return c.machines[before.Node]
	}
	return nil
}

const maxSites = 100

// addSites tells each cause which sites suffer from it. It doesn't wait for the edges, which only notice if a site has
// visitors.
func (c *causes) addSites(reader *api.Permissions, all []api.Problem) {
	reported := map[[2]string]*api.Problem{} // by job and task
	troubled := map[string]bool{}
	for i, p := range all {
		troubled[p.Job] = true
		if p.Kind == api.KindRouteFailing {
			reported[[2]string{p.Name, p.Task}] = &all[i]
		}
	}
	lists := map[*api.Problem]*wording.Sites{}
	for j := range c.RoutedJobs() {
		summary := c.Summary(j.Name)
		healthy := !troubled[j.Name] && summary.Healthy >= summary.Desired
		if !reader.Sees(j.Name) || healthy {
			continue
		}
		for _, claim := range j.RouteClaims() {
			if c.ShouldServe(j.Name, claim.Name) {
				c.addSite(lists, claim, reported[[2]string{j.Name, claim.Task}])
			}
		}
	}
	for p, l := range lists {
		p.Sites = slices.Concat(l.Down, l.Lacking, l.Failing)
		p.Sites = p.Sites[:min(len(p.Sites), maxSites)]
		p.SitesDown = len(l.Down)
		*p = wording.WithImpact(*p, *l)
	}
}

// addSite lists a site under its cause, if it suffers. reported is the edges' report about its task, or nil.
func (c *causes) addSite(lists map[*api.Problem]*wording.Sites, site api.RouteClaim, reported *api.Problem) {
	redirects := slices.ContainsFunc(c.Job(site.Job).Task(site.Task).Routes, func(r api.Route) bool {
		return r.Pattern() == site.Name && r.Redirect != ""
	})
	cause, failure := c.lastEdge, api.RouteFailure{Cause: api.OutcomeNoEdge, Percent: 100, Down: true}
	if cause == nil && redirects { // The edge answers by itself.
		return
	}
	if cause == nil && c.stopsInstances(c.outageOf(site.Job, site.Task)) {
		cause = c.siteOutageOf(site.Job, site.Task, time.Time{})
		failure.Cause = api.OutcomeNoInstance
	}
	failures := c.RouteFailures(site.Job)
	i := slices.IndexFunc(failures, func(f api.RouteFailure) bool { return f.Route == site.Name })
	switch {
	case i >= 0 && reported != nil:
		// Without an instance, the edges' share only lags behind. A task that crashes may serve in between.
		if cause == nil || isCrash(cause) {
			failure = failures[i]
		}
		cause = reported
	case cause == nil:
		cause, failure = c.dependencyOf(site.Job, site.Task), api.RouteFailure{}
	}
	if !c.stopsInstances(cause) {
		return
	}
	root := c.rootOf(cause)
	l := cmp.Or(lists[root], &wording.Sites{})
	lists[root] = l
	switch {
	case failure.Down:
		l.Down = append(l.Down, site.Name)
	case failure.Cause != "":
		l.Failing = append(l.Failing, site.Name)
	default:
		l.Lacking = append(l.Lacking, site.Name)
	}
	if failure.Percent > l.Worst.Percent {
		l.Worst = failure
	}
}

// stopsInstances is false for nil, and for the problems during which instances may well be serving.
func (c *causes) stopsInstances(p *api.Problem) bool {
	return p != nil && p.Kind != api.KindNodeDisconnected && p.Kind != api.KindReboot
}
