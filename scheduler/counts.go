package scheduler

import (
	"cube/api"
	"cube/internal/model"
)

// counts holds per-node instance counts for a task and its job.
type counts struct {
	task     []int32   // the task's live instances, excluding those that are stopping
	job      []int32   // the job's live instances, excluding those that are stopping
	live     []int32   // the task's live instances, including those that are stopping
	smallest []float64 // the fraction of the node that the smallest live instance holds; ignores this plan
	touched  []int32   // nodes with at least one nonzero count; no duplicates
}

// touch marks the node as having nonzero counts, so that counts.clear will reset them. Call it before incrementing a
// count.
func (c *counts) touch(node int) {
	if c.task[node]|c.job[node]|c.live[node] == 0 {
		c.touched = append(c.touched, int32(node))
	}
}

func (c *counts) addLive(node int, fraction float64) {
	if c.live[node] == 0 || fraction < c.smallest[node] {
		c.smallest[node] = fraction
	}
	c.live[node]++
}

func (c *counts) clear() {
	for _, node := range c.touched {
		c.task[node] = 0
		c.job[node] = 0
		c.live[node] = 0
		c.smallest[node] = 0
	}
	c.touched = c.touched[:0]
}

// count computes the view's per-node instance counts for the task and its job, including instances placed by this plan.
func (r *request) count(rows []model.AllocationRow, placed []model.Placement) {
	c := &r.view.counts
	c.clear()
	for i := range rows {
		row := &rows[i]
		if row.Disconnected && !r.job.Type.EveryNode() {
			// Disconnected instances may no longer exist, so they don't count toward spreads or distinct_hosts.
			continue
		}
		if !row.Live() || row.NodeOrdinal < 0 {
			continue
		}
		if row.Task != r.task.Name && row.Desired != api.DesiredRun {
			continue
		}
		c.touch(row.NodeOrdinal)
		if row.Task == r.task.Name {
			c.addLive(row.NodeOrdinal, r.view.fraction(row.NodeOrdinal, row.Held))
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
