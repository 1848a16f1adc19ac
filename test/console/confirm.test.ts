// A confirmation does what it has shown, also when it comes late or twice. The cases with Kafka's clients are in kafka.test.ts.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "amqplib";
import { eventually, gallery, snapshot, story, type Visitor, world } from "./rig.js";

type Items = { items: { receipt: string }[] };

const send = (topic: string, count: number) =>
  world.api("POST", `/topics/${topic}/batch`, { messages: Array.from({ length: count }, () => ({ body: "x", shard: "broker-a", queue: 0 })) });
const receive = (topic: string, group: string, max: number, invisible = "10m") =>
  world.api<Items>("POST", `/topics/${topic}/receive?group=${group}&max=${max}&wait=0s&invisible=${invisible}`);
const stored = async (topic: string) => (await world.api<Items>("GET", `/topics/${topic}/messages`)).items.length;

/** Makes a topic with one queue, and a group that has offsets in it. */
async function subscribed(topic: string, group: string, more: object = {}): Promise<void> {
  await world.api("POST", "/topics", { name: topic, queues: 1, attributes: { shard: "broker-a" } });
  await world.api("POST", "/groups", { name: group, ...more });
  await world.api("POST", `/groups/${group}/reset`, { topic, to: "earliest" });
}

story("confirmations", "together", () => {
  let admin: Visitor;
  const doubleClick = (name: string) => Promise.all([admin.page.waitForEvent("load"), admin.page.getByRole("button", { name, exact: true }).dblclick()]);

  before(async () => {
    admin = await world.admin({ javaScriptEnabled: true });
  });

  test("a new application keeps an operator's retention, and a send does not bring a deleted topic back", async () => {
    const apply = async (rate: string) => {
      await admin.open("applications/new");
      await admin.submit("Request approval", { Kind: "Topic", Name: "daybook", Owner: "admin", Purpose: "Bookings", "Messages per second": rate, "Retention in hours": "48" });
    };
    await apply("5");
    await world.api("PATCH", "/topics/daybook", { attributes: { "retention.time": "365d" } });
    await apply("6");
    await admin.open("topics/daybook");
    await admin.sees(/retention\.time=8760h/);

    await world.api("DELETE", "/topics/daybook");
    await admin.open("messages/send?topic=daybook");
    await admin.submit("Send a message", { Body: "x" });
    await admin.sees(/Apply for it again/);
  });

  test("a reset by age goes where its dry run said, and an edited field needs a new dry run", async () => {
    await subscribed("pallets", "haulers");
    await admin.open("groups/haulers/reset?topic=pallets&to=2s");
    await admin.sees(/Skipped 0/);
    await send("pallets", 9);
    await sleep(3000);
    await admin.submit("Reset offsets");
    assert.equal((await receive("pallets", "haulers", 32)).items.length, 9);

    await admin.open("groups/haulers/reset?topic=pallets&to=earliest");
    await admin.page.getByLabel("New time or offset").fill("latest");
    assert.ok(await admin.page.getByRole("button", { name: "Reset offsets" }).isDisabled());
  });

  test("dismissing by age takes the letters that it has counted", async () => {
    await subscribed("claims", "adjusters", { retry_max: 0 });
    const die = async (count: number, total: number) => {
      await send("claims", count);
      await eventually(async () => {
        await receive("claims", "adjusters", 32, "1s");
        assert.equal((await world.api<{ total: number }>("GET", "/dead-letters/adjusters/reasons")).total, total);
      });
    };
    await die(5, 5);
    await sleep(2000);
    await admin.open("dead-letters/adjusters/dismiss?until=1s");
    await die(3, 8);
    await sleep(2000);
    await admin.submit("Dismiss");
    await admin.sees(/New · 3 Sent again · 0 Dismissed · 5/);
  });

  test("an edit shows what somebody else has changed, and keeps it", async () => {
    await world.api("POST", "/topics", { name: "rebates", queues: 2 });
    await admin.open("topics/rebates/edit");
    await world.api("PATCH", "/topics/rebates", { queues: 4, attributes: { "retention.time": "48h", "limit.messages": "70" } });
    await admin.submit("Change topic", { Readable: "No" });
    await admin.sees(/This has changed since you opened the page.*retention\.time Not set → 48h.*write_queues 2 → 4/);
    await snapshot(admin.page, "confirm-changed");
    await admin.submit("Change topic");
    await admin.sees(/Write queues 4 .*limit\.messages 70 retention\.time 48h/);
    assert.deepEqual(await gallery(world, { "topic-new": "topics-new" }), []);
  });

  test("a double click and a reload have one effect, and show the secret", async () => {
    await world.api("POST", "/topics", { name: "postcards", queues: 1 });
    await admin.open("messages/send?topic=postcards");
    await admin.page.getByLabel("Body", { exact: true }).fill("x");
    await doubleClick("Send a message");
    assert.equal(await stored("postcards"), 1);
    await admin.follow("Send again");
    await doubleClick("Send again");
    assert.equal(await stored("postcards"), 2);

    const secret = () => admin.page.locator("pre").innerText();
    await admin.open("people/new");
    await admin.page.getByLabel("Name", { exact: true }).fill("hasty");
    await doubleClick("Add user");
    await world.post("sign-in", { name: "hasty", password: await secret() });
    for (const [address, button, fields] of [["people/hasty/password", "New password", {}], ["people/tokens/new", "Create token", { Name: "reloaded" }]] as const) {
      await admin.open(address);
      await admin.submit(button, fields);
      const first = await secret();
      await admin.page.reload();
      assert.equal(await secret(), first);
    }
  });

  test("a purge says that unacknowledged messages stay, and a skip counts those in flight", async () => {
    await subscribed("labels", "printers");
    await send("labels", 20);
    await receive("labels", "printers", 12);
    await admin.open("groups/printers/skip?topic=labels&shard=broker-a&queue=0&offset=0");
    await admin.sees(/Skipped 1 Delivered again 11/);
    await admin.open("topics/labels/purge");
    await admin.sees(/unacknowledged, delayed and half messages, and dead letters stay/);
  });

  test("the undo of a queue's purge brings all its messages back", async (t) => {
    const connection = await connect(`amqp://${world.cluster.amqpAddress(world.address)}`);
    t.after(() => connection.close());
    const channel = await connection.createConfirmChannel();
    await channel.assertQueue("faxes");
    for (let i = 0; i < 45; i++) channel.sendToQueue("faxes", Buffer.from("x"));
    await channel.waitForConfirms();
    await channel.prefetch(7);
    await channel.consume("faxes", () => {});
    await admin.open("queues/faxes");
    await admin.awaits(/Ready messages 38 Unacknowledged 7/);
    await admin.follow("Purge");
    await admin.sees(/Reset it to the oldest unacknowledged message/);
    await admin.submit("Purge queue", { "Type the name to confirm": "faxes" });
    await admin.open("groups/faxes/reset?topic=faxes&to=earliest");
    await admin.sees(/Skipped 0 Delivered again 45/);
    await admin.submit("Reset offsets");
    await admin.open("groups/faxes");
    await admin.awaits(/Lag 45 /);
    await channel.deleteQueue("faxes");
  });

  test("a shorter retention of the server is counted first", async () => {
    await admin.open("settings/retention-bytes/edit");
    await admin.submit("Change setting", { Value: "1KiB" });
    await admin.sees(/This deletes about [\d,]+ messages/);
    await snapshot(admin.page, "confirm-retention");
  });

  test("an edited rule replaces the old one", async () => {
    await world.post("keys/service", { name: "courier" });
    await world.post("keys/rules/set", { user: "courier", resource: "Topic:old-parcels", actions: "pub", policy: "Custom", decision: "Allow" });
    await admin.open("keys/rules");
    await admin.follow("Edit", "old-parcels");
    await admin.submit("Set rule", { Resource: "Topic:new-parcels" });
    await admin.sees(/new-parcels/);
    await admin.misses(/old-parcels/);
  });

  test("a resize to no queues is refused", async () => {
    await admin.open("topics/postcards/resize");
    await admin.page.getByLabel("Queues", { exact: true }).fill("0");
    await admin.submit("Resize topic");
    await admin.sees(/at least one shard and one queue/);
  });
});
