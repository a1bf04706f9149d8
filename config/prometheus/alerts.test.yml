# promtool test rules alerts.test.yml: no alert fires while all is well, and each one fires when it should.
rule_files:
  - alerts.yml

evaluation_interval: 1m

tests:
  - name: ThalwegBrokerDown is silent
    interval: 1m
    input_series:
      - series: 'up{job="thalweg",instance="one"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegBrokerDown
        exp_alerts: []

  - name: ThalwegBrokerDown rings
    interval: 1m
    input_series:
      - series: 'up{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegBrokerDown
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one does not answer.'
              description: 'Prometheus cannot scrape it. `thalweg cluster status` shows the effects, and what to do.'

  - name: ThalwegNotReady is silent
    interval: 1m
    input_series:
      - series: 'thalweg_ready{job="thalweg",instance="one"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegNotReady
        exp_alerts: []

  - name: ThalwegNotReady rings
    interval: 1m
    input_series:
      - series: 'thalweg_ready{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegNotReady
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one has not been ready for 5 minutes.'
              description: '/readyz gives the reasons.'

  - name: ThalwegRestarts is silent
    interval: 1m
    input_series:
      - series: 'process_start_time_seconds{job="thalweg",instance="one"}'
        values: '1000x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegRestarts
        exp_alerts: []

  - name: ThalwegRestarts rings
    interval: 1m
    input_series:
      - series: 'process_start_time_seconds{job="thalweg",instance="one"}'
        values: '1000+10x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegRestarts
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one keeps starting again.'
              description: '30 starts within 30 minutes.'

  - name: ThalwegDirectoryOffline is silent
    interval: 1m
    input_series:
      - series: 'thalweg_log_directory_state{job="thalweg",instance="one",directory="/data",state="offline"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegDirectoryOffline
        exp_alerts: []

  - name: ThalwegDirectoryOffline rings
    interval: 1m
    input_series:
      - series: 'thalweg_log_directory_state{job="thalweg",instance="one",directory="/data",state="offline"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegDirectoryOffline
        exp_alerts:
          - exp_labels:
              severity: page
              directory: /data
              instance: one
              job: thalweg
              state: offline
            exp_annotations:
              summary: 'Log directory /data of one is offline.'
              description: 'It takes no writes until the broker is restarted, and serves only what was synced.'

  - name: ThalwegSyncFailed is silent
    interval: 1m
    input_series:
      - series: 'thalweg_sync_failures_total{job="thalweg",instance="one",directory="/data"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegSyncFailed
        exp_alerts: []

  - name: ThalwegSyncFailed rings
    interval: 1m
    input_series:
      - series: 'thalweg_sync_failures_total{job="thalweg",instance="one",directory="/data"}'
        values: '0x10 1x110'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegSyncFailed
        exp_alerts:
          - exp_labels:
              severity: page
              directory: /data
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'A sync failed in /data of one.'
              description: 'Nobody knows what the disk holds; nothing unsynced was acknowledged.'

  - name: ThalwegPartitionsOffline is silent
    interval: 1m
    input_series:
      - series: 'thalweg_partitions{job="thalweg",instance="one",state="offline"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegPartitionsOffline
        exp_alerts: []

  - name: ThalwegPartitionsOffline rings
    interval: 1m
    input_series:
      - series: 'thalweg_partitions{job="thalweg",instance="one",state="offline"}'
        values: '3x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegPartitionsOffline
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
              state: offline
            exp_annotations:
              summary: '3 partitions of one are offline.'
              description: 'Nobody can write to them, and most cannot be read.'

  - name: ThalwegDiskReadOnly is silent
    interval: 1m
    input_series:
      - series: 'thalweg_log_directory_state{job="thalweg",instance="one",directory="/data",state="read_only"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegDiskReadOnly
        exp_alerts: []

  - name: ThalwegDiskReadOnly rings
    interval: 1m
    input_series:
      - series: 'thalweg_log_directory_state{job="thalweg",instance="one",directory="/data",state="read_only"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegDiskReadOnly
        exp_alerts:
          - exp_labels:
              severity: page
              directory: /data
              instance: one
              job: thalweg
              state: read_only
            exp_annotations:
              summary: 'Log directory /data of one takes no writes: its disk is full.'
              description: 'Writes are refused with a retriable error; consumers go on.'

  - name: ThalwegMetadataLost is silent
    interval: 1m
    input_series:
      - series: 'thalweg_metadata_lost{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegMetadataLost
        exp_alerts: []

  - name: ThalwegMetadataLost rings
    interval: 1m
    input_series:
      - series: 'thalweg_metadata_lost{job="thalweg",instance="one"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegMetadataLost
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'The metadata of one has lost changes.'
              description: 'Retention and compaction are off until the settings are checked.'

  - name: ThalwegDiskLow is silent
    interval: 1m
    input_series:
      - series: 'thalweg_log_directory_free_bytes{job="thalweg",instance="one",directory="/data"}'
        values: '50x120'
      - series: 'thalweg_log_directory_free_min_bytes{job="thalweg",instance="one",directory="/data"}'
        values: '1x120'
      - series: 'thalweg_log_directory_size_bytes{job="thalweg",instance="one",directory="/data"}'
        values: '100x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegDiskLow
        exp_alerts: []

  - name: ThalwegDiskLow rings
    interval: 1m
    input_series:
      - series: 'thalweg_log_directory_free_bytes{job="thalweg",instance="one",directory="/data"}'
        values: '9x120'
      - series: 'thalweg_log_directory_free_min_bytes{job="thalweg",instance="one",directory="/data"}'
        values: '1x120'
      - series: 'thalweg_log_directory_size_bytes{job="thalweg",instance="one",directory="/data"}'
        values: '100x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegDiskLow
        exp_alerts:
          - exp_labels:
              severity: ticket
              directory: /data
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'The disk of /data on one is nearly full.'
              description: '8% are left before it takes no writes. `thalweg cluster disks` shows what fills it.'

  - name: ThalwegDiskFillsSoon is silent
    interval: 1m
    input_series:
      - series: 'thalweg_log_directory_full_in_seconds{job="thalweg",instance="one",directory="/data"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegDiskFillsSoon
        exp_alerts: []

  - name: ThalwegDiskFillsSoon rings
    interval: 1m
    input_series:
      - series: 'thalweg_log_directory_full_in_seconds{job="thalweg",instance="one",directory="/data"}'
        values: '14400-60x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegDiskFillsSoon
        exp_alerts:
          - exp_labels:
              severity: ticket
              directory: /data
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'The disk of /data on one will be full within four hours.'
              description: '`thalweg cluster check` names the topics that grow.'

  - name: ThalwegTopicStopped is silent
    interval: 1m
    input_series:
      - series: 'thalweg_space_stops{job="thalweg",instance="one",directory="/data"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegTopicStopped
        exp_alerts: []

  - name: ThalwegTopicStopped rings
    interval: 1m
    input_series:
      - series: 'thalweg_space_stops{job="thalweg",instance="one",directory="/data"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegTopicStopped
        exp_alerts:
          - exp_labels:
              severity: page
              job: thalweg
            exp_annotations:
              summary: 'Topics are stopped, and take no records.'
              description: '`thalweg cluster check` names the flood or the limit of bytes.'

  - name: ThalwegSpaceLimitNear is silent
    interval: 1m
    input_series:
      - series: 'thalweg_space_limit_ratio{job="thalweg",instance="one",directory="/data",pattern="team-a.*"}'
        values: '0.89x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegSpaceLimitNear
        exp_alerts: []

  - name: ThalwegSpaceLimitNear rings
    interval: 1m
    input_series:
      - series: 'thalweg_space_limit_ratio{job="thalweg",instance="one",directory="/data",pattern="team-a.*"}'
        values: '0.95x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegSpaceLimitNear
        exp_alerts:
          - exp_labels:
              severity: ticket
              directory: /data
              instance: one
              job: thalweg
              pattern: team-a.*
            exp_annotations:
              summary: 'The topics team-a.* are near their limit of bytes on one.'
              description: '95% of the limit are used in /data.'

  - name: ThalwegCorruption is silent
    interval: 1m
    input_series:
      - series: 'thalweg_corrupt_ranges_total{job="thalweg",instance="one",directory="/data"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegCorruption
        exp_alerts: []

  - name: ThalwegCorruption rings
    interval: 1m
    input_series:
      - series: 'thalweg_corrupt_ranges_total{job="thalweg",instance="one",directory="/data"}'
        values: '2x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegCorruption
        exp_alerts:
          - exp_labels:
              severity: page
              directory: /data
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Damaged bytes in /data of one.'
              description: '2 ranges that were on stable storage have changed.'

  - name: ThalwegCorruptReads is silent
    interval: 1m
    input_series:
      - series: 'thalweg_request_errors_total{job="thalweg",instance="one",protocol="native",request="fetch",code="OffsetOutOfRange"}'
        values: '5x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegCorruptReads
        exp_alerts: []

  - name: ThalwegCorruptReads rings
    interval: 1m
    input_series:
      - series: 'thalweg_request_errors_total{job="thalweg",instance="one",protocol="native",request="fetch",code="Corrupt"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegCorruptReads
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one was asked for damaged records.'
              description: '1 reads were answered with the next good offset.'

  - name: ThalwegTaskPanicked is silent
    interval: 1m
    input_series:
      - series: 'thalweg_task_panics_total{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegTaskPanicked
        exp_alerts: []

  - name: ThalwegTaskPanicked rings
    interval: 1m
    input_series:
      - series: 'thalweg_task_panics_total{job="thalweg",instance="one"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegTaskPanicked
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'A task of broker one has panicked.'
              description: 'Each panic is a defect of the broker.'

  - name: ThalwegInvariantViolated is silent
    interval: 1m
    input_series:
      - series: 'thalweg_invariant_violations_total{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegInvariantViolated
        exp_alerts: []

  - name: ThalwegInvariantViolated rings
    interval: 1m
    input_series:
      - series: 'thalweg_invariant_violations_total{job="thalweg",instance="one"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegInvariantViolated
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one has violated an invariant.'
              description: 'This is a defect of the broker. Its log names the affected partition, shard or request.'

  - name: ThalwegProduceSlow is silent
    interval: 1m
    input_series:
      - series: 'thalweg_request_seconds_bucket{job="thalweg",instance="one",protocol="native",request="produce",le="0.005"}'
        values: '0+100x120'
      - series: 'thalweg_request_seconds_bucket{job="thalweg",instance="one",protocol="native",request="produce",le="1"}'
        values: '0+100x120'
      - series: 'thalweg_request_seconds_bucket{job="thalweg",instance="one",protocol="native",request="produce",le="+Inf"}'
        values: '0+100x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegProduceSlow
        exp_alerts: []

  - name: ThalwegProduceSlow rings
    interval: 1m
    input_series:
      - series: 'thalweg_request_seconds_bucket{job="thalweg",instance="one",protocol="kafka",request="Produce",le="0.005"}'
        values: '0+90x120'
      - series: 'thalweg_request_seconds_bucket{job="thalweg",instance="one",protocol="kafka",request="Produce",le="1"}'
        values: '0+100x120'
      - series: 'thalweg_request_seconds_bucket{job="thalweg",instance="one",protocol="kafka",request="Produce",le="+Inf"}'
        values: '0+100x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegProduceSlow
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Producing to one is slow.'
              description: '99 of 100 produce requests take up to 900.5ms.'

  - name: ThalwegSyncSlow is silent
    interval: 1m
    input_series:
      - series: 'thalweg_sync_seconds_bucket{job="thalweg",instance="one",directory="/data",le="0.005"}'
        values: '0+100x120'
      - series: 'thalweg_sync_seconds_bucket{job="thalweg",instance="one",directory="/data",le="0.5"}'
        values: '0+100x120'
      - series: 'thalweg_sync_seconds_bucket{job="thalweg",instance="one",directory="/data",le="+Inf"}'
        values: '0+100x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegSyncSlow
        exp_alerts: []

  - name: ThalwegSyncSlow rings
    interval: 1m
    input_series:
      - series: 'thalweg_sync_seconds_bucket{job="thalweg",instance="one",directory="/data",le="0.005"}'
        values: '0+90x120'
      - series: 'thalweg_sync_seconds_bucket{job="thalweg",instance="one",directory="/data",le="0.5"}'
        values: '0+100x120'
      - series: 'thalweg_sync_seconds_bucket{job="thalweg",instance="one",directory="/data",le="+Inf"}'
        values: '0+100x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegSyncSlow
        exp_alerts:
          - exp_labels:
              severity: ticket
              directory: /data
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'The disk of /data on one is slow.'
              description: '99 of 100 syncs take up to 450.5ms.'

  - name: ThalwegErrors is silent
    interval: 1m
    input_series:
      - series: 'thalweg_request_errors_total{job="thalweg",instance="one",protocol="native",request="fetch",code="OffsetOutOfRange"}'
        values: '0+50x120'
      - series: 'thalweg_requests_total{job="thalweg",instance="one",protocol="native",request="fetch"}'
        values: '0+100x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegErrors
        exp_alerts: []

  - name: ThalwegErrors rings
    interval: 1m
    input_series:
      - series: 'thalweg_request_errors_total{job="thalweg",instance="one",protocol="native",request="produce",code="NotEnoughReplicas"}'
        values: '0+5x120'
      - series: 'thalweg_requests_total{job="thalweg",instance="one",protocol="native",request="produce"}'
        values: '0+100x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegErrors
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one fails requests.'
              description: 'More than one answer in a hundred has an error that is not the client''s own.'

  - name: ThalwegWritesRefused is silent
    interval: 1m
    input_series:
      - series: 'thalweg_request_errors_total{job="thalweg",instance="one",protocol="kafka",request="Produce",code="NotLeader"}'
        values: '0+50x120'
      - series: 'thalweg_request_errors_total{job="thalweg",instance="one",protocol="kafka",request="Produce",code="BatchTooLarge"}'
        values: '1x86 500x34'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegWritesRefused
        exp_alerts: []
      - eval_time: 98m
        alertname: ThalwegWritesRefused
        exp_alerts: []

  - name: ThalwegWritesRefused rings
    interval: 1m
    input_series:
      - series: 'thalweg_request_errors_total{job="thalweg",instance="one",protocol="kafka",request="Produce",code="BatchTooLarge"}'
        values: '_x60 1+1x60'
      - series: 'thalweg_request_errors_total{job="thalweg",instance="one",protocol="native",request="produce",code="InvalidRecord"}'
        values: '0+30x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegWritesRefused
        exp_alerts:
          - exp_labels:
              severity: ticket
              code: BatchTooLarge
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one keeps refusing records of producers: BatchTooLarge.'
              description: 'These records are not stored, unless their producer splits a batch that is too large. `thalweg cluster check` names the topics, a client and the reason.'
          - exp_labels:
              severity: ticket
              code: InvalidRecord
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one keeps refusing records of producers: InvalidRecord.'
              description: 'These records are not stored, unless their producer splits a batch that is too large. `thalweg cluster check` names the topics, a client and the reason.'

  - name: ThalwegConnectionsNearLimit is silent
    interval: 1m
    input_series:
      - series: 'thalweg_connections{job="thalweg",instance="one"}'
        values: '700x120'
      - series: 'thalweg_connections_max{job="thalweg",instance="one"}'
        values: '1000x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegConnectionsNearLimit
        exp_alerts: []

  - name: ThalwegConnectionsNearLimit rings
    interval: 1m
    input_series:
      - series: 'thalweg_connections{job="thalweg",instance="one"}'
        values: '810x120'
      - series: 'thalweg_connections_max{job="thalweg",instance="one"}'
        values: '1000x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegConnectionsNearLimit
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one has nearly all connections that it takes.'
              description: '81% of limits.connections_max are open.'

  - name: ThalwegConnectionsRefused is silent
    interval: 1m
    input_series:
      - series: 'thalweg_connections_closed_total{job="thalweg",instance="one",reason="client"}'
        values: '0+10x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegConnectionsRefused
        exp_alerts: []

  - name: ThalwegConnectionsRefused rings
    interval: 1m
    input_series:
      - series: 'thalweg_connections_closed_total{job="thalweg",instance="one",reason="connections_max"}'
        values: '0+60x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegConnectionsRefused
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
              reason: connections_max
            exp_annotations:
              summary: 'Broker one turns clients away.'
              description: '1 a second because of connections_max.'

  - name: ThalwegOpenFilesNearLimit is silent
    interval: 1m
    input_series:
      - series: 'process_open_fds{job="thalweg",instance="one"}'
        values: '100x120'
      - series: 'process_max_fds{job="thalweg",instance="one"}'
        values: '1000x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegOpenFilesNearLimit
        exp_alerts: []

  - name: ThalwegOpenFilesNearLimit rings
    interval: 1m
    input_series:
      - series: 'process_open_fds{job="thalweg",instance="one"}'
        values: '950x120'
      - series: 'process_max_fds{job="thalweg",instance="one"}'
        values: '1000x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegOpenFilesNearLimit
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one has nearly all files open that it may.'
              description: '95% of its descriptors are in use.'

  - name: ThalwegMalformedRequests is silent
    interval: 1m
    input_series:
      - series: 'thalweg_malformed_requests_total{job="thalweg",instance="one",protocol="native"}'
        values: '7x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegMalformedRequests
        exp_alerts: []

  - name: ThalwegMalformedRequests rings
    interval: 1m
    input_series:
      - series: 'thalweg_malformed_requests_total{job="thalweg",instance="one",protocol="native"}'
        values: '0+120x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegMalformedRequests
        exp_alerts:
          - exp_labels:
              severity: ticket
              protocol: native
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Somebody sends one what it cannot read.'
              description: '2 requests a second.'

  - name: ThalwegBackgroundBehind is silent
    interval: 1m
    input_series:
      - series: 'thalweg_background_behind{job="thalweg",instance="one",work="scrub"}'
        values: '1x5 0x15'
    alert_rule_test:
      - eval_time: 10m
        alertname: ThalwegBackgroundBehind
        exp_alerts: []

  - name: ThalwegBackgroundBehind rings
    interval: 1m
    input_series:
      - series: 'thalweg_background_behind{job="thalweg",instance="one",work="compaction"}'
        values: '0x5 1x15'
      - series: 'thalweg_background_behind{job="thalweg",instance="one",work="scrub"}'
        values: '0x20'
    alert_rule_test:
      - eval_time: 10m
        alertname: ThalwegBackgroundBehind
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
              work: compaction
            exp_annotations:
              summary: 'The work compaction cannot keep up on one.'
              description: 'Its backlog has grown for half an hour. `thalweg cluster check` names its limit.'

  - name: ThalwegCompactionFailing is silent
    interval: 1m
    input_series:
      - series: 'thalweg_partition_compaction_failed{job="thalweg",instance="one",topic="orders",partition="0"}'
        values: '0x120'
      - series: 'thalweg_partition_compaction_failed{job="thalweg",instance="one",topic="orders",partition="1"}'
        values: '0x80 1x10 0x30'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegCompactionFailing
        exp_alerts: []

  - name: ThalwegCompactionFailing rings
    interval: 1m
    input_series:
      - series: 'thalweg_partition_compaction_failed{job="thalweg",instance="one",topic="orders",partition="0"}'
        values: '1x120'
      - series: 'thalweg_partition_compaction_failed{job="thalweg",instance="one",topic="orders",partition="1"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegCompactionFailing
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
              topic: orders
            exp_annotations:
              summary: 'Topic orders on one is not compacted.'
              description: 'The last run failed in 1 of its partitions, for 15 minutes.'

  - name: ThalwegErasureWaits is silent
    interval: 1m
    input_series:
      - series: 'thalweg_erasure_oldest_order_seconds{job="thalweg",instance="one"}'
        values: '0+60x50 0x70'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegErasureWaits
        exp_alerts: []

  - name: ThalwegErasureWaits rings
    interval: 1m
    input_series:
      - series: 'thalweg_erasure_oldest_order_seconds{job="thalweg",instance="one"}'
        values: '0+60x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegErasureWaits
        exp_alerts:
          - exp_labels:
              severity: ticket
              job: thalweg
            exp_annotations:
              summary: 'An erasure of records has not ended after an hour.'
              description: '`thalweg cluster check` names the copy that it waits for.'

  - name: ThalwegTransactionHoldsReaders is silent
    interval: 1m
    input_series:
      - series: 'thalweg_partition_high_watermark_offset{job="thalweg",instance="one",topic="orders",partition="0"}'
        values: '50+100x120'
      - series: 'thalweg_partition_last_stable_offset{job="thalweg",instance="one",topic="orders",partition="0"}'
        values: '0+100x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegTransactionHoldsReaders
        exp_alerts: []

  - name: ThalwegTransactionHoldsReaders is silent for a recent transaction in an idle partition
    interval: 1m
    input_series:
      - series: 'thalweg_partition_high_watermark_offset{job="thalweg",instance="one",topic="orders",partition="0"}'
        values: '7x85 9x35'
      - series: 'thalweg_partition_last_stable_offset{job="thalweg",instance="one",topic="orders",partition="0"}'
        values: '7x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegTransactionHoldsReaders
        exp_alerts: []

  - name: ThalwegTransactionHoldsReaders rings
    interval: 1m
    input_series:
      - series: 'thalweg_partition_high_watermark_offset{job="thalweg",instance="one",topic="orders",partition="0"}'
        values: '0+10x120'
      - series: 'thalweg_partition_last_stable_offset{job="thalweg",instance="one",topic="orders",partition="0"}'
        values: '0+10x70 700x50'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegTransactionHoldsReaders
        exp_alerts:
          - exp_labels:
              severity: page
              job: thalweg
              topic: orders
            exp_annotations:
              summary: 'An open transaction holds back the readers of orders.'
              description: 'Up to 200 records of a partition wait behind it. `thalweg transaction list --topic orders` names it. If its producer hangs, restart that producer.'

  - name: ThalwegGroupStuck is silent
    interval: 1m
    input_series:
      - series: 'thalweg_group_stuck_seconds{job="thalweg",instance="one",group="mail"}'
        values: '0+60x8 0x20'
    alert_rule_test:
      - eval_time: 10m
        alertname: ThalwegGroupStuck
        exp_alerts: []

  - name: ThalwegGroupStuck rings
    interval: 1m
    input_series:
      - series: 'thalweg_group_stuck_seconds{job="thalweg",instance="one",group="mail"}'
        values: '0+60x20'
    alert_rule_test:
      - eval_time: 11m
        alertname: ThalwegGroupStuck
        exp_alerts:
          - exp_labels:
              severity: page
              group: mail
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Group mail on one has a reader and does not get on.'
              description: 'Records have waited for 11m 0s without progress. `thalweg group describe mail` says where.'

  - name: ThalwegGroupLagGrows is silent
    interval: 1m
    input_series:
      - series: 'thalweg_group_lag_max_seconds{job="thalweg",instance="one",group="mail"}'
        values: '0+1x120'
      - series: 'thalweg_group_lag_limit_seconds{job="thalweg",instance="one",group="mail"}'
        values: '20x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegGroupLagGrows
        exp_alerts: []

  - name: ThalwegGroupLagGrows is silent while a group catches up on years
    interval: 1m
    input_series:
      - series: 'thalweg_group_lag_max_seconds{job="thalweg",instance="one",group="mail"}'
        values: '100000000-3600x120'
      - series: 'thalweg_group_lag_limit_seconds{job="thalweg",instance="one",group="mail"}'
        values: '20x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegGroupLagGrows
        exp_alerts: []

  - name: ThalwegGroupLagGrows is silent after the end was reached
    interval: 1m
    input_series:
      - series: 'thalweg_group_lag_max_seconds{job="thalweg",instance="one",group="mail"}'
        values: '0+60x70 0x50'
      - series: 'thalweg_group_lag_limit_seconds{job="thalweg",instance="one",group="mail"}'
        values: '20x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegGroupLagGrows
        exp_alerts: []

  - name: ThalwegGroupLagGrows rings
    interval: 1m
    input_series:
      - series: 'thalweg_group_lag_max_seconds{job="thalweg",instance="one",group="mail"}'
        values: '0+30x120'
      - series: 'thalweg_group_lag_limit_seconds{job="thalweg",instance="one",group="mail"}'
        values: '20x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegGroupLagGrows
        exp_alerts:
          - exp_labels:
              severity: ticket
              group: mail
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Group mail on one falls further and further behind.'
              description: 'Its next record is 45m 0s old.'

  - name: ThalwegGroupLagGrows is silent for the delayed records of a queue
    interval: 1m
    input_series:
      - series: 'thalweg_group_lag_max_seconds{job="thalweg",instance="one",group="mail"}'
        values: '0+60x40'
      - series: 'thalweg_group_lag_limit_seconds{job="thalweg",instance="one",group="mail"}'
        values: '20x120'
      - series: 'thalweg_queue_records{job="thalweg",instance="one",group="mail",state="ready"}'
        values: '0x40'
      - series: 'thalweg_queue_records{job="thalweg",instance="one",group="mail",state="delayed"}'
        values: '1x40'
      - series: 'thalweg_queue_records{job="thalweg",instance="one",group="mail",state="waiting"}'
        values: '0x40'
    alert_rule_test:
      - eval_time: 40m
        alertname: ThalwegGroupLagGrows
        exp_alerts: []

  - name: ThalwegGroupLagGrows is silent for a paused queue
    interval: 1m
    input_series:
      - series: 'thalweg_group_lag_max_seconds{job="thalweg",instance="one",group="mail"}'
        values: '0+60x40'
      - series: 'thalweg_group_lag_limit_seconds{job="thalweg",instance="one",group="mail"}'
        values: '20x120'
      - series: 'thalweg_queue_records{job="thalweg",instance="one",group="mail",state="ready"}'
        values: '0x40'
      - series: 'thalweg_queue_records{job="thalweg",instance="one",group="mail",state="waiting"}'
        values: '500x40'
      - series: 'thalweg_queue_limited_records{job="thalweg",instance="one",group="mail",limit="paused"}'
        values: '500x40'
    alert_rule_test:
      - eval_time: 40m
        alertname: ThalwegGroupLagGrows
        exp_alerts: []

  - name: ThalwegGroupLagGrows rings for records behind a key
    interval: 1m
    input_series:
      - series: 'thalweg_group_lag_max_seconds{job="thalweg",instance="one",group="mail"}'
        values: '0+60x40'
      - series: 'thalweg_group_lag_limit_seconds{job="thalweg",instance="one",group="mail"}'
        values: '20x120'
      - series: 'thalweg_queue_records{job="thalweg",instance="one",group="mail",state="ready"}'
        values: '0x40'
      - series: 'thalweg_queue_records{job="thalweg",instance="one",group="mail",state="delayed"}'
        values: '1x40'
      - series: 'thalweg_queue_records{job="thalweg",instance="one",group="mail",state="waiting"}'
        values: '9x40'
    alert_rule_test:
      - eval_time: 40m
        alertname: ThalwegGroupLagGrows
        exp_alerts:
          - exp_labels:
              severity: ticket
              group: mail
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Group mail on one falls further and further behind.'
              description: 'Its next record is 40m 0s old.'

  - name: ThalwegGroupMissedRecords is silent
    interval: 1m
    input_series:
      - series: 'thalweg_group_deleted_unread_records{job="thalweg",instance="one",group="mail"}'
        values: '0x10 1x20'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegGroupMissedRecords
        exp_alerts: []

  - name: ThalwegGroupMissedRecords rings
    interval: 1m
    input_series:
      - series: 'thalweg_group_deleted_unread_records{job="thalweg",instance="one",group="mail"}'
        values: '0x25 900x5'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegGroupMissedRecords
        exp_alerts:
          - exp_labels:
              severity: ticket
              group: mail
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Records were deleted before group mail on one committed them.'
              description: 'The group has missed up to 900 records. `thalweg group describe mail` names the partitions.'

  - name: ThalwegGroupBeyondEnd is silent
    interval: 1m
    input_series:
      - series: 'thalweg_group_beyond_end_partitions{job="thalweg",instance="one",group="mail"}'
        values: '0x29 1'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegGroupBeyondEnd
        exp_alerts: []

  - name: ThalwegGroupBeyondEnd rings
    interval: 1m
    input_series:
      - series: 'thalweg_group_beyond_end_partitions{job="thalweg",instance="one",group="mail"}'
        values: '0x25 2x5'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegGroupBeyondEnd
        exp_alerts:
          - exp_labels:
              severity: ticket
              group: mail
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Group mail on one has committed offsets beyond the end of the log.'
              description: 'It may skip new records in 2 of its partitions.'

  - name: ThalwegGroupAbandoned is silent
    interval: 1m
    input_series:
      - series: 'thalweg_group_lag_sum_records{job="thalweg",instance="one",group="mail"}'
        values: '500x40'
      - series: 'thalweg_group_abandoned_seconds{job="thalweg",instance="one",group="mail"}'
        values: '0+60x40'
    alert_rule_test:
      - eval_time: 40m
        alertname: ThalwegGroupAbandoned
        exp_alerts: []

  - name: ThalwegGroupAbandoned is silent with a reader
    interval: 1m
    input_series:
      - series: 'thalweg_group_lag_sum_records{job="thalweg",instance="one",group="mail"}'
        values: '0+10x40'
      - series: 'thalweg_group_abandoned_seconds{job="thalweg",instance="one",group="mail"}'
        values: '0x40'
    alert_rule_test:
      - eval_time: 40m
        alertname: ThalwegGroupAbandoned
        exp_alerts: []

  - name: ThalwegGroupAbandoned is silent for a queue without ready records
    interval: 1m
    input_series:
      - series: 'thalweg_group_lag_sum_records{job="thalweg",instance="one",group="mail"}'
        values: '0+10x40'
      - series: 'thalweg_group_abandoned_seconds{job="thalweg",instance="one",group="mail"}'
        values: '0+60x40'
      - series: 'thalweg_queue_records{job="thalweg",instance="one",group="mail",state="ready"}'
        values: '0x40'
    alert_rule_test:
      - eval_time: 40m
        alertname: ThalwegGroupAbandoned
        exp_alerts: []

  - name: ThalwegGroupAbandoned is silent during a long job
    interval: 1m
    input_series:
      - series: 'thalweg_group_lag_sum_records{job="thalweg",instance="one",group="mail"}'
        values: '0+10x40'
      - series: 'thalweg_group_abandoned_seconds{job="thalweg",instance="one",group="mail"}'
        values: '0+60x40'
      - series: 'thalweg_queue_records{job="thalweg",instance="one",group="mail",state="locked"}'
        values: '1x40'
    alert_rule_test:
      - eval_time: 40m
        alertname: ThalwegGroupAbandoned
        exp_alerts: []

  - name: ThalwegGroupAbandoned rings
    interval: 1m
    input_series:
      - series: 'thalweg_group_lag_sum_records{job="thalweg",instance="one",group="mail"}'
        values: '0+10x40'
      - series: 'thalweg_group_abandoned_seconds{job="thalweg",instance="one",group="mail"}'
        values: '0+60x40'
    alert_rule_test:
      - eval_time: 40m
        alertname: ThalwegGroupAbandoned
        exp_alerts:
          - exp_labels:
              severity: ticket
              group: mail
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Group mail on one has no reader, and records pile up.'
              description: '150 came in 15 minutes.'

  - name: ThalwegQueueJobsDie is silent
    interval: 1m
    input_series:
      - series: 'thalweg_queue_dead_jobs{job="thalweg",instance="one",group="mail"}'
        values: '37x80 30x10'
    alert_rule_test:
      - eval_time: 75m
        alertname: ThalwegQueueJobsDie
        exp_alerts: []
      - eval_time: 90m
        alertname: ThalwegQueueJobsDie
        exp_alerts: []

  - name: ThalwegQueueJobsDie is silent after a change of the coordinator
    interval: 1m
    input_series:
      - series: 'thalweg_queue_dead_jobs{job="thalweg",instance="one",group="mail"}'
        values: '37x80 stale'
      - series: 'thalweg_queue_dead_jobs{job="thalweg",instance="two",group="mail"}'
        values: '_x83 37x10'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegQueueJobsDie
        exp_alerts: []

  - name: ThalwegQueueJobsDie is silent after a partition was unknown
    interval: 1m
    input_series:
      - series: 'thalweg_queue_dead_jobs{job="thalweg",instance="one",group="mail"}'
        values: '37x79 20x2 37x10'
      - series: 'thalweg_group_lag_unknown_partitions{job="thalweg",instance="one",group="mail"}'
        values: '0x79 1x2 0x10'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegQueueJobsDie
        exp_alerts: []

  - name: ThalwegQueueJobsDie rings
    interval: 1m
    input_series:
      - series: 'thalweg_queue_dead_jobs{job="thalweg",instance="one",group="mail"}'
        values: '37x80 40x80'
      - series: 'thalweg_group_lag_unknown_partitions{job="thalweg",instance="one",group="mail"}'
        values: '0x160'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegQueueJobsDie
        exp_alerts:
          - exp_labels:
              severity: ticket
              group: mail
              job: thalweg
            exp_annotations:
              summary: 'Jobs of queue mail have died.'
              description: 'Dead jobs in the last hour: 3. Their dead letters give the reasons.'
      - eval_time: 150m
        alertname: ThalwegQueueJobsDie
        exp_alerts: []

  - name: ThalwegQueueJobsDie rings across a change of the coordinator
    interval: 1m
    input_series:
      - series: 'thalweg_queue_dead_jobs{job="thalweg",instance="one",group="mail"}'
        values: '37x80 stale'
      - series: 'thalweg_queue_dead_jobs{job="thalweg",instance="two",group="mail"}'
        values: '_x83 42x10'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegQueueJobsDie
        exp_alerts:
          - exp_labels:
              severity: ticket
              group: mail
              job: thalweg
            exp_annotations:
              summary: 'Jobs of queue mail have died.'
              description: 'Dead jobs in the last hour: 5. Their dead letters give the reasons.'

  - name: ThalwegQueueJobsDie rings for a new queue, until its redrive
    interval: 1m
    input_series:
      - series: 'thalweg_queue_dead_jobs{job="thalweg",instance="one",group="mail"}'
        values: '_x10 37x10 0x10'
    alert_rule_test:
      - eval_time: 15m
        alertname: ThalwegQueueJobsDie
        exp_alerts:
          - exp_labels:
              severity: ticket
              group: mail
              job: thalweg
            exp_annotations:
              summary: 'Jobs of queue mail have died.'
              description: 'Dead jobs in the last hour: 37. Their dead letters give the reasons.'
      - eval_time: 25m
        alertname: ThalwegQueueJobsDie
        exp_alerts: []

  - name: ThalwegQueueLostRecords is silent
    interval: 1m
    input_series:
      - series: 'thalweg_queue_lost_records_total{job="thalweg",instance="one"}'
        values: '40x90'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegQueueLostRecords
        exp_alerts: []

  - name: ThalwegQueueLostRecords rings
    interval: 1m
    input_series:
      - series: 'thalweg_queue_lost_records_total{job="thalweg",instance="one"}'
        values: '0x80 40x10'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegQueueLostRecords
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Records on one were deleted before a queue had finished them.'
              description: 'No worker will get them. Compare the retention of the topics with the age of the oldest unfinished records.'

  - name: ThalwegQueueLostRecords is silent for an old loss that moves to another coordinator
    interval: 1m
    input_series:
      - series: 'thalweg_queue_lost_jobs{job="thalweg",instance="one",group="mail"}'
        values: '50x80 stale'
      - series: 'thalweg_queue_lost_jobs{job="thalweg",instance="two",group="mail"}'
        values: '_x83 50x10'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegQueueLostRecords
        exp_alerts: []

  - name: ThalwegQueueLostRecords rings once, with the queue
    interval: 1m
    input_series:
      - series: 'thalweg_queue_lost_records_total{job="thalweg",instance="two"}'
        values: '0x80 50x80'
      - series: 'thalweg_queue_lost_jobs{job="thalweg",instance="one",group="mail"}'
        values: '0x80 50x80'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegQueueLostRecords
        exp_alerts:
          - exp_labels:
              severity: ticket
              group: mail
              job: thalweg
            exp_annotations:
              summary: 'Records were deleted before queue mail had finished them.'
              description: 'No worker will get them. Compare the retention of the topics with the age of the oldest unfinished records.'
      - eval_time: 150m
        alertname: ThalwegQueueLostRecords
        exp_alerts: []

  - name: ThalwegQueueLostRecords rings for a new queue
    interval: 1m
    input_series:
      - series: 'thalweg_queue_lost_jobs{job="thalweg",instance="one",group="mail"}'
        values: '_x10 50x10'
    alert_rule_test:
      - eval_time: 15m
        alertname: ThalwegQueueLostRecords
        exp_alerts:
          - exp_labels:
              severity: ticket
              group: mail
              job: thalweg
            exp_annotations:
              summary: 'Records were deleted before queue mail had finished them.'
              description: 'No worker will get them. Compare the retention of the topics with the age of the oldest unfinished records.'

  - name: ThalwegQueueJobsWait is silent
    interval: 1m
    input_series:
      - series: 'thalweg_queue_oldest_due_seconds{job="thalweg",instance="one",group="mail"}'
        values: '600x30'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegQueueJobsWait
        exp_alerts: []

  - name: ThalwegQueueJobsWait is silent for a queue that catches up
    interval: 1m
    input_series:
      - series: 'thalweg_queue_oldest_due_seconds{job="thalweg",instance="one",group="mail"}'
        values: '90000-600x30'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegQueueJobsWait
        exp_alerts: []

  - name: ThalwegQueueJobsWait is silent behind a limit
    interval: 1m
    input_series:
      - series: 'thalweg_queue_oldest_due_seconds{job="thalweg",instance="one",group="mail"}'
        values: '0+60x30'
      - series: 'thalweg_queue_limited_records{job="thalweg",instance="one",group="mail",limit="paused"}'
        values: '500x30'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegQueueJobsWait
        exp_alerts: []

  - name: ThalwegQueueJobsWait rings
    interval: 1m
    input_series:
      - series: 'thalweg_queue_oldest_due_seconds{job="thalweg",instance="one",group="mail"}'
        values: '0+60x30'
      - series: 'thalweg_queue_limited_records{job="thalweg",instance="one",group="mail",limit="paused"}'
        values: '0x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: ThalwegQueueJobsWait
        exp_alerts: []
      - eval_time: 30m
        alertname: ThalwegQueueJobsWait
        exp_alerts:
          - exp_labels:
              severity: ticket
              group: mail
              job: thalweg
            exp_annotations:
              summary: 'Due jobs of queue mail wait for a worker.'
              description: 'The oldest job has been due for 30m 0s.'

  - name: ThalwegQueueLimited is silent
    interval: 1m
    input_series:
      - series: 'thalweg_queue_limited_records{job="thalweg",instance="one",group="mail",limit="locks"}'
        values: '0x19 500x5 0x4'
      - series: 'thalweg_queue_limited_records{job="thalweg",instance="one",group="mail",limit="paused"}'
        values: '500x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: ThalwegQueueLimited
        exp_alerts: []
      - eval_time: 30m
        alertname: ThalwegQueueLimited
        exp_alerts: []

  - name: ThalwegQueueLimited rings
    interval: 1m
    input_series:
      - series: 'thalweg_queue_limited_records{job="thalweg",instance="one",group="mail",limit="entries"}'
        values: '500x8 stale'
      - series: 'thalweg_queue_limited_records{job="thalweg",instance="two",group="mail",limit="entries"}'
        values: '_x10 500x10'
    alert_rule_test:
      - eval_time: 16m
        alertname: ThalwegQueueLimited
        exp_alerts:
          - exp_labels:
              severity: ticket
              group: mail
              limit: entries
              job: thalweg
            exp_annotations:
              summary: 'The limit "entries" holds up queue mail.'
              description: '500 records have to wait, however many workers run.'

  - name: ThalwegQueueStalled is silent
    interval: 1m
    input_series:
      - series: 'thalweg_queue_limited_records{job="thalweg",instance="one",group="mail",limit="locks"}'
        values: '500x30'
      - series: 'thalweg_group_committed_offsets_total{job="thalweg",instance="one",group="mail"}'
        values: '7+3x30'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegQueueStalled
        exp_alerts: []

  - name: ThalwegQueueStalled is silent for a paused queue
    interval: 1m
    input_series:
      - series: 'thalweg_queue_limited_records{job="thalweg",instance="one",group="mail",limit="paused"}'
        values: '500x30'
      - series: 'thalweg_queue_limited_records{job="thalweg",instance="one",group="mail",limit="store"}'
        values: '0x30'
      - series: 'thalweg_group_committed_offsets_total{job="thalweg",instance="one",group="mail"}'
        values: '7x30'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegQueueStalled
        exp_alerts: []

  - name: ThalwegQueueStalled rings
    interval: 1m
    input_series:
      - series: 'thalweg_queue_limited_records{job="thalweg",instance="one",group="mail",limit="store"}'
        values: '500x30'
      - series: 'thalweg_group_committed_offsets_total{job="thalweg",instance="one",group="mail"}'
        values: '7x30'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegQueueStalled
        exp_alerts:
          - exp_labels:
              severity: page
              group: mail
              limit: store
              job: thalweg
            exp_annotations:
              summary: 'The limit "store" has stopped queue mail.'
              description: '500 records have to wait, and no job was finished for 10 minutes.'

  - name: ThalwegQueuePaused is silent
    interval: 1m
    input_series:
      - series: 'thalweg_queue_limited_records{job="thalweg",instance="one",group="mail",limit="paused"}'
        values: '500x180 0x70'
      - series: 'thalweg_queue_limited_records{job="thalweg",instance="one",group="mail",limit="entries"}'
        values: '500x250'
    alert_rule_test:
      - eval_time: 180m
        alertname: ThalwegQueuePaused
        exp_alerts: []
      - eval_time: 250m
        alertname: ThalwegQueuePaused
        exp_alerts: []

  - name: ThalwegQueuePaused rings
    interval: 1m
    input_series:
      - series: 'thalweg_queue_limited_records{job="thalweg",instance="one",group="mail",limit="paused"}'
        values: '500x100 stale'
      - series: 'thalweg_queue_limited_records{job="thalweg",instance="two",group="mail",limit="paused"}'
        values: '_x102 500x150'
    alert_rule_test:
      - eval_time: 250m
        alertname: ThalwegQueuePaused
        exp_alerts:
          - exp_labels:
              severity: ticket
              group: mail
              job: thalweg
            exp_annotations:
              summary: 'Queue mail has been paused for four hours.'
              description: '500 records wait for `thalweg queue resume mail`. Only the default retention waits for them.'

  - name: ThalwegQueueKeepsRecords is silent
    interval: 1m
    input_series:
      - series: 'thalweg_queue_held_bytes{job="thalweg",instance="one",group="mail"}'
        values: '1000000x30'
    alert_rule_test:
      - eval_time: 20m
        alertname: ThalwegQueueKeepsRecords
        exp_alerts: []

  - name: ThalwegQueueKeepsRecords rings
    interval: 1m
    input_series:
      - series: 'thalweg_queue_held_bytes{job="thalweg",instance="one",group="mail"}'
        values: '2147483648x30'
    alert_rule_test:
      - eval_time: 20m
        alertname: ThalwegQueueKeepsRecords
        exp_alerts:
          - exp_labels:
              severity: ticket
              group: mail
              job: thalweg
            exp_annotations:
              summary: 'Queue mail keeps many records from being removed.'
              description: 'On one broker, retention or compaction waits with 2GiB for its unfinished jobs or dead letters.'

  - name: ThalwegQueueHoldEnds is silent
    interval: 1m
    input_series:
      - series: 'thalweg_queue_hold_ends_seconds{job="thalweg",instance="one",group="mail"}'
        values: '172800x5 stale'
    alert_rule_test:
      - eval_time: 20m
        alertname: ThalwegQueueHoldEnds
        exp_alerts: []

  - name: ThalwegQueueHoldEnds rings
    interval: 1m
    input_series:
      - series: 'thalweg_queue_hold_ends_seconds{job="thalweg",instance="one",group="mail"}'
        values: '172800x30'
    alert_rule_test:
      - eval_time: 20m
        alertname: ThalwegQueueHoldEnds
        exp_alerts:
          - exp_labels:
              severity: ticket
              group: mail
              job: thalweg
            exp_annotations:
              summary: 'Queue mail has no workers, and will lose its jobs.'
              description: 'A share consumer has created it, so retention waits for its jobs and dead letters only for another 2d 0h 0m 0s.'

  - name: ThalwegQueueLocksExpire is silent
    interval: 1m
    input_series:
      - series: 'thalweg_queue_expired_locks_total{job="thalweg",instance="one",group="mail"}'
        values: '1x5 500x40'
    alert_rule_test:
      - eval_time: 27m
        alertname: ThalwegQueueLocksExpire
        exp_alerts: []

  - name: ThalwegQueueLocksExpire rings
    interval: 1m
    input_series:
      - series: 'thalweg_queue_expired_locks_total{job="thalweg",instance="one",group="mail"}'
        values: '1+2x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: ThalwegQueueLocksExpire
        exp_alerts:
          - exp_labels:
              severity: ticket
              group: mail
              job: thalweg
            exp_annotations:
              summary: 'The locks of queue mail keep expiring, so its jobs run again or die.'
              description: 'Unless its workers crash, lengthen the lock with `thalweg queue alter mail --lock TIME`, or let them renew their locks.'

  - name: ThalwegDeadLettersFail is silent
    interval: 1m
    input_series:
      - series: 'thalweg_queue_dead_letter_failures_total{job="thalweg",instance="one"}'
        values: '0x20 3x10'
    alert_rule_test:
      - eval_time: 24m
        alertname: ThalwegDeadLettersFail
        exp_alerts: []

  - name: ThalwegDeadLettersFail rings
    interval: 1m
    input_series:
      - series: 'thalweg_queue_dead_letter_failures_total{job="thalweg",instance="one"}'
        values: '0+30x20'
    alert_rule_test:
      - eval_time: 20m
        alertname: ThalwegDeadLettersFail
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one cannot write dead letters.'
              description: 'Their records hold up their keys. The log of the broker names the queue and the reason.'

  - name: ThalwegGroupShardNotLoaded is silent
    interval: 1m
    input_series:
      - series: 'thalweg_group_shard_load_failures_total{job="thalweg",instance="one"}'
        values: '0x87 1x30'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegGroupShardNotLoaded
        exp_alerts: []

  - name: ThalwegGroupShardNotLoaded rings
    interval: 1m
    input_series:
      - series: 'thalweg_group_shard_load_failures_total{job="thalweg",instance="one"}'
        values: '0x60 0+2x60'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegGroupShardNotLoaded
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one cannot read what groups have committed.'
              description: 'Groups of a partition of __consumer_offsets wait until it can.'

  - name: ThalwegRegistryNotLoaded is silent
    interval: 1m
    input_series:
      - series: 'thalweg_registry_load_failed{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegRegistryNotLoaded
        exp_alerts: []

  - name: ThalwegRegistryNotLoaded rings
    interval: 1m
    input_series:
      - series: 'thalweg_registry_load_failed{job="thalweg",instance="one"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegRegistryNotLoaded
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one cannot load the schema registry.'
              description: 'Calls of the registry fail. `thalweg cluster check` says why.'

  - name: ThalwegRegistryFaults is silent
    interval: 1m
    input_series:
      - series: 'thalweg_registry_faults{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegRegistryFaults
        exp_alerts: []

  - name: ThalwegRegistryFaults rings
    interval: 1m
    input_series:
      - series: 'thalweg_registry_faults{job="thalweg",instance="one"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegRegistryFaults
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one has found faults in the schema registry.'
              description: 'Some records may not be decoded. `thalweg schema list` names the faults.'

  - name: ThalwegGroupSeriesLeftOut is silent
    interval: 1m
    input_series:
      - series: 'thalweg_group_series_left_out{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegGroupSeriesLeftOut
        exp_alerts: []

  - name: ThalwegGroupSeriesLeftOut rings
    interval: 1m
    input_series:
      - series: 'thalweg_group_series_left_out{job="thalweg",instance="one"}'
        values: '12x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegGroupSeriesLeftOut
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one does not show the lag of all groups.'
              description: '12 groups and partitions of groups have no series. Only a group without any series has no alerts.'

  - name: ThalwegNoController is silent
    interval: 1m
    input_series:
      - series: 'thalweg_controller_answers{job="thalweg",instance="one"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegNoController
        exp_alerts: []

  - name: ThalwegNoController rings
    interval: 1m
    input_series:
      - series: 'thalweg_controller_answers{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegNoController
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one has had no controller for a minute.'
              description: 'Elections, groups and changes of topics wait, and so do writes with acks=all where an in-sync replica is down. Start the voters that are down, or mend the network between them.'

  - name: ThalwegBrokerSick is silent
    interval: 1m
    input_series:
      - series: 'thalweg_sick{job="thalweg",instance="one",cause="slow_disk"}'
        values: '0x89 1 0x29'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegBrokerSick
        exp_alerts: []

  - name: ThalwegBrokerSick rings
    interval: 1m
    input_series:
      - series: 'thalweg_sick{job="thalweg",instance="one",cause="slow_disk"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegBrokerSick
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
              cause: slow_disk
            exp_annotations:
              summary: 'Broker one is sick: slow_disk.'
              description: 'Other brokers take over its partitions as far as they can. /readyz and `thalweg cluster status` give the details.'

  - name: ThalwegClocksDiffer is silent
    interval: 1m
    input_series:
      - series: 'thalweg_clock_difference_seconds{job="thalweg",instance="one"}'
        values: '4x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegClocksDiffer
        exp_alerts: []

  - name: ThalwegClocksDiffer rings
    interval: 1m
    input_series:
      - series: 'thalweg_clock_difference_seconds{job="thalweg",instance="one"}'
        values: '60x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegClocksDiffer
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'The clock of broker one differs from that of the controller.'
              description: 'Timestamps and retention depend on the clocks. Synchronise them with NTP.'

  - name: ThalwegExpiryPaused is silent
    interval: 1m
    input_series:
      - series: 'thalweg_expiry_paused{job="thalweg",instance="one"}'
        values: '0x87 1x3 0x30'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegExpiryPaused
        exp_alerts: []

  - name: ThalwegExpiryPaused rings
    interval: 1m
    input_series:
      - series: 'thalweg_expiry_paused{job="thalweg",instance="one"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegExpiryPaused
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Expiry by age is held back on broker one, because its clock may be wrong.'
              description: 'Its disks may fill. Correct the clock; if it is right, run `thalweg cluster resume-expiry BROKER`.'

  - name: ThalwegDefaultsDiffer is silent
    interval: 1m
    input_series:
      - series: 'thalweg_differing_defaults{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegDefaultsDiffer
        exp_alerts: []

  - name: ThalwegDefaultsDiffer rings
    interval: 1m
    input_series:
      - series: 'thalweg_differing_defaults{job="thalweg",instance="one"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegDefaultsDiffer
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one sees different defaults for topics.'
              description: '`thalweg cluster check` names the settings and the brokers.'

  - name: ThalwegBalancerBlocked is silent
    interval: 1m
    input_series:
      - series: 'thalweg_balancer_blocked_moves{job="thalweg",instance="one"}'
        values: '0x80 1x10 0x30'
      - series: 'thalweg_balancer_blocked_moves{job="thalweg",instance="two"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegBalancerBlocked
        exp_alerts: []

  - name: ThalwegBalancerBlocked rings
    interval: 1m
    input_series:
      - series: 'thalweg_balancer_blocked_moves{job="thalweg",instance="one"}'
        values: '1x120'
      - series: 'thalweg_balancer_blocked_moves{job="thalweg",instance="two"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegBalancerBlocked
        exp_alerts:
          - exp_labels:
              severity: ticket
              job: thalweg
            exp_annotations:
              summary: 'The balancer cannot repair the cluster.'
              description: 'Replicas are missing, a drain is stuck or a disk is filling up. `thalweg cluster status` says why.'

  - name: ThalwegRackNotSpared is silent
    interval: 1m
    input_series:
      - series: 'thalweg_vital_racks{job="thalweg",instance="one"}'
        values: '0x70 1x20 0x30'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegRackNotSpared
        exp_alerts: []

  - name: ThalwegRackNotSpared rings
    interval: 1m
    input_series:
      - series: 'thalweg_vital_racks{job="thalweg",instance="one"}'
        values: '1x120'
      - series: 'thalweg_vital_racks{job="thalweg",instance="two"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegRackNotSpared
        exp_alerts:
          - exp_labels:
              severity: ticket
              job: thalweg
            exp_annotations:
              summary: 'The cluster would not survive the loss of a rack.'
              description: '`thalweg cluster check` names the rack, the partitions and the remedy.'

  - name: ThalwegRackMissing is silent
    interval: 1m
    input_series:
      - series: 'thalweg_brokers_without_rack{job="thalweg",instance="one"}'
        values: '0x70 1x20 0x30'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegRackMissing
        exp_alerts: []

  - name: ThalwegRackMissing rings
    interval: 1m
    input_series:
      - series: 'thalweg_brokers_without_rack{job="thalweg",instance="one"}'
        values: '1x120'
      - series: 'thalweg_brokers_without_rack{job="thalweg",instance="two"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegRackMissing
        exp_alerts:
          - exp_labels:
              severity: ticket
              job: thalweg
            exp_annotations:
              summary: 'A broker has no rack, although others have one.'
              description: '`thalweg cluster check` names the broker. Restart it with `--rack`.'

  - name: ThalwegMovesStuck is silent
    interval: 1m
    input_series:
      - series: 'thalweg_moves_waiting{job="thalweg",instance="one"}'
        values: '0x70 2x20 0x30'
      - series: 'thalweg_moves_waiting{job="thalweg",instance="two"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegMovesStuck
        exp_alerts: []

  - name: ThalwegMovesStuck rings
    interval: 1m
    input_series:
      - series: 'thalweg_moves_waiting{job="thalweg",instance="one"}'
        values: '2x120'
      - series: 'thalweg_moves_waiting{job="thalweg",instance="two"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegMovesStuck
        exp_alerts:
          - exp_labels:
              severity: ticket
              job: thalweg
            exp_annotations:
              summary: 'Moves of replicas have been waiting for half an hour.'
              description: '`thalweg cluster moves` says for what each one waits.'

  - name: ThalwegVoterDown is silent
    interval: 1m
    input_series:
      - series: 'thalweg_voters{job="thalweg",instance="one"}'
        values: '3x120'
      - series: 'thalweg_live_voters{job="thalweg",instance="one"}'
        values: '3x83 2x6 3x29'
      - series: 'thalweg_voters{job="thalweg",instance="two"}'
        values: '3x120'
      - series: 'thalweg_live_voters{job="thalweg",instance="two"}'
        values: '3x83 2x6 3x29'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegVoterDown
        exp_alerts: []

  - name: ThalwegVoterDown rings
    interval: 1m
    input_series:
      - series: 'thalweg_voters{job="thalweg",instance="one"}'
        values: '3x120'
      - series: 'thalweg_live_voters{job="thalweg",instance="one"}'
        values: '3x74 2x45'
      - series: 'thalweg_voters{job="thalweg",instance="two"}'
        values: '3x120'
      - series: 'thalweg_live_voters{job="thalweg",instance="two"}'
        values: '3x74 2x45'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegVoterDown
        exp_alerts:
          - exp_labels:
              severity: ticket
              job: thalweg
            exp_annotations:
              summary: '1 of the voters down for ten minutes, and not replaced.'
              description: 'With a majority of the voters down, elections and changes of topics stop.'

  - name: ThalwegPartitionsLeaderless is silent
    interval: 1m
    input_series:
      - series: 'thalweg_leaderless_partitions{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegPartitionsLeaderless
        exp_alerts: []

  - name: ThalwegPartitionsLeaderless rings
    interval: 1m
    input_series:
      - series: 'thalweg_leaderless_partitions{job="thalweg",instance="one"}'
        values: '3x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegPartitionsLeaderless
        exp_alerts:
          - exp_labels:
              severity: page
              job: thalweg
            exp_annotations:
              summary: '3 partitions have no leader.'
              description: 'Nobody can write to them or read them until a broker with all their records is back.'

  - name: ThalwegBelowMinIsr is silent
    interval: 1m
    input_series:
      - series: 'thalweg_below_min_isr_partitions{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegBelowMinIsr
        exp_alerts: []

  - name: ThalwegBelowMinIsr rings
    interval: 1m
    input_series:
      - series: 'thalweg_below_min_isr_partitions{job="thalweg",instance="one"}'
        values: '2x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegBelowMinIsr
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: '2 partitions led by one take no writes with acks=all.'
              description: 'Fewer replicas are in sync than min.insync.replicas asks for.'

  - name: ThalwegUnderReplicated is silent
    interval: 1m
    input_series:
      - series: 'thalweg_under_replicated_partitions{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegUnderReplicated
        exp_alerts: []

  - name: ThalwegUnderReplicated rings
    interval: 1m
    input_series:
      - series: 'thalweg_under_replicated_partitions{job="thalweg",instance="one"}'
        values: '4x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegUnderReplicated
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: '4 partitions led by one lack replicas.'
              description: 'Another failure may stop them.'

  - name: ThalwegReplicasFallBehind is silent
    interval: 1m
    input_series:
      - series: 'thalweg_replication_lag_seconds{job="thalweg",instance="one",leader="2"}'
        values: '0+60x30 0x90'
      - series: 'thalweg_replication_lag_records{job="thalweg",instance="one",leader="2"}'
        values: '9000-300x30 0x90'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegReplicasFallBehind
        exp_alerts: []

  - name: ThalwegReplicasFallBehind rings
    interval: 1m
    input_series:
      - series: 'thalweg_replication_lag_seconds{job="thalweg",instance="one",leader="2"}'
        values: '0+60x120'
      - series: 'thalweg_replication_lag_records{job="thalweg",instance="one",leader="2"}'
        values: '1000+50x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegReplicasFallBehind
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
              leader: '2'
            exp_annotations:
              summary: 'Replicas on one do not catch up with broker 2.'
              description: 'One has lacked committed records for 1h 30m 0s, and no fewer than ten minutes ago.'

  - name: ThalwegIsrUnstable is silent
    interval: 1m
    input_series:
      - series: 'thalweg_isr_changes_total{job="thalweg",instance="one",change="left"}'
        values: '0x30 4x90'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegIsrUnstable
        exp_alerts: []

  - name: ThalwegIsrUnstable rings
    interval: 1m
    input_series:
      - series: 'thalweg_isr_changes_total{job="thalweg",instance="one",change="left"}'
        values: '0+1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegIsrUnstable
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Replicas keep leaving the in-sync replicas of one.'
              description: 'For 30 minutes some have left in every five.'

  - name: ThalwegUncleanElection is silent
    interval: 1m
    input_series:
      - series: 'thalweg_leader_elections_total{job="thalweg",instance="one",kind="unclean"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegUncleanElection
        exp_alerts: []

  - name: ThalwegUncleanElection rings
    interval: 1m
    input_series:
      - series: 'thalweg_leader_elections_total{job="thalweg",instance="one",kind="unclean"}'
        values: '0x60 2x60'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegUncleanElection
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
              kind: unclean
            exp_annotations:
              summary: 'Broker one leads partitions although it may lack committed records.'
              description: 'It was elected because no replica with all of them was left.'

  - name: ThalwegReplicaContradicts is silent
    interval: 1m
    input_series:
      - series: 'thalweg_contradicting_replicas_total{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegReplicaContradicts
        exp_alerts: []

  - name: ThalwegReplicaContradicts rings
    interval: 1m
    input_series:
      - series: 'thalweg_contradicting_replicas_total{job="thalweg",instance="one"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegReplicaContradicts
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Replicas on one hold other bytes than their leaders.'
              description: '1 have stopped, so that both sides can be compared.'

  - name: ThalwegReplicasDamaged is silent
    interval: 1m
    input_series:
      - series: 'thalweg_damaged_replicas{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegReplicasDamaged
        exp_alerts: []

  - name: ThalwegReplicasDamaged rings
    interval: 1m
    input_series:
      - series: 'thalweg_damaged_replicas{job="thalweg",instance="one"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegReplicasDamaged
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Replicas on one stay damaged.'
              description: 'Their records are not repaired. `thalweg cluster check` names them.'

  - name: ThalwegRecordsLost is silent
    interval: 1m
    input_series:
      - series: 'thalweg_lost_ranges_total{job="thalweg",instance="one"}'
        values: '3x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegRecordsLost
        exp_alerts: []

  - name: ThalwegRecordsLost rings
    interval: 1m
    input_series:
      - series: 'thalweg_lost_ranges_total{job="thalweg",instance="one"}'
        values: '0x60 1x60'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegRecordsLost
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Records are damaged on every replica.'
              description: 'Replicas on one have marked the ranges as lost.'

  - name: ThalwegUploadsBehind is silent
    interval: 1m
    input_series:
      - series: 'thalweg_tiering_backlog_seconds{job="thalweg",instance="one"}'
        values: '0+60x40'
      - series: 'thalweg_tiering_upload_delay_seconds{job="thalweg",instance="one"}'
        values: '1800x40'
    alert_rule_test:
      - eval_time: 24m
        alertname: ThalwegUploadsBehind
        exp_alerts: []

  - name: ThalwegUploadsBehind rings
    interval: 1m
    input_series:
      - series: 'thalweg_tiering_backlog_seconds{job="thalweg",instance="one"}'
        values: '0+60x40'
      - series: 'thalweg_tiering_upload_delay_seconds{job="thalweg",instance="one"}'
        values: '300x40'
    alert_rule_test:
      - eval_time: 24m
        alertname: ThalwegUploadsBehind
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Records wait too long for their upload at one.'
              description: 'The disks keep them, and fill. `thalweg remote status` says why.'

  - name: ThalwegStoreUnusable is silent
    interval: 1m
    input_series:
      - series: 'thalweg_tiering_store_unusable{job="thalweg",instance="one"}'
        values: '1x40'
      - series: 'thalweg_tiering_unknown_catalog{job="thalweg",instance="one"}'
        values: '1x40'
    alert_rule_test:
      - eval_time: 24m
        alertname: ThalwegStoreUnusable
        exp_alerts: []

  - name: ThalwegStoreUnusable rings
    interval: 1m
    input_series:
      - series: 'thalweg_tiering_store_unusable{job="thalweg",instance="one"}'
        values: '1x40'
      - series: 'thalweg_tiering_unknown_catalog{job="thalweg",instance="one"}'
        values: '0x40'
    alert_rule_test:
      - eval_time: 24m
        alertname: ThalwegStoreUnusable
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one cannot use the store of tiered topics.'
              description: 'Older records may be unreadable, and the disks fill. `thalweg remote status` says why.'

  - name: ThalwegUnknownCatalog is silent
    interval: 1m
    input_series:
      - series: 'thalweg_tiering_unknown_catalog{job="thalweg",instance="one"}'
        values: '0x21 1x2 0x20'
    alert_rule_test:
      - eval_time: 24m
        alertname: ThalwegUnknownCatalog
        exp_alerts: []

  - name: ThalwegUnknownCatalog rings
    interval: 1m
    input_series:
      - series: 'thalweg_tiering_unknown_catalog{job="thalweg",instance="one"}'
        values: '0x10 1x30'
    alert_rule_test:
      - eval_time: 24m
        alertname: ThalwegUnknownCatalog
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one finds an unknown catalog in the store.'
              description: 'Another cluster uses the prefix, or metadata was lost. Nothing is uploaded.'

  - name: ThalwegCatalogsFail is silent
    interval: 1m
    input_series:
      - series: 'thalweg_tiering_catalog_failures_total{job="thalweg",instance="one"}'
        values: '0x20 3x20'
    alert_rule_test:
      - eval_time: 24m
        alertname: ThalwegCatalogsFail
        exp_alerts: []

  - name: ThalwegCatalogsFail rings
    interval: 1m
    input_series:
      - series: 'thalweg_tiering_catalog_failures_total{job="thalweg",instance="one"}'
        values: '0+2x40'
    alert_rule_test:
      - eval_time: 24m
        alertname: ThalwegCatalogsFail
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one cannot write catalogs to the store.'
              description: 'The disks keep all records that the last catalog lacks. `thalweg remote status` says why.'

  - name: ThalwegSweepsFail is silent
    interval: 1m
    input_series:
      - series: 'thalweg_tiering_sweep_failures_total{job="thalweg",instance="one"}'
        values: '0x100 1x100'
    alert_rule_test:
      - eval_time: 190m
        alertname: ThalwegSweepsFail
        exp_alerts: []

  - name: ThalwegSweepsFail rings
    interval: 1m
    input_series:
      - series: 'thalweg_tiering_sweep_failures_total{job="thalweg",instance="one"}'
        values: '0x80 1x60 2x60'
    alert_rule_test:
      - eval_time: 190m
        alertname: ThalwegSweepsFail
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one cannot delete all needless objects in the store.'
              description: 'Deleted records stay in the store. `thalweg remote status` says why.'

  - name: ThalwegObjectsDamaged is silent
    interval: 1m
    input_series:
      - series: 'thalweg_tiering_missing_objects{job="thalweg",instance="one"}'
        values: '0x40'
      - series: 'thalweg_store_damaged_reads_total{job="thalweg",instance="one"}'
        values: '2x40'
    alert_rule_test:
      - eval_time: 24m
        alertname: ThalwegObjectsDamaged
        exp_alerts: []

  - name: ThalwegObjectsDamaged rings
    interval: 1m
    input_series:
      - series: 'thalweg_tiering_missing_objects{job="thalweg",instance="one"}'
        values: '0x40'
      - series: 'thalweg_store_damaged_reads_total{job="thalweg",instance="one"}'
        values: '0x20 1x20'
    alert_rule_test:
      - eval_time: 24m
        alertname: ThalwegObjectsDamaged
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one finds damaged or missing objects in the store.'
              description: '`thalweg remote verify --records` names them. Look for an expiry rule of the bucket.'

  - name: ThalwegObjectsDamaged rings after a sweep
    interval: 1m
    input_series:
      - series: 'thalweg_tiering_missing_objects{job="thalweg",instance="one"}'
        values: '0x20 3x20'
      - series: 'thalweg_store_damaged_reads_total{job="thalweg",instance="one"}'
        values: '0x40'
    alert_rule_test:
      - eval_time: 24m
        alertname: ThalwegObjectsDamaged
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one finds damaged or missing objects in the store.'
              description: '`thalweg remote verify --records` names them. Look for an expiry rule of the bucket.'

  - name: ThalwegMirrorBehind is silent
    interval: 1m
    input_series:
      - series: 'thalweg_migrate_lag_seconds{job="thalweg-migrate",instance="one",topic="orders"}'
        values: '2x30'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegMirrorBehind
        exp_alerts: []

  - name: ThalwegMirrorBehind rings
    interval: 1m
    input_series:
      - series: 'thalweg_migrate_lag_seconds{job="thalweg-migrate",instance="one",topic="orders"}'
        values: '0+60x30'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegMirrorBehind
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg-migrate
              topic: orders
            exp_annotations:
              summary: 'The mirror orders is more than a minute behind its source.'
              description: 'A failover would lose the records that are not copied yet.'

  - name: ThalwegMirrorStopped is silent
    interval: 1m
    input_series:
      - series: 'thalweg_migrate_topic_stopped{job="thalweg-migrate",instance="one",topic="orders",reason="diverged"}'
        values: '1x10'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegMirrorStopped
        exp_alerts: []

  - name: ThalwegMirrorStopped rings
    interval: 1m
    input_series:
      - series: 'thalweg_migrate_topic_stopped{job="thalweg-migrate",instance="one",topic="orders",reason="diverged"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegMirrorStopped
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg-migrate
              topic: orders
              reason: diverged
            exp_annotations:
              summary: 'The mirror orders has stopped: diverged.'
              description: 'It gets no more records. Other topics go on.'

  - name: ThalwegMirrorGroupsBehind is silent
    interval: 1m
    input_series:
      - series: 'thalweg_migrate_round_age_seconds{job="thalweg-migrate",instance="one",round="groups"}'
        values: '5x30'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegMirrorGroupsBehind
        exp_alerts: []

  - name: ThalwegMirrorGroupsBehind rings
    interval: 1m
    input_series:
      - series: 'thalweg_migrate_round_age_seconds{job="thalweg-migrate",instance="one",round="groups"}'
        values: '0+60x30'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegMirrorGroupsBehind
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg-migrate
              round: groups
            exp_annotations:
              summary: 'The copier one has not copied the offsets of groups for 10 minutes.'
              description: 'After a failover, groups would read more records again.'

  - name: ThalwegMigrationIncomplete is silent
    interval: 1m
    input_series:
      - series: 'thalweg_migrate_differences{job="thalweg-migrate",instance="one"}'
        values: '0x27 1x2'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegMigrationIncomplete
        exp_alerts: []

  - name: ThalwegMigrationIncomplete rings
    interval: 1m
    input_series:
      - series: 'thalweg_migrate_differences{job="thalweg-migrate",instance="one"}'
        values: '2x30'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegMigrationIncomplete
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg-migrate
            exp_annotations:
              summary: 'The copier one finds things in the source that are not copied.'
              description: '`thalweg migrate status` names the topics, groups and ACLs.'

  - name: ThalwegWritesAtOldSource is silent
    interval: 1m
    input_series:
      - series: 'thalweg_migrate_records_after_promotion{job="thalweg-migrate",instance="one",topic="orders"}'
        values: '0x30'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegWritesAtOldSource
        exp_alerts: []

  - name: ThalwegWritesAtOldSource rings
    interval: 1m
    input_series:
      - series: 'thalweg_migrate_records_after_promotion{job="thalweg-migrate",instance="one",topic="orders"}'
        values: '7x30'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegWritesAtOldSource
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg-migrate
              topic: orders
            exp_annotations:
              summary: 'The source of orders has grown after its promotion.'
              description: 'These records are only at the source, and are not copied.'

  - name: ThalwegCopierMissing is silent
    interval: 1m
    input_series:
      - series: 'up{job="thalweg-migrate",instance="one"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegCopierMissing
        exp_alerts: []

  - name: ThalwegCopierMissing rings
    interval: 1m
    input_series:
      - series: 'up{job="thalweg-migrate",instance="one"}'
        values: '0x30'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegCopierMissing
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg-migrate
            exp_annotations:
              summary: 'The copier one does not answer.'
              description: 'Without a copier, mirrors fall behind and no other alert shows it.'

  - name: ThalwegCopierMissing rings for a loop of restarts
    interval: 1m
    input_series:
      - series: 'up{job="thalweg-migrate",instance="one"}'
        values: '1 0 1 0 1 0 1 0 1 0 1 0 1 0 1'
    alert_rule_test:
      - eval_time: 14m
        alertname: ThalwegCopierMissing
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg-migrate
            exp_annotations:
              summary: 'The copier one does not answer.'
              description: 'Without a copier, mirrors fall behind and no other alert shows it.'

  - name: ThalwegCopierMissing rings without a target
    interval: 1m
    input_series:
      - series: 'up{job="thalweg-migrate",instance="one"}'
        values: '1x10'
    alert_rule_test:
      - eval_time: 30m
        alertname: ThalwegCopierMissing
        exp_alerts:
          - exp_labels:
              severity: page
              instance: one
              job: thalweg-migrate
            exp_annotations:
              summary: 'The copier one does not answer.'
              description: 'Without a copier, mirrors fall behind and no other alert shows it.'

  - name: ThalwegCertificateExpires is silent
    interval: 1m
    input_series:
      - series: 'thalweg_certificate_expiry_timestamp_seconds{job="thalweg",instance="one",file="a.pem"}'
        values: '9000000x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegCertificateExpires
        exp_alerts: []

  - name: ThalwegCertificateExpires rings
    interval: 1m
    input_series:
      - series: 'thalweg_certificate_expiry_timestamp_seconds{job="thalweg",instance="one",file="a.pem"}'
        values: '2000000x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegCertificateExpires
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
              file: a.pem
            exp_annotations:
              summary: 'The certificate a.pem of one expires within 30 days.'
              description: 'Clients and brokers cannot connect afterwards.'

  - name: ThalwegReloadFailing is silent
    interval: 1m
    input_series:
      - series: 'thalweg_reloads_failing{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegReloadFailing
        exp_alerts: []

  - name: ThalwegReloadFailing rings
    interval: 1m
    input_series:
      - series: 'thalweg_reloads_failing{job="thalweg",instance="one"}'
        values: '1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegReloadFailing
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Broker one cannot use a changed certificate, secret or password.'
              description: 'It keeps the earlier content. After a restart it would fail, or lock clients out.'

  - name: ThalwegLoginsFailing is silent
    interval: 1m
    input_series:
      - series: 'thalweg_logins_total{job="thalweg",instance="one",outcome="failed"}'
        values: '0+6x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegLoginsFailing
        exp_alerts: []

  - name: ThalwegLoginsFailing rings
    interval: 1m
    input_series:
      - series: 'thalweg_logins_total{job="thalweg",instance="one",outcome="failed"}'
        values: '0+600x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegLoginsFailing
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Logins at one fail more than once a second.'
              description: 'A client has an old password, or somebody is guessing.'

  - name: ThalwegTokenKeysStale is silent
    interval: 1m
    input_series:
      - series: 'thalweg_oidc_key_refreshes_total{job="thalweg",instance="one",outcome="failed"}'
        values: '3x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegTokenKeysStale
        exp_alerts: []

  - name: ThalwegTokenKeysStale rings
    interval: 1m
    input_series:
      - series: 'thalweg_oidc_key_refreshes_total{job="thalweg",instance="one",outcome="failed"}'
        values: '0+1x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegTokenKeysStale
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
              outcome: failed
            exp_annotations:
              summary: 'Broker one cannot fetch the keys of the OIDC provider.'
              description: 'Tokens with new keys are refused.'

  - name: ThalwegAuditIncomplete is silent
    interval: 1m
    input_series:
      - series: 'thalweg_audit_dropped_total{job="thalweg",instance="one"}'
        values: '3x120'
      - series: 'thalweg_audit_write_failures_total{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegAuditIncomplete
        exp_alerts: []

  - name: ThalwegAuditIncomplete rings
    interval: 1m
    input_series:
      - series: 'thalweg_audit_dropped_total{job="thalweg",instance="one"}'
        values: '0+1x120'
      - series: 'thalweg_audit_write_failures_total{job="thalweg",instance="one"}'
        values: '0x120'
    alert_rule_test:
      - eval_time: 90m
        alertname: ThalwegAuditIncomplete
        exp_alerts:
          - exp_labels:
              severity: ticket
              instance: one
              job: thalweg
            exp_annotations:
              summary: 'Lines are missing in the audit log of one.'
              description: 'There are too many logins and denials, or the file cannot be written.'
