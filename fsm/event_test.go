package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm/timeline"
	"cube/internal/model"
)

// recorder is an Observer that stores all events.
type recorder struct {
	events   []model.Event
	restored uint64
}

func (o *recorder) Applied(index uint64, events []model.Event) {
	for _, e := range events {
		if e.Index != index {
			panic(fmt.Sprintf("an event of entry %d is told with entry %d", e.Index, index))
		}
	}
	o.events = append(o.events, events...)
}

func (o *recorder) Restored(index uint64) { o.events, o.restored = nil, index }

func (o *recorder) after(index uint64) []model.Event {
	return slices.DeleteFunc(slices.Clone(o.events), func(e model.Event) bool { return e.Index <= index })
}

// newRecorder returns a cluster whose events are stored in a recorder.
func newRecorder(t failer) (*cluster, *recorder) {
	c, o := newCluster(t), &recorder{}
	c.m.Observe(o)
	return c, o
}

// as applies a command on behalf of a user. The command must succeed.
func (c *cluster) as(who string, body Body) {
	c.t.Helper()
	c.at += int64(time.Second)
	c.index++
	raw, err := (&Command{At: c.at, Who: who, Body: body}).Encode()
	if err != nil {
		c.t.Fatalf("encode %T: %v", body, err)
	}
	c.log = append(c.log, raw)
	decoded, err := Decode(raw)
	if err != nil {
		c.t.Fatalf("decode %T: %v", body, err)
	}
	if r := c.m.Apply(c.index, decoded); r.Err != nil {
		c.t.Fatalf("%T: %v", body, r.Err)
	}
	if errs := Check(c.m.Snapshot()); len(errs) > 0 {
		c.t.Fatalf("after %T: %v", body, errs)
	}
}

// eventLines returns one line for each event, as users see it.
func (c *cluster) eventLines(events []model.Event) []string {
	var out []string
	for i := range events {
		m := events[i].TimelineEntry()
		out = append(out, wording.Event(&m, c.m.Snapshot().Text(), c.m.Snapshot().NodeName).Text)
	}
	return out
}

// timeline returns a job's timeline as users see it.
func (c *cluster) timeline(job string) []string {
	var out []string
	for _, m := range c.m.Snapshot().Timeline(job) {
		out = append(out, wording.Event(m, c.m.Snapshot().Text(), c.m.Snapshot().NodeName).Text)
	}
	return out
}

