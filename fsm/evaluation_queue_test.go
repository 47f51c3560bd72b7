package fsm

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
	"cube/api/wording"
	"cube/internal/model"
)

func TestNoMissedWakeUps(t *testing.T) {
	for _, tc := range []struct {
		name   string
		event  func(c *cluster, own, other api.ID)
		blocks bool // whether a plan made before the event can still mark the evaluation as blocked
	}{
		{"nothing", func(*cluster, api.ID, api.ID) {}, true},
		{"a status that frees nothing", func(c *cluster, _, other api.ID) { c.report(other, api.PhaseRunning) }, true},
		{"its own instance runs", func(c *cluster, own, _ api.ID) { c.report(own, api.PhaseRunning) }, false},
		{"its own instance ends", func(c *cluster, own, _ api.ID) { c.report(own, api.PhaseFailed) }, false},
		{"another's instance ends", func(c *cluster, _, other api.ID) { c.report(other, api.PhaseFailed) }, false},
		{"a node joins", func(c *cluster, _, _ api.ID) { c.nodes("n3") }, false},
		{"a node joins, not ready", func(c *cluster, _, _ api.ID) { c.ok(&RegisterNode{Node: testNode("n3")}) }, true},
		{"a node becomes ready", func(c *cluster, _, _ api.ID) { c.ok(&NodeReady{Node: "n2", Incarnation: 1}) }, false},
		{"a node is eligible again", func(c *cluster, _, _ api.ID) {
			c.ok(&SetEligibility{Node: "n1", Ineligible: true})
			c.ok(&SetEligibility{Node: "n1"})
		}, false},
		{"a node grows", func(c *cluster, _, _ api.ID) {
			n := testNode("n1")
			n.Resources.CPU *= 2
			c.ok(&RegisterNode{Node: n})
		}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			build := func() (*cluster, api.ID, api.ID) {
				c := newCluster(t)
				c.nodes("n1")
				c.ok(&RegisterNode{Node: testNode("n2")})
				c.register(testJob("other", api.JobService, 1))
				other := c.run("other", 1, "n1")[0]
				c.register(testJob("web", api.JobService, 2))
				p := c.plan("web", api.EvalPending)
				c.put(p, 0, "n1")
				c.ok(&CommitPlan{Plan: p})
				return c, c.live("web")[0], other
			}
			c, own, other := build()
			p := c.plan("web", api.EvalBlocked)
			tc.event(c, own, other)
			c.ok(&CommitPlan{Plan: p})
			equal(t, "blocked, when it happened before the commit", c.status("web") == api.EvalBlocked, tc.blocks)

			c, own, other = build()
			c.ok(&CommitPlan{Plan: c.plan("web", api.EvalBlocked)})
			equal(t, "status", c.status("web"), api.EvalBlocked)
			equals(t, "runnable", c.runnable(), nil)
			woken := c.m.Watch(WatchKey{Table: TableRunnable})
			tc.event(c, own, other)
			waits := true
			for _, e := range c.m.Snapshot().Runnable(0) {
				waits = waits && e.Job != "web"
			}
			equal(t, "still blocked, when it happened after the commit", waits, tc.blocks)
			select {
			case <-woken:
			default:
				equal(t, "blocked without a wake-up", tc.blocks, true)
			}
		})
	}
}

func TestAllocationEndsBeforeCommit(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 2))
	p := c.plan("web", api.EvalPending)
	c.put(p, 0, "n1")
	c.ok(&CommitPlan{Plan: p})
	p = c.plan("web", api.EvalComplete)
	c.put(p, 1, "n1")
	c.report(c.live("web")[0], api.PhaseFailed)
	c.ok(&CommitPlan{Plan: p})
	equal(t, "status", c.status("web"), api.EvalPending)
}

func TestRunnableOrder(t *testing.T) {
	c := newCluster(t)
	for _, j := range []struct {
		name     string
		priority int
		status   api.EvaluationStatus
	}{{"low", 10, ""}, {"blocked-high", 90, api.EvalBlocked}, {"mid", 50, ""}, {"blocked-mid", 50, api.EvalBlocked},
		{"high", 90, ""}, {"mid-2", 50, ""}, {"done", 99, api.EvalComplete}} {
		job := testJob(j.name, api.JobService, 1)
		job.Priority = j.priority
		c.register(job)
		if j.status != "" {
			c.ok(&CommitPlan{Plan: c.plan(j.name, j.status)})
		}
	}
	equals(t, "before", c.runnable(), []string{"high", "mid", "mid-2", "low"})
	c.nodes("n1")
	equals(t, "after", c.runnable(), []string{"high", "blocked-high", "mid", "mid-2", "blocked-mid", "low"})
	equal(t, "limit", len(c.m.Snapshot().Runnable(2)), 2)
	equal(t, "limit", c.m.Snapshot().Runnable(2)[1].Job, "blocked-high")
}

