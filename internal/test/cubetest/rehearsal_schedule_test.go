package cubetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cube/api"
	"cube/client"
	"cube/internal/lib/signal"
	"cube/internal/test/tier"
)

// steadyMachine keeps the host's size and load out of a test.
type steadyMachine struct{}

func (steadyMachine) Fingerprint(string) (map[string]string, api.Resources, error) {
	return map[string]string{"kernel.name": "linux"}, api.Resources{CPU: 16000, Memory: 1 << 16, Disk: 1 << 20}, nil
}

func (steadyMachine) Load(string) (*api.NodeLoad, error) {
	return &api.NodeLoad{CPUTotal: 16000, MemoryTotal: 1 << 16, DiskTotal: 1 << 20}, nil
}

// gaugedMachine has as much memory and disk space in use as a test says, in percent.
type gaugedMachine struct {
	steadyMachine
	memory, disk *atomic.Int64
}

func (m gaugedMachine) Load(string) (*api.NodeLoad, error) {
	const total = 4000
	return &api.NodeLoad{CPUTotal: 1000, MemoryTotal: total, Memory: total * m.memory.Load() / 100,
		DiskTotal: total, Disk: total * m.disk.Load() / 100}, nil
}

// rehearsing is a cluster with a database whose first rehearsal is yet to come.
type rehearsing struct {
	*operator
	db           *app
	memory, disk atomic.Int64 // of all nodes
}

func withRehearsals(t *testing.T, servers int, story func(*rehearsing)) {
	withOperator(t, 1, func(o *operator) {
		r := &rehearsing{operator: o, db: o.apps[0]}
		for _, a := range o.Clients {
			a.check(a.Stop())
			customize := a.cfg.Client.Customize
			a.cfg.Client.Customize = func(c *client.Config) {
				customize(c)
				c.Machine = gaugedMachine{memory: &r.memory, disk: &r.disk}
			}
			a.Start()
		}
		o.NodesReady(len(o.Clients), time.Minute)
		r.schedule(`"10m"`)
		story(r)
	}, variety{postgres: true}.apply, func(o *operator) { o.minServers = servers })
}

// schedule sets the key rehearse. That must need no consent, and restart nothing.
func (r *rehearsing) schedule(value string) {
	r.t.Helper()
	running := func() string {
		status, _, err := r.Up().Job(r.t.Context(), r.db.job, api.Query{})
		r.Servers[0].check(err)
		return fmt.Sprint(status.Allocations[0].ID, status.Allocations[0].Restarts)
	}
	before := running()
	if s := r.cube(r.rewritten(r.db, `"1m"`, "\"1h\"\nrehearse = "+value)); s.code != 0 || running() != before {
		r.t.Fatalf("the instance was %s, and is %s: %+v", before, running(), s)
	}
}

func (r *rehearsing) rehearsals() api.Rehearsals {
	data := forecastFor(r.t, r.Up(), r.dataOf(r.db).machine).Data
	return data[slices.IndexFunc(data, func(d api.DataAtRisk) bool { return d.Volume == r.db.volume })].Rehearsals
}

// awaits waits until the forecast for the database's machine has a text.
func (r *rehearsing) awaits(within time.Duration, text string) {
	r.t.Helper()
	r.Eventually("the forecast says "+text, within, func(ctx context.Context) error {
		signal.Pause(ctx, within/100) // saves real time
		status, _, err := r.Up().ClusterStatus(ctx, api.Query{})
		if err == nil && !strings.Contains(fmt.Sprint(status.IfMachineDies), text) {
			err = fmt.Errorf("got %v", status.IfMachineDies)
		}
		return err
	})
}

func (r *rehearsing) hasProblems(want ...string) {
	r.t.Helper()
	status, _, err := r.Up().ClusterStatus(r.t.Context(), api.Query{})
	r.Servers[0].check(err)
	var got []string
	for _, p := range status.Problems {
		if p.Object == api.ProblemVolume || p.Object == api.ProblemJob {
			got = append(got, p.Summary)
		}
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("want the problems %q, got %+v", want, status.Problems)
	}
}