func wants(t *testing.T, what string, got []string, want string) {
	t.Helper()
	lines := strings.Split(strings.TrimSpace(want), "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	lines = slices.DeleteFunc(lines, func(l string) bool { return l == "" })
	if !slices.Equal(got, lines) {
		t.Fatalf("%s:\n%s\nwant:\n%s", what, strings.Join(got, "\n"), strings.Join(lines, "\n"))
	}
}

// timelineStory returns a cluster with timelines that mention users.
func timelineStory(t failer) *cluster {
	c, _ := newRecorder(t)
	life(c)
	c.nodes("n3", "n4")
	sum := testJob("sum", api.JobService, 1)
	c.register(sum)
	id := c.run("sum", 1, "n3")[0]
	sum = testJob("sum", api.JobService, 1)
	sum.Priority++
	c.register(sum)
	p := c.plan("sum", api.EvalComplete)
	p.Jobs[0].InPlace = []api.ID{id}
	c.ok(&CommitPlan{Plan: p})
	c.ok(&NodesDown{Nodes: []string{"n4"}, Reason: reason.FromText("no session for 30s")})
	c.wait(30 * 24 * time.Hour)
	c.ok(&Reap{Nodes: []string{"n4"}})
	return c
}

// life takes a job through most of the events in its lifecycle. The result is part of a golden log.
func life(c *cluster) {
	c.nodes("n1", "n2")
	web := testJob("web", api.JobService, 3)
	web.SubmittedBy, web.Source = "ada@host", &api.Source{FileName: "web.hcl"}
	c.as("ada@host", &RegisterJobs{Jobs: []*api.Job{web}})
	ids := c.run("web", 3, "n1", "n2")
	for _, id := range ids {
		c.report(id, api.PhaseRunning, health(api.HealthUnknown))
	}
	c.report(ids[0], api.PhaseRunning, health(api.HealthHealthy))
	c.report(ids[0], api.PhaseRunning, health(api.HealthUnhealthy), says(reason.Check.New("up", "503")))
	for range 7 {
		c.wait(20 * time.Second)
		c.report(ids[1], api.PhasePending, again(1), says(exited, reason.Restart.New(1, 15*time.Second)))
		c.report(ids[1], api.PhaseRunning)
	}
	c.report(ids[1], api.PhaseFailed, says(exited, reason.RestartLimit.New(7, 5*time.Minute)))
	p := c.plan("web", api.EvalBlocked)
	p.Jobs[0].Message = "web[1] failed and its restart policy is used up"
	p.Jobs[0].Explanations = []api.Explanation{{Task: "web", Wanted: 3, Placed: 2}}
	c.ok(&CommitPlan{Plan: p})
	p.BaseIndex = c.index
	c.ok(&CommitPlan{Plan: p}) // changes nothing
	c.as("bob", &ScaleJob{Name: "web", Count: 2})
	p = c.plan("web", api.EvalComplete)
	p.Jobs[0].Stops = []model.Stop{{Allocation: ids[2], Reason: "count reduced by bob"}}
	c.ok(&CommitPlan{Plan: p})
	c.report(ids[2], api.PhaseComplete)
	c.as("leader/liveness", &NodesDown{Nodes: []string{"n1"}, Reason: reason.FromText("no session for 30s")})
	p = c.plan("web", api.EvalComplete)
	c.put(p, 0, "n2").Replaces = ids[0]
	c.ok(&CommitPlan{Plan: p})
	c.as("ada@host", &StopAllocation{ID: c.live("web")[0]})
	c.as("bob", &SetEligibility{Node: "n2", Ineligible: true})
	c.as("bob", &StopJob{Name: "web"})
}

var exited = reason.Exit.New(1, 0)

func says(reasons ...api.Reason) func(*model.AllocationStatus) {
	return func(st *model.AllocationStatus) { st.Message = reason.Join(reasons...) }
}

func again(times uint32) func(*model.AllocationStatus) {
	return func(st *model.AllocationStatus) { st.Restarts += times }
}

func TestEvents(t *testing.T) {
	c, o := newRecorder(t)
	life(c)
	wants(t, "the events", c.eventLines(o.events), `
		node host-n1 registered
		node host-n1 is ready
		node host-n2 registered
		node host-n2 is ready
		version 1 submitted by ada@host: web.hcl
		deployment of version 1 started by ada@host
		evaluation created: version 1
		web[0] placed on host-n1: version 1
		web[1] placed on host-n2: version 1
		web[2] placed on host-n1: version 1
		evaluation complete
		web[0] started on host-n1
		web[1] started on host-n2
		web[2] started on host-n1
		web[0] is healthy
		web[0] is unhealthy: check up: 503
	`+strings.Repeat("web[1] restarted: exit code 1\nweb[1] is healthy\n", 7)+`
		web[1] failed: exit code 1; failed 8 times in 5m, giving up
		evaluation created: an instance exited
		web[1] failed and its restart policy is used up
		scaled web from 3 to 2 by bob
		evaluation created: count changed by bob
		stopping web[2]: count reduced by bob
		evaluation complete
		web[2] stopped
		node host-n1 is down: no session for 30s
		web[0] lost: node host-n1 is down: no session for 30s
		evaluation created: node host-n1 is down
		web[0] placed on host-n2: node host-n1 is down
		evaluation complete
		replacement of web[0] requested by ada@host
		evaluation created: instance replacement requested by ada@host
		node host-n2 is no longer eligible by bob
		job stopped by bob
		deployment of version 1 cancelled by bob: the job was stopped
		evaluation created: job stopped by bob`)
}

// TestTimeline checks that similar events share a line, and that the timeline contains causes.
func TestTimeline(t *testing.T) {
	c, _ := newRecorder(t)
	life(c)
	want := `
		version 1 submitted by ada@host: web.hcl
		deployment of version 1 started by ada@host
		web[0..2] placed on host-n1, host-n2: version 1
		web[0..2] started on host-n1, host-n2
		web[0] is unhealthy: check up: 503
		web[1] restarted 7 times in 2m: exit code 1
		web[0..1] became healthy 8 times in 2m20s
		web[1] failed: exit code 1; failed 8 times in 5m, giving up
		web[1] failed and its restart policy is used up
		scaled web from 3 to 2 by bob
		stopping web[2]: count reduced by bob
		web[2] stopped
		web[0] lost: node host-n1 is down: no session for 30s
		web[0] placed on host-n2: node host-n1 is down
		replacement of web[0] requested by ada@host
		job stopped by bob
		deployment of version 1 cancelled by bob: the job was stopped`
	wants(t, "the timeline", c.timeline("web"), want)

	// The timeline must be the same after restoring a snapshot and after replaying the log.
	restored := New()
	if err := restored.Restore(bytes.NewReader(persisted(t, c.m.Snapshot()))); err != nil {
		t.Fatal(err)
	}
	c.m = restored
	wants(t, "the timeline after a restore", c.timeline("web"), want)
	c.m = replay(t, newAt(LatestVersion), c.log, 0)
	wants(t, "the timeline of the log", c.timeline("web"), want)
}

// TestCrashLoopTimelineIsBounded checks that a crash loop does not fill the timeline, and that the latest events are
// kept.
func TestCrashLoopTimelineIsBounded(t *testing.T) {
	c, _ := newRecorder(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 40))
	ids := c.run("web", 40, "n1")
	for round := range 30 {
		c.wait(time.Minute)
		for i, id := range ids {
			c.report(id, api.PhasePending, again(1), says(reason.Exit.New((round+i)%29, 0),
				reason.Restart.New(1, 15*time.Second)))
		}
	}
	got := c.timeline("web")
	if len(got) > timeline.MaxEntries {
		t.Fatalf("%d moments", len(got))
	}
	if last := got[len(got)-1]; !strings.HasPrefix(last, "web[39] restarted: exit code 10") {
		t.Fatalf("the last is %q", last)
	}
	c.ok(&StopJob{Name: "web"})
	for _, id := range ids {
		c.report(id, api.PhaseFailed)
	}
	c.ok(&Reap{Allocations: ids, Jobs: []string{"web"}})
	if got := c.timeline("web"); len(got) > 0 {
		t.Fatalf("a purged job has %d timeline entries", len(got))
	}
}

