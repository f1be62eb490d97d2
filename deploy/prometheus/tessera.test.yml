# promtool test rules tessera.test.yml
rule_files: [tessera.rules.yml]
evaluation_interval: 1m
tests:
  - name: one host of three is down, and later one that is cut off reports no quorum
    interval: 1m
    input_series:
      - {series: 'tessera_applied_index{job="t", instance="a"}', values: 7x30}
      - {series: 'tessera_warnings{job="t", instance="a", code="HOST_DOWN", severity="warning"}', values: 0 0 1x28}
      - {series: 'tessera_warnings{job="t", instance="b", code="HOST_DOWN", severity="warning"}', values: 0 0 1x28}
      - {series: 'tessera_warnings{job="t", instance="a", code="NO_QUORUM", severity="error"}', values: 0x30}
      - {series: 'tessera_warnings{job="t", instance="b", code="NO_QUORUM", severity="error"}', values: 0x10 1x19}
    alert_rule_test:
      - {alertname: TesseraHostDown, eval_time: 6m}
      - alertname: TesseraHostDown
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, job: t}
            exp_annotations:
              summary: 1 host(s) of the image library are down.
              description: Run `tessera status`. It names the host, and says whether it needs a start or has another cause.
      - {alertname: TesseraRefusesChanges, eval_time: 25m}
      - {alertname: TesseraWarning, eval_time: 25m}
      - {alertname: TesseraGone, eval_time: 25m}

  - name: one host is cut off, and later no host can serve an image
    interval: 1m
    input_series:
      - {series: 'tessera_warnings{job="t", instance="a", code="IMAGES_UNAVAILABLE", severity="error"}', values: 1x20}
      - {series: 'tessera_warnings{job="t", instance="b", code="IMAGES_UNAVAILABLE", severity="error"}', values: 0x10 1x9}
    alert_rule_test:
      - {alertname: TesseraImagesUnavailable, eval_time: 9m}
      - alertname: TesseraImagesUnavailable
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, job: t}
            exp_annotations:
              summary: Downloads of some images fail, because all of their hosts are down.
              description: Start one of the hosts that `tessera status` names.

  - name: the last host that answers has no majority, and then dies
    interval: 1m
    input_series:
      - {series: 'tessera_applied_index{job="t", instance="a"}', values: 7x10 stale}
      - {series: 'tessera_warnings{job="t", instance="a", code="NO_QUORUM", severity="error"}', values: 0 0 1x8 stale}
      - {series: 'tessera_warnings{job="t", instance="b", code="NO_QUORUM", severity="error"}', values: 0 0 stale}
    alert_rule_test:
      - {alertname: TesseraRefusesChanges, eval_time: 2m}
      - alertname: TesseraRefusesChanges
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical, job: t}
            exp_annotations:
              summary: The image library refuses uploads and changes.
              description: Start the hosts that are down until there is a quorum, and free up space on full disks. One of two hosts can take over. `tessera status` says how.
      - {alertname: TesseraGone, eval_time: 10m}
      - alertname: TesseraGone
        eval_time: 14m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: &gone
              summary: No host of the image library reports metrics.
              description: Run `systemctl status tesserad` on the hosts. If it runs there, check how Prometheus gets the metrics.

  - name: a site loses one host and then the other, its mirror dies too, and the site's targets are removed
    interval: 1m
    input_series:
      - {series: 'tessera_applied_index{cluster="main", job="t", instance="a"}', values: 7x4 stale}
      - {series: 'up{cluster="main", job="t", instance="a"}', values: 1x4 0x34 stale}
      - {series: 'tessera_applied_index{cluster="main", job="t", instance="b"}', values: 7x14 stale}
      - {series: 'up{cluster="main", job="t", instance="b"}', values: 1x14 0x24 stale}
      - {series: 'up{cluster="main", job="t", instance="cache"}', values: 1x50}
      - {series: 'tessera_applied_index{cluster="mirror", job="t", instance="c"}', values: 7x29 stale}
      - {series: 'up{cluster="mirror", job="t", instance="c"}', values: 1x29 0x20}
      - {series: 'up{cluster="database", job="t", instance="d"}', values: 0x50}
    alert_rule_test:
      - {alertname: TesseraGone, eval_time: 14m}
      - alertname: TesseraGone
        eval_time: 18m
        exp_alerts:
          - {exp_labels: {severity: critical, cluster: main, job: t}, exp_annotations: *gone}
      - alertname: TesseraGone
        eval_time: 35m
        exp_alerts:
          - {exp_labels: {severity: critical, cluster: main, job: t}, exp_annotations: *gone}
          - {exp_labels: {severity: critical, cluster: mirror, job: t}, exp_annotations: *gone}
      - alertname: TesseraGone
        eval_time: 45m
        exp_alerts:
          - {exp_labels: {severity: critical, cluster: mirror, job: t}, exp_annotations: *gone}

  - name: one cluster has never answered, and one with a job of its own is dead until it returns
    interval: 1m
    input_series:
      - {series: 'tessera_applied_index{cluster="mirror", job="t", instance="a"}', values: 7x30}
      - {series: 'up{cluster="mirror", job="t", instance="a"}', values: 1x30}
      - {series: 'up{cluster="main", job="t", instance="b"}', values: 0x30}
      - {series: 'up{cluster="main", job="node", instance="b"}', values: 0x30}
      - {series: 'tessera_applied_index{job="east", instance="c"}', values: 7 stale _x18 7x10}
      - {series: 'up{job="east", instance="c"}', values: 1 0x18 1x10}
    alert_rule_test:
      - alertname: TesseraGone
        eval_time: 15m
        exp_alerts:
          - {exp_labels: {severity: critical, cluster: main, job: t}, exp_annotations: *gone}
          - {exp_labels: {severity: critical, job: east}, exp_annotations: *gone}
      - alertname: TesseraGone
        eval_time: 21m
        exp_alerts:
          - {exp_labels: {severity: critical, cluster: main, job: t}, exp_annotations: *gone}

  - name: an image is lost, a disk is nearly full, another is missing, and a clock is wrong for hours
    interval: 1m
    input_series:
      - {series: 'tessera_applied_index{job="t", instance="a"}', values: 7x90}
      - {series: 'tessera_warnings{job="t", instance="a", code="DATA_LOST", severity="error"}', values: 1x90}
      - {series: 'tessera_warnings{job="t", instance="a", code="DISK_NEARFULL", severity="warning"}', values: 1x90}
      - {series: 'tessera_warnings{job="t", instance="a", code="DISK_GONE", severity="warning"}', values: 1x90}
      - {series: 'tessera_warnings{job="t", instance="a", code="CLOCK_SKEW", severity="warning"}', values: 1x90}
      - {series: 'tessera_warnings{job="t", instance="a", code="EVEN_VOTERS", severity="warning"}', values: 1x90}
    alert_rule_test:
      - alertname: TesseraDataLost
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, job: t}
            exp_annotations:
              summary: Downloads of an image fail, because no host has all of its data.
              description: Bring the data back with `tessera backup fill`, or upload a copy from a mirror or from Ceph. `tessera status` names the image.
      - alertname: TesseraDiskFull
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: t}
            exp_annotations:
              summary: A disk of the image library is full or nearly full.
              description: Delete and purge images, delete other files, or add disk space. `tessera status` names the host.
      - alertname: TesseraDiskFails
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, job: t, code: DISK_GONE}
            exp_annotations:
              summary: A disk of the image library is missing, read-only or damaged (DISK_GONE).
              description: Check the disk of the host that `tessera status` names.
      - {alertname: TesseraWarning, eval_time: 30m}
      - alertname: TesseraWarning
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning, job: t, code: CLOCK_SKEW}
            exp_annotations:
              summary: The image library has had the warning CLOCK_SKEW for an hour.
              description: Run `tessera status`. It says what to do.

  - name: one disk begins to have errors, one had some long ago, and one has failed
    interval: 1m
    input_series:
      - {series: 'tessera_disk_errors_total{instance="a", path="/d1"}', values: 0x5 1x5}
      - {series: 'tessera_disk_errors_total{instance="a", path="/d2"}', values: 3x11}
      - {series: 'tessera_disk_errors_total{instance="a", path="/d3"}', values: 0+1x11}
      - {series: 'tessera_disk_usable{instance="a", path="/d1"}', values: 1x11}
      - {series: 'tessera_disk_usable{instance="a", path="/d2"}', values: 1x11}
      - {series: 'tessera_disk_usable{instance="a", path="/d3"}', values: 0x11}
    alert_rule_test:
      - alertname: TesseraDiskErrors
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, path: /d1}
            exp_annotations:
              summary: Disk /d1 of a still works, but had errors in the last hour.
              description: Read the kernel log of that host. Drain the disk while it can be read.

  - name: lists take between one and two and a half seconds
    interval: 1m
    input_series:
      - {series: 'tessera_applied_index{job="t", instance="a"}', values: 7x30}
      - {series: 'tessera_request_duration_seconds_bucket{job="t", instance="a", kind="list", le="1"}', values: 0x30}
      - {series: 'tessera_request_duration_seconds_bucket{job="t", instance="a", kind="list", le="2.5"}', values: 0+100x30}
      - {series: 'tessera_request_duration_seconds_bucket{job="t", instance="a", kind="list", le="+Inf"}', values: 0+100x30}
      - {series: 'tessera_request_duration_seconds_bucket{job="t", instance="a", kind="show", le="1"}', values: 0+100x30}
      - {series: 'tessera_request_duration_seconds_bucket{job="t", instance="a", kind="show", le="+Inf"}', values: 0+100x30}
    alert_rule_test:
      - alertname: TesseraSlow
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: t, kind: list}
            exp_annotations:
              summary: The slowest 1% of requests (list) takes 2.485s or longer.
              description: Check the disks, the load and the network of the hosts. `tessera status` shows slow hosts.

  - name: a backup fails, and is overdue first for one host that is cut off, and then for all
    interval: 1m
    input_series:
      - {series: 'tessera_run_failed{job="t", instance="a", kind="backup", run="backup-1", subject="/b"}', values: 0 0 1x10 0x70}
      - {series: 'tessera_run_overdue{job="t", instance="a", kind="backup", run="backup-1", subject="/b"}', values: 1x80}
      - {series: 'tessera_run_overdue{job="t", instance="b", kind="backup", run="backup-1", subject="/b"}', values: 0x20 1x60}
      - {series: 'tessera_warnings{job="t", instance="a", code="RUN_OVERDUE", severity="warning"}', values: 1x80}
    alert_rule_test:
      - alertname: TesseraRunFailed
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, job: t, kind: backup, subject: /b}
            exp_annotations:
              summary: The last backup of the image library has failed (/b).
              description: Run `tessera status`. It names the cause and the last good run.
      - {alertname: TesseraRunFailed, eval_time: 15m}
      - {alertname: TesseraRunOverdue, eval_time: 15m}
      - alertname: TesseraRunOverdue
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: t, kind: backup, subject: /b}
            exp_annotations:
              summary: A backup of the image library is overdue (/b).
              description: Check the timer and the log on the machine that runs it. `tessera status` names the last good run.
      - {alertname: TesseraWarning, eval_time: 75m}

  - name: host a is cut off, and host b has room first for all images, then for small ones, and then for none
    interval: 1m
    input_series:
      - {series: 'tessera_warnings{job="t", instance="a", code="NO_QUORUM", severity="error"}', values: 1x40}
      - {series: 'tessera_service{job="t", instance="a", action="upload"}', values: 0x40}
      - {series: 'tessera_service{job="t", instance="b", action="upload"}', values: 1x10 0.5x15 0x15}
    alert_rule_test:
      - {alertname: TesseraServiceDown, eval_time: 9m}
      - alertname: TesseraServiceDegraded
        eval_time: 24m
        exp_alerts:
          - exp_labels: {severity: warning, job: t, action: upload}
            exp_annotations:
              summary: The image library fails for some requests (upload).
              description: Run `tessera status`. It gives the reason, and says what to do.
      - alertname: TesseraServiceDown
        eval_time: 32m
        exp_alerts:
          - exp_labels: {severity: critical, job: t, action: upload}
            exp_annotations:
              summary: The image library fails for all clients (upload).
              description: Run `tessera status`. It gives the reason, and says what to do.
