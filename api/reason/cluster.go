package reason

import "time"

// Reason codes for jobs, deployments and nodes.
const (
	// Text is text from outside Cube, quoted verbatim: a user's message, a driver's error or a file name.
	Text = Args1[string]("said")

	// Reason codes for job versions that were not submitted directly (see Job.Origin).
	Reverted        = Args2[uint64, string]("reverted")            // version, tag (if selected by tag)
	RolledBack      = Args3[uint64, uint64, Reason]("rolled-back") // version, failed version, why it failed
	SecretChanged   = Args2[string, uint64]("secret-changed")      // secret, its version
	SecretsChanged  = Args1[string]("secrets-changed")             // their names
	RestartOf       = Args2[uint64, string]("restart-of")          // version, task or instances (empty for all)
	LaunchedFor     = Args1[string]("launched-for")                // scheduled time (RFC 3339)
	Dispatched      = Args1[string]("dispatched")                  // ID of the request (optional)
	Launched        = Args1[string]("launched")                    // name of the launched job
	Metadata        = Args1[string]("metadata")                    // meta keys set by the dispatch request
	LaunchSkipped   = Args2[string, Reason]("launch-skipped")      // scheduled time (RFC 3339), why it was skipped
	NoLeader        = Plain("no-leader")                           // The cluster had no leader when the launch was due.
	TooManyLaunches = Args1[int]("too-many-launches")              // number of launched jobs that are not finished
	NamespaceFull   = Args1[string]("namespace-full")              // namespace
	JobExists       = Args1[string]("job-exists")                  // job that already uses the name
	RunNotPlaced    = Args1[string]("run-not-placed")              // launched job
	JobStillRuns    = Args1[string]("job-still-runs")              // launched job that is still running

	// Changes to a job.
	Scaled   = Args4[string, int, int, Reason]("scaled") // task, previous count, new count, why (if autoscaled)
	Tagged   = Args2[uint64, string]("tagged")           // version, tag
	Untagged = Args2[uint64, string]("untagged")         // version, tag

	// Autoscaler decisions and the reasons for them.
	CountKept    = Args2[int, Reason]("count-kept")         // count, why
	CountChanged = Args3[int, int, Reason]("count-changed") // previous count, new count, why
	// resource, percent used, target, period (optional)
	Utilization    = Args4[string, int64, float64, string]("utilization")
	ScaleMin       = Args2[int, string]("scale-min")  // minimum, cron expression (optional)
	ScaleMax       = Args2[int, string]("scale-max")  // maximum, cron expression (optional)
	ScaleScheduled = Args1[string]("scale-scheduled") // cron expression
	UsageMissing   = Plain("usage-missing")           // a running instance could not be measured
	// how long an instance must run to be measured
	WarmingUp = Args1[time.Duration]("warming-up")

	// Autoscaler reasons that only apply when scaling on requests.
	Requests        = Args3[int64, int, string]("requests") // requests in flight, target, period (optional)
	RequestsMissing = Plain("requests-missing")             // an edge did not report, or there is no authorized edge
	NoneHealthy     = Plain("none-healthy")                 // the task has no healthy instance

	// Unplaced identifies the filter that rejected the most nodes. Its arguments are the FilterResult fields, in
	// order.
	Unplaced = Args7[string, string, Reason, Reason, int64, int64, int64]("unplaced")

	// Changes to a deployment.
	Deployment      = Args2[uint64, string]("deployment") // version, DeploymentChange
	FailedOnRequest = Plain("failed-on-request")          // a user marked the deployment as failed
	// The job was not reverted because the failed deployment was itself a revert.
	RevertedOnce = Plain("reverted-once")
	// The job was not reverted because the deployment only restarted its instances. The previous version is identical
	// to the current one.
	SameAsBefore    = Plain("same-as-before")
	RevertLosesData = Args2[string, string]("revert-loses-data") // Loss.Name, job
	MachineOff      = Plain("machine-off")
	RevertForbidden = Plain("revert-forbidden")                  // the submitter may not run the stable version
	RevertOpensPath = Args2[string, string]("revert-opens-path") // the restricted route, job
	OnlyRestricted  = Plain("only-restricted")
	RevertOffline   = Args1[string]("revert-offline")    // host
	RevertRouteLost = Args1[string]("revert-route-lost") // the route or port that is no longer available
	RevertNoImage   = Plain("revert-no-image")           // the stable version has given up its image
	NoStableVersion = Plain("no-stable-version")         // there is no stable version to revert to
	Superseded      = Args1[uint64]("superseded")        // new version
	JobStopped      = Plain("job-stopped")               // the job was stopped

	// How an evaluation ended.
	Evaluation = Args1[string]("evaluation") // EvaluationStatus

	// Why an instance left a node or was rescheduled.
	NodeDown    = Args2[string, Reason]("node-down")            // node, reason (optional)
	NodeDrained = Args3[string, string, string]("node-drained") // node, user, message
	DrainForced = Args3[string, string, string]("drain-forced") // node, user, message (used after the deadline)
	Rebalanced  = Args3[string, string, string]("rebalanced")   // old node, new node, user ("" if unknown)
	FailedOn    = Args1[string]("failed-on")                    // node on which the previous instance failed
	PortTakenOn = Args1[string]("port-taken-on")                // node on which the port was in use
	DeniedOn    = Args1[string]("denied-on")                    // node that a registry has denied the image
	CutOffOn    = Args1[string]("cut-off-on")                   // node whose client lost contact with all servers

	// Why a rebalance did not move an instance.
	MoveCancelled    = Plain("move-cancelled")                   // the rebalance was canceled
	MoveEnded        = Plain("move-ended")                       // the instance exited before it could move
	MoveFailed       = Args2[string, Reason]("move-failed")      // node, how the new instance ended
	MoveLate         = Args2[string, time.Duration]("move-late") // node, healthy_deadline
	MoveNoRoom       = Args1[string]("move-no-room")             // node
	MoveFailedBefore = Args1[string]("move-failed-before")       // target node of an earlier move that failed
	MoveClosed       = Args1[string]("move-closed")              // node that does not accept new instances
	BeingReplaced    = Plain("being-replaced")                   // the instance already has a replacement
	JobUpdating      = Plain("job-updating")                     // the job has an active deployment
	OldVersion       = Plain("old-version")                      // the job has a newer version
	DisconnectedNode = Plain("disconnected-node")                // the node is disconnected
	NotHealthy       = Plain("not-healthy")                      // the instance is not healthy

	// Changes to a node.
	DrainCancelled = Plain("drain-cancelled")
	// the remaining instances are stopped immediately
	DrainDeadline    = Plain("drain-deadline")
	VolumeAdded      = Args1[string]("volume-added")                   // volume
	VolumeChanged    = Args1[string]("volume-changed")                 // volume
	VolumeRemoved    = Args1[string]("volume-removed")                 // volume
	DevicesChanged   = Args2[int, int]("devices-changed")              // current number, previous number
	DriverHealthy    = Args1[string]("driver-healthy")                 // driver
	DriverUnhealthy  = Args2[string, string]("driver-unhealthy")       // driver, reason (optional)
	ResourcesChanged = Args3[int64, int64, int64]("resources-changed") // millicores, memory in MiB, disk in MiB
)

