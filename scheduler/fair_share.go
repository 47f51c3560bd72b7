package scheduler

import (
	"cmp"
	"math"
	"slices"

	"cube/api"
	"cube/internal/model"
)

// turnSize is the fraction of the cluster by which a namespace may overtake the next one before its turn ends. Each
// turn costs a plan, so filling a whole cluster takes at most about a hundred.
const turnSize = 0.01

// maxNodeWeight caps the size of a node, as a multiple of the median size. Nodes report their own size. Without the
// cap, a node that claims to be huge would bring every namespace's share close to zero.
const maxNodeWeight = 10

// resource is something that namespaces have a share of: CPU, memory, disk space, or one type of device.
type resource struct {
	name   string
	device bool
}

// amounts has a quantity of each resource.
type amounts map[resource]int64

func (a amounts) add(r api.Resources) {
	a[resource{name: "cpu"}] += r.CPU
	a[resource{name: "memory"}] += r.Memory
	a[resource{name: "disk"}] += r.Disk
}

func amountsOf(r model.Reserved) amounts {
	a := amounts{}
	a.add(r.Resources)
	for kind, n := range r.Devices {
		a[resource{kind, true}] = n
	}
	return a
}

// sharedCapacity returns what the ready nodes have.
func sharedCapacity(s State) amounts {
	var cpu, memory, disk []int64
	devices := map[string][]int64{}
	for n := range s.Nodes() {
		if !n.Ready() {
			continue
		}
		cpu = append(cpu, n.Resources.CPU)
		memory = append(memory, n.Resources.Memory)
		disk = append(disk, n.Resources.Disk)
		for _, g := range n.Devices {
			devices[g.Type] = append(devices[g.Type], int64(len(g.IDs))*api.WholeDevice)
		}
	}
	total := amounts{}
	total.add(api.Resources{CPU: cappedSum(cpu), Memory: cappedSum(memory), Disk: cappedSum(disk)})
	for kind, sizes := range devices {
		total[resource{kind, true}] = cappedSum(sizes)
	}
	return total
}

// cappedSum adds up the sizes of nodes; see maxNodeWeight. It overwrites its argument.
func cappedSum(sizes []int64) (sum int64) {
	sizes = slices.DeleteFunc(sizes, func(n int64) bool { return n <= 0 })
	slices.Sort(sizes)
	for _, n := range sizes {
		sum += min(n, maxNodeWeight*sizes[(len(sizes)-1)/2])
	}
	return sum
}

// fairShares lets namespaces take turns by dominant resource fairness (Ghodsi et al., NSDI 2011). The one with the
// smallest share goes first. When it has overtaken the next one, the plan ends, and the next plan sorts them again.
// The zero value never ends a turn.
type fairShares struct {
	capacity amounts
	used     map[api.Root]amounts // by namespace, including this plan's placements
	ceilings map[string]float64   // by job: the share of its namespace at which its turn ends
	ahead    map[string]int       // by job: the instances that it may still place out of turn
}

// takeTurns reorders the evaluations within each priority by their namespaces' shares.
func takeTurns(s State, ordered []*api.Evaluation, usage func(api.Root) model.Reserved) (f fairShares) {
	differsFromFirst := func(e *api.Evaluation) bool {
		return api.RootNamespaceOf(e.Job) != api.RootNamespaceOf(ordered[0].Job)
	}
	if usage == nil || !slices.ContainsFunc(ordered, differsFromFirst) {
		return f
	}
	f.capacity = sharedCapacity(s)
	const outOfTurn = -1 // sorts before every real share
	shares := make(map[api.ID]float64, len(ordered))
	for _, e := range ordered {
		namespace := api.RootNamespaceOf(e.Job)
		if _, ok := f.used[namespace]; !ok {
			set(&f.used, namespace, amountsOf(usage(namespace)))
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
	// A job's turn ends when its namespace is turnSize ahead of the next namespace with the same priority.
	ceiling := math.Inf(1)
	for i := len(ordered) - 2; i >= 0; i-- {
		e, next := ordered[i], ordered[i+1]
		switch {
		case e.Priority != next.Priority || shares[e.ID] == outOfTurn:
			ceiling = math.Inf(1)
		case api.RootNamespaceOf(e.Job) != api.RootNamespaceOf(next.Job):
			ceiling = shares[next.ID] + turnSize
		}
		set(&f.ceilings, ordered[i].Job, ceiling)
	}
	return f
}

// roomMade returns the number of instances for which a job has made room. A job makes room by preempting other jobs, or
// by stopping its own instances to replace them. The job may use that room out of turn. Otherwise, a database in a full
// cluster could lose its place to another namespace during an update.
func roomMade(s State, e *api.Evaluation) int {
	job := s.Job(e.Job)
	if job == nil {
		return 0
	}
	if e.NumReserved() > 0 && !job.Together {
		return math.MaxInt // Only trusted callers can set a priority that preempts ordinary jobs.
	}
	type place struct {
		task string
		slot int
	}
	var vacated map[place]bool
	for row := range s.JobRows(e.Job) {
		stopped := row.Desired == api.DesiredStop && row.Phase == api.PhaseComplete
		if !stopped || row.ModifyIndex <= e.SeenIndex {
			continue
		}
		if t := job.Task(row.Task); t != nil && int(row.Slot) < job.Slots(t) {
			set(&vacated, place{row.Task, int(row.Slot)}, true)
		}
	}
	return len(vacated)
}

// share returns the namespace's dominant share: the largest fraction that it has of any resource.
func (f *fairShares) share(namespace api.Root) (dominant float64) {
	for r, n := range f.used[namespace] {
		dominant = max(dominant, float64(n)*inverse(f.capacity[r]))
	}
	return dominant
}

// charge adds a placement to the usage of the job's namespace.
func (f *fairShares) charge(job string, held api.Resources, devices []api.DeviceClaim) {
	if used := f.used[api.RootNamespaceOf(job)]; used != nil {
		used.add(held)
		for _, c := range devices {
			used[resource{c.Type, true}] += int64(c.Share)
		}
	}
	if _, ok := f.ahead[job]; ok {
		f.ahead[job]--
	}
}

// turnIsOver reports whether the job has to let another namespace go first.
func (f *fairShares) turnIsOver(job string) bool {
	// The turn ends below zero, not at zero. Otherwise, every job that only replaces its instances would end the plan.
	if f.ahead[job] < 0 {
		return true
	}
	ceiling, ok := f.ceilings[job]
	return ok && f.share(api.RootNamespaceOf(job)) >= ceiling
}
