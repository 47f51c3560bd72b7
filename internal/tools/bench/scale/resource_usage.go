package scale

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"cube/internal/tools/bench/process"
	"cube/internal/tools/bench/result"
)

// sample is the resource usage of all processes at a point in time.
type sample struct {
	at      time.Time
	servers []process.Usage
	metrics []map[string]float64
	fleet   process.Usage // total across all fleets
	live    uint64        // bytes in use by the fleets after their last garbage collection
	self    process.Usage
}

func (s *testbed) takeSample(ctx context.Context) (r sample, err error) {
	r.at = time.Now()
	for i := range s.c.Size() {
		u, err := s.c.Usage(i)
		if err != nil {
			return r, err
		}
		m, err := s.c.Metrics(ctx, i)
		if err != nil {
			return r, err
		}
		r.servers, r.metrics = append(r.servers, u), append(r.metrics, m)
	}
	for _, f := range s.fleets {
		u, err := f.Usage()
		if err != nil {
			return r, err
		}
		live, err := f.LiveHeap()
		if err != nil {
			return r, err
		}
		r.live += live
		r.fleet.CPU, r.fleet.RSS, r.fleet.PeakRSS = r.fleet.CPU+u.CPU, r.fleet.RSS+u.RSS, r.fleet.PeakRSS+u.PeakRSS
	}
	r.self, err = process.ReadUsage(os.Getpid())
	return r, err
}

const gib = 1 << 30

// reportUsage adds the CPU, memory and disk usage between two samples to r.
func (s *testbed) reportUsage(ctx context.Context, r *result.Result, before, after sample, instances int) error {
	r.Add("elections during the run",
		after.metrics[s.leader]["cube_raft_term"]-before.metrics[s.leader]["cube_raft_term"], "")
	if now, ok := s.c.Leader(ctx); !ok || now != s.leader {
		r.Note("Leadership changed during the run. Leader metrics refer to the original leader")
	}
	var followers, followersPeak float64
	for i := range after.servers {
		cpu := (after.servers[i].CPU - before.servers[i].CPU).Seconds()
		if i == s.leader {
			r.Add("CPU of the leader", cpu, "s")
			continue
		}
		followers, followersPeak = followers+cpu, max(followersPeak, float64(after.servers[i].PeakRSS)/gib)
	}
	if n := len(after.servers) - 1; n > 0 {
		r.Add("CPU of a follower, mean", followers/float64(n), "s")
	}
	r.Add("CPU of the simulated nodes", (after.fleet.CPU - before.fleet.CPU).Seconds(), "s")
	r.Add("CPU of the load generator", (after.self.CPU - before.self.CPU).Seconds(), "s")
	r.Add("highest peak RSS of any follower", followersPeak, "GiB")
	r.Add("peak RSS of the simulated nodes", float64(after.fleet.PeakRSS)/gib, "GiB")
	more := func(name string) float64 { return after.metrics[s.leader][name] - before.metrics[s.leader][name] }
	r.Add("leader GC CPU time", more("go_cpu_classes_gc_total_cpu_seconds_total"), "s")
	r.Add("leader GC pause time", more("go_gc_duration_seconds_sum")*1000, "ms")
	r.Add("leader GC cycles", more("go_gc_duration_seconds_count"), "")
	r.Add("plans", more("cube_plans_total"), "")
	r.Add("placements rejected at commit", more("cube_rejections_total"), "")
	r.Add("node reports", more("cube_reports_total"), "")
	r.Add("log entries with node reports", more("cube_report_entries_total"), "")
	if instances == 0 {
		return nil
	}
	log, _, err := s.c.DiskUsage(s.leader)
	if err != nil {
		return err
	}
	r.Add("log size per instance", float64(log)/float64(instances), "B")
	snapshot, err := s.snapshotBytes(ctx)
	if err != nil {
		return err
	}
	r.Add("snapshot size per instance", float64(snapshot)/float64(instances), "B")
	return nil
}

// leaderMemory returns the leader's peak memory usage in GiB.
func (s *testbed) leaderMemory(after sample) float64 {
	return float64(after.servers[s.leader].PeakRSS) / gib
}

// snapshotBytes returns the size of a snapshot of the current state.
func (s *testbed) snapshotBytes(ctx context.Context) (int64, error) {
	body, err := s.apiClient.SaveSnapshot(ctx)
	if err != nil {
		return 0, fmt.Errorf("failed to save a snapshot: %w", err)
	}
	defer body.Close()
	n, err := io.Copy(io.Discard, body)
	if err != nil {
		return 0, fmt.Errorf("failed to save a snapshot: %w", err)
	}
	return n, nil
}

// reportFleetMemory reports the memory used per simulated node and instance. The targets are for the simulator itself.
// It shares a machine with the servers, so it must be able to hold a million instances without crowding them out.
func (s *testbed) reportFleetMemory(r *result.Result, empty, full fleetStats) {
	perNode := float64(empty.Bytes) / float64(empty.Nodes)
	r.Add("memory per simulated node", perNode/1024, "KiB")
	r.Add("goroutines per node without instances", float64(empty.Goroutines)/float64(empty.Nodes), "")
	if full.Running > 0 {
		r.Add("memory per simulated instance", float64(full.Bytes-empty.Bytes)/float64(full.Running), "B")
		r.Add("goroutines per node with instances", float64(full.Goroutines)/float64(full.Nodes), "")
	}
}

// fleetStats holds statistics summed across all fleets.
type fleetStats struct {
	Bytes                      int64
	Nodes, Goroutines, Running int
}

func (s *testbed) readFleetStats() (w fleetStats, err error) {
	for _, f := range s.fleets {
		st, err := f.Stats()
		if err != nil {
			return w, err
		}
		w.Bytes, w.Nodes, w.Goroutines, w.Running = w.Bytes+st.Bytes, w.Nodes+st.Nodes,
			w.Goroutines+st.Goroutines, w.Running+st.Running
	}
	return w, nil
}

// verifyRunning returns the fleet statistics, or an error if the number of running instances is not as expected.
func (s *testbed) verifyRunning(running int) (fleetStats, error) {
	w, err := s.readFleetStats()
	if err == nil && w.Running != running {
		err = fmt.Errorf("nodes are running %d instances, but the servers expect %d", w.Running, running)
	}
	return w, err
}

// percentile returns percentile p of d in the given unit, or 0 if d is empty.
func percentile(d []time.Duration, p float64, unit time.Duration) float64 {
	if len(d) == 0 {
		return 0
	}
	s := slices.Sorted(slices.Values(d))
	return float64(s[int(float64(len(s)-1)*p/100)]) / float64(unit)
}
