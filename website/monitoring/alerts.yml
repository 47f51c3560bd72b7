# Alert rules for Cube, printed by 'cube operator alerts'.
#
# The label cube_role comes from service discovery, so an agent can't set it. Selecting it keeps a compromised node from
# hiding an outage by reporting server metrics. The label job is the name of the scrape job: use one for each cluster.
groups:
  - name: cube
    rules:
      - alert: CubeUnreachable
        expr: max by (job) (up{cube_role="server"}) == 0 or absent(up{cube_role="server"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Prometheus can't scrape any server. Check the address, the token and the root certificate.

      - alert: CubeNoLeader
        expr: max by (job) (cube_server_leader_known{cube_role="server"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The cluster has no leader. Run 'cube operator doctor' on a server.

      - alert: CubeServerDown
        expr: up{cube_role="server"} == 0 and on (job) up{cube_role="server"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Server {{ $labels.instance }} is down. Run 'cube server members'.

      - alert: CubeServerBehind
        expr: |
          max by (job) (cube_raft_commit_index{cube_role="server"})
            - on (job) group_right cube_raft_applied_index{cube_role="server"} > 5000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Server {{ $labels.instance }} is {{ $value }} log entries behind. Check its disk and network.

      - alert: CubeFrequentElections
        expr: max by (job) (changes(cube_raft_term{cube_role="server"}[15m])) > 3
        labels: {severity: warning}
        annotations:
          summary: The servers keep electing new leaders. Run 'cube operator doctor'.

      # Nodes are scraped through the leader, so they all appear to be down while there is none.
      - alert: CubeNodeDown
        expr: up{cube_role="client"} == 0 and on (job) cube_server_leader_known{cube_role="server"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} is unreachable. Run 'cube node status {{ $labels.instance }}'.

      - alert: CubeNodeUnhealthy
        expr: max by (job) (cube_nodes{cube_role="server", status="unhealthy"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Docker doesn't work on a node. Run 'cube cluster status'.

      # A cluster with a single node can never tolerate its loss.
      - alert: CubeNodeLossNotTolerated
        expr: |
          max by (job) (cube_node_loss_tolerated{cube_role="server"}) == 0
            and on (job) cube_nodes{cube_role="server", status="ready"} > 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: If a node fails, some instances won't fit on the other nodes. Run 'cube cluster status'.

      - alert: CubeTaskMissingInstances
        expr: |
          max by (job, namespace, job_name, task) (
            cube_task_instances_wanted{cube_role="server", type=~"service|system"}
              - cube_task_instances_healthy{cube_role="server"}
          ) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: >-
            Task {{ $labels.task }} is missing {{ $value }} of its instances.
            Run 'cube task status -namespace {{ $labels.namespace }} {{ $labels.job_name }}'.

      - alert: CubeTaskRestarting
        expr: |
          max by (job, namespace, job_name, task) (increase(cube_instance_restarts_total{task!=""}[15m])) > 2.5
        labels: {severity: warning}
        annotations:
          summary: >-
            An instance of task {{ $labels.task }} keeps restarting.
            Run 'cube task status -namespace {{ $labels.namespace }} {{ $labels.job_name }}'.

      # The edges have already waited to see whether the failure lasts.
      - alert: CubeRouteFailing
        expr: max by (job, namespace, job_name) (cube_job_routes_failing{cube_role="server"}) > 0
        labels: {severity: critical}
        annotations:
          summary: >-
            Requests to job {{ $labels.job_name }} keep failing.
            Run 'cube task status -namespace {{ $labels.namespace }} {{ $labels.job_name }}'.

      - alert: CubeScheduleBlocked
        expr: max by (job, namespace, job_name) (cube_job_status{cube_role="server", status="blocked"}) == 1
        labels: {severity: warning}
        annotations:
          summary: >-
            The runs of job {{ $labels.job_name }} are being skipped.
            Run 'cube task status -namespace {{ $labels.namespace }} {{ $labels.job_name }}'.

      - alert: CubeBackupOverdue
        expr: |
          time() - max by (job, to) (cube_backup_verified_timestamp_seconds{cube_role="server"})
            > 2 * max by (job, to) (cube_backup_interval_seconds{cube_role="server"})
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: No backup to {{ $labels.to }} has been verified for two intervals. Run 'cube cluster status'.

      - alert: CubeVolumeBackupFailing
        expr: max by (job, namespace, volume) (cube_volume_backup_fault{cube_role="server", fault="failed"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The backups of volume {{ $labels.volume }} keep failing. Run 'cube cluster status'.

      - alert: CubeVolumeBackupOverdue
        expr: max by (job, namespace, volume) (cube_volume_backup_fault{cube_role="server", fault="overdue"}) == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: The backups of volume {{ $labels.volume }} are overdue. Run 'cube cluster status'.

      - alert: CubeVolumeBackupDamaged
        expr: max by (job, namespace, volume) (cube_volume_backup_fault{cube_role="server", fault="damaged"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The backups of volume {{ $labels.volume }} are damaged. Run 'cube cluster status'.

      - alert: CubeCertificateExpiring
        expr: min by (job) (cube_certificate_expiry_timestamp_seconds{cube_role="server"}) - time() < 7 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A route's certificate expires in less than a week. Run 'cube route'.

      - alert: CubeImageStoreAlmostFull
        expr: cube_image_store_used_bytes{cube_role="server"} / cube_image_store_limit_bytes{cube_role="server"} > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The image store on {{ $labels.instance }} is more than 90% full. Run 'cube image list'.
