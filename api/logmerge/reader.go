package logmerge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
)

// ErrIncomplete means that the logs of some instances could not be read. A notice was sent for each affected instance.
var ErrIncomplete = errors.New("the logs of some instances could not be read")

// Source is the part of api.Cluster that provides the logs.
type Source interface {
	Job(ctx context.Context, name string, q api.Query) (*api.JobStatus, api.ReadMeta, error)
	Allocation(ctx context.Context, id string, q api.Query) (*api.Allocation, api.ReadMeta, error)
	Logs(ctx context.Context, id string, r api.LogRequest) (io.ReadCloser, error)
}

// Output receives the merged logs.
type Output interface {
	// Line and Flush are called from a single goroutine. Flush is called before waiting for more lines.
	Line(Line) error
	Flush() error
	// Notify can be called concurrently with any method. A notice can arrive before earlier lines that are still being
	// sorted.
	Notify(Notice)
}

// Line is a line of an instance's output.
type Line struct {
	Instance *api.Allocation
	Time     time.Time // zero if unknown
	Text     string
	Omitted  int // number of bytes that were dropped because of Request.MaxLine
}

// Request selects the logs to merge.
type Request struct {
	api.LogRequest // applies to each instance
	Job            string
	Task           string // "" for all
	Instance       int    // instance number, or -1 for all
	Allocation     string // if set, the ID of the only instance to read, even if it has been replaced
	MaxLine        int    // if positive, the number of bytes to keep of each line

	// RetryOutages makes the reader keep retrying while the job's status is unavailable. This only helps if the source
	// can fail over to other servers.
	RetryOutages bool
	// HintName returns the job name to use in suggested commands.
	HintName func(job string) string
	Now      func() time.Time
}

// Reader merges the logs from all of a job's instances into a single stream.
type Reader struct {
	source  Source
	request Request // For a periodic or parameterized job, request.Job is its latest run.
	job     string  // the job that was asked for
	isChild bool
	initial *api.JobStatus

	// Only Run uses these fields, and then the goroutine that looks for later instances.
	index       uint64               // of the latest status
	attached    map[string]bool      // allocations whose logs are being shown
	nodes       map[string]*Patience // by name
	limitWarned bool                 // true once NoticeLimit has been sent

	ended atomic.Int32 // number of followed streams that have ended
	*run
}

// run is what the readers of one call of Run share.
type run struct {
	out     Output
	merger  *merger
	streams sync.WaitGroup
	missing atomic.Int32            // number of instances whose logs could not be read
	abort   context.CancelCauseFunc // ends all streams and makes Run return the cause
}

// Open looks up the instances. It returns CodeNotFound if the job, task or instance doesn't exist.
func Open(ctx context.Context, source Source, request Request) (*Reader, error) {
	request.Timestamps = true // Timestamps are needed to sort the lines.
	r := &Reader{source: source, request: request, job: request.Job, attached: map[string]bool{},
		nodes: map[string]*Patience{}}
	var err error
	r.initial, r.index, err = r.status(ctx, 0)
	if err == nil && r.initial.Job.Launches() {
		r.initial, r.index, err = r.latestChild(ctx, r.initial)
	}
	if err != nil {
		return nil, err
	}
	if request.Allocation != "" && len(r.initial.Allocations) == 0 {
		return nil, api.Errorf(api.CodeNotFound, "instance %.8s and its logs are no longer kept", request.Allocation)
	}
	if request.Instance >= 0 && len(r.initial.Allocations) == 0 {
		return nil, api.Errorf(api.CodeNotFound, "job %q has no instance %d", r.request.Job, request.Instance)
	}
	return r, nil
}

// latestChild returns the newest child of a periodic or parameterized job. The parent job has no instances of its own,
// so logs are read from its latest run.
func (r *Reader) latestChild(ctx context.Context, parent *api.JobStatus) (*api.JobStatus, uint64, error) {
	if parent.Launches == nil || len(parent.Launches.Children) == 0 {
		return nil, 0, api.Errorf(api.CodeNotFound, "job %q has not run yet. To run it now: cube task dispatch %s",
			r.request.Job, r.request.HintName(r.request.Job))
	}
	r.request.Job = parent.Launches.Children[0].Name
	r.isChild = true
	return r.status(ctx, 0)
}

