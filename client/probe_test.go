package client

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/core/state"
	"cube/client/workloads/health"
	"cube/client/workloads/health/probe"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

// probeResults is a fake prober. It maps each address to the failure that a probe returns.
type probeResults struct {
	mu     sync.Mutex
	faults map[string]string
	probes int
	inside int
	most   int
	takes  time.Duration
}

func (p *probeResults) probe(ctx context.Context, c *api.Check, t probe.Target) string {
	p.mu.Lock()
	p.probes, p.inside = p.probes+1, p.inside+1
	p.most = max(p.most, p.inside)
	failure, takes := p.faults[t.Address], p.takes
	p.mu.Unlock()
	signal.Pause(ctx, takes)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inside--
	return failure
}

func (p *probeResults) set(address, failure string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults[address] = failure
}

func (p *probeResults) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.probes
}

// withProbes runs a test that controls the result of every probe.
func withProbes(t *testing.T, story func(t *testing.T, w *world, p *probeResults)) {
	p := &probeResults{faults: map[string]string{}}
	inWorld(t, func(t *testing.T, w *world) {
		w.tune = func(c *Config) { c.Probe = p.probe }
		w.up()
		story(t, w, p)
	})
}

// checked adds a check and its port to the job's task.
func checked(change ...func(*api.Check)) func(*api.Job) {
	return func(j *api.Job) {
		j.Tasks[0].Ports = []api.Port{{Label: "http", To: 80}}
		j.Tasks[0].Checks = []api.Check{webCheck(change...)}
	}
}

func restartAfter(n int) func(*api.Check) { return func(c *api.Check) { c.RestartAfter = n } }

func TestRestartAfterFailedCheck(t *testing.T) {
	withProbes(t, func(t *testing.T, w *world, p *probeResults) {
		id := w.s.place(w.c.NodeID(), job(nil, checked(restartAfter(4))), 0,
			api.PortBinding{Label: "http", Host: 20001, To: 80})
		w.after(10 * time.Second)
		first := w.only()
		p.set("10.0.0.1:20001", "connection refused")
		w.after(41 * time.Second)
		p.set("10.0.0.1:20001", "")
		w.after(10 * time.Second)
		st := w.wantHealth(id, api.HealthHealthy)
		if i := w.only(); st.Restarts != 1 || st.Phase != api.PhaseRunning || i == first || i.Handle.Key.Restarts != 1 {
			t.Errorf("%+v, %+v", st, i)
		}
		said := ""
		for _, s := range w.s.history(id) {
			said += wording.Reason(s.Message) + "\n"
		}
		if !strings.Contains(said, "check web failed 4 times in a row: connection refused; restart 1 in 1s") {
			t.Errorf("it said %q", said)
		}
	})
}

func TestFailedCheckReachesRestartLimit(t *testing.T) {
	withProbes(t, func(t *testing.T, w *world, p *probeResults) {
		p.set("10.0.0.1:20001", "EOF")
		id := w.s.place(w.c.NodeID(), job(map[string]any{"ignore_signal": true}, checked(restartAfter(3)),
			func(j *api.Job) {
				j.Tasks[0].Restart.Attempts, j.Tasks[0].Restart.Mode = 1, api.RestartFail
				j.Tasks[0].KillTimeout = 5 * time.Second
			}), 0, api.PortBinding{Label: "http", Host: 20001, To: 80})
		w.after(50 * time.Second)
		w.wantPhase(id, 1, api.PhaseRunning)
		if !strings.Contains(wording.Reason(w.s.status(id).Message),
			"giving up") {
			t.Errorf("while it is killed: %+v", w.s.status(id))
		}
		w.after(5 * time.Second)
		if st := w.wantPhase(id, 1, api.PhaseFailed); st.Failure != model.FailureCheck ||
			st.Health != api.HealthUnknown {
			t.Errorf("%+v", st)
		}
		w.wantCount(0)
	})
}

