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
      # A primary without backup-to has no series of its own. The three cases are a cluster, a group and plain replicas.
      # Only a group has a name, so give each cluster its own job or namespace.
      - alert: KvasirBackupMissing
        expr: |
          (
            redis_instance_info{role="master", redis_mode="cluster"} unless on (job, instance) kvasir_backup_state
            and on (job, namespace) (redis_instance_info{redis_mode="cluster"} and on (job, instance) kvasir_backup_state)
          ) or on (job, namespace, group) (
            count by (job, namespace, group) (kvasir_group_state and on (job, instance) kvasir_backup_state)
            unless count by (job, namespace, group) (kvasir_group_state and on (job, instance) kvasir_backup_age_seconds)
          ) or on (job, namespace) (
            count by (job, namespace) (kvasir_backup_state) unless count by (job, namespace) (kvasir_backup_age_seconds)
          )
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: A primary in {{ $labels.job }} writes no backup, although other nodes have backup-to.
          description: '"kvasir group status" or "kvasir cluster check" names it. Give every node the same backup-to.'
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