// explain checks that there is exactly one event for each allocation that is stopping, and one for each that has ended.
func (o *recorder) explain(t failer, s *Snapshot) {
	stopping, ended := map[api.ID]int{}, map[api.ID]int{}
	for _, e := range o.events {
		switch e.Type {
		case model.EventStopping:
			stopping[e.Allocation]++
		case model.EventTerminated, model.EventCompleted, model.EventFailed, model.EventLost:
			ended[e.Allocation]++
		}
	}
	for row := range s.Rows() {
		want := [2]int{}
		if row.Desired == api.DesiredStop {
			want[0] = 1
		}
		if !row.Live() {
			want[1] = 1
		}
		if got := [2]int{stopping[row.ID], ended[row.ID]}; got != want {
			t.Fatalf("allocation %d (%v, %v): %d stopping events and %d terminal events",
				row.ID, row.Desired, row.Phase, got[0], got[1])
		}
	}
}

// TestDeploymentEvents checks that each change of a deployment is reported once, with the user who made it.
func TestDeploymentEvents(t *testing.T) {
	c, o := newRecorder(t)
	c.nodes("n1")
	for _, image := range []string{"one", "two"} {
		j := testJob("web", api.JobService, 1)
		j.Tasks[0].Image = image
		c.as("ada", &RegisterJobs{Jobs: []*api.Job{j}})
	}
	d := c.m.Snapshot().Deployment("web")
	for _, action := range []string{api.DeploymentPause, api.DeploymentResume} {
		c.as("bob", &ChangeDeployment{ID: d.ID, DeploymentAction: api.DeploymentAction{Action: action}})
	}
	c.as("leader/deployments", &ChangeDeployment{ID: d.ID,
		DeploymentAction: api.DeploymentAction{Action: api.DeploymentFail, Reason: "web[0] is not healthy"}})
	moved := slices.DeleteFunc(slices.Clone(o.events),
		func(e model.Event) bool { return e.Type.Topic() != api.TopicDeployment })
	wants(t, "the events of the deployments", c.eventLines(moved), `
		deployment of version 1 started by ada
		deployment of version 1 cancelled by ada: replaced by version 2
		deployment of version 2 started by ada
		deployment of version 2 paused by bob
		deployment of version 2 resumed by bob
		deployment of version 2 failed: web[0] is not healthy`)
}

