package wording

import (
	"fmt"
	"strings"
	"time"

	"cube/api"
)

// schedulerTexts contains the text for each code in api/reason_scheduler.go.
var schedulerTexts = map[api.ReasonCode]string{
	api.ReasonNodeStatus:      "{1}",
	api.ReasonNotSet:          "not set",
	api.ReasonBadConstraint:   "invalid constraint: {1}",
	api.ReasonDriverMissing:   "not detected",
	api.ReasonDriverOff:       `not enabled: add {1} = ["{2}"] to the client block of the node's configuration`,
	api.ReasonRuntimeDenied:   "runtime {1} is not allowed: add it to docker_runtimes in the node's configuration",
	api.ReasonRuntimeMissing:  "Docker has no runtime {1}: install it, and add it to Docker's daemon.json",
	api.ReasonJavaMissing:     "has Java {2}, not {1}: install a package such as openjdk-{1}-jre-headless",
	api.ReasonKVMMissing:      "no KVM: enable virtualization, or set emulate = true in the task's config block",
	api.ReasonMoreValues:      "...",
	api.ReasonNoNodes:         "the cluster has no nodes",
	api.ReasonPortHeld:        "used by another instance",
	api.ReasonPortReserved:    "reserved for a higher-priority job",
	api.ReasonPortForeign:     "used by a program outside Cube, retrying within {1}",
	api.ReasonPortRetry:       "{1}, retrying within {2}",
	api.ReasonPortHolder:      "held by container {1} of job {2}",
	api.ReasonPortEdge:        "held by the node's edge (use a route or expose block instead of a static port)",
	api.ReasonVolumeMissing:   "volume {1} is missing",
	api.ReasonNamespaceDenied: "not allowed for namespace {1}",
	api.ReasonVolumeDenied:    "namespace {2} may not use volume {1}",
	api.ReasonVolumeOnHost:    "the user who submitted this version is not allowed to use host volume {1}",
	api.ReasonVolumeReadOnly:  "volume {1} is read-only",
	api.ReasonVolumeOneWriter: "volume {1} allows only one writer",
	api.ReasonVolumeAccess:    "{1}",
	api.ReasonVolumeReplaced:  "volume {1} is an old copy that was replaced",
	api.ReasonVolumeEmptied:   "volume {1} had data, and is now empty",
	api.ReasonVolumeRestoring: "volume {1} is being restored",
	api.ReasonVolumeMoving:    "volume {1} is being moved",
	api.ReasonVolumeElsewhere: "the data for volume {1} is on {2}",
	api.ReasonVolumeNotShared: "the shared volume {1} is missing",
	api.ReasonVolumeRecreated: "volume {1} was recreated with different data",
	api.ReasonVolumeOfOther:   "volume {1} holds another instance's data",
	api.ReasonCreateVolume:    "to create the volume, run 'cube volume create -node {2} {1}'",
	api.ReasonBound: "{1} must run on {3}, where its data is stored. To move the data, run 'cube volume move -from " +
		"{3} -to <node> {2}'",
	api.ReasonBoundToLost: "{1} is waiting for its data, which is in volume {2} on {3}. If the data is permanently " +
		"lost, run 'cube volume release -node {3} {2}'",
	api.ReasonBoundToCopy: "{1} is waiting for its data, which was in volume {2} on {3}. Node {4} has a copy that no " +
		"instance uses. To start with that, run 'cube volume recover {2} {5}'",
	api.ReasonSeveralCopies: "volume {1} has several copies with data, and Cube doesn't guess. Delete those that " +
		"you don't want: see 'cube volume status {1}'",
	api.ReasonReleasedData: "volume {1} on {2} has data. To use it on another node, run 'cube volume move -from {2} " +
		"-to <node> {1}'. To start without it, delete the volume",
	api.ReasonReleasedLost: "volume {1} has data on {2}, which is down. If that data is permanently lost, restore " +
		"a backup. To start without it, run 'cube node remove {3}'",
	api.ReasonMayStillWrite: "an instance on {2} may still write to volume {1}",
	api.ReasonAwaitsWriter: "{1} must be the only writer of volume {2}. Once {3} is switched off, run 'cube volume " +
		`release -node {4} {2}'. If two writers do no harm, set access = "multi-writer"`,
	api.ReasonBoundMoving:     "{1} will start once volume {2} has been moved",
	api.ReasonVolumeMovesTo:   "volume {1} is moving to {2}",
	api.ReasonVolumeCancelled: "cancelled by {1}",
	api.ReasonVolumeRestored:  "a snapshot was restored",
	api.ReasonVolumeNodeLost:  "node {1} is down",

	api.ReasonVolumeEmpty: "volume {1} is empty, but the one on {2} has data",
	api.ReasonVolumeOfJob: "volume {1} is bound to job {2}",
	api.ReasonUnboundData: "volume {1} on {2} has data. To use it on another node, run 'cube volume move -from {2} " +
		"-to <node> {1}'. To start without it, add a constraint that excludes {2}",
	api.ReasonStoppedJobData: "volume {1} on {2} has data from job {3}. To use it, run 'cube volume release -node " +
		"{2} {1}'. To start without it, create a volume with another name and use that",
	api.ReasonVolumePerInstance: "each instance needs its own volume {1}, and a node holds only one. Add nodes or " +
		`lower the count. To share files such as uploads, but never a database, set access = "multi-writer"`,
	api.ReasonTooFewVolumes: "each instance needs its own node with volume {1}. Add the volume to more nodes, or " +
		`lower the count. To share files such as uploads, but never a database, set access = "multi-writer"`,
	api.ReasonVolumeOnOldNode: "the data for volume {1} is on the old {2} ({3}, {4})",
	api.ReasonBoundToOldNode: "{1} is waiting for its data, which is in volume {2} on the old {3} ({4}, {5}). If the " +
		"data is permanently lost, run 'cube volume release -node {4} {2}'",

	api.ReasonNoDevices:    "none",
	api.ReasonWholeDevices: "{1}",

	api.ReasonTaskRemoved:        "task removed from the job",
	api.ReasonReplacementHealthy: "its replacement is healthy",
	api.ReasonOvertaken:          "superseded by version {1} before it could replace the previous instance",
	api.ReasonCompletedBefore:    "another instance with the same name has completed",
	api.ReasonNodeUnwanted:       "its node no longer matches the constraints or datacenters",
	api.ReasonMakesRoom:          "the old {1} must leave draining node {2} first",
	api.ReasonLostAfter:          "node {1} was disconnected for {2} (lost_after)",
	api.ReasonNodeDisconnected:   "node {1} is disconnected",
	api.ReasonBothDisconnected:   "both instances are disconnected; keeping the other one",
	api.ReasonNeverTookOver:      "disconnected before it could replace the previous instance",
	api.ReasonReplacementMoves:   "disconnected; its replacement must move to another node",

	api.ReasonAbout:           "{1}: {2}",
	api.ReasonNotPlacedOn:     "{1}: not placed on {2} of {3} nodes",
	api.ReasonNoMatchingNode:  "no suitable nodes yet; instances will be placed as nodes become available",
	api.ReasonPlacedAgainOn:   "{1} placed on {2} again, where it previously failed: no other node can run it",
	api.ReasonReschedulingOff: "restart limit reached, rescheduling is disabled",
	api.ReasonRescheduleLimit: "restart limit and reschedule limit reached",
	api.ReasonPreempted:       "preempted by job {1} (priority {2}, this job has {3})",
	api.ReasonNoRoomForNew:    "{1} keeps running: its replacement would not fit",
	api.ReasonNoRoomForBoth: "the old and new instances must fit at the same time: add a node, or remove {1} " +
		"from the update block",

	api.ReasonOrderJobType:     "{1} jobs never run an old and a new instance side by side",
	api.ReasonOrderSet:         "the {1} block sets order to stop-first",
	api.ReasonOrderVolume:      "the task writes to volume {1}",
	api.ReasonOrderStaticPort:  "the task uses static port {1}",
	api.ReasonOrderHostNetwork: "the task uses {1} and has no port block, so it might listen on a fixed port",
	api.ReasonOrderStickyDisk:  "the task has a sticky disk",
	api.ReasonOrderDevices:     "the task uses devices",
	api.ReasonOrderNoReplace:   "the disconnect block sets replace to false",
	api.ReasonOrderNoRoom:      "no node has room for an extra instance",
	api.ReasonOrderRoomNeeded:  "task {1} needs the resources",

	api.ReasonDependencyFailed: "its dependency {1} will not be {2} because {3}",
	api.ReasonTaskNotStarted:   "its own dependencies cannot be met",

	api.ReasonUpdating:       "updating to version {1}: {2}",
	api.ReasonUpdatePaused:   "update to version {1} is paused",
	api.ReasonUpdateFailed:   "update to version {1} failed: resume the deployment or submit another version",
	api.ReasonAwaitPromotion: "version {1} is waiting for promotion: all canaries are healthy",
	api.ReasonCanariesWait:   "canaries of version {1} will start after the old instances have left draining nodes",
	api.ReasonRebalancing:    "rebalancing: {1}",
	api.ReasonDraining:       "draining {1}: {2}",
	api.ReasonDrainWaits:     "draining: {1}",
	api.ReasonDrainUpdate:    "draining {1}: {2} will move when the update continues, or stop at the drain deadline",
	api.ReasonCannotLeave:    "{1} cannot leave draining node {2}: {3}",
	api.ReasonNoOtherNode:    "no other node can run it",
	api.ReasonNewFailed:      "its replacement failed",
	api.ReasonReconnected:    "{1} reconnected on {2}: waiting for it or its replacement to become healthy",
	api.ReasonContinued:      "the next plan will contain the remaining changes",
	api.ReasonPlansRejected:  "the last {1} plans were rejected; backing off for {2} if this plan is also rejected",
	api.ReasonSchedulerPanic: "scheduler panic: {1} (in {2})",

	api.ReasonAwaitStop:      "waiting for {1} to stop",
	api.ReasonAwaitPlacement: "waiting for {1} to be placed",
	api.ReasonAwaitReconnect: "waiting for {1} to reconnect",
	api.ReasonAwaitRoom:      "waiting for capacity for {1}",
	api.ReasonAwaitFailed:    "waiting for {1}, which failed",
	api.ReasonNewInstance:    "the new {1}",
	api.ReasonOldInstance:    "the old {1}",

	api.ReasonHealthyCount:    "{1} of {2} instances healthy",
	api.ReasonCanariesHealthy: "all canaries are healthy",
	api.ReasonCanaryReplaced:  "replacing a canary",
	api.ReasonPaused:          "paused",
	api.ReasonPausedTooLong:   "paused for {1}",
	api.ReasonNotPromoted:     "canaries not promoted within {1}",
	api.ReasonNotHealthyAfter: "{1} is not healthy after {2}",
	api.ReasonInstanceFailed:  "{1} failed",
	api.ReasonNoArtifact:      "{1} cannot get an artifact",
	api.ReasonNoFiles:         "{1} cannot get its image or an artifact",
	api.ReasonNoImage:         "{1} cannot pull its image",
	api.ReasonNoProgress:      "no progress for {3}: {1} of {2} instances healthy",

	api.ReasonTypeNotMoved:    "{1} jobs are not moved",
	api.ReasonRoundRobin:      "rebalancing has no effect with round-robin scheduling",
	api.ReasonBeingDeployed:   "the job is being deployed",
	api.ReasonJobUnsettled:    "some of the job's instances are unhealthy or outdated",
	api.ReasonJobWrongCount:   "the job is not at its desired count",
	api.ReasonStickyDisk:      "the sticky disk can only be moved after the instance has stopped",
	api.ReasonStopFirst:       "migrate order is stop-first, so the old and new instances cannot overlap",
	api.ReasonUsesVolumes:     "uses volumes on its node",
	api.ReasonUsesDevices:     "uses devices on its node",
	api.ReasonNodeUnavailable: "its node is not ready or not eligible",

	api.ReasonQuotaInstances: "{1} of {2} instances in use",
	api.ReasonRaiseQuota:     "stop other instances, or raise the quota with 'cube namespace set {1}'",
	api.ReasonNoQuotaForBoth: "{1} needs quota for both the old and the new instance",
	api.ReasonOverQuota:      "namespace {1} is over its quota",
	api.ReasonOrderNoQuota:   "the quota does not allow an extra instance",

	api.ReasonDispatchOnly: "Runs only when dispatched: cube task dispatch {1}",
	api.ReasonNeverRuns:    "Never runs: the schedule does not match any future date",
	api.ReasonFirstRun:     "First run: {1}",

	api.ReasonAgentFailed:    "connection lost, and other agents cannot reach the node",
	api.ReasonNodeRemoved:    "removed from the cluster",
	api.ReasonConnectionLost: "connection lost for {1}",
	api.ReasonNoConnection:   "not connected to any server for {1}",
}

