package notify

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// message is the body of a webhook request. Slack and Mattermost display Text, and Discord displays Content. They
// ignore the other fields, so don't add one that they interpret, such as type, channel, username, flags or priority.
type message struct {
	Text     string          `json:"text"`
	Content  string          `json:"content,omitempty"`
	Mentions json.RawMessage `json:"allowed_mentions,omitempty"` // for Discord

	ID      string    `json:"id"`    // stays the same if the message is sent again
	Event   string    `json:"event"` // an api.NotifyEvent, "summary", "rejected" or "test"
	Time    time.Time `json:"time"`
	Cluster string    `json:"cluster"`

	State    string    `json:"state,omitempty"` // of Problems: stateOpen or stateResolved
	Problems []problem `json:"problems,omitempty"`

	Namespace  string   `json:"namespace,omitempty"`
	Job        string   `json:"job,omitempty"`
	Task       string   `json:"task,omitempty"`
	Version    uint64   `json:"version,omitempty"`
	Deployment string   `json:"deployment,omitempty"`
	Instances  string   `json:"instances,omitempty"`
	Nodes      []string `json:"nodes,omitempty"`
	Count      int      `json:"count,omitempty"`
	Reason     string   `json:"reason,omitempty"`

	Suppressed map[api.NotifyEvent]int `json:"suppressed,omitempty"`
	Dropped    uint64                  `json:"dropped,omitempty"`
}

const (
	stateOpen     = "open"
	stateResolved = "resolved"
)

// problem is the part of an api.Problem that a program needs to open an incident, and to close it.
type problem struct {
	ID        string            `json:"id"`
	Kind      string            `json:"kind"`
	Object    api.ProblemObject `json:"object"`
	Name      string            `json:"name,omitempty"`
	Namespace string            `json:"namespace,omitempty"`
	Severity  api.Severity      `json:"severity"`
	Since     time.Time         `json:"since"`
	Summary   string            `json:"summary"`
}

const (
	maxContent = 1950 // Discord refuses more than 2,000 characters.
	maxText    = 4000 // Slack splits longer messages.
	maxListed  = 500  // Problems in one message, which is then about 100 kB.
)

// forChats returns the message as it is sent.
func (m message) forChats() message {
	m.Content = brief.Text(strings.ReplaceAll(m.Text, "](", "] ("), maxContent)
	m.Mentions = json.RawMessage(`{"parse":[]}`)
	m.Text = escapeMarkup(m.Text)
	return m
}

// problemMessage prepares a message about problems that have all opened, or all ended.
func problemMessage(text string, records ...model.ProblemRecord) (out model.ProblemMessage) {
	m := message{Text: brief.Text(text, maxText), State: stateOpen, Count: len(records)}
	if records[0].Ended {
		m.State = stateResolved
	}
	for _, r := range records {
		if !r.Ended && r.Severity == api.SeverityError {
			out.Urgent = true
		}
		m.Problems = append(m.Problems,
			problem{r.ID, r.Kind, r.Object, r.Name, r.Namespace, r.Severity, r.Since.UTC(), r.Summary})
	}
	body, _ := json.Marshal(m) // can't fail
	out.Body = string(body)
	return out
}

func eventMessage(s *fsm.Snapshot, n *model.Notification) *message {
	m, at := &message{}, time.Unix(0, n.At).UTC()
	switch {
	case n.Message != nil:
		_ = json.Unmarshal([]byte(n.Message.Body), m) // It comes from problemMessage.
	case n.Entry != nil:
		m = jobMessage(s, n)
	default:
		m = &message{Text: wording.Outage(at, n.Outage), State: stateResolved, Count: 1,
			Problems: []problem{{ID: api.KindNoLeader, Kind: api.KindNoLeader, Object: api.ProblemServer,
				Severity: api.SeverityError, Since: at.Add(-n.Outage), Summary: "The cluster has no leader"}}}
	}
	// The ID includes the index, because sequence numbers can repeat after a snapshot is restored.
	m.ID = fmt.Sprintf("%d-%d", n.Index, n.Seq)
	m.Event = string(n.Event)
	m.Time = at
	m.Cluster = s.ClusterID()
	return m
}

func jobMessage(s *fsm.Snapshot, n *model.Notification) *message {
	v := wording.Event(n.Entry, s.Text(), s.NodeName)
	m := &message{Text: wording.Notification(n.Entry, s.NodeName), Count: int(n.Entry.Count),
		Namespace: api.NamespaceOf(v.Job), Job: api.ShortName(v.Job), Task: v.Task, Version: v.Version,
		Instances: v.Instances, Nodes: v.Nodes, Reason: v.Detail}
	if len(n.Hosts) > 0 {
		m.Text += ". " + wording.SitesOffline(n.Hosts)
	}
	if d := n.Deployment; d != nil {
		m.Deployment = s.Text().Format(d.ID)
		m.Reason = wording.Reason(d.Reason)
	}
	return m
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
