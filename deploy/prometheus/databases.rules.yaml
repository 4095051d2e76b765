# Prometheus alerts for database-maxmemory (docs/reference/metrics.md). List this file under rule_files.
groups:
  - name: kvasir-databases
    rules:
      # A cache that evicts is always near its limit, and needs no attention.
      - alert: KvasirDatabaseNearLimit
        expr: |
          kvasir_db_memory_bytes / kvasir_db_memory_max_bytes >= 0.9 <= 1
          unless increase(kvasir_db_evicted_keys_total[1d]) > 0
          unless on (job, instance) redis_instance_info{role="slave"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.db }} has {{ $value | humanizePercentage }} of its limit on {{ $labels.instance }}."
          description: Above the limit, its keys are evicted or its writes are refused. Delete keys, or raise its database-maxmemory.
      - alert: KvasirDatabaseAboveLimit
        expr: |
          kvasir_db_memory_bytes / kvasir_db_memory_max_bytes > 1
          unless on (job, instance) redis_instance_info{role="slave"}
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.db }} has {{ $value | humanizePercentage }} of its limit on {{ $labels.instance }}."
          description: Its writes are refused, or evict its keys. Delete keys, or raise its database-maxmemory.
