# Prometheus alerts for saves, the journal, AOF rewrites, full syncs and slot exports (docs/guides/sizing.md). List this file under rule_files.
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
      - alert: KvasirJournalPaused
        expr: kvasir_journal_paused == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The journal of {{ $labels.instance }} is paused, so a crash would lose the latest writes."
          description: The field journal_pause_cause of INFO persistence says why. Free disk space if needed, and send BGSAVE.
