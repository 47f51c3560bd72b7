package notify

import (
	"maps"
	"slices"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/model"
)

// A webhook gets at most rateLimit messages per rateWindow from each source, so that a large outage doesn't flood a
// chat channel. The first message starts the window, which all sources share. When the window ends, any suppressed
// events are reported in a single summary.
const (
	rateLimit  = 20
	rateWindow = time.Hour
)

// Webhook is a notify block of the cluster's settings.
type Webhook api.Webhook

func (w Webhook) endpoint() endpoint { return endpoint{url: string(w.URL), roots: w.CA.Pool()} }

func (w Webhook) receiver(l *Leader) *receiver {
	return &receiver{webhook: w, leader: l, endpoint: w.endpoint(), logger: l.Logger.With("webhook", w.Name)}
}

func (w Webhook) wants(n *model.Notification) bool {
	return api.Webhook(w).Selects(n.Event) && (!n.Event.Namespaced() || w.covers(n.Namespace()))
}

func (w Webhook) covers(namespace string) bool {
	return len(w.Namespaces) == 0 || slices.Contains(w.Namespaces, api.RootNamespace(namespace))
}

// sourceOf returns the key that a notification is counted under. Each kind of failure is counted separately in each
// namespace, so that neither a busy day nor a crash loop can suppress messages about anything else.
func sourceOf(n *model.Notification) string {
	if n.Event.Routine() {
		return "routine/" + api.RootNamespace(n.Namespace())
	}
	return string(n.Event) + "/" + api.RootNamespace(n.Namespace())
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
		if expired {
			c.WindowEnd, c.Sent = now.Add(rateWindow).UnixNano(), nil
		}
		if source := sourceOf(n); c.Sent[source] < rateLimit {
			sent := map[string]int{}
			maps.Copy(sent, c.Sent)
			sent[source]++
			c.Sent = sent
			m := eventMessage(s, n)
			w.addAffectedJobs(m, s, n)
			if sent[source] == rateLimit {
				m.Text += "\n" + wording.NotifyLimitReached(n, rateLimit, time.Unix(0, c.WindowEnd))
			}
			return step{body: m, cursor: c}
		}
		suppressed[n.Event] += eventCount(n)
		c.Suppressed = suppressed
	}
	if needsSummary(c) {
		// The window may be over already if the loop has found a gap.
		return step{cursor: c, wait: max(time.Unix(0, c.WindowEnd).Sub(now), time.Nanosecond)}
	}
	return step{cursor: c}
}

func needsSummary(c fsm.NotifyCursor) bool { return len(c.Suppressed) > 0 || c.Dropped > 0 }
