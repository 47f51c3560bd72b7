package api

// Reason codes that clients report for instances. Durations are in short form, such as 5m.
const (
	ReasonProgress ReasonCode = "progress" // args: driver's progress message during startup
	ReasonDriver   ReasonCode = "driver"   // args: a driver's explanation of how an instance ended

	// How an instance exited, or why it failed to start.
	ReasonExit           ReasonCode = "exit"          // args: exit code, signal (0 for none)
	ReasonOutOfMemory    ReasonCode = "out-of-memory" // args: memory limit in MiB (0 if unknown)
	ReasonChildMemory    ReasonCode = "child-memory"  // args: memory limit in MiB (a child process was killed)
	ReasonServiceExit    ReasonCode = "service-exit"  // a service exited with code 0, which counts as a failure
	ReasonInterrupted    ReasonCode = "interrupted"   // The instance was stopped outside of Cube.
	ReasonCauseUnseen    ReasonCode = "cause-unseen"
	ReasonExitUnseen     ReasonCode = "exit-unseen"     // The instance exited while the agent was down.
	ReasonInstanceGone   ReasonCode = "instance-gone"   // The instance was removed outside of Cube.
	ReasonStartFailed    ReasonCode = "start-failed"    // args: error
	ReasonMaxRun         ReasonCode = "max-run"         // args: max_run_duration
	ReasonHookTimeout    ReasonCode = "hook-timeout"    // args: timeout of the hook
	ReasonCheckRestart   ReasonCode = "check-restart"   // args: check, number of failures in a row, output
	ReasonDisconnected   ReasonCode = "disconnected"    // args: time disconnected, stop_on_client_after
	ReasonDriverDisabled ReasonCode = "driver-disabled" // args: driver
	// The node is waiting for a server to provide the instance's secrets.
	ReasonAwaitSecrets ReasonCode = "await-secrets"
	ReasonFileChanged  ReasonCode = "file-changed" // args: path
	ReasonLaterRun     ReasonCode = "later-run"
	ReasonRestart      ReasonCode = "restart"       // args: number of this restart, delay
	ReasonRestartLimit ReasonCode = "restart-limit" // args: attempts, interval
	ReasonAwaitingJob  ReasonCode = "awaiting-job"  // waiting for the job specification
	ReasonCheck        ReasonCode = "check"         // args: check, output
	ReasonHook         ReasonCode = "hook"          // args: kind, name, reason
	ReasonRunning      ReasonCode = "running"       // the hook is running

	// These replace the output of a failed check.
	ReasonNotListening ReasonCode = "not-listening" // args: port
	ReasonOtherPort    ReasonCode = "other-port"    // args: addresses that the program listens on, port
	ReasonLoopbackOnly ReasonCode = "loopback-only" // args: address that the program listens on, port

	// ReasonKilled ends a status message for some time after a kill. Its args are the number of kills and their cause,
	// which is ReasonChildMemory or one of the codes below.
	ReasonKilled      ReasonCode = "killed"
	ReasonKillTimeout ReasonCode = "kill-timeout" // args: kill_timeout
	ReasonRebooted    ReasonCode = "rebooted"     // The machine went down while the instance was running.
	ReasonEngineDied  ReasonCode = "engine-died"  // The container engine went down, usually with its machine.

	// What a failure of the engine or the machine means for an instance.
	ReasonEngineStopped  ReasonCode = "engine-stopped"
	ReasonAwaitEngine    ReasonCode = "await-engine"
	ReasonStillAnswers   ReasonCode = "still-answers"
	ReasonSilent         ReasonCode = "no-answer"
	ReasonDiskStalled    ReasonCode = "disk-stalled"
	ReasonDiskShare      ReasonCode = "disk-share"      // args: namespace, MiB
	ReasonEngineLost     ReasonCode = "engine-lost"     // args: node
	ReasonAddressChanged ReasonCode = "address-changed" // args: new address

	// What data in an image's VOLUME means for an instance; see ImageVolumeUse.
	ReasonImageData      ReasonCode = "image-data"
	ReasonImageDataWaits ReasonCode = "image-data-waits" // args: instance, node
	ReasonImageDataLost  ReasonCode = "image-data-lost"

	// Why a node doesn't start an instance before it has reached a server.
	ReasonOfflineNew        ReasonCode = "offline-new"
	ReasonOfflineBatch      ReasonCode = "offline-batch"
	ReasonOfflineVolume     ReasonCode = "offline-volume"
	ReasonOfflineSecret     ReasonCode = "offline-secret"
	ReasonOfflineDisconnect ReasonCode = "offline-disconnect"

	// Why an instance is stopping or has stopped.
	ReasonStopped        ReasonCode = "stopped"         // stopped on request
	ReasonNeverStarted   ReasonCode = "never-started"   // The instance was stopped before it could start.
	ReasonShutdownDelay  ReasonCode = "shutdown-delay"  // args: delay
	ReasonStopFailed     ReasonCode = "stop-failed"     // args: error, delay until the next attempt
	ReasonHookStopped    ReasonCode = "hook-stopped"    // the hook was stopped along with its instance
	ReasonEndedElsewhere ReasonCode = "ended-elsewhere" // args: phase according to the servers
	ReasonUnknown        ReasonCode = "unknown"         // The servers have no record of the instance.
	// The instance is missing from the snapshot that the servers restored.
	ReasonOrphan       ReasonCode = "orphan"
	ReasonAgentStopped ReasonCode = "agent-stopped" // the agent was running in -dev mode and shut down

	// What happened to the previous instance's data, for jobs with a sticky disk.
	ReasonDataFetched    ReasonCode = "data-fetched"     // args: node, bytes, duration
	ReasonDataNotFetched ReasonCode = "data-not-fetched" // args: node, error
	ReasonLinksSkipped   ReasonCode = "links-skipped"    // args: number of symbolic links that point outside the data
	ReasonNoData         ReasonCode = "no-data"          // the instance starts empty; args: the node that had the data
	ReasonDataRequired   ReasonCode = "data-required"    // args: job, task, slot
	ReasonDataFetching   ReasonCode = "data-fetching"    // args: node, bytes, percentage
	ReasonDataWaiting    ReasonCode = "data-waiting"     // args: node, error

	// Reason codes that describe what a stopping instance is waiting for.
	ReasonLeavingRotation ReasonCode = "leaving-rotation"
	ReasonConnectionsLeft ReasonCode = "connections-left" // args: number of open connections
)

// AboutData reports whether the code describes what happened to the previous instance's data.
func (c ReasonCode) AboutData() bool {
	switch c {
	case ReasonDataFetched, ReasonLinksSkipped, ReasonNoData:
		return true
	}
	return false
}
