# Prometheus's alert rules for Roost. The daemons decide what is a problem, and most rules only pass that on.
# Each murder is one job whose name begins with "roost".
groups:
  - name: roost
    rules:
      # Several daemons may report the same problem. Its severity is theirs.
      - alert: RoostProblem
        expr: max by (job, kind, severity, subject) (roost_problem{severity!="notice"}) > 0
        for: 1m
        annotations:
          summary: "{{ $labels.subject }}: {{ $labels.kind }}"
          description: "`roost status` and the status page say what is wrong and what to do."

      - alert: RoostDaemonDown
        expr: up{job=~"roost.*"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Check the host, and `systemctl status 'roost*'` on it. Silence this alert during `roost host maintenance`."

      # A lasting failure is a RoostProblem. This also catches brief ones that recur, and those of only a few users.
      - alert: RoostRequestsNotServed
        expr: |
          (sum by (job, target) (increase(roost_frontend_requests_total{outcome!="served"}[10m])) >= 10)
            / sum by (job, target) (increase(roost_frontend_requests_total[10m])) > 0.05
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ or $labels.target "Logins" }}: over 5% of the requests are not served in time'
          description: "`outcomes` in each frontend's /status.json has the last failure."

      # A part that fails is a RoostProblem. This also catches one that fails too briefly each time to be reported.
      - alert: RoostMailPathUnproved
        expr: avg_over_time(roost_mail_path_proved[15m]) < 0.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Probes do not pass through the host of {{ $labels.instance }}"
          description: "`roost status` shows each part of the mail path."

      # A slow member is a RoostProblem. This also catches one that recovers as soon as it is no longer the master.
      - alert: RoostSlowHandOver
        expr: increase(roost_slow_handovers_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} was too slow as a master"
          description: "The event driver.handover.slow in its log has the cause."

      - alert: RoostNotMonitored
        expr: absent(up{job=~"roost.*"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Prometheus scrapes no daemon of Roost
          description: Add a job whose name begins with "roost".

      - alert: RoostErrorLogged
        expr: increase(roost_log_errors_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has logged an error"
          description: "Read `journalctl -u 'roost*' -p err` there."