// Exec checks run in the current instance, even after a restart. A command that exceeds its timeout is stopped.
func TestExecCheck(t *testing.T) {
	execs := func(words string, more ...func(*api.Check)) func(*api.Job) {
		return func(j *api.Job) {
			c := api.DefaultCheck("up")
			c.Type, c.Command, c.Timeout, c.StartPeriod = api.CheckExec, strings.Fields(words), time.Second, 0
			for _, f := range more {
				f(&c)
			}
			j.Tasks[0].Checks = []api.Check{c}
		}
	}
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		healthy := w.s.place(w.c.NodeID(), job(nil, execs("echo fine")), 0)
		unhealthy := w.s.place(w.c.NodeID(), job(nil, named("failing"), execs("warn no response ; exit 2")), 0)
		hangs := w.s.place(w.c.NodeID(), job(nil, named("hangs"), execs("sleep 1h", restartAfter(6))), 0)
		lacks := w.s.place(w.c.NodeID(), job(nil, named("lacks"), execs("pg_isready")), 0)
		w.after(45 * time.Second)
		w.wantHealth(healthy, api.HealthHealthy)
		for id, want := range map[api.ID]string{
			unhealthy: "check up: exit code 2: no response",
			hangs:     "check up: the command did not finish within 1s",
			lacks:     "check up: command pg_isready not found",
		} {
			if st := w.wantHealth(id, api.HealthUnhealthy); wording.Reason(st.Message) != want || st.Restarts != 0 {
				t.Errorf("%+v, want it to say %q", st, want)
			}
		}
		w.after(15 * time.Second)
		if st := w.s.status(hangs); st.Restarts != 1 {
			t.Errorf("the hung instance was not restarted: %+v", st)
		}
		w.after(time.Minute)
		if st := w.s.status(hangs); st.Restarts != 2 {
			t.Errorf("the next run is not checked: %+v", st)
		}
	})
}

// Unresponsive checks do not block other probes.
func TestProbesAreLimited(t *testing.T) {
	withProbes(t, func(t *testing.T, w *world, p *probeResults) {
		p.takes = 500 * time.Millisecond
		const instances = 300
		var ids []api.ID
		for n := range uint32(instances) {
			ids = append(ids, w.s.place(w.c.NodeID(), job(nil, checked()), n,
				api.PortBinding{Label: "http", Host: 20000 + int(n), To: 80}))
		}
		w.after(15 * time.Second)
		for _, id := range ids {
			w.wantHealth(id, api.HealthHealthy)
		}
		if p.most != health.MaxProbes {
			t.Errorf("%d probes at once, want %d", p.most, health.MaxProbes)
		}
	})
}

func (w *world) wantHealth(id api.ID, want api.HealthStatus) model.AllocationStatus {
	w.Helper()
	st := w.s.status(id)
	if st.Health != want {
		w.Errorf("server status = %v, %v (%q), want %v", st.Phase, st.Health, st.Message, want)
	}
	return st
}

func TestInstanceRecovers(t *testing.T) {
	withProbes(t, func(t *testing.T, w *world, p *probeResults) {
		id := w.s.place(w.c.NodeID(), job(nil, checked()), 0, api.PortBinding{Label: "http", Host: 20001, To: 80})
		w.after(time.Second)
		w.wantHealth(id, api.HealthUnknown)
		w.after(5 * time.Second)
		w.wantHealth(id, api.HealthHealthy)
		p.set("10.0.0.1:20001", "503 Service Unavailable")
		w.after(15 * time.Second)
		w.wantHealth(id, api.HealthHealthy)
		w.after(15 * time.Second)
		if st := w.wantHealth(id,
			api.HealthUnhealthy); wording.Reason(st.Message) != "check web: 503 Service Unavailable" ||
			st.Restarts != 0 {
			t.Errorf("%+v", st)
		}
		w.after(time.Hour)
		if n := len(w.s.history(id)); n > 5 {
			t.Errorf("%d statuses of an instance that stays unhealthy", n)
		}
		p.set("10.0.0.1:20001", "")
		w.after(11 * time.Second)
		if st := w.wantHealth(id, api.HealthHealthy); wording.Reason(st.Message) != "" || st.Restarts != 0 {
			t.Errorf("%+v", st)
		}
		before := p.count()
		w.after(time.Hour)
		if n := p.count() - before; n < 355 || n > 365 {
			t.Errorf("%d probes in an hour, one every ten seconds", n)
		}
	})
}

