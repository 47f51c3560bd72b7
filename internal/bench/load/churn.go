package load

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/api"
	"cube/api/rest"
)

// Churn stops jobs and starts others at a steady rate. The load is open-loop: it does not back off when the cluster is
// slow, and latency is measured from each job's scheduled submission time. The jobs form a ring. Each tick stops one
// job and resubmits the one that has been stopped the longest.
type Churn struct {
	Jobs     []Job         // all jobs
	Stopped  int           // number of stopped jobs; must be positive
	Interval time.Duration // time between ticks
	Writer   *rest.Client  // receives the writes
	Reader   *rest.Client  // Reader is used for blocking queries and can point to any server.
}

// Round records the timing of one job submission.
type Round struct {
	Due     time.Time // when the job was due to be submitted
	Running time.Time // when all of the job's instances were running
	Stopped Job       // the job that was due to be stopped at the same time
}

// maxInFlight limits the number of outstanding requests. If the cluster falls that far behind, the run fails.
const maxInFlight = 4000

// Prepare stops the first c.Stopped jobs. All jobs must be running.
func (c Churn) Prepare(ctx context.Context) error {
	for _, j := range c.Jobs[:c.Stopped] {
		if _, err := c.Writer.StopJob(ctx, j.Name, api.StopRequest{}, api.WriteMeta{}); err != nil {
			return fmt.Errorf("failed to stop %s: %w", j.Name, err)
		}
	}
	for _, j := range c.Jobs[:c.Stopped] {
		if err := c.awaitStopped(ctx, j); err != nil {
			return err
		}
	}
	return nil
}

// Run churns jobs for duration d, then waits until all started jobs are running and all stopped jobs have terminated.
// The returned rounds are sorted by scheduled submission time. Call Prepare before calling Run.
func (c Churn) Run(ctx context.Context, d time.Duration) ([]Round, error) {
	g, groupCtx := errgroup.WithContext(ctx)
	g.SetLimit(maxInFlight)
	var mu sync.Mutex
	var rounds []Round
	began, ticks := time.Now(), int(d/c.Interval)
	// In a slow cluster, a submission could overtake the job's stop, and the job would never run again.
	busy := make([]chan struct{}, len(c.Jobs))
	inOrder := func(job int, step func() error) bool {
		previous, done := busy[job%len(busy)], make(chan struct{})
		busy[job%len(busy)] = done
		return g.TryGo(func() error {
			defer close(done)
			if previous != nil {
				<-previous
			}
			return step()
		})
	}
	for i := range ticks {
		due := began.Add(time.Duration(i) * c.Interval)
		if !sleepUntil(groupCtx, due) {
			break
		}
		stop, start := c.Jobs[(i+c.Stopped)%len(c.Jobs)], c.Jobs[i%len(c.Jobs)]
		started := inOrder(i+c.Stopped, func() error {
			if _, err := c.Writer.StopJob(groupCtx, stop.Name, api.StopRequest{}, api.WriteMeta{}); err != nil {
				return fmt.Errorf("failed to stop %s: %w", stop.Name, err)
			}
			return nil
		}) && inOrder(i, func() error {
			running, err := c.resubmit(groupCtx, start)
			mu.Lock()
			defer mu.Unlock()
			rounds = append(rounds, Round{due, running, stop})
			return err
		})
		if !started {
			return nil, errors.Join(fmt.Errorf("%d outstanding requests after %s: the cluster cannot keep up",
				maxInFlight, time.Since(began).Round(time.Second)), g.Wait())
		}
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	for i := range min(c.Stopped, ticks) {
		// Only wait for the most recently stopped jobs. The others have already been resubmitted.
		if err := c.awaitStopped(ctx, c.Jobs[(ticks-1-i+c.Stopped)%len(c.Jobs)]); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(rounds, func(a, b Round) int { return a.Due.Compare(b.Due) })
	return rounds, nil
}

// sleepUntil blocks until the given time. It returns false if ctx is done first.
func sleepUntil(ctx context.Context, at time.Time) bool {
	t := time.NewTimer(time.Until(at))
	defer t.Stop()
	select {
	case <-t.C:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

// resubmit resubmits a stopped job and returns the time at which all of its instances were running.
func (c Churn) resubmit(ctx context.Context, j Job) (time.Time, error) {
	registered, err := c.Writer.RegisterJobs(ctx,
		api.Submission{Source: j.Source(), FileName: j.Name + ".hcl"}, api.WriteMeta{})
	if err != nil {
		return time.Time{}, fmt.Errorf("failed to register %s: %w", j.Name, err)
	}
	// Wait for the server to apply the registration. A lagging server could still show the previous job version as
	// running.
	q := api.Query{Index: registered.Index - 1, Wait: time.Minute, Stale: true}
	for {
		// Unlike the full status, the overview is small. Encoding the status would take a fifth of the CPU time.
		job, meta, err := c.Reader.JobOverview(ctx, j.Name, q)
		if err != nil {
			return time.Time{}, fmt.Errorf("failed to watch %s: %w", j.Name, err)
		}
		if meta.Index >= registered.Index && !job.Stopped && job.Counts.Running >= j.Count {
			return time.Now(), nil
		}
		q.Index = meta.Index
	}
}

// awaitStopped waits until all of the stopped job's instances have terminated.
func (c Churn) awaitStopped(ctx context.Context, j Job) error {
	q := api.Query{Wait: time.Minute}
	for began := time.Now(); ; {
		status, meta, err := c.Writer.Job(ctx, j.Name, q)
		switch {
		case err != nil:
			return fmt.Errorf("failed waiting for %s to stop: %w", j.Name, err)
		case status.Summary.Status == api.JobDead:
			return nil
		case time.Since(began) > time.Minute:
			return fmt.Errorf("job %s is still %s a minute after being stopped", j.Name, status.Summary.Status)
		}
		q.Index = meta.Index
	}
}
