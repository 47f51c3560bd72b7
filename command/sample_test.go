package command

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/internal/model"
)

// sample holds literal responses for the commands that only print. It serves tests that need fixed IDs and times,
// hostile text or a real terminal. It accepts no writes and decides nothing: for that, use withCluster.
type sample struct {
	api.Cluster // nil

	ids            uint32 // how many have been handed out
	jobs           []*api.JobStatus
	allocs         []*api.Allocation // oldest first
	evals          []*api.Evaluation // oldest first
	nodes          []*api.NodeView
	members        []api.Member
	peers          []api.RaftPeer
	events         []*api.EventView
	usage          api.UsageReport
	stdout, stderr map[string]string // by allocation
}

func newSample() *sample { return &sample{stdout: map[string]string{}, stderr: map[string]string{}} }

// withSample runs a test in virtual time, starting at 2000-01-01 00:00:00 UTC.
func withSample(t *testing.T, f func(t *testing.T, c *sample, p *terminal)) {
	synctest.Test(t, func(t *testing.T) {
		c := newSample()
		f(t, c, newTerminal(t, c))
	})
}

func sampleIDs() model.IDText { return model.NewIDText("fake") }

func (c *sample) mint() api.ID {
	c.ids++
	return api.MakeID(0, c.ids)
}

func webJob(count int, checks ...api.Check) *api.Job {
	task := api.DefaultTask("web")
	task.Count = count
	task.Image = "hello:1"
	task.Checks = checks
	return &api.Job{Name: "web", Type: api.JobService, Priority: 50, Tasks: []*api.Task{task}}
}

// addNode adds a ready node.
func (c *sample) addNode(name string, change func(*api.NodeView)) *api.NodeView {
	n := &api.NodeView{Node: api.Node{
		ID: fmt.Sprintf("%x0000000000000000000000000000", []byte(name)), Name: name, Datacenter: "dc1",
		Address: "10.0.0.1", Version: "0.1.0",
		Status: api.NodeReady, StatusAt: time.Now().Add(-time.Hour),
		Resources:  api.Resources{CPU: 4000, Memory: 8192, Disk: 102400},
		Drivers:    map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}},
		Attributes: map[string]string{"kernel.name": "linux"},
	}, LastContact: time.Now().Add(-2 * time.Second), Connected: true}
	if change != nil {
		change(n)
	}
	c.nodes = append(c.nodes, n)
	return n
}

func (c *sample) addJob(j *api.Job, status string, running int) *api.JobStatus {
	s := &api.JobStatus{Job: j, Summary: api.JobSummary{Name: j.Name, Type: j.Type, Priority: j.Priority,
		Version: j.Version, SubmittedAt: j.SubmittedAt, Status: status, Counts: api.PhaseCounts{Running: running}}}
	for _, t := range j.Tasks {
		s.Summary.Desired += t.Count
	}
	c.jobs = append(c.jobs, s)
	return s
}

// place adds an instance and returns its ID.
func (c *sample) place(job *api.Job, task string, slot int, node *api.NodeView, change func(*api.Allocation)) string {
	id := sampleIDs().Format(c.mint())
	a := &api.Allocation{ID: id, Name: api.InstanceName(job.Name, task, uint32(slot)), Job: job.Name, Task: task,
		Slot: slot, JobVersion: job.Version, NodeID: node.ID, NodeName: node.Name, NodeAddress: node.Address,
		CreatedAt: time.Now(), CreateIndex: uint64(c.ids)}
	if change != nil {
		change(a)
	}
	c.allocs = append(c.allocs, a)
	return id
}

func nowRunning(a *api.Allocation) { a.Phase, a.StartedAt = api.PhaseRunning, time.Now() }

const gpu = "GPU-1f0e0c9a-0000-0000-0000-000000000001"

