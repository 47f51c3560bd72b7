package wording

import (
	"fmt"
	"strings"
	"time"

	"cube/api"
)

// clusterTexts contains the text for each code in api/reason_cluster.go.
var clusterTexts = map[api.ReasonCode]string{
	api.ReasonRouteRecovered: "{1} has stopped failing",
	api.ReasonAwaitRequests:  "checking how the new version answers requests",
	api.ReasonStillFailing:   "not marked as stable, because {1} fails more requests than version {2} did",
	api.ReasonMoreErrors:     "the new version of {1} failed {2} of {3} requests, while the old one failed {4}%",

	api.ReasonText: "{1}",

	api.ReasonLaunched:        "started {1}",
	api.ReasonMetadata:        "metadata: {1}",
	api.ReasonNoLeader:        "the cluster had no leader",
	api.ReasonTooManyLaunches: "{1} earlier runs have not finished",
	api.ReasonNamespaceFull:   "namespace {1} has reached its limit of stored data",
	api.ReasonJobExists:       "job {1} already exists",
	api.ReasonRunNotPlaced:    "{1} is still waiting for a node",
	api.ReasonJobStillRuns:    "{1} is still running",

	api.ReasonSecretChanged: "secret {1} changed to version {2}",

	api.ReasonTagged:   "version {1} tagged {2}",
	api.ReasonUntagged: "tag {2} removed from version {1}",

	api.ReasonCountKept:      "kept the count at {1}: {2}",
	api.ReasonCountChanged:   "scaled from {1} to {2}: {3}",
	api.ReasonScaleScheduled: `scheduled at "{1}"`,
	api.ReasonUsageMissing:   "usage data is missing for some instances",
	api.ReasonWarmingUp:      "no instance has been running for {1} yet",

	api.ReasonRequestsMissing: "waiting for request counts from the edge nodes",
	api.ReasonNoneHealthy:     "no instance is healthy",

	api.ReasonFailedOnRequest: "marked as failed",
	api.ReasonRevertedOnce:    "not rolled back: this version is itself a rollback",
	api.ReasonSameAsBefore:    "not rolled back: this was a restart, so the previous version is identical",
	api.ReasonRevertLosesData: "not rolled back: that would lose data of {1}. For details, run 'cube task revert {2}'",
	api.ReasonMachineOff:      "an operator stated that the machine is off",
	api.ReasonRevertForbidden: "not rolled back: the submitter is not allowed to run the stable version",
	api.ReasonRevertOpensPath: "not rolled back: {1} would lose its restrictions. To do it, run 'cube task revert {2}'",
	api.ReasonOnlyRestricted:  "not rolled back: only restrictions of routes have changed, and a rollback keeps those",
	api.ReasonRevertRouteLost: "not rolled back: the stable version uses {1}, which is no longer available",
	api.ReasonRevertNoImage:   "not rolled back: the image of the stable version was removed to make room",
	api.ReasonNoStableVersion: "not rolled back: there is no stable version",
	api.ReasonSuperseded:      "replaced by version {1}",
	api.ReasonJobStopped:      "the job was stopped",

	api.ReasonEvaluation:  "{1}",
	api.ReasonFailedOn:    "previous instance failed on {1}",
	api.ReasonPortTakenOn: "port was in use on {1}",
	api.ReasonCutOffOn:    "{1} lost contact with all servers",

	api.ReasonMoveCancelled:    "the rebalance was cancelled",
	api.ReasonMoveEnded:        "the instance exited before it could be moved",
	api.ReasonMoveLate:         "the new instance did not become healthy on {1} within {2}",
	api.ReasonMoveNoRoom:       "{1} no longer has enough capacity",
	api.ReasonMoveFailedBefore: "an earlier move to {1} failed",
	api.ReasonMoveClosed:       "{1} no longer accepts new instances",
	api.ReasonMoveFailed:       "the new instance failed on {1}: {2}",
	api.ReasonBeingReplaced:    "the instance is already being replaced",
	api.ReasonJobUpdating:      "the job is being updated",
	api.ReasonOldVersion:       "the job has a newer version",
	api.ReasonDisconnectedNode: "the node is disconnected",
	api.ReasonNotHealthy:       "the instance is not healthy",

	api.ReasonDrainCancelled: "drain cancelled",
	api.ReasonDrainDeadline:  "deadline reached, stopping the remaining instances",
	api.ReasonVolumeAdded:    "volume {1} added",
	api.ReasonVolumeChanged:  "volume {1} changed",
	api.ReasonVolumeRemoved:  "volume {1} removed",
	api.ReasonDriverHealthy:  "driver {1} is healthy",
}

