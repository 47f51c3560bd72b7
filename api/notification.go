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
	NotifySiteOffline         NotifyEvent = "site-offline"
	NotifyProblem             NotifyEvent = "problem" // an entry in the list of problems has opened or ended
)

// NotifyEvents returns all events that a notify block can subscribe to.
func NotifyEvents() []NotifyEvent {
	return []NotifyEvent{NotifyProblem, NotifyDeploymentStarted, NotifyDeploymentSucceeded, NotifyDeploymentFailed,
		NotifyDeploymentCancelled, NotifyInstanceRestarted, NotifySiteOffline}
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
