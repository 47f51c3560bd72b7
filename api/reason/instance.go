package reason

// Reason codes that clients report for instances. Durations are in short form, such as 5m.
const (
	Progress Code = "progress" // args: driver's progress message during startup
	Driver   Code = "driver"   // args: a driver's explanation of how an instance ended

	// How an instance exited, or why it failed to start.
	Exit           Code = "exit"          // args: exit code, signal (0 for none)
	OutOfMemory    Code = "out-of-memory" // args: memory limit in MiB (0 if unknown)
	ChildMemory    Code = "child-memory"  // args: memory limit in MiB (a child process was killed)
	ServiceExit    Code = "service-exit"  // a service exited with code 0, which counts as a failure
	Interrupted    Code = "interrupted"   // The instance was stopped outside of Cube.
	CauseUnseen    Code = "cause-unseen"
	ExitUnseen     Code = "exit-unseen"     // The instance exited while the agent was down.
	InstanceGone   Code = "instance-gone"   // The instance was removed outside of Cube.
	StartFailed    Code = "start-failed"    // args: error
	MaxRun         Code = "max-run"         // args: max_run_duration
	HookTimeout    Code = "hook-timeout"    // args: timeout of the hook
	CheckRestart   Code = "check-restart"   // args: check, number of failures in a row, output
	Disconnected   Code = "disconnected"    // args: time disconnected, stop_on_client_after
	DriverDisabled Code = "driver-disabled" // args: driver
	// The node is waiting for a server to provide the instance's secrets.
	AwaitSecrets Code = "await-secrets"
	FileChanged  Code = "file-changed" // args: path
	LaterRun     Code = "later-run"
	Restart      Code = "restart"       // args: number of this restart, delay
	RestartLimit Code = "restart-limit" // args: attempts, interval
	AwaitingJob  Code = "awaiting-job"  // waiting for the job specification
	Check        Code = "check"         // args: check, output
	Hook         Code = "hook"          // args: kind, name, reason
	Running      Code = "running"       // the hook is running

	// These replace the output of a failed check.
	NotListening Code = "not-listening" // args: port
	OtherPort    Code = "other-port"    // args: addresses that the program listens on, port
	LoopbackOnly Code = "loopback-only" // args: address that the program listens on, port

	// Killed ends a status message for some time after a kill. Its args are the number of kills and their cause,
	// which is ChildMemory or one of the codes below.
	Killed      Code = "killed"
	KillTimeout Code = "kill-timeout" // args: kill_timeout
	Rebooted    Code = "rebooted"     // The machine went down while the instance was running.
	EngineDied  Code = "engine-died"  // The container engine went down, usually with its machine.

	// What a failure of the engine or the machine means for an instance.
	EngineStopped  Code = "engine-stopped"
	AwaitEngine    Code = "await-engine"
	StillAnswers   Code = "still-answers"
	Silent         Code = "no-answer"
	DiskStalled    Code = "disk-stalled"
	DiskShare      Code = "disk-share"      // args: namespace, MiB
	EngineLost     Code = "engine-lost"     // args: node
	AddressChanged Code = "address-changed" // args: new address

	// What data in an image's VOLUME means for an instance; see ImageVolumeUse.
	ImageData      Code = "image-data"
	ImageDataWaits Code = "image-data-waits" // args: instance, node
	ImageDataLost  Code = "image-data-lost"

	// Why a node doesn't start an instance before it has reached a server.
	OfflineNew        Code = "offline-new"
	OfflineBatch      Code = "offline-batch"
	OfflineVolume     Code = "offline-volume"
	OfflineSecret     Code = "offline-secret"
	OfflineDisconnect Code = "offline-disconnect"

	// Why an instance is stopping or has stopped.
	Stopped        Code = "stopped"         // stopped on request
	NeverStarted   Code = "never-started"   // The instance was stopped before it could start.
	ShutdownDelay  Code = "shutdown-delay"  // args: delay
	StopFailed     Code = "stop-failed"     // args: error, delay until the next attempt
	HookStopped    Code = "hook-stopped"    // the hook was stopped along with its instance
	EndedElsewhere Code = "ended-elsewhere" // args: phase according to the servers
	Unknown        Code = "unknown"         // The servers have no record of the instance.
	// The instance is missing from the snapshot that the servers restored.
	Orphan       Code = "orphan"
	AgentStopped Code = "agent-stopped" // the agent was running in -dev mode and shut down

	// What happened to the previous instance's data, for jobs with a sticky disk.
	DataFetched    Code = "data-fetched"     // args: node, bytes, duration
	DataNotFetched Code = "data-not-fetched" // args: node, error
	LinksSkipped   Code = "links-skipped"    // args: number of symbolic links that point outside the data
	NoData         Code = "no-data"          // the instance starts empty; args: the node that had the data
	DataRequired   Code = "data-required"    // args: job, task, slot
	DataFetching   Code = "data-fetching"    // args: node, bytes, percentage
	DataWaiting    Code = "data-waiting"     // args: node, error

	// Reason codes that describe what a stopping instance is waiting for.
	LeavingRotation Code = "leaving-rotation"
	ConnectionsLeft Code = "connections-left" // args: number of open connections
)

// AboutData reports whether the code describes what happened to the previous instance's data.
func (c Code) AboutData() bool {
	switch c {
	case DataFetched, LinksSkipped, NoData:
		return true
	}
	return false
}
