package metrics

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"cube/agent/server"
	"cube/agent/server/network/ingress"
	"cube/agent/server/operations/status"
	"cube/api"
)

// serverMetrics adds this server's metrics. On the leader, it also adds the cluster's metrics. It omits anything
// that the caller in ctx can't see.
func (e *Exporter) serverMetrics(ctx context.Context, s *scrape) error {
	ownServerMetrics(s, e.server)
	s.include(e.timings.raft...)
	certificateMetrics(s, e.server.Ingress.CertificateMetrics())
	backupMetrics(s, e.server.Backups.BackupStatus(ctx))
	if api.PermissionsFrom(ctx).SeesAll() { // Request metrics reveal activity in other namespaces.
		s.include(e.requests.total, e.requests.duration)
	}
	cluster, err := e.server.Status.ClusterMetrics(ctx)
	if cluster != nil {
		problemMetrics(s, cluster.Problems)
		capacityMetrics(s, cluster)
		taskMetrics(s, cluster)
		volumeBackupMetrics(s, cluster)
	}
	return err
}

// ownServerMetrics adds what describes one server. Its counters reset when it restarts.
func ownServerMetrics(s *scrape, own *server.Server) {
	_, leading, leaderKnown := own.Replica.LeaderInfo()
	raft, state := own.Replica.Raft(), own.Replica.Stats()
	plans := own.Scheduling.Stats()
	reports, entries := own.Dispatcher.ReportCounts()
	imageBytes, imageLimit := own.Images.StoreSize()
	s.gauge("cube_raft_applied_index", "Index of the last applied log entry.", float64(raft.AppliedIndex()))
	s.gauge("cube_raft_commit_index", "Index of the last committed log entry.", float64(raft.CommitIndex()))
	s.gauge("cube_raft_last_index", "Index of the last stored log entry.", float64(raft.LastIndex()))
	s.gauge("cube_raft_term", "Current Raft term.", float64(raft.CurrentTerm()))
	s.gauge("cube_raft_servers", "Number of servers in the Raft configuration.", float64(len(own.Replica.Servers())))
	s.gauge("cube_server_leading", "1 if this server is the leader, otherwise 0.", boolValue(leading))
	s.gauge("cube_server_leader_known", "1 if this server has a known leader, otherwise 0.",
		boolValue(leaderKnown))
	s.gauge("cube_server_sessions", "Number of nodes connected to this server.",
		float64(own.Dispatcher.Registry().Len()))
	s.counter("cube_plans_total", "Number of plans that this server committed as leader.", float64(plans.Plans))
	s.counter("cube_plan_seconds_total", "Total time spent creating and committing plans.", plans.PlanTime.Seconds())
	s.counter("cube_placements_total", "Number of accepted placements.", float64(plans.Placements))
	s.counter("cube_rejections_total", "Number of placements rejected at commit time.", float64(plans.Rejections))
	s.counter("cube_reads_total", "Number of state reads for API requests. Coalesced reads are counted once.",
		float64(state.Reads))
	s.counter("cube_reports_total", "Number of status reports from nodes.", float64(reports))
	s.counter("cube_report_entries_total", "Number of log entries that contain node reports.", float64(entries))
	s.counter("cube_snapshots_total", "Number of snapshots taken.", float64(state.Snapshots))
	s.counter("cube_snapshot_seconds_total", "Total time spent taking snapshots.", state.SnapshotTime.Seconds())
	s.gauge("cube_image_store_used_bytes", "Size of the images on this server, including unfinished uploads.",
		float64(imageBytes))
	s.gauge("cube_image_store_limit_bytes", "Maximum size of the images on this server.", float64(imageLimit))
}

func certificateMetrics(s *scrape, c ingress.CertificateMetrics) {
	s.gauge("cube_certificates_pending", "Number of hosts that are waiting for a new or renewed certificate.",
		float64(c.Pending))
	if !c.FirstExpiry.IsZero() {
		s.gauge("cube_certificate_expiry_timestamp_seconds", "Earliest expiry time of any route's certificate.",
			float64(c.FirstExpiry.Unix()))
	}
}

