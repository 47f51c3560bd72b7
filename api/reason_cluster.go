package api

// Codes that describe what happens to jobs, deployments and nodes. The comments list the arguments in order.
const (
	// ReasonText is text from outside Cube, quoted verbatim: a user's message, a driver's error or a file name.
	ReasonText ReasonCode = "said"

	// How a version of a job was created if it was not submitted (Job.Origin).
	ReasonReverted        ReasonCode = "reverted"          // version; tag, if the user selected the version by a tag
	ReasonRolledBack      ReasonCode = "rolled-back"       // version; failed version; why it failed
	ReasonRestartOf       ReasonCode = "restart-of"        // version; restarted task or instances, "" for all
	ReasonLaunchedFor     ReasonCode = "launched-for"      // scheduled time, RFC 3339
	ReasonDispatched      ReasonCode = "dispatched"        // ID of the request, can be empty
	ReasonLaunched        ReasonCode = "launched"          // name of the launched job
	ReasonMetadata        ReasonCode = "metadata"          // keys that the dispatch set
	ReasonLaunchSkipped   ReasonCode = "launch-skipped"    // scheduled time, RFC 3339; why it was skipped
	ReasonNoLeader        ReasonCode = "no-leader"         // the cluster had no leader at that time
	ReasonTooManyLaunches ReasonCode = "too-many-launches" // number of launched jobs that are not finished
	ReasonJobExists       ReasonCode = "job-exists"        // job that already uses the name
	ReasonJobStillRuns    ReasonCode = "job-still-runs"    // launched job that is still running

	// Changes to a job.
	ReasonScaled   ReasonCode = "scaled"   // task; previous count; new count
	ReasonTagged   ReasonCode = "tagged"   // version; tag
	ReasonUntagged ReasonCode = "untagged" // version; tag

	// ReasonUnplaced is the filter that excludes the most nodes. Its arguments are the fields of a FilterResult, in
	// order.
	ReasonUnplaced ReasonCode = "unplaced"

	// Changes to a deployment.
	ReasonDeployment      ReasonCode = "deployment"        // version; DeploymentChange
	ReasonFailedOnRequest ReasonCode = "failed-on-request" // a user failed the deployment
	ReasonRevertedOnce    ReasonCode = "reverted-once"     // it is itself a revert, so it is not reverted
	ReasonSameAsBefore    ReasonCode = "same-as-before"    // it is a restart, so the previous version is the same
	ReasonNoStableVersion ReasonCode = "no-stable-version" // there is no version to go back to
	ReasonSuperseded      ReasonCode = "superseded"        // new version
	ReasonJobStopped      ReasonCode = "job-stopped"       // the job was stopped

	// How an evaluation ended.
	ReasonEvaluation ReasonCode = "evaluation" // EvaluationStatus

	// Why an instance left a node or was rescheduled.
	ReasonNodeDown    ReasonCode = "node-down"     // node; reason, can be empty
	ReasonNodeDrained ReasonCode = "node-drained"  // node; user; message
	ReasonDrainForced ReasonCode = "drain-forced"  // node; user; message (used after the deadline)
	ReasonRebalanced  ReasonCode = "rebalanced"    // old node; new node; user, "" if automatic
	ReasonFailedOn    ReasonCode = "failed-on"     // node on which the previous instance failed
	ReasonPortTakenOn ReasonCode = "port-taken-on" // node on which the port was in use
	ReasonCutOffOn    ReasonCode = "cut-off-on"    // node whose client lost contact with all servers

	// Why a rebalance did not move an instance.
	ReasonMoveCancelled    ReasonCode = "move-cancelled"     // the rebalance was cancelled
	ReasonMoveEnded        ReasonCode = "move-ended"         // the instance ended first
	ReasonMoveFailed       ReasonCode = "move-failed"        // node; how the new instance ended
	ReasonMoveLate         ReasonCode = "move-late"          // node; how long the new instance had to become healthy
	ReasonMoveNoRoom       ReasonCode = "move-no-room"       // node
	ReasonMoveFailedBefore ReasonCode = "move-failed-before" // target node of an earlier move that failed
	ReasonMoveClosed       ReasonCode = "move-closed"        // node that does not accept new instances
	ReasonBeingReplaced    ReasonCode = "being-replaced"     // it already has another replacement
	ReasonJobUpdating      ReasonCode = "job-updating"       // the job has an active deployment
	ReasonOldVersion       ReasonCode = "old-version"        // the job has a newer version
	ReasonDisconnectedNode ReasonCode = "disconnected-node"  // the node is disconnected
	ReasonNotHealthy       ReasonCode = "not-healthy"        // the instance is not healthy

	// Changes to a node.
	ReasonDrainCancelled   ReasonCode = "drain-cancelled"
	ReasonDrainDeadline    ReasonCode = "drain-deadline"    // the remaining instances stop now
	ReasonVolumeAdded      ReasonCode = "volume-added"      // volume
	ReasonVolumeChanged    ReasonCode = "volume-changed"    // volume
	ReasonVolumeRemoved    ReasonCode = "volume-removed"    // volume
	ReasonDevicesChanged   ReasonCode = "devices-changed"   // current number; previous number
	ReasonDriverHealthy    ReasonCode = "driver-healthy"    // driver
	ReasonDriverUnhealthy  ReasonCode = "driver-unhealthy"  // driver; reason, can be empty
	ReasonResourcesChanged ReasonCode = "resources-changed" // CPU in thousandths of a core; memory in MiB; disk in MiB
)

// DeploymentChange is an argument of ReasonDeployment.
type DeploymentChange string

const (
	DeploymentStarted   DeploymentChange = "started"
	DeploymentContinued DeploymentChange = "continued"
	DeploymentPromoted  DeploymentChange = "promoted"
	DeploymentPausedNow DeploymentChange = "paused"
	DeploymentResumed   DeploymentChange = "resumed"
	DeploymentSucceeded DeploymentChange = "succeeded"
	DeploymentFailedNow DeploymentChange = "failed"
	DeploymentReplaced  DeploymentChange = "cancelled"
)

// Reason returns the filter's result as a reason.
func (f *FilterResult) Reason() Reason {
	return NewReason(ReasonUnplaced, f.Kind, f.Name, f.Wanted, f.Seen, f.Need, f.Least, f.Most)
}
