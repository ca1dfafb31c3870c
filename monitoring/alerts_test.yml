# promtool test rules alerts_test.yml
# Each alert is checked before it fires, while it fires and after recovery.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: LoggiaNodeDown ignores other jobs
    interval: 1m
    input_series:
      - {series: 'up{job="loggia", instance="a"}', values: '0x9 1x9'}
      - {series: 'up{job="other", instance="b"}', values: '0x20'}
    alert_rule_test:
      - {alertname: LoggiaNodeDown, eval_time: 4m, exp_alerts: []}
      - alertname: LoggiaNodeDown
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia, instance: a}
            exp_annotations:
              summary: Prometheus cannot scrape a.
              runbook_url: docs/operations/monitoring.md#a-node-is-down
      - {alertname: LoggiaNodeDown, eval_time: 11m, exp_alerts: []}

  - name: LoggiaClusterDown needs every node down
    interval: 1m
    input_series:
      - {series: 'up{job="loggia", instance="a"}', values: '0x20'}
      - {series: 'up{job="loggia", instance="b"}', values: '1x4 0x4 1x9'}
    alert_rule_test:
      - {alertname: LoggiaClusterDown, eval_time: 4m, exp_alerts: []}
      - alertname: LoggiaClusterDown
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: critical, job: loggia}
            exp_annotations:
              summary: Prometheus cannot scrape any node.
              runbook_url: docs/operations/monitoring.md#a-node-is-down
      - {alertname: LoggiaClusterDown, eval_time: 11m, exp_alerts: []}

  - name: LoggiaLinkDown ignores a short outage, and a link that nothing needs
    interval: 1m
    input_series:
      - {series: 'loggia_link_up{job="loggia", instance="a", peer="d:7443", peer_region="edge"}', values: '0x19'}
      - {series: 'loggia_link_unneeded{job="loggia", instance="a", peer="d:7443", peer_region="edge"}', values: '1x19'}
      - {series: 'loggia_link_up{job="loggia", instance="a", peer="b:7443", peer_region="south"}', values: '0x9 1x9'}
      - {series: 'loggia_link_up{job="loggia", instance="a", peer="c:7443", peer_region="east"}', values: '1x3 0x3 1x12'}
    alert_rule_test:
      - {alertname: LoggiaLinkDown, eval_time: 4m, exp_alerts: []}
      - alertname: LoggiaLinkDown
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia, instance: a, peer: 'b:7443', peer_region: south}
            exp_annotations:
              summary: a cannot reach b:7443 in south.
              runbook_url: docs/operations/monitoring.md#a-link-between-nodes-is-down
      - {alertname: LoggiaLinkDown, eval_time: 11m, exp_alerts: []}

  - name: LoggiaNoLeader ignores an election
    interval: 1m
    input_series:
      - {series: 'loggia_has_leader{job="loggia", instance="a"}', values: '1 0 1 0x5 1x9'}
      - {series: 'loggia_has_leader{job="loggia", instance="b"}', values: '1x20'}
    alert_rule_test:
      - {alertname: LoggiaNoLeader, eval_time: 1m, exp_alerts: []}
      - alertname: LoggiaNoLeader
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, job: loggia, instance: a}
            exp_annotations:
              summary: a has no Raft leader and cannot accept writes.
              runbook_url: docs/operations/monitoring.md#no-leader
      - {alertname: LoggiaNoLeader, eval_time: 10m, exp_alerts: []}

  - name: LoggiaReplicationStuck ignores paused replicas and slow transfers on another node
    interval: 1m
    input_series:
      - {series: 'loggia_replicas_incomplete{job="loggia", instance="a", region="west", state="pending"}', values: '1x60'}
      - {series: 'loggia_node_info{job="loggia", instance="a", region="west"}', values: '1x90'}
      - {series: 'loggia_transfer_bytes_per_second{job="loggia", instance="a", source="east"}', values: '0x39 5x20'}
      - {series: 'loggia_replicas_incomplete{job="loggia", instance="b", region="east", state="pending"}', values: '1x60'}
      - {series: 'loggia_node_info{job="loggia", instance="b", region="east"}', values: '1x90'}
      - {series: 'loggia_node_info{job="loggia", instance="c", region="east"}', values: '1x90'}
      - {series: 'loggia_transfer_bytes_per_second{job="loggia", instance="c", source="west"}', values: '5x60'}
      - {series: 'loggia_replicas_incomplete{job="loggia", instance="d", region="north", state="paused"}', values: '1x60'}
    alert_rule_test:
      - {alertname: LoggiaReplicationStuck, eval_time: 29m, exp_alerts: []}
      - alertname: LoggiaReplicationStuck
        eval_time: 31m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia, region: west}
            exp_annotations:
              summary: Replicas in west are pending, but no data arrives.
              runbook_url: docs/operations/monitoring.md#replication-is-stuck
      - {alertname: LoggiaReplicationStuck, eval_time: 41m, exp_alerts: []}

  - name: LoggiaReplicationFailing survives retries and ignores one failure
    interval: 1m
    input_series:
      - {series: 'loggia_replicas_incomplete{job="loggia", instance="a", region="west", state="failed"}', values: '1x9 0 0 1x9 0 0 1x9 0x30'}
      - {series: 'loggia_replicas_incomplete{job="loggia", instance="b", region="east", state="failed"}', values: '1 0x60'}
    alert_rule_test:
      - {alertname: LoggiaReplicationFailing, eval_time: 29m, exp_alerts: []}
      - alertname: LoggiaReplicationFailing
        eval_time: 31m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia, region: west}
            exp_annotations:
              summary: Replicas in west keep failing.
              runbook_url: docs/operations/troubleshooting.md#replica-errors
      - {alertname: LoggiaReplicationFailing, eval_time: 45m, exp_alerts: []}

  - name: LoggiaStoreDown ignores the stale state of a partitioned node
    interval: 1m
    input_series:
      - {series: 'loggia_leader{job="loggia", instance="a"}', values: '1x90'}
      - {series: 'loggia_leader{job="loggia", instance="b"}', values: '0x20'}
      - {series: 'loggia_store_available{job="loggia", instance="a", region="west", store="main"}', values: '0x9 1x9'}
      - {series: 'loggia_store_available{job="loggia", instance="b", region="west", store="main"}', values: '1x20'}
    alert_rule_test:
      - {alertname: LoggiaStoreDown, eval_time: 4m, exp_alerts: []}
      - alertname: LoggiaStoreDown
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, job: loggia, region: west, store: main}
            exp_annotations:
              summary: Store west/main is unavailable.
              runbook_url: docs/operations/monitoring.md#a-store-is-down
      - {alertname: LoggiaStoreDown, eval_time: 11m, exp_alerts: []}

  - name: LoggiaStoreNearlyFull starts above 85%
    interval: 1m
    input_series:
      - {series: 'loggia_leader{job="loggia", instance="a"}', values: '1x90'}
      - {series: 'loggia_store_used_bytes{job="loggia", instance="a", region="west", store="main"}', values: '86x19 50x9'}
      - {series: 'loggia_store_capacity_bytes{job="loggia", instance="a", region="west", store="main"}', values: '100x30'}
      - {series: 'loggia_store_used_bytes{job="loggia", instance="a", region="west", store="other"}', values: '84x30'}
      - {series: 'loggia_store_capacity_bytes{job="loggia", instance="a", region="west", store="other"}', values: '100x30'}
    alert_rule_test:
      - {alertname: LoggiaStoreNearlyFull, eval_time: 14m, exp_alerts: []}
      - alertname: LoggiaStoreNearlyFull
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia, region: west, store: main}
            exp_annotations:
              summary: Store west/main is more than 85% full.
              runbook_url: docs/operations/stores.md#a-store-is-full
      - {alertname: LoggiaStoreNearlyFull, eval_time: 21m, exp_alerts: []}

  - name: LoggiaStoreFull needs no capacity
    interval: 1m
    input_series:
      - {series: 'loggia_leader{job="loggia", instance="a"}', values: '1x90'}
      - {series: 'loggia_store_full{job="loggia", instance="a", region="west", store="main"}', values: '1x9 0x9'}
    alert_rule_test:
      - {alertname: LoggiaStoreFull, eval_time: 4m, exp_alerts: []}
      - alertname: LoggiaStoreFull
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, job: loggia, region: west, store: main}
            exp_annotations:
              summary: Store west/main rejects writes.
              runbook_url: docs/operations/stores.md#a-store-is-full
      - {alertname: LoggiaStoreFull, eval_time: 11m, exp_alerts: []}

  - name: LoggiaCorruptionFound ignores orphaned objects
    interval: 1m
    input_series:
      - {series: 'loggia_node_info{job="loggia", instance="a", region="west"}', values: '1x90'}
      - {series: 'loggia_check_findings{job="loggia", instance="a", store="main", kind="damaged"}', values: '0x4 2x4 0x9'}
      - {series: 'loggia_check_findings{job="loggia", instance="a", store="main", kind="orphaned"}', values: '9x20'}
    alert_rule_test:
      - {alertname: LoggiaCorruptionFound, eval_time: 4m, exp_alerts: []}
      - alertname: LoggiaCorruptionFound
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia, region: west, store: main}
            exp_annotations:
              summary: A scrub found missing or corrupt data in west/main.
              runbook_url: docs/operations/stores.md#corruption-and-repair
      - {alertname: LoggiaCorruptionFound, eval_time: 11m, exp_alerts: []}

  - name: LoggiaReplicaDamaged leaves time for a repair
    interval: 1m
    input_series:
      - {series: 'loggia_leader{job="loggia", instance="a"}', values: '1x90'}
      - {series: 'loggia_store_replicas{job="loggia", instance="a", state="damaged", region="west", store="main"}', values: '1x69 0x9'}
      - {series: 'loggia_store_replicas{job="loggia", instance="a", state="complete", region="west", store="main"}', values: '5x80'}
    alert_rule_test:
      - {alertname: LoggiaReplicaDamaged, eval_time: 59m, exp_alerts: []}
      - alertname: LoggiaReplicaDamaged
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: critical, job: loggia, region: west, store: main}
            exp_annotations:
              summary: Damaged replicas in west/main have not been repaired.
              runbook_url: docs/operations/stores.md#corruption-and-repair
      - {alertname: LoggiaReplicaDamaged, eval_time: 71m, exp_alerts: []}

  - name: LoggiaVersionDamaged and LoggiaVersionUnreadable name the version
    interval: 1m
    input_series:
      - {series: 'loggia_leader{job="loggia", instance="a"}', values: '1x40'}
      - {series: 'loggia_version_fault{job="loggia", instance="a", subscription="s", name="g/i/1.0.0", fault="damaged"}', values: '1x19 stale'}
      - {series: 'loggia_version_fault{job="loggia", instance="a", subscription="s", name="g/i/2.0.0", fault="unreadable"}', values: '1x19 stale'}
    alert_rule_test:
      - {alertname: LoggiaVersionDamaged, eval_time: 14m, exp_alerts: []}
      - {alertname: LoggiaVersionUnreadable, eval_time: 4m, exp_alerts: []}
      - alertname: LoggiaVersionDamaged
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia, subscription: s, name: g/i/1.0.0}
            exp_annotations:
              summary: g/i/1.0.0 has a damaged replica.
              runbook_url: docs/operations/stores.md#corruption-and-repair
      - alertname: LoggiaVersionUnreadable
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, job: loggia, subscription: s, name: g/i/2.0.0}
            exp_annotations:
              summary: g/i/2.0.0 has no healthy replica.
              runbook_url: docs/operations/stores.md#corruption-and-repair
      - {alertname: LoggiaVersionDamaged, eval_time: 22m, exp_alerts: []}
      - {alertname: LoggiaVersionUnreadable, eval_time: 22m, exp_alerts: []}

  - name: LoggiaCertificateExpiring ends with the renewal
    interval: 1m
    input_series:
      - {series: 'loggia_certificate_expiry_timestamp_seconds{job="loggia", instance="a", certificate="api"}', values: '1210200x29 7776000x9'}
      - {series: 'loggia_certificate_expiry_timestamp_seconds{job="loggia", instance="a", certificate="node"}', values: '2592000x40'}
    alert_rule_test:
      - {alertname: LoggiaCertificateExpiring, eval_time: 19m, exp_alerts: []}
      - alertname: LoggiaCertificateExpiring
        eval_time: 22m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia, instance: a, certificate: api}
            exp_annotations:
              summary: The api certificate of a has less than 14 days left.
              runbook_url: docs/operations/monitoring.md#a-certificate-expires
      - {alertname: LoggiaCertificateExpiring, eval_time: 31m, exp_alerts: []}

  - name: LoggiaEncryptionKeyUnavailable ends when the key is back
    interval: 1m
    input_series:
      - {series: 'loggia_leader{job="loggia", instance="a"}', values: '1x20'}
      - {series: 'loggia_encryption_keys_unreadable{job="loggia", instance="a", region="east"}', values: '1x9 0x9'}
    alert_rule_test:
      - alertname: LoggiaEncryptionKeyUnavailable
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, job: loggia, region: east}
            exp_annotations:
              summary: Encrypted versions cannot be read in east.
              runbook_url: docs/operations/encryption.md#when-a-key-is-unavailable
      - {alertname: LoggiaEncryptionKeyUnavailable, eval_time: 11m, exp_alerts: []}

  - name: LoggiaFeedDigestsFailing allows time for retries
    interval: 1m
    input_series:
      - {series: 'loggia_leader{job="loggia", instance="a"}', values: '1x50'}
      - {series: 'loggia_feed_digests_failed{job="loggia", instance="a"}', values: '2x39 0x9'}
    alert_rule_test:
      - {alertname: LoggiaFeedDigestsFailing, eval_time: 29m, exp_alerts: []}
      - alertname: LoggiaFeedDigestsFailing
        eval_time: 31m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia}
            exp_annotations:
              summary: Feeds omit versions whose digests cannot be computed.
              runbook_url: docs/operations/troubleshooting.md#feed-digests-cannot-be-computed
      - {alertname: LoggiaFeedDigestsFailing, eval_time: 41m, exp_alerts: []}

  - name: LoggiaBackupOverdue goes by the newest backup of any node
    interval: 1m
    input_series:
      - {series: 'loggia_backup_interval_seconds{job="loggia", instance="a"}', values: '600x50'}
      - {series: 'loggia_backup_last_timestamp_seconds{job="loggia", instance="a"}', values: '0x50'}
      - {series: 'loggia_backup_last_timestamp_seconds{job="loggia", instance="b"}', values: '0x39 2400x9'}
    alert_rule_test:
      - {alertname: LoggiaBackupOverdue, eval_time: 30m, exp_alerts: []}
      - alertname: LoggiaBackupOverdue
        eval_time: 38m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia}
            exp_annotations:
              summary: The newest backup is older than twice the backup interval.
              runbook_url: docs/operations/recovery.md#scheduled-backups
      - {alertname: LoggiaBackupOverdue, eval_time: 41m, exp_alerts: []}

  - name: LoggiaDataDiskNearlyFull ignores a large disk with much room
    interval: 1m
    input_series:
      - {series: 'loggia_data_disk_size_bytes{job="loggia", instance="a"}', values: '10000000000x10'}
      - {series: 'loggia_data_disk_free_bytes{job="loggia", instance="a"}', values: '1000000000x10'}
      - {series: 'loggia_data_disk_size_bytes{job="loggia", instance="b"}', values: '1000000000000x10'}
      - {series: 'loggia_data_disk_free_bytes{job="loggia", instance="b"}', values: '100000000000x10'}
    alert_rule_test:
      - alertname: LoggiaDataDiskNearlyFull
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia, instance: a}
            exp_annotations:
              summary: The data disk of a is more than 85% full.
              runbook_url: docs/operations/monitoring.md#a-data-disk-is-nearly-full

  - name: LoggiaMirrorFailing
    interval: 1m
    input_series:
      - {series: 'loggia_mirrors_failing{job="loggia", instance="a"}', values: '2x69 0x9'}
    alert_rule_test:
      - {alertname: LoggiaMirrorFailing, eval_time: 55m, exp_alerts: []}
      - alertname: LoggiaMirrorFailing
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia}
            exp_annotations:
              summary: A mirror does not keep its image current.
              runbook_url: docs/operations/troubleshooting.md#a-mirror-is-failing
      - {alertname: LoggiaMirrorFailing, eval_time: 75m, exp_alerts: []}

  - name: LoggiaExpiryHeld
    interval: 1m
    input_series:
      - {series: 'loggia_expiry_held{job="loggia", instance="a"}', values: '1x19 0x9'}
    alert_rule_test:
      - {alertname: LoggiaExpiryHeld, eval_time: 10m, exp_alerts: []}
      - alertname: LoggiaExpiryHeld
        eval_time: 17m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia}
            exp_annotations:
              summary: Retention and other expiry wait for an operator.
              runbook_url: docs/operations/maintenance.md#expiry-is-held
      - {alertname: LoggiaExpiryHeld, eval_time: 22m, exp_alerts: []}

  - name: LoggiaHostsFailing
    interval: 1m
    input_series: # the leader changes after 20 minutes
      - {series: 'loggia_hosts{job="loggia", instance="a", state="failed"}', values: '2x19 stale'}
      - {series: 'loggia_hosts{job="loggia", instance="b", state="failed"}', values: '_x20 2x19 0x9'}
      - {series: 'loggia_hosts{job="loggia", instance="b", state="offline"}', values: '_x20 7x29'}
    alert_rule_test:
      - {alertname: LoggiaHostsFailing, eval_time: 25m, exp_alerts: []}
      - alertname: LoggiaHostsFailing
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia}
            exp_annotations:
              summary: "Hosts that cannot install their release: 2."
              runbook_url: docs/operations/monitoring.md#hosts-are-failing
      - {alertname: LoggiaHostsFailing, eval_time: 45m, exp_alerts: []}

  - name: LoggiaHostsOffline
    interval: 1m
    input_series: # the leader changes after 20 minutes
      - {series: 'loggia_hosts{job="loggia", instance="a", state="offline"}', values: '2x19 stale'}
      - {series: 'loggia_hosts{job="loggia", instance="b", state="offline"}', values: '_x20 2x49 0x9'}
      - {series: 'loggia_hosts{job="loggia", instance="b", state="new"}', values: '_x20 7x29'}
    alert_rule_test:
      - {alertname: LoggiaHostsOffline, eval_time: 55m, exp_alerts: []}
      - alertname: LoggiaHostsOffline
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia}
            exp_annotations:
              summary: "Hosts that learn of no release or revocation: 2."
              runbook_url: docs/operations/monitoring.md#hosts-are-offline
      - {alertname: LoggiaHostsOffline, eval_time: 75m, exp_alerts: []}

  - name: LoggiaHostsHoldRevokedVersion
    interval: 1m
    input_series:
      - {series: 'loggia_hosts_holding_revoked{job="loggia", instance="a"}', values: '900x2 1x16 0x9'}
    alert_rule_test:
      - {alertname: LoggiaHostsHoldRevokedVersion, eval_time: 10m, exp_alerts: []}
      - alertname: LoggiaHostsHoldRevokedVersion
        eval_time: 17m
        exp_alerts:
          - exp_labels: {severity: critical, job: loggia}
            exp_annotations:
              summary: "Hosts that have not withdrawn a revoked version: 1."
              runbook_url: docs/operations/monitoring.md#hosts-hold-a-revoked-version
      - {alertname: LoggiaHostsHoldRevokedVersion, eval_time: 22m, exp_alerts: []}

  - name: LoggiaRolloutHalted
    interval: 1m
    input_series: # the leader changes after 5 minutes
      - {series: 'loggia_rollouts_needing_attention{job="loggia", instance="a", state="halted"}', values: '0 0 2x2 stale'}
      - {series: 'loggia_rollouts_needing_attention{job="loggia", instance="b", state="halted"}', values: '_x5 2x2 0x4'}
      - {series: 'loggia_rollouts_needing_attention{job="loggia", instance="b", state="paused"}', values: '_x5 7x7'}
    alert_rule_test:
      - {alertname: LoggiaRolloutHalted, eval_time: 2m, exp_alerts: []}
      - alertname: LoggiaRolloutHalted
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia}
            exp_annotations:
              summary: "Halted rollouts: 2."
              runbook_url: docs/operations/monitoring.md#a-rollout-is-halted
      - {alertname: LoggiaRolloutHalted, eval_time: 10m, exp_alerts: []}

  - name: LoggiaRolloutAborted
    interval: 1m
    input_series: # the leader changes after 5 minutes
      - {series: 'loggia_rollouts_needing_attention{job="loggia", instance="a", state="aborted"}', values: '0 0 2x2 stale'}
      - {series: 'loggia_rollouts_needing_attention{job="loggia", instance="b", state="aborted"}', values: '_x5 2x2 0x4'}
      - {series: 'loggia_rollouts_needing_attention{job="loggia", instance="b", state="halted"}', values: '_x5 7x7'}
    alert_rule_test:
      - {alertname: LoggiaRolloutAborted, eval_time: 2m, exp_alerts: []}
      - alertname: LoggiaRolloutAborted
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia}
            exp_annotations:
              summary: "Rollouts that aborted themselves because hosts failed: 2."
              runbook_url: docs/operations/monitoring.md#a-rollout-has-aborted-itself
      - {alertname: LoggiaRolloutAborted, eval_time: 10m, exp_alerts: []}

  - name: LoggiaRolloutPausedByRestore
    interval: 1m
    input_series: # the leader changes after 5 minutes
      - {series: 'loggia_rollouts_needing_attention{job="loggia", instance="a", state="paused"}', values: '0 0 2x2 stale'}
      - {series: 'loggia_rollouts_needing_attention{job="loggia", instance="b", state="paused"}', values: '_x5 2x2 0x4'}
      - {series: 'loggia_rollouts_needing_attention{job="loggia", instance="b", state="aborted"}', values: '_x5 7x7'}
    alert_rule_test:
      - {alertname: LoggiaRolloutPausedByRestore, eval_time: 2m, exp_alerts: []}
      - alertname: LoggiaRolloutPausedByRestore
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: loggia}
            exp_annotations:
              summary: "Rollouts that a restore or recovery has paused: 2."
              runbook_url: docs/operations/monitoring.md#a-restore-has-paused-a-rollout
      - {alertname: LoggiaRolloutPausedByRestore, eval_time: 10m, exp_alerts: []}

  - name: LoggiaFailure follows the list of problems
    interval: 1m
    input_series:
      - {series: 'loggia_problems{job="loggia", instance="a", kind="store-reads", subject="west/main", level="failed"}', values: '1x4 stale'}
      - {series: 'loggia_problems{job="loggia", instance="a", kind="store", subject="other", level="failed"}', values: '1x7'}
      - {series: 'loggia_problems{job="loggia", instance="a", kind="quorum", subject="cluster", level="failed"}', values: '1x7'}
    alert_rule_test:
      - {alertname: LoggiaFailure, eval_time: 1m, exp_alerts: []}
      - alertname: LoggiaFailure
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: loggia, severity: critical, kind: store-reads, subject: west/main}
            exp_annotations:
              summary: Requests fail on west/main (store-reads). Run loggia doctor.
              runbook_url: docs/operations/monitoring.md#problems
      - {alertname: LoggiaFailure, eval_time: 6m, exp_alerts: []}

  - name: LoggiaProblem follows the list of problems
    interval: 1m
    input_series:
      - {series: 'loggia_problems{job="loggia", instance="a", kind="new", subject="west/main", level="warning"}', values: '1x17 stale'}
      - {series: 'loggia_problems{job="loggia", instance="a", kind="hosts", subject="other", level="warning"}', values: '1x20'}
      - {series: 'loggia_problems{job="loggia", instance="a", kind="gossip", subject="b:7443", level="warning"}', values: '1x20'}
    alert_rule_test:
      - {alertname: LoggiaProblem, eval_time: 14m, exp_alerts: []}
      - alertname: LoggiaProblem
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: loggia, severity: warning, kind: new, subject: west/main}
            exp_annotations:
              summary: west/main has a problem (new). Run loggia doctor.
              runbook_url: docs/operations/monitoring.md#problems
      - {alertname: LoggiaProblem, eval_time: 19m, exp_alerts: []}

  - name: LoggiaGarbageCollectionStopped follows the list of problems
    interval: 1m
    input_series:
      - {series: 'loggia_problems{job="loggia", instance="a", kind="gc-stopped", subject="west/main", level="warning"}', values: '1x62 stale'}
      - {series: 'loggia_problems{job="loggia", instance="a", kind="gc", subject="other", level="warning"}', values: '1x65'}
    alert_rule_test:
      - {alertname: LoggiaGarbageCollectionStopped, eval_time: 59m, exp_alerts: []}
      - alertname: LoggiaGarbageCollectionStopped
        eval_time: 61m
        exp_alerts:
          - exp_labels: {job: loggia, severity: warning, subject: west/main}
            exp_annotations:
              summary: Garbage collection has stopped in west/main.
              runbook_url: docs/operations/monitoring.md#garbage-collection-has-stopped
      - {alertname: LoggiaGarbageCollectionStopped, eval_time: 64m, exp_alerts: []}

  - name: LoggiaUploadAbandoned follows the list of problems
    interval: 1m
    input_series:
      - {series: 'loggia_problems{job="loggia", instance="a", kind="upload", subject="west/main", level="warning"}', values: '1x1442 stale'}
      - {series: 'loggia_problems{job="loggia", instance="a", kind="gc", subject="other", level="warning"}', values: '1x1445'}
    alert_rule_test:
      - {alertname: LoggiaUploadAbandoned, eval_time: 1439m, exp_alerts: []}
      - alertname: LoggiaUploadAbandoned
        eval_time: 1441m
        exp_alerts:
          - exp_labels: {job: loggia, severity: warning, subject: west/main}
            exp_annotations:
              summary: Unfinished uploads hold space in west/main.
              runbook_url: docs/operations/monitoring.md#an-upload-was-abandoned
      - {alertname: LoggiaUploadAbandoned, eval_time: 1444m, exp_alerts: []}

  - name: LoggiaReplicationStuck follows the list of problems
    interval: 1m
    input_series:
      - {series: 'loggia_problems{job="loggia", instance="a", kind="replication", subject="west", level="warning"}', values: '1x32 stale'}
      - {series: 'loggia_problems{job="loggia", instance="a", kind="gc", subject="other", level="warning"}', values: '1x35'}
    alert_rule_test:
      - {alertname: LoggiaReplicationStuck, eval_time: 29m, exp_alerts: []}
      - alertname: LoggiaReplicationStuck
        eval_time: 31m
        exp_alerts:
          - exp_labels: {job: loggia, severity: warning, region: west}
            exp_annotations:
              summary: Replicas in west are pending, but no data arrives.
              runbook_url: docs/operations/monitoring.md#replication-is-stuck
      - {alertname: LoggiaReplicationStuck, eval_time: 34m, exp_alerts: []}
