package wording

import (
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/internal/model"
)

// Notification describes a job's event in one line. The name callback resolves node IDs to names.
func Notification(e *model.TimelineEntry, name func(id string) string) string {
	v := Event(e, model.IDText{}, name)
	if v.Topic == api.TopicAllocation {
		v.Text += " (" + strings.TrimSpace(onNodes(e, v.Nodes)) + ")"
	}
	return "Job " + v.Job + ": " + v.Text
}

// SitesOffline says what a change of a job means for its visitors.
func SitesOffline(hosts []string) string { return "That takes " + brief.List(hosts, 3) + " offline" }

// Outage describes a time without a leader that has ended.
func Outage(end time.Time, length time.Duration) string {
	return fmt.Sprintf("Resolved: The cluster had no leader for up to %s, until %s. Running instances were left alone, but nothing could be changed, rescheduled or reported.", roundedDuration(length), formatMoment(end))
}

// NotifyLimitReached returns a notice that a source, such as "job web", has reached a webhook's rate limit. The notice
// is appended to the last message sent before the limit takes effect.
func NotifyLimitReached(source string, limit int, until time.Time) string {
	return fmt.Sprintf("That was the limit of %d messages an hour for such events of %s. The rest will be summarized at %s. Problems are still sent.", limit, source, until.UTC().Format("15:04 MST"))
}

// NotifyRejected returns the text that replaces a message that a webhook has rejected.
func NotifyRejected(event string) string {
	return "Cube discarded a message (" + event + ") because this webhook rejected it. For the current state, run 'cube cluster status'."
}

// NotifySummary describes the events that were not delivered to a webhook because they exceeded its rate limit or were
// dropped from a full queue.
func NotifySummary(suppressed map[api.NotifyEvent]int, dropped uint64) string {
	var sentences, counts []string
	for _, event := range api.NotifyEvents() {
		if n := suppressed[event]; n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, event))
		}
	}
	if len(counts) > 0 {
		sentences = append(sentences, "Events suppressed by the hourly limit: "+strings.Join(counts, ", ")+".")
	}
	if dropped > 0 {
		sentences = append(sentences, "Cube dropped up to "+count(int(dropped), "event")+" because its queue was full.")
	}
	return strings.Join(append(sentences, "For the current state, run 'cube cluster status'."), " ")
}

// NotifyTest returns the text of a test message.
func NotifyTest(webhook, server string) string {
	return fmt.Sprintf("This is a test message for notify block %q, sent by Cube server %s.", webhook, server)
}

// WebhookProblem describes a webhook whose latest delivery failed.
func WebhookProblem(server, webhook, failure string) api.Problem {
	return rated(api.Problem{ID: WebhookProblemID(webhook), Kind: "webhook",
		Object: api.ProblemServer, Name: server,
		Summary: fmt.Sprintf("Webhook %q is failing", webhook), Reason: "The latest attempt failed: " + failure + ".",
		Hint: "Check the webhook. To change its URL, use 'cube settings apply'. To try again right away, run 'cube operator notify test " + webhook + "'."})
}

// WebhookProblemID returns the ID of a WebhookProblem.
func WebhookProblemID(webhook string) string { return "webhook/" + webhook }

// HeartbeatProblem says why the latest heartbeat did not arrive.
func HeartbeatProblem(server, failure string) api.Problem {
	return rated(api.Problem{ID: "heartbeat", Kind: api.KindHeartbeat, Object: api.ProblemServer, Name: server,
		Summary: "The heartbeat has stopped",
		Reason:  "The latest one did not arrive: " + failure + ".",
		Hint:    "Check the heartbeat and notify blocks in 'cube settings show', and the services behind their URLs."})
}
