package cubetest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/client/driver"
	"cube/internal/test/memnet"
)

// batchOperator is an operator who runs the array "frames", and dispatches the job "piece".
type batchOperator struct {
	*operator
	work    *workLog
	task    string // of the array
	count   int    // likewise
	runs    []string
	results map[string]api.Run
	cursor  uint64
}

const (
	arrayFile = `job "frames" {
		type = "batch"
		task %q {
			driver   = "fake"
			count    = %d
			parallel = %d
			config { run_for = "%s" }
			api { role = "viewer" }
		}
	}`
	queueBlock = "parameterized {\nparallel = %d\nmeta_optional = [\"node\"]\n}"
)

func withBatchOperator(t *testing.T, seed uint64, work func(*batchOperator)) {
	memnet.Bubble(t, func(t *testing.T) {
		o := &batchOperator{task: "render", count: 24, results: map[string]api.Run{}}
		o.operator = &operator{Cluster: newCluster(t), dataModel: &dataModel{}, dir: t.TempDir(),
			r: rand.New(rand.NewPCG(seed, 6)), faults: map[*Agent]fault{}, machines: map[string]*Agent{}}
		o.work = &workLog{story: o.dataModel, limits: map[string]int{}, faulty: map[string]bool{}}
		o.quiet = !*verbose
		defer o.report()
		o.addServer("s1", "10.0.0.1", 1)
		for i := range 3 {
			o.addMachine(fmt.Sprint("n", i+1), fmt.Sprint("10.0.1.", i+1))
			m := o.Clients[i]
			m.cfg.Client.Drivers = func(owner driver.Owner) ([]driver.Driver, error) {
				return []driver.Driver{workDriver{m.Engine.Driver(owner), o.work, m.Name}}, nil
			}
		}
		withPager(o.operator)
		o.start()
		o.reconnect()
		o.submit("frames", 2)
		o.submit("piece", 2)
		work(o)
	})
}

func (o *batchOperator) history() {
	deck := o.swarm(slices.Concat(o.actions(), o.accidents()))
	for range operatorSteps {
		o.step(pick(o.r, deck...).do, nil)
		o.readResults()
		// A task starts over when it comes back after a stop or a rename.
		array := o.array()
		o.work.allowRepeats(renamed(array.Tasks[0].Name))
		if array.Stopped {
			o.work.allowRepeats(array.Tasks[0].Name)
		}
	}
	o.endHistory()
}

// endHistory checks the alarms, repairs the machines, and waits for the rest of the work.
func (o *batchOperator) endHistory() {
	o.checkAnnounced(nil)
	o.step(o.finish, nil)
	o.step(o.checkTokens, nil)
	o.checkClosed()
}

func (o *batchOperator) actions() []action {
	job := func() string { return pick(o.r, "frames", "piece") }
	run := func() string { return pick(o.r, append(o.runs, "piece-unknown")...) }
	return []action{
		{8, o.dispatch},
		{3, func(*app) { o.submit(job(), 1+o.r.IntN(3)) }},
		{2, func(*app) { o.interrupt("task revert -detach " + job() + " previous") }},
		{1, func(*app) { o.interrupt("task scale -detach frames 0") }},
		{2, func(*app) { o.enter("stop -detach " + pick(o.r, job(), run())) }},
		{1, func(*app) { o.restart("frames", o.array().Tasks[0].Name) }},
		{2, func(*app) {
			name := run()
			o.restart(name, name)
		}},
		{2, func(*app) {
			o.count += 2
			o.enter(fmt.Sprintf("task scale -detach frames %d", o.count))
		}},
		{1, func(*app) {
			o.task = renamed(o.task)
			o.submit("frames", 2)
		}},
		{2, func(*app) {
			o.interrupt("node drain -detach " + pick(o.r, "-force ", "") + o.workingMachine().nodeID())
		}},
		{3, o.checkTokens},
	}
}

func (o *batchOperator) accidents() []action {
	return []action{
		{4, func(*app) {
			if m := o.workingMachine(); len(o.faults) < 2 {
				o.work.setFaulty(m.Name, true)
				o.strike(m, pick(o.r, poweredOff, crashed, cutOff))
			}
		}},
		{3, func(*app) {
			if running := o.work.find((*attempt).running); running != nil {
				a := pick(o.r, running...)
				o.tell("FAULT: %s exits with an error", a.piece)
				o.work.interrupt(a.machine, a.handle)
				o.named(a.machine).Engine.Kill(a.handle.Key.Allocation, driver.Exit{Code: 1})
			}
		}},
		{2, func(*app) {
			m, d := o.workingMachine(), pick(o.r, 3*time.Second, 30*time.Second)
			o.tell("%s takes %s for a start or a stop", m.Name, d)
			slowEngine(m, d)
		}},
		{2, func(*app) { o.crashLeader() }},
		{6, func(*app) { o.mend(pick(o.r, o.Clients...)) }},
	}
}

