# Prometheus alerts for a group (docs/guides/group.md). List this file under rule_files.
groups:
  - name: kvasir-group
    rules:
      - alert: KvasirGroupNoPrimary
        expr: kvasir_group_state{state="ok"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is not serving with a primary of the group {{ $labels.group }}."
          description: INFO group has the cause in group_reason.
      - alert: KvasirGroupCannotFailOver
        expr: kvasir_group_failover_automatic == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The group of {{ $labels.instance }} would not survive the loss of its primary.
          description: INFO group has the cause in group_failover_reason.
      - alert: KvasirGroupNodeDown
        expr: kvasir_group_node_up == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The {{ $labels.role }} at {{ $labels.address }} is down.
      - alert: KvasirGroupReplicaNotInSync
        expr: kvasir_group_node_in_sync == 0 and kvasir_group_node_up == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The replica at {{ $labels.address }} is running, but is not in sync.