// populated fills a sample with an example of everything that can be shown.
func populated(c *sample) (web string) {
	n1 := c.addNode("n1", func(n *api.NodeView) {
		n.Held = api.Resources{CPU: 1500, Memory: 6963, Disk: 300}
		n.Running = 3
		n.Allocations = 3
		n.Load = &api.NodeLoad{CPU: 700, CPUTotal: 4000, Memory: 2048, MemoryTotal: 8192, Disk: 5120, DiskTotal: 102400,
			Load1: 0.7, Load5: 0.45, Uptime: 50 * time.Hour}
		n.Meta = map[string]string{"rack": "r1"}
		n.Devices = []api.DeviceGroup{
			{Type: "gpu", Model: "A100-SXM4-40GB", IDs: []string{gpu, "GPU-9e51d0a2-0000-0000-0000-000000000002"},
				Attributes: map[string]string{"vendor": "nvidia", "driver_version": "470.82.01"}},
			{Type: "kvm", IDs: []string{"kvm-00"}, Attributes: map[string]string{"path": "/dev/kvm"}},
		}
		n.DeviceUse = []api.DeviceUse{{Type: "gpu", Model: "A100-SXM4-40GB", ID: gpu, Held: 250},
			{Type: "gpu", ID: n.Devices[0].IDs[1]},
			{Type: "kvm", ID: "kvm-00", Held: 1000}, {Type: "kvm", ID: "kvm-01", Held: 500, Gone: true}}
	})
	n2 := c.addNode("n2", func(n *api.NodeView) {
		n.Address, n.Ineligible = "10.0.0.2", true
		n.Resources.Memory = 512
		n.Drivers = map[string]api.DriverInfo{
			"docker": {Detected: false,
				Reason: "no socket at /var/run/docker.sock; install docker.io or start dockerd"},
			"raw_exec": {Detected: false, Reason: "switched off"},
		}
	})
	c.addNode("n3", func(n *api.NodeView) {
		n.Status = api.NodeDown
		n.StatusReason = "its session is gone and gossip says failed"
		n.LastContact = time.Time{}
	})
	job := webJob(2)
	job.Version, job.SubmittedAt, job.Datacenters = 4, time.Now().Add(-26*time.Hour), []string{"dc1", "dc2"}
	shop := &api.Job{Name: "shop", Type: api.JobBatch, Priority: 70, Version: 1, SubmittedAt: time.Now(),
		Tasks: []*api.Task{api.DefaultTask("cart"), api.DefaultTask("pay")}}
	down := api.FilterResult{Filter: api.Filter{Kind: api.FilterReady},
		Seen: reason.NodeStatus.New("down")}
	core := api.FilterResult{Filter: api.Filter{Kind: api.FilterConstraint, Name: "attr.class = edge"},
		Wanted: reason.Text.New("edge"), Seen: reason.Text.New("core")}
	c.evals = append(c.evals,
		&api.Evaluation{ID: c.mint(), Job: "shop", Type: api.JobBatch, Priority: 70, Cause: api.CauseRegister,
			Status: api.EvalComplete, JobVersion: 1, Placed: 2, At: time.Now().Add(-time.Minute)},
		&api.Evaluation{ID: c.mint(), Job: "web", Type: api.JobService, Priority: 50, Cause: api.CauseNodeDown,
			Node: n2.ID, Status: api.EvalBlocked, JobVersion: 4, Placed: 1,
			At: time.Now().Add(-3*time.Minute - 12*time.Second), Explanations: []api.Explanation{{
				Task: "web", Wanted: 2, Placed: 1, Nodes: 3, Filters: []api.FilterCount{
					{FilterResult: down, Nodes: 2}, {FilterResult: core, Nodes: 1},
				}, Nearest: &api.NearestMiss{Node: "n1", FilterResult: core},
			}}})
	c.addJob(shop, api.JobPending, 2).Evaluation = c.evals[0]
	c.addJob(job, api.JobPending, 1).Evaluation = c.evals[1]
	c.place(job, "web", 0, n1, func(a *api.Allocation) {
		a.JobVersion = 3
		a.Desired = api.DesiredStop
		a.DesiredReason = "a newer version"
		a.Phase = api.PhaseComplete
		a.CreatedAt = time.Now().Add(-48 * time.Hour)
	})
	web = c.place(job, "web", 0, n1, func(a *api.Allocation) {
		a.Phase, a.Ports, a.StartedAt, a.CreatedAt = api.PhaseRunning,
			[]api.PortBinding{{Label: "http", Host: 23411, To: 80}}, time.Now().Add(-time.Hour),
			time.Now().Add(-25*time.Hour)
		a.Resources, a.Health = api.Resources{CPU: 100, Memory: 128, Disk: 300}, api.HealthHealthy
	})
	c.usage.Instances = []api.InstanceUsage{{Allocation: web, Name: "web[0]", Job: "web", Task: "web", NodeID: n1.ID,
		Usage: api.Usage{CPU: 42, Memory: 31, At: time.Now()}, Reserved: c.allocs[1].Resources,
		Checks: []api.CheckStatus{
			{Name: "up", Type: api.CheckHTTP, Every: 10 * time.Second, Health: api.HealthHealthy},
			{Name: "db", Type: api.CheckTCP, Every: time.Minute, Health: api.HealthUnhealthy,
				Message: "connect to 10.0.0.9:5432: connection refused"},
			{Name: "new", Type: api.CheckGRPC, Every: 1500 * time.Millisecond},
		}}}
	one := 1
	broken := c.place(job, "web", 1, n2, func(a *api.Allocation) {
		a.Phase, a.Restarts, a.ExitCode, a.StartedAt = api.PhasePending, 7, &one, time.Now().Add(-2*time.Minute)
		a.Ports = []api.PortBinding{{Label: "admin", Host: 20001, To: 9000}, {Label: "http", Host: 20000, To: 80}}
		a.Message = "exited with code 1; restart 7 in 1m4s"
	})
	c.stdout[broken] = "starting\nlistening\n"
	c.stderr[broken] = "panic: no database\n"
	c.place(shop, "cart", 0, n1, func(a *api.Allocation) { a.Phase = api.PhaseComplete })
	c.place(shop, "pay", 0, n1, func(a *api.Allocation) {
		a.Phase, a.Devices = api.PhaseRunning, []api.DeviceClaim{{Type: "gpu", ID: gpu, Share: 250},
			{Type: "kvm", ID: "kvm-00", Share: api.WholeDevice}}
	})
	c.events = append(c.events, &api.EventView{At: time.Now().Add(-26 * time.Hour), Job: "web",
		Text: "version 3 submitted by alice@laptop: web.hcl"})
	for i, text := range []string{"version 4 submitted by bob@laptop: web.hcl", "roll-out of version 4 begins",
		"web[0] placed on n1: version 4", "web[1] placed on n2: node n3 is down",
		"web[1] restarted 7 times in 2m: exited with code 1"} {
		c.events = append(c.events, &api.EventView{At: time.Now().Add(time.Duration(i-5) * time.Hour), Job: "web",
			Task: "web", Text: text})
	}
	n2.EligibilityAt, n2.EligibilityBy, n2.EligibilityReason = time.Now().Add(-30*time.Minute), "alice@laptop",
		"new disks"
	c.events = append(c.events, &api.EventView{At: n2.EligibilityAt, Topic: api.TopicNode, Type: "ineligible",
		NodeIDs: []string{n2.ID}, By: "alice@laptop", Detail: "new disks",
		Text: "node n2 is ineligible by alice@laptop: new disks"},
		&api.EventView{At: time.Now().Add(-time.Hour), Topic: api.TopicNode, Type: "ready",
			NodeIDs: []string{n1.ID}, Text: "node n1 is ready"})
	c.members = []api.Member{
		{Name: "s1", Role: api.RoleServer, Status: api.MemberAlive, GossipAddr: "10.0.0.9:5557", Leader: true,
			Version: "0.1.0", Datacenter: "dc1"},
		{Name: "s2", Role: api.RoleServer, Status: api.MemberFailed, GossipAddr: "[fd00::2]:5557", Version: "0.1.0",
			Datacenter: "dc1"},
		{Name: "n1", Role: api.RoleClient, Status: api.MemberAlive, GossipAddr: "10.0.0.1:40001", Version: "0.1.0",
			Datacenter: "dc1"},
	}
	c.peers = []api.RaftPeer{
		{ID: "8c1d22e0aaaa", Name: "s1", Address: "10.0.0.9:5556", Leader: true, Voter: true, LastSeen: "now"},
		{ID: "8c1d33f1bbbb", Name: "s2", Address: "10.0.0.8:5556", Voter: true, LastSeen: "4m ago"},
	}
	return web
}