// TestPlacementEventCause checks that a placement event contains the most specific cause, such as the failure of the
// previous instance, the result of the deployment, or the user and reason of a drain.
func TestPlacementEventCause(t *testing.T) {
	c, _ := newRecorder(t)
	c.nodes("n1", "n2")
	c.deploy("one")
	c.run("web", 2, "n1")
	c.judge(model.StepSucceed, "")
	first := func() (id api.ID) {
		for row := range c.m.Snapshot().JobRows("web") {
			if row.Slot == 0 {
				id = max(id, row.ID)
			}
		}
		return id
	}
	again := func(version uint64, node string, beside bool) {
		p := c.plan("web", api.EvalBlocked)
		placement := c.put(p, 0, node)
		placement.Version, placement.Replaces, placement.Beside = version, first(), beside
		if r := c.ok(&CommitPlan{Plan: p}); r.Accepted != 1 {
			t.Fatalf("%+v", r.Rejections)
		}
	}
	c.deploy("two")
	c.report(first(), api.PhaseFailed)
	again(2, "n1", false)
	c.report(first(), api.PhaseFailed)
	c.judge(model.StepFail, "web[0] failed")
	again(2, "n2", false)
	c.report(first(), api.PhaseFailed)
	id := c.m.Snapshot().Deployment("web").ID
	c.as("bob", &ChangeDeployment{ID: id, DeploymentAction: api.DeploymentAction{Action: api.DeploymentResume}})
	c.as("bob", &ChangeDeployment{ID: id, DeploymentAction: api.DeploymentAction{Action: api.DeploymentPause}})
	again(1, "n1", false)
	c.as("bob", &DrainNode{Node: "n1", Begin: &api.DrainRequest{Message: "kernel update"}})
	again(1, "n2", true)
	var placed []string
	for _, line := range c.timeline("web") {
		if strings.Contains(line, " placed on ") {
			placed = append(placed, line)
		}
	}
	wants(t, "what was placed", placed, `
		web[0..1] placed on host-n1: version 1
		web[0] placed on host-n1: version 2
		web[0] placed on host-n2: previous instance failed on host-n1
		web[0] placed on host-n1: deployment of version 2 paused
		web[0] placed on host-n2: node host-n1 drained by bob: kernel update`)
}

