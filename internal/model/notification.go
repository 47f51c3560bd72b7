package model

import (
	"time"

	"cube/api"
)

// Notification is an event that is waiting to be sent to webhooks. Stored notifications are immutable.
type Notification struct {
	Seq   uint64 // consecutive, starting at 1
	Event api.NotifyEvent
	Index uint64 // the log entry that caused the event
	At    int64  // Unix nanoseconds, from the leader's clock

	// Exactly one of these is set.
	Entry   *TimelineEntry  `json:",omitempty"`
	Message *ProblemMessage `json:",omitempty"`
	Outage  time.Duration   `json:",omitempty"` // how long the cluster had no leader before At, at most

	Deployment *Deployment `json:",omitempty"` // for deployment events: the deployment right after the event
	Hosts      []string    `json:",omitempty"` // for api.NotifySiteOffline
	Receiver   string      `json:",omitempty"` // the webhook that Message is for
}

// Namespace returns "" unless the notification has an Entry.
func (n *Notification) Namespace() string {
	if n.Entry == nil {
		return ""
	}
	return api.NamespaceOf(n.Entry.Job)
}

// RefusedUpload is an image or an artifact for which the image store had no room.
type RefusedUpload struct {
	Namespace, Name string
	At              time.Time
}