// Instances returns the instances that matched the request when the reader was opened. It must not be called after Run.
func (r *Reader) Instances() []*api.Allocation { return r.initial.Allocations }

// Run merges the logs of one or more readers, and writes them to out. The readers must all follow, or none. When
// following, it returns once all jobs have finished. A reader must only run once.
func Run(ctx context.Context, out Output, readers ...*Reader) error {
	follow := readers[0].request.Follow
	caller := ctx
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	shared := &run{out: out, merger: newMerger(out, mergeTimeout, readers[0].request.Now), abort: abort}
	if follow {
		shared.merger.maxDelay = followDelay
	}
	// The merger starts once it has all streams. Otherwise, it would write the first job's lines before the others'.
	for _, r := range readers {
		r.run = shared
		r.start(ctx)
	}
	written := make(chan error, 1)
	go func() {
		written <- shared.merger.run(ctx)
		abort(nil)
	}()
	shared.streams.Wait()
	shared.merger.finish()
	err := cmp.Or(<-written, caller.Err())
	if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
		return cause
	}
	if err != nil {
		return err
	}
	if !follow && shared.missing.Load() > 0 {
		return ErrIncomplete
	}
	return nil
}

// start attaches the instances that Open has found, and starts looking for later ones if the reader follows.
func (r *Reader) start(ctx context.Context) {
	if r.isChild {
		r.notify(Notice{Kind: NoticeLatestRun, Message: "Showing the latest run, " + r.request.Job})
	}
	status := r.initial
	r.initial = nil // Avoid keeping a large job's status in memory for the lifetime of the stream.
	if !r.request.Follow {
		r.showOnce(ctx, status)
		return
	}
	r.followCurrent(ctx, status, r.request.LogRequest)
	r.notifyIfEmpty()
	if jobFinished(status) {
		return
	}
	r.streams.Go(func() {
		if err := r.followLater(ctx); err != nil {
			r.abort(err)
		}
	})
}

func (r *Reader) followCurrent(ctx context.Context, status *api.JobStatus, request api.LogRequest) {
	allocs := allocsToFollow(r.selectAllocs(status), request.Part)
	r.attach(ctx, append(allocs, r.endedSince(status)...), request, r.follow)
}

// followLater streams the whole logs of the instances that start later, until the job finishes.
func (r *Reader) followLater(ctx context.Context) error {
	request := r.request.LogRequest
	request.Tail = -1
	for {
		status, index, err := r.next(ctx, r.index)
		if err != nil {
			return err
		}
		r.index = index
		r.followCurrent(ctx, status, request)
		if jobFinished(status) {
			return nil
		}
	}
}

func (r *Reader) notify(n Notice) {
	n.Job, n.Task = r.job, r.request.Task
	r.out.Notify(n)
}

// showOnce shows the logs without following them.
func (r *Reader) showOnce(ctx context.Context, status *api.JobStatus) {
	// Include all non-terminal instances. During an update or after a failed one, an older instance in the slot may
	// still be serving traffic.
	live := slices.DeleteFunc(slices.Clone(status.Allocations), func(a *api.Allocation) bool {
		return a.Phase.Terminal()
	})
	latest := api.OnePerSlot(r.selectAllocs(status), status.Job.Version)
	r.attach(ctx, slices.Concat(latest, live, r.endedSince(status)), r.request.LogRequest,
		func(ctx context.Context, a *api.Allocation, f *Follower) {
			streamErr, err := f.Copy(ctx)
			r.reportMissing(ctx, a, f, errors.Join(streamErr, err))
		})
	r.notifyIfEmpty()
}

func (r *Reader) notifyIfEmpty() {
	if len(r.attached) == 0 {
		r.notify(Notice{Kind: NoticeNoInstances, Message: "No instance has logs: none has started yet, or its node was removed"})
	}
}

