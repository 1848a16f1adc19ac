topics:
  - name: drained
    read_queues: 4
    write_queues: 0
  - name: orders
    queues: 2
    ordered: true
    attributes:
      message.type: FIFO
      retention.time: 24h
  - name: prices
    shards:
      broker-b:
        queues: 1
        attributes:
          cleanup.policy: COMPACTION
  - name: stock
    queues: 1
    attributes:
      cleanup.policy: COMPACTION
  - name: uneven
    shards:
      broker-a:
        queues: 1
      broker-b:
        read_queues: 2
        write_queues: 0
      broker-c:
        queues: 3
        writable: false
groups:
  - name: billing
    broadcast: false
    orderly: true
    retry_max: -1
    retry_policy: '{"exponentialRetryPolicy":{"initial":5000,"max":60000,"multiplier":2},"type":"EXPONENTIAL"}'
    attributes:
      team: shop
    forbidden: [prices, uneven]
    pop:
      drained: 0
      orders: 2
  - name: caches
exchanges:
  - name: events
    type: topic
    alternate: rest
  - name: rest
    type: fanout
bindings:
  - name: priced
    from: exchange:events
    to: prices
    pattern: price.#
  - name: stocked
    from: uneven
    to: exchange:events
    tags: in || out
    sql: amount > 0
    paused: true
access:
  - person: ada
    rules:
      - resource: '*'
        actions: [Delete]
        decision: Deny
  - service: billing
    owner: ada
    rules:
      - resource: Topic:orders*
        actions: [Pub, Sub]
        sources: [192.0.2.0/24]
      - policy: Default
        resource: Group:*
        actions: [Get]
  - service: idle
applications:
  - kind: group
    name: caches
    owner: ada
    purpose: 刷新缓存
    rate: 10
    members: 1
    broadcast: true
  - kind: producer
    name: shop
    owner: ada
    purpose: 'Checkout: web and app'
    rate: 50
  - kind: subscription
    name: orders@caches
    owner: ada
    purpose: Invalidation
    rate: 10
  - kind: topic
    name: orders
    owner: root
    purpose: Orders of the shop
    rate: 20000
    message_bytes: 512
    members: 3
alarm_rules:
  - kind: lag
    subject: bill*
    threshold: 5000
    for_seconds: 0
    severity: critical
  - kind: slow-sync
    threshold: 0.25
    for_seconds: 60
    severity: warning
    disabled: true
