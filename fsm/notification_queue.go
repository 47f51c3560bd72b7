package fsm

import (
	"slices"
	"sort"

	"cube/api"
	"cube/fsm/timeline"
	"cube/internal/model"
)

// MaxNotifications bounds the queue. If a receiver falls further behind, it loses notifications; see evict.
const MaxNotifications = 1000

// notificationQueue holds the notifications that at least one receiver (a webhook) has not processed yet.
// It is always empty if there are no receivers.
//
// Snapshots share both slices with the state. Cursors is replaced on every change, and Pending is only appended to,
// trimmed from the front or replaced.
type notificationQueue struct {
	Last    uint64                // Seq of the latest notification
	Cursors []NotifyCursor        `json:",omitempty"`
	Pending []*model.Notification `json:",omitempty"`
	Alive   signOfLife            `json:",omitzero"`
}

// NotifyCursor records a receiver's progress and the state of its rate limit, so that a new leader can resume both.
type NotifyCursor struct {
	Receiver string
	Position uint64 // Seq of the latest notification that was processed

	WindowEnd  int64                   `json:",omitempty"` // end of the rate limit's window, in Unix nanoseconds
	Sent       map[string]int          `json:",omitempty"` // messages in that window, by source; immutable once stored
	Suppressed map[api.NotifyEvent]int `json:",omitempty"` // events over the limit; immutable once stored
	Dropped    uint64                  `json:",omitempty"` // notifications lost because the queue was full
}

// setNotifyReceivers gives each webhook a cursor. Existing ones keep theirs. New ones start at the end of the queue, so
// they don't get earlier events.
func (s *state) setNotifyReceivers(webhooks []api.Webhook) {
	q := &s.notifications
	var cursors []NotifyCursor
	for _, w := range webhooks {
		c := NotifyCursor{Receiver: w.Name, Position: q.Last}
		if i := q.find(w.Name); i >= 0 {
			c = q.Cursors[i]
		}
		cursors = append(cursors, c)
	}
	// Without receivers, the leader may not have recorded signs of life. The gap must not count as an outage.
	if len(q.Cursors) == 0 {
		q.Alive = signOfLife{}
	}
	s.setNotifyCursors(cursors)
	s.deleteProblems(func(r *model.ProblemRecord) bool { return !s.isReceiver(r.Receiver) })
}

// AdvanceNotifyCursor stores a receiver's progress. It fails with CodeConflict if the receiver is unknown, or if the
// cursor would move backward or past the end of the queue.
type AdvanceNotifyCursor struct{ NotifyCursor }

func (b *AdvanceNotifyCursor) apply(s *state, _ string) Result {
	q := &s.notifications
	i := q.find(b.Receiver)
	if i < 0 || b.Position < q.Cursors[i].Position || b.Position > q.Last {
		return refused(s.index, api.Errorf(api.CodeConflict, "cannot advance receiver %q to notification %d",
			b.Receiver, b.Position))
	}
	cursors := slices.Clone(q.Cursors)
	cursors[i] = b.NotifyCursor
	s.setNotifyCursors(cursors)
	return s.done()
}

// setNotifyCursors stores the cursors and deletes the notifications that all receivers have processed.
func (s *state) setNotifyCursors(cursors []NotifyCursor) {
	q := &s.notifications
	processed := q.Last
	for _, c := range cursors {
		processed = min(processed, c.Position)
	}
	q.Cursors = cursors
	q.Pending = q.after(processed)
	s.touch(WatchKey{Table: TableNotifications})
}

func (s *state) queueNotification(n model.Notification) {
	q := &s.notifications
	if len(q.Cursors) == 0 {
		return
	}
	q.Last++
	n.Seq = q.Last
	n.Index, n.At = s.index, s.now
	q.Pending = append(q.Pending, &n)
	if len(q.Pending) > MaxNotifications {
		q.evict()
	}
	s.touch(WatchKey{Table: TableNotifications})
}

// queueDeploymentChange queues a notification if a deployment has started or ended. It must be called right after the
// corresponding event is emitted.
func (s *state) queueDeploymentChange(change model.DeploymentChange, d *model.Deployment) {
	n := model.Notification{Deployment: d}
	switch change {
	case model.DeploymentStarted:
		n.Event = api.NotifyDeploymentStarted
	case model.DeploymentSucceeded:
		n.Event = api.NotifyDeploymentSucceeded
	case model.DeploymentFailedNow:
		n.Event = api.NotifyDeploymentFailed
	case model.DeploymentReplaced:
		n.Event = api.NotifyDeploymentCancelled
	default:
		return
	}
	entry := s.events[len(s.events)-1].TimelineEntry()
	n.Entry = &entry
	s.queueNotification(n)
}

