package scheduler

import "cube/api"

// counts contains the number of instances of a task and its job on each node.
type counts struct {
	task    []int32 // live instances of the task that should keep running
	job     []int32 // live instances of the job that should keep running
	live    []int32 // live instances of the task, including those that are stopping
	touched []int32 // nodes with at least one nonzero count; no duplicates
}

// touch marks a node as having nonzero counts, so that clear resets it. Call it before incrementing a count.
func (c *counts) touch(node int) {
	if c.task[node]|c.job[node]|c.live[node] == 0 {
		c.touched = append(c.touched, int32(node))
	}
}

func (c *counts) clear() {
	for _, node := range c.touched {
		c.task[node] = 0
		c.job[node] = 0
		c.live[node] = 0
	}
	c.touched = c.touched[:0]
}

// count fills the view's counts with the instances of the task and its job, including those placed by this plan.
func (r *request) count(rows []api.AllocationRow, placed []api.Placement) {
	c := &r.view.counts
	c.clear()
	for i := range rows {
		row := &rows[i]
		if row.Disconnected && !r.job.Type.EveryNode() {
			continue // spreads and distinct hosts ignore disconnected instances, which may no longer exist
		}
		if !row.Live() || row.NodeOrdinal < 0 || row.Task != r.task.Name && row.Desired != api.DesiredRun {
			continue
		}
		c.touch(row.NodeOrdinal)
		if row.Task == r.task.Name {
			c.live[row.NodeOrdinal]++
		}
		if row.Desired == api.DesiredRun {
			c.job[row.NodeOrdinal]++
			if row.Task == r.task.Name {
				c.task[row.NodeOrdinal]++
			}
		}
	}
	for i := range placed {
		node := r.view.ordinal(placed[i].Node)
		c.touch(node)
		c.job[node]++
		if placed[i].Task == r.task.Name {
			c.task[node]++
			c.live[node]++
		}
	}
}
