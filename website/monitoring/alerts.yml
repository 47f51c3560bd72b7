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

      # The delays cover an election, and the problems that pass by themselves. Only the leader has this metric.
      - alert: CubeError
        expr: |
          max by (job, object, namespace, name) (
            cube_problems{cube_role="server", severity="error", planned="false"}
          ) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Something is broken on {{ $labels.object }} {{ $labels.name }}. Run 'cube status'.

      - alert: CubeWarning
        expr: |
          max by (job, object, namespace, name) (
            cube_problems{cube_role="server", severity="warning", planned="false"}
          ) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Something is at risk on {{ $labels.object }} {{ $labels.name }}. Run 'cube status'.
