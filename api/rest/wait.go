package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/internal/lib/signal"
)

// watchWait is the longest that a query of WatchJob blocks. It bounds the time needed to notice a dead agent.
const watchWait = time.Minute

// The reasons why [Client.Wait] can end without success. Test for them with errors.Is.
var (
	ErrFailed     = errors.New("the version has failed")
	ErrReverted   = errors.New("the version has failed, and a revert has replaced it")
	ErrSuperseded = errors.New("the job has a newer version")
	ErrHeld       = errors.New("the deployment must be promoted or resumed") // see api.Readiness.Needs
)

// WaitError says why a version of a job is not ready.
type WaitError struct {
	Err     error          // ErrFailed, ErrReverted, ErrSuperseded, ErrHeld or the context's error
	Summary string         // one line that names the job
	Reasons []string       // why its instances are not ready
	Status  *api.JobStatus // the last one that was read
}

// Error returns the summary and the reasons in one line.
func (e *WaitError) Error() string {
	if len(e.Reasons) == 0 {
		return e.Summary
	}
	reasons := strings.Join(e.Reasons, "; ")
	oneLine := strings.Join(strings.Fields(reasons), " ")
	return e.Summary + ": " + oneLine
}

// Unwrap returns e.Err.
func (e *WaitError) Unwrap() error { return e.Err }

// Wait blocks until the servers say that each job's version is ready: a service is rolled out and healthy, and a batch
// job is complete. Pass it the Jobs that [Client.RegisterJobs], [Client.DispatchJob] or a similar method has returned.
// A Version of 0 means the current one.
//
// It returns a [*WaitError] for the first job that has failed, has been replaced, waits for a person, or isn't ready
// when ctx ends. Cube may keep trying after a failure; see [api.Readiness.Retrying]. Once it has read a job, Wait
// keeps retrying during an outage, so give ctx a deadline.
func (c *Client) Wait(ctx context.Context, jobs ...api.RegisteredJob) error {
	for _, job := range jobs {
		if err := c.waitFor(ctx, job.Name, job.Version); err != nil {
			return err
		}
	}
	return nil
}

func (c *Client) waitFor(ctx context.Context, name string, version uint64) error {
	var last *api.JobStatus
	var outage error
	for status, err := range WatchJob(ctx, c, name) {
		outage = err
		if err != nil {
			if last == nil || !api.IsTransient(err) {
				return err
			}
			continue
		}
		last = status
		version = cmp.Or(version, status.Job.Version)
		if status.Job.Version < version {
			continue // A server may lag behind.
		}
		r := status.Readiness
		switch {
		case status.Job.Version > version:
			return Superseded(status, version)
		case r.Needs != "":
			summary := fmt.Sprintf("%s. To go on, run 'cube deployment %s %s'", r.Summary, r.Needs, name)
			return &WaitError{Err: ErrHeld, Summary: summary, Status: status}
		case r.State == api.ReadinessFailed:
			return &WaitError{ErrFailed, r.Summary, r.Reasons, status}
		case r.State == api.ReadinessReady:
			return nil
		}
	}
	if last == nil {
		return fmt.Errorf("failed to read job %q: %w", name, ctx.Err())
	}
	reasons := last.Readiness.Reasons
	if outage != nil {
		reasons = []string{outage.Error()}
	}
	return &WaitError{ctx.Err(), fmt.Sprintf("%v: %s", ctx.Err(), last.Readiness.Summary), reasons, last}
}

// Superseded explains what has become of a version that is older than the one in status.
func Superseded(status *api.JobStatus, version uint64) *WaitError {
	job := status.Job
	if d := status.Deployment; d != nil && d.Automatic && d.Before == version {
		summary := fmt.Sprintf("job %q version %d failed and was replaced by version %d", job.Name, version,
			job.Version)
		return &WaitError{ErrReverted, summary, []string{wording.Reason(job.Origin)}, status}
	}
	if status.RolledBack == version { // Another job of the same run has failed.
		summary := fmt.Sprintf("job %q version %d was rolled back", job.Name, version)
		return &WaitError{ErrReverted, summary, []string{wording.Reason(job.Origin)}, status}
	}
	why := &WaitError{Err: ErrSuperseded, Status: status,
		Summary: fmt.Sprintf("job %q version %d was overtaken by %s", job.Name, version, job.Attribution())}
	if job.Origin != "" {
		why.Reasons = []string{wording.Reason(job.Origin)}
	}
	return why
}

// WatchJob yields a job's status now and whenever it may have changed, until ctx ends. After it has yielded an error,
// it tries again. Use it instead of [Client.Wait] to show progress.
func WatchJob(ctx context.Context, client api.Jobs, name string) iter.Seq2[*api.JobStatus, error] {
	return func(yield func(*api.JobStatus, error) bool) {
		var q api.Query
		for {
			status, meta, err := client.Job(ctx, name, q)
			if ctx.Err() != nil || !yield(status, err) {
				return
			}
			if err != nil && !signal.Pause(ctx, retryPause) {
				return
			}
			q = api.Query{} // After an error, the next query returns at once.
			if err == nil {
				recheckIn := cmp.Or(status.Readiness.RecheckIn, watchWait)
				q = api.Query{Index: meta.Index, Wait: min(watchWait, recheckIn)}
			}
		}
	}
}