func where[T any](rows []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(rows), func(row T) bool { return !keep(row) })
}

func answer[T any](v T) (T, api.ReadMeta, error) { return v, api.ReadMeta{Index: 1}, nil }

// unchanging is like answer, but a blocking query waits until it is canceled.
func unchanging[T any](ctx context.Context, q api.Query, v T) (T, api.ReadMeta, error) {
	if q.Index > 0 {
		<-ctx.Done()
	}
	return v, api.ReadMeta{Index: 1}, ctx.Err()
}

func (c *sample) ListJobs(ctx context.Context, q api.Query) ([]*api.JobSummary, api.ReadMeta, error) {
	var all []*api.JobSummary
	for _, j := range c.jobs {
		all = append(all, &j.Summary)
	}
	return unchanging(ctx, q, all)
}

func (c *sample) Job(ctx context.Context, name string, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
	s := *where(c.jobs, func(s *api.JobStatus) bool { return s.Job.Name == name })[0]
	s.Allocations, _, _ = c.JobAllocations(ctx, name, api.Query{})
	return unchanging(ctx, q, &s)
}

func (c *sample) JobAllocations(ctx context.Context, name string,
	q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	all := where(c.allocs, func(a *api.Allocation) bool { return a.Job == name })
	slices.Reverse(all)
	slices.SortStableFunc(all, func(a, b *api.Allocation) int { return strings.Compare(a.Name, b.Name) })
	return unchanging(ctx, q, all)
}