// queueOfflineSites queues a notification if a change of a job takes sites offline. Somebody has asked for that, so
// it is no problem, but it may be a mistake. It must be called right after the change's event is emitted. before may be
// nil.
func (s *state) queueOfflineSites(before, after *api.Job) {
	if before == nil || api.IsPreview(api.NamespaceOf(after.Name)) {
		return
	}
	var hosts []string
	for _, t := range before.Tasks {
		movesOn := len(servedHosts(after, after.Task(t.Name))) > 0 // A site that gets a new name isn't offline.
		for _, host := range servedHosts(before, t) {
			serves := func(t *api.Task) bool { return slices.Contains(servedHosts(after, t), host) }
			if !movesOn && !slices.ContainsFunc(after.Tasks, serves) && !slices.Contains(hosts, host) {
				hosts = append(hosts, host)
			}
		}
	}
	if len(hosts) > 0 {
		entry := s.events[len(s.events)-1].TimelineEntry()
		s.queueNotification(model.Notification{Event: api.NotifySiteOffline, Entry: &entry, Hosts: hosts})
	}
}

// servedHosts returns the hosts whose visitors should reach an instance of the task, which may be nil.
func servedHosts(j *api.Job, t *api.Task) (hosts []string) {
	if t == nil || j.Stopped || t.Count == 0 { // Unlike CountOf, this doesn't wait for a release step.
		return nil
	}
	for _, r := range t.Routes {
		if r.Redirect == "" {
			hosts = append(hosts, r.Host)
		}
	}
	return hosts
}

// queueCrashes queues notifications for the instances that crashed in the current log entry, unless that makes them a
// problem. Similar crashes share one notification.
func (s *state) queueCrashes() {
	if len(s.notifications.Cursors) == 0 {
		return
	}
	var crashes []model.Event
	for _, e := range s.events {
		if e.Type != model.EventRestarted {
			continue
		}
		a, _ := s.allocations.get(e.Allocation)
		row := s.row(&a)
		// A batch job's attempts don't matter. It becomes a problem if all of them fail.
		j := s.currentJob(e.Job)
		if j == nil || j.Type.Completes() {
			continue
		}
		if row.CrashedOnce() {
			crashes = append(crashes, e)
		}
	}
	for _, entry := range timeline.Merge(crashes) {
		s.queueNotification(model.Notification{Event: api.NotifyInstanceRestarted, Entry: &entry})
	}
}

// priority ranks a notification for evict, which drops the lowest rank first. Rank 0 is for a notification that its
// only receiver no longer needs.
func (q *notificationQueue) priority(n *model.Notification) int {
	i := q.find(n.Receiver)
	received := i < 0 || q.Cursors[i].Position >= n.Seq // or its receiver is gone
	switch {
	case n.Receiver != "" && received:
		return 0
	case n.Event == api.NotifyProblem:
		return 3
	case n.Event == api.NotifyDeploymentFailed:
		return 2
	}
	return 1
}

// evict drops one notification with the lowest priority. It picks the namespace that has the most of those, and drops
// the oldest.
func (q *notificationQueue) evict() {
	byPriority := func(a, b *model.Notification) int { return q.priority(a) - q.priority(b) }
	least := q.priority(slices.MinFunc(q.Pending, byPriority))
	expendable := func(n *model.Notification) bool { return q.priority(n) == least }
	counts := map[api.Root]int{}
	most := 0
	for _, n := range q.Pending {
		if namespace := api.RootNamespace(n.Namespace()); expendable(n) {
			counts[namespace]++
			most = max(most, counts[namespace])
		}
	}
	i := slices.IndexFunc(q.Pending, func(n *model.Notification) bool {
		return expendable(n) && counts[api.RootNamespace(n.Namespace())] == most
	})
	q.Pending = slices.Concat(q.Pending[:i], q.Pending[i+1:])
}

func (q *notificationQueue) find(receiver string) int {
	return slices.IndexFunc(q.Cursors, func(c NotifyCursor) bool { return c.Receiver == receiver })
}

func (q *notificationQueue) after(position uint64) []*model.Notification {
	if position >= q.Last {
		return nil
	}
	first := sort.Search(len(q.Pending), func(i int) bool { return q.Pending[i].Seq > position })
	return q.Pending[first:]
}

// NotifyCursors returns the cursors of all receivers. The caller must not modify them.
func (s *Snapshot) NotifyCursors() []NotifyCursor { return slices.Clip(s.notifications.Cursors) }

// NotificationsAfter returns the queued notifications whose Seq is greater than position, oldest first. If the queue
// has overflowed, there are gaps in the sequence. The caller must not modify the result.
func (s *Snapshot) NotificationsAfter(position uint64) []*model.Notification {
	return slices.Clip(s.notifications.after(position))
}

func (q *notificationQueue) persist(k *snapshotWriter) {
	if q.Last > 0 || len(q.Cursors) > 0 || !q.Alive.At.IsZero() {
		k.json(q)
		k.row()
	}
}

func (q *notificationQueue) restore(r *reader) {
	r.json(q)
	for i, n := range q.Pending {
		if n == nil || !q.fitsAt(i) {
			r.Fail("notification %d of %d is incomplete or out of order", i+1, len(q.Pending))
			return
		}
	}
}

// fitsAt reports whether the pending notification at i is in order, and has either an entry or other content.
func (q *notificationQueue) fitsAt(i int) bool {
	n := q.Pending[i]
	if n.Seq > q.Last {
		return false
	}
	if i > 0 && n.Seq <= q.Pending[i-1].Seq {
		return false
	}
	hasEntry := n.Entry != nil
	hasOther := n.Message != nil || n.Outage != 0
	return hasEntry != hasOther
}
