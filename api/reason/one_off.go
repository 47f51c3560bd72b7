package reason

// Reason codes for release steps and consoles.
const (
	ReleaseOf          Code = "release-of"          // args: job, version
	ConsoleOf          Code = "console-of"          // args: job, version
	AwaitRelease       Code = "await-release"       // args: task
	NotReleased        Code = "not-released"        // args: task
	ReleaseStarted     Code = "release-started"     // args: task, one-off job
	ReleaseRunning     Code = "release-running"     // args: task
	ReleaseNotStarted  Code = "release-not-started" // args: task, one-off job
	ReleaseSucceeded   Code = "release-succeeded"   // args: task
	ReleaseFailed      Code = "release-failed"      // args: task
	ReleaseEarlier     Code = "release-earlier"     // args: one-off job
	ReleaseUnreachable Code = "release-unreachable" // args: one-off job, node
	ReleaseReadOnly    Code = "release-read-only"   // args: volume
	ReleaseWillRun     Code = "release-will-run"
	LaunchWillWait     Code = "launch-will-wait"   // args: task
	ReleaseWillHold    Code = "release-will-hold"  // args: task
	ReleaseWillStop    Code = "release-will-stop"  // args: volume
	VolumesLent        Code = "volumes-lent"       // args: instance, one-off job
	VolumesKept        Code = "volumes-kept"       // args: instance, one-off job
	ConsoleNotPlaced   Code = "console-not-placed" // args: timeout
	ConsoleUnattended  Code = "console-unattended"
)
