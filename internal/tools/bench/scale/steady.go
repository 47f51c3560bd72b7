package scale

import (
	"context"
	"errors"
	"fmt"
	"time"

	"cube/internal/tools/bench/fleet"
	"cube/internal/tools/bench/load"
	"cube/internal/tools/bench/result"
)

// Steady is the load that is already running when a scenario begins: jobs of equal size, spread evenly over the nodes.
type Steady struct {
	// Instances is the total instance count. Each job gets perJob instances, except that the last may get fewer.
	Instances int
	routed    bool // each job has a port and a route
}

// perJob is the number of instances per job.
const perJob = 1000

// algorithm is the scheduling algorithm to use. Spreading the instances evenly keeps the results independent of which
// nodes are killed.
const algorithm = "spread"

func (st Steady) jobs(classes int) []load.Job {
	var jobs []load.Job
	for left := st.Instances; left > 0; left -= perJob {
		jobs = append(jobs,
			load.Job{Name: fmt.Sprintf("steady-%05d", len(jobs)), Count: min(perJob, left), CPU: 0.03, Memory: 100,
				Class: fleet.Class(len(jobs), classes), Scheduler: algorithm, Port: st.routed, Route: st.routed})
	}
	return jobs
}

// start starts a cluster and waits until all instances are running. The caller must close the testbed.
func (st Steady) start(ctx context.Context, cfg Config, split ...int) (*testbed, error) {
	s, err := startTestbed(ctx, cfg, split...)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	jobs := st.jobs(cfg.Classes)
	if err := s.fillUntilHealthy(ctx, jobs); err != nil {
		return nil, errors.Join(err, s.close())
	}
	if _, err := s.verifyRunning(st.Instances); err != nil {
		return nil, errors.Join(err, s.close())
	}
	cfg.Progress("%d instances are running and healthy after %.1f s", st.Instances, time.Since(began).Seconds())
	return s, nil
}

// recordParameters records the parameters common to all scenarios built on Steady.
func (st Steady) recordParameters(r *result.Result, cfg Config) {
	for name, v := range map[string]any{"instances": st.Instances, "nodes": cfg.Nodes, "servers": cfg.Cluster.Servers,
		"classes": cfg.Classes, "scheduler": algorithm} {
		r.Set(name, v)
	}
}

// Idle measures a cluster with no activity.
type Idle struct {
	Steady
	SettleTime time.Duration // SettleTime delays the measurement so that it doesn't include instance startup.
	Duration   time.Duration // duration of the measurement
}

// Run measures the resource usage of an idle cluster.
func (i Idle) Run(ctx context.Context, cfg Config) (_ *result.Result, err error) {
	s, err := i.start(ctx, cfg, cfg.Nodes)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	r := result.New("idle")
	i.recordParameters(r, cfg)
	r.Set("duration", i.Duration)
	addSimulationNotes(r)
	if err := sleep(ctx, i.SettleTime); err != nil {
		return nil, err
	}
	before, err := s.takeSample(ctx)
	if err != nil {
		return nil, err
	}
	err = s.withProfiling(ctx, r, int(i.Duration.Seconds()), func() error { return sleep(ctx, i.Duration) })
	if err != nil {
		return nil, err
	}
	after, err := s.takeSample(ctx)
	if err != nil {
		return nil, err
	}
	r.Add("leader's share of a core", s.cpuPercent(before, after, s.leader), "%")
	s.reportOtherCPU(r, before, after)
	more := after.metrics[s.leader]
	span := after.at.Sub(before.at).Seconds()
	r.Add("log entries", (more["cube_raft_last_index"]-before.metrics[s.leader]["cube_raft_last_index"])/span, "/s")
	r.Add("node reports", (more["cube_reports_total"]-before.metrics[s.leader]["cube_reports_total"])/span, "/s")
	r.Add("RSS of the leader", float64(after.servers[s.leader].RSS)/gib, "GiB")
	r.Add("goroutines of the leader", more["go_goroutines"], "")
	if err := s.reportUsage(ctx, r, before, after, i.Instances); err != nil {
		return nil, err
	}
	return r, s.timeReads(ctx, r)
}

// cpuPercent returns a server's CPU usage as a percentage of one core.
func (s *testbed) cpuPercent(before, after sample, i int) float64 {
	return 100 * (after.servers[i].CPU - before.servers[i].CPU).Seconds() / after.at.Sub(before.at).Seconds()
}

// reportOtherCPU reports the CPU usage of the followers and the fleet.
func (s *testbed) reportOtherCPU(r *result.Result, before, after sample) {
	most := 0.0
	for i := range after.servers {
		if i != s.leader {
			most = max(most, s.cpuPercent(before, after, i))
		}
	}
	r.Add("highest CPU usage of any follower", most, "%")
	r.Add("simulated nodes' share of a core",
		100*(after.fleet.CPU-before.fleet.CPU).Seconds()/after.at.Sub(before.at).Seconds(), "%")
}

// sleep waits for d or until ctx is done.
func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
