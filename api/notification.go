package api

import (
	"context"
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

// Notifier is the API for the webhooks in the cluster's settings.
type Notifier interface {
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