func (o *batchOperator) array() *api.Job {
	status, _, err := o.Up().Job(o.t.Context(), "frames", api.Query{})
	o.Servers[0].check(err)
	return status.Job
}

// interrupt enters a command that may stop pieces.
func (o *batchOperator) interrupt(line string) {
	o.work.allowRaces()
	o.enter(line)
}

func (o *batchOperator) restart(job, taskOrRun string) {
	o.work.allowRepeats(taskOrRun)
	o.enter("task restart -detach " + job)
}

func (o *batchOperator) mend(m *Agent) {
	if o.faults[m] != "" {
		o.repair(m)
		o.work.setFaulty(m.Name, false)
	}
	o.cube("node drain -cancel " + m.nodeID())
	o.cube("node eligibility -enable " + m.nodeID())
}

func (o *batchOperator) submit(job string, parallel int) {
	source := batchTask(job, pieceTime.String(), fmt.Sprintf(queueBlock, parallel))
	if job == "frames" {
		source = fmt.Sprintf(arrayFile, o.task, o.count, parallel, pieceTime)
	}
	path := filepath.Join(o.dir, job+".hcl")
	o.Servers[0].check(os.WriteFile(path, []byte(source), 0o600))
	o.work.allow(job, parallel)
	o.tell("in %s.hcl, set parallel to %d", job, parallel)
	if s := o.enter("run -detach " + path); s.code != 0 {
		o.fail("the file was refused: %s", s.err)
	}
}

// dispatch launches a few runs, and sends each request twice.
func (o *batchOperator) dispatch(*app) {
	for range 1 + o.r.IntN(3) {
		line := fmt.Sprintf("task dispatch -detach -id %d %s %s piece", len(o.runs), pick(o.r, "", "-wait 30s"),
			pick(o.r, "", fmt.Sprintf("-node %s -meta node=%[1]s", pick(o.r, o.Clients...).Name)))
		if o.enter(line).refused() {
			return
		}
		o.cube(line)
		runs, _, err := o.Up().JobRuns(o.t.Context(), "piece", api.Query{})
		if err != nil || len(runs) != len(o.runs)+1 {
			o.fail("%d IDs have %d runs: %v", len(o.runs)+1, len(runs), err)
			return
		}
		o.tell("    that is %s", runs[0].Name)
		o.runs = append(o.runs, runs[0].Name)
	}
}

func (o *batchOperator) readResults() {
	runs, meta, err := o.Up().JobResults(o.t.Context(), "piece", api.Query{Index: o.cursor, Wait: time.Millisecond})
	o.Servers[0].check(err)
	o.cursor = meta.Index
	for _, r := range runs {
		if _, seen := o.results[r.Name]; seen && !strings.Contains(o.requests.String(), r.Name+"/restart") {
			o.fail("the result of %s has arrived twice", r.Name)
		}
		if r.Status == api.JobComplete && !o.work.isDone(r.Name) {
			o.fail("%s is shown as complete, but has never run to its end", r.Name)
		}
		o.results[r.Name] = r
	}
}

func (o *batchOperator) checkTokens(*app) {
	const noticed = 2 * time.Minute // by then, a node has reported an exit, or is down
	for _, a := range o.work.find(func(a *attempt) bool { return a.job == "frames" }) {
		as := rest.NewTransportClient(bearer{o.Cluster, o.Servers[0].IP + ":5556", a.token})
		current := func() bool {
			in, _, err := o.Up().Allocation(o.t.Context(), a.id, api.Query{})
			return err == nil && in.Desired == api.DesiredRun && !in.Phase.Terminal()
		}
		_, _, err := as.Job(o.t.Context(), "frames", api.Query{})
		switch {
		case err != nil && a.running() && current():
			o.fail("the token of %s fails while it runs: %v", a.piece, err)
		case err == nil && !a.retried && time.Since(a.started) > pieceTime+noticed:
			o.fail("the token of %s outlasts its instance", a.piece)
		}
	}
}

// finish repairs everything, and waits for the rest of the work.
func (o *batchOperator) finish(*app) {
	for _, m := range o.Clients {
		o.mend(m)
		slowEngine(m, 0)
	}
	o.submit("frames", 3)
	o.submit("piece", 3)
	ctx, cancel := context.WithTimeout(o.t.Context(), 20*time.Minute)
	defer cancel()
	if err := o.Up().Wait(ctx, api.RegisteredJob{Name: "frames"}); err != nil {
		o.fail("the array doesn't complete: %v\n%s", err, o.cube("status frames").out)
	}
	for slot := range o.count {
		if piece := fmt.Sprintf("%s[%d]", o.task, slot); !o.work.isDone(piece) {
			o.fail("the array is shown as complete, but %s has never run to its end", piece)
		}
	}
	for o.readResults(); len(o.results) < len(o.runs) && !o.failed(); o.readResults() {
		o.pause(10)
		if ctx.Err() != nil {
			o.fail("results are missing:\n%s", o.cube("task runs piece").out)
		}
	}
}