// clusterPhrases contains the codes whose text depends on their arguments.
var clusterPhrases = map[api.ReasonCode]func(a arguments) string{
	api.ReasonRouteFailing: routeFailingPhrase,
	api.ReasonRolledBack: func(a arguments) string {
		return "rolled back to version " + a.text(1) + " because version " + a.text(2) + " failed" + a.because(3)
	},
	api.ReasonReverted: func(a arguments) string {
		text := "rolled back to version " + a.text(1)
		if tag := a.text(2); tag != "" {
			text += " (" + tag + ")"
		}
		return text
	},
	api.ReasonLaunchSkipped: func(a arguments) string { return "run at " + a.timestamp(1) + " skipped" + a.because(2) },
	api.ReasonLaunchedFor:   func(a arguments) string { return "scheduled for " + a.timestamp(1) },
	api.ReasonDispatched: func(a arguments) string {
		text := "dispatched"
		if id := a.text(1); id != "" {
			text += fmt.Sprintf(" as %q", id)
		}
		return text
	},
	api.ReasonRestartOf: func(a arguments) string {
		text := "restart of version " + a.text(1)
		if what := a.text(2); what != "" {
			text += " (" + what + ")"
		}
		return text
	},
	api.ReasonNodeDown: func(a arguments) string { return "node " + a.text(1) + " is down" + a.because(2) },
	api.ReasonDriverUnhealthy: func(a arguments) string {
		return "driver " + a.text(1) + " is unhealthy" +
			a.because(2)
	},
	api.ReasonDeployment:  deployment,
	api.ReasonNodeDrained: func(a arguments) string { return "node " + a.text(1) + " drained" + a.who(2, 3) },
	api.ReasonDrainForced: func(a arguments) string {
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
	api.ReasonRebalanced: func(a arguments) string {
		return "rebalanced" + a.who(3, 4) + ": moved from " + a.text(1) + " to " + a.text(2)
	},
	api.ReasonDevicesChanged: func(a arguments) string {
		return "devices changed from " + a.text(2) + " to " + a.text(1)
	},
	api.ReasonResourcesChanged: func(a arguments) string {
		return fmt.Sprintf(
			"CPU %s, memory %s, disk %s",
			api.FormatCPU(int64(a.number(1))),
			api.FormatMiB(int64(a.number(2))),
			api.FormatMiB(int64(a.number(3))),
		)
	},
	api.ReasonScaled: func(a arguments) string {
		return a.text(1) + " from " + a.text(2) + " to " + a.text(3) + a.because(4)
	},
	api.ReasonUtilization: utilization,
	api.ReasonRequests:    requestsInFlight,
	api.ReasonScaleMin:    scaleLimit("minimum"),
	api.ReasonScaleMax:    scaleLimit("maximum"),
	api.ReasonUnplaced:    unplaced,
}

// deploymentVerbs contains a verb for each kind of deployment change.
var deploymentVerbs = map[api.DeploymentChange]string{
	api.DeploymentStarted:   "started",
	api.DeploymentContinued: "continued",
	api.DeploymentPromoted:  "promoted",
	api.DeploymentPausedNow: "paused",
	api.DeploymentResumed:   "resumed",
	api.DeploymentSucceeded: "succeeded",
	api.DeploymentFailedNow: "failed",
	api.DeploymentReplaced:  "cancelled",
}

func deployment(a arguments) string {
	change := api.DeploymentChange(a.text(2))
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
