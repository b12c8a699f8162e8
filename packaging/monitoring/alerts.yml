# Prometheus's alert rules for Roost. The daemons decide what is a problem, so there are no thresholds here.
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
          description: "Check the host, and `systemctl status 'roost*'` on it."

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
