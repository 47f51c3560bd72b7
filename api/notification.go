package api

import (
	"context"
	"time"
)

// NotifyEvent is a kind of event that a notify block can subscribe to.
type NotifyEvent string

const (
	NotifyDeploymentStarted   NotifyEvent = "deployment-started"
	NotifyDeploymentSucceeded NotifyEvent = "deployment-succeeded"
	NotifyDeploymentFailed    NotifyEvent = "deployment-failed"
	NotifyDeploymentCancelled NotifyEvent = "deployment-cancelled"
	NotifyInstanceRestarted   NotifyEvent = "instance-restarted"
	NotifyInstanceFailed      NotifyEvent = "instance-failed"
	NotifyNodeDown            NotifyEvent = "node-down"
	NotifyBackupFailed        NotifyEvent = "backup-failed"
	NotifyVolumeProblem       NotifyEvent = "volume-problem"
	NotifyRouteFailing        NotifyEvent = "route-failing"
	NotifyRouteRecovered      NotifyEvent = "route-recovered"
	NotifyScheduleBlocked     NotifyEvent = "schedule-blocked"
	NotifyUploadRefused       NotifyEvent = "upload-refused"
)

// NotifyEvents returns all events that a notify block can subscribe to.
func NotifyEvents() []NotifyEvent {
	return []NotifyEvent{NotifyDeploymentStarted, NotifyDeploymentSucceeded, NotifyDeploymentFailed,
		NotifyDeploymentCancelled, NotifyInstanceRestarted, NotifyInstanceFailed, NotifyNodeDown, NotifyBackupFailed,
		NotifyVolumeProblem, NotifyRouteFailing, NotifyRouteRecovered, NotifyScheduleBlocked, NotifyUploadRefused}
}

// Namespaced reports whether events of this kind belong to a namespace.
func (e NotifyEvent) Namespaced() bool {
	return e != NotifyNodeDown && e != NotifyBackupFailed && e != NotifyVolumeProblem
}

// Routine reports whether events of this kind happen when all is well.
func (e NotifyEvent) Routine() bool {
	return e == NotifyDeploymentStarted || e == NotifyDeploymentSucceeded || e == NotifyDeploymentCancelled
}

// Notification is an event that is waiting to be sent to webhooks. Stored notifications are immutable.
type Notification struct {
	Seq   uint64 // consecutive, starting at 1
	Event NotifyEvent
	Index uint64 // the log entry that caused the event
	At    int64  // Unix nanoseconds, from the leader's clock

	Entry      *TimelineEntry `json:",omitempty"` // nil if Backup, Volume or Upload is set
	Deployment *Deployment    `json:",omitempty"` // for deployment events: the deployment right after the event
	Backup     *BackupError   `json:",omitempty"` // for NotifyBackupFailed
	Volume     *VolumeNotice  `json:",omitempty"` // for NotifyVolumeProblem
	Upload     *RefusedUpload `json:",omitempty"` // for NotifyUploadRefused
	Route      string         `json:",omitempty"` // for route events
}

// Namespace returns "" unless the event is Namespaced.
func (n *Notification) Namespace() string {
	switch {
	case n.Upload != nil:
		return n.Upload.Namespace
	case n.Entry != nil && n.Event.Namespaced():
		return NamespaceOf(n.Entry.Job)
	}
	return ""
}

// RefusedUpload is an image or an artifact for which the image store had no room.
type RefusedUpload struct {
	Namespace, Name string
	At              time.Time
}

// VolumeNotice describes a volume that was emptied, or a replaced copy that has returned.
type VolumeNotice struct {
	Copy NodeVolume
	Data VolumeData
}

// Notifier is the API for the webhooks configured in the servers' notify blocks.
type Notifier interface {
	// SendTestNotification makes the leader post a test message to the named webhook, or to all webhooks if the request
	// has no name. It makes one attempt per webhook and reports failures in the results. It returns CodeInvalid if the
	// leader has no notify block, and CodeNotFound if the name is unknown.
	SendTestNotification(ctx context.Context, r NotifyTestRequest, w WriteMeta) ([]NotifyTestResult, error)
}

// NotifyTestRequest selects the webhooks to test.
type NotifyTestRequest struct {
	Name string `json:",omitempty"` // name of a notify block
}

// NotifyTestResult is the outcome of sending a test message to one webhook.
type NotifyTestResult struct {
	Name  string
	Error string `json:",omitempty"` // never contains the webhook's URL
}
