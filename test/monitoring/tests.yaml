# For promtool test rules; see ./run. Series have one sample a minute.
rule_files: [prometheus-rules.yaml, dashboard.yaml]
tests:
  - name: only a group with neither members nor deliveries has no consumer
    interval: 1m
    input_series:
      - {series: 'metaq_group_lag_messages{job="metaq",instance="n1",shard="a",group="abandoned",topic="T"}', values: 7+0x40}
      - {series: 'metaq_group_members{job="metaq",instance="n1",shard="a",group="abandoned"}', values: 0+0x40}
      - {series: 'metaq_group_lag_messages{job="metaq",instance="n1",shard="a",group="connected",topic="T"}', values: 7+0x40}
      - {series: 'metaq_group_members{job="metaq",instance="n1",shard="a",group="connected"}', values: 1+0x40}
      # This group pops over HTTP for 20 minutes, from a shard on another node.
      - {series: 'metaq_group_lag_messages{job="metaq",instance="n1",shard="a",group="popping",topic="T"}', values: 7+0x40}
      - {series: 'metaq_group_members{job="metaq",instance="n1",shard="a",group="popping"}', values: 0+0x40}
      - {series: 'rocketmq_messages_out_total{job="metaq",instance="n2",node_id="b",consumer_group="popping",topic="T"}', values: 0+1x20 20+0x19}
    alert_rule_test:
      - eval_time: 19m
        alertname: MetaQBacklogWithoutConsumers
        exp_alerts:
          - &abandoned
            exp_labels: {severity: warning, job: metaq, instance: n1, shard: a, group: abandoned, topic: T}
            exp_annotations: {summary: "Messages wait for group abandoned, which has no consumer."}
      - eval_time: 36m
        alertname: MetaQBacklogWithoutConsumers
        exp_alerts:
          - *abandoned
          - exp_labels: {severity: warning, job: metaq, instance: n1, shard: a, group: popping, topic: T}
            exp_annotations: {summary: "Messages wait for group popping, which has no consumer."}

  - name: the panel of dead letters shows a first burst
    interval: 1m
    input_series:
      - {series: 'rocketmq_send_to_dlq_messages_total{job="metaq",consumer_group="known"}', values: 0+0x4 3+0x5}
      # This group is created and fails between two scrapes, so only the sum shows its burst.
      - {series: 'rocketmq_send_to_dlq_messages_total{job="metaq",consumer_group="new"}', values: _x15 3+0x5}
      - {series: 'metaq_dead_letters_total{job="metaq",shard="a"}', values: 0+0x4 3+0x9 6+0x5}
    promql_expr_test:
      - {eval_time: 6m, expr: 'panel6:A > bool 0', exp_samples: [{labels: '{consumer_group="known"}', value: 1}]}
      - {eval_time: 13m, expr: 'panel6:B > bool 0', exp_samples: [{labels: '{}', value: 0}]}
      - {eval_time: 16m, expr: 'panel6:B > bool 0', exp_samples: [{labels: '{}', value: 1}]}

  - name: an old backlog fires
    interval: 1m
    input_series:
      - {series: 'rocketmq_consumer_lag_latency_milliseconds{job="metaq",cluster="C",consumer_group="G",topic="T"}', values: 0+60000x15}
    alert_rule_test:
      - {eval_time: 10m, alertname: MetaQBacklogOld, exp_alerts: []}
      - eval_time: 12m
        alertname: MetaQBacklogOld
        exp_alerts:
          - exp_labels: {severity: critical, cluster: C, consumer_group: G}
            exp_annotations: {summary: "A message has waited ten minutes for group G."}

  - name: a binding fires once if any node reports it as stopped for long
    interval: 1m
    input_series:
      - {series: 'metaq_binding_stopped{job="metaq",instance="n1",binding="eu"}', values: 1+0x10}
      - {series: 'metaq_binding_stopped{job="metaq",instance="n2",binding="eu"}', values: 0+0x10}
      - {series: 'metaq_binding_stopped{job="metaq",instance="n3",binding="eu"}', values: 1+0x10}
      # This one waits for an election.
      - {series: 'metaq_binding_stopped{job="metaq",instance="n1",binding="us"}', values: 1 1 0+0x8}
    alert_rule_test:
      - {eval_time: 4m, alertname: MetaQBindingStopped, exp_alerts: []}
      - eval_time: 6m
        alertname: MetaQBindingStopped
        exp_alerts:
          - exp_labels: {severity: critical, job: metaq, binding: eu}
            exp_annotations: {summary: "Binding eu does not deliver; run metaq route list."}

  - name: a count fires at once near its limit, unless that is 0
    interval: 1m
    input_series:
      - {series: 'metaq_capacity_used{job="metaq",instance="n1",limit="max-topics"}', values: 80 81}
      - {series: 'metaq_capacity_limit{job="metaq",instance="n1",limit="max-topics"}', values: 100 100}
      - {series: 'metaq_capacity_used{job="metaq",instance="n1",limit="max-timers"}', values: 1 1}
      - {series: 'metaq_capacity_limit{job="metaq",instance="n1",limit="max-timers"}', values: 0 0}
    alert_rule_test:
      - {eval_time: 0m, alertname: MetaQLimitNear, exp_alerts: []}
      - eval_time: 1m
        alertname: MetaQLimitNear
        exp_alerts:
          - exp_labels: {severity: warning, job: metaq, limit: max-topics}
            exp_annotations: {summary: "The limit max-topics is nearly reached; run metaq alarm list."}

  - name: a binding fires at once when half of the retention is used on any node
    interval: 1m
    input_series:
      - {series: 'metaq_binding_retention_use_ratio{job="metaq",instance="n1",binding="eu"}', values: 0.3 0.5 0.6 0}
      - {series: 'metaq_binding_retention_use_ratio{job="metaq",instance="n2",binding="eu"}', values: 0.3+0x3}
    alert_rule_test:
      - {eval_time: 1m, alertname: MetaQBindingNearRetention, exp_alerts: []}
      - eval_time: 2m
        alertname: MetaQBindingNearRetention
        exp_alerts:
          - exp_labels: {severity: critical, job: metaq, binding: eu}
            exp_annotations: {summary: "Retention may soon delete messages that binding eu has not forwarded; run metaq route list."}
      - {eval_time: 3m, alertname: MetaQBindingNearRetention, exp_alerts: []}
