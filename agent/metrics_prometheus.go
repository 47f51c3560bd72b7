package agent

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strconv"

	"cube/api"
	"cube/internal/version"
)

const metricsContentType = "text/plain; version=0.0.4; charset=utf-8"

// metrics serves this agent's metrics in the Prometheus text format (version 0.0.4). Values are collected on every
// request.
func (a *Agent) metrics() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", metricsContentType)
		p := &prometheus{w}
		p.gauge("cube_build_info", "A constant 1, labeled with the Cube version.", `{version="`+version.Number+`"}`, 1)
		if a.server != nil {
			a.serverMetrics(p)
			backupMetrics(p, a.server.BackupStatus(r.Context()))
		}
		if a.client != nil {
			_, connected := a.client.Current()
			p.gauge("cube_client_connected", "1 if the client is connected to a server, otherwise 0.", "",
				boolValue(connected))
		}
		runtimeMetrics(p)
	})
}

func runtimeMetrics(p *prometheus) {
	p.gauge("go_goroutines", "Number of goroutines.", "", float64(runtime.NumGoroutine()))
	s := []metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/total:bytes"},
		{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/cpu/classes/gc/total:cpu-seconds"},
		{Name: "/cpu/classes/user:cpu-seconds"},
		{Name: "/gc/heap/live:bytes"},
	}
	metrics.Read(s)
	p.gauge("go_heap_objects_bytes", "Heap memory used by objects, including garbage that has not been freed yet.", "",
		float64(s[0].Value.Uint64()))
	p.gauge("go_heap_live_bytes", "Live heap size as of the last garbage collection.", "",
		float64(s[5].Value.Uint64()))
	p.gauge("go_memory_total_bytes", "Memory mapped by the Go runtime.", "", float64(s[1].Value.Uint64()))
	p.counter("go_gc_cycles_total", "Number of garbage collections.", float64(s[2].Value.Uint64()))
	p.counter("go_gc_cpu_seconds_total", "CPU time spent on garbage collection. Updated after each collection.",
		s[3].Value.Float64())
	p.counter("go_user_cpu_seconds_total", "CPU time spent running Go code. Updated after each garbage collection.",
		s[4].Value.Float64())
	var stats debug.GCStats
	debug.ReadGCStats(&stats)
	p.counter("go_gc_pause_seconds_total", "Total time spent in garbage collection pauses.", stats.PauseTotal.Seconds())
}

func (a *Agent) serverMetrics(p *prometheus) {
	m := a.server.Metrics()
	p.gauge("cube_raft_applied_index", "Index of the last applied log entry.", "", float64(m.AppliedIndex))
	p.gauge("cube_raft_commit_index", "Index of the last committed log entry.", "", float64(m.CommitIndex))
	p.gauge("cube_raft_last_index", "Index of the last stored log entry.", "", float64(m.LastIndex))
	p.gauge("cube_raft_term", "Current Raft term.", "", float64(m.Term))
	p.gauge("cube_raft_servers", "Number of servers in the Raft configuration.", "", float64(m.Servers))
	p.gauge("cube_server_leading", "1 if this server is the leader, otherwise 0.", "", boolValue(m.Leading))
	p.gauge("cube_server_leader_known", "1 if this server has a known leader, otherwise 0.",
		"", boolValue(m.LeaderKnown))
	p.gauge("cube_server_sessions", "Number of nodes connected to this server.", "", float64(m.Sessions))
	p.counter("cube_plans_total", "Number of plans that this server committed as leader.", float64(m.Plans))
	p.counter("cube_plan_seconds_total", "Total time spent creating and committing plans.", m.PlanTime.Seconds())
	p.counter("cube_placements_total", "Number of accepted placements.", float64(m.Placements))
	p.counter("cube_rejections_total", "Number of placements rejected at commit time.", float64(m.Rejections))
	p.counter("cube_reads_total", "Number of state reads for API requests. Coalesced reads are counted once.",
		float64(m.Reads))
	p.counter("cube_reports_total", "Number of status reports from nodes.", float64(m.Reports))
	p.counter("cube_report_entries_total", "Number of log entries that contain node reports.", float64(m.ReportEntries))
	p.counter("cube_snapshots_total", "Number of snapshots taken.", float64(m.Snapshots))
	p.counter("cube_snapshot_seconds_total", "Total time spent taking snapshots.", m.SnapshotTime.Seconds())
	c := a.server.CertificateMetrics()
	p.gauge("cube_certificates_pending", "Number of hosts that are waiting for a new or renewed certificate.", "",
		float64(c.Pending))
	if !c.FirstExpiry.IsZero() {
		p.gauge("cube_certificate_expiry_timestamp_seconds", "Earliest expiry time of any route's certificate.", "",
			float64(c.FirstExpiry.Unix()))
	}
}

// backupMetrics omits targets with an unknown status, so only the leader reports backup metrics.
func backupMetrics(p *prometheus, targets []api.BackupTarget) {
	verified, interval := map[string]float64{}, map[string]float64{}
	for _, t := range targets {
		if !t.Unknown {
			verified[t.To] = float64(max(0, t.LastVerified.Unix()))
			interval[t.To] = t.Every.Seconds()
		}
	}
	p.gauges("cube_backup_verified_timestamp_seconds", "Time of the last verified backup, or 0 if none is known.", "to",
		verified)
	p.gauges("cube_backup_interval_seconds", "Configured time between backups.", "to", interval)
}

// prometheus writes metrics to w. It ignores write errors, which mean that the reader has disconnected.
type prometheus struct{ w io.Writer }

func (p *prometheus) gauge(name, help, labels string, v float64) {
	p.write(name, help, "gauge", labels, v)
}
func (p *prometheus) counter(name, help string, v float64) { p.write(name, help, "counter", "", v) }

// gauges writes a series for each value of a label. The label values must be printable.
func (p *prometheus) gauges(name, help, label string, values map[string]float64) {
	if len(values) > 0 {
		fmt.Fprintf(p.w, "# HELP %s %s\n# TYPE %s gauge\n", name, help, name)
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		fmt.Fprintf(p.w, "%s{%s=%q} %s\n", name, label, key, strconv.FormatFloat(values[key], 'g', -1, 64))
	}
}

func (p *prometheus) write(name, help, kind, labels string, v float64) {
	fmt.Fprintf(p.w, "# HELP %s %s\n# TYPE %s %s\n%s%s %s\n", name, help, name, kind, name, labels,
		strconv.FormatFloat(v, 'g', -1, 64))
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// withMetrics serves /v1/metrics locally rather than forwarding it to the leader. All other requests are passed to the
// next handler. We avoid using a router here because it would answer some of those requests itself with a redirect or
// an empty response.
func withMetrics(metrics, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/metrics" {
			metrics.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}
