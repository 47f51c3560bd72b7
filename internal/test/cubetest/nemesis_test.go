package cubetest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/test/memnet"
)

const (
	storm = 3 * time.Minute // how long faults are injected
	// Canceled writes can remain in transit between servers for up to this long.
	doubt = 30 * time.Second
	calm  = 5 * time.Minute // limit for recovery, including the two minutes that servers wait after losing many nodes
)

func history(t *testing.T, seed uint64) {
	var c *Cluster
	if seed%3 == 0 {
		c = NewBoth(t, 3, 1)
	} else {
		c = New(t, 3, 4)
	}
	withNemesis(c, seed, func(n *nemesis, copies *copies) {
		n.writer.start()
		for end := time.Now().Add(storm); time.Now().Before(end); {
			n.strike()
			if what := copies.strike(); what != "" {
				n.did = append(n.did, time.Now().Format("04:05.000 ")+what)
			}
			time.Sleep(time.Duration(n.r.IntN(6000)) * time.Millisecond)
		}
	})
}

// withNemesis lets a nemesis harm a cluster of four nodes. Then it repairs them, and checks that they recover.
func withNemesis(c *Cluster, seed uint64, harm func(*nemesis, *copies)) {
	t := c.t
	c.NodesReady(4, time.Minute)
	pager := &pager{chat: c.onCall()}
	copies := newCopies(c, seed)
	w := newWriter(c, seed)
	token, err := c.Up().CreateToken(t.Context(), api.TokenRequest{Name: "witness", Role: api.RoleViewer},
		api.WriteMeta{})
	c.Servers[0].check(err)
	n := &nemesis{Cluster: c, r: rand.New(rand.NewPCG(seed, 1)), kept: map[*Agent][]byte{}, writer: w,
		liar: c.AddLiar(), badEngines: map[*Agent]bool{}}
	if seed%2 == 0 {
		n.liar.Driver = "fake"
	}
	harm(n, copies)
	n.healQuorum()
	w.stop()
	t.Logf("%d writes acknowledged, %d unknown. Faults:\n%s", w.acknowledged, w.doubtful,
		strings.Join(n.did, "\n"))
	c.Servers[0].check(pager.awaitAnnounced(n.broken))
	n.heal()

	time.Sleep(doubt)
	n.liar.Remove()
	c.Eventually("the cluster has recovered", calm, func(ctx context.Context) error { return c.converged(ctx, w.jobs) })
	c.agree()
	c.checkStable(w.jobs)
	for name, job := range w.jobs {
		if nodes := c.nodesOf(name); job.kind == api.JobService && len(nodes) == 1 {
			c.checkApart(name, slices.Collect(maps.Values(nodes))[0])
		}
	}
	c.checkTime(token.ID)
	copies.check()
	c.Servers[0].check(pager.awaitClosed(copies.isWaiting))
}

// isWaiting reports whether an alarm is about a copy that is still switched on.
func (s *copies) isWaiting(a alarm) bool {
	return slices.ContainsFunc(s.all, func(clone *Copy) bool { return clone.Running() && a.id == "copy/"+clone.IP })
}

// nemesis injects random faults.
type nemesis struct {
	*Cluster
	r    *rand.Rand
	did  []string
	kept map[*Agent][]byte // copies of client state files

	writer  *writer
	liar    *Liar
	stalled *Agent // the server whose disk has stalled, if any; it can't be restarted
	moves   int

	badEngines map[*Agent]bool // dead or hung
}

func (n *nemesis) strike() {
	fault := n.crashOrCut
	if n.r.IntN(5) < 2 {
		fault = n.sicken
	}
	at := time.Now().Format("04:05.000")
	if what := fault(); what != "" {
		n.did = append(n.did, at+" "+what)
	}
}

// restartable returns the agents whose disks work.
func (n *nemesis) restartable() []*Agent {
	return slices.DeleteFunc(n.agents(), func(a *Agent) bool { return a == n.stalled })
}

