package scale

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/internal/tools/bench/fleet"
	"cube/internal/tools/bench/load"
	"cube/internal/tools/bench/result"
)

// Churn stops and replaces instances at a steady rate. The churn comes from many small, short-lived jobs, while the
// instances defined by Steady keep running in the background.
type Churn struct {
	Steady
	Rate     int           // instances to stop and replace per second
	Count    int           // instances per short-lived job
	Lifetime time.Duration // how long a short-lived job runs
	Duration time.Duration

	Followers Followers
}

// stoppedFor is how long a job stays stopped, which is long enough for all its instances to drain and exit.
const stoppedFor = 3 * time.Second

func (c Churn) ring(classes int) (jobs []load.Job, stopped int, interval time.Duration) {
	interval = time.Second * time.Duration(c.Count) / time.Duration(c.Rate)
	stopped = int(stoppedFor / interval)
	jobs = make([]load.Job, stopped+int(c.Lifetime/interval))
	for i := range jobs {
		jobs[i] = load.Job{Name: fmt.Sprintf("churn-%05d", i), Count: c.Count, CPU: 0.03, Memory: 100,
			Class: fleet.Class(i, classes), Scheduler: algorithm}
	}
	return jobs, stopped, interval
}

// Run measures replacement latency and server resource usage, both overall and per minute.
func (c Churn) Run(ctx context.Context, cfg Config) (_ *result.Result, err error) {
	if c.Rate <= 0 || c.Count <= 0 {
		return nil, fmt.Errorf("the rate and the job size must be positive, got %d and %d", c.Rate, c.Count)
	}
	jobs, stopped, interval := c.ring(cfg.Classes)
	moving := (len(jobs) - stopped) * c.Count
	if stopped == 0 || moving > c.Instances {
		return nil, fmt.Errorf("%d instances/s in jobs of %d with a lifetime of %s need %d instances at a time, but there are %d: choose a higher rate, smaller jobs or a shorter lifetime",
			c.Rate, c.Count, c.Lifetime, moving, c.Instances)
	}
	total := c.Instances
	c.Instances -= moving
	var followed []load.Job
	c.routed = c.Followers.Names > 0
	if c.routed {
		c.Followers.Churning = min(max(c.Followers.Churning, 0), c.Followers.Names)
		cfg.following = c.Followers.following(c.jobs(cfg.Classes), jobs)
		followed = append(c.jobs(cfg.Classes), jobs...)
	}
	s, err := c.start(ctx, cfg, cfg.Nodes)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if err := s.fillUntilHealthy(ctx, jobs); err != nil {
		return nil, err
	}
	churn := load.Churn{Jobs: jobs, Stopped: stopped, Interval: interval, Writer: s.apiClient,
		Reader: s.c.API((s.leader + 1) % s.c.Size())}
	if err := s.withTimeout(ctx, churn.Prepare); err != nil {
		return nil, err
	}
	if err := s.startFollowers(ctx, followed); err != nil {
		return nil, err
	}
	r := result.New("churn")
	c.recordParameters(r, cfg)
	for name, v := range map[string]any{"instances": total, "rate": c.Rate, "count": c.Count, "lifetime": c.Lifetime,
		"duration": c.Duration} {
		r.Set(name, v)
	}
	addSimulationNotes(r)
	r.Note("The load is a ring of %d jobs with %d instances each. Every %s, one job is stopped, and one that was stopped %s earlier is submitted again. The other %d instances keep running", len(jobs), c.Count,
		interval, stoppedFor, c.Instances)
	r.Note("Latency is measured from a job's scheduled submission until a blocking query to a follower shows all its instances as running. Refused submissions have none, and a stop is never due before its job runs")
	samples, outcome, err := s.runChurn(ctx, r, churn, c.Duration)
	if err != nil {
		return nil, err
	}
	arrivals, err := s.awaitFollowers(ctx, followed)
	if err != nil {
		return nil, err
	}
	after, before := samples[len(samples)-1], samples[0]
	if _, err := s.verifyRunning(total); err != nil {
		return nil, err
	}
	rounds := outcome.Rounds
	replaced := (len(rounds) + outcome.Late) * c.Count
	r.Add("instances replaced", float64(replaced)/after.at.Sub(before.at).Seconds(), "/s")
	reportLatency(r, rounds)
	r.Add("submissions refused", float64(outcome.Refused), "")
	r.Add("leader's share of a core", s.cpuPercent(before, after, s.leader), "%")
	s.reportOtherCPU(r, before, after)
	c.Followers.report(r, arrivals, outcome.Stops)
	s.reportPerMinute(r, samples, rounds)
	err = s.reportUsage(ctx, r, before, after, total)
	s.reportCost(r, arrivals, replaced)
	return r, err
}

