package scale

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/internal/tools/bench/load"
	"cube/internal/tools/bench/result"
)

const (
	pollInterval = 5 * time.Millisecond
	downtime     = time.Second // delay between killing and restarting the server
	// maxFillerWrites caps the number of 0.9 MB writes used to trigger a snapshot.
	maxFillerWrites = 100
)

// Restart kills a follower in a fully loaded cluster and restarts it from its on-disk state.
type Restart struct {
	Burst
	Times int
}

// restartStats holds the measurements from one server restart.
type restartStats struct {
	// These durations are measured from process start. The first ends when a stale read returns all jobs, and the
	// second when the log has been replayed.
	stale, caughtUp time.Duration
	entries         uint64 // log entries after the snapshot
	peak            int64  // peak memory in bytes
}

// Run fills a cluster, restarts a server several times and returns how long the restarts took.
func (b Restart) Run(ctx context.Context, cfg Config) (_ *result.Result, err error) {
	s, err := startTestbed(ctx, cfg, cfg.Nodes)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	t := load.NewTracker(b.jobs(cfg.Classes))
	if err := s.fill(ctx, b.jobs(cfg.Classes), t); err != nil {
		return nil, err
	}
	if err := s.findLeader(ctx); err != nil {
		return nil, err
	}
	server := (s.leader + 1) % s.c.Size()
	r := result.New("restart")
	for name, v := range map[string]any{"instances": b.Jobs * b.Count, "jobs": b.Jobs, "nodes": cfg.Nodes,
		"servers": s.c.Size(), "times": b.Times} {
		r.Set(name, v)
	}
	addSimulationNotes(r)
	r.Note("Times are measured from process start, %s after the follower was killed. All other agents kept running", downtime)
	if err := b.phase(ctx, s, server, r, "before compaction"); err != nil {
		return nil, err
	}
	cfg.Progress("waiting for the servers to take a snapshot")
	if err := s.withTimeout(ctx, func(ctx context.Context) error { return s.forceSnapshot(ctx, server) }); err != nil {
		return nil, err
	}
	return r, b.phase(ctx, s, server, r, "after a snapshot")
}

// phase restarts a server several times and reports the metrics. name describes the server's on-disk state.
func (b Restart) phase(ctx context.Context, s *testbed, server int, r *result.Result, name string) error {
	log, snapshots, err := s.c.DiskUsage(server)
	if err != nil {
		return err
	}
	var stale, tail []time.Duration
	var last restartStats
	for n := range b.Times {
		last, err = b.restartOnce(ctx, s, server)
		if err != nil {
			return fmt.Errorf("restart %d of %d (%s) failed: %w", n+1, b.Times, name, err)
		}
		s.cfg.Progress("%s: serving after %s, caught up after %s", name, last.stale.Round(time.Millisecond),
			last.caughtUp.Round(time.Millisecond))
		stale, tail = append(stale, last.stale), append(tail, last.caughtUp)
	}
	r.Add(name+": first stale read with all jobs, p50", percentile(stale, 50, time.Second), "s")
	r.Add(name+": time to replay the log, p50", percentile(tail, 50, time.Second), "s")
	r.Add(name+": time to replay the log, slowest", percentile(tail, 100, time.Second), "s")
	r.Add(name+": replayed log entries", float64(last.entries), "")
	r.Add(name+": log on disk", float64(log)/(1<<20), "MiB")
	r.Add(name+": snapshots on disk", float64(snapshots)/(1<<20), "MiB")
	r.Add(name+": peak RSS of the server", float64(last.peak)/gib, "GiB")
	return nil
}

// forceSnapshot writes to the log until the given server has snapshotted the full state. It submits a job file padded
// with comments, which grows the log but barely changes the state.
func (s *testbed) forceSnapshot(ctx context.Context, server int) error {
	had, err := s.c.Snapshots(server)
	if err != nil {
		return err
	}
	comment := strings.Repeat("# "+strings.Repeat("x", 998)+"\n", 900)
	filler := load.Job{Name: "restart-filler", CPU: 0.1, Memory: 32}.Source()
	tick := time.NewTicker(pollInterval) // The only way to detect a new snapshot is to poll the disk.
	defer tick.Stop()
	for written := 0; ; {
		has, err := s.c.Snapshots(server)
		if err != nil || has > had {
			return err
		}
		if written < maxFillerWrites { // Once the limit is reached, stop writing and just wait for the snapshot.
			if _, err := s.apiClient.RegisterJobs(ctx, api.Submission{Source: comment + filler, FileName: "filler.hcl"},
				api.WriteMeta{}); err != nil {
				return fmt.Errorf("failed to write to the log: %w", err)
			}
			written++
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("no snapshot was taken after %d writes of %d bytes: %w", written, len(comment), ctx.Err())
		}
	}
}

// restartOnce kills and restarts the given server, then waits for it to catch up with the leader.
func (b Restart) restartOnce(ctx context.Context, s *testbed, server int) (c restartStats, err error) {
	if err := s.c.Kill(server); err != nil {
		return c, err
	}
	if err := sleep(ctx, downtime); err != nil {
		return c, err
	}
	if err := s.findLeader(ctx); err != nil {
		return c, err
	}
	leader, err := s.apiClient.Health(ctx)
	if err != nil {
		return c, fmt.Errorf("failed to get the last index: %w", err)
	}
	began := time.Now()
	if err := s.c.Restart(server); err != nil {
		return c, err
	}
	return c, s.withTimeout(ctx, func(ctx context.Context) error {
		first, err := b.awaitServer(ctx, s, server, func(*api.Health) bool { return true })
		if err != nil {
			return err
		}
		c.stale = time.Since(began)
		caughtUp := func(h *api.Health) bool { return h.Index >= leader.Index }
		if _, err := b.awaitServer(ctx, s, server, caughtUp); err != nil {
			return err
		}
		c.caughtUp = time.Since(began)
		c.entries = leader.Index - min(leader.Index, first.Index)
		if err := s.verifyState(ctx, server, b.Jobs*b.Count); err != nil {
			return err
		}
		u, err := s.c.Usage(server)
		c.peak = u.PeakRSS
		return err
	})
}

// awaitServer polls the given server with stale reads until the last submitted job is visible and the server's health
// status satisfies the predicate.
func (b Restart) awaitServer(ctx context.Context, s *testbed, server int,
	wanted func(*api.Health) bool) (*api.Health, error) {
	job := b.jobs(1)[b.Jobs-1].Name
	tick := time.NewTicker(pollInterval) // The server doesn't announce when it is ready, so we have to poll.
	defer tick.Stop()
	for {
		_, _, err := s.c.API(server).JobVersions(ctx, job, api.Query{Stale: true})
		if err == nil {
			h, err := s.c.API(server).Health(ctx)
			if err == nil && wanted(h) {
				return h, nil
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil, fmt.Errorf("the restarted server is not ready: %w", errors.Join(ctx.Err(), err))
		}
	}
}

// verifyState checks that the given server knows about all running instances.
func (s *testbed) verifyState(ctx context.Context, server, instances int) error {
	jobs, _, err := s.c.API(server).ListJobs(ctx, api.Query{Stale: true})
	if err != nil {
		return err
	}
	running := 0
	for _, j := range jobs {
		running += j.Counts.Running
	}
	if running != instances {
		return fmt.Errorf("the restarted server has %d running instances, want %d", running, instances)
	}
	return nil
}
