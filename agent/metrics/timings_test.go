package metrics

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	metrics "github.com/hashicorp/go-metrics/compat"
)

func TestTimingsHaveNoSeriesForPeers(t *testing.T) {
	e := &Exporter{timings: RecordTimings()}
	raft := func(_ context.Context, s *scrape) error {
		s.include(e.timings.raft...)
		return nil
	}
	before := strings.Count(scrapeOf(e, "", raft).Body.String(), "\ncube_")
	for i := range 4 {
		peer := fmt.Sprint("peer-", i)
		key := []string{"raft", "replication", "appendEntries", "rpc"}
		labels := []metrics.Label{{Name: "peer_id", Value: peer}}
		metrics.AddSampleWithLabels(key, 250, labels)
		metrics.AddSample(append(key, peer), 250)
		metrics.AddSample([]string{"raft", "replication", "heartbeat", peer}, 250)
		metrics.IncrCounterWithLabels([]string{"raft", "replication", "appendEntries", "logs"}, 1, labels)
	}
	metrics.MeasureSince([]string{"raft", "snapshot", "persist"}, time.Now().Add(-11*time.Second))
	text := scrapeOf(e, "", raft).Body.String()
	wantSeries(t, text, "cube_raft_replication_seconds_count 4\n", "cube_raft_replication_seconds_sum 1\n",
		`cube_raft_snapshot_write_seconds_bucket{le="10"} 0`, `cube_raft_snapshot_write_seconds_bucket{le="60"} 1`)
	if after := strings.Count(text, "\ncube_"); after != before || strings.Contains(text, "peer-") {
		t.Errorf("%d series became %d:\n%s", before, after, text)
	}
}

// BenchmarkTiming measures what Raft pays for each committed entry.
func BenchmarkTiming(b *testing.B) {
	RecordTimings()
	b.ReportAllocs()
	start := time.Now()
	for b.Loop() {
		metrics.MeasureSince([]string{"raft", "commitTime"}, start)
	}
}
