package wording

import (
	"fmt"

	"cube/api"
)

// instanceTexts contains the text for each code in api/reason_instance.go.
var instanceTexts = map[api.ReasonCode]string{
	api.ReasonServiceExit:    "services are not expected to exit",
	api.ReasonInterrupted:    "stopped outside of Cube",
	api.ReasonExitUnseen:     "exited while the agent was down; exit code unknown",
	api.ReasonInstanceGone:   "instance not found: it was removed outside of Cube",
	api.ReasonCauseUnseen:    "the node did not report the cause",
	api.ReasonMaxRun:         "exceeded max_run_duration ({1})",
	api.ReasonHookTimeout:    "timed out after {1}",
	api.ReasonDisconnected:   "disconnected from all servers for {1} (stop_on_client_after is {2})",
	api.ReasonDriverDisabled: "driver {1} is no longer enabled; the instance may still be running",
	api.ReasonAwaitSecrets:   "waiting for a server to provide secrets",
	api.ReasonFileChanged:    "restarting because {1} has changed",
	api.ReasonLaterRun:       "restarted because this node's local state was out of date",
	api.ReasonRestart:        "restart {1} in {2}",
	api.ReasonAwaitingJob:    "waiting for the job specification",
	api.ReasonCheck:          "check {1}: {2}",
	api.ReasonHook:           "{1} {2}: {3}",
	api.ReasonRunning:        "running",

	api.ReasonNotListening: "nothing listens on port {1}",
	api.ReasonOtherPort:    "listens on {1}, but the port block says {2}",
	api.ReasonLoopbackOnly: "listens on {1}, which can't be reached from outside. Make it listen on 0.0.0.0:{2}",

	api.ReasonKillTimeout: "killed because it did not stop within kill_timeout ({1})",
	api.ReasonRebooted:    "killed when the node rebooted or lost power",
	api.ReasonEngineDied:  "killed when the node lost power or Docker crashed",

	api.ReasonEngineStopped:  "stopped when Docker or the node shut down",
	api.ReasonAwaitEngine:    "waiting for Docker, which is not responding",
	api.ReasonStillAnswers:   "Docker is not responding, but the instance still answers",
	api.ReasonSilent:         "Docker is not responding, and neither is the instance",
	api.ReasonDiskStalled:    "the node's disk is not responding",
	api.ReasonImageData:      "stays on its node, because its image's VOLUME may hold data",
	api.ReasonImageDataWaits: "{1} waits for node {2}, where it wrote to its image's VOLUME",
	api.ReasonImageDataLost:  "a replacement on another node starts without the files written to the image's VOLUME",
	api.ReasonEngineLost:     "Docker is not responding on node {1}",
	api.ReasonAddressChanged: "restarting because the node's address has changed to {1}",

	api.ReasonOfflineNew:        "it has not run on this node before",
	api.ReasonOfflineBatch:      "it is a batch run or release step, and may have run on another node",
	api.ReasonOfflineVolume:     "it writes to a volume",
	api.ReasonOfflineSecret:     "it needs a secret, and secrets are not stored on nodes",
	api.ReasonOfflineDisconnect: "its task has a disconnect block",

	api.ReasonStopped:         "stopped",
	api.ReasonNeverStarted:    "stopped before it started",
	api.ReasonShutdownDelay:   "stopping after a shutdown delay of {1}",
	api.ReasonLeavingRotation: "stopping: taken out of rotation",
	api.ReasonHookStopped:     "the hook was stopped along with its instance",
	api.ReasonEndedElsewhere:  "stopped: the servers have marked this instance as {1}",
	api.ReasonUnknown:         "stopped: the servers have no record of this instance",
	api.ReasonOrphan:          "stopped: not in the restored snapshot",
	api.ReasonAgentStopped:    "stopped because the -dev agent shut down",

	api.ReasonDataNotFetched: "failed to fetch data from node {1}: {2}",
	api.ReasonNoData:         "starting with an empty sticky disk, without the data from node {1}",
	api.ReasonDataRequired:   "to start empty, run 'cube task restart -instance {3} -accept-loss {1} {1}/{2}'",
	api.ReasonDataWaiting:    "waiting for data on node {1}: {2}",
}

// instancePhrases contains the codes whose text depends on their arguments.
var instancePhrases = map[api.ReasonCode]func(a arguments) string{
	api.ReasonProgress:    func(a arguments) string { return foreignError(a.text(1)) },
	api.ReasonDriver:      func(a arguments) string { return foreignError(a.text(1)) },
	api.ReasonStartFailed: func(a arguments) string { return "start failed: " + foreignError(a.text(1)) },
	api.ReasonStopFailed: func(a arguments) string {
		return "stop failed: " + foreignError(a.text(1)) + "; retrying in " + a.text(2)
	},
	api.ReasonExit:        func(a arguments) string { return api.ExitText(a.number(1), a.number(2)) },
	api.ReasonOutOfMemory: func(a arguments) string { return "out of memory" + limit(a.number(1)) },
	api.ReasonDiskShare: func(a arguments) string {
		return "the node's disk is almost full, and namespace " + a.text(1) + " uses " +
			api.FormatMiB(int64(a.number(2))) + " of it, which is more than its share"
	},
	api.ReasonConnectionsLeft: func(a arguments) string {
		return "stopping: " + a.count(1, "connection") + " left"
	},
	api.ReasonChildMemory: func(a arguments) string {
		return "one of its processes ran out of memory" +
			limit(a.number(1))
	},
	api.ReasonKilled: func(a arguments) string {
		if a.number(1) > 1 {
			return a.text(2) + ", " + a.count(1, "time")
		}
		return a.text(2)
	},
	api.ReasonRestartLimit: func(a arguments) string {
		if a.number(1) == 0 {
			return "restarts are disabled"
		}
		return fmt.Sprintf("restart limit reached (%s in %s)", a.text(1), a.text(2))
	},
	api.ReasonCheckRestart: func(a arguments) string {
		times := a.text(2) + " times in a row"
		if a.number(2) == 1 {
			times = "once"
		}
		return fmt.Sprintf("check %s failed %s: %s", a.text(1), times, a.text(3))
	},
	api.ReasonLinksSkipped: func(a arguments) string {
		if a.number(1) == 1 {
			return "skipped 1 link that points outside the data directory"
		}
		return fmt.Sprintf("skipped %d links that point outside the data directory", a.number(1))
	},
	api.ReasonDataFetched: func(a arguments) string {
		return fmt.Sprintf("data fetched from node %s: %s in %s", a.text(1), Size(int64(a.number(2))), a.text(3))
	},
	api.ReasonDataFetching: func(a arguments) string {
		return fmt.Sprintf("fetching %s of data from node %s (%s%%)", Size(int64(a.number(2))), a.text(1), a.text(3))
	},
}

func limit(mib int) string {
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
