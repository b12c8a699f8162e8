# For `promtool test rules`.
rule_files: [../../packaging/monitoring/alerts.yml]
evaluation_interval: 30s
tests:
  - name: a problem that lasts is one alert, whoever reports it; a notice or a short one is none
    interval: 30s
    input_series:
      - {series: 'up{job="roost",instance="a"}', values: 1x20}
      - {series: 'roost_problem{job="roost",instance="a",kind="k",severity="critical",subject="backenda"}', values: 1x6 stale}
      - {series: 'roost_problem{job="roost",instance="b",kind="k",severity="critical",subject="backenda"}', values: 1x6 stale}
      - {series: 'roost_problem{job="roost",instance="b",kind="k",severity="warning",subject="backendb"}', values: _ _ _ 1 1 stale}
      - {series: 'roost_problem{job="roost",instance="b",kind="k",severity="notice",subject="backendc"}', values: 1x20}
    alert_rule_test:
      - eval_time: 2m
        alertname: RoostProblem
        exp_alerts:
          - exp_labels: {job: roost, kind: k, severity: critical, subject: backenda}
            exp_annotations:
              summary: "backenda: k"
              description: "`roost status` and the status page say what is wrong and what to do."
      - {eval_time: 4m, alertname: RoostProblem}
      - {eval_time: 8m, alertname: RoostNotMonitored}

  - name: a restart is no alert, nor is another program
    interval: 30s
    input_series:
      - {series: 'up{job="roost",instance="a"}', values: 1 0 1 0x9}
      - {series: 'up{job="node",instance="b"}', values: 0x12}
    alert_rule_test:
      - {eval_time: 2m, alertname: RoostDaemonDown}
      - eval_time: 3m
        alertname: RoostDaemonDown
        exp_alerts:
          - exp_labels: {job: roost, instance: a, severity: critical}
            exp_annotations:
              summary: a does not answer
              description: "Check the host, and `systemctl status 'roost*'` on it. Silence this alert during `roost host maintenance`."

  - name: recurring failures raise an alert, but one failover or a few requests do not
    interval: 1m
    input_series:
      - {series: 'roost_frontend_requests_total{job="roost",target="a",outcome="served"}', values: 0+90x30}
      - {series: 'roost_frontend_requests_total{job="roost",target="a",outcome="late"}', values: 0+10x30}
      - {series: 'roost_frontend_requests_total{job="roost",target="b",outcome="late"}', values: 0x15 500x15}
      - {series: 'roost_frontend_requests_total{job="roost",target="c",outcome="failed"}', values: 0+0.5x30}
    alert_rule_test:
      - eval_time: 22m
        alertname: RoostRequestsNotServed
        exp_alerts:
          - exp_labels: {job: roost, target: a, severity: warning}
            exp_annotations:
              summary: "a: over 5% of the requests are not served in time"
              description: "`outcomes` in each frontend's /status.json has the last failure."

  - name: a slow master hands over
    interval: 1m
    input_series:
      - {series: 'roost_slow_handovers_total{job="roost",instance="a"}', values: 0 0 1x90}
    alert_rule_test:
      - eval_time: 3m
        alertname: RoostSlowHandOver
        exp_alerts:
          - exp_labels: {job: roost, instance: a, severity: warning}
            exp_annotations:
              summary: a was too slow as a master
              description: "The event driver.handover.slow in its log has the cause."
      - {eval_time: 70m, alertname: RoostSlowHandOver}

  - name: an error is told for a while, and a job of another name is noticed
    interval: 1m
    input_series:
      - {series: 'roost_log_errors_total{job="mail",instance="a"}', values: 0 0 1x30}
    alert_rule_test:
      - eval_time: 3m
        alertname: RoostErrorLogged
        exp_alerts:
          - exp_labels: {job: mail, instance: a, severity: warning}
            exp_annotations:
              summary: a has logged an error
              description: "Read `journalctl -u 'roost*' -p err` there."
      - {eval_time: 20m, alertname: RoostErrorLogged}
      - eval_time: 6m
        alertname: RoostNotMonitored
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Prometheus scrapes no daemon of Roost
              description: Add a job whose name begins with "roost".
