# Prometheus alert rules for Loggia. See docs/operations/monitoring.md.
# Every node reports on all stores. The store rules use the leader's values, since a partitioned node's are stale.
groups:
  - name: loggia
    rules:
      - alert: LoggiaNodeDown
        expr: up{job=~".*loggia.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          runbook_url: docs/operations/monitoring.md#a-node-is-down

      - alert: LoggiaClusterDown
        expr: max by (job) (up{job=~".*loggia.*"}) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape any node."
          runbook_url: docs/operations/monitoring.md#a-node-is-down

      - alert: LoggiaNoLeader
        expr: loggia_has_leader == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no Raft leader and cannot accept writes."
          runbook_url: docs/operations/monitoring.md#no-leader

      - alert: LoggiaLinkDown
        expr: loggia_link_up == 0 unless loggia_link_unneeded
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $labels.peer }} in {{ $labels.peer_region }}."
          runbook_url: docs/operations/monitoring.md#a-link-between-nodes-is-down

      # These two cover every kind of problem that has no rule of its own, and so also each new kind.
      # `make docs` generates their exclusions from node/health/registry.go.
      - alert: LoggiaFailure
        expr: max by (job, kind, subject) (loggia_problems{level="failed", kind!~"backup|data|encryption|quorum|store"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Requests fail on {{ $labels.subject }} ({{ $labels.kind }}). Run loggia doctor."
          runbook_url: docs/operations/monitoring.md#problems

      - alert: LoggiaProblem
        expr: |
          max by (job, kind, subject) (
            loggia_problems{level="warning", kind!~"data|disk|expiry|feeds|gc-stopped|gossip|hosts|latest|mirror|network|new CA|replication|rollout|upload"}
          )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.subject }} has a problem ({{ $labels.kind }}). Run loggia doctor."
          runbook_url: docs/operations/monitoring.md#problems

      - alert: LoggiaGarbageCollectionStopped
        expr: max by (job, subject) (loggia_problems{kind="gc-stopped"})
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Garbage collection has stopped in {{ $labels.subject }}."
          runbook_url: docs/operations/monitoring.md#garbage-collection-has-stopped

      - alert: LoggiaUploadAbandoned
        expr: max by (job, subject) (loggia_problems{kind="upload"})
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "Unfinished uploads hold space in {{ $labels.subject }}."
          runbook_url: docs/operations/monitoring.md#an-upload-was-abandoned

      - alert: LoggiaReplicationStuck
        expr: |
          max by (job, region) (loggia_replicas_incomplete{state="pending"}) > 0
          unless on (job, region)
          (loggia_transfer_bytes_per_second > 0) * on (job, instance) group_left (region) loggia_node_info
          or max by (job, region) (label_replace(loggia_problems{kind="replication"}, "region", "$1", "subject", "(.*)"))
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Replicas in {{ $labels.region }} are pending, but no data arrives."
          runbook_url: docs/operations/monitoring.md#replication-is-stuck

      - alert: LoggiaReplicationFailing
        expr: max by (job, region) (max_over_time(loggia_replicas_incomplete{state="failed"}[10m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Replicas in {{ $labels.region }} keep failing."
          runbook_url: docs/operations/troubleshooting.md#replica-errors

      - alert: LoggiaStoreDown
        expr: max by (job, region, store) (loggia_store_available and on (job, instance) loggia_leader == 1) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Store {{ $labels.region }}/{{ $labels.store }} is unavailable."
          runbook_url: docs/operations/monitoring.md#a-store-is-down

      - alert: LoggiaStoreNearlyFull
        expr: |
          max by (job, region, store) (loggia_store_used_bytes / loggia_store_capacity_bytes and on (job, instance) loggia_leader == 1) > 0.85
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Store {{ $labels.region }}/{{ $labels.store }} is more than 85% full."
          runbook_url: docs/operations/stores.md#a-store-is-full

      - alert: LoggiaStoreFull
        expr: max by (job, region, store) (loggia_store_full and on (job, instance) loggia_leader == 1) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Store {{ $labels.region }}/{{ $labels.store }} rejects writes."
          runbook_url: docs/operations/stores.md#a-store-is-full

      - alert: LoggiaCorruptionFound
        expr: |
          max by (job, region, store) (
            loggia_check_findings{kind=~"lost|damaged"} * on (job, instance) group_left (region) loggia_node_info
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: "A scrub found missing or corrupt data in {{ $labels.region }}/{{ $labels.store }}."
          runbook_url: docs/operations/stores.md#corruption-and-repair

      - alert: LoggiaReplicaDamaged
        expr: |
          max by (job, region, store) (loggia_store_replicas{state="damaged"} and on (job, instance) loggia_leader == 1) > 0
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: "Damaged replicas in {{ $labels.region }}/{{ $labels.store }} have not been repaired."
          runbook_url: docs/operations/stores.md#corruption-and-repair

      - alert: LoggiaVersionDamaged
        expr: |
          max by (job, subscription, name) (loggia_version_fault{fault="damaged"} and on (job, instance) loggia_leader == 1)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.name }} has a damaged replica."
          runbook_url: docs/operations/stores.md#corruption-and-repair

      - alert: LoggiaVersionUnreadable
        expr: |
          max by (job, subscription, name) (loggia_version_fault{fault="unreadable"} and on (job, instance) loggia_leader == 1)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.name }} has no healthy replica."
          runbook_url: docs/operations/stores.md#corruption-and-repair

      - alert: LoggiaCertificateExpiring
        expr: loggia_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} has less than 14 days left."
          runbook_url: docs/operations/monitoring.md#a-certificate-expires

      - alert: LoggiaEncryptionKeyUnavailable
        expr: max by (job, region) (loggia_encryption_keys_unreadable and on (job, instance) loggia_leader == 1) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Encrypted versions cannot be read in {{ $labels.region }}."
          runbook_url: docs/operations/encryption.md#when-a-key-is-unavailable

      - alert: LoggiaFeedDigestsFailing
        expr: max by (job) (loggia_feed_digests_failed and on (job, instance) loggia_leader == 1) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Feeds omit versions whose digests cannot be computed."
          runbook_url: docs/operations/troubleshooting.md#feed-digests-cannot-be-computed

      - alert: LoggiaBackupOverdue
        expr: time() - max by (job) (loggia_backup_last_timestamp_seconds) > 2 * min by (job) (loggia_backup_interval_seconds)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The newest backup is older than twice the backup interval."
          runbook_url: docs/operations/recovery.md#scheduled-backups

      - alert: LoggiaDataDiskNearlyFull
        expr: loggia_data_disk_free_bytes / loggia_data_disk_size_bytes < 0.15 and loggia_data_disk_free_bytes < 10 * 2^30
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The data disk of {{ $labels.instance }} is more than 85% full."
          runbook_url: docs/operations/monitoring.md#a-data-disk-is-nearly-full

      - alert: LoggiaMirrorFailing
        expr: max by (job) (loggia_mirrors_failing) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A mirror does not keep its image current.
          runbook_url: docs/operations/troubleshooting.md#a-mirror-is-failing

      - alert: LoggiaExpiryHeld
        expr: max by (job) (loggia_expiry_held) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Retention and other expiry wait for an operator.
          runbook_url: docs/operations/maintenance.md#expiry-is-held

      - alert: LoggiaHostsFailing
        expr: max by (job) (loggia_hosts{state="failed"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Hosts that cannot install their release: {{ $value }}."
          runbook_url: docs/operations/monitoring.md#hosts-are-failing

      - alert: LoggiaHostsOffline
        expr: max by (job) (loggia_hosts{state="offline"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Hosts that learn of no release or revocation: {{ $value }}."
          runbook_url: docs/operations/monitoring.md#hosts-are-offline

      - alert: LoggiaHostsHoldRevokedVersion
        expr: max by (job) (loggia_hosts_holding_revoked) > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "Hosts that have not withdrawn a revoked version: {{ $value }}."
          runbook_url: docs/operations/monitoring.md#hosts-hold-a-revoked-version

      - alert: LoggiaRolloutHalted
        expr: max by (job) (loggia_rollouts_needing_attention{state="halted"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Halted rollouts: {{ $value }}."
          runbook_url: docs/operations/monitoring.md#a-rollout-is-halted

      - alert: LoggiaRolloutAborted
        expr: max by (job) (loggia_rollouts_needing_attention{state="aborted"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Rollouts that aborted themselves because hosts failed: {{ $value }}."
          runbook_url: docs/operations/monitoring.md#a-rollout-has-aborted-itself

      - alert: LoggiaRolloutPausedByRestore
        expr: max by (job) (loggia_rollouts_needing_attention{state="paused"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Rollouts that a restore or recovery has paused: {{ $value }}."
          runbook_url: docs/operations/monitoring.md#a-restore-has-paused-a-rollout
