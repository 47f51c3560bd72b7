package wording

import (
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// clusterTexts contains the text for each code in api/reason/cluster.go.
var clusterTexts = map[reason.Kind]string{
	reason.RouteRecovered: "{1} has stopped failing",
	reason.InDNS:          "{1} points to {2}",
	reason.OutOfDNS:       "{1} no longer points to {2}",
	reason.AwaitRequests:  "checking how the new version answers requests",
	reason.StillFailing:   "not marked as stable, because {1} fails more requests than version {2} did",
	reason.MoreErrors:     "the new version of {1} failed {2} of {3} requests, while the old one failed {4}%",

	reason.Text: "{1}",

	reason.Launched:        "started {1}",
	reason.Metadata:        "metadata: {1}",
	reason.NoLeader:        "the cluster had no leader",
	reason.TooManyLaunches: "{1} earlier runs have not finished",
	reason.NamespaceFull:   "namespace {1} has reached its limit of stored data",
	reason.JobExists:       "job {1} already exists",
	reason.RunNotPlaced:    "{1} is still waiting for a node",
	reason.JobStillRuns:    "{1} is still running",

	reason.SecretsChanged: "secrets {1} changed",
	reason.SecretChanged:  "secret {1} changed to version {2}",

	reason.Tagged:   "version {1} tagged {2}",
	reason.Untagged: "tag {2} removed from version {1}",

	reason.CountKept:      "kept the count at {1}: {2}",
	reason.CountChanged:   "scaled from {1} to {2}: {3}",
	reason.ScaleScheduled: `scheduled at "{1}"`,
	reason.UsageMissing:   "usage data is missing for some instances",
	reason.WarmingUp:      "no instance has been running for {1} yet",

	reason.RequestsMissing: "waiting for request counts from the edge nodes",
	reason.NoneHealthy:     "no instance is healthy",

	reason.FailedOnRequest: "marked as failed",
	reason.RevertedOnce:    "not rolled back: this version is itself a rollback",
	reason.SameAsBefore:    "not rolled back: this was a restart, so the previous version is identical",
	reason.RevertLosesData: "not rolled back: that would lose data of {1}. For details, run 'cube task revert -dry-run {2}'",
	reason.MachineOff:      "an operator stated that the machine is off",
	reason.RevertForbidden: "not rolled back: the submitter is not allowed to run the stable version, or it would open a database's port",
	reason.RevertOpensPath: "not rolled back: {1} would lose its restrictions. To do it, run 'cube task revert {2}'",
	reason.OnlyRestricted:  "not rolled back: only restrictions of routes have changed, and a rollback keeps those",
	reason.RevertOffline:   "not rolled back: the stable version has no instances for {1}",
	reason.RevertRouteLost: "not rolled back: the stable version uses {1}, which is no longer available",
	reason.RevertNoImage:   "not rolled back: the image of the stable version was removed to make room",
	reason.NoStableVersion: "not rolled back: there is no stable version",
	reason.Superseded:      "replaced by version {1}",
	reason.JobStopped:      "the job was stopped",

	reason.RunFailed:      "job {1} of the same run failed",
	reason.AlsoReverted:   "rolled back from the same run: {1}",
	reason.DatabaseStays:  "the database {1} is not rolled back, because its newer image has worked on its data",
	reason.OnlyDatabase:   "not rolled back: the newer image of the database {1} has worked on its data. For details, run 'cube task revert -dry-run {2}'",
	reason.JobStays:       `job "{1}" is {2}`,
	reason.JobsStay:       "also not rolled back: {1}",
	reason.StaysOnRequest: "not rolled back: it was deployed in the same run, but you chose one job alone",
	reason.NamespacesStay: "the jobs of the run in other namespaces are not rolled back",
	reason.StaysToo:       "not rolled back either",
	reason.StaysCreated:   "not rolled back: the run created it",
	reason.StaysUnknown:   "not rolled back: the history doesn't reach back to its version of that time",
	reason.StaysStopped:   "not rolled back: it was pruned or stopped. To start it, run 'cube task revert {1} current'",
	reason.StaysChanged:   "not rolled back: it has changed again since the run. To take it back too, run 'cube task revert -alone {1} {2}'",
	reason.StaysElsewhere: "not rolled back: it is in another namespace. To take it back too, run 'cube task revert -alone {1} {2}'",
	reason.StaysBatch:     "not rolled back: it is a batch job, and would run again. To take it back too, run 'cube task revert -alone {1} {2}'",
	reason.StaysUnproven:  "not rolled back: its version before the run did not work. To take it back too, run 'cube task revert -alone {1} {2}'",

	reason.Evaluation:  "{1}",
	reason.FailedOn:    "previous instance failed on {1}",
	reason.PortTakenOn: "port was in use on {1}",
	reason.DeniedOn:    "{1} was denied the image",
	reason.CutOffOn:    "{1} lost contact with all servers",

	reason.MoveCancelled:    "the rebalance was cancelled",
	reason.MoveEnded:        "the instance exited before it could be moved",
	reason.MoveLate:         "the new instance did not become healthy on {1} within {2}",
	reason.MoveNoRoom:       "{1} no longer has enough capacity",
	reason.MoveFailedBefore: "an earlier move to {1} failed",
	reason.MoveClosed:       "{1} no longer accepts new instances",
	reason.MoveFailed:       "the new instance failed on {1}: {2}",
	reason.BeingReplaced:    "the instance is already being replaced",
	reason.JobUpdating:      "the job is being updated",
	reason.OldVersion:       "the job has a newer version",
	reason.DisconnectedNode: "the node is disconnected",
	reason.NotHealthy:       "the instance is not healthy",

	reason.DrainCancelled: "drain cancelled",
	reason.DrainDeadline:  "deadline reached, stopping the remaining instances",
	reason.VolumeAdded:    "volume {1} added",
	reason.VolumeChanged:  "volume {1} changed",
	reason.VolumeRemoved:  "volume {1} removed",
	reason.DriverHealthy:  "driver {1} is healthy",
}

// clusterPhrases contains the codes whose text depends on their arguments.
var clusterPhrases = map[reason.Kind]func(a arguments) string{
	reason.RouteFailing: routeFailingPhrase,
	reason.RolledBack: func(a arguments) string {
		return "rolled back to version " + a.text(1) + " because version " + a.text(2) + " failed" + a.because(3)
	},
	reason.Reverted: func(a arguments) string {
		if a.text(2) == api.VersionCurrent {
			return "version " + a.text(1) + " started again"
		}
		text := "rolled back to version " + a.text(1)
		if tag := a.text(2); tag != "" {
			text += " (" + tag + ")"
		}
		return text
	},
	reason.LaunchSkipped: func(a arguments) string { return "run at " + a.timestamp(1) + " skipped" + a.because(2) },
	reason.LaunchedFor:   func(a arguments) string { return "scheduled for " + a.timestamp(1) },
	reason.Dispatched: func(a arguments) string {
		text := "dispatched"
		if id := a.text(1); id != "" {
			text += fmt.Sprintf(" as %q", id)
		}
		return text
	},
	reason.RestartOf: func(a arguments) string {
		text := "restart of version " + a.text(1)
		if what := a.text(2); what != "" {
			text += " (" + what + ")"
		}
		return text
	},
	reason.NodeDown: func(a arguments) string { return "node " + a.text(1) + " is down" + a.because(2) },
	reason.DriverUnhealthy: func(a arguments) string {
		return "driver " + a.text(1) + " is unhealthy" +
			a.because(2)
	},
	reason.Deployment: deployment,
	reason.NodeDrained: func(a arguments) string {
		return "node " + a.text(1) + " drained" + a.byUserWithMessage(2, 3)
	},
	reason.DrainForced: func(a arguments) string {
		text := "node " + a.text(1) + " drained"
		if by := a.text(2); by != "" {
			text += " by " + by
		}
		text += ", deadline reached"
		if message := a.text(3); message != "" {
			text += ": " + message
		}
		return text
	},
	reason.Rebalanced: func(a arguments) string {
		return "rebalanced" + a.byUserWithMessage(3, 4) + ": moved from " + a.text(1) + " to " + a.text(2)
	},
	reason.DevicesChanged: func(a arguments) string {
		return "devices changed from " + a.text(2) + " to " + a.text(1)
	},
	reason.ResourcesChanged: func(a arguments) string {
		return fmt.Sprintf(
			"CPU %s, memory %s, disk %s",
			api.FormatCPU(int64(a.number(1))),
			api.FormatMiB(int64(a.number(2))),
			api.FormatMiB(int64(a.number(3))),
		)
	},
	reason.Scaled: func(a arguments) string {
		return a.text(1) + " from " + a.text(2) + " to " + a.text(3) + a.because(4)
	},
	reason.Utilization: utilization,
	reason.Requests:    requestsInFlight,
	reason.ScaleMin:    scaleLimit("minimum"),
	reason.ScaleMax:    scaleLimit("maximum"),
	reason.Unplaced:    unplaced,
}

// deploymentVerbs contains a verb for each kind of deployment change.
var deploymentVerbs = map[model.DeploymentChange]string{
	model.DeploymentStarted:   "started",
	model.DeploymentContinued: "continued",
	model.DeploymentPromoted:  "promoted",
	model.DeploymentPausedNow: "paused",
	model.DeploymentResumed:   "resumed",
	model.DeploymentSucceeded: "succeeded",
	model.DeploymentFailedNow: "failed",
	model.DeploymentReplaced:  "cancelled",
}

func deployment(a arguments) string {
	change := model.DeploymentChange(a.text(2))
	verb, ok := deploymentVerbs[change]
	if !ok {
		verb = string(change)
	}
	return "deployment of version " + a.text(1) + " " + verb
}

// timestamp formats the RFC 3339 time in argument n for display.
func (a arguments) timestamp(n int) string {
	t, err := time.Parse(time.RFC3339, a.text(n))
	if err != nil {
		return a.text(n)
	}
	return strings.TrimSuffix(t.UTC().Format("2006-01-02 15:04:05"), ":00") + " UTC"
}

func unplaced(a arguments) string {
	f := api.Filter{Kind: api.FilterKind(a.text(1)), Name: a.text(2)}
	need, least, most := int64(a.number(5)), int64(a.number(6)), int64(a.number(7))
	return failure(f, wanted(f.Kind, a.text(3), need), seen(f.Kind, a.text(4), least, most))
}
