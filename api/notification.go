package api

import "context"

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
)

// NotifyEvents returns all events that a notify block can subscribe to.
func NotifyEvents() []NotifyEvent {
	return []NotifyEvent{NotifyDeploymentStarted, NotifyDeploymentSucceeded, NotifyDeploymentFailed,
		NotifyDeploymentCancelled, NotifyInstanceRestarted, NotifyInstanceFailed, NotifyNodeDown, NotifyBackupFailed,
		NotifyVolumeProblem}
}

// Namespaced reports whether events of this kind belong to a job, and therefore to a namespace.
func (e NotifyEvent) Namespaced() bool {
	return e != NotifyNodeDown && e != NotifyBackupFailed && e != NotifyVolumeProblem
}

// Notification is an event that is waiting to be sent to webhooks and the trace collector. Stored notifications are
// immutable.
type Notification struct {
	Seq   uint64 // consecutive, starting at 1
	Event NotifyEvent
	Index uint64 // the log entry that caused the event
	At    int64  // Unix nanoseconds, from the leader's clock

	Entry      *TimelineEntry `json:",omitempty"` // nil if Backup or Volume is set
	Deployment *Deployment    `json:",omitempty"` // for deployment events: the deployment right after the event
	Backup     *BackupError   `json:",omitempty"` // for NotifyBackupFailed
	Volume     *VolumeNotice  `json:",omitempty"` // for NotifyVolumeProblem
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
