package api

import "time"

// FailedUpdate is a version that did not go live: its deployment has failed, or Cube has rolled it back. A job has one
// until it gets another version or is stopped, or until the deployment is resumed. It is no entry in the cluster's list
// of problems, because the earlier version may serve well.
type FailedUpdate struct {
	Version      uint64
	RolledBackTo uint64    `json:",omitempty"` // the earlier version that runs again, or 0 if the job waits for a user
	At           time.Time // when it failed
	Summary      string    // such as "Update to version 2 failed and was rolled back to version 1"
	Reason       string    // the cause, in full sentences
	// Output is nil if no instance has output that could show the cause, for example because none has started.
	Output *InstanceOutput `json:",omitempty"`
}

// InstanceOutput says where to find the logs of one instance.
type InstanceOutput struct {
	Job        string // may be a release step, or another job of the same run
	Allocation string // ID
	Part       string `json:",omitempty"` // the sidecar or hook that has failed, if any
}
