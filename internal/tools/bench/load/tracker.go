package load

import (
	"context"
	"fmt"
	"sync"
	"time"

	"cube/api"
	"cube/api/rest"
)

// PollInterval is the minimum time between job list queries. The list changes constantly under load, so back-to-back
// blocking queries would add load of their own. Timestamps in Progress can lag by up to this interval.
const PollInterval = 100 * time.Millisecond

// Tracker watches jobs until all their instances are running. Its methods are safe for concurrent use.
type Tracker struct {
	byName map[string]int
	counts []int

	mu       sync.Mutex // guards the fields below
	progress []Progress
	polls    int    // number of job list queries made
	last     Sample // result of the latest query
}

// Sample is the combined progress of all jobs at a point in time.
type Sample struct {
	At              time.Time
	Placed, Running int // instances
}

// NewTracker returns a Tracker for the given jobs.
func NewTracker(jobs []Job) *Tracker {
	t := &Tracker{byName: map[string]int{}, progress: make([]Progress, len(jobs))}
	for i, j := range jobs {
		t.byName[j.Name] = i
		t.counts = append(t.counts, j.Count)
	}
	return t
}

// Submitted records when job i was sent. It is meant to be used as a callback for Submit.
func (t *Tracker) Submitted(i int, at time.Time) { t.withLock(func() { t.progress[i].Submitted = at }) }

// Accepted records when job i was accepted. It is meant to be used as a callback for Submit.
func (t *Tracker) Accepted(i int, at time.Time) { t.withLock(func() { t.progress[i].Accepted = at }) }

func (t *Tracker) withLock(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f()
}

// AwaitRunning blocks until every instance has been observed running. If ctx is done first, the error includes the
// progress so far.
func (t *Tracker) AwaitRunning(ctx context.Context, from *rest.Client) error {
	return t.poll(ctx, from, t.observe)
}

// AwaitHealthy waits until all instances of all jobs are healthy. At that point, the nodes have sent all their startup
// status updates.
func (t *Tracker) AwaitHealthy(ctx context.Context, from *rest.Client) error {
	return t.poll(ctx, from, func(jobs []*api.JobSummary, _ time.Time) bool {
		healthy := 0
		for _, j := range jobs {
			if i, ok := t.byName[j.Name]; ok && j.Healthy >= t.counts[i] {
				healthy++
			}
		}
		return healthy == len(t.counts)
	})
}

func (t *Tracker) poll(ctx context.Context, from *rest.Client, done func([]*api.JobSummary, time.Time) bool) error {
	q := api.Query{Wait: 10 * time.Second}
	tick := time.NewTicker(PollInterval)
	defer tick.Stop()
	for {
		jobs, meta, err := from.ListJobs(ctx, q)
		switch {
		case ctx.Err() != nil:
			s := t.Last()
			return fmt.Errorf("failed to watch the jobs: %d instances placed, %d running: %w", s.Placed, s.Running,
				ctx.Err())
		case err == nil:
			q.Index = meta.Index
			if done(jobs, time.Now()) {
				return nil
			}
		case !isRetryable(err): // A retryable error probably means an election, so the last known state stands.
			return fmt.Errorf("failed to watch the jobs: %w", err)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// observe records the result of a job list query and reports whether every tracked instance is running.
func (t *Tracker) observe(jobs []*api.JobSummary, at time.Time) (done bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s, complete := Sample{At: at}, 0
	for _, j := range jobs {
		i, ok := t.byName[j.Name]
		if !ok {
			continue
		}
		p, c := &t.progress[i], j.Counts
		placed := c.Pending + c.Preparing + c.Running
		s.Placed, s.Running = s.Placed+placed, s.Running+c.Running
		if placed >= t.counts[i] && p.Placed.IsZero() {
			p.Placed = at
		}
		if c.Running >= t.counts[i] {
			complete++
			if p.Running.IsZero() {
				p.Running = at
			}
		}
	}
	t.polls++
	t.last = s
	return complete == len(t.counts)
}

// Last returns the result of the latest query.
func (t *Tracker) Last() Sample {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.last
}

// Progress returns the progress of each job, in the order given to NewTracker.
func (t *Tracker) Progress() []Progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	return append([]Progress(nil), t.progress...)
}
