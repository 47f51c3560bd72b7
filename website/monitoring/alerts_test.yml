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
    alert_rule_test:
      - {eval_time: 5m, alertname: CubeNoLeader, exp_alerts: []}
      - eval_time: 7m
        alertname: CubeNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: cube}
            exp_annotations:
              summary: The cluster has no leader. Run 'cube operator doctor' on a server.

  - name: A node dies while the leader changes. Another reboots as planned, and a third invents a problem.
    interval: 1m
    input_series:
      - series: cube_problems{cube_role="server", instance="s1", object="node", name="n1", severity="error",
          planned="false"}
        values: 1 stale
      - series: cube_problems{cube_role="server", instance="s2", object="node", name="n1", severity="error",
          planned="false"}
        values: _ 1x4 stale
      - series: cube_problems{cube_role="server", object="node", name="n2", severity="error", planned="true"}
        values: 1x20
      - series: cube_problems{cube_role="client", object="node", name="n3", severity="error", planned="false"}
        values: 1x20
    alert_rule_test:
      - eval_time: 1m
        alertname: CubeError
        exp_alerts:
          - exp_labels: {severity: critical, object: node, name: n1}
            exp_annotations:
              summary: Something is broken on node n1. Run 'cube status'.
      - {eval_time: 7m, alertname: CubeError, exp_alerts: []}

  - name: A warning lasts.
    interval: 1m
    input_series:
      - series: cube_problems{cube_role="server", object="job", name="web", severity="warning", planned="false"}
        values: 1x20
    alert_rule_test:
      - {eval_time: 14m, alertname: CubeWarning, exp_alerts: []}
      - eval_time: 15m
        alertname: CubeWarning
        exp_alerts:
          - exp_labels: {severity: warning, object: job, name: web}
            exp_annotations:
              summary: Something is at risk on job web. Run 'cube status'.
