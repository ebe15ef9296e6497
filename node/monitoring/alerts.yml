# Alerts. "page": confirms have stopped, or will soon. "ticket": can wait for working hours.

groups:
  - name: warren
    rules:
      - alert: WarrenNodeDown
        expr: up{job="warren"} == 0
        for: 30s
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} does not answer. If another node fails, some queues may stop"
      - alert: WarrenNodeNotReady
        expr: warren_ready == 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} serves no clients. GET /health of the node has the reason"
      - alert: WarrenGroupWithoutLeader
        expr: max by (group) (warren_group_leader) == 0
        for: 15s
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.group }} has no leader, so its queues neither accept nor deliver messages"
      - alert: WarrenReplicaHalted
        expr: warren_group_halted == 1
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }}: the replica of {{ $labels.group }} has stopped. GET /health of the node has the reason, and what to do"
      - alert: WarrenReplicaDamaged
        expr: warren_group_damaged == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }}: the replica of {{ $labels.group }} is damaged, and was not rebuilt automatically"
      - alert: WarrenPublishersWait
        expr: warren_unapplied_oldest_seconds > 5
        for: 10s
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }}: a request of a client has been pending for {{ $value | humanizeDuration }}"
      - alert: WarrenConfirmsSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(warren_confirm_seconds_bucket[5m]))) > 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }}: one in a hundred publishes waits {{ $value | humanizeDuration }} for its confirm"
      - alert: WarrenDiskLow
        expr: warren_publishers_alarm == 1
        for: 10s
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has paused its publishers, because a disk in the cluster has little free space"
      - alert: WarrenDiskFillsUp
        expr: warren_disk_free_bytes / warren_disk_total_bytes < 0.15
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanizePercentage }} of the disk is free. Below a tenth, or 2 GiB, publishers are paused"
      - alert: WarrenLogTooLarge
        expr: warren_log_bytes > warren_log_bound_bytes
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }}: compaction does not keep up, the log is {{ $value | humanize1024 }}B"
      - alert: WarrenFilesSetAside
        expr: warren_log_set_aside_files > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} damaged log files were set aside. Check the disk"
      - alert: WarrenReplicaBehind
        expr: max by (group, peer) (warren_group_lag_entries) > 10000
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "the replica of {{ $labels.group }} on node {{ $labels.peer }} lacks {{ $value }} log entries"
      - alert: WarrenElectionsTooOften
        expr: sum(increase(warren_elections_won_total[10m])) > 100
        labels: { severity: ticket }
        annotations:
          summary: "leaders changed {{ $value | humanize }} times in ten minutes: check for an unstable node, link or disk"
      - alert: WarrenEventLoopLate
        expr: warren_event_loop_delay_longest_seconds > 0.5
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} does not respond for up to {{ $value | humanizeDuration }} at a time, because its machine is overloaded"
      - alert: WarrenInternalErrors
        expr: increase(warren_internal_errors_total[15m]) > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has met unexpected errors: search its log for 'internal error'"
      - alert: WarrenPublishesUnroutable
        expr: increase(warren_publishes_unroutable_total[5m]) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }}: published messages are dropped or returned, because no queue is bound for them"
      # Every replica reports the counters of its group. The maximum stays level while a restarted node replays its log.
      - alert: WarrenMessagesDestroyed
        expr: |
          max by (job, group, reason) (warren_messages_removed_total{group!="volatile", reason=~"expired|dropped_at_limit|rejected|deleted_with_queue"})
            - max by (job, group, reason) (warren_messages_removed_total offset 15m) > 0
          or increase(warren_messages_removed_total{group="volatile", reason=~"expired|dropped_at_limit|rejected"}[15m]) > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value | humanize }} unconsumed messages were destroyed in 15 minutes ({{ $labels.reason }}). warren status says where, unless a stream or virtual host was deleted"
      # A cluster that was never backed up has no such series.
      - alert: WarrenBackupOld
        expr: time() - max by (job) (warren_backup_last_timestamp_seconds) > 2 * 86400
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "the last whole backup began {{ $value | humanizeDuration }} ago"
      # One alert for each queue. These use the series of the job warren-queues.
      - alert: WarrenQueueLong
        expr: rabbitmq_detailed_queue_messages_ready > 100000
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} messages wait in queue {{ $labels.queue }} of {{ $labels.vhost }}"
      - alert: WarrenQueueOld
        expr: time() - rabbitmq_detailed_queue_head_message_timestamp > 3600
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "the oldest message of queue {{ $labels.queue }} of {{ $labels.vhost }} has waited for {{ $value | humanizeDuration }}"
      - alert: WarrenQueueWithoutConsumers
        expr: rabbitmq_detailed_queue_consumers == 0 and rabbitmq_detailed_queue_messages_ready > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "messages wait in queue {{ $labels.queue }} of {{ $labels.vhost }}, and the queue has no consumer"
      - alert: WarrenStreamReaderBehind
        expr: rabbitmq_detailed_stream_consumer_max_offset_lag > 100000
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "a reader of stream {{ $labels.queue }} of {{ $labels.vhost }} is {{ $value }} records behind"