// reportCost reports the calls and the CPU time of all processes for each replaced instance.
func (s *testbed) reportCost(r *result.Result, stats fleet.FollowStats, replaced int) {
	add := func(what string, total float64, unit string) {
		r.Add(what+" per replaced instance", total/float64(max(replaced, 1)), unit)
	}
	seconds := func(of string) float64 {
		m, _ := r.Metric("CPU of " + of)
		return m.Value
	}
	add("CPU", 1000*(seconds("the leader")+float64(s.c.Size()-1)*seconds("a follower, mean")+
		seconds("the simulated nodes")+seconds("the load generator")), "ms")
	if stats.Reports > 0 { // Only followers count their calls.
		add("reports", float64(stats.Reports), "")
		add("polls", float64(stats.Polls), "")
		add("routing updates", float64(stats.Nodes.Updates+stats.Edges.Updates), "")
	}
}

// runChurn generates the load, sampling resource usage at the start, once a minute, and at the end.
func (s *testbed) runChurn(ctx context.Context, r *result.Result, churn load.Churn, d time.Duration) (samples []sample,
	outcome load.Outcome, err error) {
	first, err := s.takeSample(ctx)
	if err != nil {
		return nil, outcome, err
	}
	samples = append(samples, first)
	g, ctx := errgroup.WithContext(ctx)
	over, end := context.WithCancel(ctx)
	defer end()
	g.Go(func() error {
		defer end()
		return s.withProfiling(ctx, r, int(d.Seconds()), func() (err error) {
			outcome, err = churn.Run(ctx, d)
			return err
		})
	})
	g.Go(func() error {
		for sleep(over, time.Minute) == nil {
			one, err := s.takeSample(ctx)
			if err != nil {
				return err
			}
			samples = append(samples, one)
			s.cfg.Progress("minute %d", len(samples)-1)
		}
		return nil
	})
	if err := errors.Join(g.Wait(), s.fleetsErr()); err != nil {
		return nil, outcome, err
	}
	last, err := s.takeSample(context.WithoutCancel(ctx))
	return append(samples, last), outcome, err
}

// reportLatency reports the time from submission to running.
func reportLatency(r *result.Result, rounds []load.Round) {
	took := make([]time.Duration, len(rounds))
	for i, round := range rounds {
		took[i] = round.Running.Sub(round.Due)
	}
	r.Add("submit to running per job, p50", percentile(took, 50, time.Millisecond), "ms")
	r.Add("submit to running per job, p99", percentile(took, 99, time.Millisecond), "ms")
	r.Add("submit to running per job, slowest", percentile(took, 100, time.Millisecond), "ms")
}

// reportPerMinute reports metrics for each minute of the run to help spot leaks.
func (s *testbed) reportPerMinute(r *result.Result, samples []sample, rounds []load.Round) {
	for i := 1; i < len(samples); i++ {
		a, b := samples[i-1], samples[i]
		if b.at.Sub(a.at) < 10*time.Second {
			continue // skip a short final interval
		}
		var took []time.Duration
		for _, round := range rounds {
			if !round.Due.Before(a.at) && round.Due.Before(b.at) {
				took = append(took, round.Running.Sub(round.Due))
			}
		}
		r.Add(fmt.Sprintf("minute %d: submit to running, p99", i), percentile(took, 99, time.Millisecond), "ms")
		r.Add(fmt.Sprintf("minute %d: leader's share of a core", i), s.cpuPercent(a, b, s.leader), "%")
		r.Add(fmt.Sprintf("minute %d: RSS of the leader", i), float64(b.servers[s.leader].RSS)/gib, "GiB")
		r.Add(fmt.Sprintf("minute %d: live heap of the leader", i),
			b.metrics[s.leader]["go_gc_heap_live_bytes"]/gib, "GiB")
		r.Add(fmt.Sprintf("minute %d: live heap of the simulated nodes", i), float64(b.live)/gib, "GiB")
	}
}
