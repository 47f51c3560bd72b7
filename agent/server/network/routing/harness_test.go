package routing

import (
	"fmt"
	"testing"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// server is a state machine with a cache.
type server struct {
	*testing.T
	*Cache
	index uint64
	port  int
}

// newServer returns a server with the given number of nodes, which alternate between two datacenters.
func newServer(t *testing.T, nodes int) *server {
	s := &server{T: t, Cache: New(fsm.New()), port: 20000}
	s.apply(&fsm.InitCluster{ClusterID: "c"})
	for i := range nodes {
		s.apply(&fsm.RegisterNode{Node: testNode(i), Ready: true})
	}
	return s
}

func testNode(i int) *api.Node {
	return &api.Node{ID: fmt.Sprint("n", i), Name: fmt.Sprint("n", i), Datacenter: fmt.Sprint("dc", i%2),
		Address: fmt.Sprintf("10.0.%d.%d", i>>8, i&255), Incarnation: 1,
		Resources: api.Resources{CPU: 1 << 20, Memory: 1 << 20},
		Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}}
}

func (s *server) apply(body fsm.Body) {
	s.Helper()
	s.index++
	r := s.machine.Apply(s.index, &fsm.Command{At: 1e18, Body: body})
	if r.Err != nil || len(r.Rejections) > 0 {
		s.Fatalf("%T: %v %v", body, r.Err, r.Rejections)
	}
}

func task(name string, count int, ports ...api.Port) *api.Task {
	t := api.DefaultTask(name)
	t.Image = "hello"
	t.Count = count
	t.Ports = ports
	return t
}

func port(label string, to int) api.Port { return api.Port{Label: label, To: to} }

func (s *server) submit(name string, tasks ...*api.Task) {
	s.Helper()
	s.apply(&fsm.RegisterJobs{Jobs: []*api.Job{
		{Name: name, Type: api.JobService, Priority: api.DefaultPriority, Tasks: tasks}}})
}

// start fills a range of slots of job web with healthy instances, spread over the given number of nodes.
func (s *server) start(from, to, nodes int) (ids []api.ID) {
	s.Helper()
	job := s.machine.Snapshot().Job("web")
	plan := model.JobPlan{Job: "web", JobModifyIndex: job.ModifyIndex, Status: api.EvalComplete,
		Evaluation: s.machine.Snapshot().Open("web").ID}
	for slot := from; slot < to; slot++ {
		p := model.Placement{Task: "web", Slot: uint32(slot), Version: job.Version, Node: fmt.Sprint("n", slot%nodes),
			Held: api.Resources{CPU: 1, Memory: 1}}
		for _, port := range job.Tasks[0].Ports {
			s.port++
			p.Ports = append(p.Ports, api.PortBinding{Label: port.Label, Host: s.port, To: port.To})
		}
		plan.Placements = append(plan.Placements, p)
	}
	s.apply(&fsm.CommitPlan{Plan: &model.Plan{BaseIndex: s.index, Jobs: []model.JobPlan{plan}}})
	for row := range s.machine.Snapshot().JobRows("web") {
		if row.Phase == api.PhasePending {
			ids = append(ids, row.ID)
		}
	}
	s.report(api.HealthHealthy, ids...)
	return ids
}

func (s *server) report(health api.HealthStatus, ids ...api.ID) {
	s.reportPhase(api.PhaseRunning, health, ids...)
}

func (s *server) reportPhase(phase api.Phase, health api.HealthStatus, ids ...api.ID) {
	var reports []fsm.NodeReport
	for _, id := range ids {
		row, _ := s.machine.Snapshot().Row(id)
		reports = append(reports, fsm.NodeReport{Node: row.Node,
			Statuses: []model.AllocationStatus{{ID: id, Seq: row.Seq + 1, Phase: phase, Health: health}}})
	}
	s.apply(&fsm.UpdateStatuses{Reports: reports})
}

// client is a node that follows one name.
type client struct {
	*Call
	s      *server
	node   *api.Node
	edge   bool
	latest *model.Service
}

func (s *server) follow(node int, name string) *client {
	c := &client{s: s, node: testNode(node)}
	c.Call = s.Begin(c.node.ID)
	if err := c.Subscribe(s.Context(), []rpc.FollowedName{{Name: name}}); err != nil {
		s.Fatal(err)
	}
	return c
}

func (c *client) service() *model.Service {
	changes, _, err := c.Changes(c.s.Context(), c.node, c.edge)
	if err != nil {
		c.s.Fatal(err)
	}
	for _, s := range changes {
		c.latest = s
	}
	c.woken()
	return c.latest
}

func (c *client) woken() bool {
	select {
	case <-c.Changed():
		return true
	default:
		return false
	}
}

func (c *client) count(match func(model.Endpoint) bool) (n int) {
	for _, e := range c.service().Endpoints {
		if match(e) {
			n++
		}
	}
	return n
}
