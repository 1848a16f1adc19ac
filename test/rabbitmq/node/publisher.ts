// Confirmed publishes and a consumer with amqplib, each on a connection of its own.
import { setTimeout } from "node:timers/promises";
import { type ConfirmChannel, connect } from "amqplib";
import { report, stopped } from "./report.js";

const flow = "amqplib";
const batch = 50;
const body = (number: number): Buffer => Buffer.alloc(1024, `${number} `);

/** Calls work with new connections until it returns. */
async function reconnecting(work: (channel: ConfirmChannel, closed: Promise<never>) => Promise<void>): Promise<void> {
  for (; ; await setTimeout(200)) {
    const connection = await connect(`amqp://${process.env.AMQP_ADDRESS}`).catch((error) => report(flow, "failed", error));
    if (!connection) continue;
    connection.on("error", (error) => report(flow, "failed", error));
    try {
      const channel = await connection.createConfirmChannel();
      channel.on("error", (error) => report(flow, "failed", error));
      await channel.assertExchange("events", "topic");
      await channel.assertQueue("audit", { arguments: { "x-queue-type": "quorum" } });
      await channel.bindQueue("audit", "events", "order.*");
      const closed = new Promise<never>((_, reject) => channel.on("close", () => reject(new Error("the channel is closed"))));
      return await Promise.race([work(channel, closed), closed]);
    } catch (error) {
      report(flow, "failed", error);
    } finally {
      await connection.close().catch(() => {}); // it may be closed already
    }
  }
}

let sent = 0;

async function publish(channel: ConfirmChannel): Promise<void> {
  while (!stopped()) {
    for (let i = 0; i < batch; i++) {
      const number = ++sent;
      channel.publish("events", "order.paid", body(number), { persistent: true, messageId: String(number) }, (error) => {
        if (!error) report(flow, "confirmed", number);
      });
    }
    await Promise.all([channel.waitForConfirms(), setTimeout(100)]);
  }
}

async function consume(channel: ConfirmChannel, closed: Promise<never>): Promise<void> {
  await channel.prefetch(2 * batch);
  await channel.consume("audit", (message) => {
    if (!message) return report(flow, "wrong", "the consumer is cancelled");
    const number = Number(message.properties.messageId);
    report(flow, message.content.equals(body(number)) ? "received" : "wrong", number);
    channel.ack(message);
  });
  await closed;
}

void reconnecting(consume);
await reconnecting(publish);
report(flow, "finished");