func TestCubeRehearsesByItself(t *testing.T) {
	tier.Slow(t)
	withRehearsals(t, 1, func(r *rehearsing) {
		r.awaits(time.Minute, "loses up to 10s of writes")
		r.awaits(6*time.Minute, "Restored on")
		first := r.rehearsals().Passed
		if !first.Scheduled || first.NodeName == r.dataOf(r.db).machine {
			t.Errorf("the database is on %s, and its rehearsal is %+v", r.dataOf(r.db).machine, first)
		}
		r.awaitNoRehearsal()
		r.pause(8 * 60)
		if again := r.rehearsals().Passed; again != first {
			t.Errorf("the next rehearsal is early: %+v", again)
		}

		r.programs.badTables.Store(true)
		r.awaits(5*time.Minute, "A rehearsal failed")
		r.hasProblems("Rehearsal failed")
		r.expect(0, "cluster status", "could not read block", "Restored on")
		r.expect(2, "volume backup rehearse -timeout 5s "+r.db.volume+" -- exit 3")
		r.hasProblems("Rehearsal failed")
		r.programs.badTables.Store(false)
		r.expect(0, "volume backup rehearse "+r.db.volume, "reading its tables", "passed")
		r.hasProblems()
		r.expect(2, "volume backup rehearse -timeout 5s "+r.db.volume+" -- exit 3")
		r.hasProblems()

		r.schedule("false")
		last := r.rehearsals()
		r.pause(15 * 60)
		if got := r.rehearsals(); got != last {
			t.Errorf("the rehearsals go on: %+v", got)
		}
		if audit := r.cube("audit").out; strings.Count(audit, "volume.backup.rehearse") != 3 {
			t.Errorf("want only the user's rehearsals in:\n%s", audit)
		}
		r.observe()
	})
}

func TestRehearsalIgnoresAnEarlierVolumeOfTheSameName(t *testing.T) {
	tier.Slow(t)
	withRehearsals(t, 1, func(r *rehearsing) {
		r.consents = true
		r.must("stop -purge db")
		r.must("volume delete " + r.db.volume)
		r.must(r.edit(r.db, func(f *taskFile) { f.task = "db2" }))
		r.awaits(7*time.Minute, "Restored on")
		r.hasProblems()
	})
}

func TestRehearsalNeedsRoom(t *testing.T) {
	withRehearsals(t, 1, func(r *rehearsing) {
		r.schedule(`"2m"`)
		r.awaits(5*time.Minute, "Restored on")
		for _, short := range []struct {
			gauge   *atomic.Int64
			percent int64
			why     string
		}{{&r.memory, 91, "too little memory"}, {&r.disk, 80, "the copy would fill the disk"}} {
			proof := r.rehearsals().Passed
			short.gauge.Store(short.percent)
			r.awaits(5*time.Minute, "skipped just now: "+short.why)

			r.programs.replaying.Store(true)
			short.gauge.Store(50)
			r.awaits(5*time.Minute, "A rehearsal is running")
			r.pause(10)
			if status := r.cube("cluster status").out; strings.Contains(status, rehearsalInfix) {
				t.Errorf("the rehearsal's job is in the status:\n%s", status)
			}
			short.gauge.Store(short.percent)
			r.awaits(5*time.Second, "interrupted just now: "+short.why)
			r.awaitNoRehearsal()
			r.hasProblems()
			if got := r.rehearsals().Passed; got != proof {
				t.Errorf("the proof was %+v, and is %+v", proof, got)
			}
			short.gauge.Store(50)
		}
	})
}

func TestFaultsOnlyInterruptARehearsal(t *testing.T) {
	tier.Slow(t)
	withRehearsals(t, 3, func(r *rehearsing) {
		r.schedule(`"2m"`)
		r.programs.replaying.Store(true)
		interrupts := func(why string, fault func()) {
			t.Helper()
			r.awaits(5*time.Minute, "A rehearsal is running")
			r.pause(10)
			fault()
			r.awaits(time.Minute, "interrupted just now: "+why)
			r.hasProblems()
		}
		interrupts("a node failed", func() { r.Leader().Crash() })
		others := slices.DeleteFunc(slices.Clone(r.Clients), func(a *Agent) bool {
			return a.Name == r.dataOf(r.db).machine
		})
		interrupts("it made way", func() {
			for _, a := range others {
				r.cube("node drain -detach " + a.Name)
			}
		})
		for _, a := range others {
			r.cube("node drain -cancel " + a.Name)
			r.cube("node eligibility -enable " + a.Name)
		}
		interrupts("it made way", func() {
			r.must("volume move " + r.db.volume + " -to " + machineAfter(r.dataOf(r.db).machine))
		})
		interrupts("a node failed", func() {
			for _, a := range r.Clients {
				if a.Name != r.dataOf(r.db).machine {
					r.strike(a, poweredOff)
				}
			}
		})

		r.programs.replaying.Store(false)
		r.awaits(10*time.Minute, "Restored on "+r.dataOf(r.db).machine) // There is no other node.
	})
}

func TestRehearsalBlamesNoBackupForItsImageOrStore(t *testing.T) {
	tier.Slow(t)
	withRehearsals(t, 1, func(r *rehearsing) {
		r.schedule(`"2m"`)
		r.programs.noImage.Store(true)
		r.awaits(6*time.Minute, "couldn't get the image")
		r.hasProblems()
		r.programs.noImage.Store(false)

		r.awayStore.Store(new(r.store()))
		r.awaits(6*time.Minute, "interrupted just now: the store didn't answer")
		r.hasProblems()
	})
}
