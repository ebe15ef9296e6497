# Alerts with severity "page" mean that publisher confirms have stopped or will stop soon. Alerts with severity "ticket" can wait until working hours.

groups:
  - name: warren
    rules:
      - alert: WarrenNodeDown
        expr: up{job="warren"} == 0
        for: 30s
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is not responding. If another node fails, some queues may become unavailable"
      - alert: WarrenNodeNotReady
        expr: warren_ready == 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} is not ready to serve clients. GET /health on that node returns the reason"
      - alert: WarrenGroupWithoutLeader
        expr: max by (group) (warren_group_leader) == 0
        for: 15s
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.group }} has no leader, so its queues cannot accept or deliver messages"
      - alert: WarrenReplicaHalted
        expr: warren_group_halted == 1
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }}: the replica of {{ $labels.group }} has stopped. GET /health on that node returns the reason and the steps to take"
      - alert: WarrenReplicaDamaged
        expr: warren_group_damaged == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }}: the replica of {{ $labels.group }} is damaged and was not rebuilt automatically"
      - alert: WarrenPublishersWait
        expr: warren_unapplied_oldest_seconds > 5
        for: 10s
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }}: a client request has been pending for {{ $value | humanizeDuration }}"
      - alert: WarrenConfirmsSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(warren_confirm_seconds_bucket[5m]))) > 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }}: the 99th percentile of publisher confirm latency is {{ $value | humanizeDuration }}"
      - alert: WarrenDiskLow
        expr: warren_publishers_alarm == 1
        for: 10s
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has blocked its publishers because a node in the cluster is low on disk space"
      - alert: WarrenDiskFillsUp
        expr: warren_disk_free_bytes / warren_disk_total_bytes < 0.15
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }}: only {{ $value | humanizePercentage }} of the disk is free. Publishers are blocked when free space falls below 10% or 2 GiB, whichever is smaller"
      - alert: WarrenLogTooLarge
        expr: warren_log_bytes > warren_log_bound_bytes
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }}: log compaction is not keeping up. The log has grown to {{ $value | humanize1024 }}B"
      - alert: WarrenFilesSetAside
        expr: warren_log_set_aside_files > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }}: damaged log files were set aside ({{ $value }} in total). Check the disk"
      - alert: WarrenReplicaBehind
        expr: max by (group, peer) (warren_group_lag_entries) > 10000
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "The replica of {{ $labels.group }} on node {{ $labels.peer }} is {{ $value }} log entries behind the leader"
      - alert: WarrenElectionsTooOften
        expr: sum(increase(warren_elections_won_total[10m])) > 100
        labels: { severity: ticket }
        annotations:
          summary: "Leaders changed {{ $value | humanize }} times in 10 minutes. Check for an unstable node, network connection or disk"
      - alert: WarrenEventLoopLate
        expr: warren_event_loop_delay_longest_seconds > 0.5
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} stalls for up to {{ $value | humanizeDuration }} at a time because its machine is overloaded"
      - alert: WarrenInternalErrors
        expr: increase(warren_internal_errors_total[15m]) > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has had unexpected errors. Search its log for 'internal error'"
      - alert: WarrenPublishesUnroutable
        expr: increase(warren_publishes_unroutable_total[5m]) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }}: published messages are being dropped or returned because they match no binding"
      # Every replica reports the counters of its group. The maximum stays level while a restarted node replays its log.
      - alert: WarrenMessagesDestroyed
        expr: |
          max by (job, group, reason) (warren_messages_removed_total{group!="volatile", reason=~"expired|dropped_at_limit|rejected|deleted_with_queue"})
            - max by (job, group, reason) (warren_messages_removed_total offset 15m) > 0
          or increase(warren_messages_removed_total{group="volatile", reason=~"expired|dropped_at_limit|rejected"}[15m]) > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value | humanize }} unconsumed messages were destroyed in 15 minutes ({{ $labels.reason }}). Run 'warren status' to see the affected queues. Deleted streams and virtual hosts are not listed there"
      # This series does not exist until the first backup, so the alert does not fire for a cluster that was never backed up.
      - alert: WarrenBackupOld
        expr: time() - max by (job) (warren_backup_last_timestamp_seconds) > 2 * 86400
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The last complete backup started {{ $value | humanizeDuration }} ago"
      # The following alerts fire per queue. They use the series from the scrape job warren-queues.
      - alert: WarrenQueueLong
        expr: rabbitmq_detailed_queue_messages_ready > 100000
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} messages are waiting in queue {{ $labels.queue }} in virtual host {{ $labels.vhost }}"
      - alert: WarrenQueueOld
        expr: time() - rabbitmq_detailed_queue_head_message_timestamp > 3600
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "The oldest message in queue {{ $labels.queue }} in virtual host {{ $labels.vhost }} has been waiting for {{ $value | humanizeDuration }}"
      - alert: WarrenQueueWithoutConsumers
        expr: rabbitmq_detailed_queue_consumers == 0 and rabbitmq_detailed_queue_messages_ready > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "Queue {{ $labels.queue }} in virtual host {{ $labels.vhost }} has ready messages but no consumers"
      - alert: WarrenStreamReaderBehind
        expr: rabbitmq_detailed_stream_consumer_max_offset_lag > 100000
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "A reader of stream {{ $labels.queue }} in virtual host {{ $labels.vhost }} is {{ $value }} records behind"
