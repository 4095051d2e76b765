# Prometheus alerts for a cluster (docs/guides/cluster.md). List this file under rule_files.
# Servers outside a cluster have some of these metrics too, so those rules also ask for redis_cluster_state.
groups:
  - name: kvasir-cluster
    rules:
      - alert: KvasirClusterDown
        expr: redis_cluster_state == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} refuses commands, because its cluster is down."
          description: kvasir cluster check names the nodes that are down and the slots without an owner.
      - alert: KvasirClusterSlotsNotServed
        expr: redis_cluster_slots_ok < 16384 and redis_cluster_state == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} knows a working primary for only {{ $value }} of 16384 slots."
      - alert: KvasirClusterNoMajority
        expr: kvasir_durable_majority == 0 and redis_cluster_state
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} reaches no majority of the voters, so no failure is recorded and no replica can take over."
          description: Start the voters that are down. INFO replication lists them all in durable_voters.
      - alert: KvasirClusterNodeDown
        expr: redis_cluster_nodes_fail + redis_cluster_nodes_pfail > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Nodes of the cluster of {{ $labels.instance }} that are down: {{ $value }}."
      - alert: KvasirClusterReplicaNotInSync
        expr: >-
          (max without (master_host, master_port) (redis_master_link_up) == 0 or kvasir_durable_in_sync == 0)
          and redis_cluster_state
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The replica {{ $labels.instance }} is running, but is not in sync.
      - alert: KvasirClusterNotDurable
        expr: kvasir_durable_replication{state="not-in-force"} == 1 and ignoring (state) redis_cluster_state
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Durable replication is not in force on {{ $labels.instance }}, so a failover can lose acknowledged writes.
          description: INFO replication has the cause in durable_reason.
