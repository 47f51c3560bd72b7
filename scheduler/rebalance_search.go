package scheduler

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strconv"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// Cluster extends State with the ability to list all jobs.
type Cluster interface {
	State
	// Jobs yields the current version of each job, sorted by name.
	Jobs() iter.Seq[*api.Job]
}

// Relocation is a proposed move of an instance to another node.
type Relocation struct {
	Row  model.AllocationRow
	To   int        // ordinal of the target node
	Gain float64    // score improvement in points (1 point = 0.01)
	Why  api.Reason // breakdown of the gain
}

// Relocations is the result of Rebalance.
type Relocations struct {
	Moves    []Relocation // in execution order
	More     bool         // further moves may be possible
	Examined int          // number of instances examined
	Skipped  []Unmovable  // instances that cannot move, largest group first
}

// Unmovable counts the instances that cannot be moved for a given reason.
type Unmovable struct {
	Instances int
	Why       api.Reason
}

// maxPasses is the maximum number of passes the search makes over the tasks.
const maxPasses = 16

// Rebalance proposes moves, up to the given limit, that each improve an instance's score by at least minGain points. An
// instance moves to the node that the scheduler would choose for it now, taking earlier moves into account.
//
// If all instances of a service run on one node, one of them moves to a second node, whatever the gain. No move puts
// all instances of a service on one node.
//
// Every other move must also improve a cluster-wide metric (see clusterGain), so repeated rebalances cannot oscillate.
// If More is false, the cluster is balanced after these moves.
//
// An instance is not moved if its job is being deployed or is not fully healthy, if it cannot run alongside its
// replacement, or if it uses volumes or devices. The result depends only on the arguments.
func Rebalance(s Cluster, limit int, minGain float64, o Options) *Relocations {
	b := &batch{state: s, options: o, view: newView(s, o)}
	for e := range s.WithReservations() {
		b.applyReservations(e.Job, e.Reservations)
	}
	h := &search{batch: b, out: &Relocations{}, minGain: minGain / 100, skipped: map[api.Reason]int{}}
	h.vacated = &vacated{State: s}
	b.view.state = h.vacated
	h.initAverages()
	for job := range s.Jobs() {
		h.addJob(job)
	}
	h.run(limit)
	for why, n := range h.skipped { // sorted below
		h.out.Skipped = append(h.out.Skipped, Unmovable{Instances: n, Why: why})
	}
	slices.SortFunc(h.out.Skipped, func(a, b Unmovable) int {
		return cmp.Or(cmp.Compare(b.Instances, a.Instances), cmp.Compare(a.Why, b.Why))
	})
	return h.out
}

// vacated wraps a state so that ports held by moved instances appear to be free.
type vacated struct {
	State
	ports map[nodePort]bool
}

// PortHeld implements State.
func (s *vacated) PortHeld(node, port int) bool {
	return !s.ports[nodePort{node, port}] && s.State.PortHeld(node, port)
}

// search holds the state of a single Rebalance call.
type search struct {
	*batch
	out     *Relocations
	minGain float64            // minimum gain, in score units
	skipped map[api.Reason]int // instances that cannot move, by reason
	vacated *vacated
	tasks   []*movableTask
	queue   []*movableTask // heap of tasks with potential moves, ordered by last known gain

	// sign is 1 if full nodes are preferred and -1 if they are avoided.
	sign                float64
	meanCPU, meanMemory float64
}

// movableTask is a task with instances that can move.
type movableTask struct {
	job       *api.Job
	task      *api.Task
	movable   []int // movable holds the indexes of the instances that can be moved.
	instances *[]location
	best      option
}

// location tracks which node an instance is on, given the moves planned so far.
type location struct {
	row   *model.AllocationRow
	id    api.ID // after a move, the job's highest, because round-robin goes on from the newest allocation
	node  int
	moved bool
}

// option is the best move currently available for a task.
type option struct {
	instance, to int // instance is -1 if there is no move
	gain         float64
	why          [3]float64 // the parts of the gain: algorithm, affinity and spread
	separates    bool       // the move gives a service its second node, so the gain doesn't matter
	again        bool       // set if an instance already moved by this plan would benefit from another move
}

// run plans moves greedily until none is worthwhile or the limit is reached. Each move can change the gain of the
// others, so gains are recomputed before use.
func (h *search) run(limit int) {
	better := func(a, b *movableTask) bool { return a.best.gain > b.best.gain }
	for range maxPasses {
		h.queue = h.queue[:0]
		for _, t := range h.tasks {
			h.findBest(t)
			if t.best.instance >= 0 {
				h.queue = append(h.queue, t)
			}
		}
		slices.SortStableFunc(h.queue, func(a, b *movableTask) int { return cmp.Compare(b.best.gain, a.best.gain) })
		made := false
		for len(h.queue) > 0 {
			t := h.queue[0]
			before := t.best.gain
			h.findBest(t)
			if t.best.instance >= 0 && t.best.gain >= before {
				if len(h.out.Moves) == limit {
					h.out.More = true
					return
				}
				h.move(t)
				made = true
				h.findBest(t)
			}
			if t.best.instance < 0 {
				last := len(h.queue) - 1
				h.queue[0] = h.queue[last]
				h.queue = h.queue[:last]
			}
			siftDown(h.queue, 0, better)
		}
		if !made {
			for _, t := range h.tasks {
				h.out.More = h.out.More || t.best.again
			}
			return
		}
	}
	h.out.More = true
}

