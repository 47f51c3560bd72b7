package notify

import (
	"maps"
	"slices"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// rateWindow is the period of the limits on events, which keep a busy day from flooding a chat channel. The first
// message starts the window, which all limits share. When it ends, any suppressed events are reported in a single
// summary. Problems are never suppressed; see announcer.
const rateWindow = time.Hour

// Webhook is a notify block of the cluster's settings.
type Webhook api.Webhook

func (w Webhook) endpoint() endpoint { return endpoint{url: string(w.URL), roots: w.CA.Pool()} }

func (w Webhook) receiver(l *Leader) *receiver {
	return &receiver{webhook: w, leader: l, endpoint: w.endpoint(), logger: l.Logger.With("webhook", w.Name)}
}

func (w Webhook) wants(n *model.Notification) bool {
	switch {
	case n.Message != nil:
		return n.Receiver == w.Name
	case n.Entry == nil: // An outage concerns every team.
		return api.Webhook(w).Selects(n.Event)
	}
	return api.Webhook(w).Selects(n.Event) && w.covers(n.Namespace())
}

func (w Webhook) covers(namespace string) bool {
	return len(w.Namespaces) == 0 || slices.Contains(w.Namespaces, string(api.RootNamespace(namespace)))
}

// rateLimit is the number of messages in a window about one class of events, from one job or namespace.
type rateLimit struct {
	class, source string
	messages      int
}

func (l rateLimit) key() string { return l.class + " of " + l.source }

// limitsOf returns the limits that a job's event counts toward. One job can't use up the limit of its namespace.
func limitsOf(n *model.Notification) []rateLimit {
	job, namespace := "job "+n.Entry.Job, "namespace "+string(api.RootNamespace(n.Namespace()))
	if n.Event.Routine() {
		return []rateLimit{{"routine", job, 20}, {"routine", namespace, 60}}
	}
	return []rateLimit{{string(n.Event), job, 5}, {string(n.Event), namespace, 20}}
}

// countedStep returns the step that sends a message, and counts it toward the limits.
func countedStep(m *message, c fsm.NotifyCursor, limits []rateLimit) step {
	sent := map[string]int{}
	maps.Copy(sent, c.Sent)
	for _, l := range limits {
		sent[l.key()]++
		if sent[l.key()] == l.messages {
			m.Text += "\n" + wording.NotifyLimitReached(l.source, l.messages, time.Unix(0, c.WindowEnd))
		}
	}
	c.Sent = sent
	return step{body: m, cursor: c}
}

// next returns the webhook's next message, if one is due.
func (w Webhook) next(c fsm.NotifyCursor, s *fsm.Snapshot, now time.Time) step {
	pending := s.NotificationsAfter(c.Position)
	if len(pending) > 0 {
		c.Dropped += pending[0].Seq - 1 - c.Position
		c.Position = pending[0].Seq - 1
	}
	expired := now.UnixNano() >= c.WindowEnd
	if expired && needsSummary(c) {
		// The summary starts a new window, so there is never more than one summary per window.
		after := fsm.NotifyCursor{Receiver: c.Receiver, Position: c.Position, WindowEnd: now.Add(rateWindow).UnixNano()}
		return step{body: summaryMessage(s, c, now), cursor: after}
	}
	suppressed := map[api.NotifyEvent]int{}
	maps.Copy(suppressed, c.Suppressed)
	for _, n := range pending {
		c.Dropped += n.Seq - 1 - c.Position
		c.Position = n.Seq
		if !w.wants(n) {
			continue
		}
		if n.Event == api.NotifyProblem {
			return step{body: eventMessage(s, n), cursor: c}
		}
		if expired {
			c.WindowEnd, c.Sent = now.Add(rateWindow).UnixNano(), nil
		}
		limits := limitsOf(n)
		reached := func(l rateLimit) bool { return c.Sent[l.key()] >= l.messages }
		if !slices.ContainsFunc(limits, reached) {
			return countedStep(eventMessage(s, n), c, limits)
		}
		suppressed[n.Event] += int(n.Entry.Count)
		c.Suppressed = suppressed
	}
	if needsSummary(c) {
		// The window may be over already if the loop has found a gap. Never return 0, which means "wait indefinitely".
		return step{cursor: c, wait: max(time.Unix(0, c.WindowEnd).Sub(now), time.Nanosecond)}
	}
	return step{cursor: c}
}

func needsSummary(c fsm.NotifyCursor) bool { return len(c.Suppressed) > 0 || c.Dropped > 0 }
