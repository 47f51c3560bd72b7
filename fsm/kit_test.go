package fsm

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/internal/model"
)

// cluster applies commands to a Machine as a leader would: it encodes and decodes each command and advances the index
// and the clock. It checks all invariants after each entry.
type cluster struct {
	t     failer
	m     *Machine
	index uint64
	at    int64
	log   [][]byte // all applied entries, encoded
}

// failer is implemented by *testing.T and *rapid.T.
type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

const startOfTime = int64(1_700_000_000_000_000_000)

func newCluster(t failer) *cluster {
	c := &cluster{t: t, m: newAt(LatestVersion), at: startOfTime}
	c.recordWhenFreezing()
	c.ok(&InitCluster{ClusterID: "c1"})
	return c
}

// newAt returns an empty machine with an FSM version. An entry that raises it would shift the indexes in all tests.
func newAt(version uint16) *Machine {
	m := New()
	m.state.fsmVersion = version
	m.fsmVersion.Store(uint32(version))
	return m
}

func (c *cluster) wait(d time.Duration) { c.at += int64(d) }

// apply applies a command that may be rejected.
func (c *cluster) apply(body Body) Result { return c.request("", body) }

func (c *cluster) request(id string, body Body) Result {
	c.t.Helper()
	c.at += int64(time.Millisecond)
	return c.commit(&Command{RequestID: id, At: c.at, Who: "test", Why: "because", Body: body})
}

func (c *cluster) commit(cmd *Command) Result {
	c.t.Helper()
	return c.propose(cmd, Clearance{})
}

// propose asks the guard first. A command with another fault gets into the log, so that tests see what Apply does.
func (c *cluster) propose(cmd *Command, clearance Clearance) Result {
	c.t.Helper()
	var refusal error
	cmd.Verdict, refusal = c.m.Judge(cmd, clearance)
	if api.CodeOf(refusal) == api.CodeDataLoss {
		return refused(c.append(cmd.Refused(refusal)).Index, refusal)
	}
	r := c.append(cmd)
	if Guarded(cmd.Body) && api.CodeOf(r.Err) != api.CodeOf(refusal) {
		c.t.Fatalf("%T: the guard expected the error %v, but got %v", cmd.Body, refusal, r.Err)
	}
	return r
}

func (c *cluster) append(cmd *Command) Result {
	c.t.Helper()
	body := cmd.Body
	raw, err := cmd.Encode()
	if err != nil {
		c.t.Fatalf("encode %T: %v", body, err)
	}
	c.log = append(c.log, raw)
	decoded, err := Decode(raw)
	if err != nil {
		c.t.Fatalf("decode %T: %v", body, err)
	}
	c.index++
	before := c.m.Snapshot()
	r := c.m.Apply(c.index, decoded)
	after := c.m.Snapshot()
	if errs := Check(after); len(errs) > 0 {
		c.t.Fatalf("after %T at %d: %v", body, c.index, errs)
	}
	if r.Err != nil && !sameBut(before, after) {
		c.t.Fatalf("%T was refused (%v), and the state has changed", body, r.Err)
	}
	return r
}

// sameBut reports whether two snapshots are identical except for their index and time.
func sameBut(a, b *Snapshot) bool {
	if a.Due() != b.Due() {
		return true // any command can cause a quarantine to expire
	}
	x, y := *a, *b
	x.index = y.index
	x.now = y.now
	x.changed[TableAny] = y.changed[TableAny]
	return x.Fingerprint() == y.Fingerprint()
}

// ok applies a command that must succeed.
func (c *cluster) ok(body Body) Result {
	c.t.Helper()
	r := c.apply(body)
	if r.Err != nil {
		c.t.Fatalf("%T: %v", body, r.Err)
	}
	return r
}

// refused applies a command that must fail with the given code.
func (c *cluster) refused(code api.Code, body Body) {
	c.t.Helper()
	if r := c.apply(body); api.CodeOf(r.Err) != code {
		c.t.Fatalf("%T: want %s, got %v", body, code, r.Err)
	}
}

func (c *cluster) nodes(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		c.ok(&RegisterNode{Node: testNode(id), Ready: true})
	}
}

func testNode(id string) *api.Node {
	return &api.Node{ID: id, Name: "host-" + id, Address: "10.0.0.1",
		Resources:   api.Resources{CPU: 4000, Memory: 8192, Disk: 1 << 20},
		Attributes:  map[string]string{"kernel.name": "linux"},
		Drivers:     map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}},
		Incarnation: 1}
}

