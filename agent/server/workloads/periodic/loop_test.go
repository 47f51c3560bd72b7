package periodic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	order "cube/fsm/launch"
	"cube/internal/model"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// launchRig runs a series of leaders against the same state in virtual time.
type launchRig struct {
	t     *testing.T
	m     *fsm.Machine
	mu    sync.Mutex // held while an entry is applied
	index uint64
	done  []string // names of the jobs that were launched, in order
}

func newLaunchRig(t *testing.T) *launchRig {
	c := &launchRig{t: t, m: fsm.New()}
	if err := c.apply(&fsm.InitCluster{ClusterID: "c1"}); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *launchRig) apply(b fsm.Body) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.index++
	r := c.m.Apply(c.index, &fsm.Command{At: time.Now().UnixNano(), Body: b})
	if _, launch := b.(*fsm.LaunchJob); launch {
		for _, j := range r.Registered {
			c.done = append(c.done, j.Name)
		}
	}
	return r.Err
}

func (c *launchRig) register(p *api.Periodic) {
	c.t.Helper()
	task := api.DefaultTask("job")
	task.Image = "hello"
	j := &api.Job{Name: "job", Type: api.JobBatch, Tasks: []*api.Task{task}, Periodic: p}
	j.Canonicalize()
	if err := j.Validate(); err != nil {
		c.t.Fatal(err)
	}
	if err := c.apply(&fsm.RegisterJobs{Jobs: []*api.Job{j}}); err != nil {
		c.t.Fatal(err)
	}
}

// lead runs the loop of a new leader for d.
func (c *launchRig) lead(d time.Duration) {
	c.t.Helper()
	ctx, lose := context.WithTimeout(c.t.Context(), d)
	defer lose()
	l := &Loop{loop.State{Machine: c.m, Now: time.Now, Logger: hclog.NewNullLogger(), Apply: c.apply}}
	if err := l.Run(ctx); err != nil {
		c.t.Error(err)
	}
	synctest.Wait()
}

// TestYearOfLaunches runs a job at 02:30 each night for a year, with a new leader every few days. The time zone has
// daylight saving time. The job must run exactly once each night, including the night without 02:30 and the night with
// two.
func TestYearOfLaunches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // virtual time starts at 2000-01-01 00:00 UTC
		c := newLaunchRig(t)
		c.register(&api.Periodic{Crons: []string{"30 2 * * *"}, TimeZone: "Europe/Berlin", ProhibitOverlap: new(false)})
		end := time.Now().AddDate(1, 0, 0)
		for lap := 0; time.Now().Before(end); lap++ {
			c.lead(time.Duration(1+lap%5)*24*time.Hour + time.Duration(lap)*time.Minute)
			time.Sleep(20 * time.Second) // an election
		}
		want := []string{}
		for day := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC); len(want) < len(c.done); day = day.AddDate(0, 0, 1) {
			at := day.Add(90 * time.Minute) // 02:30 in winter
			switch {
			case day.Equal(time.Date(2000, 3, 26, 0, 0, 0, 0, time.UTC)):
				at = day.Add(time.Hour) // clocks skip from 02:00 to 03:00
			case day.After(time.Date(2000, 3, 26, 0, 0, 0, 0, time.UTC)) &&
				!day.After(time.Date(2000, 10, 29, 0, 0, 0, 0, time.UTC)):
				at = day.Add(30 * time.Minute) // 02:30 in summer; on 29 October, the first of two
			}
			want = append(want, model.LaunchName("job", at))
		}
		if len(c.done) < 365 || !slices.Equal(c.done, want) {
			t.Errorf("got %d launches:\n%s\nwant\n%s", len(c.done), strings.Join(c.done, "\n"),
				strings.Join(want, "\n"))
		}
	})
}