// move adds a task's best move to the result and applies it to the view.
func (h *search) move(t *movableTask) {
	s := &(*t.instances)[t.best.instance]
	v, from := h.view, s.node
	h.out.Moves = append(h.out.Moves, Relocation{Row: *s.row, To: t.best.to, Gain: 100 * max(0, t.best.gain),
		Why: h.describeGain(t)})
	v.free[from] = v.free[from].Add(t.task.Reserved())
	v.planned[from] = v.planned[from].Sub(t.task.Reserved())
	v.assign(from, api.Resources{}, grant{})
	var ports []api.PortBinding
	for _, p := range t.task.Ports {
		for port := range p.StaticPorts() {
			delete(v.taken, nodePort{from, port})
			set(&h.vacated.ports, nodePort{from, port}, true)
			delete(h.vacated.ports, nodePort{t.best.to, port})
			ports = append(ports, api.PortBinding{Host: port})
		}
	}
	v.assign(t.best.to, t.task.Reserved(), grant{ports: ports})
	newest := slices.MaxFunc(*t.instances, func(a, b location) int { return cmp.Compare(a.id, b.id) })
	s.id, s.node, s.moved = newest.id+1, t.best.to, true
}

// describeGain breaks down the best move's gain by component, omitting those that round to zero.
func (h *search) describeGain(t *movableTask) api.Reason {
	if t.best.separates {
		return reason.Separates.New()
	}
	var parts []string
	algorithm := cmp.Or(t.job.Scheduler, h.options.Algorithm, api.DefaultAlgorithm)
	for i, name := range [3]string{algorithm, "affinity", "spread"} {
		if points := math.Round(100 * t.best.why[i]); points != 0 {
			parts = append(parts, name, strconv.Itoa(int(points)))
		}
	}
	return reason.Gain.New(parts)
}

// addJob adds a job's instances to the search. It counts the instances that cannot move, grouped by reason.
func (h *search) addJob(job *api.Job) {
	if job.Stopped {
		return
	}
	var rows []model.AllocationRow
	for row := range h.state.JobRows(job.Name) {
		if row.Wanted() {
			rows = append(rows, row)
		}
	}
	if len(rows) == 0 {
		return // the job has finished or has not started yet
	}
	if why := h.unsettled(job, rows); why != "" {
		h.skipped[why] += len(rows)
		return
	}
	seats := make([]location, len(rows))
	tasks := map[string]*movableTask{}
	for i := range rows {
		seats[i] = location{row: &rows[i], id: rows[i].ID, node: rows[i].NodeOrdinal}
		t := job.Task(rows[i].Task)
		if why := h.pinned(t, &rows[i]); why != "" {
			h.skipped[why]++
			continue
		}
		of := tasks[t.Name]
		if of == nil {
			of = &movableTask{job: job, task: t, instances: &seats}
			tasks[t.Name] = of
			h.tasks = append(h.tasks, of)
		}
		of.movable = append(of.movable, i)
		h.out.Examined++
	}
}

// unsettled returns the reason the job cannot be rebalanced, or "" if it can. rows holds the instances that should be
// running.
func (h *search) unsettled(job *api.Job, rows []model.AllocationRow) api.Reason {
	colocated := func(t *api.Task) bool { return nodeOfAllInstances(h.state, job, t) >= 0 }
	switch {
	case job.Type != api.JobService:
		return reason.TypeNotMoved.New(string(job.Type))
	case job.Together:
		return reason.TogetherStays.New()
	case h.usesRoundRobin(job) && !slices.ContainsFunc(job.Tasks, colocated):
		return reason.RoundRobin.New()
	}
	if d := h.state.Deployment(job.Name); d != nil && d.Status.Active() {
		return reason.BeingDeployed.New()
	}
	wanted := 0
	for _, t := range job.Tasks {
		wanted += t.Count
	}
	for i := range rows {
		row := &rows[i]
		current := row.Version == job.Version && job.Task(row.Task) != nil
		healthyOnNode := row.Health == api.HealthHealthy && row.NodeOrdinal >= 0
		if !current || !healthyOnNode {
			return reason.JobUnsettled.New()
		}
	}
	if len(rows) != wanted {
		return reason.JobWrongCount.New()
	}
	return ""
}

// usesRoundRobin reports whether the job uses round-robin. For such a job, no node is better than another. Its
// instances only move to give a service a second node.
func (h *search) usesRoundRobin(job *api.Job) bool {
	return cmp.Or(job.Scheduler, h.options.Algorithm) == api.AlgorithmRoundRobin
}

// pinned returns the reason the instance cannot be moved, or "" if it can.
func (h *search) pinned(t *api.Task, row *model.AllocationRow) api.Reason {
	switch {
	case t.Migrate.Order == api.OrderStopFirst:
		return reason.StopFirst.New()
	case len(t.Volumes) > 0:
		return reason.UsesVolumes.New()
	case len(t.LockedDirectories()) > 0:
		return reason.OrderShared.New(t.LockedDirectories()[0])
	case len(t.WrittenHostPaths()) > 0:
		return reason.OrderHostPath.New(t.WrittenHostPaths()[0].Source)
	case len(t.Devices) > 0:
		return reason.UsesDevices.New()
	case !h.view.nodes[row.NodeOrdinal].Ready():
		return reason.NodeUnavailable.New()
	}
	return ""
}
