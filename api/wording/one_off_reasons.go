package wording

import "cube/api/reason"

// oneOffTexts contains the text for each code in api/reason/one_off.go.
var oneOffTexts = map[reason.Kind]string{
	reason.ReleaseOf:          "release step of {1} version {2}",
	reason.ConsoleOf:          "fresh container of {1} version {2}",
	reason.StandbyOf:          "standby of {1} version {2}",
	reason.RehearsalOf:        "backup rehearsal of {1} version {2}",
	reason.AwaitRelease:       "waiting for the release step of {1}",
	reason.NotReleased:        "the release step of {1} has not succeeded",
	reason.ReleaseStarted:     "release step of {1} started as job {2}",
	reason.ReleaseRunning:     "the release step of {1} is running",
	reason.ReleaseNotStarted:  "the release step of {1} has not started yet (see 'cube task status {2}')",
	reason.ReleaseSucceeded:   "release step of {1} succeeded",
	reason.ReleaseFailed:      "the release step of {1} failed",
	reason.ReleaseEarlier:     "waiting for another release step to end (job {1})",
	reason.ReleaseUnreachable: "release step {1} may still be running on node {2}, which is down. If the machine is gone for good, run 'cube node recover {2}'",
	reason.ReleaseReadOnly:    "volume {1} is read-only for the release step, because the instance writes to it. To stop the instance and write instead, add volumes = [\"{1}\"] to the release block",
	reason.ReleaseWillRun:     "The release step runs first",
	reason.LaunchWillWait:     "this version only runs after the release step of {1}, which has the same code",
	reason.ReleaseWillWait:    "It waits for the release step of {1}, which has the same code",
	reason.ReleaseWillStop:    "expect downtime, because it writes to volume {1} in place of the instance",
	reason.VolumesLent:        "{1} stays stopped while {2} writes to its volumes",
	reason.VolumesKept:        "{1} is not stopped, because {2} could not start in its place. For the reasons, run 'cube task explain {2}'",
	reason.ConsoleNotPlaced:   "no node could run the container within {1}",
	reason.ConsoleUnattended:  "its session or rehearsal is over",
}
