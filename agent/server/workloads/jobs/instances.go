package jobs

import (
	"cmp"
	"context"
	"iter"
	"net"
	"slices"
	"strconv"
	"strings"

	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
)

// readJob is like read, for a query about one job and its instances.
func readJob[T any](ctx context.Context, s *Service, name string, q api.Query,
	get func(*fsm.Snapshot, *api.Job) (T, error)) (T, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[T]{
		Keys: view.JobStatusKeys(name),
		Get: func(snapshot *fsm.Snapshot) (none T, _ error) {
			job := snapshot.Job(name)
			if job == nil {
				return none, view.JobNotFound(snapshot, name)
			}
			return get(snapshot, job)
		},
	})
}

// JobInstances implements api.JobBrowser.
func (s *Service) JobInstances(ctx context.Context, name string, f api.InstanceFilter,
	q api.Query) (*api.InstancePage, api.ReadMeta, error) {
	return readJob(ctx, s, name, q, func(snapshot *fsm.Snapshot, job *api.Job) (*api.InstancePage, error) {
		matches, states := selectInstances(snapshot, job, f)
		page := &api.InstancePage{Instances: []api.Instance{}, Total: len(matches), States: states}
		for _, e := range view.PageOf(matches, q) {
			page.Instances = append(page.Instances, instanceView(snapshot, name, e))
		}
		return page, nil
	})
}

// JobLanes implements api.JobBrowser.
func (s *Service) JobLanes(ctx context.Context, name string, f api.InstanceFilter,
	q api.Query) (*api.LanePage, api.ReadMeta, error) {
	return readJob(ctx, s, name, q, func(snapshot *fsm.Snapshot, job *api.Job) (*api.LanePage, error) {
		matches, _ := selectInstances(snapshot, job, f)
		matches = slices.DeleteFunc(matches, func(e instance) bool { return !e.current })
		shown := view.PageOf(matches, q)
		page := &api.LanePage{Lanes: make([]api.Lane, len(shown)), Total: len(matches)}
		lanes := map[instance]*api.Lane{}
		for i, e := range shown {
			page.Lanes[i] = api.Lane{Name: api.InstanceName(name, e.task, e.slot), Task: e.task, Slot: int(e.slot),
				State: e.state, Instances: []api.LaneInstance{}}
			lanes[instance{task: e.task, slot: e.slot}] = &page.Lanes[i]
		}
		for row := range snapshot.JobAllRows(name) {
			lane := lanes[instance{task: row.Task, slot: row.Slot}]
			if lane == nil {
				continue
			}
			a, _ := view.Allocation(snapshot, row.ID)
			l := api.LaneInstance{ID: a.ID, Node: snapshot.NodeName(row.Node), Version: row.Version, State: row.State(),
				Restarts: a.Restarts, Message: cmp.Or(a.Note(), a.DesiredReason), From: a.CreatedAt}
			if !row.Live() {
				l.Until = a.ModifiedAt
			}
			lane.Instances = append(lane.Instances, l)
		}
		return page, nil
	})
}

// selectInstances returns the instances that match f, in the order that f specifies. The counts by state ignore
// f.State.
func selectInstances(snapshot *fsm.Snapshot, job *api.Job,
	f api.InstanceFilter) ([]instance, map[api.InstanceState]int) {
	nodes := nodesNamed(snapshot, f.Node)
	counts := map[api.InstanceState]int{}
	var matches []instance
	for e := range jobInstances(snapshot, job) {
		if f.Task != "" && e.task != f.Task {
			continue
		}
		if f.Slot != nil && int(e.slot) != *f.Slot {
			continue
		}
		if nodes != nil && !nodes[e.node] {
			continue
		}
		counts[e.state]++
		if f.State == "" || e.state == f.State {
			matches = append(matches, e)
		}
	}
	slices.SortStableFunc(matches, func(a, b instance) int { return strings.Compare(a.task, b.task) })
	if f.Sort == api.SortName {
		return matches, counts
	}
	// There are few states, so making one pass per state is faster than sorting.
	worstFirst := make([]instance, 0, len(matches))
	for _, state := range api.InstanceStates() {
		for i := 0; i < len(matches) && counts[state] > 0; i++ {
			if matches[i].state == state {
				worstFirst = append(worstFirst, matches[i])
			}
		}
	}
	return worstFirst, counts
}

// nodesNamed returns the IDs of the nodes with the given name. If there is no exact match, it falls back to a substring
// match. It returns nil if the name is empty.
func nodesNamed(snapshot *fsm.Snapshot, name string) map[string]bool {
	if name == "" {
		return nil
	}
	exact, partial := map[string]bool{}, map[string]bool{}
	for n := range snapshot.Nodes() {
		if n.Name == name {
			exact[n.ID] = true
		} else if strings.Contains(n.Name, name) {
			partial[n.ID] = true
		}
	}
	if len(exact) > 0 {
		return exact
	}
	return partial
}

