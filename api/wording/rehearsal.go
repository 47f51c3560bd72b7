package wording

import (
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
)

// Rehearsals says when a restore was last proven and how long it took, and what has happened since.
func Rehearsals(r api.Rehearsals, now time.Time) string {
	text := "Not rehearsed yet."
	if r.Failed.Outcome != "" {
		text = "No rehearsal has passed."
	}
	if p := r.Passed; p.Outcome != "" {
		text = fmt.Sprintf("Restored on %s %s, in %s.", p.NodeName, roughlyAgo(p.Time, now), durationRoundedUp(p.Took))
	}
	if f := r.Failed; f.Outcome != "" {
		text += " A rehearsal failed " + roughlyAgo(f.Time, now) + "."
	}
	u := r.Undecided
	switch u.Outcome {
	case api.RehearsalRunning:
		text += " A rehearsal is running."
	case api.RehearsalSkipped, api.RehearsalInterrupted:
		text += fmt.Sprintf(" A rehearsal was %s %s: %s.", u.Outcome, roughlyAgo(u.Time, now), obstacle(u.Obstacle))
	}
	return text
}

func obstacle(o api.RehearsalObstacle) string {
	switch o {
	case api.ObstacleMemory:
		return "too little memory was free"
	case api.ObstacleDisk:
		return "the copy would fill the disk to 80%"
	case api.ObstacleNoNode:
		return "no node with restic could run the task"
	case api.ObstacleUnsupported:
		return "its task needs a dump, or runs no container"
	case api.ObstacleStore:
		return "the store didn't answer"
	case api.ObstacleNoBase:
		return "the database needed a new backup first"
	case api.ObstacleWork:
		return "it made way for other work"
	}
	return "a node failed or couldn't get the image, or the leader changed"
}

// roughlyAgo only gives the largest unit, as in "2 days ago".
func roughlyAgo(t, now time.Time) string {
	const day = 24 * time.Hour
	age := now.Sub(t)
	switch {
	case age >= day:
		return count(int(age/day), "day") + " ago"
	case age >= time.Hour:
		return brief.Duration(age.Truncate(time.Hour)) + " ago"
	case age >= time.Minute:
		return brief.Duration(age.Truncate(time.Minute)) + " ago"
	}
	return "just now"
}

// RehearsalProblem describes a scheduled rehearsal that has failed. ok is false if none has since the last pass.
func RehearsalProblem(d *api.VolumeData) (_ api.Problem, ok bool) {
	f := d.Rehearsals.Failed
	return rated(api.Problem{ID: "rehearsal/" + d.NodeID + "/" + d.Volume, Kind: "rehearsal-failed", Job: d.Job,
		Object: api.ProblemVolume, Name: d.Volume, Summary: "Rehearsal failed",
		Reason: fmt.Sprintf("A copy of the backup of volume %s didn't work at %s: %s. Production was not touched.",
			d.Volume, formatMoment(f.Time), strings.TrimSuffix(f.Failure, ".")),
		Hint: fmt.Sprintf("Run 'cube volume backup now %[1]s' for a new backup, and then 'cube volume backup rehearse %[1]s'. The problem ends when a rehearsal passes. If the database can't start without its machine, set rehearse = false in its backup block.", d.Arguments()),
	}), f.Scheduled
}
