package reason

import "time"

// Reason codes for release steps and consoles.
const (
	ReleaseOf          = Args2[string, uint64]("release-of")          // job, version
	ConsoleOf          = Args2[string, uint64]("console-of")          // job, version
	StandbyOf          = Args2[string, uint64]("standby-of")          // job, version
	RehearsalOf        = Args2[string, uint64]("rehearsal-of")        // job, version
	AwaitRelease       = Args1[string]("await-release")               // task
	NotReleased        = Args1[string]("not-released")                // task
	ReleaseStarted     = Args2[string, string]("release-started")     // task, one-off job
	ReleaseRunning     = Args1[string]("release-running")             // task
	ReleaseNotStarted  = Args2[string, string]("release-not-started") // task, one-off job
	ReleaseSucceeded   = Args1[string]("release-succeeded")           // task
	ReleaseFailed      = Args1[string]("release-failed")              // task
	ReleaseEarlier     = Args1[string]("release-earlier")             // one-off job
	ReleaseUnreachable = Args2[string, string]("release-unreachable") // one-off job, node
	ReleaseReadOnly    = Args1[string]("release-read-only")           // volume
	ReleaseWillRun     = Plain("release-will-run")
	LaunchWillWait     = Args1[string]("launch-will-wait")          // task
	ReleaseWillWait    = Args1[string]("release-will-hold")         // task
	ReleaseWillStop    = Args1[string]("release-will-stop")         // volume
	VolumesLent        = Args2[string, string]("volumes-lent")      // instance, one-off job
	VolumesKept        = Args2[string, string]("volumes-kept")      // instance, one-off job
	ConsoleNotPlaced   = Args1[time.Duration]("console-not-placed") // timeout
	ConsoleUnattended  = Plain("console-unattended")
)
