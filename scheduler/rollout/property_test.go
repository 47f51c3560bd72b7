package rollout_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/fsm/deployment"
	"cube/internal/model"
	"cube/scheduler"
	"cube/scheduler/rollout"
)

// cell is a small cluster without I/O. It uses the real state, scheduler and Assess, but simulates the nodes and the
// clock. It caches nothing between passes, so every pass behaves as if a new leader had just taken over.
type cell struct {
	t     *rapid.T
	m     *fsm.Machine
	index uint64
	at    time.Time
	down  map[string]bool // nodes that are down
	trail []string        // log of events, printed if the test fails
}

const nodes = 4

func newCell(t *rapid.T) *cell {
	c := &cell{t: t, m: fsm.New(), at: time.Unix(1_700_000_000, 0), down: map[string]bool{}}
	c.apply(&fsm.InitCluster{ClusterID: "c"})
	for n := range nodes {
		c.up(fmt.Sprint("n", n))
	}
	return c
}

func (c *cell) note(format string, args ...any) {
	c.trail = append(c.trail, c.at.UTC().Format("15:04:05 ")+fmt.Sprintf(format, args...))
}

func (c *cell) fatalf(format string, args ...any) {
	c.t.Fatalf("%s\n%s", fmt.Sprintf(format, args...), strings.Join(c.trail, "\n"))
}

// apply encodes and applies a command, and checks all invariants of the state.
func (c *cell) apply(body fsm.Body) fsm.Result {
	raw, err := (&fsm.Command{At: c.at.UnixNano(), Who: "test", Body: body}).Encode()
	if err != nil {
		c.fatalf("encode %T: %v", body, err)
	}
	command, err := fsm.Decode(raw)
	if err != nil {
		c.fatalf("decode %T: %v", body, err)
	}
	c.index++
	r := c.m.Apply(c.index, command)
	if errs := fsm.Check(c.m.Snapshot()); len(errs) > 0 {
		c.fatalf("after %T: %v", body, errs)
	}
	return r
}

func (c *cell) up(node string) {
	c.down[node] = false
	c.apply(&fsm.RegisterNode{Ready: true, Node: &api.Node{ID: node, Name: node,
		Resources: api.Resources{CPU: 1000, Memory: 1024},
		Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}}})
}

// register registers a new version. Its image determines whether its instances become healthy.
func (c *cell) register(image string, count int, u api.Update) {
	task := api.DefaultTask("web")
	task.Image = image
	task.Count = count
	task.Update = u
	job := &api.Job{Name: "web", Type: api.JobService, Priority: 50, Tasks: []*api.Task{task}}
	job.Canonicalize()
	if err := job.Validate(); err != nil {
		c.fatalf("%v", err)
	}
	c.apply(&fsm.RegisterJobs{Jobs: []*api.Job{job}})
	c.note("version %d: %d x %s, %+v", c.m.Snapshot().Job("web").Version, count, image, u)
}

// lead acts like a leader. It plans runnable evaluations and assesses active deployments until the state converges.
func (c *cell) lead() {
	for round := 0; ; round++ {
		if round > 1000 {
			c.fatalf("the leader never stops writing")
		}
		before := c.m.Snapshot()
		if runnable := before.Runnable(0); len(runnable) > 0 {
			plan := scheduler.Schedule(before, runnable, scheduler.Options{})
			r := c.apply(&fsm.CommitPlan{Plan: plan})
			if len(r.Rejections) > 0 {
				c.fatalf("the commit rejects %+v", r.Rejections)
			}
			c.heed(before, plan)
			if !plan.Empty() {
				continue
			}
		}
		if !c.judge() {
			return
		}
	}
}

// judge assesses the deployment as the leader's loop would, and reports whether the deployment changed.
func (c *cell) judge() bool {
	s := c.m.Snapshot()
	d := s.Deployment("web")
	if d == nil || !d.Status.Active() {
		return false
	}
	v := rollout.Assess(d, s.Job("web"), s.JobRows("web"), c.at, rollout.Waits{})
	if v.Next.IsZero() && v.Step == "" {
		c.fatalf("an active deployment has no deadline: %+v", d)
	}
	if v.Step == "" {
		return false
	}
	c.note("deployment of %d: %s %s", d.Version, v.Step, wording.Reason(v.Reason))
	c.apply(&fsm.AdvanceDeployments{Moves: []deployment.Step{{ID: d.ID, Seen: d.ModifyIndex, To: v.Step,
		Reason:  v.Reason,
		Healthy: v.Healthy, Tasks: v.Tasks}}})
	if now := c.m.Snapshot().Deployments().Get(d.ID); now.ModifyIndex == d.ModifyIndex {
		c.fatalf("a judgement was not stored: %+v", v)
	}
	return true
}