// TestPlacementEventNamesFailureCause checks the placement event for an instance that is replaced after a client
// disconnect or a port conflict. The event must report that specific cause rather than a generic failure.
func TestPlacementEventNamesFailureCause(t *testing.T) {
	c, _ := newRecorder(t)
	c.nodes("n1", "n2")
	c.deploy("one")
	id := c.run("web", 1, "n1")[0]
	for _, f := range []model.Failure{model.FailureDisconnect, model.FailurePortTaken, model.FailureOOM} {
		row, _ := c.m.Snapshot().Row(id)
		c.report(id, api.PhaseFailed, func(s *model.AllocationStatus) { s.Failure = f })
		p := c.plan("web", api.EvalComplete)
		placement := c.put(p, 0, map[string]string{"n1": "n2", "n2": "n1"}[row.Node])
		placement.Version, placement.Replaces = 1, id
		if r := c.ok(&CommitPlan{Plan: p}); r.Accepted != 1 {
			t.Fatalf("%+v", r.Rejections)
		}
		id = c.live("web")[0]
	}
	var placed []string
	for _, line := range c.timeline("web") {
		if strings.Contains(line, " placed on ") {
			placed = append(placed, line)
		}
	}
	wants(t, "what was placed", placed, `
		web[0] placed on host-n1: version 1
		web[0] placed on host-n2: host-n1 lost contact with all servers
		web[0] placed on host-n1: port was in use on host-n2
		web[0] placed on host-n2: previous instance failed on host-n1`)
}

// TestNodeDownDuringUpdate checks the causes of placements when a node goes down during an update. Only the
// replacements of instances on that node may have the node as their cause.
func TestNodeDownDuringUpdate(t *testing.T) {
	c, _ := newRecorder(t)
	c.nodes("n1", "n2", "n3")
	c.deploy("one")
	ids := c.run("web", 2, "n1")
	c.judge(model.StepSucceed, "")
	place := func(slot int, node string) {
		p := c.plan("web", api.EvalBlocked)
		placement := c.put(p, uint32(slot), node)
		placement.Version = 2
		placement.Replaces = ids[slot]
		placement.Beside = true
		if r := c.ok(&CommitPlan{Plan: p}); r.Accepted != 1 {
			t.Fatalf("%+v", r.Rejections)
		}
	}
	c.deploy("two")
	place(0, "n2")
	c.ok(&NodesDown{Nodes: []string{"n2"}, Reason: "test"})
	place(1, "n3")
	ids[0] = c.live("web")[0]
	c.ok(&NodesDown{Nodes: []string{"n1"}, Reason: "test"})
	place(0, "n3")
	var placed []string
	for _, line := range c.timeline("web") {
		if strings.Contains(line, " placed on ") {
			placed = append(placed, line)
		}
	}
	wants(t, "what was placed", placed, `
		web[0..1] placed on host-n1: version 1
		web[0] placed on host-n2: version 2
		web[1] placed on host-n3: update to version 2
		web[0] placed on host-n3: node host-n1 is down`)
}

func TestEachKillIsOneEvent(t *testing.T) {
	c, o := newRecorder(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 1))
	id := c.run("web", 1, "n1")[0]
	c.report(id, api.PhaseRunning)
	before := c.index
	oom := func(times int) api.Reason {
		return reason.Killed.New(times, reason.ChildMemory.New(64))
	}
	c.report(id, api.PhaseRunning, says(oom(1)))
	c.report(id, api.PhaseRunning, says(oom(2)))
	c.report(id, api.PhasePending, again(1), says(exited, oom(2)))
	c.report(id, api.PhasePending, says(reason.Plain(reason.Killed).New())) // only a faulty node sends this
	wants(t, "events", c.eventLines(o.after(before)), `
		web[0]: one of its processes ran out of memory (limit 64 MiB)
		web[0]: one of its processes ran out of memory (limit 64 MiB)
		web[0] restarted: `+wording.Reason(exited))
	if got := strings.Join(c.timeline("web"), "\n"); !strings.Contains(got, "web[0], 2 times: one of its") {
		t.Errorf("the kills were not merged:\n%s", got)
	}
}
