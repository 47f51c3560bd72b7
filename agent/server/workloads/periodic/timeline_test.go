package periodic

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/server/workloads/events"
	"cube/api"
	"cube/fsm"
	order "cube/fsm/launch"
	"cube/fsm/timeline"
)

// told returns a job's timeline with times of day, oldest first.
func (c *launchRig) told(job string) string {
	var lines []string
	for _, e := range events.Timeline(c.m.Snapshot(), job) {
		lines = append(lines, e.At.Format("15:04:05 ")+e.Text)
	}
	return strings.Join(lines, "\n")
}

func (c *launchRig) tells(job string, want ...string) {
	c.t.Helper()
	if got := c.told(job); got != strings.Join(want, "\n") {
		c.t.Errorf("the timeline of %s is\n%s\nwant\n%s", job, got, strings.Join(want, "\n"))
	}
}

// ask dispatches the job as a user, and returns the name of the new job.
func (c *launchRig) ask(r api.DispatchRequest) string {
	c.t.Helper()
	c.index++
	result := c.m.Apply(c.index, &fsm.Command{At: time.Now().UnixNano(), Who: "ada@host",
		Body: &fsm.LaunchJob{Request: order.Request{Name: "job", Dispatch: &r}}})
	if result.Err != nil {
		c.t.Fatal(result.Err)
	}
	return result.Registered[0].Name
}

func (c *launchRig) must(b fsm.Body) {
	c.t.Helper()
	if err := c.apply(b); err != nil {
		c.t.Fatal(err)
	}
}

// TestTimelineOfPeriodicJob checks that the timeline interleaves the job's own events with all launches, all dispatches
// and their users, and the latest skipped launch and its reason.
func TestTimelineOfPeriodicJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // virtual time starts at 2000-01-01 00:00 UTC
		c := newLaunchRig(t)
		c.register(&api.Periodic{Crons: []string{"0 * * * *"}, OnMissed: api.MissedSkip})
		c.tells("job", "00:00:00 version 1 submitted")
		c.lead(time.Hour + time.Minute)
		c.tells("job", "00:00:00 version 1 submitted",
			"01:00:00 started job-20000101-0100: scheduled for 2000-01-01 01:00 UTC")
		c.tells("job-20000101-0100", "01:00:00 version 1 submitted: scheduled for 2000-01-01 01:00 UTC")

		c.lead(time.Hour) // there are no nodes, so the launched job does not finish
		c.tells("job", "00:00:00 version 1 submitted",
			"01:00:00 started job-20000101-0100: scheduled for 2000-01-01 01:00 UTC",
			"02:00:00 run at 2000-01-01 02:00 UTC skipped: job-20000101-0100 is still running")
		c.must(&fsm.StopJob{Name: "job-20000101-0100"})
		time.Sleep(90 * time.Minute) // without a leader
		c.lead(time.Second)
		c.tells("job", "00:00:00 version 1 submitted",
			"01:00:00 started job-20000101-0100: scheduled for 2000-01-01 01:00 UTC",
			"03:00:00 run at 2000-01-01 03:00 UTC skipped: the cluster had no leader")
		by := c.ask(api.DispatchRequest{})
		want := []string{"00:00:00 version 1 submitted",
			"01:00:00 started job-20000101-0100: scheduled for 2000-01-01 01:00 UTC",
			"03:00:00 run at 2000-01-01 03:00 UTC skipped: the cluster had no leader",
			"03:31:01 started " + by + " by ada@host: dispatched"}
		c.tells("job", want...)

		var b strings.Builder
		if err := c.m.Snapshot().Persist(&b); err != nil {
			t.Fatal(err)
		}
		c.m = fsm.New()
		if err := c.m.Restore(strings.NewReader(b.String())); err != nil {
			t.Fatal(err)
		}
		c.tells("job", want...)
		c.must(&fsm.StopJob{Name: "job"})
		c.tells("job", append(want, "03:31:01 job stopped")...)
	})
}

// TestTimelineOfParameterizedJob checks that the timeline contains each dispatch with its ID and the keys of its
// metadata, but not the values. Its length is limited.
func TestTimelineOfParameterizedJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLaunchRig(t)
		task := api.DefaultTask("job")
		task.Image = "hello"
		j := &api.Job{Name: "job", Type: api.JobBatch, Tasks: []*api.Task{task},
			Parameterized: &api.Parameterized{Payload: api.PayloadOptional, MetaOptional: []string{"size", "zone"}}}
		j.Canonicalize()
		c.must(&fsm.RegisterJobs{Jobs: []*api.Job{j}})
		changed := c.m.Watch(fsm.WatchKey{Table: fsm.TableJobs, Key: "job"})
		first := c.ask(api.DispatchRequest{ID: "photo-17", Meta: map[string]string{"zone": "secret", "size": "800"}})
		select {
		case <-changed:
		default:
			t.Error("the dispatch did not trigger the job's watch")
		}
		// A repeated request has no effect.
		c.ask(api.DispatchRequest{ID: "photo-17", Meta: map[string]string{"zone": "secret", "size": "800"}})
		second := c.ask(api.DispatchRequest{})
		c.tells("job", "00:00:00 version 1 submitted",
			"00:00:00 started "+first+` by ada@host: dispatched as "photo-17"; metadata: size, zone`,
			"00:00:00 started "+second+" by ada@host: dispatched")
		e := events.Timeline(c.m.Snapshot(), "job")[1]
		if e.Type != "launched" || e.Topic != api.TopicJob || e.By != "ada@host" || e.Job != "job" ||
			e.Index != c.index-2 {
			t.Errorf("unexpected event fields: %+v", e)
		}

		var last []string
		for n := range timeline.MaxEntries + 20 {
			time.Sleep(time.Second)
			if name := c.ask(api.DispatchRequest{ID: fmt.Sprint(n)}); n >= 20 {
				last = append(last, name)
			}
		}
		var got []string
		for _, e := range events.Timeline(c.m.Snapshot(), "job") {
			got = append(got, strings.Fields(e.Text)[1])
		}
		if !slices.Equal(got, last) {
			t.Errorf("last %d events:\n%v\nwant\n%v", timeline.MaxEntries, got, last)
		}
	})
}
