# The alerts of brokers and copiers. docs/operating/alerts.md says what to do about each; alerts.test.yml tests each one.
# severity: page needs somebody now, ticket can wait until morning.
groups:
  - name: thalweg
    rules:
      - alert: ThalwegBrokerDown
        expr: 'up{job="thalweg"} == 0'
        for: 1m
        labels:
          severity: page
        annotations:
          summary: 'Broker {{ $labels.instance }} does not answer.'
          description: 'Prometheus cannot scrape it. `thalweg cluster status` shows the effects, and what to do.'

      - alert: ThalwegNotReady
        expr: 'thalweg_ready == 0'
        for: 5m
        labels:
          severity: page
        annotations:
          summary: 'Broker {{ $labels.instance }} has not been ready for 5 minutes.'
          description: '/readyz gives the reasons.'

      - alert: ThalwegRestarts
        expr: 'changes(process_start_time_seconds{job="thalweg"}[30m]) > 2'
        labels:
          severity: page
        annotations:
          summary: 'Broker {{ $labels.instance }} keeps starting again.'
          description: '{{ $value }} starts within 30 minutes.'

      - alert: ThalwegDirectoryOffline
        expr: 'thalweg_log_directory_state{state="offline"} == 1'
        labels:
          severity: page
        annotations:
          summary: 'Log directory {{ $labels.directory }} of {{ $labels.instance }} is offline.'
          description: 'It takes no writes until the broker is restarted, and serves only what was synced.'

      - alert: ThalwegSyncFailed
        expr: 'thalweg_sync_failures_total > 0'
        labels:
          severity: page
        annotations:
          summary: 'A sync failed in {{ $labels.directory }} of {{ $labels.instance }}.'
          description: 'Nobody knows what the disk holds; nothing unsynced was acknowledged.'

      - alert: ThalwegPartitionsOffline
        expr: 'thalweg_partitions{state="offline"} > 0'
        for: 1m
        labels:
          severity: page
        annotations:
          summary: '{{ $value }} partitions of {{ $labels.instance }} are offline.'
          description: 'Nobody can write to them, and most cannot be read.'

      - alert: ThalwegDiskReadOnly
        expr: 'thalweg_log_directory_state{state="read_only"} == 1'
        labels:
          severity: page
        annotations:
          summary: 'Log directory {{ $labels.directory }} of {{ $labels.instance }} takes no writes: its disk is full.'
          description: 'Writes are refused with a retriable error; consumers go on.'

      - alert: ThalwegMetadataLost
        expr: 'thalweg_metadata_lost == 1'
        labels:
          severity: page
        annotations:
          summary: 'The metadata of {{ $labels.instance }} has lost changes.'
          description: 'Retention and compaction are off until the settings are checked.'

      - alert: ThalwegDiskLow
        # A flood fills the disks of all its replicas, and has its own alert. So has a disk that is full. A stop that no limit
        # explains is a flood.
        expr: '(thalweg_log_directory_free_bytes - thalweg_log_directory_free_min_bytes) / thalweg_log_directory_size_bytes < 0.1 unless on (job, instance, directory) thalweg_log_directory_state{state="read_only"} == 1 unless on (job) (thalweg_space_stops > 0 unless on (job, instance, directory) thalweg_space_limit_ratio >= 0.95)'
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: 'The disk of {{ $labels.directory }} on {{ $labels.instance }} is nearly full.'
          description: '{{ $value | humanizePercentage }} are left before it takes no writes. `thalweg cluster disks` shows what fills it.'

      - alert: ThalwegDiskFillsSoon
        expr: 'thalweg_log_directory_full_in_seconds > 0 unless on (job) (thalweg_space_stops > 0 unless on (job, instance, directory) thalweg_space_limit_ratio >= 0.95)'
        for: 2m
        labels:
          severity: ticket
        annotations:
          summary: 'The disk of {{ $labels.directory }} on {{ $labels.instance }} will be full within four hours.'
          description: '`thalweg cluster check` names the topics that grow.'

      - alert: ThalwegTopicStopped
        # One alert for the cluster, because each disk with a replica may have the stop.
        expr: 'max by (job) (thalweg_space_stops) > 0'
        for: 1m
        labels:
          severity: page
        annotations:
          summary: 'Topics are stopped, and take no records.'
          description: '`thalweg cluster check` names the flood or the limit of bytes.'

      - alert: ThalwegSpaceLimitNear
        expr: 'thalweg_space_limit_ratio > 0.9 unless on (job, pattern) (thalweg_space_limit_ratio >= 0.95 and on (job, instance, directory) thalweg_space_stops > 0)'
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: 'The topics {{ $labels.pattern }} are near their limit of bytes on {{ $labels.instance }}.'
          description: '{{ $value | humanizePercentage }} of the limit are used in {{ $labels.directory }}.'

      - alert: ThalwegCorruption
        expr: 'thalweg_corrupt_ranges_total > 0'
        labels:
          severity: page
        annotations:
          summary: 'Damaged bytes in {{ $labels.directory }} of {{ $labels.instance }}.'
          description: '{{ $value }} ranges that were on stable storage have changed.'

      - alert: ThalwegCorruptReads
        expr: 'sum by (job, instance) (thalweg_request_errors_total{code="Corrupt"}) > 0'
        labels:
          severity: page
        annotations:
          summary: 'Broker {{ $labels.instance }} was asked for damaged records.'
          description: '{{ $value }} reads were answered with the next good offset.'

      - alert: ThalwegTaskPanicked
        expr: 'thalweg_task_panics_total > 0'
        labels:
          severity: page
        annotations:
          summary: 'A task of broker {{ $labels.instance }} has panicked.'
          description: 'Each panic is a defect of the broker.'

      - alert: ThalwegInvariantViolated
        expr: 'thalweg_invariant_violations_total > 0'
        labels:
          severity: page
        annotations:
          summary: 'Broker {{ $labels.instance }} has violated an invariant.'
          description: 'This is a defect of the broker. Its log names the affected partition, shard or request.'

      - alert: ThalwegProduceSlow
        expr: 'histogram_quantile(0.99, sum by (job, instance, le) (rate(thalweg_request_seconds_bucket{request=~"produce|Produce"}[5m]))) > 0.5'
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: 'Producing to {{ $labels.instance }} is slow.'
          description: '99 of 100 produce requests take up to {{ $value | humanizeDuration }}.'

      - alert: ThalwegSyncSlow
        expr: 'histogram_quantile(0.99, sum by (job, instance, directory, le) (rate(thalweg_sync_seconds_bucket[5m]))) > 0.25'
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: 'The disk of {{ $labels.directory }} on {{ $labels.instance }} is slow.'
          description: '99 of 100 syncs take up to {{ $value | humanizeDuration }}.'

      - alert: ThalwegErrors
        # Without StorageFull, because a stop and a full disk have their own alerts.
        expr: 'sum by (job, instance) (rate(thalweg_request_errors_total{code=~"Internal|TimedOut|OutcomeUnknown|Overloaded|NotEnoughReplicas|NotEnoughReplicasAfterAppend|Corrupt|StorageOffline"}[5m])) > 0.01 * sum by (job, instance) (rate(thalweg_requests_total[5m]))'
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: 'Broker {{ $labels.instance }} fails requests.'
          description: 'More than one answer in a hundred has an error that is not the client''s own.'

      - alert: ThalwegWritesRefused
        # A single mistake causes no alert, because it leaves the range before the alert fires.
        expr: 'sum by (job, instance, code) (increase(thalweg_request_errors_total{request=~"produce|Produce",code=~"BatchTooLarge|InvalidRecord|InvalidTimestamp"}[5m])) > 0'
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: 'Broker {{ $labels.instance }} keeps refusing records of producers: {{ $labels.code }}.'
          description: 'These records are not stored, unless their producer splits a batch that is too large. `thalweg cluster check` names the topics, a client and the reason.'

      - alert: ThalwegConnectionsNearLimit
        expr: 'thalweg_connections / thalweg_connections_max > 0.8'
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: 'Broker {{ $labels.instance }} has nearly all connections that it takes.'
          description: '{{ $value | humanizePercentage }} of limits.connections_max are open.'

      - alert: ThalwegConnectionsRefused
        expr: 'sum by (job, instance, reason) (rate(thalweg_connections_closed_total{reason=~"connections_max|connections_per_address_max|handshakes_max"}[5m])) > 0'
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: 'Broker {{ $labels.instance }} turns clients away.'
          description: '{{ $value }} a second because of {{ $labels.reason }}.'

      - alert: ThalwegOpenFilesNearLimit
        expr: 'process_open_fds{job="thalweg"} / process_max_fds{job="thalweg"} > 0.9'
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: 'Broker {{ $labels.instance }} has nearly all files open that it may.'
          description: '{{ $value | humanizePercentage }} of its descriptors are in use.'

      - alert: ThalwegMalformedRequests
        expr: 'sum by (job, instance, protocol) (rate(thalweg_malformed_requests_total[5m])) > 1'
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: 'Somebody sends {{ $labels.instance }} what it cannot read.'
          description: '{{ $value }} requests a second.'

      - alert: ThalwegBackgroundBehind
        expr: 'thalweg_background_behind > 0'
        labels:
          severity: ticket
        annotations:
          summary: 'The work {{ $labels.work }} cannot keep up on {{ $labels.instance }}.'
          description: 'Its backlog has grown for half an hour. `thalweg cluster check` names its limit.'

      - alert: ThalwegCompactionFailing
        expr: 'sum by (job, instance, topic) (thalweg_partition_compaction_failed) > 0'
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: 'Topic {{ $labels.topic }} on {{ $labels.instance }} is not compacted.'
          description: 'The last run failed in {{ $value }} of its partitions, for 15 minutes.'

      - alert: ThalwegErasureWaits
        expr: 'max by (job) (thalweg_erasure_oldest_order_seconds) > 3600'
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: 'An erasure of records has not ended after an hour.'
          description: '`thalweg cluster check` names the copy that it waits for.'

  # Replication between the brokers of a cluster.
  - name: thalweg replication
    rules:
      - alert: ThalwegNoController
        expr: 'thalweg_controller_answers == 0'
        for: 1m
        labels:
          severity: page
        annotations:
          summary: 'Broker {{ $labels.instance }} has had no controller for a minute.'
          description: 'Elections, groups and changes of topics wait, and so do writes with acks=all where an in-sync replica is down. Start the voters that are down, or mend the network between them.'

      - alert: ThalwegBrokerSick
        expr: 'thalweg_sick == 1'
        for: 1m
        labels:
          severity: page
        annotations:
          summary: 'Broker {{ $labels.instance }} is sick: {{ $labels.cause }}.'
          description: 'Other brokers take over its partitions as far as they can. /readyz and `thalweg cluster status` give the details.'

      - alert: ThalwegClocksDiffer
        expr: 'thalweg_clock_difference_seconds >= 5'
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: 'The clock of broker {{ $labels.instance }} differs from that of the controller.'
          description: 'Timestamps and retention depend on the clocks. Synchronise them with NTP.'

      - alert: ThalwegExpiryPaused
        expr: 'thalweg_expiry_paused > 0'
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: 'Expiry by age is held back on broker {{ $labels.instance }}, because its clock may be wrong.'
          description: 'Its disks may fill. Correct the clock; if it is right, run `thalweg cluster resume-expiry BROKER`.'

      - alert: ThalwegDefaultsDiffer
        expr: 'thalweg_differing_defaults > 0'
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: 'Broker {{ $labels.instance }} sees different defaults for topics.'
          description: '`thalweg cluster check` names the settings and the brokers.'

      - alert: ThalwegBalancerBlocked
        expr: 'max by (job) (thalweg_balancer_blocked_moves) > 0 unless on (job) (thalweg_space_stops > 0 unless on (job, instance, directory) thalweg_space_limit_ratio >= 0.95)'
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: 'The balancer cannot repair the cluster.'
          description: 'Replicas are missing, a drain is stuck or a disk is filling up. `thalweg cluster status` says why.'

      - alert: ThalwegRackNotSpared
        expr: 'max by (job) (thalweg_vital_racks) > 0'
        for: 30m
        labels:
          severity: ticket
        annotations:
          summary: 'The cluster would not survive the loss of a rack.'
          description: '`thalweg cluster check` names the rack, the partitions and the remedy.'

      - alert: ThalwegRackMissing
        expr: 'max by (job) (thalweg_brokers_without_rack) > 0'
        for: 30m
        labels:
          severity: ticket
        annotations:
          summary: 'A broker has no rack, although others have one.'
          description: '`thalweg cluster check` names the broker. Restart it with `--rack`.'

      - alert: ThalwegMovesStuck
        expr: 'max by (job) (thalweg_moves_waiting) > 0'
        for: 30m
        labels:
          severity: ticket
        annotations:
          summary: 'Moves of replicas have been waiting for half an hour.'
          description: '`thalweg cluster moves` says for what each one waits.'

      # The controller replaces a voter after five minutes, if another broker can take its place.
      - alert: ThalwegVoterDown
        expr: 'max by (job) (thalweg_voters - thalweg_live_voters) > 0'
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $value }} of the voters down for ten minutes, and not replaced.'
          description: 'With a majority of the voters down, elections and changes of topics stop.'

      - alert: ThalwegPartitionsLeaderless
        expr: 'max by (job) (thalweg_leaderless_partitions) > 0'
        for: 1m
        labels:
          severity: page
        annotations:
          summary: '{{ $value }} partitions have no leader.'
          description: 'Nobody can write to them or read them until a broker with all their records is back.'

      - alert: ThalwegBelowMinIsr
        expr: 'thalweg_below_min_isr_partitions > 0'
        for: 1m
        labels:
          severity: page
        annotations:
          summary: '{{ $value }} partitions led by {{ $labels.instance }} take no writes with acks=all.'
          description: 'Fewer replicas are in sync than min.insync.replicas asks for.'

      - alert: ThalwegUnderReplicated
        expr: 'thalweg_under_replicated_partitions > 0'
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: '{{ $value }} partitions led by {{ $labels.instance }} lack replicas.'
          description: 'Another failure may stop them.'

      - alert: ThalwegReplicasFallBehind
        expr: '(thalweg_replication_lag_seconds > 300) and (deriv(thalweg_replication_lag_records[10m]) >= 0)'
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: 'Replicas on {{ $labels.instance }} do not catch up with broker {{ $labels.leader }}.'
          description: 'One has lacked committed records for {{ $value | humanizeDuration }}, and no fewer than ten minutes ago.'

      - alert: ThalwegIsrUnstable
        expr: 'sum by (job, instance) (rate(thalweg_isr_changes_total{change="left"}[5m])) > 0'
        for: 30m
        labels:
          severity: ticket
        annotations:
          summary: 'Replicas keep leaving the in-sync replicas of {{ $labels.instance }}.'
          description: 'For 30 minutes some have left in every five.'

      - alert: ThalwegUncleanElection
        expr: 'increase(thalweg_leader_elections_total{kind="unclean"}[1h]) > 0'
        labels:
          severity: page
        annotations:
          summary: 'Broker {{ $labels.instance }} leads partitions although it may lack committed records.'
          description: 'It was elected because no replica with all of them was left.'

      - alert: ThalwegReplicaContradicts
        expr: 'thalweg_contradicting_replicas_total > 0'
        labels:
          severity: page
        annotations:
          summary: 'Replicas on {{ $labels.instance }} hold other bytes than their leaders.'
          description: '{{ $value }} have stopped, so that both sides can be compared.'

      - alert: ThalwegReplicasDamaged
        expr: 'thalweg_damaged_replicas > 0'
        for: 5m
        labels:
          severity: page
        annotations:
          summary: 'Replicas on {{ $labels.instance }} stay damaged.'
          description: 'Their records are not repaired. `thalweg cluster check` names them.'

      - alert: ThalwegRecordsLost
        expr: 'increase(thalweg_lost_ranges_total[1h]) > 0'
        labels:
          severity: page
        annotations:
          summary: 'Records are damaged on every replica.'
          description: 'Replicas on {{ $labels.instance }} have marked the ranges as lost.'

  # The age of records comes from their own timestamps. A group that reads the records of years in order must cause no alert, one that
  # falls further behind must.
  - name: thalweg groups
    rules:
      - alert: ThalwegGroupStuck
        # The broker judges a group by its own commit interval.
        expr: 'thalweg_group_stuck_seconds > 540'
        for: 1m
        labels:
          severity: page
        annotations:
          summary: 'Group {{ $labels.group }} on {{ $labels.instance }} has a reader and does not get on.'
          description: 'Records have waited for {{ $value | humanizeDuration }} without progress. `thalweg group describe {{ $labels.group }}` says where.'

      - alert: ThalwegGroupLagGrows
        # Delayed and locked records of a queue age by design. Limits and pauses have their own alerts.
        expr: '(thalweg_group_lag_max_seconds > 300 > thalweg_group_lag_limit_seconds) and deriv(thalweg_group_lag_max_seconds[15m]) > 0.05 unless min_over_time(thalweg_group_catching_up[2m]) == 1 unless on (job, instance, group) (sum by (job, instance, group) (thalweg_queue_records{state=~"ready|waiting"}) == 0) unless on (job, instance, group) (thalweg_queue_limited_records > 0)'
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: 'Group {{ $labels.group }} on {{ $labels.instance }} falls further and further behind.'
          description: 'Its next record is {{ $value | humanizeDuration }} old.'

      - alert: ThalwegGroupAbandoned
        # A lock that lasts shows a worker with a long job.
        expr: 'delta(thalweg_group_lag_sum_records[15m]) > 0 and thalweg_group_abandoned_seconds > 300 unless on (job, instance, group) (thalweg_queue_records{state="ready"} == 0 or thalweg_queue_records{state="locked"} > 0)'
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: 'Group {{ $labels.group }} on {{ $labels.instance }} has no reader, and records pile up.'
          description: '{{ $value | humanize }} came in 15 minutes.'

      - alert: ThalwegGroupMissedRecords
        # The metric leaves out a single offset of a partition, which is usually the marker of a transaction.
        expr: 'thalweg_group_deleted_unread_records > 1'
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: 'Records were deleted before group {{ $labels.group }} on {{ $labels.instance }} committed them.'
          description: 'The group has missed up to {{ $value }} records. `thalweg group describe {{ $labels.group }}` names the partitions.'

      - alert: ThalwegGroupBeyondEnd
        expr: 'thalweg_group_beyond_end_partitions > 0'
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: 'Group {{ $labels.group }} on {{ $labels.instance }} has committed offsets beyond the end of the log.'
          description: 'It may skip new records in {{ $value }} of its partitions.'

      - alert: ThalwegQueueJobsDie
        # The gauge falls with a redrive or a reset, moves with the coordinator, and leaves out partitions whose lag is unknown.
        # The first part covers a new queue whose jobs die before the first scrape.
        expr: '(max by (job, group) (thalweg_queue_dead_jobs) > 0 unless on (job, group) last_over_time(thalweg_queue_dead_jobs[1d] offset 1h)) or (max by (job, group) (thalweg_queue_dead_jobs) - min_over_time((max by (job, group) (thalweg_queue_dead_jobs unless on (job, instance, group) (thalweg_group_lag_unknown_partitions > 0)))[1h:1m]) > 0)'
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: 'Jobs of queue {{ $labels.group }} have died.'
          description: 'Dead jobs in the last hour: {{ $value }}. Their dead letters give the reasons.'

      - alert: ThalwegQueueLostRecords
        # The gauge is read as in ThalwegQueueJobsDie. The counter names no queue, and is used if no gauge shows a loss.
        expr: '(max by (job, group) (thalweg_queue_lost_jobs) > 0 unless on (job, group) last_over_time(thalweg_queue_lost_jobs[1d] offset 1h)) or (max by (job, group) (thalweg_queue_lost_jobs) - min_over_time((max by (job, group) (thalweg_queue_lost_jobs unless on (job, instance, group) (thalweg_group_lag_unknown_partitions > 0)))[1h:1m]) > 0) or (increase(thalweg_queue_lost_records_total[1h]) > 0 unless on (job) (thalweg_queue_lost_jobs > 0))'
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: '{{ if $labels.group }}Records were deleted before queue {{ $labels.group }} had finished them.{{ else }}Records on {{ $labels.instance }} were deleted before a queue had finished them.{{ end }}'
          description: 'No worker will get them. Compare the retention of the topics with the age of the oldest unfinished records.'

      - alert: ThalwegQueueJobsWait
        # A queue that catches up, or is worked in runs, causes no alert. Limits and pauses have their own alerts.
        expr: 'max by (job, group) (thalweg_queue_oldest_due_seconds) > 900 unless on (job, group) (thalweg_queue_oldest_due_seconds < thalweg_group_lag_limit_seconds) unless on (job, group) (min_over_time(thalweg_group_catching_up[2m]) == 1) unless on (job, group) (deriv(thalweg_queue_oldest_due_seconds[10m]) < -0.1) unless on (job, group) (thalweg_queue_limited_records > 0)'
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: 'Due jobs of queue {{ $labels.group }} wait for a worker.'
          description: 'The oldest job has been due for {{ $value | humanizeDuration }}.'

      - alert: ThalwegQueueLocksExpire
        # The crash of one worker causes no alert, because its locks expire together.
        expr: 'sum by (job, group) (increase(thalweg_queue_expired_locks_total[15m])) > 0'
        for: 20m
        labels:
          severity: ticket
        annotations:
          summary: 'The locks of queue {{ $labels.group }} keep expiring, so its jobs run again or die.'
          description: 'Unless its workers crash, lengthen the lock with `thalweg queue alter {{ $labels.group }} --lock TIME`, or let them renew their locks.'

      - alert: ThalwegQueueLimited
        # The range bridges the gap in which the series moves to another coordinator.
        expr: 'max by (job, group, limit) (max_over_time(thalweg_queue_limited_records{limit!="paused"}[2m])) > 0'
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: 'The limit "{{ $labels.limit }}" holds up queue {{ $labels.group }}.'
          description: '{{ $value }} records have to wait, however many workers run.'

      - alert: ThalwegQueueStalled
        expr: 'max by (job, group, limit) (thalweg_queue_limited_records{limit!="paused"} > 0 and on (job, instance, group) (increase(thalweg_group_committed_offsets_total[10m]) == 0))'
        for: 10m
        labels:
          severity: page
        annotations:
          summary: 'The limit "{{ $labels.limit }}" has stopped queue {{ $labels.group }}.'
          description: '{{ $value }} records have to wait, and no job was finished for 10 minutes.'

      - alert: ThalwegQueuePaused
        expr: 'max by (job, group) (max_over_time(thalweg_queue_limited_records{limit="paused"}[2m])) > 0'
        for: 4h
        labels:
          severity: ticket
        annotations:
          summary: 'Queue {{ $labels.group }} has been paused for four hours.'
          description: '{{ $value }} records wait for `thalweg queue resume {{ $labels.group }}`. Only the default retention waits for them.'

      - alert: ThalwegQueueKeepsRecords
        expr: 'max by (job, group) (thalweg_queue_held_bytes) >= 1073741824'
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: 'Queue {{ $labels.group }} keeps many records from being removed.'
          description: 'On one broker, retention or compaction waits with {{ $value | humanize1024 }}B for its unfinished jobs or dead letters.'

      - alert: ThalwegQueueHoldEnds
        expr: 'min by (job, group) (thalweg_queue_hold_ends_seconds)'
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: 'Queue {{ $labels.group }} has no workers, and will lose its jobs.'
          description: 'A share consumer has created it, so retention waits for its jobs and dead letters only for another {{ $value | humanizeDuration }}.'

      - alert: ThalwegDeadLettersFail
        expr: 'increase(thalweg_queue_dead_letter_failures_total[5m]) > 0'
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: 'Broker {{ $labels.instance }} cannot write dead letters.'
          description: 'Their records hold up their keys. The log of the broker names the queue and the reason.'

      - alert: ThalwegTransactionHoldsReaders
        expr: 'max by (job, topic) ((thalweg_partition_high_watermark_offset - thalweg_partition_last_stable_offset > 0) and (changes(thalweg_partition_last_stable_offset[5m]) == 0))'
        for: 10m
        labels:
          severity: page
        annotations:
          summary: 'An open transaction holds back the readers of {{ $labels.topic }}.'
          description: 'Up to {{ $value }} records of a partition wait behind it. `thalweg transaction list --topic {{ $labels.topic }}` names it. If its producer hangs, restart that producer.'

      - alert: ThalwegGroupShardNotLoaded
        expr: 'increase(thalweg_group_shard_load_failures_total[5m]) > 0'
        for: 10m
        labels:
          severity: page
        annotations:
          summary: 'Broker {{ $labels.instance }} cannot read what groups have committed.'
          description: 'Groups of a partition of __consumer_offsets wait until it can.'

      - alert: ThalwegRegistryNotLoaded
        expr: 'thalweg_registry_load_failed > 0'
        for: 5m
        labels:
          severity: page
        annotations:
          summary: 'Broker {{ $labels.instance }} cannot load the schema registry.'
          description: 'Calls of the registry fail. `thalweg cluster check` says why.'

      - alert: ThalwegRegistryFaults
        expr: 'thalweg_registry_faults > 0'
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: 'Broker {{ $labels.instance }} has found faults in the schema registry.'
          description: 'Some records may not be decoded. `thalweg schema list` names the faults.'

      - alert: ThalwegGroupSeriesLeftOut
        expr: 'thalweg_group_series_left_out > 0'
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: 'Broker {{ $labels.instance }} does not show the lag of all groups.'
          description: '{{ $value }} groups and partitions of groups have no series. Only a group without any series has no alerts.'

      - alert: ThalwegUploadsBehind
        expr: 'thalweg_tiering_backlog_seconds > thalweg_tiering_upload_delay_seconds + 900'
        labels:
          severity: ticket
        annotations:
          summary: 'Records wait too long for their upload at {{ $labels.instance }}.'
          description: 'The disks keep them, and fill. `thalweg remote status` says why.'

      - alert: ThalwegStoreUnusable
        expr: 'thalweg_tiering_store_unusable > thalweg_tiering_unknown_catalog'
        for: 10m
        labels:
          severity: page
        annotations:
          summary: 'Broker {{ $labels.instance }} cannot use the store of tiered topics.'
          description: 'Older records may be unreadable, and the disks fill. `thalweg remote status` says why.'

      - alert: ThalwegUnknownCatalog
        expr: 'thalweg_tiering_unknown_catalog > 0'
        for: 5m
        labels:
          severity: page
        annotations:
          summary: 'Broker {{ $labels.instance }} finds an unknown catalog in the store.'
          description: 'Another cluster uses the prefix, or metadata was lost. Nothing is uploaded.'

      - alert: ThalwegCatalogsFail
        expr: 'increase(thalweg_tiering_catalog_failures_total[5m]) > 0'
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: 'Broker {{ $labels.instance }} cannot write catalogs to the store.'
          description: 'The disks keep all records that the last catalog lacks. `thalweg remote status` says why.'

      - alert: ThalwegSweepsFail
        expr: 'increase(thalweg_tiering_sweep_failures_total[3h]) > 1.5'
        labels:
          severity: ticket
        annotations:
          summary: 'Broker {{ $labels.instance }} cannot delete all needless objects in the store.'
          description: 'Deleted records stay in the store. `thalweg remote status` says why.'

      - alert: ThalwegObjectsDamaged
        expr: 'thalweg_tiering_missing_objects > 0 or increase(thalweg_store_damaged_reads_total[15m]) > 0'
        labels:
          severity: page
        annotations:
          summary: 'Broker {{ $labels.instance }} finds damaged or missing objects in the store.'
          description: '`thalweg remote verify --records` names them. Look for an expiry rule of the bucket.'

      - alert: ThalwegMirrorBehind
        expr: 'thalweg_migrate_lag_seconds > 60'
        for: 5m
        labels:
          severity: page
        annotations:
          summary: 'The mirror {{ $labels.topic }} is more than a minute behind its source.'
          description: 'A failover would lose the records that are not copied yet.'

      - alert: ThalwegMirrorStopped
        expr: 'thalweg_migrate_topic_stopped > 0'
        for: 1m
        labels:
          severity: page
        annotations:
          summary: 'The mirror {{ $labels.topic }} has stopped: {{ $labels.reason }}.'
          description: 'It gets no more records. Other topics go on.'

      - alert: ThalwegMirrorGroupsBehind
        expr: 'thalweg_migrate_round_age_seconds{round="groups"} > 300'
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: 'The copier {{ $labels.instance }} has not copied the offsets of groups for 10 minutes.'
          description: 'After a failover, groups would read more records again.'

      - alert: ThalwegMigrationIncomplete
        expr: 'thalweg_migrate_differences > 0'
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: 'The copier {{ $labels.instance }} finds things in the source that are not copied.'
          description: '`thalweg migrate status` names the topics, groups and ACLs.'

      - alert: ThalwegWritesAtOldSource
        expr: 'thalweg_migrate_records_after_promotion > 0'
        labels:
          severity: page
        annotations:
          summary: 'The source of {{ $labels.topic }} has grown after its promotion.'
          description: 'These records are only at the source, and are not copied.'

      - alert: ThalwegCopierMissing
        expr: 'up{job="thalweg-migrate"} == 0 or changes(up{job="thalweg-migrate"}[15m]) >= 6 or (max_over_time(up{job="thalweg-migrate"}[1h]) unless on (job) up{job="thalweg-migrate"})'
        for: 5m
        labels:
          severity: page
        annotations:
          summary: 'The copier {{ $labels.instance }} does not answer.'
          description: 'Without a copier, mirrors fall behind and no other alert shows it.'

      - alert: ThalwegCertificateExpires
        expr: 'thalweg_certificate_expiry_timestamp_seconds - time() < 30 * 86400'
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: 'The certificate {{ $labels.file }} of {{ $labels.instance }} expires within 30 days.'
          description: 'Clients and brokers cannot connect afterwards.'

      - alert: ThalwegReloadFailing
        expr: 'thalweg_reloads_failing > 0'
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: 'Broker {{ $labels.instance }} cannot use a changed certificate, secret or password.'
          description: 'It keeps the earlier content. After a restart it would fail, or lock clients out.'

      - alert: ThalwegLoginsFailing
        expr: 'sum by (job, instance) (rate(thalweg_logins_total{outcome="failed"}[10m])) > 1'
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: 'Logins at {{ $labels.instance }} fail more than once a second.'
          description: 'A client has an old password, or somebody is guessing.'

      - alert: ThalwegTokenKeysStale
        expr: 'increase(thalweg_oidc_key_refreshes_total{outcome="failed"}[3h]) > 0 unless ignoring (outcome) increase(thalweg_oidc_key_refreshes_total{outcome="succeeded"}[3h]) > 0'
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: 'Broker {{ $labels.instance }} cannot fetch the keys of the OIDC provider.'
          description: 'Tokens with new keys are refused.'

      - alert: ThalwegAuditIncomplete
        expr: 'increase(thalweg_audit_dropped_total[15m]) + increase(thalweg_audit_write_failures_total[15m]) > 0'
        labels:
          severity: ticket
        annotations:
          summary: 'Lines are missing in the audit log of {{ $labels.instance }}.'
          description: 'There are too many logins and denials, or the file cannot be written.'
