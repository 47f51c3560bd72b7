package reason

import (
	"net/netip"
	"time"
)

// Reason codes that clients report for instances. Durations are in short form, such as 5m.
const (
	Progress = Args1[string]("progress") // driver's progress message during startup
	Driver   = Args1[string]("driver")   // a driver's explanation of how an instance ended

	// What a slow start or stop is waiting for.
	AwaitTurn  = Plain("await-turn")
	SlowStart  = Args1[string]("slow-start")                 // driver
	StartStuck = Args2[string, time.Duration]("start-stuck") // driver, time without progress
	SlowStop   = Args1[time.Duration]("slow-stop")           // kill_timeout

	// How an instance exited, or why it failed to start.
	Exit            = Args2[int, int]("exit")       // exit code, signal (0 for none)
	OutOfMemory     = Args1[int64]("out-of-memory") // memory limit in MiB (0 if unknown)
	ChildMemory     = Args1[int64]("child-memory")  // memory limit in MiB (a child process was killed)
	NodeMemory      = Plain("node-memory")          // killed below its limit, because the node ran out of memory
	NodeMemoryChild = Plain("node-memory-child")    // the same for a child process
	ServiceExit     = Plain("service-exit")         // a service exited with code 0, which counts as a failure
	RoutedExit      = Plain("routed-exit")          // the same for a task that would complete if it had no visitors
	Interrupted     = Plain("interrupted")          // The instance was stopped outside of Cube.
	CauseUnseen     = Plain("cause-unseen")
	// The instance exited while the agent was down.
	ExitUnseen     = Plain("exit-unseen")
	InstanceGone   = Plain("instance-gone")                              // The instance was removed outside of Cube.
	StartFailed    = Args1[error]("start-failed")                        // error
	LogIn          = Args2[string, string]("log-in")                     // registry, node that it has denied an image
	MaxRun         = Args1[time.Duration]("max-run")                     // max_run_duration
	HookTimeout    = Args1[time.Duration]("hook-timeout")                // timeout of the hook
	CheckRestart   = Args3[string, int, string]("check-restart")         // check, number of failures in a row, output
	Disconnected   = Args2[time.Duration, time.Duration]("disconnected") // time disconnected, stop_on_client_after
	DriverDisabled = Args1[string]("driver-disabled")                    // driver
	// The node is waiting for a server to provide the instance's secrets.
	AwaitSecrets = Plain("await-secrets")
	FileChanged  = Args1[string]("file-changed") // path
	LaterRun     = Plain("later-run")
	Restart      = Args2[uint32, time.Duration]("restart")    // number of this restart, delay
	RestartLimit = Args2[int, time.Duration]("restart-limit") // attempts, interval
	AwaitingJob  = Plain("awaiting-job")                      // waiting for the job specification
	Check        = Args2[string, string]("check")             // check, output
	Hook         = Args3[string, string, Reason]("hook")      // kind, name, reason
	Running      = Plain("running")                           // the hook is running

	// These replace the output of a failed check.
	NotListening = Args1[int]("not-listening")                 // port
	OtherPort    = Args2[string, int]("other-port")            // addresses that the program listens on, port
	OtherAddress = Args2[netip.AddrPort, int]("other-address") // address that the program listens on, port

	// Killed ends a status message for some time after a kill. Its args are the number of kills and their cause,
	// which is ChildMemory, NodeMemory, NodeMemoryChild or one of the codes below.
	Killed       = Args2[int, Reason]("killed")
	KillTimeout  = Args1[time.Duration]("kill-timeout") // kill_timeout
	Rebooted     = Plain("rebooted")                    // The machine went down while the instance was running.
	EngineDied   = Plain("engine-died")                 // The container engine went down, but its machine did not.
	NodeShutdown = Plain("node-shutdown")               // The instance was stopped before its machine went down.

	// What a failure of the engine or the machine means for an instance.
	EngineStopped   = Plain("engine-stopped")
	NodeStopping    = Plain("node-stopping")
	AwaitEngine     = Plain("await-engine")
	StillAnswers    = Plain("still-answers")
	Silent          = Plain("no-answer")
	DiskStalled     = Plain("disk-stalled")
	EngineLost      = Args1[string]("engine-lost")      // node
	NetworkReplaced = Args1[string]("network-replaced") // task
	AddressChanged  = Args1[string]("address-changed")  // new address

	// Why a node doesn't start an instance before it has reached a server.
	OfflineNew        = Plain("offline-new")
	OfflineBatch      = Plain("offline-batch")
	OfflineVolume     = Plain("offline-volume")
	OfflineSecret     = Plain("offline-secret")
	OfflineDisconnect = Plain("offline-disconnect")

	// Why an instance is stopping or has stopped.
	Stopped        = Plain("stopped")                           // stopped on request
	NeverStarted   = Plain("never-started")                     // The instance was stopped before it could start.
	ShutdownDelay  = Args1[time.Duration]("shutdown-delay")     // delay
	StopFailed     = Args2[error, time.Duration]("stop-failed") // error, delay until the next attempt
	HookStopped    = Plain("hook-stopped")                      // the hook was stopped along with its instance
	EndedElsewhere = Args1[string]("ended-elsewhere")           // phase according to the servers
	Unknown        = Plain("unknown")                           // The servers have no record of the instance.
	// The instance is missing from the snapshot that the servers restored.
	Orphan       = Plain("orphan")
	AgentStopped = Plain("agent-stopped") // the agent was running in -dev mode and shut down

	// Reason codes that describe what a stopping instance is waiting for.
	LeavingRotation = Plain("leaving-rotation")
	ConnectionsLeft = Args1[int]("connections-left") // number of open connections
)

// NodeRanOut reports whether a status message blames the latest out-of-memory kill on the node instead of a limit.
func NodeRanOut(message Reason) bool {
	_, cause, _ := Killed.Parse(Only(message, Killed))
	return Has(cause, NodeMemory, NodeMemoryChild) && !Has(message, OutOfMemory, ChildMemory)
}
