package api

// Reason codes for jobs, deployments and nodes.
const (
	// ReasonText is text from outside Cube, quoted verbatim: a user's message, a driver's error or a file name.
	ReasonText ReasonCode = "said"

	// Reason codes for job versions that were not submitted directly (see Job.Origin).
	ReasonReverted        ReasonCode = "reverted"          // args: version, tag (if selected by tag)
	ReasonRolledBack      ReasonCode = "rolled-back"       // args: version, failed version, why it failed
	ReasonSecretChanged   ReasonCode = "secret-changed"    // args: secret, its version
	ReasonRestartOf       ReasonCode = "restart-of"        // args: version, task or instances (empty for all)
	ReasonLaunchedFor     ReasonCode = "launched-for"      // args: scheduled time (RFC 3339)
	ReasonDispatched      ReasonCode = "dispatched"        // args: ID of the request (optional)
	ReasonLaunched        ReasonCode = "launched"          // args: name of the launched job
	ReasonMetadata        ReasonCode = "metadata"          // args: meta keys set by the dispatch request
	ReasonLaunchSkipped   ReasonCode = "launch-skipped"    // args: scheduled time (RFC 3339), why it was skipped
	ReasonNoLeader        ReasonCode = "no-leader"         // The cluster had no leader when the launch was due.
	ReasonTooManyLaunches ReasonCode = "too-many-launches" // args: number of launched jobs that are not finished
	ReasonNamespaceFull   ReasonCode = "namespace-full"    // args: namespace
	ReasonJobExists       ReasonCode = "job-exists"        // args: job that already uses the name
	ReasonRunNotPlaced    ReasonCode = "run-not-placed"    // args: launched job
	ReasonJobStillRuns    ReasonCode = "job-still-runs"    // args: launched job that is still running

	// Changes to a job.
	ReasonScaled   ReasonCode = "scaled"   // args: task, previous count, new count, why (if autoscaled)
	ReasonTagged   ReasonCode = "tagged"   // args: version, tag
	ReasonUntagged ReasonCode = "untagged" // args: version, tag

	// Autoscaler decisions and the reasons for them.
	ReasonCountKept      ReasonCode = "count-kept"      // args: count, why
	ReasonCountChanged   ReasonCode = "count-changed"   // args: previous count, new count, why
	ReasonUtilization    ReasonCode = "utilization"     // args: resource, percent used, target, period (optional)
	ReasonScaleMin       ReasonCode = "scale-min"       // args: minimum, cron expression (optional)
	ReasonScaleMax       ReasonCode = "scale-max"       // args: maximum, cron expression (optional)
	ReasonScaleScheduled ReasonCode = "scale-scheduled" // args: cron expression
	ReasonUsageMissing   ReasonCode = "usage-missing"   // a running instance could not be measured
	ReasonWarmingUp      ReasonCode = "warming-up"      // args: how long an instance must run to be measured

	// Autoscaler reasons that only apply when scaling on requests.
	ReasonRequests        ReasonCode = "requests"         // args: requests in flight, target, period (optional)
	ReasonRequestsMissing ReasonCode = "requests-missing" // an edge did not report, or there is no authorized edge
	ReasonNoneHealthy     ReasonCode = "none-healthy"     // the task has no healthy instance

	// ReasonUnplaced identifies the filter that rejected the most nodes. Its arguments are the FilterResult fields, in
	// order.
	ReasonUnplaced ReasonCode = "unplaced"

	// Changes to a deployment.
	ReasonDeployment      ReasonCode = "deployment"        // args: version, DeploymentChange
	ReasonFailedOnRequest ReasonCode = "failed-on-request" // a user marked the deployment as failed
	// The job was not reverted because the failed deployment was itself a revert.
	ReasonRevertedOnce ReasonCode = "reverted-once"
	// The job was not reverted because the deployment only restarted its instances. The previous version is identical
	// to the current one.
	ReasonSameAsBefore    ReasonCode = "same-as-before"
	ReasonRevertLosesData ReasonCode = "revert-loses-data" // args: Loss.Name, job
	ReasonMachineOff      ReasonCode = "machine-off"
	ReasonRevertForbidden ReasonCode = "revert-forbidden"  // the submitter may not run the stable version
	ReasonRevertOpensPath ReasonCode = "revert-opens-path" // args: the restricted route, job
	ReasonOnlyRestricted  ReasonCode = "only-restricted"
	ReasonRevertRouteLost ReasonCode = "revert-route-lost" // args: the route or port that is no longer available
	ReasonRevertNoImage   ReasonCode = "revert-no-image"   // the stable version has given up its image
	ReasonNoStableVersion ReasonCode = "no-stable-version" // there is no stable version to revert to
	ReasonSuperseded      ReasonCode = "superseded"        // args: new version
	ReasonJobStopped      ReasonCode = "job-stopped"       // the job was stopped

	// How an evaluation ended.
	ReasonEvaluation ReasonCode = "evaluation" // args: EvaluationStatus

	// Why an instance left a node or was rescheduled.
	ReasonNodeDown    ReasonCode = "node-down"     // args: node, reason (optional)
	ReasonNodeDrained ReasonCode = "node-drained"  // args: node, user, message
	ReasonDrainForced ReasonCode = "drain-forced"  // args: node, user, message (used after the deadline)
	ReasonRebalanced  ReasonCode = "rebalanced"    // args: old node, new node, user ("" if automatic)
	ReasonFailedOn    ReasonCode = "failed-on"     // args: node on which the previous instance failed
	ReasonPortTakenOn ReasonCode = "port-taken-on" // args: node on which the port was in use
	ReasonCutOffOn    ReasonCode = "cut-off-on"    // args: node whose client lost contact with all servers

	// Why a rebalance did not move an instance.
	ReasonMoveCancelled    ReasonCode = "move-cancelled"     // the rebalance was canceled
	ReasonMoveEnded        ReasonCode = "move-ended"         // the instance exited before it could move
	ReasonMoveFailed       ReasonCode = "move-failed"        // args: node, how the new instance ended
	ReasonMoveLate         ReasonCode = "move-late"          // args: node, healthy_deadline
	ReasonMoveNoRoom       ReasonCode = "move-no-room"       // args: node
	ReasonMoveFailedBefore ReasonCode = "move-failed-before" // args: target node of an earlier move that failed
	ReasonMoveClosed       ReasonCode = "move-closed"        // args: node that does not accept new instances
	ReasonBeingReplaced    ReasonCode = "being-replaced"     // the instance already has a replacement
	ReasonJobUpdating      ReasonCode = "job-updating"       // the job has an active deployment
	ReasonOldVersion       ReasonCode = "old-version"        // the job has a newer version
	ReasonDisconnectedNode ReasonCode = "disconnected-node"  // the node is disconnected
	ReasonNotHealthy       ReasonCode = "not-healthy"        // the instance is not healthy

	// Changes to a node.
	ReasonDrainCancelled   ReasonCode = "drain-cancelled"
	ReasonDrainDeadline    ReasonCode = "drain-deadline"    // the remaining instances are stopped immediately
	ReasonVolumeAdded      ReasonCode = "volume-added"      // args: volume
	ReasonVolumeChanged    ReasonCode = "volume-changed"    // args: volume
	ReasonVolumeRemoved    ReasonCode = "volume-removed"    // args: volume
	ReasonDevicesChanged   ReasonCode = "devices-changed"   // args: current number, previous number
	ReasonDriverHealthy    ReasonCode = "driver-healthy"    // args: driver
	ReasonDriverUnhealthy  ReasonCode = "driver-unhealthy"  // args: driver, reason (optional)
	ReasonResourcesChanged ReasonCode = "resources-changed" // args: millicores, memory in MiB, disk in MiB
)

// DeploymentChange describes what happened to a deployment. It is passed as an argument to ReasonDeployment.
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

// Reason encodes the filter result as a Reason.
func (f *FilterResult) Reason() Reason {
	return NewReason(ReasonUnplaced, f.Kind, f.Name, f.Wanted, f.Seen, f.Need, f.Least, f.Most)
}

// Reason codes for what visitors get.
const (
	ReasonRouteFailing   ReasonCode = "route-failing"   // args: route, RequestOutcome, percent, edge
	ReasonRouteRecovered ReasonCode = "route-recovered" // args: route
	ReasonStillFailing   ReasonCode = "still-failing"   // args: task, the stable version
	ReasonMoreErrors     ReasonCode = "more-errors"     // args: task, failed, requests, the old version's percent
	ReasonAwaitRequests  ReasonCode = "await-requests"
)
