// A slow group of Kafka's consumers: its partitions and lag, a hold, and a limit that does not act.
import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { after, before, test } from "node:test";
import { eventually, gallery, run, snapshots, story, type Visitor, world } from "./rig.js";

story("Kafka groups", "alone", () => {
  const page = "groups/web.analytics";
  const assigned = /web\.clicks \d broker-\w \/ \d analytics-\d-/;
  let clients: ChildProcess, admin: Visitor;

  before(async () => {
    await world.api("POST", "/topics", { name: "web.clicks", queues: 2 });
    await world.api("POST", "/groups", { name: "web.analytics" });
    clients = run("kafka", "out/shop", world.cluster.nodes.join(";"), "kafka", world.cluster.kafkaAddress(world.address));
    admin = await world.admin();
  });

  after(async () => {
    const ended = new Promise((resolve) => clients.once("exit", resolve));
    if (clients.kill("SIGKILL")) await ended;
  });

  test("a lagging group shows its partitions with their members, and no cause that the server cannot know", async () => {
    await admin.open(page);
    await admin.awaits(/The commits of this group advance/);
    await admin.awaits(assigned);
    await snapshots(admin.page, "kafka-lagging");
    assert.deepEqual(await gallery(world, { "kafka-group": page }), []);
  });

  test("a hold takes the partitions, and names the consumers that it does not stop", async () => {
    await admin.follow("Hold delivery");
    await admin.sees(/assign partitions themselves, as Flink and Spark do, are not held/);
    await admin.submit("Hold delivery");
    await admin.awaits(/Delivery held Kafka's consumers give up their partitions.*Lost to retention( web\.clicks \d broker-\w \/ \d – [^w]*)+ Members/);
    await snapshots(admin.page, "kafka-held");
    assert.deepEqual(await gallery(world, { "kafka-held": page }), []);
    await admin.follow("Resume delivery");
    await admin.submit("Resume delivery");
    await admin.awaits(assigned);
  });

  test("a limit of the group says that it does not act", async () => {
    const caveat = /do not act on Kafka's consumers/;
    await admin.open("limits/set?kind=group&subject=web.analytics");
    await admin.sees(caveat);
    await admin.submit("Set limits", { "Messages a second": "1" });
    await admin.awaits(caveat);
    await snapshots(admin.page, "kafka-limit");
    await world.api("DELETE", "/limits/group/web.analytics");
  });
});

story("Kafka transactions", "alone", () => {
  const page = "groups/web.billing";
  let clients: ChildProcess, admin: Visitor;

  before(async () => {
    await world.api("POST", "/topics", { name: "web.orders", queues: 1 });
    await world.api("POST", "/groups", { name: "web.billing" });
    await world.api("POST", "/groups/web.billing/reset", { topic: "web.orders", to: "earliest" });
    clients = run("kafka-transaction", "out/shop", world.cluster.nodes.join(";"), "kafka-transaction", world.cluster.kafkaAddress(world.address));
    admin = await world.admin();
  });

  after(async () => {
    const ended = new Promise((resolve) => clients.once("exit", resolve));
    if (clients.kill("SIGKILL")) await ended;
  });

  test("an open transaction is listed, and is named on the page of a group that waits for it", async () => {
    await admin.open("transactions");
    await admin.awaits(/checkout-job-0 Undecided web\.orders 1 sent/);
    await admin.open(page);
    await admin.awaits(/This group waits for the Kafka transaction of checkout-job-0/);
    assert.deepEqual(await gallery(world, { "kafka-transactions": "transactions", "kafka-waiting": page }), []);
  });

  test("it refuses a purge, and its producer without a key refuses required authentication", async () => {
    await admin.open("topics/web.orders/purge");
    await admin.submit("Purge topic", { "Type the name to confirm": "web.orders" });
    await admin.sees(/Not possible now .*transaction/);
    await admin.open("settings/require-authentication/edit");
    await admin.submit("Change setting", { Value: "true" });
    await admin.sees(/Not possible now clients /);
  });

  test("an abort that comes late spares the producer's next transaction", async () => {
    await admin.open("transactions");
    await admin.follow("Abort");
    clients.kill("SIGUSR1");
    await eventually(async () => assert.equal((await world.api<{ items: object[] }>("GET", "/topics/web.orders/messages")).items.length, 1));
    await admin.submit("Abort");
    await admin.sees(/This transaction has ended/);
    await admin.open("transactions");
    await admin.awaits(/checkout-job-0 Undecided/);
  });

  test("an operator aborts it", async () => {
    await admin.follow("Abort");
    await admin.sees(/never delivered/);
    await admin.submit("Abort");
    await admin.misses(/checkout-job-0 Undecided/);
  });
});