// sicken injects or ends a fault that leaves its machine running.
func (n *nemesis) sicken() (what string) {
	server, node := n.Servers[n.r.IntN(len(n.Servers))], n.Clients[n.r.IntN(len(n.Clients))]
	k := n.r.IntN(14)
	switch {
	case k >= 12:
		percent := []int{0, 95, 100, 100}[n.r.IntN(4)]
		node.Disk.Fill(percent)
		return fmt.Sprintf("fill the disk of %s to %d%%", node.Name, percent)
	case k >= 10:
		return n.slowDown(agentPause)
	case k == 0 && n.stalled != nil:
		n.resumeDisk()
		return "resume the disk"
	case k == 0:
		n.stalled = server
		server.StallDisk()
		return "stall the disk of " + server.Name
	case k == 1:
		node.Engine.Crash()
		n.badEngines[node] = true
		return "kill the engine and the instances of " + node.Name
	case k == 2:
		node.Engine.Break("killed")
		n.badEngines[node] = true
		return "kill the engine of " + node.Name
	case k == 3:
		node.Engine.Freeze()
		n.badEngines[node] = true
		return "hang the engine of " + node.Name
	case k < 6:
		node.Engine.Recover()
		delete(n.badEngines, node)
		return "recover the engine of " + node.Name
	case k == 6:
		skew := []time.Duration{0, time.Minute, 5 * time.Hour, -24 * time.Hour, 4000 * 24 * time.Hour}[n.r.IntN(5)]
		n.correctClocks()
		server.JumpClock(skew)
		return fmt.Sprintf("set the clock of %s off by %s", server.Name, skew)
	case k == 7:
		all := n.restartable()
		a := all[n.r.IntN(len(all))]
		n.moves++
		n.writer.stop() // It reads the agents' addresses.
		n.Move(a, fmt.Sprint("10.0.2.", n.moves))
		n.writer.start()
		return fmt.Sprintf("move %s to %s", a.Name, a.IP)
	}
	n.liar.Lie(n.r)
	return "lie"
}

func (n *nemesis) resumeDisk() {
	if n.stalled != nil {
		n.stalled.ResumeDisk()
		n.stalled = nil
	}
}

func (n *nemesis) correctClocks() {
	for _, s := range n.Servers {
		s.JumpClock(0)
	}
}

// crashOrCut injects or ends a fault of a process or of the network.
func (n *nemesis) crashOrCut() (what string) {
	all := n.restartable()
	a, b := all[n.r.IntN(len(all))], all[n.r.IntN(len(all))]
	k := n.r.IntN(13)
	switch {
	case k < 3 && a.Running():
		how := []memnet.Death{memnet.Reset, memnet.Blackhole}[n.r.IntN(2)]
		what = fmt.Sprintf("crash %s (%d)", a.Name, how)
		n.Net.Crash(a.IP, how)
		_ = a.Stop() // errors are expected while disconnected
		what += n.corruptState(a)
	case k < 3 || k == 3:
		for _, a := range all {
			if !a.Running() && n.r.IntN(2) == 0 {
				what += " return " + a.Name
				a.Return()
			}
		}
	case k == 4 && a.Running():
		what = "restart " + a.Name
		if err := a.Stop(); err != nil {
			n.t.Errorf("%s ended with %v", a.Name, err)
		}
		a.Start()
	case k == 5:
		var groups [2][]string
		for _, a := range all {
			g := n.r.IntN(2)
			groups[g] = append(groups[g], a.IP)
		}
		what = fmt.Sprint("partition ", groups)
		n.Net.Partition(groups[:]...)
	case k == 6:
		what = fmt.Sprintf("cut %s -> %s", a.Name, b.Name)
		n.Net.Cut(a.IP, b.IP)
	case k == 7:
		what = "slow network"
		// No jitter: yamux waits for the second half of a frame while it holds a lock, and virtual time stops while a
		// goroutine waits for a lock.
		n.Net.SetLatency(time.Duration(n.r.IntN(60))*time.Millisecond, 0)
		n.Net.SetLoss(n.r.Float64() / 5)
	case k < 10:
		what = "heal the network"
		n.Net.Heal()
		n.Net.SetLatency(0, 0)
		n.Net.SetLoss(0)
	case k == 10:
		n.backUpState(n.Clients[n.r.IntN(len(n.Clients))])
	default:
		c := n.Clients[n.r.IntN(len(n.Clients))]
		running := c.running()
		if len(running) == 0 {
			return ""
		}
		id := running[n.r.IntN(len(running))].Handle.Key.Allocation
		what = fmt.Sprintf("kill an instance of %d on %s", id, c.Name)
		c.Engine.Kill(id, driver.Exit{Code: 1})
	}
	return what
}