// TestMissedLaunches checks what happens to launches that were due while there was no leader.
func TestMissedLaunches(t *testing.T) {
	for _, c := range []struct {
		crons, missed string
		away          time.Duration
		done          string // launched immediately by the new leader
		note          string
	}{
		{"0 * * * *", api.MissedSkip, 30 * time.Minute, "", ""},
		{"0 * * * *", api.MissedSkip, 60*time.Minute + 50*time.Second, "job-20000101-0200", ""}, // late, but not missed
		{"0 * * * *", api.MissedSkip, 62 * time.Minute, "", "the cluster had no leader"},
		{"0 * * * *", api.MissedRun, 62 * time.Minute, "job-20000101-0200", ""},
		{"0 * * * *", api.MissedRun, 5*time.Hour + 62*time.Minute, "job-20000101-0700", ""}, // only the latest one
		{"* * * * *", api.MissedRun, 2 * 365 * 24 * time.Hour, "job-20011231-0100", ""},
		{"0 0 1 7 *", api.MissedRun, 2 * 365 * 24 * time.Hour, "job-20010701-0000", ""},
	} {
		t.Run(fmt.Sprint(c.crons, c.missed, c.away), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k := newLaunchRig(t)
				time.Sleep(time.Hour)
				k.register(&api.Periodic{Crons: []string{c.crons}, OnMissed: c.missed, ProhibitOverlap: new(false)})
				k.lead(time.Millisecond)
				k.done = nil
				time.Sleep(c.away)
				k.lead(time.Second)
				if got := strings.Join(k.done, " "); got != c.done ||
					wording.Reason(k.m.Snapshot().Job("job").Launched.Note) != c.note {
					t.Errorf("launched %q with %+v; want %q", got, k.m.Snapshot().Job("job").Launched, c.done)
				}
			})
		})
	}
}

// A run that was due before a restore may have happened, and one from before its schedule was never due.
func TestSomeLaunchesAreNeverMadeUpFor(t *testing.T) {
	hourly := func(minute string) *api.Periodic {
		return &api.Periodic{Crons: []string{minute + " * * * *"}, OnMissed: api.MissedRun, ProhibitOverlap: new(false)}
	}
	for name, event := range map[string]func(*launchRig) error{
		"resumed at once": func(k *launchRig) error {
			return errors.Join(k.apply(&fsm.RaiseEpoch{}), k.apply(&fsm.Resume{}))
		},
		"due during the hold": func(k *launchRig) error {
			err := k.apply(&fsm.RaiseEpoch{})
			time.Sleep(time.Hour)
			k.lead(time.Second)
			return errors.Join(err, k.apply(&fsm.Resume{}))
		},
		"new schedule": func(k *launchRig) error {
			k.register(hourly("15"))
			return nil
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			k := newLaunchRig(t)
			k.register(hourly("0"))
			time.Sleep(90 * time.Minute)
			if err := event(k); err != nil {
				t.Fatal(err)
			}
			k.lead(time.Second)
			early := len(k.done)
			time.Sleep(time.Hour)
			k.lead(time.Second)
			if early != 0 || len(k.done) != 1 {
				t.Errorf("%s: launched %q, of which %d at once", name, k.done, early)
			}
		})
	}
}

// TestUnfinishedLaunches checks that a job whose launches never finish stops launching at the limit, and continues when
// one of them has ended.
func TestUnfinishedLaunches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLaunchRig(t)
		c.register(&api.Periodic{Crons: []string{"* * * * *"}, ProhibitOverlap: new(false)})
		for range api.MaxUnfinished {
			if err := c.apply(&fsm.LaunchJob{Request: order.Request{Name: "job",
				Dispatch: &api.DispatchRequest{}}}); err != nil {
				t.Fatal(err)
			}
		}
		hung := slices.Clone(c.done)
		c.done = nil
		c.lead(150 * time.Second)
		if note := wording.Reason(c.m.Snapshot().Job("job").Launched.Note); len(c.done) > 0 ||
			note != "1000 earlier runs have not finished" {
			t.Errorf("at the limit: got launches %v and note %q", c.done, note)
		}
		if err := c.apply(&fsm.StopJob{Name: hung[7]}); err != nil {
			t.Fatal(err)
		}
		c.lead(90 * time.Second)
		if len(c.done) != 1 {
			t.Errorf("got %d launches after one run finished, want 1", len(c.done))
		}
	})
}

// TestLaunchesNoticeChanges registers, changes and stops a job while the loop waits.
func TestLaunchesNoticeChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLaunchRig(t)
		go func() {
			time.Sleep(90 * time.Minute)
			c.register(&api.Periodic{Crons: []string{"0 * * * *"}, ProhibitOverlap: new(false)})
			time.Sleep(45 * time.Minute) // 02:15
			c.register(&api.Periodic{Crons: []string{"30 * * * *"}, ProhibitOverlap: new(false)})
			time.Sleep(30 * time.Minute) // 02:45
			if err := c.apply(&fsm.StopJob{Name: "job"}); err != nil {
				t.Error(err)
			}
		}()
		c.lead(6 * time.Hour)
		if got := strings.Join(c.done, " "); got != "job-20000101-0200 job-20000101-0230" {
			t.Errorf("launched %s", got)
		}
	})
}