// Reason codes for what visitors get.
const (
	RouteFailing   = Args4[string, string, int, string]("route-failing") // route, RequestOutcome, percent, edge
	RouteRecovered = Args1[string]("route-recovered")                    // route
	StillFailing   = Args2[string, uint64]("still-failing")              // task, the stable version
	InDNS          = Args2[string, string]("in-dns")                     // name, address
	OutOfDNS       = Args2[string, string]("out-of-dns")                 // name, address
	// task, failed, requests, the old version's percent
	MoreErrors    = Args4[string, int, int, int]("more-errors")
	AwaitRequests = Plain("await-requests")
)

// Reason codes for the other jobs of a reverted run, and for what a revert leaves alone.
const (
	RunFailed     = Args1[string]("run-failed")            // the job whose deployment failed
	AlsoReverted  = Args1[string]("also-reverted")         // the jobs' names
	DatabaseStays = Args1[string]("database-stays")        // JOB/TASK
	JobStays      = Args2[string, Reason]("job-stays")     // the job, why
	OnlyDatabase  = Args2[string, string]("only-database") // task, job
	JobsStay      = Args1[string]("jobs-stay")             // the names of further ones

	StaysOnRequest = Plain("stays-on-request")
	NamespacesStay = Plain("namespaces-stay")
	StaysToo       = Plain("stays-too") // because the failed job does
	StaysCreated   = Plain("stays-created")
	StaysUnknown   = Plain("stays-unknown")
	StaysStopped   = Args1[string]("stays-stopped") // the job
	// The arguments are the job, and its version before the run.
	StaysChanged   = Args2[string, uint64]("stays-changed")
	StaysElsewhere = Args2[string, uint64]("stays-elsewhere")
	StaysBatch     = Args2[string, uint64]("stays-batch")
	StaysUnproven  = Args2[string, uint64]("stays-unproven")
)
