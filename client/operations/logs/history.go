package logs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"cube/api"
	"cube/api/logmerge"
	"cube/client/core/instance"
	"cube/client/core/runner"
	"cube/client/driver"
	"cube/client/driver/transcript"
	"cube/client/operations/logs/logstore"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

const (
	sweepInterval = time.Minute
	maxCopies     = 4 // at once; each keeps the engine busy
	maxCopyTime   = 10 * time.Minute
	maxSearches   = 8 // at once; each uses at most one core
	// A removal waits copyWait for the copy. It is then postponed, so that the next start can go first.
	copyWait = 250 * time.Millisecond
	// patientCopyWait replaces copyWait if the allocation has ended, or if the removal can't be postponed. Such a
	// removal goes ahead after the wait, and the copy continues with the files that it has open.
	patientCopyWait = 5 * time.Second
)

var errCopyingLogs = errors.New("the instance's logs are still being copied")

// History copies each container's log to the store, while it runs and before it is removed, and answers searches.
type History struct {
	cfg      Config
	store    *logstore.Store
	copiers  share.ByRoot
	searches *semaphore.Weighted
	copies   map[driver.Handle]chan struct{} // closed when done; only the runner's goroutine uses the map
	writing  driver.Locks                    // held during a copy

	appenders share.ByRoot
	watched   map[driver.Handle]*watchedLog // only the runner's goroutine uses the map
	freedAt   atomic.Pointer[time.Time]     // see Free
}

// NewHistory returns a History. Without a data directory, it only searches the containers that exist.
func NewHistory(cfg Config, limits logstore.Limits) *History {
	dir := ""
	if cfg.Dir != nil {
		dir = filepath.Join(cfg.Dir.Path(), "logs")
	}
	return &History{cfg: cfg, store: logstore.New(dir, limits), copies: map[driver.Handle]chan struct{}{},
		watched: map[driver.Handle]*watchedLog{}, searches: semaphore.NewWeighted(maxSearches)}
}

// SetLimits changes how much is kept. It is safe for concurrent use.
func (h *History) SetLimits(l logstore.Limits) { h.store.SetLimits(l) }

// Feature makes removals wait for the copy.
func (h *History) Feature() *runner.Feature { return &runner.Feature{Removing: h.beforeRemoval} }

// hasLogs is false for a console, and for a container whose job is unknown.
func hasLogs(r *runner.Loop, a *instance.Allocation) bool {
	return r.Job(a) != nil && !r.Job(a).IsConsole() && r.Driver(a) != nil
}

func containerOf(r *runner.Loop, a *instance.Allocation, key driver.Key) logstore.Container {
	job, d := r.Job(a), r.Driver(a)
	c := logstore.Container{Source: logstore.Source{Job: cmp.Or(job.Parent, job.Name), Created: job.CreateIndex,
		Task: a.Task(), Slot: a.Slot(), ID: r.FormatID(a.ID()), Part: key.Part, Run: key.Run()}}
	if job.Parent != "" {
		c.Child = job.Name
	}
	c.Records = func(ctx context.Context) (io.ReadCloser, error) {
		return d.Logs(ctx, key.Allocation, api.LogRequest{Tail: -1, Part: key.Part, Records: true, Unfinished: true,
			Runs: &api.LogRuns{From: key.Run(), Before: key.Run() + 1, Resumed: true}})
	}
	if rotator, ok := d.(driver.SilentRotator); ok && r.Task(a) != nil {
		options := optionsOf(r.Task(a), key.Part)
		c.DetectRotation = func() func([]byte) bool { return rotator.DetectRotation(options) }
	}
	return c
}

func optionsOf(t *api.Task, part string) map[string]any {
	for i := range t.Parts {
		if t.Parts[i].Name == part {
			return t.Parts[i].Config
		}
	}
	return t.Config
}

func (h *History) beforeRemoval(r *runner.Loop, a *instance.Allocation) func(driver.Handle) error {
	if h.cfg.Dir == nil || !hasLogs(r, a) {
		return nil
	}
	if r.MustMakeRoom(a) { // The log may be what fills the disk, and copying that would take minutes.
		h.unwatch(a.Old()[0])
		delete(h.copies, a.Old()[0])
		return nil
	}
	ctx, c := r.Context(), containerOf(r, a, a.Old()[0].Key)
	pilingUp := len(a.Old()) > 1 && !a.Ended() // In a crash loop, containers must not pile up.
	urgent := a.Replacing() || r.Closing() || pilingUp
	wait := copyWait
	if urgent || a.Ended() {
		wait = patientCopyWait
	}
	return func(old driver.Handle) error {
		var done <-chan struct{}
		if err := h.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) { done = h.copy(r, old, c, urgent) }); err != nil {
			return err
		}
		select {
		case <-done:
		case <-time.After(wait):
			if !urgent {
				return errCopyingLogs
			}
		}
		h.cfg.Runner.Post(func(*runner.Loop) { delete(h.copies, old) })
		return ctx.Err()
	}
}

