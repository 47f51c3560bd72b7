package command

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"cube/api"
	"cube/internal/signal"

	"github.com/charmbracelet/x/ansi"
)

// maxLogStreams limits the number of concurrent log streams, since each one needs its own connection.
const maxLogStreams = 256

// logReader merges the logs from all of a job's instances into a single stream.
type logReader struct {
	*session
	cluster   api.Cluster
	request   api.LogRequest
	job, task string
	instance  int // instance number, or -1 for all
	merger    *logMerger

	// The fields below are only accessed by the run method.
	attached    map[string]bool // allocations whose logs are being shown
	limitWarned bool            // true once the maxLogStreams warning has been printed
	padding     int             // length of the longest name so far

	ended   atomic.Int32 // number of followed streams that have ended
	missing atomic.Int32 // number of instances whose logs could not be read

	abort context.CancelCauseFunc // ends all streams and makes run return the cause
}

// latestChild returns the newest child of a periodic or parameterized job. The parent job has no instances of its own,
// so logs are read from its latest run.
func (l *logReader) latestChild(ctx context.Context, parent *api.JobStatus) (*api.JobStatus, uint64, error) {
	if parent.Launches == nil || len(parent.Launches.Children) == 0 {
		return nil, 0, api.Errorf(api.CodeNotFound, "job %q has not run yet. To run it now: cube task dispatch %s",
			l.job, l.hintName(l.job))
	}
	l.job = parent.Launches.Children[0].Name
	fmt.Fprintf(l.Stderr, "Showing the latest run, %s. To see all runs, run 'cube task status %s'\n", l.job,
		l.hintName(parent.Job.Name))
	return l.status(ctx, 0)
}

func (l *logReader) run(ctx context.Context) error {
	status, index, err := l.status(ctx, 0)
	if err == nil && status.Job.Launches() {
		status, index, err = l.latestChild(ctx, status)
	}
	if err != nil {
		return err
	}
	if l.instance >= 0 && len(status.Allocations) == 0 {
		return api.Errorf(api.CodeNotFound, "job %q has no instance %d", l.job, l.instance)
	}
	for _, a := range status.Allocations {
		l.padding = max(l.padding, ansi.StringWidth(a.Name))
	}
	ctx, l.abort = context.WithCancelCause(ctx)
	defer l.abort(nil)
	written := make(chan error, 1)
	go func() {
		written <- l.merger.run(ctx)
		l.abort(nil)
	}()
	var streams sync.WaitGroup
	if l.request.Follow {
		err = l.followAll(ctx, status, index, &streams)
	} else {
		l.showOnce(ctx, status, &streams)
	}
	if err != nil {
		l.abort(err)
	}
	streams.Wait()
	l.merger.finish()
	err = errors.Join(<-written, err)
	if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
		return cause
	}
	if err != nil {
		return err
	}
	if !l.request.Follow && l.missing.Load() > 0 {
		return exitCode(exitError)
	}
	return nil
}

// followAll streams logs from all instances, including any that start later, until the job finishes.
func (l *logReader) followAll(ctx context.Context, status *api.JobStatus, index uint64, streams *sync.WaitGroup) error {
	for tail := l.request.Tail; ; tail = -1 { // show the full log for instances that start later
		request := l.request
		request.Tail = tail
		l.attach(ctx, append(allocsToFollow(l.selectAllocs(status), l.request.Part), l.replaced(status)...), streams,
			func(a *api.Allocation, out *logFollower) {
				out.request = request
				l.follow(ctx, a, out)
			})
		if jobFinished(status) {
			return nil
		}
		var err error
		if status, index, err = l.next(ctx, index); err != nil {
			return err
		}
	}
}

// showOnce shows the logs without following them.
func (l *logReader) showOnce(ctx context.Context, status *api.JobStatus, streams *sync.WaitGroup) {
	// Include all non-terminal instances. During an update or after a failed one, an older instance in the slot may
	// still be serving traffic.
	live := slices.DeleteFunc(slices.Clone(status.Allocations), func(a *api.Allocation) bool {
		return a.Phase.Terminal()
	})
	latest := onePerSlot(l.selectAllocs(status), status.Job.Version)
	l.attach(ctx, slices.Concat(latest, live, l.replaced(status)), streams,
		func(a *api.Allocation, out *logFollower) {
			streamErr, err := out.copy(ctx)
			l.reportMissing(ctx, a, errors.Join(streamErr, err))
		})
	if len(l.attached) == 0 {
		fmt.Fprintln(l.Stderr, "No instances have started yet")
	}
}

// attach starts a log stream for each allocation that doesn't have one yet.
func (l *logReader) attach(ctx context.Context, allocs []*api.Allocation, streams *sync.WaitGroup,
	show func(*api.Allocation, *logFollower)) {
	// Open all streams before reading from any. Otherwise, the merger could print the first instance's lines without
	// waiting for the others.
	opened := make(chan struct{})
	defer close(opened)
	for _, a := range allocs {
		if l.attached[a.ID] || !mayHaveLogs(a, l.request.Part) {
			continue
		}
		if len(l.attached)-int(l.ended.Load()) >= maxLogStreams {
			if !l.limitWarned {
				fmt.Fprintf(l.Stderr,
					"Showing only the first %d instances. Use -instance to select a different instance\n",
					maxLogStreams)
			}
			l.limitWarned = true
			return
		}
		l.attached[a.ID] = true
		name := printable(a.Name)
		prefix := l.style.instance(a.Slot, name+strings.Repeat(" ", max(0, l.padding-ansi.StringWidth(name)))+" | ")
		to := l.merger.open(ctx, prefix)
		out := &logFollower{session: l.session, cluster: l.cluster, id: a.ID, name: a.Name, request: l.request, to: to,
			resume: to.resume}
		to.gap = out.warnOfGap
		streams.Go(func() {
			<-opened
			show(a, out)
			l.reportMissing(ctx, a, to.Close())
		})
	}
}

