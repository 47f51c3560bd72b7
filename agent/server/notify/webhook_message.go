package notify

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"cube/agent/server/view"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/model"
)

// message is the body of a webhook request. Slack and Mattermost display Text and ignore the other fields, so don't
// add a field that they interpret, such as type, channel, username or priority.
type message struct {
	Text    string    `json:"text"`
	ID      string    `json:"id"`    // stays the same if the message is sent again
	Event   string    `json:"event"` // an api.NotifyEvent, "summary", "rejected" or "test"
	Time    time.Time `json:"time"`
	Cluster string    `json:"cluster"`

	Namespace  string   `json:"namespace,omitempty"`
	Job        string   `json:"job,omitempty"`
	Task       string   `json:"task,omitempty"`
	Route      string   `json:"route,omitempty"`
	Affected   []string `json:"affected,omitempty"`
	Version    uint64   `json:"version,omitempty"`
	Deployment string   `json:"deployment,omitempty"`
	Instances  string   `json:"instances,omitempty"`
	Nodes      []string `json:"nodes,omitempty"`
	Store      string   `json:"store,omitempty"`
	Volume     string   `json:"volume,omitempty"`
	Count      int      `json:"count,omitempty"`
	Reason     string   `json:"reason,omitempty"`

	Suppressed map[api.NotifyEvent]int `json:"suppressed,omitempty"`
	Dropped    uint64                  `json:"dropped,omitempty"`
}

func eventMessage(s *fsm.Snapshot, n *model.Notification) *message {
	// The ID includes the index, because sequence numbers can repeat after a snapshot is restored.
	m := &message{Text: escapeMarkup(wording.Notification(n, s.NodeName)), ID: fmt.Sprintf("%d-%d", n.Index, n.Seq),
		Event: string(n.Event), Time: time.Unix(0, n.At).UTC(), Cluster: s.ClusterID(), Count: eventCount(n)}
	if n.Backup != nil {
		m.Store, m.Reason = n.Backup.To, n.Backup.Message
		m.Volume = n.Backup.Volume
		return m
	}
	if n.Upload != nil {
		m.Namespace = n.Upload.Namespace
		return m
	}
	if n.Volume != nil {
		m.Volume, m.Nodes = n.Volume.Copy.Name, []string{n.Volume.Data.NodeName}
		return m
	}
	if n.Entry.Type == model.EventDown {
		m.Text += escapeMarkup(unreachableData(s, n.Entry.Nodes))
	}
	v := wording.Event(n.Entry, s.Text(), s.NodeName)
	m.Task = v.Task
	m.Route = n.Route
	m.Version = v.Version
	m.Instances = v.Instances
	m.Nodes = v.Nodes
	m.Reason = v.Detail
	if n.Event.Namespaced() {
		m.Namespace, m.Job = api.NamespaceOf(v.Job), api.ShortName(v.Job)
	}
	if d := n.Deployment; d != nil {
		m.Deployment = s.Text().Format(d.ID)
		m.Reason = wording.Reason(d.Reason)
	}
	return m
}

// unreachableData returns a line for each volume that the nodes have taken down with them, and the command that
// recovers them.
func unreachableData(s *fsm.Snapshot, nodes []string) (text string) {
	const maxLines = 5 // Chat services limit the size of a message.
	elsewhere := func(b api.VolumeBinding) bool { return !slices.Contains(nodes, b.NodeID) }
	bindings := slices.DeleteFunc(s.AllVolumeBindings(), elsewhere)
	problems := view.OutageProblems(&api.Permissions{Owner: true}, s, bindings)
	for _, p := range problems[:min(len(problems), maxLines)] {
		text += "\n" + p.Summary + ": " + p.Reason
	}
	if len(problems) > maxLines {
		text += "\nFor the other volumes, run 'cube status'."
	}
	for _, id := range nodes {
		if n := s.Node(id); n != nil && n.Status == api.NodeDown && s.NeedsRecovery(id) {
			text += wording.RecoveryAdvice(n)
		}
	}
	return text
}

// eventCount returns the number of events that were merged into a notification.
func eventCount(n *model.Notification) int {
	if n.Entry == nil {
		return 1
	}
	return int(n.Entry.Count)
}

func summaryMessage(s *fsm.Snapshot, c fsm.NotifyCursor, now time.Time) *message {
	return &message{Text: wording.NotifySummary(c.Suppressed, c.Dropped),
		ID: fmt.Sprintf("summary-%d", c.WindowEnd), Event: "summary", Time: now.UTC(),
		Cluster: s.ClusterID(), Suppressed: c.Suppressed, Dropped: c.Dropped}
}

// rejectedMessage returns the notice that replaces a rejected message. It contains no text from tasks or users.
func rejectedMessage(m *message) *message {
	return &message{Text: wording.NotifyRejected(m.Event), ID: "rejected-" + m.ID, Event: "rejected", Time: m.Time,
		Cluster: m.Cluster}
}

func testMessage(s *fsm.Snapshot, webhook, server string, now time.Time) *message {
	return &message{Text: wording.NotifyTest(webhook, server), ID: fmt.Sprintf("test-%d", now.UnixNano()),
		Event: "test", Time: now.UTC(), Cluster: s.ClusterID()}
}

// escapeMarkup disables mentions and disguised links. Reasons can contain untrusted text from users, tasks and nodes,
// and that text must not be able to notify a whole channel.
func escapeMarkup(text string) string {
	text = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "](", "] (").Replace(text)
	const zeroWidthSpace = "\u200b"
	return regexp.MustCompile(`(^|[^[:alnum:]])@+`).ReplaceAllString(text, "${0}"+zeroWidthSpace)
}
