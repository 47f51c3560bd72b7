package reason

// Reason codes for jobs, deployments and nodes.
const (
	// Text is text from outside Cube, quoted verbatim: a user's message, a driver's error or a file name.
	Text Code = "said"

	// Reason codes for job versions that were not submitted directly (see Job.Origin).
	Reverted        Code = "reverted"          // args: version, tag (if selected by tag)
	RolledBack      Code = "rolled-back"       // args: version, failed version, why it failed
	SecretChanged   Code = "secret-changed"    // args: secret, its version
	RestartOf       Code = "restart-of"        // args: version, task or instances (empty for all)
	LaunchedFor     Code = "launched-for"      // args: scheduled time (RFC 3339)
	Dispatched      Code = "dispatched"        // args: ID of the request (optional)
	Launched        Code = "launched"          // args: name of the launched job
	Metadata        Code = "metadata"          // args: meta keys set by the dispatch request
	LaunchSkipped   Code = "launch-skipped"    // args: scheduled time (RFC 3339), why it was skipped
	NoLeader        Code = "no-leader"         // The cluster had no leader when the launch was due.
	TooManyLaunches Code = "too-many-launches" // args: number of launched jobs that are not finished
	NamespaceFull   Code = "namespace-full"    // args: namespace
	JobExists       Code = "job-exists"        // args: job that already uses the name
	RunNotPlaced    Code = "run-not-placed"    // args: launched job
	JobStillRuns    Code = "job-still-runs"    // args: launched job that is still running

	// Changes to a job.
	Scaled   Code = "scaled"   // args: task, previous count, new count, why (if autoscaled)
	Tagged   Code = "tagged"   // args: version, tag
	Untagged Code = "untagged" // args: version, tag

	// Autoscaler decisions and the reasons for them.
	CountKept      Code = "count-kept"      // args: count, why
	CountChanged   Code = "count-changed"   // args: previous count, new count, why
	Utilization    Code = "utilization"     // args: resource, percent used, target, period (optional)
	ScaleMin       Code = "scale-min"       // args: minimum, cron expression (optional)
	ScaleMax       Code = "scale-max"       // args: maximum, cron expression (optional)
	ScaleScheduled Code = "scale-scheduled" // args: cron expression
	UsageMissing   Code = "usage-missing"   // a running instance could not be measured
	WarmingUp      Code = "warming-up"      // args: how long an instance must run to be measured

	// Autoscaler reasons that only apply when scaling on requests.
	Requests        Code = "requests"         // args: requests in flight, target, period (optional)
	RequestsMissing Code = "requests-missing" // an edge did not report, or there is no authorized edge
	NoneHealthy     Code = "none-healthy"     // the task has no healthy instance

	// Unplaced identifies the filter that rejected the most nodes. Its arguments are the FilterResult fields, in
	// order.
	Unplaced Code = "unplaced"

	// Changes to a deployment.
	Deployment      Code = "deployment"        // args: version, DeploymentChange
	FailedOnRequest Code = "failed-on-request" // a user marked the deployment as failed
	// The job was not reverted because the failed deployment was itself a revert.
	RevertedOnce Code = "reverted-once"
	// The job was not reverted because the deployment only restarted its instances. The previous version is identical
	// to the current one.
	SameAsBefore    Code = "same-as-before"
	RevertLosesData Code = "revert-loses-data" // args: Loss.Name, job
	MachineOff      Code = "machine-off"
	RevertForbidden Code = "revert-forbidden"  // the submitter may not run the stable version
	RevertOpensPath Code = "revert-opens-path" // args: the restricted route, job
	OnlyRestricted  Code = "only-restricted"
	RevertRouteLost Code = "revert-route-lost" // args: the route or port that is no longer available
	RevertNoImage   Code = "revert-no-image"   // the stable version has given up its image
	NoStableVersion Code = "no-stable-version" // there is no stable version to revert to
	Superseded      Code = "superseded"        // args: new version
	JobStopped      Code = "job-stopped"       // the job was stopped

	// How an evaluation ended.
	Evaluation Code = "evaluation" // args: EvaluationStatus

	// Why an instance left a node or was rescheduled.
	NodeDown    Code = "node-down"     // args: node, reason (optional)
	NodeDrained Code = "node-drained"  // args: node, user, message
	DrainForced Code = "drain-forced"  // args: node, user, message (used after the deadline)
	Rebalanced  Code = "rebalanced"    // args: old node, new node, user ("" if automatic)
	FailedOn    Code = "failed-on"     // args: node on which the previous instance failed
	PortTakenOn Code = "port-taken-on" // args: node on which the port was in use
	CutOffOn    Code = "cut-off-on"    // args: node whose client lost contact with all servers

	// Why a rebalance did not move an instance.
	MoveCancelled    Code = "move-cancelled"     // the rebalance was canceled
	MoveEnded        Code = "move-ended"         // the instance exited before it could move
	MoveFailed       Code = "move-failed"        // args: node, how the new instance ended
	MoveLate         Code = "move-late"          // args: node, healthy_deadline
	MoveNoRoom       Code = "move-no-room"       // args: node
	MoveFailedBefore Code = "move-failed-before" // args: target node of an earlier move that failed
	MoveClosed       Code = "move-closed"        // args: node that does not accept new instances
	BeingReplaced    Code = "being-replaced"     // the instance already has a replacement
	JobUpdating      Code = "job-updating"       // the job has an active deployment
	OldVersion       Code = "old-version"        // the job has a newer version
	DisconnectedNode Code = "disconnected-node"  // the node is disconnected
	NotHealthy       Code = "not-healthy"        // the instance is not healthy

	// Changes to a node.
	DrainCancelled   Code = "drain-cancelled"
	DrainDeadline    Code = "drain-deadline"    // the remaining instances are stopped immediately
	VolumeAdded      Code = "volume-added"      // args: volume
	VolumeChanged    Code = "volume-changed"    // args: volume
	VolumeRemoved    Code = "volume-removed"    // args: volume
	DevicesChanged   Code = "devices-changed"   // args: current number, previous number
	DriverHealthy    Code = "driver-healthy"    // args: driver
	DriverUnhealthy  Code = "driver-unhealthy"  // args: driver, reason (optional)
	ResourcesChanged Code = "resources-changed" // args: millicores, memory in MiB, disk in MiB
)

// Reason codes for what visitors get.
const (
	RouteFailing   Code = "route-failing"   // args: route, RequestOutcome, percent, edge
	RouteRecovered Code = "route-recovered" // args: route
	StillFailing   Code = "still-failing"   // args: task, the stable version
	MoreErrors     Code = "more-errors"     // args: task, failed, requests, the old version's percent
	AwaitRequests  Code = "await-requests"
)
