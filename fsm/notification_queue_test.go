package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"cube/api"
	"cube/internal/lib/model"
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
	c.report(c.run("web", 1, "n1")[0], api.PhaseFailed)
	c.ok(&NodesDown{Nodes: []string{"n2", "n3"}, Reason: "silent"})
	c.ok(webhooks("a", "b"))
	c.ok(&StopJob{Name: "web"})
	want := []string{"1 deployment-started", "2 instance-failed", "3 node-down", "4 deployment-cancelled"}
	before := c.m.Snapshot()
	equals(t, "queue", queuedEvents(before, 0), want)
	equal(t, "nodes in one notification", before.NotificationsAfter(2)[0].Entry.Count, 2)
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

	c.losing(webhooks(), api.LossSetting, api.LossSetting)
	equals(t, "queue without receivers", queuedEvents(c.m.Snapshot(), 0), nil)
	equals(t, "queue in an earlier snapshot", queuedEvents(before, 0), want)
	equal(t, "cursor in an earlier snapshot", before.NotifyCursors()[0].Position, 0)
}

func TestNotificationQueueIsBounded(t *testing.T) {
	s := newState()
	s.setNotifyReceivers([]api.Webhook{{Name: "a"}})
	for range MaxNotifications + 5 {
		s.recordBackupFailure(&RecordBackupFailure{})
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
		s.queueNotification(model.Notification{Event: api.NotifyInstanceFailed, Entry: entry})
	}
	fail("shop:db")
	for range MaxNotifications + 5 {
		fail("blog:web")
	}
	equal(t, "oldest", s.notifications.after(0)[0].Entry.Job, "shop:db")
	equal(t, "after the gap", s.notifications.after(1)[0].Seq, 8)
}

func TestReturnedCopyIsNotifiedOnce(t *testing.T) {
	c := boundCluster(t)
	c.ok(&RaiseEpoch{})
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	c.ok(webhooks("ops"))
	c.ok(holder("n3", "host-n3", api.CopyRecord{ID: "newer", Replaces: []string{dataOn("n1").ID}}))
	c.ok(holder("n1", "host-n1", api.CopyRecord{ID: dataOn("n1").ID}))
	c.ok(holder("n1", "host-n1", api.CopyRecord{ID: dataOn("n1").ID, Replaced: true}))
	if got := c.m.Snapshot().NotificationsAfter(0); len(got) != 1 || !got[0].Volume.Copy.Replaced {
		t.Errorf("got %+v", got)
	}
}

func TestFullQueueKeepsFailures(t *testing.T) {
	entry := &model.TimelineEntry{Event: model.Event{Job: "web"}}
	failure := &model.Notification{Event: api.NotifyDeploymentFailed, Entry: entry}
	q := notificationQueue{Pending: []*model.Notification{failure, {Event: api.NotifyDeploymentStarted, Entry: entry}}}
	q.evict()
	equal(t, "the remaining event", q.Pending[0].Event, failure.Event)
}