// backUpState copies the state file of a client for corruptState. The copy may be inconsistent, like a file after a
// power failure.
func (n *nemesis) backUpState(a *Agent) {
	if b, err := os.ReadFile(a.stateFile()); err == nil {
		n.kept[a] = b
	}
}

// corruptState deletes the state file of a stopped client or replaces it with an old copy. The client must recover from
// container labels and from the servers.
func (n *nemesis) corruptState(a *Agent) (what string) {
	if a.Engine == nil {
		return ""
	}
	var err error
	k := n.r.IntN(4)
	switch {
	case k == 0:
		what, err = ", and delete its state", os.RemoveAll(a.stateFile()) // It may still be gone.
	case k == 1 && n.kept[a] != nil:
		what, err = ", and restore its old state", os.WriteFile(a.stateFile(), n.kept[a], 0o600)
	}
	if err != nil {
		n.t.Errorf("change the state file of %s: %v", a.Name, err)
	}
	return what
}

func (a *Agent) stateFile() string { return filepath.Join(a.cfg.DataDir, "client", "state.db") }

// broken returns the faults that healQuorum leaves.
func (n *nemesis) broken() breakage {
	broken := breakage{}
	for _, a := range n.agents() {
		switch {
		case !a.Running() && a.Engine == nil:
			broken["the server "+a.Name] = aboutMachine(a, api.KindServerDown)
		case !a.Running():
			broken["the agent of "+a.Name] = aboutMachine(a, "node-")
		case a.Disk.used.Load() > 0:
			broken["the disk of "+a.Name] = aboutMachine(a, "disk-")
		case n.badEngines[a]:
			broken["the engine of "+a.Name] = aboutMachine(a, "node-")
		}
	}
	return broken
}

// healQuorum repairs what Cube needs to send a message: the network, and enough servers.
func (n *nemesis) healQuorum() {
	n.Net.Heal()
	n.Net.SetLatency(0, 0)
	n.Net.SetLoss(0)
	n.correctClocks()
	n.resumeDisk()
	unmoved := slices.DeleteFunc(slices.Clone(n.Servers),
		func(s *Agent) bool { return !strings.HasPrefix(s.IP, "10.0.0.") })
	canSpareOne := len(unmoved) == len(n.Servers) // A server that has moved may need the third to find the other.
	for _, a := range n.agents() {
		a.machine.writeDelay.Store(0)
		isServer := slices.Contains(n.Servers, a)
		switch {
		case a.Running():
			if len(unmoved) == 0 && (!isServer || a.awaitsConfirmation()) {
				a.Crash() // It needs the new -join.
				a.Return()
			}
		case isServer && canSpareOne:
			canSpareOne = false
		case isServer:
			a.Return()
		}
	}
}

// heal repairs the rest.
func (n *nemesis) heal() {
	for _, a := range n.agents() {
		if a.Engine != nil {
			a.Disk.Fill(0)
			a.Engine.Recover()
			a.Engine.Hang(nil)
			a.Engine.SlowStarts(0)
		}
		if !a.Running() {
			a.Return()
		}
	}
}

// writer submits, changes and stops jobs through random agents. It records the possible states of each job.
type writer struct {
	c    *Cluster
	r    *rand.Rand
	jobs map[string]*expectedJob

	stop func() // set by start

	requests, acknowledged, doubtful int
}

