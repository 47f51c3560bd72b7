package wording

import (
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/reason"
)

// schedulerTexts contains the text for each code in api/reason/scheduler.go.
var schedulerTexts = map[reason.Kind]string{
	reason.RunGaveUp:       "the run has failed after waiting for {1}",
	reason.RunNodeRemoved:  "the run has failed, because its chosen node was removed",
	reason.NodeStatus:      "{1}",
	reason.NotSet:          "not set",
	reason.BadConstraint:   "invalid constraint: {1}",
	reason.DriverMissing:   "not detected",
	reason.DriverOff:       `not enabled: add {1} = ["{2}"] to the client block of the node's configuration`,
	reason.HostAccessOff:   "host access is not allowed: add {1} to host_access in the node's configuration",
	reason.RuntimeDenied:   "runtime {1} is not allowed: add it to docker_runtimes in the node's configuration",
	reason.RuntimeMissing:  "Docker has no runtime {1}: install it, and add it to Docker's daemon.json",
	reason.JavaMissing:     "has Java {2}, not {1}: install a package such as openjdk-{1}-jre-headless",
	reason.KVMMissing:      "no KVM: enable virtualization, or set emulate = true in the task's config block",
	reason.MoreValues:      "...",
	reason.NoNodes:         "the cluster has no nodes",
	reason.PortHeld:        "used by another instance",
	reason.PortReserved:    "reserved for a higher-priority job",
	reason.PortForeign:     "used by a program outside Cube, retrying within {1}",
	reason.PortRetry:       "{1}, retrying within {2}",
	reason.PortHolder:      "held by container {1} of job {2}",
	reason.PortEdge:        "held by the node's edge (use a route or expose block instead of a static port)",
	reason.PortAgent:       "used by Cube itself, so choose another port",
	reason.VolumeMissing:   "volume {1} is missing",
	reason.NamespaceDenied: "not allowed for namespace {1}",
	reason.VolumeDenied:    "namespace {2} may not use volume {1}",
	reason.VolumeOnHost:    "the user who submitted this version is not allowed to use host volume {1}",
	reason.VolumeReadOnly:  "volume {1} is read-only",
	reason.VolumeAccess:    "{1}",
	reason.VolumeReplaced:  "volume {1} is not the current copy",
	reason.VolumeEmptied:   "volume {1} had data, and is now empty or another directory",
	reason.VolumeReseeding: "volume {1} is getting the files of a new version",
	reason.VolumeOutdated:  "volume {1} has older data than its backup",
	reason.VolumeRestoring: "volume {1} is being restored",
	reason.VolumeMoving:    "volume {1} is being moved",
	reason.VolumeElsewhere: "the data for volume {1} is on {2}",
	reason.VolumeRecreated: "volume {1} was recreated with different data",
	reason.VolumeOfOther:   "volume {1} holds another instance's data",
	reason.CreateVolume:    "to create the volume, run 'cube volume create -node {2} {1}'",
	reason.CreateInstead:   "no node has the directory of volume {1}. To start empty instead, run 'cube volume create -node {3} {2}', and then run the job again",
	reason.BoundApart:      "{1} needs its volumes on one node: run 'cube volume move -from {3} -to {4} {2}'",
	reason.Bound:           "{1} must run on {3}, where its data is stored. To move the data, run 'cube volume move -from {3} -to <node> {2}'",
	reason.BoundToLost:     "{1} is waiting for its data, which is in volume {2} on {3}. If the data is permanently lost, run 'cube volume release -node {3} {2}'",
	reason.BoundToCopy:     "{1} is waiting for its data, which was in volume {2} on {3}. Node {4} has a copy that no instance uses. To start with it, run 'cube volume recover {2} {5}'",
	reason.SeveralCopies:   "volume {1} has several copies, and Cube doesn't guess",
	reason.ChooseCopy:      "to use the copy of volume {1} on {2}, run 'cube volume recover {1} {3}'. To give it up, run 'cube volume delete -node {2} {1}', or remove that node",
	reason.ClusterHeld:     "the cluster is on hold after a restore: run 'cube operator resume'",
	reason.NotReported:     "no report since the restore",
	reason.AwaitOrphan:     "waiting for an instance from before the restore to stop on {1}",
	reason.LostOrphan:      "an instance from before the restore may still write on {1}. If the machine is gone for good, run 'cube node recover {2}'",
	reason.BoundOutdated:   "{1} will start once you have decided which data volume {2} keeps: see 'cube status'",
	reason.BoundMoving:     "{1} will start once volume {2} has been moved",
	reason.VolumeMovesTo:   "volume {1} is moving to {2}",
	reason.VolumeStays:     "it must stay with volume {1}: {2}",
	reason.VolumeCancelled: "cancelled by {1}",
	reason.VolumeRestored:  "a snapshot was restored",
	reason.VolumeSwitches:  "volume {1} switches to its standby on {2}",
	reason.VolumeNodeBack:  "node {1} is back, so its data is not lost",
	reason.VolumeNodeLost:  "node {1} is down",

	reason.VolumeEmpty:    "volume {1} is empty, but the one on {2} has data",
	reason.VolumeOfJob:    "volume {1} is bound to job {2}",
	reason.UnboundData:    "volume {1} on {2} has data. To use it on another node, run 'cube volume move -from {2} -to <node> {1}'. To start without it, add a constraint that excludes {2}",
	reason.StoppedJobData: "volume {1} on {2} has data from job {3}. To use it, run 'cube volume handover -node {2} {1} {4}'. To start without it, choose another source",
	reason.LeftCopy:       "volume {1} on {2} has data from job {3}. To start without it, choose another source",
	reason.LeftData:       "volume {1} on {2} has data from job {3}. To use it, run 'cube volume release -node {2} {1}'. To start without it, choose another source",
	reason.VolumeLimit:    "the node has reached its limit of {1} volumes",
	reason.TooFewVolumes:  `each instance needs its own node with volume {1}. Add the volume to more nodes, or lower the count. To share files such as uploads, but never a database, set access = "multi-writer"`,

	reason.SharedMissing:   "shared directory {1} is not configured",
	reason.SharedDenied:    "the job may not use shared directory {1}",
	reason.SharedUnmounted: "shared directory {1} is unmounted or unusable",
	reason.SharedReadOnly:  "shared directory {1} is read-only",
	reason.OrderShared:     "the task writes to shared directory {1}",
	reason.WriteLocked:     "an instance on {2} may still write to shared directory {1}",
	reason.OtherWriter:     `job {2} has to stop writing to {1} first. If two writers do no harm, set access = "multi-writer"`,
	reason.LostWriter:      `only one instance may write to {1}. It may still run on {2}. If the machine is gone for good, run 'cube node recover {3}'. If two writers do no harm, set access = "multi-writer"`,

	reason.VolumeOnOldNode: "the data for volume {1} is on the old {2} ({3}, {4})",

	reason.BoundToCopyOrBackup: "{1} is waiting for its data, which was in volume {2} on {3}. Node {4} has a copy that no instance uses, but a backup may be newer: see 'cube volume backup list {2}'. To start with the copy, run 'cube volume recover {2} {5}'",

	reason.NoDevices:    "none",
	reason.WholeDevices: "{1}",

	reason.TaskRemoved:        "task removed from the job",
	reason.ReplacementHealthy: "its replacement is healthy",
	reason.Overtaken:          "superseded by version {1} before it could replace the previous instance",
	reason.CompletedBefore:    "another instance with the same name has completed",
	reason.NodeUnwanted:       "its node no longer matches the constraints or datacenters",
	reason.MakesRoom:          "the old {1} must leave draining node {2} first",
	reason.LostAfter:          "node {1} was disconnected for {2} (lost_after)",
	reason.NodeDisconnected:   "node {1} is disconnected",
	reason.BothDisconnected:   "both instances are disconnected; keeping the other one",
	reason.NeverTookOver:      "disconnected before it could replace the previous instance",
	reason.ReplacementMoves:   "disconnected; its replacement must move to another node",

	reason.About:           "{1}: {2}",
	reason.NotPlacedOn:     "{1}: not placed on {2} of {3} nodes",
	reason.NoMatchingNode:  "no suitable nodes yet; instances will be placed as nodes become available",
	reason.PlacedAgainOn:   "{1} placed on {2} again, where it previously failed: no other node can run it",
	reason.ReschedulingOff: "it has no restarts left, and rescheduling is off",
	reason.RunsOnce:        "a scheduled run is not repeated",
	reason.RescheduleLimit: "it has no tries left",
	reason.Separates:       "all instances share a node",
	reason.Preempted:       "preempted by job {1} (priority {2}, this job has {3})",
	reason.NoRoomForNew:    "{1} keeps running: its replacement would not fit",
	reason.NoRoomForBoth:   "the old and new instances must fit at the same time: add a node, or remove {1} from the update block",

	reason.OrderJobType:     "{1} jobs never run an old and a new instance side by side",
	reason.OrderSet:         "its {1} order is stop-first",
	reason.OrderVolume:      "the task writes to volume {1}",
	reason.OrderStaticPort:  "the task uses static port {1}",
	reason.OrderHostNetwork: "the task uses {1} and has no port block, so it might listen on a fixed port",
	reason.OrderAddress:     "the task has a fixed address",
	reason.OrderDevices:     "the task uses devices",
	reason.OrderNoReplace:   "the disconnect block sets replace to false",
	reason.OrderNoRoom:      "no node has room for an extra instance",
	reason.OrderRoomNeeded:  "task {1} needs the resources",

	reason.DependencyFailed: "its dependency {1} will not be {2} because {3}",
	reason.TaskNotStarted:   "its own dependencies cannot be met",

	reason.Updating:       "updating to version {1}: {2}",
	reason.UpdatePaused:   "update to version {1} is paused",
	reason.UpdateFailed:   "update to version {1} failed: resume the deployment or submit another version",
	reason.AwaitPromotion: "version {1} is waiting for promotion: all canaries are healthy",
	reason.CanariesWait:   "canaries of version {1} will start after the old instances have left draining nodes",
	reason.Rebalancing:    "rebalancing: {1}",
	reason.Draining:       "draining {1}: {2}",
	reason.DrainWaits:     "draining: {1}",
	reason.DrainUpdate:    "draining {1}: {2} will move when the update continues, or stop at the drain deadline",
	reason.CannotLeave:    "{1} cannot leave draining node {2}: {3}",
	reason.NoOtherNode:    "no other node can run it",
	reason.NewFailed:      "its replacement failed",
	reason.Reconnected:    "{1} reconnected on {2}: waiting for it or its replacement to become healthy",
	reason.Continued:      "the next plan will contain the remaining changes",
	reason.PlansRejected:  "the last {1} plans were rejected; backing off for {2} if this plan is also rejected",
	reason.SchedulerPanic: "scheduler panic: {1} (in {2})",

	reason.AwaitStop:      "waiting for {1} to stop",
	reason.AwaitPlacement: "waiting for {1} to be placed",
	reason.AwaitReconnect: "waiting for {1} to reconnect",
	reason.AwaitTrial:     "waiting for the first requests to the new version to succeed",
	reason.AwaitRoom:      "waiting for capacity for {1}",
	reason.AwaitFailed:    "waiting for {1}, which failed",
	reason.NewInstance:    "the new {1}",
	reason.OldInstance:    "the old {1}",

	reason.StillWatching:   "the new version is live, and is being watched",
	reason.HealthyCount:    "{1} of {2} instances healthy",
	reason.CanariesHealthy: "all canaries are healthy",
	reason.CanaryReplaced:  "replacing a canary",
	reason.Paused:          "paused",
	reason.PausedTooLong:   "paused for {1}",
	reason.NotPromoted:     "canaries not promoted within {1}",
	reason.NotHealthyAfter: "{1} is not healthy after {2}",
	reason.KeepsCrashing:   "{1} keeps crashing",
	reason.InstanceFailed:  "{1} failed",
	reason.NoArtifact:      "{1} cannot get an artifact",
	reason.NoFiles:         "{1} cannot get its image or an artifact",
	reason.NoImage:         "{1} cannot pull its image",
	reason.NoProgress:      "no progress for {3}: {1} of {2} instances healthy",

	reason.TypeNotMoved:    "{1} jobs are not moved",
	reason.RoundRobin:      "rebalancing has no effect with round-robin scheduling",
	reason.BeingDeployed:   "the job is being deployed",
	reason.JobUnsettled:    "some of the job's instances are unhealthy or outdated",
	reason.JobWrongCount:   "the job is not at its desired count",
	reason.StopFirst:       "migrate order is stop-first, so the old and new instances cannot overlap",
	reason.UsesVolumes:     "uses volumes on its node",
	reason.UsesDevices:     "uses devices on its node",
	reason.NodeUnavailable: "its node is not ready or not eligible",

	reason.QuotaInstances: "{1} of {2} instances in use",
	reason.RaiseQuota:     "stop other instances, or raise the quota with 'cube namespace set {1}'",
	reason.NoQuotaForBoth: "{1} needs quota for both the old and the new instance",
	reason.OverQuota:      "namespace {1} is over its quota",
	reason.OrderNoQuota:   "the quota does not allow an extra instance",

	reason.TogetherOn:    "it runs on {1}",
	reason.TogetherTask:  "task {1}: {2}",
	reason.TogetherMoves: "the whole job moves to {1}",
	reason.TogetherBound: "the whole job must run where its data is stored. To move the data, run 'cube volume move -from {1} -to {2} {3}'",
	reason.TogetherStays: "the job runs together on one node",

	reason.OrderHostPath:     "the task writes to the host path {1}",
	reason.HostPathElsewhere: "the files in {1} are on {2}",
	reason.BoundToHost:       "{1} must run on {3}, where it has written to {2}. To start elsewhere without those files, run 'cube volume release -node {4} {2}'",

	reason.DispatchOnly: "Runs only when dispatched: cube task dispatch {1}",
	reason.NeverRuns:    "Never runs: the schedule does not match any future date",
	reason.FirstRun:     "First run: {1}",

	reason.AgentFailed:    "connection lost, and other agents cannot reach the node",
	reason.NodeRemoved:    "removed from the cluster",
	reason.ConnectionLost: "connection lost for {1}",
	reason.NoConnection:   "not connected to any server for {1}",
}