// An agent restart does not change instance health. Subsequent probes detect any failures that occurred in the
// meantime.
func TestHealthSurvivesAgentRestart(t *testing.T) {
	withProbes(t, func(t *testing.T, w *world, p *probeResults) {
		healthy := w.s.place(w.c.NodeID(), job(nil, checked()), 0, api.PortBinding{Label: "http", Host: 20001, To: 80})
		unhealthy := w.s.place(w.c.NodeID(), job(nil, checked(restartAfter(100))), 1,
			api.PortBinding{Label: "http", Host: 20002, To: 80})
		plain := w.s.place(w.c.NodeID(), job(nil, named("plain")), 0)
		p.set("10.0.0.1:20002", "EOF")
		w.after(time.Minute)
		w.wantHealth(healthy, api.HealthHealthy)
		w.wantHealth(unhealthy, api.HealthUnhealthy)
		w.wantHealth(plain, api.HealthHealthy)
		was := []uint64{w.s.status(healthy).Seq, w.s.status(unhealthy).Seq, w.s.status(plain).Seq}
		instances := w.instances()
		w.down()
		w.after(time.Minute)
		w.up()
		w.after(time.Minute)
		for i, id := range []api.ID{healthy, unhealthy, plain} {
			if st := w.s.status(id); st.Seq != was[i] {
				t.Errorf("unexpected status after the restart: %+v", st)
			}
		}
		w.down()
		p.set("10.0.0.1:20001", "EOF")
		p.set("10.0.0.1:20002", "")
		w.after(time.Minute)
		w.up()
		w.after(time.Minute)
		w.wantHealth(healthy, api.HealthUnhealthy)
		w.wantHealth(unhealthy, api.HealthHealthy)
		if now := w.instances(); fmt.Sprint(now) != fmt.Sprint(instances) {
			t.Errorf("instances were %+v and are %+v", instances, now)
		}
	})
}

// A job version that only changes the checks does not restart instances.
func TestNewChecksRestartNothing(t *testing.T) {
	withProbes(t, func(t *testing.T, w *world, p *probeResults) {
		j := job(nil, checked())
		id := w.s.place(w.c.NodeID(), j, 0, api.PortBinding{Label: "http", Host: 20001, To: 80})
		p.set("10.0.0.1:20001", "EOF")
		w.after(time.Minute)
		w.wantHealth(id, api.HealthUnhealthy)
		before := w.only()
		w.s.change(func(index uint64) {
			next := job(nil, func(j *api.Job) { j.Version = 2 })
			w.s.jobs[state.SpecKey{Job: "web", Version: 2}] = next
			w.s.rows[id].Version = 2
			w.s.rows[id].index = index
		})
		w.after(time.Second)
		w.wantHealth(id, api.HealthHealthy)
		if w.only() != before {
			t.Error("the instance was restarted")
		}
		n := p.count()
		w.after(time.Minute)
		if p.count() != n {
			t.Error("a removed check was probed")
		}
	})
}

func TestHungProbesDoNotBlockOtherNamespaces(t *testing.T) {
	withProbes(t, func(t *testing.T, w *world, p *probeResults) {
		p.takes = time.Hour
		patient := checked(func(c *api.Check) { c.Interval, c.Timeout = time.Hour, time.Hour })
		for n := range uint32(health.MaxProbes + 10) {
			w.s.place(w.c.NodeID(), job(nil, named("blog:slow"), patient), n,
				api.PortBinding{Label: "http", Host: 20000 + int(n), To: 80})
		}
		w.after(15 * time.Second)
		if n := p.count(); n != health.MaxProbes {
			t.Fatalf("%d probes hang, want %d", n, health.MaxProbes)
		}
		p.mu.Lock()
		p.takes = 0
		p.mu.Unlock()
		id := w.s.place(w.c.NodeID(), job(nil, named("shop:web"), checked()), 0,
			api.PortBinding{Label: "http", Host: 21000, To: 80})
		w.after(15 * time.Second)
		w.wantHealth(id, api.HealthHealthy)
	})
}

// If an instance replaces one on another node, the migrate block determines when it becomes healthy. For all other
// instances, the update block does.
func TestMovedInstanceUsesMigrateSettings(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		slow := func(j *api.Job) {
			j.Tasks[0].Update.MinHealthyTime, j.Tasks[0].Migrate.MinHealthyTime = 5*time.Second, 20*time.Second
		}
		placed := w.s.placeAs(w.c.NodeID(), job(nil, slow), model.Assignment{})
		moved := w.s.placeAs(w.c.NodeID(), job(nil, slow), model.Assignment{Slot: 1, Moved: true})
		w.after(7 * time.Second)
		w.wantHealth(placed, api.HealthHealthy)
		w.wantHealth(moved, api.HealthUnknown)
		w.down()
		w.up()
		w.after(5 * time.Second)
		w.wantHealth(moved, api.HealthUnknown)
		w.after(15 * time.Second)
		w.wantHealth(moved, api.HealthHealthy)
	})
}
