package api

import (
	"strings"
	"time"

	"cube/api/cron"
	"cube/api/reason"
)

// Values of Periodic.OnMissed, which specifies what happens to launches that were missed because the cluster had no
// leader.
const (
	MissedSkip = "skip" // skip them
	MissedRun  = "run"  // run only the most recent one, unless it was due before a restored cluster resumed
)

// Periodic configures a job to run on a schedule. Each launch creates a child job with the same specification. The
// periodic job itself has no instances.
type Periodic struct {
	// Crons holds the cron expressions (see package cron). If several are due at the same time, the job is launched
	// only once. It is required. It is never empty.
	Crons    []string
	TimeZone string `json:",omitempty"` // IANA name; defaults to UTC
	// ProhibitOverlap skips a launch while an earlier run is unfinished. It defaults to true.
	ProhibitOverlap *bool  `json:",omitempty"`
	OnMissed        string // the servers set the default at submission
}

// AllowsOverlap reports whether a run may start while an earlier one is unfinished.
func (p *Periodic) AllowsOverlap() bool { return p.ProhibitOverlap != nil && !*p.ProhibitOverlap }

// RunsOnce reports whether t belongs to a periodic job or to one of its runs, and asks for no retries. Once the program
// of such an instance may have begun, neither its node nor the scheduler starts it again, however it ends.
func (j *Job) RunsOnce(t *Task) bool {
	if j.Periodic == nil && !j.Scheduled {
		return false
	}
	neverRestarts := t.Restart.Attempts == 0 && t.Restart.Mode == RestartFail
	return neverRestarts && t.Reschedule.Attempts == 0
}

const maxCrons = 32

// maxPeriodicName is the maximum length of a periodic job's name. It leaves room for the timestamp appended to child
// job names.
const maxPeriodicName = MaxNameLength - len("-20060102-1504")

// Launches reports whether the job launches other jobs instead of running instances itself.
func (j *Job) Launches() bool { return j.Periodic != nil || j.Parameterized != nil }

// Launched records the most recent scheduled launch, whether it ran or was skipped.
type Launched struct {
	Time time.Time
	Note Reason `json:",omitempty"` // why the launch was skipped; empty if it was not skipped
	// Blocked is set if the skipped launch is more than an occasional overlap.
	Blocked bool `json:",omitempty"`
	// BlockedSince is the time of the first launch that was skipped for the run that is still running.
	BlockedSince time.Time `json:",omitzero"`
}

// Blocker returns the run that was still running when the launch was due, or "".
func (l *Launched) Blocker() string {
	run, _ := reason.JobStillRuns.Parse(reason.Only(l.Note, reason.JobStillRuns))
	return run
}

// LaunchStatus is the status of a job that launches other jobs.
type LaunchStatus struct {
	Next     []time.Time    `json:",omitempty"` // the next few scheduled times
	Children []JobSummary   `json:",omitempty"` // newest first, at most MaxShownChildren
	Counts   map[string]int `json:",omitempty"` // number of children by status; zero counts are omitted
}

// MaxShownChildren is the maximum number of child jobs listed in a LaunchStatus.
const MaxShownChildren = 100

// Total returns the number of children.
func (s *LaunchStatus) Total() (n int) {
	for _, count := range s.Counts {
		n += count
	}
	return n
}

// Next returns the next launch time after the given time, in the job's time zone. It returns an error if the job has
// not been validated or the time zone is not available on this machine.
func (p *Periodic) Next(after time.Time) (next time.Time, err error) {
	z, err := cron.LoadZone(p.TimeZone)
	if err != nil {
		return next, err
	}
	for _, line := range p.Crons {
		s, err := cron.Parse(line)
		if err != nil {
			return time.Time{}, err
		}
		if t := s.Next(after, z); next.IsZero() || t.Before(next) {
			next = t
		}
	}
	return next, nil
}

// Local formats t in the job's time zone, falling back to UTC if that zone is not available on this machine.
func (p *Periodic) Local(t time.Time) string {
	z, err := cron.LoadZone(p.TimeZone)
	if err != nil {
		z = time.UTC
	}
	return t.In(z).Format("2006-01-02 15:04 MST")
}

func (p *Periodic) canonicalize() {
	if p.TimeZone == "UTC" {
		p.TimeZone = ""
	}
	if !p.AllowsOverlap() {
		p.ProhibitOverlap = nil
	}
	for i, line := range p.Crons {
		p.Crons[i] = strings.Join(strings.Fields(line), " ")
	}
}

func (j *Job) validateLaunches() error {
	p := j.Periodic
	if p == nil {
		return nil
	}
	switch {
	case !j.Type.Completes():
		return inBlock("periodic",
			errorAt("", "periodic is only allowed in batch and sysbatch jobs: a %s job runs until it is stopped",
				j.Type))
	case len(ShortName(j.Name)) > maxPeriodicName:
		return inBlock("periodic",
			errorAt("",
				"the name of a periodic job must be at most %d characters: each run appends a timestamp",
				maxPeriodicName))
	case len(p.Crons) == 0:
		return inBlock("periodic", errorAt("crons", `crons is required: specify cron expressions, such as ["30 2 * * *"]`))
	case len(p.Crons) > maxCrons:
		return inBlock("periodic", tooMany("crons", "crons", maxCrons, len(p.Crons)))
	case p.OnMissed != "" && p.OnMissed != MissedSkip && p.OnMissed != MissedRun:
		return inBlock("periodic", notOneOf("on_missed", p.OnMissed, MissedSkip, MissedRun))
	}
	if _, err := cron.LoadZone(p.TimeZone); err != nil {
		return inBlock("periodic", errorAt("time_zone", "%w", err))
	}
	for _, line := range p.Crons {
		if _, err := cron.Parse(line); err != nil {
			return inBlock("periodic", errorAt("crons", "crons: %w", err))
		}
	}
	return nil
}