// expectedJob tracks the states that a job may be in.
type expectedJob struct {
	kind         api.JobType
	acknowledged bool
	counts       map[int]bool // possible counts, where 0 means stopped: the last acknowledged one and those in unknown
	unknown      map[int]bool // counts of writes that may or may not have happened
}

func newWriter(c *Cluster, seed uint64) *writer {
	return &writer{c: c, r: rand.New(rand.NewPCG(seed, 2)), jobs: map[string]*expectedJob{}, stop: func() {}}
}

func (w *writer) start() {
	ctx, cancel := context.WithCancel(w.c.t.Context())
	var writing sync.WaitGroup
	writing.Go(func() { w.run(ctx) })
	w.stop = func() {
		cancel()
		writing.Wait()
	}
}

func (w *writer) run(ctx context.Context) {
	for ctx.Err() == nil {
		w.write(ctx)
		select {
		case <-time.After(time.Duration(w.r.IntN(3000)) * time.Millisecond):
		case <-ctx.Done():
		}
	}
}

func (w *writer) write(ctx context.Context) {
	all := w.c.agents()
	a := all[w.r.IntN(len(all))]
	if conn, err := w.c.Net.Host(a.IP).Dial(ctx, a.IP+":5555"); err != nil {
		return // the agent is stopped
	} else {
		conn.Close()
	}
	cluster := a.API()
	name := fmt.Sprintf("job-%d", w.r.IntN(8))
	job := w.jobs[name]
	if job == nil {
		job = &expectedJob{kind: api.JobService, counts: map[int]bool{}, unknown: map[int]bool{}}
		if w.r.IntN(3) == 0 {
			job.kind = api.JobBatch
		}
		w.jobs[name] = job
	}
	ctx, cancel := context.WithTimeout(ctx, 8*time.Second)
	defer cancel()
	w.requests++
	meta := api.WriteMeta{RequestID: fmt.Sprintf("request-%d", w.requests)}
	count := 0
	var do func() error
	k := w.r.IntN(10)
	switch {
	case k == 0 && job.acknowledged:
		do = func() error { _, err := cluster.StopJob(ctx, name, api.StopRequest{}, meta); return err }
	case k == 1:
		do = func() error { return w.stopOne(ctx, cluster, name, meta) }
		count = -1
	default:
		count = 1 + w.r.IntN(8)
		do = func() error {
			_, err := cluster.RegisterJobs(ctx, api.Submission{Job: w.job(name, job.kind, count)}, meta)
			return err
		}
	}
	err := do()
	if err != nil && w.r.IntN(2) == 0 {
		err = do() // retries must be idempotent
	}
	if count < 0 {
		return // stopping a single instance has no lasting effect
	}
	if api.CodeOf(err) == api.CodeNotFound && count == 0 {
		return // There was nothing to stop.
	}
	switch {
	case err == nil:
		w.acknowledged++
		job.acknowledged = true
		job.counts = maps.Clone(job.unknown)
		job.counts[count] = true
	case api.CodeOf(err) == api.CodeInvalid:
		w.c.t.Errorf("%s: %v", name, err)
	default:
		w.doubtful++
		job.unknown[count], job.counts[count] = true, true
	}
}

func (w *writer) stopOne(ctx context.Context, cluster api.Cluster, job string, meta api.WriteMeta) error {
	allocs, _, err := cluster.JobAllocations(ctx, job, api.Query{})
	if err != nil || len(allocs) == 0 {
		return err
	}
	_, err = cluster.StopAllocation(ctx, allocs[w.r.IntN(len(allocs))].ID, api.StopRequest{}, meta)
	return err
}

func (w *writer) job(name string, kind api.JobType, count int) *api.Job {
	options := map[string]any{"start_delay": "50ms"}
	if kind == api.JobBatch {
		options["run_for"] = "5s"
	}
	task := api.DefaultTask(name)
	task.Driver = "fake"
	task.Count = count
	task.Config = options
	return &api.Job{Name: name, Type: kind, Tasks: []*api.Task{task}}
}

