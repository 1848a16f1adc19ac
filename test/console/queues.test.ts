// Queues of AMQP: find one under its declared name, follow it to its group, purge it and delete it.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { connect } from "amqplib";
import { gallery, story, world } from "./rig.js";

// Its exchanges and bindings would show in the graph of other stories.
story("queues", "alone", () => {
  test("a queue shows its messages, bindings and consumers, and is purged and deleted on its page", async () => {
    const connection = await connect(`amqp://${world.cluster.amqpAddress(world.address)}/shop`);
    const channel = await connection.createConfirmChannel();
    await channel.assertExchange("events", "topic");
    await channel.assertQueue("mail.failed");
    await channel.assertQueue("mail.out", { messageTtl: 3_600_000, maxLength: 10_000, deadLetterExchange: "", deadLetterRoutingKey: "mail.failed" });
    await channel.assertQueue("", { exclusive: true, durable: false });
    for (const pattern of ["order.*", "invoice.#"]) await channel.bindQueue("mail.out", "events", pattern);
    await channel.assertExchange("reminders", "x-delayed-message", { arguments: { "x-delayed-type": "headers" } });
    await channel.bindQueue("mail.out", "reminders", "", { kind: "mail" });
    await channel.assertExchange("selectors", "x-jms-topic");
    await channel.bindQueue("mail.out", "selectors", "", { rjms_erlang_selector: `{'>',{'ident',<<"total">>},100}.` });
    for (let i = 0; i < 12; i++) channel.publish("events", "order.paid", Buffer.from(`{"order":${i}}`));
    await channel.waitForConfirms();

    const admin = await world.admin();
    await admin.open("queues");
    await admin.submit("Search", { Name: "OUT", "Virtual host": "shop" });
    await admin.misses(/mail\.failed/);
    await admin.follow("mail.out");
    await admin.sees(/Ready messages 12 Unacknowledged 0 Consumers 0.*events vhost shop.*x-max-length 10000/);
    await admin.sees(/selector: total > 100/);

    await channel.prefetch(5);
    await channel.consume("mail.out", () => {}, { consumerTag: "mailer-1" });
    await admin.awaits(/Ready messages 7 Unacknowledged 5 Consumers 1.*mailer-1/);
    const queue = admin.page.url();
    await admin.follow("Lag and history");
    await admin.sees(/the AMQP queue mail\.out in the virtual host shop.*Lag 12 /);
    await admin.misses(/No consumer/);
    const pages = {
      queues: "queues", queue, "queue-group": admin.page.url(), "queue-delete": `${queue}/delete`, "queue-graph": "routing", "queue-exchanges": "routing/exchanges",
    };
    assert.deepEqual(await gallery(world, pages), []);

    await admin.follow("Show the queue");
    await admin.follow("Purge");
    await admin.submit("Purge queue", { "Type the name to confirm": "mail.out" });
    await admin.sees(/Ready messages 0 Unacknowledged 5/);
    const cancelled = once(channel, "cancel");
    await admin.follow("Delete");
    await admin.submit("Delete queue", { "Type the name to confirm": "mail.out" });
    await admin.misses(/mail\.out/);
    await cancelled;

    await channel.deleteQueue("mail.failed");
    for (const exchange of ["events", "reminders", "selectors"]) await channel.deleteExchange(exchange);
    await connection.close();
  });
});