var schedulerPhrases = map[api.ReasonCode]func(a arguments) string{
	api.ReasonBoundToBackup: boundToBackup,
	api.ReasonQuotaCPU: func(a arguments) string {
		cores := func(i int) string { return api.FormatCPU(int64(a.number(i))) }
		return cores(1) + " of " + cores(2) + " cores in use, " + cores(3) + " requested"
	},
	api.ReasonQuotaMemory: func(a arguments) string {
		size := func(i int) string { return api.FormatMiB(int64(a.number(i))) }
		return size(1) + " of " + size(2) + " memory in use, " + size(3) + " requested"
	},
	api.ReasonRetry: func(a arguments) string {
		return Retry(&api.Retry{Instance: a.text(1), At: a.time(2), Attempt: a.number(3), Attempts: a.number(4),
			More: a.number(5)}, time.Time{})
	},
	api.ReasonNodeIneligible: func(a arguments) string { return "ineligible" + a.who(1, 2) },
	api.ReasonNodeDraining:   func(a arguments) string { return "draining" + a.who(1, 2) },
	api.ReasonNodeWasDrained: func(a arguments) string { return "drained" + a.who(1, 2) },
	api.ReasonVolumeInUse: func(a arguments) string {
		return "volume " + a.text(1) + " is in use by " +
			a.volumeUsers(2)
	},
	api.ReasonVolumeHeld: func(a arguments) string { return a.volumeUsers(1) },
	api.ReasonDevices: func(a arguments) string {
		text := strings.TrimSpace(a.text(1) + " " + a.text(2))
		if conditions := a.text(3); conditions != "" {
			text += " with " + conditions
		}
		return text
	},
	api.ReasonDevicesFree: func(a arguments) string {
		return strings.TrimSpace(fmt.Sprintf("%s free of %s %s", a.text(1), a.text(2), a.text(3)))
	},
	api.ReasonDeviceShare: func(a arguments) string { return api.FormatShare(a.number(1)) + " of one" },
	api.ReasonDeviceShareLeft: func(a arguments) string {
		return strings.TrimSpace(
			fmt.Sprintf("largest free share is %s across %s %s", api.FormatShare(a.number(1)), a.text(2), a.text(3)),
		)
	},

	api.ReasonStoppedWithJob:       func(a arguments) string { return "job stopped" + a.who(1, 0) },
	api.ReasonCountReduced:         func(a arguments) string { return "count reduced" + a.who(1, 0) },
	api.ReasonReplacementRequested: func(a arguments) string { return "replacement requested" + a.who(1, 0) },
	api.ReasonRestartRequested:     func(a arguments) string { return "restart requested" + a.who(1, 0) },
	api.ReasonReplaced: func(a arguments) string {
		text, by, origin := "replaced by version "+a.text(1), a.who(2, 0), a.text(3)
		switch {
		case origin != "":
			text += ", " + origin + by
		case by != "":
			text += ", submitted" + by
		}
		return text
	},
	api.ReasonNotHealthyOn: func(a arguments) string { return a.notHealthyOn(1) + ", the old instance keeps running" },
	api.ReasonNewNotHealthy: func(a arguments) string {
		return "its replacement was " + a.notHealthyOn(1) + ", will retry after moving the other instances"
	},
	api.ReasonOriginalKept:    func(a arguments) string { return a.reconnect("the original instance") },
	api.ReasonReplacementKept: func(a arguments) string { return a.reconnect("the replacement") },

	api.ReasonNotPlaced: func(a arguments) string {
		return a.text(1) + ": " + a.text(2) + " of " + a.count(3, "instance") + " not placed"
	},
	api.ReasonNotPlacedAgain: func(a arguments) string {
		who := a.text(1)
		if a.number(2) > 0 {
			who += " and " + a.count(2, "other instance")
		}
		return who + " failed and will not be rescheduled" + a.because(3)
	},
	api.ReasonPreempting: func(a arguments) string {
		text := "preempting " + a.names(2)
		if a.number(1) > 0 {
			text += " to make room for " + a.count(1, "instance")
		}
		return text
	},
	api.ReasonRoomSoon: func(a arguments) string {
		return "waiting for instances to stop and free up capacity for " + a.count(1, "instance")
	},
	api.ReasonDependency: func(a arguments) string {
		text := "waiting for " + a.dependency()
		if due := a.time(5); !due.IsZero() {
			text += ", timeout at " + clock(due, due)
		}
		return text
	},
	api.ReasonDependencyTimeout: func(a arguments) string {
		return "timed out after " + a.text(5) + " waiting for " + a.dependency()
	},
	api.ReasonKeptDisconnected: func(a arguments) string {
		return a.names(4) + " on " + Disconnected(a.text(1),
			&api.DisconnectedInstance{Since: a.time(2), LostAt: a.time(3)})
	},
	api.ReasonAwaitStart: func(a arguments) string {
		return "waiting for " + a.text(1) + " to start" + a.prefixed(" on ", 2)
	},
	api.ReasonAwaitHealth: func(a arguments) string {
		return "waiting for " + a.text(1) + " to be healthy" + a.prefixed(" on ", 2)
	},
	api.ReasonGain: func(a arguments) string {
		var parts []string
		for i := 1; i < len(a); i += 2 {
			parts = append(parts, fmt.Sprintf("%s %+d", a.text(i), a.number(i+1)))
		}
		return strings.Join(parts, ", ")
	},
}