// attach starts a log stream for each allocation that doesn't have one yet.
func (r *Reader) attach(ctx context.Context, allocs []*api.Allocation, request api.LogRequest,
	show func(context.Context, *api.Allocation, *Follower)) {
	// Open all streams before reading from any. Otherwise, the merger could write the first instance's lines without
	// waiting for the others.
	opened := make(chan struct{})
	defer close(opened)
	for _, a := range allocs {
		if r.attached[a.ID] || !MayHaveLogs(a, request.Part) {
			continue
		}
		if len(r.attached)-int(r.ended.Load()) >= MaxInstances {
			if !r.limitWarned {
				r.notify(Notice{Kind: NoticeLimit,
					Message: fmt.Sprintf("Showing only the first %d instances", MaxInstances)})
			}
			r.limitWarned = true
			return
		}
		r.attached[a.ID] = true
		to := r.merger.open(ctx, a)
		if r.request.MaxLine > 0 {
			timestampLength := len(api.AppendLogTime(nil, time.Unix(1, 0)))
			to.Limit = r.request.MaxLine + timestampLength
		}
		if r.nodes[a.NodeName] == nil {
			r.nodes[a.NodeName] = &Patience{}
		}
		f := &Follower{Source: r.source, ID: a.ID, Name: a.Name, Node: a.NodeName, Request: request, To: to,
			Notify: r.notify, resume: to.resume, patience: r.nodes[a.NodeName]}
		to.gap = f.notifyGap
		f.notify(NoticeAttached, "%s (%.8s) on %s", a.Name, a.ID, a.NodeName)
		r.streams.Go(func() {
			<-opened
			show(ctx, a, f)
			r.reportMissing(ctx, a, f, to.Close())
		})
	}
}

// next is like the status method, but can retry while the servers are unreachable.
func (r *Reader) next(ctx context.Context, index uint64) (*api.JobStatus, uint64, error) {
	for warned := false; ; warned = true {
		status, newIndex, err := r.status(ctx, index)
		retryable := r.request.RetryOutages && api.IsTransient(err)
		if !retryable || ctx.Err() != nil {
			return status, newIndex, err
		}
		if !warned && api.IsOutage(err) {
			r.notify(Notice{Kind: NoticeOutage, Message: "Servers unreachable, retrying: " + err.Error()})
		}
		if !signal.Pause(ctx, retryPause) {
			return nil, 0, ctx.Err()
		}
		index = 0 // Reset the index so that the retry returns immediately.
	}
}

// status runs a blocking query for the job and filters the result by task and instance.
func (r *Reader) status(ctx context.Context, index uint64) (*api.JobStatus, uint64, error) {
	status, meta, err := r.source.Job(ctx, r.request.Job, api.Query{Index: index})
	if err == nil {
		status, err = status.OnlyTask(r.request.Task)
	}
	if err != nil {
		return nil, 0, err
	}
	if slot, id := r.request.Instance, r.request.Allocation; slot >= 0 || id != "" {
		one := *status
		one.Allocations = slices.DeleteFunc(slices.Clone(status.Allocations), func(a *api.Allocation) bool {
			otherSlot := slot >= 0 && a.Slot != slot
			otherID := id != "" && a.ID != id
			return otherSlot || otherID
		})
		status = &one
	}
	return status, meta.Index, nil
}

// follow streams a single instance's logs until the instance exits. Errors do not affect the other streams.
func (r *Reader) follow(ctx context.Context, a *api.Allocation, f *Follower) {
	err := f.Follow(ctx)
	r.ended.Add(1)
	r.reportMissing(ctx, a, f, err)
	if err != nil || ctx.Err() != nil {
		return
	}
	if !a.Phase.Terminal() && !f.endReported {
		f.notify(NoticeEnded, "%s (%.8s) has ended", a.Name, a.ID)
	}
}

// reportMissing warns that some or all of an instance's logs could not be read.
func (r *Reader) reportMissing(ctx context.Context, a *api.Allocation, f *Follower, err error) {
	if err == nil || ctx.Err() != nil {
		return
	}
	if a.Phase.Terminal() && api.CodeOf(err) == api.CodeNotFound {
		f.notify(NoticeArchived, "%s (%.8s) has been cleaned up, so only a search finds its output", a.Name, a.ID)
		return
	}
	switch api.CodeOf(err) {
	case api.CodeForbidden, api.CodeUnauthenticated, api.CodeTokenReplaced:
		r.abort(err) // the other instances would fail in the same way
		return
	}
	r.missing.Add(1)
	r.notify(Notice{Kind: NoticeFailed, ID: a.ID, Name: a.Name, Silent: errors.Is(err, ErrSilent),
		Message: fmt.Sprintf("Error reading logs for %s (%.8s): %s", a.Name, a.ID, err)})
}
