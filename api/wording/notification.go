package wording

import (
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/internal/lib/model"
)

// Notification describes a notification in one line. The name callback resolves node IDs to names.
func Notification(n *model.Notification, name func(id string) string) string {
	if b := n.Backup; b != nil && b.Volume != "" {
		return "Backup of volume " + b.Volume + " to " + b.To + " failed: " + b.Message
	}
	if n.Backup != nil {
		return "Backup to " + n.Backup.To + " failed: " + n.Backup.Message
	}
	if n.Upload != nil {
		p := RefusedUploadProblem(*n.Upload)
		return p.Reason + " " + p.Hint
	}
	if v := n.Volume; v != nil {
		if !v.Copy.Replaced && !v.Copy.Emptied {
			return fmt.Sprintf("Volume %s on %s had files, but was empty when its program started. It has no backups. If the program empties it by itself, keep a file such as .keep in it.",
				v.Data.Volume, v.Data.NodeName)
		}
		p := EmptiedProblem(&v.Data, v.Copy.Empty)
		if v.Copy.Replaced {
			p = SpareCopyProblem(v.Data.NodeName, &v.Copy)
		}
		return p.Reason + " " + p.Hint
	}
	v := Event(n.Entry, model.IDText{}, name)
	if n.Event != api.NotifyNodeDown {
		if v.Topic == api.TopicAllocation {
			v.Text += " (" + strings.TrimSpace(onNodes(n.Entry, v.Nodes)) + ")"
		}
		return "Job " + v.Job + ": " + v.Text
	}
	text := "Node " + strings.Join(v.Nodes, ", ") + " " + nodeVerbs[n.Entry.Type]
	if v.Count > 1 {
		names := strings.Join(v.Nodes, ", ")
		if more := v.Count - len(v.Nodes); more > 0 {
			names += fmt.Sprintf(" and %d more", more)
		}
		text = fmt.Sprintf("%d nodes are down (%s)", v.Count, names)
	}
	if v.Detail != "" {
		text += ": " + v.Detail
	}
	return text
}

// AffectedJobs names jobs along with their sites. It returns "" if there are none, and otherwise starts a new line.
func AffectedJobs(jobs []*api.Job) string {
	var sites, others []string
	for _, j := range jobs {
		if claims := j.RouteClaims(); len(claims) > 0 {
			sites = append(sites, j.Name+" ("+claims[0].Name+")")
		} else {
			others = append(others, j.Name)
		}
	}
	if len(jobs) == 0 {
		return ""
	}
	return "\nAffected: " + brief.List(append(sites, others...), 10) + "."
}

// RecoveryAdvice is the line that a notification adds for a node that is down and has volumes.
func RecoveryAdvice(n *api.Node) string {
	return fmt.Sprintf("\n%s has volumes. If the machine is gone for good, run 'cube node recover %.8s'.", n.Name, n.ID)
}

// NotifyLimitReached returns a notice that the source of n has reached a webhook's rate limit. The notice is appended
// to the last message sent before the limit takes effect.
func NotifyLimitReached(n *model.Notification, limit int, until time.Time) string {
	source := string(n.Event) + " events"
	if n.Event.Routine() {
		source = "routine events"
	}
	if n.Event.Namespaced() {
		source += " in namespace " + n.Namespace()
	}
	return fmt.Sprintf("This webhook has reached its limit of %d messages an hour for %s. The rest will be summarized at %s.", limit, source, until.UTC().Format("15:04 MST"))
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
	return api.Problem{Kind: api.ProblemServer, Name: server, Severity: api.SeverityWarning,
		Summary: fmt.Sprintf("Webhook %q is failing", webhook), Reason: "The latest attempt failed: " + failure + ".",
		Hint: "Check the webhook. To change its URL, use 'cube settings apply'. To try again right away, run 'cube operator notify test " + webhook + "'."}
}