// bench describes the instances of one slot.
type bench struct {
	wanted, healthy int  // live instances that should keep running, and how many of them are healthy
	outdated        bool // one of these instances has an older version
	held            bool // the slot has or had an instance
}

func (c *cell) slots(s *fsm.Snapshot) map[uint32]*bench {
	job, out := s.Job("web"), map[uint32]*bench{}
	for row := range s.JobAllRows("web") {
		b := out[row.Slot]
		if b == nil {
			b = &bench{held: true}
			out[row.Slot] = b
		}
		if row.Wanted() {
			b.wanted++
			b.outdated = b.outdated || row.Version != job.Version
			if row.Health == api.HealthHealthy {
				b.healthy++
			}
		}
	}
	return out
}

// heed checks the stops in a plan. When an update stops a healthy instance, at most max_parallel slots may be left
// without a healthy instance. With start-first, the replacement must already be healthy.
func (c *cell) heed(before *fsm.Snapshot, plan *model.Plan) {
	after := c.m.Snapshot()
	job := after.Job("web")
	slots := c.slots(after)
	updates := false
	for _, p := range plan.Jobs {
		for _, a := range p.Placements {
			c.note("place web[%d] v%d on %s beside=%v replaces %d", a.Slot, a.Version, a.Node, a.Beside, a.Replaces)
		}
		for _, stop := range p.Stops {
			row, _ := before.Row(stop.Allocation)
			c.note("stop web[%d] #%d v%d %s: %s", row.Slot, row.ID, row.Version, row.Health,
				wording.Reason(stop.Reason))
			if row.Health != api.HealthHealthy {
				continue
			}
			switch {
			case reason.Has(stop.Reason, reason.ReplacementHealthy):
				if slots[row.Slot].healthy == 0 {
					c.fatalf("web[%d] has no healthy instance left", row.Slot)
				}
			case reason.Has(stop.Reason, reason.Replaced):
				updates = true
			}
		}
	}
	between := 0
	for slot, b := range slots {
		if int(slot) < job.Tasks[0].Count && b.healthy == 0 && !(b.wanted > 0 && b.outdated) {
			between++
		}
	}
	if u := job.Tasks[0].Update; updates && between > u.MaxParallel {
		c.fatalf("%d slots are between two instances; the update allows %d", between, u.MaxParallel)
	}
}

// act simulates a report from the client that runs an instance.
func (c *cell) act(row *model.AllocationRow, how int) {
	if !row.Live() || c.down[row.Node] {
		return
	}
	good := strings.HasPrefix(c.m.Snapshot().JobVersion("web", row.Version).Tasks[0].Image, "good")
	st := model.AllocationStatus{ID: row.ID, Seq: row.Seq + 1, Restarts: row.Restarts, Phase: api.PhaseRunning,
		Health: api.HealthUnknown}
	switch {
	case row.Desired == api.DesiredStop:
		st.Phase = api.PhaseComplete
	case how == 0:
		st.Phase, st.Failure = api.PhaseFailed, model.FailureExit
	case how == 1:
		st.Health = api.HealthUnhealthy
	case good:
		st.Health = api.HealthHealthy
	}
	c.apply(&fsm.UpdateStatuses{Reports: []fsm.NodeReport{{Node: row.Node, Statuses: []model.AllocationStatus{st}}}})
}

func (c *cell) live() (out []model.AllocationRow) {
	for row := range c.m.Snapshot().JobRows("web") {
		if row.Live() {
			out = append(out, row)
		}
	}
	return out
}

// calm brings all nodes up and makes all instances healthy. It then runs the leader the given number of times,
// advancing the clock after each run.
func (c *cell) calm(looks int, each time.Duration) {
	for n := range nodes {
		if id := fmt.Sprint("n", n); c.down[id] {
			c.up(id)
		}
	}
	for range looks {
		for _, row := range c.live() {
			c.act(&row, 9)
		}
		c.lead()
		c.at = c.at.Add(each)
	}
}

func drawUpdate(t *rapid.T) api.Update {
	u := api.DefaultUpdate()
	u.MaxParallel = rapid.IntRange(1, 3).Draw(t, "max_parallel")
	u.Order = rapid.SampledFrom([]string{api.OrderStopFirst, api.OrderStartFirst}).Draw(t, "order")
	u.Canary = rapid.IntRange(0, 2).Draw(t, "canary")
	u.AutoPromote = u.Canary > 0 && rapid.Bool().Draw(t, "auto_promote")
	u.AutoRevert = rapid.Bool().Draw(t, "auto_revert")
	return u
}

