package lifecycle

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"pgregory.net/rapid"

	"cube/agent/server/core/loop"
	"cube/agent/server/machines/nodes"
	"cube/agent/server/workloads/deployments"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
	"cube/scheduler"
)

const (
	machines = 5
	grace    = 30 * time.Second // time after which a silent node is declared down
)

// world is a cluster in a single goroutine. Servers, nodes and users append commands to a log. They are applied later,
// interleaved with each other. When the leader changes, the commands that it has not committed are lost.
type world struct {
	t        *rapid.T
	m        *fsm.Machine
	index    uint64
	at       time.Time
	log      []entry
	machines []*machine
	leader   *leader
	follower *follower
	order    string // scheduling algorithm
	preempt  []api.JobType
	events   []model.Event     // events of the latest entry
	launched map[string]bool   // all jobs that others have launched, including deleted ones
	written  map[writer]string // the machine that has the data of each slot
	trail    []string          // history to include in failure messages
}

// entry is a proposed command.
type entry struct {
	body fsm.Body
	who  string
	at   time.Time
	done func(r fsm.Result, lost bool) // may be nil
}

// leader holds the leader's in-memory state, which is lost on every election.
type leader struct {
	memory       scheduler.Cache
	deployer     *deployments.Loop
	planning     bool // a plan is in the log; the same applies to the fields below
	judging      bool
	draining     bool
	balancing    bool
	reaping      bool
	launching    map[string]bool      // by job
	unproductive map[api.ID]attempt   // evaluations left pending by a plan that made no progress
	silent       map[string]time.Time // disconnected nodes, and when they disconnected
	declared     map[string]bool      // nodes whose loss is in the log
}

type attempt struct {
	index uint64
	at    time.Time
}

func newWorld(t *rapid.T) *world {
	w := &world{t: t, at: time.Unix(1_700_000_000, 0), launched: map[string]bool{}, written: map[writer]string{}}
	w.m = fsm.New()
	w.m.Observe(w)
	w.follower = newFollower(w.m)
	w.elect()
	w.propose("leader/lead", &fsm.InitCluster{ClusterID: "c"}, nil)
	for n := range machines {
		w.machines = append(w.machines, newMachine(fmt.Sprint("n", n), volumesOf(n)))
	}
	w.order = rapid.SampledFrom([]string{api.AlgorithmBinpack, api.AlgorithmSpread}).Draw(t, "algorithm")
	for _, kinds := range [][]api.JobType{{api.JobService}, {api.JobBatch, api.JobSystem}} {
		if rapid.Bool().Draw(t, "preempt") {
			w.preempt = append(w.preempt, kinds...)
		}
	}
	w.settle()
	return w
}

// Applied and Restored implement fsm.Observer.
func (w *world) Applied(_ uint64, events []model.Event) { w.events = slices.Clone(events) }
func (w *world) Restored(uint64)                        {}

func (w *world) pick(what string, of int) int { return rapid.IntRange(0, of-1).Draw(w.t, what) }

func (w *world) note(format string, args ...any) {
	w.trail = append(w.trail,
		fmt.Sprintf("%s %4d ", w.at.UTC().Format("02 15:04:05"), w.index)+fmt.Sprintf(format, args...))
}

func (w *world) fatalf(format string, args ...any) {
	w.t.Fatalf("%s\n%s", fmt.Sprintf(format, args...), strings.Join(w.trail, "\n"))
}

// elect creates a new leader with nothing but the replicated state.
func (w *world) elect() {
	w.leader = &leader{silent: map[string]time.Time{}, declared: map[string]bool{}, unproductive: map[api.ID]attempt{},
		launching: map[string]bool{}}
	l := w.leader
	l.deployer = &deployments.Loop{State: loop.State{Machine: w.m, Now: func() time.Time { return w.at },
		Logger: hclog.NewNullLogger(),
		Apply: func(b fsm.Body) error {
			l.judging = true
			w.propose("leader/deployer", b, func(fsm.Result, bool) { l.judging = false })
			return nil
		}}}
}

// replaceLeader replaces the leader. The new one keeps the given number of uncommitted entries, and the others are
// lost.
func (w *world) replaceLeader(kept int, restored bool) {
	kept = min(kept, len(w.log))
	w.note("new leader: %d of %d entries kept, restored=%v", kept, len(w.log), restored)
	lost := w.log[kept:]
	w.log = w.log[:kept]
	for len(w.log) > 0 {
		w.commit()
	}
	w.elect()
	for _, e := range lost {
		if e.done != nil {
			e.done(fsm.Result{}, true)
		}
	}
	w.log = nil
	if restored { // the new leader was behind and received a snapshot
		var b bytes.Buffer
		if err := w.m.Snapshot().Persist(&b); err != nil {
			w.fatalf("persist: %v", err)
		}
		before := w.m.Snapshot().Fingerprint()
		if err := w.m.Restore(&b); err != nil {
			w.fatalf("restore: %v", err)
		}
		if w.m.Snapshot().Fingerprint() != before {
			w.fatalf("the restored state is different")
		}
	}
}

func (w *world) propose(who string, body fsm.Body, done func(fsm.Result, bool)) {
	w.log = append(w.log, entry{body, who, w.at, done})
}

