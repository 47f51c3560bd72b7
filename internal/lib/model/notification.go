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

	Entry      *TimelineEntry   `json:",omitempty"` // nil if Backup, Volume or Upload is set
	Deployment *Deployment      `json:",omitempty"` // for deployment events: the deployment right after the event
	Backup     *api.BackupError `json:",omitempty"` // for NotifyBackupFailed
	Volume     *VolumeNotice    `json:",omitempty"` // for NotifyVolumeProblem
	Upload     *RefusedUpload   `json:",omitempty"` // for NotifyUploadRefused
	Route      string           `json:",omitempty"` // for route events
}

// Namespace returns "" unless the event is Namespaced.
func (n *Notification) Namespace() string {
	switch {
	case n.Upload != nil:
		return n.Upload.Namespace
	case n.Entry != nil && n.Event.Namespaced():
		return api.NamespaceOf(n.Entry.Job)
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
	Copy api.NodeVolume
	Data api.VolumeData
}
