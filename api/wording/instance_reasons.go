package wording

import (
	"fmt"

	"cube/api"
	"cube/api/reason"
)

// instanceTexts contains the text for each code in api/reason/instance.go.
var instanceTexts = map[reason.Kind]string{
	reason.ServiceExit:    "services are not expected to exit",
	reason.RoutedExit:     "a task that serves visitors must keep running",
	reason.Interrupted:    "stopped outside of Cube",
	reason.ExitUnseen:     "exited while the agent was down; exit code unknown",
	reason.InstanceGone:   "instance not found: it was removed outside of Cube",
	reason.CauseUnseen:    "the node did not report the cause",
	reason.MaxRun:         "exceeded max_run_duration ({1})",
	reason.HookTimeout:    "timed out after {1}",
	reason.Disconnected:   "disconnected from all servers for {1} (stop_on_client_after is {2})",
	reason.DriverDisabled: "driver {1} is no longer enabled; the instance may still be running",
	reason.AwaitSecrets:   "waiting for a server to provide secrets",
	reason.FileChanged:    "restarting because {1} has changed",
	reason.LaterRun:       "restarted because this node's local state was out of date",
	reason.Restart:        "restart {1} in {2}",
	reason.AwaitingJob:    "waiting for the job specification",
	reason.Check:          "check {1}: {2}",
	reason.Hook:           "{1} {2}: {3}",
	reason.Running:        "running",

	reason.AwaitTurn: "waiting for its turn: the node is busy starting other instances",
	reason.SlowStop:  "waiting for the program to exit (kill_timeout is {1})",

	reason.NotListening: "nothing listens on port {1}",
	reason.OtherPort:    "listens on {1}, but Cube calls it on port {2}",
	reason.OtherAddress: "listens on {1}, which can't be reached from outside. Make it listen on 0.0.0.0:{2}",

	reason.KillTimeout: "killed because it did not stop within kill_timeout ({1})",
	reason.Rebooted:    "killed when the node rebooted without warning or lost power",
	reason.EngineDied:  "killed when Docker crashed",

	reason.NodeStopping:    "the node is shutting down",
	reason.NodeShutdown:    "stopped for a reboot or shutdown of the node",
	reason.NodeMemory:      "killed because the node ran out of memory",
	reason.NodeMemoryChild: "one of its processes was killed because the node ran out of memory",

	reason.EngineStopped:   "stopped when Docker shut down",
	reason.AwaitEngine:     "waiting for Docker, which is not responding",
	reason.StillAnswers:    "Docker is not responding, but the instance still answers",
	reason.Silent:          "Docker is not responding, and neither is the instance",
	reason.DiskStalled:     "the node's disk is not responding",
	reason.EngineLost:      "Docker is not responding on node {1}",
	reason.NetworkReplaced: "restarting to join the new network of task {1}",
	reason.AddressChanged:  "restarting because the node's address has changed to {1}",

	reason.OfflineNew:        "it has not run on this node before",
	reason.OfflineBatch:      "it is a batch run or release step, and may have run on another node",
	reason.OfflineVolume:     "it writes to a volume",
	reason.OfflineSecret:     "it needs a secret, and secrets are not stored on nodes",
	reason.OfflineDisconnect: "its task has a disconnect block",

	reason.Stopped:         "stopped",
	reason.NeverStarted:    "stopped before it started",
	reason.ShutdownDelay:   "stopping after a shutdown delay of {1}",
	reason.LeavingRotation: "stopping: taken out of rotation",
	reason.HookStopped:     "the hook was stopped along with its instance",
	reason.EndedElsewhere:  "stopped: the servers have marked this instance as {1}",
	reason.Unknown:         "stopped: the servers have no record of this instance",
	reason.Orphan:          "stopped: not in the restored snapshot",
	reason.AgentStopped:    "stopped because the -dev agent shut down",
}

// instancePhrases contains the codes whose text depends on their arguments.
var instancePhrases = map[reason.Kind]func(a arguments) string{
	reason.Progress:    func(a arguments) string { return foreignError(a.text(1)) },
	reason.Driver:      func(a arguments) string { return foreignError(a.text(1)) },
	reason.StartFailed: func(a arguments) string { return "start failed: " + foreignError(a.text(1)) },
	reason.LogIn: func(a arguments) string {
		return "if the name is right, " + logIn(a.text(1), a.text(2))
	},
	reason.StopFailed: func(a arguments) string {
		return "stop failed: " + foreignError(a.text(1)) + "; retrying in " + a.text(2)
	},
	reason.Exit:        func(a arguments) string { return api.ExitText(a.number(1), a.number(2)) },
	reason.OutOfMemory: func(a arguments) string { return "out of memory" + limitNote(a.number(1)) },
	reason.SlowStart:   func(a arguments) string { return "waiting for " + engineName(a.text(1)) + " to start it" },
	reason.StartStuck: func(a arguments) string {
		return engineName(a.text(1)) + " has not started it after " + a.text(2) + ", and may need a restart"
	},
	reason.ConnectionsLeft: func(a arguments) string {
		return "stopping: " + a.count(1, "connection") + " left"
	},
	reason.ChildMemory: func(a arguments) string {
		return "one of its processes ran out of memory" +
			limitNote(a.number(1))
	},
	reason.Killed: func(a arguments) string {
		if a.number(1) > 1 {
			return a.text(2) + ", " + a.count(1, "time")
		}
		return a.text(2)
	},
	reason.RestartLimit: func(a arguments) string {
		if a.number(1) == 0 {
			return "restarts are disabled"
		}
		return fmt.Sprintf("failed %d times in %s, giving up", a.number(1)+1, a.text(2))
	},
	reason.CheckRestart: func(a arguments) string {
		times := a.text(2) + " times in a row"
		if a.number(2) == 1 {
			times = "once"
		}
		return fmt.Sprintf("check %s failed %s: %s", a.text(1), times, a.text(3))
	},
}

// engineName names what starts a driver's instances.
func engineName(driver string) string {
	if driver == api.DefaultDriver {
		return "Docker"
	}
	return "the node"
}

func limitNote(mib int) string {
	if mib <= 0 {
		return ""
	}
	return " (limit " + api.FormatMiB(int64(mib)) + ")"
}

// Size formats a size in bytes.
func Size(n int64) string {
	if n < 1<<20 {
		return fmt.Sprintf("%d KiB", (n+1023)>>10)
	}
	if n < 10<<20 {
		return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
	}
	return api.FormatMiB(n >> 20)
}