// TestRunnableMatchesFullScan compares the queues with a scan of all evaluations in random histories.
func TestRunnableMatchesFullScan(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		h := &history{cluster: newCluster(rt), rt: rt}
		for range rapid.SampledFrom([]int{60, 10}).Draw(rt, "steps") {
			h.step()
			s := h.m.Snapshot()
			var want []*api.Evaluation
			for e := range s.Evaluations() {
				progress := s.counters(s.jobs.get(e.Job).handle).progress
				due := e.Status.Open() && !e.WakeAt.IsZero() && e.WakeAt.UnixNano() <= s.Now()
				if e.Status == api.EvalPending ||
					(e.Status == api.EvalBlocked && e.SeenIndex < max(s.freed, progress)) ||
					(e.Status == api.EvalWaiting && e.SeenIndex < progress) || due {
					want = append(want, e)
				}
			}
			slices.SortFunc(want, func(a, b *api.Evaluation) int {
				if queuedLess(runnableKey(a), runnableKey(b)) {
					return -1
				}
				return 1
			})
			if got := s.RunnableAt(s.Now(), 0); !slices.Equal(got, want) {
				rt.Fatalf("runnable: %v, want %v", got, want)
			}
			if got := s.RunnableAt(s.Now(), 2); !slices.Equal(got, want[:min(2, len(want))]) {
				rt.Fatalf("the first two: %v, want %v", got, want)
			}
		}
	})
}

// TestRejectedPlacementWakesBlockedJobs checks that a rejected placement wakes the other jobs in the plan, because the
// resources set aside for that placement were not offered to them.
func TestRejectedPlacementWakesBlockedJobs(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 1))
	c.register(testJob("low", api.JobService, 1))
	p := c.plan("web", api.EvalComplete)
	c.put(p, 0, "n1")
	p.Jobs = append(p.Jobs, c.plan("low", api.EvalBlocked).Jobs...)
	c.ok(&StopJob{Name: "web"})
	equal(t, "rejections", len(c.ok(&CommitPlan{Plan: p}).Rejections), 1)
	equal(t, "what waited for room", c.status("low"), api.EvalBlocked)
	equals(t, "runnable jobs", c.runnable(), []string{"web", "low"})
}

// TestEvaluationWakesAtItsTime checks that a waiting evaluation is woken by its own job and by its timer, even after a
// restore. Freed resources and other jobs must not wake it.
func TestEvaluationWakesAtItsTime(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 2))
	c.register(testJob("other", api.JobService, 1))
	web, other := c.run("web", 2, "n1"), c.run("other", 1, "n1")
	c.report(web[0], api.PhaseFailed)
	due := c.m.Snapshot().Now() + int64(time.Minute)
	wait := func() {
		t.Helper()
		p := c.plan("web", api.EvalWaiting)
		p.Jobs[0].WakeAt = due
		c.ok(&CommitPlan{Plan: p})
		equal(t, "status", c.status("web"), api.EvalWaiting)
		equal(t, "runnable", len(c.runnable()), 0)
	}
	wait()
	e := c.m.Snapshot().Open("web")
	equal(t, "it says until when", e.WakeAt.UnixNano(), due)
	equal(t, "people see it", model.EvaluationView(e, c.m.Snapshot().Text(), wording.Reason).WakeAt.UnixNano(), due)

	c.report(other[0], api.PhaseFailed) // frees resources
	equals(t, "runnable", c.runnable(), []string{"other"})
	c.ok(&CommitPlan{Plan: c.plan("other", api.EvalComplete)})
	c.report(web[1], api.PhaseRunning)
	equals(t, "its job has moved on", c.runnable(), []string{"web"})
	wait()

	restored := New()
	if err := restored.Restore(bytes.NewReader(persisted(t, c.m.Snapshot()))); err != nil {
		t.Fatal(err)
	}
	for name, s := range map[string]*Snapshot{"here": c.m.Snapshot(), "restored": restored.Snapshot()} {
		equal(t, name+": the next alarm", s.NextWake(), due)
		equal(t, name+": before its time", len(s.RunnableAt(due-1, 0)), 0)
		equal(t, name+": at its time", len(s.RunnableAt(due, 0)), 1)
	}
	c.register(testJob("web", api.JobService, 3))
	equal(t, "evaluation of a new version", c.status("web"), api.EvalPending)
	equal(t, "next timer", c.m.Snapshot().NextWake(), 0)

	late := c.plan("web", api.EvalWaiting)
	late.Jobs[0].WakeAt = due
	c.report(web[1], api.PhaseFailed) // after the plan was made
	c.ok(&CommitPlan{Plan: late})
	equal(t, "evaluation after an outdated plan", c.status("web"), api.EvalPending)
	equal(t, "and sets no alarm", c.m.Snapshot().NextWake(), 0)
	never := c.plan("web", api.EvalWaiting)
	c.ok(&CommitPlan{Plan: never})
	equal(t, "nothing waits for no time", c.status("web"), api.EvalPending)
}