// backupMetrics omits targets with an unknown status, so only the leader reports backup metrics.
func backupMetrics(s *scrape, targets []api.BackupTarget) {
	verified := s.gauges("cube_backup_verified_timestamp_seconds",
		"Time of the last verified backup, or 0 if none is known.")
	interval := s.gauges("cube_backup_interval_seconds", "Configured time between backups.")
	for _, t := range targets {
		if !t.Unknown {
			verified.add(float64(max(0, t.LastVerified.Unix())), labels("to", t.To))
			interval.add(t.Every.Seconds(), labels("to", t.To))
		}
	}
}

func problemMetrics(s *scrape, problems []api.Problem) {
	type series struct{ kind, object, name, namespace, severity, planned string }
	counts := map[series]int{}
	for _, p := range problems {
		if p.Object == api.ProblemJob {
			p.Name = p.Job // The runs of a job share its series.
		}
		key := series{kind: p.Kind, object: string(p.Object), name: p.Name, namespace: p.Namespace(),
			severity: string(p.Severity), planned: strconv.FormatBool(p.Planned)}
		counts[key]++
	}
	open := s.gauges("cube_problems", "Number of open problems, as 'cube status' lists them.")
	for l, n := range counts {
		open.add(float64(n), labels("kind", l.kind, "object", l.object, "name", l.name, "namespace", l.namespace,
			"severity", l.severity, "planned", l.planned))
	}
}

func capacityMetrics(s *scrape, m *status.ClusterMetrics) {
	nodes := s.gauges("cube_nodes", "Number of nodes.")
	for _, state := range []api.NodeState{api.NodeStateInitializing, api.NodeStateReady,
		api.NodeStateUnhealthy,
		api.NodeStateIneligible, api.NodeStateDraining, api.NodeStateDrained, api.NodeStateDown} {
		nodes.add(float64(m.Nodes[state]), labels("status", string(state)))
	}
	if m.NodeLossTolerated != api.ToleratedUnknown {
		s.gauge("cube_node_loss_tolerated", "1 if all instances would fit after losing any one node, otherwise 0.",
			boolValue(m.NodeLossTolerated == api.ToleratedYes))
	}
	for _, resource := range []struct {
		name, help string
		of         func(api.Resources) float64
	}{
		{"cpu_cores", "CPU", func(r api.Resources) float64 { return cores(r.CPU) }},
		{"memory_bytes", "Memory", func(r api.Resources) float64 { return bytesOf(r.Memory) }},
		{"disk_bytes", "Disk space", func(r api.Resources) float64 { return bytesOf(r.Disk) }},
	} {
		capacity := s.gauges("cube_capacity_"+resource.name, resource.help+" capacity of ready nodes.")
		reserved := s.gauges("cube_reserved_"+resource.name, resource.help+" reserved on ready nodes.")
		for _, name := range slices.Sorted(maps.Keys(m.Capacity)) {
			capacity.add(resource.of(m.Capacity[name].Total), labels("datacenter", name))
			reserved.add(resource.of(m.Capacity[name].Held), labels("datacenter", name))
		}
	}
}

func taskMetrics(s *scrape, m *status.ClusterMetrics) {
	wanted := s.gauges("cube_task_instances_wanted", "Number of instances that should be running.")
	healthy := s.gauges("cube_task_instances_healthy", "Number of healthy instances.")
	status := s.gauges("cube_job_status", "1 for the job's current status, as 'cube status' shows it.")
	for _, j := range m.Jobs {
		if j.Status != "" {
			namespace, name := api.SplitName(j.Name)
			status.add(1, labels("namespace", namespace, "job_name", name, "status", j.Status))
		}
		for _, t := range j.Tasks {
			name := taskLabels(j.Name, t.Name, "type", string(j.Type))
			wanted.add(float64(t.Wanted), name)
			healthy.add(float64(t.Healthy), name)
		}
	}
	s.gauge("cube_jobs_over_limit", `Number of jobs aggregated under job_name="other" because of the series limit.`,
		float64(m.SummedJobs))
}