var schedulerPhrases = map[reason.Kind]func(a arguments) string{
	reason.BoundToBackup: boundToBackup,
	reason.BoundToDead: func(a arguments) string {
		return a.text(1) + " is waiting for its data, " + dataPlace(a) + ". " + LostMachineAdvice(a.text(4))
	},
	reason.QuotaCPU: func(a arguments) string {
		cores := func(i int) string { return api.FormatCPU(int64(a.number(i))) }
		return cores(1) + " of " + cores(2) + " cores in use, " + cores(3) + " requested"
	},
	reason.QuotaMemory: func(a arguments) string {
		size := func(i int) string { return api.FormatMiB(int64(a.number(i))) }
		return size(1) + " of " + size(2) + " memory in use, " + size(3) + " requested"
	},
	reason.Retry: func(a arguments) string {
		return Retry(&api.Retry{Instance: a.text(1), At: a.time(2), Attempt: a.number(3), Attempts: a.number(4),
			More: a.number(5)}, time.Time{})
	},
	reason.NodeIneligible: func(a arguments) string { return "ineligible" + a.byUserWithMessage(1, 2) },
	reason.NodeDraining:   func(a arguments) string { return "draining" + a.byUserWithMessage(1, 2) },
	reason.NodeWasDrained: func(a arguments) string { return "drained" + a.byUserWithMessage(1, 2) },
	reason.VolumeInUse: func(a arguments) string {
		return "volume " + a.text(1) + " is in use by " +
			a.volumeUsers(2)
	},
	reason.VolumeHeld: func(a arguments) string { return a.volumeUsers(1) },
	reason.Devices: func(a arguments) string {
		text := strings.TrimSpace(a.text(1) + " " + a.text(2))
		if conditions := a.text(3); conditions != "" {
			text += " with " + conditions
		}
		return text
	},
	reason.DevicesFree: func(a arguments) string {
		return strings.TrimSpace(fmt.Sprintf("%s free of %s %s", a.text(1), a.text(2), a.text(3)))
	},
	reason.DeviceShare: func(a arguments) string { return api.FormatShare(a.number(1)) + " of one" },
	reason.DeviceShareLeft: func(a arguments) string {
		return strings.TrimSpace(
			fmt.Sprintf("largest free share is %s across %s %s", api.FormatShare(a.number(1)), a.text(2), a.text(3)),
		)
	},

	reason.StoppedWithJob: func(a arguments) string { return "job stopped" + a.byUserWithMessage(1, 0) },
	reason.CountReduced:   func(a arguments) string { return "count reduced" + a.byUserWithMessage(1, 0) },
	reason.ReplacementRequested: func(a arguments) string {
		return "replacement requested" + a.byUserWithMessage(1, 0)
	},
	reason.RestartRequested: func(a arguments) string { return "restart requested" + a.byUserWithMessage(1, 0) },
	reason.Replaced: func(a arguments) string {
		text, by, origin := "replaced by version "+a.text(1), a.byUserWithMessage(2, 0), a.text(3)
		switch {
		case origin != "":
			text += ", " + origin + by
		case by != "":
			text += ", submitted" + by
		}
		return text
	},
	reason.NotHealthyOn: func(a arguments) string { return a.notHealthyOn(1) + ", the old instance keeps running" },
	reason.NewNotHealthy: func(a arguments) string {
		return "its replacement was " + a.notHealthyOn(1) + ", will retry after moving the other instances"
	},
	reason.OriginalKept:    func(a arguments) string { return a.reconnect("the original instance") },
	reason.ReplacementKept: func(a arguments) string { return a.reconnect("the replacement") },

	reason.NotPlaced: func(a arguments) string {
		return a.text(1) + ": " + a.text(2) + " of " + a.count(3, "instance") + " not placed"
	},
	reason.NotPlacedAgain: func(a arguments) string {
		who := a.text(1)
		if a.number(2) > 0 {
			who += " and " + a.count(2, "other instance")
		}
		return who + " failed and will not be rescheduled" + a.because(3)
	},
	reason.Preempting: func(a arguments) string {
		text := "preempting " + a.names(2)
		if a.number(1) > 0 {
			text += " to make room for " + a.count(1, "instance")
		}
		return text
	},
	reason.RoomSoon: func(a arguments) string {
		return "waiting for instances to stop and free up capacity for " + a.count(1, "instance")
	},
	reason.Dependency: func(a arguments) string {
		text := "waiting for " + a.dependency()
		if due := a.time(5); !due.IsZero() {
			text += ", timeout at " + timeOfDay(due, due)
		}
		return text
	},
	reason.DependencyTimeout: func(a arguments) string {
		return "timed out after " + a.text(5) + " waiting for " + a.dependency()
	},
	reason.KeptDisconnected: func(a arguments) string {
		return a.names(4) + " on " + Disconnected(a.text(1),
			&api.DisconnectedInstance{Since: a.time(2), LostAt: a.time(3)})
	},
	reason.AwaitStart: func(a arguments) string {
		return "waiting for " + a.text(1) + " to start" + a.prefixed(" on ", 2)
	},
	reason.AwaitHealth: func(a arguments) string {
		return "waiting for " + a.text(1) + " to be healthy" + a.prefixed(" on ", 2)
	},
	reason.Gain: func(a arguments) string {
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
	return node + " disconnected since " + timeOfDay(a.Since, a.Since) + ", lost at " + timeOfDay(a.LostAt, a.Since)
}

// timeOfDay formats t as a time of day. It includes the date if t is not on the same day as the reference time.
func timeOfDay(t, reference time.Time) string {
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

// byUserWithMessage describes who made a change and why, such as " by alice: new disks".
func (a arguments) byUserWithMessage(by, message int) string {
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
