# Alerts for a Tessera cluster; docs/monitoring.md says how Prometheus gets the metrics.
# Alerts of severity `critical` should wake somebody. Those of severity `warning` can wait until the morning.
# If one Prometheus watches several clusters, give their targets a label `cluster`.
groups:
  - name: tessera
    rules:
      # A host that is cut off reports NO_QUORUM, too. So this looks for clusters in which no host is better off.
      - alert: TesseraRefusesChanges
        expr: min by (cluster, job) (sum by (cluster, job, instance) (tessera_warnings{code=~"NO_QUORUM|NO_ROOM"})) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The image library refuses uploads and changes.
          description: Start the hosts that are down until there is a quorum, and free up space on full disks. One of two hosts can take over. `tessera status` says how.

      # A host without a quorum may be cut off from one that serves, so it counts only if no host has a quorum.
      - record: tessera:service
        expr: >-
          max by (cluster, job, action) (tessera_service unless on (cluster, job, instance) tessera_warnings{code="NO_QUORUM"} > 0)
          or max by (cluster, job, action) (tessera_service)

      - alert: TesseraServiceDown
        expr: tessera:service == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The image library fails for all clients ({{ $labels.action }}).
          description: Run `tessera status`. It gives the reason, and says what to do.

      - alert: TesseraServiceDegraded
        expr: tessera:service == 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The image library fails for some requests ({{ $labels.action }}).
          description: Run `tessera status`. It gives the reason, and says what to do.

      - alert: TesseraDataLost
        expr: max by (cluster, job) (tessera_warnings{code="DATA_LOST"}) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Downloads of an image fail, because no host has all of its data.
          description: Bring the data back with `tessera backup fill`, or upload a copy from a mirror or from Ceph. `tessera status` names the image.

      # A host that is cut off sees all others as down. So this, too, looks for the host that is best off.
      - alert: TesseraImagesUnavailable
        expr: min by (cluster, job) (tessera_warnings{code="IMAGES_UNAVAILABLE"}) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Downloads of some images fail, because all of their hosts are down.
          description: Start one of the hosts that `tessera status` names.

      # 1 for a host that answers, and 0 for one that once did and is still a target. A dead host has no metrics that show what it is,
      # so the rule remembers it through its own results. Looking back a week bridges the times when Prometheus itself is down.
      - record: tessera:host_up
        expr: >-
          group by (cluster, job, instance) (tessera_applied_index)
          or 0 * group by (cluster, job, instance) (
            up and on (cluster, job, instance) (last_over_time(tessera:host_up[1w]) or last_over_time(tessera_applied_index[1w])))

      # The second part finds a cluster that has never answered, in a job whose other targets are all hosts of Tessera.
      # The third part is for a Prometheus that knows no host at all.
      - alert: TesseraGone
        expr: >-
          max by (cluster, job) (tessera:host_up) == 0
          or (max by (cluster, job) (up{cluster!=""}) == 0 and on (job) tessera:host_up
            unless on (job) (up == 1 unless on (cluster, job, instance) tessera:host_up))
          or on () absent(tessera_applied_index)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: No host of the image library reports metrics.
          description: Run `systemctl status tesserad` on the hosts. If it runs there, check how Prometheus gets the metrics.

      - alert: TesseraHostDown
        expr: max by (cluster, job) (sum by (cluster, job, instance) (tessera_warnings{code=~"HOST_DOWN|WITNESS_DOWN"})) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} host(s) of the image library are down.'
          description: Run `tessera status`. It names the host, and says whether it needs a start or has another cause.

      - alert: TesseraDiskFull
        expr: max by (cluster, job) (tessera_warnings{code=~"DISK_FULL|DISK_NEARFULL"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A disk of the image library is full or nearly full.
          description: Delete and purge images, delete other files, or add disk space. `tessera status` names the host.

      - alert: TesseraDiskFails
        expr: max by (cluster, job, code) (tessera_warnings{code=~"DISK_GONE|DISK_ERRORS|CHUNK_BAD|LOG_DAMAGED|STATE_DAMAGED"}) > 0
        labels:
          severity: warning
        annotations:
          summary: A disk of the image library is missing, read-only or damaged ({{ $labels.code }}).
          description: Check the disk of the host that `tessera status` names.

      - alert: TesseraDiskErrors
        expr: increase(tessera_disk_errors_total[1h]) > 0 and tessera_disk_usable == 1
        labels:
          severity: warning
        annotations:
          summary: Disk {{ $labels.path }} of {{ $labels.instance }} still works, but had errors in the last hour.
          description: Read the kernel log of that host. Drain the disk while it can be read.

      - alert: TesseraRunFailed
        expr: max by (cluster, job, kind, subject) (tessera_run_failed) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The last {{ $labels.kind }} of the image library has failed ({{ $labels.subject }}).
          description: Run `tessera status`. It names the cause and the last good run.

      # A host that is cut off hears of no further runs, so this looks for the host that is best off.
      - alert: TesseraRunOverdue
        expr: min by (cluster, job, kind, subject) (tessera_run_overdue) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A {{ $labels.kind }} of the image library is overdue ({{ $labels.subject }}).
          description: Check the timer and the log on the machine that runs it. `tessera status` names the last good run.

      # STARTING ends by itself, and EVEN_VOTERS is a choice.
      - alert: TesseraWarning
        expr: >-
          max by (cluster, job, code) (tessera_warnings{code!~"STARTING|EVEN_VOTERS|NO_QUORUM|NO_ROOM|DATA_LOST|IMAGES_UNAVAILABLE|HOST_DOWN|WITNESS_DOWN|QUORUM_AT_RISK|DISK_FULL|DISK_NEARFULL|DISK_GONE|DISK_ERRORS|CHUNK_BAD|LOG_DAMAGED|STATE_DAMAGED|RUN_FAILED|RUN_OVERDUE"})
          > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The image library has had the warning {{ $labels.code }} for an hour.
          description: Run `tessera status`. It says what to do.

      - alert: TesseraSlow
        expr: >-
          histogram_quantile(0.99, sum by (cluster, job, kind, le) (rate(tessera_request_duration_seconds_bucket{kind=~"show|list"}[5m])))
          > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The slowest 1% of requests ({{ $labels.kind }}) takes {{ $value | humanizeDuration }} or longer.
          description: Check the disks, the load and the network of the hosts. `tessera status` shows slow hosts.
