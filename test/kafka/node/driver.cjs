// Does with KafkaJS what the lines of its input ask for. driver_test.go describes them.
'use strict';

const { randomUUID } = require('node:crypto');
const { createInterface } = require('node:readline');
const { CompressionTypes, Kafka } = require('kafkajs');
const Runner = require('kafkajs/src/consumer/runner');

const { fetch } = Runner.prototype;
Runner.prototype.fetch = async function (node) {
  // If a consumer stops while it replaces its fetchers, the new ones get empty results for ever and block the process. An error ends them.
  if (!this.running) {
    throw new Error('the consumer has stopped');
  }
  const batches = await fetch.call(this, node);
  // KafkaJS repeats a commit that a dead coordinator has missed only after further records, but the scenarios first wait for the commit.
  if (batches.every((batch) => batch.isEmpty())) {
    await this.autoCommitOffsets();
  }
  return batches;
};

// The default logger writes to the output, which belongs to the answers.
const logCreator = () => ({ log }) => console.error(JSON.stringify({ ...log, stack: undefined }));
const kafka = new Kafka({ brokers: process.argv[2].split(','), logCreator });

const toHex = (bytes) => (bytes === null ? '-' : bytes.toString('hex'));
const toBytes = (text) => (text === '-' ? null : Buffer.from(text, 'hex'));

async function connected(client, use) {
  await client.connect();
  try {
    return await use(client);
  } finally {
    await client.disconnect();
  }
}

function parse(text) {
  const [partition, , timestamp, key, value, ...pairs] = text.split(',');
  const headers = {};
  for (const [name, data] of pairs.map((pair) => pair.split(':'))) {
    (headers[name] ??= []).push(toBytes(data));
  }
  return { partition: Number(partition), timestamp: Number(timestamp) || undefined, key: toBytes(key), value: toBytes(value), headers };
}

function format(partition, m) {
  const headers = Object.entries(m.headers).flatMap(([name, values]) => [values].flat().map((data) => `${name}:${toHex(data)}`));
  return [partition, m.offset, m.timestamp, toHex(m.key), toHex(m.value), ...headers].join(',');
}

const verbs = {
  create: ({ topic, args }) => connected(kafka.admin(), (admin) => admin.createTopics({ topics: [{ topic, numPartitions: Number(args[0]) }] })),

  produce: ({ settings, topic, args }) =>
    connected(kafka.producer(), async (producer) => {
      const acks = { 0: 0, 1: 1, all: -1 }[settings.get('acks')];
      const compression = { gzip: CompressionTypes.GZIP }[settings.get('compression.type')];
      await producer.send({ topic, acks, compression, messages: args.map(parse) });
    }),

  transact: ({ settings, topic, args }) =>
    connected(kafka.producer({ transactionalId: settings.get('transactional.id'), idempotent: true, maxInFlightRequests: 1 }), async (producer) => {
      for (const steps of args.join(' ').split(/(?<=commit|abort) /).map((text) => text.split(' '))) {
        const [offset, end] = steps.splice(-2);
        const transaction = await producer.transaction();
        await transaction.send({ topic, messages: steps.map(parse) });
        await transaction.sendOffsets({ consumerGroupId: topic, topics: [{ topic, partitions: [{ partition: 0, offset: offset.replace('offset=', '') }] }] });
        await transaction[end]();
      }
    }),

  time: ({ topic, args }) => connected(kafka.admin(), async (admin) => (await admin.fetchTopicOffsetsByTimestamp(topic, Number(args[0])))[0].offset),

  // KafkaJS cannot consume without a group.
  consume: ({ settings, topic, say, stopped }) =>
    connected(kafka.consumer({ groupId: settings.get('group.id') ?? randomUUID() }), async (consumer) => {
      let owned = [];
      const own = (partitions) => {
        owned.forEach((p) => say('revoked', p));
        owned = partitions;
        owned.forEach((p) => say('assigned', p));
      };
      consumer.on(consumer.events.REBALANCING, () => own([]));
      consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => own(payload.memberAssignment[topic] ?? []));
      const crashed = new Promise((_, reject) => consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || reject(payload.error)));
      await consumer.subscribe({ topic, fromBeginning: true });
      const running = consumer.run({ eachMessage: async ({ partition, message }) => say('record', format(partition, message)) });
      await Promise.race([running.then(() => stopped), crashed]);
    }),
};

const stops = new Map();
createInterface({ input: process.stdin })
  .on('close', () => process.exit())
  .on('line', (line) => {
    const [id, verb, settings, topic, ...args] = line.split('\t');
    if (verb === 'stop') {
      stops.get(id)();
      return;
    }
    const say = (kind, text) => console.log(`${id}\t${kind}\t${text}`);
    const stopped = new Promise((resolve) => stops.set(id, resolve));
    verbs[verb]({ settings: new URLSearchParams(settings), topic, args, say, stopped }).then(
      (result) => say('ok', result),
      (error) => say('error', error),
    );
  });