func (c *sample) JobTimeline(context.Context, string, api.Query) ([]*api.EventView, api.ReadMeta, error) {
	return answer(where(c.events, func(e *api.EventView) bool { return e.Topic != api.TopicNode }))
}

func (c *sample) Events(_ context.Context, r api.EventRequest, take func(api.EventBatch) error) error {
	ofNode := func(e *api.EventView) bool { return slices.Contains(e.NodeIDs, r.Node) }
	return take(api.EventBatch{Events: where(c.events, ofNode)})
}

func (c *sample) ListRoutes(context.Context, api.Query) (routes []*api.RouteView, _ api.ReadMeta, _ error) {
	for _, j := range c.jobs {
		routes = append(routes, j.Routes...)
	}
	return routes, api.ReadMeta{}, nil
}

func (c *sample) ListNodes(ctx context.Context, q api.Query) ([]*api.NodeView, api.ReadMeta, error) {
	return unchanging(ctx, q, slices.Clone(c.nodes))
}

func (c *sample) Node(_ context.Context, id string, _ api.Query) (*api.NodeView, api.ReadMeta, error) {
	return answer(where(c.nodes, func(n *api.NodeView) bool { return n.Name == id || n.ID == id })[0])
}

func (c *sample) NodeAllocations(ctx context.Context, id string, q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return unchanging(ctx, q, where(c.allocs, func(a *api.Allocation) bool { return a.NodeID == id }))
}

func (c *sample) ListAllocations(context.Context, api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return answer(slices.Clone(c.allocs))
}

func (c *sample) Allocation(_ context.Context, id string, _ api.Query) (*api.Allocation, api.ReadMeta, error) {
	return answer(where(c.allocs, func(a *api.Allocation) bool { return strings.HasPrefix(a.ID, id) })[0])
}

func (c *sample) Usage(context.Context, api.UsageQuery) (*api.UsageReport, error) {
	return &c.usage, nil
}

func (c *sample) Logs(_ context.Context, id string, r api.LogRequest) (io.ReadCloser, error) {
	text := map[string]string{"stdout": c.stdout[id], "stderr": c.stderr[id], "": c.stdout[id] + c.stderr[id]}
	return io.NopCloser(strings.NewReader(text[r.Stream])), nil
}

func (c *sample) Members(context.Context) ([]api.Member, error) {
	return c.members, nil
}

func (c *sample) RaftPeers(context.Context) ([]api.RaftPeer, error) {
	return c.peers, nil
}

func (c *sample) ClusterStatus(context.Context, api.Query) (*api.ClusterStatus, api.ReadMeta, error) {
	return answer(&api.ClusterStatus{})
}

// Problems only knows what the nodes say about themselves, and which are down.
func (c *sample) Problems(_ context.Context, f api.ProblemFilter, _ api.Query) (*api.ProblemList, api.ReadMeta, error) {
	list := &api.ProblemList{}
	for _, n := range where(c.nodes, func(n *api.NodeView) bool { return f.Nodes || n.Name == f.Node }) {
		if n.Status == api.NodeDown {
			list.Problems = append(list.Problems, wording.NodeDownProblem(&n.Node, n.Name))
		}
		list.Problems = append(list.Problems, wording.NodeTroubleProblems(&n.Node, false)...)
	}
	return answer(list)
}

func (c *sample) RefusedClients(context.Context, api.Query) ([]api.RefusedClient, api.ReadMeta, error) {
	return answer([]api.RefusedClient{})
}

func (c *sample) WaitingMachines(context.Context, api.Query) ([]api.WaitingMachine, api.ReadMeta, error) {
	return answer([]api.WaitingMachine{})
}