func instanceView(snapshot *fsm.Snapshot, job string, e instance) api.Instance {
	v := api.Instance{Name: api.InstanceName(job, e.task, e.slot), Task: e.task, Slot: int(e.slot), State: e.state}
	a, ok := view.Allocation(snapshot, e.id)
	if !ok {
		return v
	}
	v.ID = a.ID
	v.Node = snapshot.NodeName(e.node)
	v.Version = a.JobVersion
	v.Restarts = a.Restarts
	v.Message = a.Note()
	v.Reserved = a.Resources
	v.CreatedAt = a.CreatedAt
	if !a.Phase.Terminal() {
		for _, p := range a.Ports {
			v.Addresses = append(v.Addresses, net.JoinHostPort(a.AddressOf(p), strconv.Itoa(p.Host)))
		}
	}
	return v
}

// instance is an instance of a job, or an empty slot. The struct is kept small because a job can have 100,000 of them.
type instance struct {
	task    string
	slot    uint32
	current bool // whether this is the slot's current instance; each slot has exactly one
	state   api.InstanceState
	id      api.ID // 0 if the slot has no instance
	node    string // node ID
}

// jobInstances yields a job's instances as users see them: live instances, terminal instances that have not
// been replaced, and slots that are waiting for an instance. It yields the slots of each task in order.
func jobInstances(snapshot *fsm.Snapshot, job *api.Job) iter.Seq[instance] {
	return func(yield func(instance) bool) {
		next := map[string]uint32{} // the next slot to yield for each task
		fill := func(task string, until uint32) bool {
			from := next[task]
			next[task] = until
			for slot := from; slot < until && needsInstance(job, task, slot); slot++ {
				state := emptySlot(snapshot, job, task, slot)
				if !yield(instance{task: task, slot: slot, current: true, state: state}) {
					return false
				}
			}
			return true
		}
		for rows := range rowsBySlot(snapshot.JobRows(job.Name)) {
			rows = shownRows(job, rows)
			if len(rows) == 0 {
				continue
			}
			if !fill(rows[0].Task, rows[0].Slot) {
				return
			}
			next[rows[0].Task]++
			for i := range rows {
				r := &rows[i]
				e := instance{task: r.Task, slot: r.Slot, current: i == 0, state: r.State(), id: r.ID, node: r.Node}
				if !yield(e) {
					return
				}
			}
		}
		for _, t := range job.Tasks {
			if !fill(t.Name, uint32(job.CountOf(t))) {
				return
			}
		}
	}
}

// emptySlot returns the state of a slot that needs an instance and has none.
func emptySlot(snapshot *fsm.Snapshot, job *api.Job, task string, slot uint32) api.InstanceState {
	if snapshot.Completed(job.Name, task, job.Version, slot) { // Its instance was deleted with its node.
		return api.StateComplete
	}
	if job.Run.Queued {
		return api.StateQueued
	}
	e := snapshot.Open(job.Name)
	mayWaitForTurn := job.Task(task).Parallel > 0 && e != nil
	if mayWaitForTurn && !slices.ContainsFunc(e.Explanations, api.Explanation.NoNodeFits) {
		return api.StateQueued
	}
	return api.StateUnplaced
}

// needsInstance reports whether the slot should have an instance. System jobs have no fixed set of slots.
func needsInstance(job *api.Job, task string, slot uint32) bool {
	if job.Stopped || job.Launches() || job.Type.EveryNode() {
		return false
	}
	t := job.Task(task)
	return t != nil && int(slot) < job.CountOf(t)
}

// shownRows returns the rows of a slot that count as instances, starting with the current instance. A stopped job keeps
// its last instances, so that users can still find their logs.
func shownRows(job *api.Job, rows []model.AllocationRow) []model.AllocationRow {
	rows = slices.DeleteFunc(rows, func(r model.AllocationRow) bool {
		if r.Live() {
			return false
		}
		t := job.Task(r.Task)
		if t == nil || int(r.Slot) >= job.Slots(t) {
			return true
		}
		if job.Stopped {
			return false
		}
		nodeGone := r.Phase == api.PhaseLost && job.Type.EveryNode()
		return r.Desired == api.DesiredStop || nodeGone
	})
	slices.SortFunc(rows, fsm.CurrentFirst)
	return rows
}

// rowsBySlot groups rows that are sorted by task and slot. It reuses the slice that it yields.
func rowsBySlot(rows iter.Seq[model.AllocationRow]) iter.Seq[[]model.AllocationRow] {
	return func(yield func([]model.AllocationRow) bool) {
		var slot []model.AllocationRow
		for row := range rows {
			if len(slot) > 0 && (slot[0].Task != row.Task || slot[0].Slot != row.Slot) {
				if !yield(slot) {
					return
				}
				slot = slot[:0]
			}
			slot = append(slot, row)
		}
		if len(slot) > 0 {
			yield(slot)
		}
	}
}
