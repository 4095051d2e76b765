# Prometheus alerts for saves, AOF rewrites, full syncs and slot exports (docs/guides/sizing.md). List this file under rule_files.
groups:
  - name: kvasir-snapshot
    rules:
      - alert: KvasirSnapshotGivenUp
        expr: increase(kvasir_snapshots_given_up_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} had no room for the old values of a snapshot, and gave it up."
          description: Three such saves in a row stop writes until one succeeds. Use a faster disk, or leave more memory above maxmemory.