// copy starts the copy of a stopped container's log, unless an earlier attempt to remove it has done so.
func (h *History) copy(r *runner.Loop, old driver.Handle, c logstore.Container, urgent bool) <-chan struct{} {
	if done := h.copies[old]; done != nil {
		return done
	}
	ctx, done := r.Context(), make(chan struct{})
	h.copies[old] = done
	h.unwatch(old)
	r.Go(func(*runner.Handle) {
		defer close(done)
		if !urgent {
			namespace := api.RootNamespaceOf(c.Job)
			if h.copiers.Wait(ctx, namespace, share.Soft(maxCopies)) != nil {
				return
			}
			defer h.copiers.Release(namespace, 1)
		}
		unlock, err := h.writing.Lock(ctx, old.Key)
		if err != nil {
			return
		}
		defer unlock()
		limited, cancel := context.WithTimeout(ctx, maxCopyTime)
		defer cancel()
		if err := h.store.Finish(limited, c); err != nil && ctx.Err() == nil {
			h.cfg.Log.Warn("failed to keep an instance's logs", "job", c.Job, "allocation", c.ID, "error", err)
		}
	})
	return done
}

// Search implements rpc.Worker.SearchLogs.
func (h *History) Search(ctx context.Context, q rpc.LogSearch) iter.Seq[api.LogEntry] {
	return func(yield func(api.LogEntry) bool) {
		// Searches don't queue, or two of them could wait for each other on different nodes.
		if !h.searches.TryAcquire(1) {
			yield(logmerge.NoticeFailed.Entry("its lines are missing, because too many searches are running: try again"))
			return
		}
		defer h.searches.Release(1)
		ctx, cancel := context.WithTimeout(ctx, api.MaxSearchTime)
		defer cancel()
		var live []logstore.Container
		var entries iter.Seq[api.LogEntry]
		err := h.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) { live = containersOf(r, q.Job) })
		if err == nil {
			entries, err = h.store.Search(ctx, q, live)
		}
		if err != nil {
			yield(logmerge.NoticeFailed.Entry("its lines are missing: %s", err))
			return
		}
		entries(yield)
	}
}

func containersOf(r *runner.Loop, job string) (all []logstore.Container) {
	for a := range r.Allocations() {
		if !hasLogs(r, a) || cmp.Or(r.Job(a).Parent, a.Job()) != job {
			continue
		}
		for _, m := range a.Containers() {
			for _, old := range m.Old() {
				all = append(all, containerOf(r, a, old.Key))
			}
			if m.HasInstance() {
				all = append(all, containerOf(r, a, m.Instance().Key))
			}
		}
	}
	slices.SortStableFunc(all, func(a, b logstore.Container) int {
		return cmp.Or(cmp.Compare(a.Task, b.Task), cmp.Compare(a.Slot, b.Slot))
	})
	return all
}

// Free deletes about this many bytes of logs, because the disk is almost full. While the calls keep coming, running
// containers are not copied.
func (h *History) Free(bytes int64) {
	now := time.Now()
	h.freedAt.Store(&now)
	h.warn(h.store.Free(bytes))
}

// Sweep deletes old logs, and those of purged jobs, until ctx is done.
func (h *History) Sweep(ctx context.Context, purged func(context.Context, []string) (*rpc.PurgeAnswer, error)) {
	for signal.Pause(ctx, sweepInterval) {
		h.warn(h.store.Trim(time.Now()))
		if jobs := h.store.Jobs(); len(jobs) > 0 {
			call, cancel := context.WithTimeout(ctx, sweepInterval)
			if answer, err := purged(call, jobs); err == nil {
				h.purge(ctx, answer.Before)
			}
			cancel()
		}
	}
}

// purge deletes the logs of purged jobs. That includes the last lines that ended allocations keep in their own
// directories. For each job name, before has the create index below which the job is purged.
func (h *History) purge(ctx context.Context, before map[string]uint64) {
	var dirs []string
	err := h.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) {
		for a := range r.Allocations() {
			j := r.Job(a)
			if j == nil || !a.Ended() {
				continue
			}
			if j.CreateIndex < before[cmp.Or(j.Parent, j.Name)] {
				dirs = append(dirs, h.cfg.Dir.Allocation(r.FormatID(a.ID())))
			}
		}
	})
	if err != nil {
		return
	}
	for _, dir := range dirs {
		h.warn(transcript.DeleteKept(dir))
	}
	for job, index := range before {
		h.warn(h.store.Purge(job, index))
	}
}

func (h *History) warn(err error) {
	if err != nil {
		h.cfg.Log.Warn("failed to delete old logs", "error", err)
	}
}