// running returns the running instances on a client's machine.
func (a *Agent) running() []driver.Instance {
	a.t.Helper()
	var out []driver.Instance
	for _, o := range a.Engine.Owners() {
		for _, i := range a.Engine.Instances(o) {
			if i.Running {
				out = append(out, i)
			}
		}
	}
	return out
}

// converged returns an error unless the cluster has recovered from all faults.
func (c *Cluster) converged(ctx context.Context, jobs map[string]*expectedJob) error {
	leaders := map[string]bool{}
	leading := 0
	for _, s := range c.Servers {
		h, err := s.API().Health(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
		leaders[h.Leader] = true
		if h.Leading {
			leading++
		}
	}
	if leading != 1 || len(leaders) != 1 {
		return fmt.Errorf("%d leaders; the servers follow %v", leading, slices.Collect(maps.Keys(leaders)))
	}
	for _, a := range c.agents() {
		if _, _, err := a.API().ListNodes(ctx, api.Query{}); err != nil {
			return fmt.Errorf("%s cannot answer a query: %w", a.Name, err)
		}
	}
	nodes, _, err := c.Up().ListNodes(ctx, api.Query{})
	if err != nil {
		return err
	}
	for _, n := range nodes {
		if !n.Ready() || !n.Connected {
			return fmt.Errorf("node %s is %s (%s), connected %v", n.Name, n.Status, n.StatusReason, n.Connected)
		}
	}
	for name, job := range jobs {
		if err := c.settled(ctx, name, job); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return c.checkOwnership(ctx)
}

// settled returns an error unless a job is in one of its possible states.
func (c *Cluster) settled(ctx context.Context, name string, job *expectedJob) error {
	status, _, err := c.Up().Job(ctx, name, api.Query{})
	switch {
	case api.CodeOf(err) == api.CodeNotFound && !job.acknowledged:
		return nil
	case err != nil:
		return err
	}
	want := status.Summary.Desired // 0 if the job is stopped
	if !job.counts[want] {
		return fmt.Errorf("the count is %d, want one of %v", want,
			slices.Sorted(maps.Keys(job.counts)))
	}
	running, complete := 0, 0
	slots := map[int]bool{}
	for _, a := range status.Allocations {
		switch {
		case a.Phase == api.PhaseRunning && a.Desired == api.DesiredRun:
			running++
		case !a.Phase.Terminal():
			return fmt.Errorf("%s (%s) on %s: desired %s, but %s: %s", a.Name, a.ID, a.NodeName,
				a.Desired, a.Phase, a.Message)
		case a.Phase == api.PhaseComplete && a.Desired == api.DesiredRun && a.Slot < want:
			complete++
		}
		if a.Phase == api.PhaseRunning || (a.Phase == api.PhaseComplete && a.Desired == api.DesiredRun) {
			slots[a.Slot] = true
		}
	}
	e := status.Evaluation
	switch {
	case e != nil && e.Status.Open():
		return fmt.Errorf("the evaluation is %s: %s", e.Status, e.Message)
	case job.kind == api.JobService && running != want:
		return fmt.Errorf("%d of %d instances are running", running, want)
	case job.kind == api.JobBatch && want > 0 && status.Summary.Counts.Complete != want:
		details, _ := json.Marshal(status) // The status was decoded from JSON.
		return fmt.Errorf("%d of %d instances are complete: %s", status.Summary.Counts.Complete, want, details)
	}
	return nil
}

// checkOwnership returns an error if the instances on the machines differ from those that the servers expect.
func (c *Cluster) checkOwnership(ctx context.Context) error {
	allocs, _, err := c.Up().ListAllocations(ctx, api.Query{})
	if err != nil {
		return err
	}
	health, err := c.Up().Health(ctx)
	if err != nil {
		return err
	}
	text := model.NewIDText(health.Cluster)
	expected := map[string]string{} // allocation ID to node name
	for _, a := range allocs {
		if !a.Phase.Terminal() {
			expected[a.ID] = a.NodeName
		}
	}
	for _, n := range c.Clients {
		for _, i := range n.running() {
			id := text.Format(i.Handle.Key.Allocation)
			if expected[id] != n.Name {
				return fmt.Errorf("an instance of %s runs on %s, but the servers expect it on %q",
					id, n.Name, expected[id])
			}
			delete(expected, id)
		}
	}
	if len(expected) > 0 {
		return fmt.Errorf("missing instances: %v", expected)
	}
	return nil
}

// agree fails the test unless all servers have the same, valid state.
func (c *Cluster) agree() {
	c.t.Helper()
	c.Eventually("all servers have the same state", 10*time.Second, func(ctx context.Context) error {
		var first []byte
		for _, s := range c.Servers {
			b, err := stateOf(ctx, s)
			if err != nil {
				return err
			}
			if first == nil {
				first = b
			}
			if string(first) != string(b) {
				return fmt.Errorf("%s and %s differ:\n%s\n%s", c.Servers[0].Name, s.Name, first, b)
			}
		}
		return nil
	})
	r, err := c.Up().SaveSnapshot(context.Background())
	if err != nil {
		c.t.Fatal(err)
	}
	defer r.Close()
	machine := fsm.New()
	if err := machine.Restore(r); err != nil {
		c.t.Fatal(err)
	}
	for _, err := range fsm.Check(machine.Snapshot()) {
		c.t.Error(err)
	}
}

// stateOf returns the state of a server as JSON.
func stateOf(ctx context.Context, s *Agent) ([]byte, error) {
	q, cluster := api.Query{Stale: true}, s.API()
	nodes, _, err1 := cluster.ListNodes(ctx, q)
	for _, n := range nodes {
		n.Load = nil
		n.LastContact = time.Time{}
		n.Connected = false // only the leader knows these
	}
	jobs, _, err2 := cluster.ListJobs(ctx, q)
	allocs, _, err3 := cluster.ListAllocations(ctx, q)
	evaluations, _, err4 := cluster.ListEvaluations(ctx, q)
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return nil, err
	}
	return json.Marshal([]any{nodes, jobs, allocs, evaluations})
}

// checkStable fails the test if anything starts, stops or changes during the next minute.
func (c *Cluster) checkStable(jobs map[string]*expectedJob) {
	c.t.Helper()
	ctx := context.Background()
	before := c.started()
	time.Sleep(time.Minute)
	if err := c.converged(ctx, jobs); err != nil {
		c.t.Errorf("a minute later: %v", err)
	}
	if after := c.started(); !slices.Equal(before, after) {
		c.t.Errorf("running instances changed within a minute: %v, then %v", before, after)
	}
}

// checkTime fails the test if the cluster's time is wrong, or if the token has expired.
func (c *Cluster) checkTime(token string) {
	c.t.Helper()
	c.Submit(fakeTask("now", "count = 0"))
	status, _, err := c.Up().Job(c.t.Context(), "now", api.Query{})
	c.Servers[0].check(err)
	if off := time.Until(status.Job.SubmittedAt); off.Abs() > 5*time.Second {
		c.t.Errorf("the cluster's time is off by %s", off)
	}
	tokens, _, err := c.Up().ListTokens(c.t.Context(), api.Query{})
	if !slices.ContainsFunc(tokens, func(t api.Token) bool { return t.ID == token }) {
		c.t.Errorf("the token is gone: %v, %v", tokens, err)
	}
}

// started returns all running instances with their start times.
func (c *Cluster) started() []string {
	var out []string
	for _, n := range c.Clients {
		for _, i := range n.running() {
			out = append(out,
				fmt.Sprintf("%s:%d/%d@%s", n.Name, i.Handle.Key.Allocation, i.Handle.Key.Restarts,
					i.StartedAt.Format("04:05.000")))
		}
	}
	return out
}
