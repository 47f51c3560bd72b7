package metrics

import (
	"time"

	metrics "github.com/hashicorp/go-metrics/compat"
	"github.com/prometheus/client_golang/prometheus"
)

// Timings holds histograms of the durations that Raft, raft-boltdb and memberlist measure. The zero value has none.
type Timings struct {
	raft, gossip []prometheus.Collector
}

// RecordTimings starts to record the timings of the whole process, and ends any earlier recording. The libraries all
// report to one global sink, so only a process that runs a single agent should call it. It starts no goroutine.
func RecordTimings() Timings {
	sink := &timingSink{histograms: map[timingKey]prometheus.Histogram{}}
	// The buckets are in seconds. There are fewer for rare events, and for gossip, which every node reports.
	fine := []float64{0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10}
	coarse := []float64{0.005, 0.025, 0.1, 0.5, 2.5, 10}
	long := []float64{0.1, 0.5, 2.5, 10, 60}
	t := Timings{
		raft: []prometheus.Collector{
			sink.add(timingKey{"raft", "boltdb", "storeLogs"}, "cube_raft_log_write_seconds", fine,
				"Time to write a batch of log entries and sync it to disk."),
			sink.add(timingKey{"raft", "boltdb", "getLog"}, "cube_raft_log_read_seconds", fine,
				"Time to read a log entry from the database."),
			sink.add(timingKey{"raft", "compactLogs"}, "cube_raft_log_compaction_seconds", long,
				"Time to delete old log entries after a snapshot."),
			sink.add(timingKey{"raft", "commitTime"}, "cube_raft_commit_seconds", fine,
				"Time for the leader to store a log entry on a majority of the servers."),
			sink.add(timingKey{"raft", "fsm", "applyBatch"}, "cube_raft_apply_seconds", fine,
				"Time to apply a batch of committed log entries to the state."),
			sink.add(timingKey{"raft", "replication", "appendEntries", "rpc"}, "cube_raft_replication_seconds", fine,
				"Time for a follower to acknowledge a batch of log entries, which may be empty."),
			sink.add(timingKey{"raft", "replication", "heartbeat"}, "cube_raft_heartbeat_seconds", fine,
				"Time for a follower to answer a heartbeat."),
			sink.add(timingKey{"raft", "leader", "lastContact"}, "cube_raft_last_contact_seconds", fine,
				"Time since the leader last heard from a follower, sampled whenever it checks its lease."),
			sink.add(timingKey{"raft", "snapshot", "persist"}, "cube_raft_snapshot_write_seconds", long,
				"Time to encode and write a snapshot."),
			sink.add(timingKey{"raft", "replication", "installSnapshot"}, "cube_raft_snapshot_send_seconds", long,
				"Time for a follower to receive and install a snapshot."),
			sink.add(timingKey{"raft", "fsm", "restore"}, "cube_raft_snapshot_restore_seconds", long,
				"Time to load the state from a snapshot."),
		},
		gossip: []prometheus.Collector{
			sink.add(timingKey{"memberlist", "probeNode"}, "cube_gossip_probe_seconds", coarse,
				"Time to check whether another agent is alive."),
			sink.add(timingKey{"memberlist", "pushPullNode"}, "cube_gossip_sync_seconds", coarse,
				"Time to exchange the list of members with another agent."),
		},
	}
	// Unlike the default configuration, this one adds no prefix to the keys and doesn't poll the Go runtime.
	config := &metrics.Config{FilterDefault: true, TimerGranularity: time.Millisecond}
	_, _ = metrics.NewGlobal(config, sink) // never fails
	return t
}

// timingKey is the name of a metric in go-metrics. It is an array so that a lookup doesn't allocate.
type timingKey [4]string

// timingSink records the timings that it has a histogram for, and discards everything else, including all labels.
//
// The Prometheus sink of go-metrics won't serve. It adds series for each server that has ever been a peer, and its
// summaries take a lock on Raft's hot paths and can't be aggregated.
type timingSink struct {
	metrics.BlackholeSink
	histograms map[timingKey]prometheus.Histogram // read-only once the sink is installed
}

func (s *timingSink) add(key timingKey, name string, buckets []float64, help string) prometheus.Collector {
	s.histograms[key] = prometheus.NewHistogram(prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets})
	return s.histograms[key]
}

// AddSampleWithLabels implements metrics.MetricSink. go-metrics passes all samples to this method.
func (s *timingSink) AddSampleWithLabels(parts []string, milliseconds float32, _ []metrics.Label) {
	var key timingKey
	if len(parts) > len(key) {
		return
	}
	copy(key[:], parts)
	if h := s.histograms[key]; h != nil {
		h.Observe(float64(milliseconds) / 1000)
	}
}
