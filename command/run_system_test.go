package command

import (
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
)

func loggerJob() *api.Job {
	j := webJob(1)
	j.Type = api.JobSystem
	return j
}

// The number of instances of a system job isn't known until the scheduler has run, so the command must wait for it.
func TestRunSystemJobWaitsForEachNode(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		n1, n2 := c.addNode("n1", nil), c.addNode("n2", nil)
		c.registered = func(c *fakeCluster, j *api.Job) {
			for slot, n := range []*api.NodeView{n1, n2} {
				id := c.place(j, "web", slot, n, nil)
				c.phase(id, api.PhaseRunning, "")
			}
			c.evaluate(j.Name, api.EvalPending)
			<-time.After(8 * time.Second)
			c.evaluate(j.Name, api.EvalComplete)
		}
		begun := time.Now()
		p.cube(0, "run", jobFile(t, loggerJob()))
		p.shows("2 of 2 instances running")
		if took := time.Since(begun); took < 8*time.Second {
			t.Errorf("it was reached after %s, before the scheduler had said where instances are to be", took)
		}
	})
}

func TestRunSystemJobWithoutCapacity(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		n1 := c.addNode("n1", nil)
		c.addNode("n2", nil)
		c.registered = func(c *fakeCluster, j *api.Job) {
			c.phase(c.place(j, "web", 0, n1, nil), api.PhaseRunning, "")
			c.evaluate(j.Name, api.EvalBlocked, api.Explanation{Task: "web", Wanted: 2, Placed: 1, Nodes: 2,
				Filters: []api.FilterCount{
					{
						FilterResult: api.FilterResult{
							Filter: api.Filter{Kind: api.FilterMemory},
							Need:   128,
							Least:  96,
							Most:   96,
						},
						Nodes: 1,
					},
				}})
		}
		p.cube(2, "run", jobFile(t, loggerJob()))
		p.shows("1 of 2 instances are running", "1 of 2 instances not placed: not enough memory on 1 of 2 nodes")
	})
}

func TestRunSystemJobWithoutNodes(t *testing.T) {
	bubble(t, func(t *testing.T, c *fakeCluster, p *terminal) {
		c.addNode("n1", nil)
		c.registered = func(c *fakeCluster, j *api.Job) {
			c.evaluate(
				j.Name,
				api.EvalComplete,
				api.Explanation{Task: "web", Nodes: 1, Note: "no node meets what it asks for",
					Filters: []api.FilterCount{
						{
							FilterResult: api.FilterResult{
								Filter: api.Filter{Kind: api.FilterConstraint, Name: "attr.x is_set"},
								Seen:   reason.NotSet.New(),
							},
							Nodes: 1,
						},
					}},
			)
		}
		p.cube(2, "run", jobFile(t, loggerJob()))
		p.shows("is not running on any node", "the only node does not meet constraint attr.x is_set")
	})
}