// commit encodes, decodes and applies the first entry of the log, and checks all rules for entries.
func (w *world) commit() {
	e := w.log[0]
	w.log = w.log[1:]
	raw, err := (&fsm.Command{At: e.at.UnixNano(), Who: e.who, Body: e.body}).Encode()
	if err != nil {
		w.fatalf("encode %T: %v", e.body, err)
	}
	command, err := fsm.Decode(raw)
	if err != nil {
		w.fatalf("decode %T: %v", e.body, err)
	}
	// These users change volumes at will, so the guard only has a say in automatic reverts.
	command.Verdict, _ = w.m.Judge(command, fsm.Clearance{Consent: api.Consent{Loss: []string{"data"}}})
	w.index++
	before := w.m.Snapshot()
	r := w.m.Apply(w.index, command)
	after := w.m.Snapshot()
	if errs := fsm.Check(after); len(errs) > 0 {
		w.fatalf("after %T: %v", e.body, errs)
	}
	w.logEntry(e, r)
	w.checkStopReasons(before, after)
	w.checkMoves(after)
	if w.index%8 < 4 { // A server's cache handles both single entries and batches.
		w.checkEndpoints(after)
	}
	if order, ok := e.body.(*fsm.LaunchJob); ok {
		w.checkLaunch(before, after, order, r)
	}
	if e.done != nil {
		e.done(r, false)
	}
}

// logEntry records the effects of an entry for the error message.
func (w *world) logEntry(e entry, r fsm.Result) {
	for _, x := range w.events {
		switch x.Type {
		case model.EventEvalCreated, model.EventEvaluated, model.EventRegistered:
		default:
			w.note("  %T: %s %s/%s[%d] v%d #%d on %s %s %s", e.body, x.Type, x.Job, x.Task, x.Slot, x.Version,
				x.Allocation, x.Node, x.Cause, x.Detail)
		}
	}
	if r.Err != nil {
		w.note("  %T: %v", e.body, r.Err)
	}
	for _, x := range r.Rejections {
		w.note("  rejected %s/%s[%d] on %s: %s", x.Job, x.Task, x.Slot, x.Node, wording.Reason(x.Reason))
	}
}

// lead runs each of the leader's loops once. It reports whether any of them did something.
func (w *world) lead() (did bool) {
	for _, loop := range []func() bool{w.plan, w.judge, w.drains, w.balances, w.launch, w.watch, w.reap} {
		did = loop() || did
	}
	return did
}

// options returns the inputs of a plan that are not part of the state.
func (w *world) options() scheduler.Options {
	return scheduler.Options{Now: w.at.UnixNano(), Preempt: w.preempt, Algorithm: w.order}
}

// plan is the scheduling loop. Only one plan is in the log at a time.
func (w *world) plan() bool {
	l := w.leader
	if l.planning {
		return false
	}
	s := w.m.Snapshot()
	var open []*api.Evaluation
	for _, e := range s.RunnableAt(w.at.UnixNano(), 0) {
		if last := l.unproductive[e.ID]; last.index != e.ModifyIndex || w.at.Sub(last.at) >= time.Second {
			open = append(open, e)
		}
	}
	if len(open) == 0 {
		return false
	}
	options := w.options()
	options.Cache = &l.memory
	p := scheduler.Schedule(s, open, options)
	w.checkPlan(s, p)
	l.planning = true
	w.propose("leader/schedule", &fsm.CommitPlan{Plan: p}, func(_ fsm.Result, lost bool) {
		l.planning = false
		if lost {
			return
		}
		for i := range p.Jobs {
			j := &p.Jobs[i]
			if e := w.m.Snapshot().Evaluation(j.Evaluation); e != nil && e.Status == api.EvalPending &&
				len(j.Placements)+len(j.Stops)+len(j.InPlace)+len(j.Preemptions) == 0 {
				l.unproductive[e.ID] = attempt{e.ModifyIndex, w.at}
			}
		}
	})
	return true
}

func (w *world) judge() bool {
	l := w.leader
	if l.judging {
		return false
	}
	if _, _, err := l.deployer.Evaluate(w.at); err != nil {
		w.fatalf("%v", err)
	}
	return l.judging
}

func (w *world) drains() bool {
	l := w.leader
	if l.draining {
		return false
	}
	due, _ := nodes.DueDrains(w.m.Snapshot(), w.at)
	for i, node := range due {
		l.draining = true
		last := i == len(due)-1
		w.propose("leader/drain", &fsm.DrainNode{Node: node}, func(fsm.Result, bool) {
			if last {
				l.draining = false
			}
		})
	}
	return len(due) > 0
}

// watch is the loop that declares nodes down.
func (w *world) watch() bool {
	l, did := w.leader, false
	for _, m := range w.machines {
		n := w.m.Snapshot().Node(m.id)
		if n == nil || n.Status == api.NodeDown || m.connected() {
			delete(l.silent, m.id)
			continue
		}
		since, known := l.silent[m.id]
		if !known {
			l.silent[m.id] = w.at
			continue
		}
		if w.at.Sub(since) >= grace && !l.declared[m.id] {
			l.declared[m.id], did = true, true
			why := reason.ConnectionLost.New(30 * time.Second)
			w.propose("leader/liveness", &fsm.NodesDown{Nodes: []string{m.id}, Reason: why},
				func(fsm.Result, bool) { delete(l.declared, m.id) })
		}
	}
	return did
}

func (w *world) reap() bool {
	l := w.leader
	s := w.m.Snapshot()
	garbage := s.Garbage(1000)
	if due := s.Due(); garbage == nil && due != 0 && due <= w.at.UnixNano() {
		garbage = &fsm.Reap{}
	}
	if garbage == nil || l.reaping {
		return false
	}
	l.reaping = true
	w.propose("leader/retention", garbage, func(fsm.Result, bool) { l.reaping = false })
	return true
}

// settle runs the log and the leader until there is nothing left to do.
func (w *world) settle() {
	for round := 0; ; round++ {
		if round > 2000 {
			w.fatalf("the leader never finishes")
		}
		if len(w.log) > 0 {
			w.commit()
			continue
		}
		if !w.lead() {
			return
		}
	}
}