func testJob(name string, kind api.JobType, count int) *api.Job {
	task := api.DefaultTask(name)
	task.Image, task.Count = "hello", count
	return &api.Job{Name: name, Type: kind, Priority: api.DefaultPriority, Tasks: []*api.Task{task}}
}

func (c *cluster) register(j *api.Job) RegisteredJob {
	c.t.Helper()
	return c.ok(&RegisterJobs{Jobs: []*api.Job{j}}).Registered[0]
}

var oneSize = api.Resources{CPU: 100, Memory: 128}

// plan returns an empty plan for a job's open evaluation.
func (c *cluster) plan(job string, status api.EvaluationStatus) *model.Plan {
	c.t.Helper()
	s := c.m.Snapshot()
	p := model.JobPlan{Job: job, Status: status}
	if e := s.Open(job); e != nil {
		p.Evaluation = e.ID
	}
	if j := s.Job(job); j != nil {
		p.JobModifyIndex = j.ModifyIndex
	}
	return &model.Plan{BaseIndex: s.Index(), Jobs: []model.JobPlan{p}}
}

// put adds a placement to the plan, for the current version of the job.
func (c *cluster) put(p *model.Plan, slot uint32, node string, ports ...int) *model.Placement {
	jp := &p.Jobs[len(p.Jobs)-1]
	placement := model.Placement{Task: jp.Job, Slot: slot, Version: c.m.Snapshot().Job(jp.Job).Version, Node: node,
		Held: oneSize}
	for i, port := range ports {
		placement.Ports = append(placement.Ports, api.PortBinding{Label: fmt.Sprintf("p%d", i), Host: port, To: 80})
	}
	jp.Placements = append(jp.Placements, placement)
	return &jp.Placements[len(jp.Placements)-1]
}

// run places slots 0 to n-1 of a job and completes its evaluation. It distributes the slots evenly over the nodes.
func (c *cluster) run(job string, n int, nodes ...string) []api.ID {
	c.t.Helper()
	p := c.plan(job, api.EvalComplete)
	for slot := range n {
		c.put(p, uint32(slot), nodes[slot%len(nodes)])
	}
	if r := c.ok(&CommitPlan{Plan: p}); r.Accepted != n {
		c.t.Fatalf("placed %d of %d: %v", r.Accepted, n, r.Rejections)
	}
	return c.live(job)
}

// live returns a job's non-terminal allocations, ordered by task, slot and ID.
func (c *cluster) live(job string) []api.ID {
	var out []api.ID
	for row := range c.m.Snapshot().JobRows(job) {
		if row.Live() {
			out = append(out, row.ID)
		}
	}
	return out
}

// report applies a status update for an allocation.
func (c *cluster) report(id api.ID, phase api.Phase, edit ...func(*model.AllocationStatus)) Result {
	c.t.Helper()
	row, _ := c.m.Snapshot().Row(id)
	st := model.AllocationStatus{ID: id, Seq: row.Seq + 1, Restarts: row.Restarts, Phase: phase,
		Health: model.HealthOf(phase, api.HealthHealthy), StartedAt: 5}
	for _, e := range edit {
		e(&st)
	}
	return c.ok(&UpdateStatuses{Reports: []NodeReport{{Node: row.Node, Statuses: []model.AllocationStatus{st}}}})
}

// health returns an option for cluster.report that sets the health status.
func health(h api.HealthStatus) func(*model.AllocationStatus) {
	return func(st *model.AllocationStatus) { st.Health = h }
}

func (c *cluster) phase(id api.ID) api.Phase {
	row, _ := c.m.Snapshot().Row(id)
	return row.Phase
}

func (c *cluster) status(job string) api.EvaluationStatus {
	if e := c.m.Snapshot().Open(job); e != nil {
		return e.Status
	}
	return ""
}

func (c *cluster) runnable() []string {
	var out []string
	for _, e := range c.m.Snapshot().Runnable(0) {
		out = append(out, e.Job)
	}
	return out
}

func persisted(t failer, s *Snapshot) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := s.Persist(&b); err != nil {
		t.Fatalf("persist: %v", err)
	}
	return b.Bytes()
}

func collect[T any](seq iter.Seq[T]) []T { return slices.Collect(seq) }

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func equals[T comparable](t *testing.T, what string, got, want []T) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}
