package launch

import (
	"maps"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// Request is a request to launch a periodic or parameterized job, either on schedule or through a dispatch.
type Request struct {
	Name     string
	Time     int64                // scheduled time in Unix seconds; 0 for a dispatch
	Next     int64                `json:",omitempty"` // the scheduled time that follows, in Unix seconds
	Missed   bool                 `json:",omitempty"` // skip the launch because the scheduled time was missed
	Dispatch *api.DispatchRequest `json:",omitempty"`
	By       api.Submitter        `json:",omitzero"`  // see api.Dispatched.By
	Console  *api.ConsoleRequest  `json:",omitempty"` // launch a console, which any job can have

	Rehearsal *api.RehearsalOrder `json:",omitempty"`
}

const (
	// maxBlocked is how long an unfinished run may delay the next one before that is a problem.
	maxBlocked = 15 * time.Minute
	// rareLaunch is the interval from which a single launch that is skipped for another reason is a problem. More
	// frequent jobs must skip two in a row.
	rareLaunch = time.Hour
)

// Jobs provides information about other jobs.
type Jobs struct {
	Exists func(name string) bool     // Exists reports whether the job exists.
	Job    func(name string) *api.Job // Job returns the current version of the job.
	NoRoom error                      // NoRoom is set if the namespace can't store another run.
	// Unplaced is the latest run, if no node can take it. Launches are then skipped. Otherwise, runs would pile up
	// unnoticed, and then start all at once.
	Unplaced string
	// Released is the version that runs while the parent waits for a release step. If it is nil, nothing runs then.
	Released *api.Job
}

// CheckDue returns an error unless the scheduled launch is due. Launch times must be strictly increasing, which guards
// against retries and stale leaders.
func (o *Request) CheckDue(parent *api.Job, now time.Time) error {
	due := time.Unix(o.Time, 0).UTC()
	switch {
	case parent.Periodic == nil || parent.Stopped:
		return api.Errorf(api.CodeConflict, "job %.80q is stopped or is not periodic", o.Name)
	case parent.Launched != nil && !due.After(parent.Launched.Time):
		return api.Errorf(api.CodeConflict, "the launch of job %.80q at %s was already processed", o.Name,
			due.Format(time.RFC3339))
	case due.After(now):
		return api.Errorf(api.CodeInvalid, "launch time %s is in the future", due.Format(time.RFC3339))
	}
	return nil
}

// Launch handles a scheduled launch. It returns the parent, updated with the launch time, and the child job to submit.
// If the launch is skipped, child is nil and the parent records the reason. It fails if CheckDue fails.
func (t *Table) Launch(o *Request, parent *api.Job, jobs Jobs, now time.Time) (updated, child *api.Job, err error) {
	if err := o.CheckDue(parent, now); err != nil {
		return nil, nil, err
	}
	due := time.Unix(o.Time, 0).UTC()
	name := model.LaunchName(o.Name, due)
	note := t.blockedBy(parent, name, jobs)
	switch {
	case o.Missed:
		note = reason.NoLeader.New()
	case t.Count(parent.Name, Active) >= api.MaxUnfinished:
		note = reason.TooManyLaunches.New(api.MaxUnfinished)
	case parent.AwaitsAnyRelease() && jobs.Released == nil:
		note = reason.NotReleased.New(parent.Holds[0].Step(parent.Name))
	case jobs.Unplaced != "":
		note = reason.RunNotPlaced.New(jobs.Unplaced)
	case jobs.NoRoom != nil:
		note = reason.NamespaceFull.New(string(parent.RootNamespace()))
	}
	after := *parent
	if note != "" {
		after.Launched = o.skipped(note, parent.Launched)
		return &after, nil, nil
	}
	after.Launched = &api.Launched{Time: due}
	return &after, jobs.childOf(parent, name, reason.LaunchedFor.New(due.Format(time.RFC3339))), nil
}

// skipped returns the record of a launch that is skipped. last is the record of the launch before, or nil.
func (o *Request) skipped(note api.Reason, last *api.Launched) *api.Launched {
	l := &api.Launched{Time: time.Unix(o.Time, 0).UTC(), Note: note}
	excused := o.Missed || reason.Has(note, reason.NotReleased) // A failed step is a problem of its own.
	if excused || last == nil {
		return l
	}
	if l.Blocker() == "" {
		l.Blocked = last.Note != "" || l.Time.Sub(last.Time) >= rareLaunch
		return l
	}
	l.BlockedSince = l.Time
	if last.Blocker() == l.Blocker() {
		l.BlockedSince = last.BlockedSince
	}
	// The delay lasts until the next launch, even if the run ends now. So a daily job is blocked by its first skip.
	l.Blocked = time.Unix(max(o.Time, o.Next), 0).Sub(l.BlockedSince) > maxBlocked
	return l
}

// blockedBy returns the reason the launch is currently blocked, or "" if it can proceed.
func (t *Table) blockedBy(parent *api.Job, name string, jobs Jobs) api.Reason {
	if jobs.Exists(name) {
		return reason.JobExists.New(name)
	}
	if !parent.Periodic.AllowsOverlap() {
		if other := t.First(parent.Name, Active); other != "" {
			return reason.JobStillRuns.New(other)
		}
	}
	return ""
}

// LaunchedEvent returns the event that records a child job's launch in its parent's timeline. child must be the job's
// first version.
func LaunchedEvent(child *api.Job) model.Event {
	e := model.Event{Type: model.EventLaunched, Index: child.CreateIndex, At: child.SubmittedAt.UnixNano(),
		Job: child.Parent}
	e.Detail = reason.Join(reason.Launched.New(child.Name), child.Origin)
	if d := child.Dispatched; d != nil {
		// Only dispatches are attributed to a user. For a periodic run, SubmittedBy is the user who submitted the
		// parent job.
		e.By = child.SubmittedBy
		if len(d.Meta) > 0 {
			keys := strings.Join(slices.Sorted(maps.Keys(d.Meta)), ", ")
			e.Detail = reason.Join(e.Detail, reason.Metadata.New(keys))
		}
	}
	return e
}

// SkippedEvent returns a timeline event if the parent's most recent launch was skipped. The event has no index.
func SkippedEvent(parent *api.Job) (e model.Event, ok bool) {
	at := parent.Launched
	if at == nil || at.Note == "" {
		return e, false
	}
	return model.Event{Type: model.EventSkipped, At: at.Time.UnixNano(), Job: parent.Name,
		Detail: reason.LaunchSkipped.New(at.Time.UTC().Format(time.RFC3339), at.Note)}, true
}

// FirstLaunch returns the initial value of the Launched field for a new job version, or nil if the job is not periodic.
// The new version only handles launches scheduled after Launched.Time. Earlier launches belong to previous versions.
func FirstLaunch(before, accepted *api.Job, now time.Time) *api.Launched {
	switch {
	case accepted.Periodic == nil:
		return nil
	case before != nil && !before.Stopped && before.Launched != nil:
		return before.Launched
	}
	return &api.Launched{Time: now}
}
