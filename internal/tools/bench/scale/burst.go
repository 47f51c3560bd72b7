package scale

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/api"
	"cube/internal/tools/bench/fleet"
	"cube/internal/tools/bench/load"
	"cube/internal/tools/bench/result"
)

// Burst submits many jobs at once to an empty cluster.
type Burst struct {
	Name       string
	Jobs       int
	Count      int     // instances per job
	CPU        float64 // cores per instance
	Memory     int64   // MiB per instance
	Scheduler  string
	ProfileFor time.Duration // how long the servers are profiled, if at all
}

// jobs returns the jobs to submit, spread evenly across the node classes.
func (b Burst) jobs(classes int) []load.Job {
	jobs := make([]load.Job, b.Jobs)
	for i := range jobs {
		jobs[i] = load.Job{Name: fmt.Sprintf("%s-%05d", b.Name, i), Count: b.Count, CPU: b.CPU, Memory: b.Memory,
			Class: fleet.Class(i, classes), Scheduler: b.Scheduler}
	}
	return jobs
}

// Run starts a cluster, submits the jobs and returns the results once all instances are running.
func (b Burst) Run(ctx context.Context, cfg Config) (_ *result.Result, err error) {
	s, err := startTestbed(ctx, cfg, cfg.Nodes)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if err := s.withTimeout(ctx, s.awaitOffload); err != nil {
		return nil, err
	}
	r := result.New(b.Name)
	for name, v := range map[string]any{"jobs": b.Jobs, "count": b.Count, "nodes": cfg.Nodes,
		"servers": cfg.Cluster.Servers, "classes": cfg.Classes, "concurrency": cfg.Concurrency} {
		r.Set(name, v)
	}
	addSimulationNotes(r)
	empty, err := s.readFleetStats()
	if err != nil {
		return nil, err
	}
	before, err := s.takeSample(ctx)
	if err != nil {
		return nil, err
	}
	t := load.NewTracker(b.jobs(cfg.Classes))
	err = s.withProfiling(ctx, r, int(b.ProfileFor.Seconds()), func() error {
		return s.fill(ctx, b.jobs(cfg.Classes), t)
	})
	if err != nil {
		return nil, err
	}
	after, err := s.takeSample(ctx)
	if err != nil {
		return nil, err
	}
	full, err := s.verifyRunning(b.Jobs * b.Count)
	if err != nil {
		return nil, err
	}
	b.reportRates(r, t)
	r.Add("peak RSS of the leader", s.leaderMemory(after), "GiB")
	if err := s.reportUsage(ctx, r, before, after, b.Jobs*b.Count); err != nil {
		return nil, err
	}
	s.reportFleetMemory(r, empty, full)
	return r, nil
}

// fill submits jobs and returns when all their instances are running.
func (s *testbed) fill(ctx context.Context, jobs []load.Job, t *load.Tracker) error {
	return s.withTimeout(ctx, func(ctx context.Context) error {
		g, ctx := errgroup.WithContext(ctx)
		g.Go(func() error { return load.Submit(ctx, s.apiClient, jobs, s.cfg.Concurrency, t.Submitted, t.Accepted) })
		g.Go(func() error { return t.AwaitRunning(ctx, s.apiClient) })
		done := make(chan struct{})
		go s.logProgress(t, done) // The goroutine exits when done is closed.
		defer close(done)
		return g.Wait()
	})
}

// fillUntilHealthy submits jobs and waits until all instances are healthy, so that the measurement does not include
// their startup status updates.
func (s *testbed) fillUntilHealthy(ctx context.Context, jobs []load.Job) error {
	if len(jobs) == 0 {
		return nil
	}
	if err := s.fill(ctx, jobs, load.NewTracker(jobs)); err != nil {
		return err
	}
	return s.withTimeout(ctx, func(ctx context.Context) error {
		return load.NewTracker(jobs).AwaitHealthy(ctx, s.apiClient)
	})
}

// logProgress prints the progress every few seconds.
func (s *testbed) logProgress(t *load.Tracker, done <-chan struct{}) {
	tick := time.NewTicker(5 * time.Second)
	defer tick.Stop()
	for began := time.Now(); ; {
		select {
		case <-tick.C:
			l := t.Last()
			s.cfg.Progress("%3.0f s: %d instances placed, %d running", time.Since(began).Seconds(), l.Placed, l.Running)
		case <-done:
			return
		}
	}
}

// reportRates reports placement and startup throughput, and per-job latency.
func (b Burst) reportRates(r *result.Result, t *load.Tracker) {
	var placed, running []time.Duration
	var first, lastAccepted, lastPlaced, lastRunning time.Time
	for i, p := range t.Progress() {
		if i == 0 || p.Submitted.Before(first) {
			first = p.Submitted
		}
		lastAccepted = api.Latest(lastAccepted, p.Accepted)
		lastPlaced = api.Latest(lastPlaced, p.Placed)
		lastRunning = api.Latest(lastRunning, p.Running)
		placed, running = append(placed, p.Placed.Sub(p.Submitted)), append(running, p.Running.Sub(p.Submitted))
	}
	n := float64(b.Jobs * b.Count)
	all := lastRunning.Sub(first).Seconds()
	r.Add("time until all jobs are accepted", lastAccepted.Sub(first).Seconds(), "s")
	r.Add("time until all instances are placed", lastPlaced.Sub(first).Seconds(), "s")
	r.Add("all instances running after", all, "s")
	r.Add("placed", n/lastPlaced.Sub(first).Seconds(), "/s")
	r.Add("running", n/all, "/s")
	r.Add("submit to placed per job, p50", percentile(placed, 50, time.Second), "s")
	r.Add("submit to placed per job, p99", percentile(placed, 99, time.Second), "s")
	r.Add("submit to running per job, p50", percentile(running, 50, time.Second), "s")
	r.Add("submit to running per job, p99", percentile(running, 99, time.Second), "s")
}

// addSimulationNotes adds the caveats that apply to every scenario with simulated nodes.
func addSimulationNotes(r *result.Result) {
	r.Note("Simulated nodes are complete clients with their own sessions, many in one process. They have no gossip, state file or containers, and they share decoded jobs")
	r.Note("Job timings are measured by polling the job list at most once every %s", load.PollInterval)
}
