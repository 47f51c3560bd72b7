package fsm

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"cube/api"
	"cube/internal/model"
)

func queuedEvents(s *Snapshot, after uint64) (events []string) {
	for _, n := range s.NotificationsAfter(after) {
		events = append(events, fmt.Sprint(n.Seq, " ", n.Event))
	}
	return events
}

func TestNotificationQueue(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2", "n3")
	c.register(testJob("early", api.JobService, 1))
	c.ok(webhooks("a"))
	equals(t, "events from before the first receiver", queuedEvents(c.m.Snapshot(), 0), nil)

	c.register(testJob("web", api.JobService, 1))
	c.ok(&RecordProblems{Receiver: "a", Put: []model.ProblemRecord{{ID: "x"}},
		Messages: make([]model.ProblemMessage, 2)})
	c.ok(&RecordProblems{Receiver: "removed", Messages: make([]model.ProblemMessage, 1)})
	c.ok(webhooks("a", "b"))
	c.ok(&StopJob{Name: "web"})
	want := []string{"1 deployment-started", "2 problem", "3 problem", "4 deployment-cancelled"}
	before := c.m.Snapshot()
	equals(t, "queue", queuedEvents(before, 0), want)
	equal(t, "position of the new receiver", before.NotifyCursors()[1].Position, 3)

	c.refused(api.CodeConflict, &AdvanceNotifyCursor{NotifyCursor{Receiver: "b", Position: 2}})
	c.refused(api.CodeConflict, &AdvanceNotifyCursor{NotifyCursor{Receiver: "b", Position: 5}})
	c.refused(api.CodeConflict, &AdvanceNotifyCursor{NotifyCursor{Receiver: "c", Position: 4}})
	c.ok(&AdvanceNotifyCursor{NotifyCursor{Receiver: "a", Position: 4, Sent: map[string]int{"x": 4}}})
	equals(t, "what b still needs", queuedEvents(c.m.Snapshot(), 0), want[3:])

	restored := New()
	if err := restored.Restore(bytes.NewReader(persisted(t, c.m.Snapshot()))); err != nil {
		t.Fatal(err)
	}
	equals(t, "restored queue", queuedEvents(restored.Snapshot(), 0), want[3:])
	equal(t, "restored rate limit", restored.Snapshot().NotifyCursors()[0].Sent["x"], 4)

	c.applyExpectingLoss(webhooks(), api.LossSetting, api.LossSetting)
	equals(t, "queue without receivers", queuedEvents(c.m.Snapshot(), 0), nil)
	equal(t, "records without receivers", len(c.m.Snapshot().ProblemRecords()), 0)
	equal(t, "records in an earlier snapshot", len(before.ProblemRecords()), 1)
	equals(t, "queue in an earlier snapshot", queuedEvents(before, 0), want)
	equal(t, "cursor in an earlier snapshot", before.NotifyCursors()[0].Position, 0)
}

func TestOfflineSitesAreAnnounced(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.ok(webhooks("a"))
	register := func(count int, host string) {
		j := testJob("web", api.JobService, count)
		j.Tasks[0].Ports = []api.Port{{Label: "http", To: 80}}
		if host != "" {
			j.Tasks[0].Routes = []api.Route{{Host: host, Port: "http"}}
		}
		c.register(j)
	}
	register(1, "old.test")
	register(1, "stopped.test")
	c.ok(&StopJob{Name: "web"})
	register(1, "scaled.test")
	c.ok(&ScaleJob{Name: "web", Count: 0})
	c.ok(&ScaleJob{Name: "web", Count: 1})
	register(1, "edited.test")
	register(0, "edited.test")
	c.ok(&StopJob{Name: "web"})
	register(2, "removed.test")
	register(2, "")
	var hosts []string
	for _, n := range c.m.Snapshot().NotificationsAfter(0) {
		hosts = append(hosts, n.Hosts...)
	}
	equals(t, "hosts", hosts, []string{"stopped.test", "scaled.test", "edited.test", "removed.test"})
}

func TestNotificationQueueIsBounded(t *testing.T) {
	s := newState()
	s.setNotifyReceivers([]api.Webhook{{Name: "a"}})
	for range MaxNotifications + 5 {
		s.queueNotification(model.Notification{})
	}
	pending := s.notifications.after(0)
	equal(t, "length", len(pending), MaxNotifications)
	equal(t, "oldest", pending[0].Seq, 6)
}

func TestFullNotificationQueueEvictsFromLargestNamespace(t *testing.T) {
	s := newState()
	s.setNotifyReceivers([]api.Webhook{{Name: "a"}})
	fail := func(job string) {
		entry := &model.TimelineEntry{}
		entry.Job = job
		s.queueNotification(model.Notification{Event: api.NotifyDeploymentFailed, Entry: entry})
	}
	fail("shop:db")
	for range MaxNotifications + 5 {
		fail("blog:web")
	}
	equal(t, "oldest", s.notifications.after(0)[0].Entry.Job, "shop:db")
	equal(t, "after the gap", s.notifications.after(1)[0].Seq, 8)
}

func TestFullQueueKeepsUndeliveredProblemsLongest(t *testing.T) {
	entry := &model.TimelineEntry{Event: model.Event{Job: "web"}}
	q := notificationQueue{Cursors: []NotifyCursor{{Receiver: "stuck"}, {Receiver: "fine", Position: 4}},
		Pending: []*model.Notification{{Seq: 1, Event: api.NotifyProblem, Receiver: "stuck"},
			{Seq: 2, Event: api.NotifyDeploymentFailed, Entry: entry},
			{Seq: 3, Event: api.NotifyDeploymentStarted, Entry: entry},
			{Seq: 4, Event: api.NotifyProblem, Receiver: "fine"}}}
	for range 3 {
		q.evict()
		equal(t, "the last one left", q.Pending[len(q.Pending)-1].Seq, uint64(len(q.Pending)))
	}
}

func TestOutageIsMeasuredBetweenSignsOfLife(t *testing.T) {
	for name, tc := range map[string]struct {
		planned bool
		gap     time.Duration
		term    uint64
		want    int
	}{
		"an election":      {false, SignOfLifeInterval + 10*time.Second, 2, 0},
		"lost quorum":      {false, time.Minute, 2, 1},
		"the clock jumps":  {false, time.Hour, 1, 0},
		"a planned reboot": {true, 5 * time.Minute, 2, 0},
		"it overruns":      {true, time.Hour, 2, 1},
	} {
		c := newCluster(t)
		c.ok(webhooks("ops"))
		c.ok(&RecordSignOfLife{Term: 1, Planned: tc.planned})
		c.wait(tc.gap)
		c.ok(&RecordSignOfLife{Term: tc.term})
		equal(t, name, len(c.m.Snapshot().NotificationsAfter(0)), tc.want)
	}
}
