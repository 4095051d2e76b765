# Prometheus alerts for backup-to (docs/guides/backup.md). List this file under rule_files.
groups:
  - name: kvasir-backup
    rules:
      - alert: KvasirBackupStale
        expr: kvasir_backup_age_seconds > 2 * kvasir_backup_interval_seconds + 60
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The newest restorable data of {{ $labels.instance }} are {{ $value | humanizeDuration }} old.
          description: INFO backup has the last error. In a cluster, also look for a slot that a migration has left open.
      - alert: KvasirBackupError
        expr: time() - kvasir_backup_last_error_timestamp_seconds < 4000
        labels:
          severity: warning
        annotations:
          summary: "The backup of {{ $labels.instance }} had an error: {{ $labels.error }}"
      - alert: KvasirBackupGap
        expr: increase(kvasir_backup_gaps_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: Some times of {{ $labels.instance }} cannot be restored. "kvasir backup list" shows them.
