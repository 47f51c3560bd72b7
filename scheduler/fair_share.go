package scheduler

import (
	"cmp"
	"math"
	"slices"

	"cube/api"
)

// turnSize is the fraction of the cluster by which a namespace may overtake the next one before its turn ends. Each
// turn costs a plan, so filling a whole cluster takes at most about a hundred.
const turnSize = 0.01

// fairShares lets namespaces take turns by dominant resource fairness (Ghodsi et al., NSDI 2011). The one with the
// smallest share goes first. When it has overtaken the next one, the plan ends, and the next plan sorts them again.
// The zero value never ends a turn.
type fairShares struct {
	capacity api.Resources
	used     map[string]api.QuotaUsage // by namespace, including this plan's placements
	ceilings map[string]float64        // by job: the share of its namespace at which its turn ends
	ahead    map[string]int            // by job: the instances that it may still place out of turn
}

// takeTurns reorders the evaluations within each priority by their namespaces' shares.
func takeTurns(s State, ordered []*api.Evaluation, usage func(string) api.QuotaUsage) (f fairShares) {
	if usage == nil || !slices.ContainsFunc(ordered, func(e *api.Evaluation) bool {
		return api.NamespaceOf(e.Job) != api.NamespaceOf(ordered[0].Job)
	}) {
		return f
	}
	for n := range s.Nodes() {
		if n.Ready() {
			f.capacity = f.capacity.Add(n.Resources)
		}
	}
	const outOfTurn = -1
	shares := make(map[api.ID]float64, len(ordered))
	for _, e := range ordered {
		namespace := api.NamespaceOf(e.Job)
		if _, ok := f.used[namespace]; !ok {
			set(&f.used, namespace, usage(namespace))
		}
		shares[e.ID] = f.share(namespace)
		if n := roomMade(s, e); n > 0 {
			set(&f.ahead, e.Job, n)
			shares[e.ID] = outOfTurn
		}
	}
	slices.SortStableFunc(ordered, func(x, y *api.Evaluation) int {
		return cmp.Or(cmp.Compare(y.Priority, x.Priority), cmp.Compare(shares[x.ID], shares[y.ID]))
	})
	ceiling := math.Inf(1)
	for i := len(ordered) - 2; i >= 0; i-- {
		switch e, next := ordered[i], ordered[i+1]; {
		case e.Priority != next.Priority || shares[e.ID] == outOfTurn:
			ceiling = math.Inf(1)
		case api.NamespaceOf(e.Job) != api.NamespaceOf(next.Job):
			ceiling = shares[next.ID] + turnSize
		}
		set(&f.ceilings, ordered[i].Job, ceiling)
	}
	return f
}

// roomMade returns for how many instances a job has made room, by preempting others or by stopping its own in order to
// replace them. That room is not up for sharing: otherwise, updating a database in a full cluster would give its place
// away.
func roomMade(s State, e *api.Evaluation) int {
	if e.NumReserved() > 0 {
		return math.MaxInt // Only trusted callers can set a priority that preempts ordinary jobs.
	}
	type place struct {
		task string
		slot int
	}
	var vacated map[place]bool
	job := s.Job(e.Job)
	for row := range s.JobRows(e.Job) {
		if job != nil && row.Desired == api.DesiredStop && row.Phase == api.PhaseComplete &&
			row.ModifyIndex > e.SeenIndex {
			if t := job.Task(row.Task); t != nil && int(row.Slot) < job.Slots(t) {
				set(&vacated, place{row.Task, int(row.Slot)}, true)
			}
		}
	}
	return len(vacated)
}

// share returns the namespace's dominant share: the larger of its fractions of the cluster's CPU and memory.
func (f *fairShares) share(namespace string) float64 {
	used := f.used[namespace]
	return max(float64(used.CPU)*inverse(f.capacity.CPU), float64(used.Memory)*inverse(f.capacity.Memory))
}

// charge adds a placement to the usage of the job's namespace.
func (f *fairShares) charge(job string, held api.Resources) {
	if f.used != nil {
		namespace := api.NamespaceOf(job)
		f.used[namespace] = f.used[namespace].AddInstances(1, held)
	}
	if _, ok := f.ahead[job]; ok {
		f.ahead[job]--
	}
}

// turnIsOver reports whether the job has to let another namespace go first.
func (f *fairShares) turnIsOver(job string) bool {
	if f.ahead[job] < 0 { // Ending at zero would cost a plan for each job that only replaces its instances.
		return true
	}
	ceiling, ok := f.ceilings[job]
	return ok && f.share(api.NamespaceOf(job)) >= ceiling
}
