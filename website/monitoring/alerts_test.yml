# Unit tests for alerts.yml. To run them: promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: All servers become unreachable. That is one alert, not one for each agent.
    interval: 1m
    input_series:
      - series: up{job="cube", cube_role="server", instance="s1"}
        values: 1x4 0x20
      - series: up{job="cube", cube_role="server", instance="s2"}
        values: 1x4 0x20
      - series: up{job="cube", cube_role="client", instance="n1"}
        values: 1x4 0x20
    alert_rule_test:
      - {eval_time: 4m, alertname: CubeUnreachable, exp_alerts: []}
      - eval_time: 8m
        alertname: CubeUnreachable
        exp_alerts:
          - exp_labels: {severity: critical, job: cube}
            exp_annotations:
              summary: Prometheus can't scrape any server. Check the address, the token and the root certificate.
      - {eval_time: 15m, alertname: CubeServerDown, exp_alerts: []}
      - {eval_time: 15m, alertname: CubeNodeDown, exp_alerts: []}

  - name: Service discovery has never worked.
    interval: 1m
    alert_rule_test:
      - eval_time: 3m
        alertname: CubeUnreachable
        exp_alerts:
          - exp_labels: {severity: critical, cube_role: server}
            exp_annotations:
              summary: Prometheus can't scrape any server. Check the address, the token and the root certificate.

  - name: The leader is lost, and a compromised node claims that there is one.
    interval: 1m
    input_series:
      - series: cube_server_leader_known{job="cube", cube_role="server", instance="s1"}
        values: 1x4 0x20
      - series: cube_server_leader_known{job="cube", cube_role="client", instance="n1"}
        values: 1x25
      - series: up{job="cube", cube_role="client", instance="n2"}
        values: 1x4 0x20
    alert_rule_test:
      - {eval_time: 5m, alertname: CubeNoLeader, exp_alerts: []}
      - eval_time: 7m
        alertname: CubeNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: cube}
            exp_annotations:
              summary: The cluster has no leader. Run 'cube operator doctor' on a server.
      - {eval_time: 15m, alertname: CubeNodeDown, exp_alerts: []}

  - name: A server and a node fail.
    interval: 1m
    input_series:
      - series: up{job="cube", cube_role="server", instance="s1"}
        values: 1x20
      - series: up{job="cube", cube_role="server", instance="s2"}
        values: 1x4 0x15
      - series: up{job="cube", cube_role="client", instance="n1"}
        values: 1x4 0x15
      - series: cube_server_leader_known{job="cube", cube_role="server", instance="s1"}
        values: 1x20
    alert_rule_test:
      - {eval_time: 8m, alertname: CubeServerDown, exp_alerts: []}
      - eval_time: 11m
        alertname: CubeServerDown
        exp_alerts:
          - exp_labels: {severity: critical, job: cube, cube_role: server, instance: s2}
            exp_annotations:
              summary: Server s2 is down. Run 'cube server members'.
      - {eval_time: 8m, alertname: CubeNodeDown, exp_alerts: []}
      - eval_time: 11m
        alertname: CubeNodeDown
        exp_alerts:
          - exp_labels: {severity: warning, job: cube, cube_role: client, instance: n1}
            exp_annotations:
              summary: Node n1 is unreachable. Run 'cube node status n1'.
      - {eval_time: 11m, alertname: CubeUnreachable, exp_alerts: []}

  - name: Docker dies on a node.
    interval: 1m
    input_series:
      - series: cube_nodes{job="cube", cube_role="server", instance="s1", status="unhealthy"}
        values: 0x4 1x15
    alert_rule_test:
      - {eval_time: 8m, alertname: CubeNodeUnhealthy, exp_alerts: []}
      - eval_time: 11m
        alertname: CubeNodeUnhealthy
        exp_alerts:
          - exp_labels: {severity: warning, job: cube}
            exp_annotations:
              summary: Docker doesn't work on a node. Run 'cube cluster status'.

  - name: A server stops applying the log.
    interval: 1m
    input_series:
      - series: cube_raft_commit_index{job="cube", cube_role="server", instance="s1"}
        values: 0+1000x20
      - series: cube_raft_applied_index{job="cube", cube_role="server", instance="s1"}
        values: 0+1000x20
      - series: cube_raft_commit_index{job="cube", cube_role="server", instance="s2"}
        values: 0x20
      - series: cube_raft_applied_index{job="cube", cube_role="server", instance="s2"}
        values: 0x20
    alert_rule_test:
      - {eval_time: 9m, alertname: CubeServerBehind, exp_alerts: []}
      - eval_time: 12m
        alertname: CubeServerBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: cube, cube_role: server, instance: s2}
            exp_annotations:
              summary: Server s2 is 12000 log entries behind. Check its disk and network.

  - name: Three elections are what an upgrade causes. Four are too many.
    interval: 1m
    input_series:
      - series: cube_raft_term{job="cube", cube_role="server", instance="s1"}
        values: 1 2 3 4 4 4 5
    alert_rule_test:
      - {eval_time: 5m, alertname: CubeFrequentElections, exp_alerts: []}
      - eval_time: 6m
        alertname: CubeFrequentElections
        exp_alerts:
          - exp_labels: {severity: warning, job: cube}
            exp_annotations:
              summary: The servers keep electing new leaders. Run 'cube operator doctor'.

  - name: A full cluster grows from one node to two.
    interval: 1m
    input_series:
      - series: cube_node_loss_tolerated{job="cube", cube_role="server", instance="s1"}
        values: 0x80
      - series: cube_nodes{job="cube", cube_role="server", instance="s1", status="ready"}
        values: 1x39 2x40
    alert_rule_test:
      - {eval_time: 39m, alertname: CubeNodeLossNotTolerated, exp_alerts: []}
      - eval_time: 71m
        alertname: CubeNodeLossNotTolerated
        exp_alerts:
          - exp_labels: {severity: warning, job: cube}
            exp_annotations:
              summary: If a node fails, some instances won't fit on the other nodes. Run 'cube cluster status'.

  - name: Instances are missing while the leader changes. A queued batch job is not an alert.
    interval: 1m
    input_series:
      - series: >-
          cube_task_instances_wanted{job="cube", cube_role="server", instance="s1",
          namespace="shop", job_name="web", task="app", type="service"}
        values: 3x5 stale
      - series: >-
          cube_task_instances_healthy{job="cube", cube_role="server", instance="s1",
          namespace="shop", job_name="web", task="app", type="service"}
        values: 1x5 stale
      - series: >-
          cube_task_instances_wanted{job="cube", cube_role="server", instance="s2",
          namespace="shop", job_name="web", task="app", type="service"}
        values: _x6 3x10
      - series: >-
          cube_task_instances_healthy{job="cube", cube_role="server", instance="s2",
          namespace="shop", job_name="web", task="app", type="service"}
        values: _x6 1x10
      - series: >-
          cube_task_instances_wanted{job="cube", cube_role="server", instance="s1",
          namespace="shop", job_name="report", task="report", type="batch"}
        values: 5x15
      - series: >-
          cube_task_instances_healthy{job="cube", cube_role="server", instance="s1",
          namespace="shop", job_name="report", task="report", type="batch"}
        values: 0x15
    alert_rule_test:
      - {eval_time: 9m, alertname: CubeTaskMissingInstances, exp_alerts: []}
      - eval_time: 11m
        alertname: CubeTaskMissingInstances
        exp_alerts:
          - exp_labels: {severity: critical, job: cube, namespace: shop, job_name: web, task: app}
            exp_annotations:
              summary: Task app is missing 2 of its instances. Run 'cube task status -namespace shop web'.

  - name: Three instances restart once each, and later one of them keeps restarting.
    interval: 1m
    input_series:
      - series: >-
          cube_instance_restarts_total{job="cube", cube_role="client", instance="n1",
          namespace="shop", job_name="web", task="app", slot="0"}
        values: 0x9 1x20 2 3 4 4
      - series: >-
          cube_instance_restarts_total{job="cube", cube_role="client", instance="n1",
          namespace="shop", job_name="web", task="app", slot="1"}
        values: 0x9 1x24
      - series: >-
          cube_instance_restarts_total{job="cube", cube_role="client", instance="n1",
          namespace="shop", job_name="web", task="app", slot="2"}
        values: 0x9 1x24
    alert_rule_test:
      - {eval_time: 20m, alertname: CubeTaskRestarting, exp_alerts: []}
      - eval_time: 34m
        alertname: CubeTaskRestarting
        exp_alerts:
          - exp_labels: {severity: warning, job: cube, namespace: shop, job_name: web, task: app}
            exp_annotations:
              summary: An instance of task app keeps restarting. Run 'cube task status -namespace shop web'.

  - name: Backups that are due every ten minutes stop.
    interval: 1m
    input_series:
      - series: cube_backup_verified_timestamp_seconds{job="cube", cube_role="server", instance="s1", to="/backups"}
        values: 60x40
      - series: cube_backup_interval_seconds{job="cube", cube_role="server", instance="s1", to="/backups"}
        values: 600x40
    alert_rule_test:
      - {eval_time: 30m, alertname: CubeBackupOverdue, exp_alerts: []}
      - eval_time: 33m
        alertname: CubeBackupOverdue
        exp_alerts:
          - exp_labels: {severity: critical, job: cube, to: /backups}
            exp_annotations:
              summary: No backup to /backups has been verified for two intervals. Run 'cube cluster status'.

  - name: After five minutes, the backups of a volume keep failing.
    interval: 1m
    input_series:
      - series: cube_volume_backup_fault{job="cube", cube_role="server", namespace="a", volume="db", fault="failed"}
        values: 0x4 1x20
    alert_rule_test:
      - {eval_time: 4m, alertname: CubeVolumeBackupFailing, exp_alerts: []}
      - eval_time: 21m
        alertname: CubeVolumeBackupFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: cube, namespace: a, volume: db}
            exp_annotations:
              summary: The backups of volume db keep failing. Run 'cube cluster status'.

  - name: After five minutes, the backups of a volume are overdue.
    interval: 1m
    input_series:
      - series: cube_volume_backup_fault{job="cube", cube_role="server", namespace="a", volume="db", fault="overdue"}
        values: 0x4 1x20
    alert_rule_test:
      - {eval_time: 4m, alertname: CubeVolumeBackupOverdue, exp_alerts: []}
      - eval_time: 21m
        alertname: CubeVolumeBackupOverdue
        exp_alerts:
          - exp_labels: {severity: critical, job: cube, namespace: a, volume: db}
            exp_annotations:
              summary: The backups of volume db are overdue. Run 'cube cluster status'.

  - name: After five minutes, the backups of a volume are damaged.
    interval: 1m
    input_series:
      - series: cube_volume_backup_fault{job="cube", cube_role="server", namespace="a", volume="db", fault="damaged"}
        values: 0x4 1x20
    alert_rule_test:
      - {eval_time: 4m, alertname: CubeVolumeBackupDamaged, exp_alerts: []}
      - eval_time: 21m
        alertname: CubeVolumeBackupDamaged
        exp_alerts:
          - exp_labels: {severity: critical, job: cube, namespace: a, volume: db}
            exp_annotations:
              summary: The backups of volume db are damaged. Run 'cube cluster status'.

  - name: A certificate has a week and an hour left.
    interval: 1m
    input_series:
      - series: cube_certificate_expiry_timestamp_seconds{job="cube", cube_role="server", instance="s1"}
        values: 608400x130
    alert_rule_test:
      - {eval_time: 119m, alertname: CubeCertificateExpiring, exp_alerts: []}
      - eval_time: 122m
        alertname: CubeCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: warning, job: cube}
            exp_annotations:
              summary: A route's certificate expires in less than a week. Run 'cube route'.

  - name: An image store fills up.
    interval: 1m
    input_series:
      - series: cube_image_store_used_bytes{job="cube", cube_role="server", instance="s2"}
        values: 89x19 91x20
      - series: cube_image_store_limit_bytes{job="cube", cube_role="server", instance="s2"}
        values: 100x40
    alert_rule_test:
      - {eval_time: 30m, alertname: CubeImageStoreAlmostFull, exp_alerts: []}
      - eval_time: 36m
        alertname: CubeImageStoreAlmostFull
        exp_alerts:
          - exp_labels: {severity: warning, job: cube, cube_role: server, instance: s2}
            exp_annotations:
              summary: The image store on s2 is more than 90% full. Run 'cube image list'.

  - name: A site fails for a while, and a schedule is blocked.
    interval: 1m
    input_series:
      - series: cube_job_routes_failing{job="cube", cube_role="server", namespace="shop", job_name="web"}
        values: 0 1 1 0
      - series: cube_job_status{job="cube", cube_role="server", namespace="shop", job_name="dump", status="blocked"}
        values: _ 1 1 1
    alert_rule_test:
      - eval_time: 1m
        alertname: CubeRouteFailing
        exp_alerts:
          - exp_labels: {severity: critical, job: cube, namespace: shop, job_name: web}
            exp_annotations:
              summary: Requests to job web keep failing. Run 'cube task status -namespace shop web'.
      - {eval_time: 3m, alertname: CubeRouteFailing, exp_alerts: []}
      - eval_time: 1m
        alertname: CubeScheduleBlocked
        exp_alerts:
          - exp_labels: {severity: warning, job: cube, namespace: shop, job_name: dump}
            exp_annotations:
              summary: The runs of job dump are being skipped. Run 'cube task status -namespace shop dump'.