// TestDeployments simulates random updates, scaling, user requests, failures, health changes and node losses with the
// real state, scheduler and Assess. No update may interrupt more healthy instances than allowed. When there are no more
// changes, every deployment must end, and every slot must have one instance.
func TestDeployments(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := newCell(t)
		c.register("good-0", rapid.IntRange(1, 6).Draw(t, "count"), drawUpdate(t))
		c.lead()
		if rapid.Bool().Draw(t, "begins well") {
			c.calm(10, time.Minute)
		}
		for n := range rapid.IntRange(0, 40).Draw(t, "steps") {
			c.step(n + 1)
			c.lead()
		}
		c.calm(30, time.Minute)
		c.calm(int(api.MaxDeploymentWait/time.Hour)+1, time.Hour) // Deployments that wait for a user time out.
		c.calm(30, time.Minute)
		d := c.m.Snapshot().Deployment("web")
		if d == nil || d.Status.Active() {
			c.fatalf("the deployment is stuck after a day: %+v", d)
		}
		for slot, b := range c.slots(c.m.Snapshot()) {
			if b.wanted > 1 {
				c.fatalf("web[%d] has %d instances", slot, b.wanted)
			}
		}
		u := drawUpdate(t)
		u.Canary, u.AutoPromote = 0, false
		c.register("good-last", 4, u)
		c.calm(30, time.Minute)
		s := c.m.Snapshot()
		if d := s.Deployment("web"); d.Status != api.DeploymentSuccessful {
			c.fatalf("a working version was not deployed: %+v", rollout.Assess(d, s.Job("web"), s.JobRows("web"), c.at,
				rollout.Waits{}))
		}
		for slot, b := range c.slots(s) {
			if want := min(1, max(0, 4-int(slot))); b.wanted != want || b.healthy != want || b.outdated {
				c.fatalf("web[%d] ends with %+v", slot, *b)
			}
		}
		if len(c.live()) != 4 {
			c.fatalf("%d instances live", len(c.live()))
		}
	})
}

// step simulates one random event.
func (c *cell) step(n int) {
	s := c.m.Snapshot()
	job := s.Job("web")
	pick := func(what string, of int) int { return rapid.IntRange(0, of-1).Draw(c.t, what) }
	switch kind := pick("step", 13); kind {
	case 0:
		image := rapid.SampledFrom([]string{"good", "good", "bad"}).Draw(c.t, "image")
		c.register(fmt.Sprint(image, "-", n), job.Tasks[0].Count, drawUpdate(c.t))
	case 1:
		count := pick("count", 7)
		c.note("scale to %d", count)
		c.apply(&fsm.ScaleJob{Name: "web", Count: count})
	case 2, 3:
		node := fmt.Sprint("n", pick("node", nodes))
		if c.down[node] {
			c.note("%s is back", node)
			c.up(node)
		} else {
			c.note("%s goes down", node)
			c.down[node] = true
			c.apply(&fsm.NodesDown{Nodes: []string{node}, Reason: "test"})
		}
	case 4:
		order := rapid.SampledFrom([]string{api.DeploymentPause, api.DeploymentResume, api.DeploymentPromote,
			api.DeploymentFail}).Draw(c.t, "order")
		if d := s.Deployment("web"); d != nil {
			r := c.apply(&fsm.ChangeDeployment{ID: d.ID, DeploymentAction: api.DeploymentAction{Action: order}})
			c.note("%s: %v", order, r.Err)
			if v := rollout.Assess(d, job, s.JobRows("web"), c.at,
				rollout.Waits{}); order == api.DeploymentPromote && r.Err != nil &&
				d.Status.Active() && reason.Has(v.Reason, reason.AwaitPromotion) {
				c.fatalf("healthy canaries cannot be promoted: %v", r.Err)
			}
		}
	case 5:
		if live := c.live(); len(live) > 0 {
			row := live[pick("instance", len(live))]
			c.note("alloc stop #%d", row.ID)
			c.apply(&fsm.StopAllocation{ID: row.ID})
		}
	case 12:
		var slots []int
		if pick("some", 2) == 0 && job.Tasks[0].Count > 0 {
			slots = []int{pick("slot", job.Tasks[0].Count)}
		}
		r := c.apply(&fsm.RestartJob{Name: "web", RestartRequest: api.RestartRequest{Instances: slots}})
		c.note("restart %v: %v", slots, r.Err)
	case 6:
		c.at = c.at.Add(time.Duration(pick("minutes", 12)) * time.Minute)
	default:
		for _, row := range c.live() {
			how := pick("acts", 12)
			if how >= 10 {
				continue
			}
			c.act(&row, how)
		}
	}
}
