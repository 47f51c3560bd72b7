package whatif

import (
	"slices"

	"cube/api"
	"cube/scheduler"
)

// census counts instances per node and vacant slots per task.
type census struct {
	tasks []taskCount
	// For each node, this slice lists the task index of every instance on that node.
	on       [][]int32
	capacity api.Resources
	updating map[string]bool // jobs with changes in progress, which need a full simulation
	byJob    map[string][]int32
}

// taskCount holds the slot counts for a task with live instances.
type taskCount struct {
	job  *api.Job
	task *api.Task
	held []uint64 // bitmap of the slots with an instance that should keep running
	live int      // number of slots set in the bitmap
	done int      // number of completed slots
}

// markSlot marks the slot as occupied and reports whether it was already marked.
func (m *taskCount) markSlot(slot uint32) bool {
	word, bit := &m.held[slot/64], uint64(1)<<(slot%64)
	if *word&bit != 0 {
		return true
	}
	*word |= bit
	m.live++
	return false
}

func newCensus(s State, nodes int) *census {
	c := &census{on: make([][]int32, nodes), updating: map[string]bool{}, byJob: map[string][]int32{}}
	type key struct{ job, task string }
	places := map[key]int32{}
	place := func(job, task string) int32 {
		k := key{job, task}
		at, known := places[k]
		if known {
			return at
		}
		at = -1
		j := s.Job(job)
		if j != nil && !j.Stopped && !j.Type.EveryNode() && j.Task(task) != nil {
			at = int32(len(c.tasks))
			t := j.Task(task)
			c.tasks = append(c.tasks, taskCount{job: j, task: t, held: make([]uint64, t.Count/64+1)})
			c.byJob[job] = append(c.byJob[job], at)
		}
		places[k] = at
		return at
	}
	for row := range s.Rows() {
		if !row.Live() {
			continue
		}
		at := place(row.Job, row.Task)
		if at < 0 || row.Desired != api.DesiredRun {
			continue
		}
		// After a scale-down, extra instances remain until the scheduler stops them.
		surplus := int64(row.Slot) >= int64(c.tasks[at].task.Count)
		if surplus || c.tasks[at].markSlot(row.Slot) || row.Version != c.tasks[at].job.Version {
			c.updating[row.Job] = true // an update may be in progress
		}
		if row.NodeOrdinal >= 0 {
			c.on[row.NodeOrdinal] = append(c.on[row.NodeOrdinal], at)
		}
	}
	for job := range c.byJob { // Map iteration order does not affect the result.
		j := s.Job(job)
		for _, t := range j.Tasks {
			at := place(job, t.Name)
			if m := &c.tasks[at]; j.Type.Completes() {
				for slot := range uint32(t.Count) {
					if s.Completed(job, t.Name, j.Version, slot) {
						m.done++
					}
				}
			}
		}
	}
	for n := range s.Nodes() {
		if n.Ready() {
			c.capacity = c.capacity.Add(n.Resources)
		}
	}
	return c
}

// provablyFits reports whether all instances on the node are guaranteed to fit elsewhere. It also accounts for any
// instances that the affected jobs are already missing.
func (c *census) provablyFits(room *scheduler.Headroom, node int) bool {
	lost := map[int32]int{}
	var jobs []string
	for _, at := range c.on[node] {
		job := c.tasks[at].job.Name
		if c.updating[job] {
			return false
		}
		if !slices.Contains(jobs, job) {
			jobs = append(jobs, job)
		}
		lost[at]++
	}
	var wants []scheduler.Demand
	for _, job := range jobs {
		for _, at := range c.byJob[job] {
			m := &c.tasks[at]
			vacant := max(0, m.task.Count-m.live-m.done)
			if n := lost[at]; n+vacant > 0 {
				wants = append(wants, scheduler.Demand{Job: m.job, Task: m.task, Count: n, Others: vacant})
			}
		}
	}
	return room.Suffices(wants, node)
}
