# Prometheus alerts for tier-dir (docs/guides/less-memory.md). List this file under rule_files.
groups:
  - name: kvasir-tier
    rules:
      - alert: KvasirTierFilling
        expr: kvasir_tier_cold_bytes / kvasir_tier_capacity_bytes > 0.85
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The tier of {{ $labels.instance }} is {{ $value | humanizePercentage }} full.
          description: When it is full, keys are evicted or writes are refused. Delete keys, or restart with a larger tier-size.
      - alert: KvasirTierExhausted
        expr: kvasir_tier_state{state="exhausted"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Data that cannot move to the tier fills the memory of {{ $labels.instance }}.
          description: Keys are evicted or writes are refused. Raise maxmemory.
      - alert: KvasirTierWriteError
        expr: kvasir_tier_state{state="write_error"} == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot write to its tier, and refuses writes."
          description: The server's log has the error. Check the disk of tier-dir, or fail over.
