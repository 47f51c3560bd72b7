package api

// Reason codes for release steps and consoles.
const (
	ReasonReleaseOf          ReasonCode = "release-of"          // args: job, version
	ReasonConsoleOf          ReasonCode = "console-of"          // args: job, version
	ReasonAwaitRelease       ReasonCode = "await-release"       // args: task
	ReasonNotReleased        ReasonCode = "not-released"        // args: task
	ReasonReleaseStarted     ReasonCode = "release-started"     // args: task, one-off job
	ReasonReleaseRunning     ReasonCode = "release-running"     // args: task
	ReasonReleaseNotStarted  ReasonCode = "release-not-started" // args: task, one-off job
	ReasonReleaseSucceeded   ReasonCode = "release-succeeded"   // args: task
	ReasonReleaseFailed      ReasonCode = "release-failed"      // args: task
	ReasonReleaseEarlier     ReasonCode = "release-earlier"     // args: one-off job
	ReasonReleaseUnreachable ReasonCode = "release-unreachable" // args: one-off job, node
	ReasonReleaseReadOnly    ReasonCode = "release-read-only"   // args: volume
	ReasonReleaseWillRun     ReasonCode = "release-will-run"
	ReasonLaunchWillWait     ReasonCode = "launch-will-wait"   // args: task
	ReasonReleaseWillHold    ReasonCode = "release-will-hold"  // args: task
	ReasonReleaseWillStop    ReasonCode = "release-will-stop"  // args: volume
	ReasonVolumesLent        ReasonCode = "volumes-lent"       // args: instance, one-off job
	ReasonVolumesKept        ReasonCode = "volumes-kept"       // args: instance, one-off job
	ReasonConsoleNotPlaced   ReasonCode = "console-not-placed" // args: timeout
	ReasonConsoleUnattended  ReasonCode = "console-unattended"
)