// next is like the status method, but retries while the servers are unreachable.
func (l *logReader) next(ctx context.Context, index uint64) (*api.JobStatus, uint64, error) {
	for warned := false; ; warned = true {
		status, now, err := l.status(ctx, index)
		if err == nil || !isTransient(err) || ctx.Err() != nil {
			return status, now, err
		}
		if !warned && isOutage(err) {
			fmt.Fprintf(l.Stderr, "Servers unreachable, retrying: %s\n", printable(err.Error()))
		}
		if !signal.Pause(ctx, retryPause) {
			return nil, 0, ctx.Err()
		}
		index = 0 // Reset the index so that the retry returns immediately.
	}
}

// selectAllocs returns the allocations whose logs should be shown. Unless -instance is set, it skips terminal
// allocations whose slots have been removed from the job.
func (l *logReader) selectAllocs(status *api.JobStatus) []*api.Allocation {
	if l.instance >= 0 {
		return status.Allocations
	}
	return slices.DeleteFunc(slices.Clone(status.Allocations), func(a *api.Allocation) bool {
		task := status.Job.Task(a.Task)
		return a.Phase.Terminal() && (task == nil || a.Slot >= status.Job.Slots(task))
	})
}

// status runs a blocking query for the job and filters the result by task and instance.
func (l *logReader) status(ctx context.Context, index uint64) (*api.JobStatus, uint64, error) {
	status, meta, err := l.cluster.Job(ctx, l.job, api.Query{Index: index})
	if err == nil {
		status, err = onlyTask(status, l.task)
	}
	if err != nil {
		return nil, 0, err
	}
	if l.instance >= 0 {
		one := *status
		one.Allocations = slices.DeleteFunc(slices.Clone(status.Allocations), func(a *api.Allocation) bool {
			return a.Slot != l.instance
		})
		status = &one
	}
	return status, meta.Index, nil
}

// follow streams a single instance's logs until the instance exits. Errors do not affect the other streams.
func (l *logReader) follow(ctx context.Context, a *api.Allocation, out *logFollower) {
	err := out.follow(ctx)
	l.ended.Add(1)
	l.reportMissing(ctx, a, err)
	if err == nil && ctx.Err() == nil && !a.Phase.Terminal() && !out.endReported {
		fmt.Fprintf(l.Stderr, "%s (%s) has ended\n", printable(a.Name), format{}.id(a.ID))
	}
}

// reportMissing warns that some or all of an instance's logs could not be read.
func (l *logReader) reportMissing(ctx context.Context, a *api.Allocation, err error) {
	deleted := a.Phase.Terminal() && api.CodeOf(err) == api.CodeNotFound // the logs were garbage collected
	if err == nil || ctx.Err() != nil || deleted {
		return
	}
	if code := api.CodeOf(err); code == api.CodeForbidden || code == api.CodeUnauthenticated {
		l.abort(err) // the other instances would fail in the same way
		return
	}
	l.missing.Add(1)
	fmt.Fprintf(l.Stderr, "Error reading logs for %s (%s): %s\n", printable(a.Name), format{}.id(a.ID),
		printable(err.Error()))
}

// replaced returns the allocations that terminated after the -since time.
func (l *logReader) replaced(status *api.JobStatus) []*api.Allocation {
	if l.request.Since.IsZero() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(status.Allocations), func(a *api.Allocation) bool {
		return !a.Phase.Terminal() || a.FinishedAt.Before(l.request.Since)
	})
}

// mayHaveLogs reports whether an instance may have logs. Hooks and sidecars can write before the main container starts.
func mayHaveLogs(a *api.Allocation, part string) bool {
	return !a.StartedAt.IsZero() || part != "" && (a.Phase != api.PhasePending || a.Restarts > 0)
}

// allocsToFollow returns all running allocations. For slots with no running allocation, it includes the most recent
// one.
func allocsToFollow(allocs []*api.Allocation, part string) []*api.Allocation {
	var out []*api.Allocation
	have := map[slotKey]bool{}
	for _, live := range []bool{true, false} {
		for _, a := range allocs {
			if !mayHaveLogs(a, part) || a.Phase.Terminal() == live || !live && have[slotOf(a)] {
				continue
			}
			have[slotOf(a)] = true
			out = append(out, a)
		}
	}
	return out
}

// jobFinished reports whether the job has finished and all of its instances have exited.
func jobFinished(status *api.JobStatus) bool {
	switch {
	case status.Job.Stopped, status.Summary.Status == api.JobComplete, status.Summary.Status == api.JobFailed:
	default:
		return false
	}
	return !slices.ContainsFunc(status.Allocations, func(a *api.Allocation) bool { return !a.Phase.Terminal() })
}
