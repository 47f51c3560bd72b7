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

// Round records the timing of one accepted submission.
type Round struct {
	Due     time.Time // when the job was due to be submitted
	Running time.Time // when all of the job's instances were running
}

// Stop records when a job was due to be stopped. That is never before it was running.
type Stop struct {
	Job Job
	Due time.Time
}

// Outcome describes a run. Its lists are sorted by due time.
type Outcome struct {
	Rounds  []Round
	Stops   []Stop
	Refused int // submissions that the servers were too busy for
	Late    int // those of them that were made up for at the end
}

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
// A job whose submission is refused stays stopped until its next turn, or the end. Call Prepare before calling Run.
func (c Churn) Run(ctx context.Context, d time.Duration) (Outcome, error) {
	g, groupCtx := errgroup.WithContext(ctx)
	run := &churnRun{Churn: c, refused: make([]bool, len(c.Jobs)), running: make([]time.Time, len(c.Jobs))}
	began, ticks := time.Now(), int(d/c.Interval)
	// In a slow cluster, a submission could overtake the job's stop, and the job would never run again.
	busy := make([]chan struct{}, len(c.Jobs))
	inOrder := func(job int, due time.Time, step func(context.Context, int, time.Time) error) {
		previous, done := busy[job], make(chan struct{})
		busy[job] = done
		g.Go(func() error {
			defer close(done)
			if previous != nil {
				<-previous
			}
			return step(groupCtx, job, due)
		})
	}
	for i := range ticks {
		due := began.Add(time.Duration(i) * c.Interval)
		if !sleepUntil(groupCtx, due) {
			break
		}
		inOrder((i+c.Stopped)%len(c.Jobs), due, run.stop)
		inOrder(i%len(c.Jobs), due, run.start)
	}
	if err := g.Wait(); err != nil {
		return Outcome{}, err
	}
	if err := run.startRefused(ctx); err != nil {
		return Outcome{}, err
	}
	for i := range min(c.Stopped, ticks) {
		// Only wait for the most recently stopped jobs. The others have already been resubmitted.
		if err := c.awaitStopped(ctx, c.Jobs[(ticks-1-i+c.Stopped)%len(c.Jobs)]); err != nil {
			return Outcome{}, err
		}
	}
	slices.SortFunc(run.out.Rounds, func(a, b Round) int { return a.Due.Compare(b.Due) })
	slices.SortFunc(run.out.Stops, func(a, b Stop) int { return a.Due.Compare(b.Due) })
	return run.out, nil
}

// churnRun is the state of a run. Only a job's current step touches its elements of refused and running.
type churnRun struct {
	Churn
	refused []bool      // the job should be running, but was refused
	running []time.Time // when the job last started

	mu  sync.Mutex
	out Outcome
}

func (r *churnRun) stop(ctx context.Context, job int, due time.Time) error {
	if r.refused[job] {
		r.refused[job] = false
		return nil
	}
	j := r.Jobs[job]
	err := retry(ctx, func(w api.WriteMeta) error {
		_, err := r.Writer.StopJob(ctx, j.Name, api.StopRequest{}, w)
		return err
	})
	if err != nil {
		return fmt.Errorf("failed to stop %s: %w", j.Name, err)
	}
	if r.running[job].After(due) {
		due = r.running[job]
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.out.Stops = append(r.out.Stops, Stop{j, due})
	return nil
}

func (r *churnRun) start(ctx context.Context, job int, due time.Time) (err error) {
	r.running[job], err = r.resubmit(ctx, r.Jobs[job])
	r.mu.Lock()
	defer r.mu.Unlock()
	if errors.Is(err, errRefused) {
		r.refused[job] = true
		r.out.Refused++
		return nil
	}
	r.out.Rounds = append(r.out.Rounds, Round{due, r.running[job]})
	return err
}

// startRefused starts the jobs that are missing at the end, so that the caller can check the number of instances.
func (r *churnRun) startRefused(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(32) // fits into the servers' queue
	for job, refused := range r.refused {
		if !refused {
			continue
		}
		r.out.Late++
		g.Go(func() error {
			for {
				_, err := r.resubmit(ctx, r.Jobs[job])
				if !errors.Is(err, errRefused) || !sleepUntil(ctx, time.Now().Add(retryDelay)) {
					return err
				}
			}
		})
	}
	return g.Wait()
}

var errRefused = errors.New("the servers are too busy for the submission")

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
	var registered *api.Registered
	inDoubt := false // an earlier attempt may have started the job
	err := retry(ctx, func(w api.WriteMeta) (err error) {
		registered, err = c.Writer.RegisterJobs(ctx, api.Submission{Source: j.Source(), FileName: j.Name + ".hcl"}, w)
		if api.CodeOf(err) == api.CodeBusy && !inDoubt {
			return errRefused
		}
		inDoubt = true
		return err
	})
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
		allRunning := !job.Stopped && job.Counts.Running >= j.Count
		if meta.Index >= registered.Index && allRunning {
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