// prefixed returns argument n with a prefix, or "" if the argument is empty.
func (a arguments) prefixed(words string, n int) string {
	if text := a.text(n); text != "" {
		return words + text
	}
	return ""
}

// notHealthyOn formats the node name and the missed deadline for an instance that failed to become healthy.
func (a arguments) notHealthyOn(node int) string {
	return "not healthy" + a.prefixed(" on ", node) + " within " + a.text(node+1)
}

// reconnect explains which of two instances is kept after a node has reconnected, and why.
func (a arguments) reconnect(kept string) string {
	why := "this instance is not healthy"
	if reconcile := a.text(2); reconcile != "" {
		why = "reconcile is " + reconcile
	}
	return "node " + a.text(1) + " reconnected and " + kept + " is kept: " + why
}

// dependency describes what a task is waiting for, such as "db to be healthy (1 of 2)".
func (a arguments) dependency() string {
	return fmt.Sprintf("%s to be %s (%s of %s)", a.text(1), a.text(2), a.text(3), a.text(4))
}

// names formats a list of instances, such as "web[0], web[1] and 3 more". The argument at the given index holds the
// total number of instances. The arguments that follow it are the first few names.
func (a arguments) names(total int) string {
	names := a[min(total, len(a)):]
	text := strings.Join(names, ", ")
	if more := a.number(total) - len(names); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// Disconnected describes when a node disconnected and when its instances will be marked lost, such as "n3 disconnected
// since 12:04:05 UTC, lost at 12:14:05 UTC".
func Disconnected(node string, a *api.DisconnectedInstance) string {
	return node + " disconnected since " + clock(a.Since, a.Since) + ", lost at " + clock(a.LostAt, a.Since)
}

// clock formats t as a time of day. It includes the date if t is not on the same day as the reference time.
func clock(t, reference time.Time) string {
	layout := time.TimeOnly
	if t.UTC().Format(time.DateOnly) != reference.UTC().Format(time.DateOnly) {
		layout = time.DateTime
	}
	return t.UTC().Format(layout) + " UTC"
}

// time parses argument n as an RFC 3339 time. It returns the zero time if the argument is missing.
func (a arguments) time(n int) time.Time {
	t, _ := time.Parse(time.RFC3339, a.text(n))
	return t
}

// because returns argument n prefixed with ": ", or "" if the argument is empty.
func (a arguments) because(n int) string { return a.prefixed(": ", n) }

// who describes who made a change and why, such as " by alice: new disks".
func (a arguments) who(by, message int) string {
	text := ""
	if who := a.text(by); who != "" {
		text = " by " + who
	}
	if why := a.text(message); why != "" {
		text += ": " + why
	}
	return text
}

// volumeUsers describes how many instances are using a volume, such as "1 writer and 2 readers".
func (a arguments) volumeUsers(writers int) string {
	var who []string
	if a.number(writers) > 0 {
		who = append(who, a.count(writers, "writer"))
	}
	if a.number(writers+1) > 0 {
		who = append(who, a.count(writers+1, "reader"))
	}
	return strings.Join(who, " and ")
}
