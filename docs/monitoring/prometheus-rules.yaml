# Alert rules for Prometheus. They expect the job name metaq; adjust the thresholds to your workload.
groups:
  - name: metaq
    rules:
      - alert: MetaQDown
        expr: up{job="metaq"} == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} does not answer."}
      - alert: MetaQNoLeader
        expr: max by (job, shard) (metaq_shard_leads) == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Shard {{ $labels.shard }} has no leader; run metaq cluster status."}
      - alert: MetaQRejectsSends
        expr: metaq_sends_accepted == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} accepts no sends; its /readyz says why."}
      - alert: MetaQDiskFilling
        expr: max by (instance) (metaq_disk_use_ratio > 0.8 or predict_linear(metaq_disk_free_bytes[1h], 4 * 3600) < 0)
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "The disk of {{ $labels.instance }} fills up; enlarge it or lower the retention."}
      - alert: MetaQDiskSlow
        expr: histogram_quantile(0.99, rate(metaq_sync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Syncs on {{ $labels.instance }} are slow; look at iostat and dmesg."}
      - alert: MetaQLogDamaged
        expr: metaq_log_damaged_bytes > 0 or metaq_log_unreadable_total > 0
        labels: {severity: critical}
        annotations: {summary: "Data on {{ $labels.instance }} is corrupt; run metaq doctor."}
      - alert: MetaQRepairWaiting
        expr: metaq_log_repairing_bytes > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "A damaged log on {{ $labels.instance }} waits for an intact replica; run metaq cluster status."}
      - alert: MetaQDamageRepaired
        expr: increase(metaq_repairs_total[1h]) > 0
        labels: {severity: warning}
        annotations: {summary: "Damage on {{ $labels.instance }} was repaired; check its disk."}
      - alert: MetaQUnconsumedMessagesDeleted
        expr: increase(metaq_overtaken_messages_total[10m]) > 0
        labels: {severity: warning}
        annotations: {summary: "Retention deleted unconsumed messages of shard {{ $labels.shard }}."}
      - alert: MetaQBacklog
        expr: sum by (cluster, consumer_group) (rocketmq_consumer_lag_messages{consumer_group!="(other)"}) > 100000
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Group {{ $labels.consumer_group }} is far behind; run metaq group progress."}
      - alert: MetaQBacklogOld
        expr: max by (cluster, consumer_group) (rocketmq_consumer_lag_latency_milliseconds) > 600000
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "A message has waited ten minutes for group {{ $labels.consumer_group }}."}
      - alert: MetaQBacklogWithoutConsumers
        # A consumer that pops over HTTP is no member, so deliveries count too. They are seen for the metrics-top busiest subscriptions of a shard.
        expr: >-
          (metaq_group_lag_messages > 0 and on (instance, shard, group) metaq_group_members == 0)
          unless on (job, group)
          label_replace(increase(rocketmq_messages_out_total[5m]) > 0, "group", "$1", "consumer_group", "(.*)")
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Messages wait for group {{ $labels.group }}, which has no consumer."}
      - alert: MetaQGroupMembersDiffer
        expr: metaq_group_conflicts > 0
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "The members of group {{ $labels.group }} differ; run metaq group members."}
      - alert: MetaQRetries
        expr: rate(metaq_sent_back_messages_total[5m]) + rate(metaq_pop_retries_total[5m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Many messages of shard {{ $labels.shard }} fail and come again."}
      - alert: MetaQDeadLetters
        expr: increase(metaq_dead_letters_total[10m]) > 0
        labels: {severity: warning}
        annotations: {summary: "Shard {{ $labels.shard }} has new dead letters; metaq alarm list names the group."}
      - alert: MetaQTransactionStuck
        expr: max by (job, shard) (metaq_transaction_oldest_age_seconds) > 300
        labels: {severity: warning}
        annotations: {summary: "A transaction on shard {{ $labels.shard }} is undecided; run metaq txn list."}
      - alert: MetaQKafkaTransactionStuck
        expr: max by (job, shard) (metaq_kafka_transaction_oldest_age_seconds) > 300
        labels: {severity: warning}
        annotations: {summary: "A Kafka transaction holds up consumers on shard {{ $labels.shard }}; run metaq txn kafka list."}
      - alert: MetaQBindingStopped
        expr: max by (job, binding) (metaq_binding_stopped) > 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "Binding {{ $labels.binding }} does not deliver; run metaq route list."}
      - alert: MetaQBindingNearRetention
        expr: max by (job, binding) (metaq_binding_retention_use_ratio) > 0.5
        labels: {severity: critical}
        annotations: {summary: "Retention may soon delete messages that binding {{ $labels.binding }} has not forwarded; run metaq route list."}
      - alert: MetaQLimitNear
        expr: max by (job, limit) (metaq_capacity_used / (metaq_capacity_limit > 0)) > 0.8
        labels: {severity: warning}
        annotations: {summary: "The limit {{ $labels.limit }} is nearly reached; run metaq alarm list."}
      - alert: MetaQDelayedMessagesLate
        expr: metaq_timer_overdue_seconds > 10
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Shard {{ $labels.shard }} delivers delayed messages late."}
