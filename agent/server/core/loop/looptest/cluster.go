// Package looptest gives the tests of leader loops a state without Raft.
package looptest

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/fsm/deployment"
	"cube/internal/model"
	"cube/scheduler"
)

// Cluster holds a state, and acts as the scheduler and the nodes n1 and n2.
type Cluster struct {
	*testing.T
	Machine *fsm.Machine

	mu    sync.Mutex // guards index
	index uint64
}

// New returns a cluster in which the job "web" has four healthy instances, all on n1.
func New(t *testing.T) *Cluster {
	c := &Cluster{T: t, Machine: fsm.New()}
	task := api.DefaultTask("web")
	task.Image = "cube/hello:1"
	task.Count = 4
	task.Resources = api.Resources{CPU: 200, Memory: 128}
	job := &api.Job{Name: "web", Type: api.JobService, Priority: 50, Tasks: []*api.Task{task}}
	job.Canonicalize()
	c.Apply(&fsm.InitCluster{ClusterID: "c"})
	c.node("n1")
	c.Apply(&fsm.RegisterJobs{Jobs: []*api.Job{job}})
	c.Schedule()
	c.Report(api.HealthHealthy)
	d := c.Machine.Snapshot().Deployment("web")
	move := deployment.Step{ID: d.ID, Seen: d.ModifyIndex, To: model.StepSucceed, Tasks: d.Tasks}
	c.Apply(&fsm.AdvanceDeployments{Moves: []deployment.Step{move}})
	c.node("n2")
	return c
}

func (c *Cluster) node(name string) {
	c.Apply(&fsm.RegisterNode{Ready: true, Node: &api.Node{ID: name, Name: name,
		Resources: api.Resources{CPU: 1000, Memory: 1024, Disk: 1024},
		Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}}})
}

// Write applies an entry in the name of who. It is safe for concurrent use.
func (c *Cluster) Write(body fsm.Body, who string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.index++
	result := c.Machine.Apply(c.index, &fsm.Command{At: time.Now().UnixNano(), Who: who, Body: body})
	if len(result.Rejections) > 0 {
		c.Errorf("%T: %+v", body, result)
	}
	return result.Err
}

// Apply applies a user's entry, which must succeed.
func (c *Cluster) Apply(body fsm.Body) {
	c.Helper()
	if err := c.Write(body, "alice"); err != nil {
		c.Fatalf("%T: %v", body, err)
	}
}

// Schedule runs the scheduler for the job.
func (c *Cluster) Schedule() {
	c.Helper()
	spread := scheduler.Options{Algorithm: api.AlgorithmSpread}
	s := c.Machine.Snapshot()
	if e := s.Open("web"); e != nil {
		c.Apply(&fsm.CommitPlan{Plan: scheduler.Schedule(s, []*api.Evaluation{e}, spread)})
	}
}

// Report sets the health of new instances, and reports stopped instances as complete.
func (c *Cluster) Report(health api.HealthStatus) {
	c.Helper()
	nodes := map[string][]model.AllocationStatus{}
	for row := range c.Machine.Snapshot().JobRows("web") {
		st := model.AllocationStatus{ID: row.ID, Seq: row.Seq + 1, Phase: api.PhaseRunning, Health: health}
		switch {
		case !row.Live():
			continue
		case row.Desired == api.DesiredStop:
			st.Phase, st.Health = api.PhaseComplete, row.Health
		case row.Health == api.HealthHealthy:
			continue
		}
		nodes[row.Node] = append(nodes[row.Node], st)
	}
	for _, node := range []string{"n1", "n2"} {
		if len(nodes[node]) > 0 {
			c.Apply(&fsm.UpdateStatuses{Reports: []fsm.NodeReport{{Node: node, Statuses: nodes[node]}}})
		}
	}
}

// Sleep lets virtual time pass, and waits until the loop is idle.
func (c *Cluster) Sleep(d time.Duration) {
	synctest.Sleep(d)
}
