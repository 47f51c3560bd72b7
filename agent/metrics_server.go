package agent

import (
	"context"
	"maps"
	"slices"

	"cube/agent/server"
	"cube/api"
)

// serverMetrics writes this server's metrics. On the leader, it also writes the cluster's metrics. It omits anything
// that the caller in ctx can't see.
func (a *Agent) serverMetrics(ctx context.Context, p *prometheus) error {
	ownServerMetrics(p, a.server.Metrics())
	certificateMetrics(p, a.server.CertificateMetrics())
	backupMetrics(p, a.server.BackupStatus(ctx))
	if api.PermissionsFrom(ctx).SeesAll() { // Request metrics reveal activity in other namespaces.
		a.requests.write(p)
	}
	cluster, err := a.server.ClusterMetrics(ctx)
	if cluster != nil {
		capacityMetrics(p, cluster)
		taskMetrics(p, cluster)
	}
	return err
}

func ownServerMetrics(p *prometheus, m server.Metrics) {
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
	p.gauge("cube_image_store_used_bytes", "Size of the images on this server, including unfinished uploads.", "",
		float64(m.ImageBytes))
	p.gauge("cube_image_store_limit_bytes", "Maximum size of the images on this server.", "", float64(m.ImageLimit))
}

func certificateMetrics(p *prometheus, c server.CertificateMetrics) {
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

func capacityMetrics(p *prometheus, m *server.ClusterMetrics) {
	nodes := map[string]float64{}
	for _, state := range []api.NodeState{api.NodeState(api.NodeInitializing), api.NodeStateReady,
		api.NodeStateIneligible, api.NodeStateDraining, api.NodeStateDrained, api.NodeState(api.NodeDown)} {
		nodes[string(state)] = float64(m.Nodes[state])
	}
	p.gauges("cube_nodes", "Number of nodes.", "status", nodes)
	if m.NodeLossTolerated != api.ToleratedUnknown {
		p.gauge("cube_node_loss_tolerated", "1 if all instances would fit after losing any one node, otherwise 0.",
			"", boolValue(m.NodeLossTolerated == api.ToleratedYes))
	}
	datacenters := slices.Sorted(maps.Keys(m.Capacity))
	for _, resource := range []struct {
		name, help string
		of         func(api.Resources) float64
	}{
		{"cpu_cores", "CPU", func(r api.Resources) float64 { return cores(r.CPU) }},
		{"memory_bytes", "Memory", func(r api.Resources) float64 { return bytesOf(r.Memory) }},
		{"disk_bytes", "Disk space", func(r api.Resources) float64 { return bytesOf(r.Disk) }},
	} {
		var capacity, reserved []sample
		for _, name := range datacenters {
			capacity = append(capacity, sample{labels("datacenter", name), resource.of(m.Capacity[name].Total)})
			reserved = append(reserved, sample{labels("datacenter", name), resource.of(m.Capacity[name].Held)})
		}
		p.family("cube_capacity_"+resource.name, resource.help+" capacity of ready nodes.", "gauge", capacity...)
		p.family("cube_reserved_"+resource.name, resource.help+" reserved on ready nodes.", "gauge", reserved...)
	}
}

func taskMetrics(p *prometheus, m *server.ClusterMetrics) {
	var wanted, healthy []sample
	for _, j := range m.Jobs {
		for _, t := range j.Tasks {
			name := otherJobs
			if j.Name != "" {
				name = taskLabels(j.Name, t.Name, "type", string(j.Type))
			}
			wanted = append(wanted, sample{name, float64(t.Wanted)})
			healthy = append(healthy, sample{name, float64(t.Healthy)})
		}
	}
	p.family("cube_task_instances_wanted", "Number of instances that should be running.", "gauge", wanted...)
	p.family("cube_task_instances_healthy", "Number of healthy instances.", "gauge", healthy...)
	p.gauge("cube_jobs_over_limit", `Number of jobs aggregated under job_name="other" because of the series limit.`,
		"", float64(m.SummedJobs))
}
