package wording

import "cube/api"

// oneOffTexts contains the text for each code in api/reason_one_off.go.
var oneOffTexts = map[api.ReasonCode]string{
	api.ReasonReleaseOf:         "release step of {1} version {2}",
	api.ReasonConsoleOf:         "fresh container of {1} version {2}",
	api.ReasonAwaitRelease:      "waiting for the release step of {1}",
	api.ReasonNotReleased:       "the release step of {1} has not succeeded",
	api.ReasonReleaseStarted:    "release step of {1} started as job {2}",
	api.ReasonReleaseRunning:    "the release step of {1} is running",
	api.ReasonReleaseNotStarted: "the release step of {1} has not started yet (see 'cube task status {2}')",
	api.ReasonReleaseSucceeded:  "release step of {1} succeeded",
	api.ReasonReleaseFailed:     "the release step of {1} failed",
	api.ReasonReleaseEarlier:    "waiting for another release step to end (job {1})",
	api.ReasonReleaseUnreachable: "release step {1} may still be running on node {2}, which is down. If the " +
		"machine is gone for good, run 'cube node remove {2}'",
	api.ReasonReleaseReadOnly: "volume {1} is read-only for the release step, because the instance writes to it. " +
		"To stop the instance and write instead, add volumes = [\"{1}\"] to the release block",
	api.ReasonReleaseWillRun:  "The release step runs first",
	api.ReasonLaunchWillWait:  "this version only runs after the release step of {1}, which has the same code",
	api.ReasonReleaseWillHold: "It waits for the release step of {1}, which has the same code",
	api.ReasonReleaseWillStop: "expect downtime, because it writes to volume {1} in place of the instance",
	api.ReasonVolumesLent:     "{1} stays stopped while {2} writes to its volumes",
	api.ReasonVolumesKept: "{1} is not stopped, because {2} could not start in its place. For the reasons, " +
		"run 'cube task explain {2}'",
	api.ReasonConsoleNotPlaced:  "no node could run the container within {1}",
	api.ReasonConsoleUnattended: "'cube task exec' is not connected",
}
