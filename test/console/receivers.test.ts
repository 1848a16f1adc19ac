// A receiver from adding to deleting, against a chat whose channel is archived for a while.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { gallery, listen, snapshot, snapshots, story, type Visitor, world } from "./rig.js";

let admin: Visitor;
let archived = false;
const received: string[] = [];
const chat = createServer(async (request, response) => {
  const body = await text(request);
  if (archived) return void response.writeHead(410, { "retry-after": "3600" }).end("channel_is_archived");
  received.push(`${request.url} ${body}`);
  response.end("ok");
});

const row = (name: string): Promise<string> => admin.page.locator("tr", { hasText: name }).innerText();

story("receivers", "together", () => {
  let origin = "";

  before(async () => {
    origin = `http://127.0.0.1:${await listen(chat)}`;
    admin = await world.admin();
  });

  after(() => void chat.unref());

  test("add a receiver, and test it", async () => {
    await admin.open("alarms");
    await admin.follow("Receivers");
    await admin.follow("Add receiver");
    await snapshots(admin.page, "receivers-add");
    await admin.submit("Add receiver", { Name: "night-shift", Channel: "Slack", Address: "the night channel", Owner: "nora" });
    await admin.sees(/the address is no URL/);
    await admin.submit("Add receiver", { Address: `${origin}/services/hush` });
    assert.match(await row("night-shift"), /Slack\s+All\s+Owned by nora\s+Nothing waits/);
    await admin.misses(/hush/);
    await admin.act("Send a test", {}, "night-shift");
    await admin.sees(/Done: Send a test/);
    assert.match(received.join(), /^\/services\/hush .*\[MetaQ staging DefaultCluster] FIRING test/);
  });

  test("a failing receiver shows why, and a new address gets what waits", async () => {
    const nora = await world.person("nora", "developer");
    archived = true;
    await world.api("POST", "/receivers", { name: "night-hook", channel: "webhook", address: origin, secret: "hush", owner: "nobody", only_critical: true });
    for (const [kind, name] of [["topic", "night-jobs"], ["group", "night-workers"]]) {
      await world.post("applications/new", { kind, name, owner: "nora", purpose: "Jobs of the night", rate: "1", bytes: "512", members: "1" });
    }
    await world.post("alarms/rules/edit", { kind: "no-consumer", subject: "night-workers", for: "0" });
    await world.post("messages/send", { topic: "night-jobs", body: "x" });
    await world.post("groups/night-workers/reset", { topic: "night-jobs", to: "earliest" });
    await admin.open("alarms/receivers");
    await admin.awaits(/night-shift .* Failing, \d+ waiting Next attempt: .* 410 Gone: channel_is_archived/);
    await snapshots(admin.page, "receivers-list");
    assert.deepEqual(await gallery(world, { receivers: "alarms/receivers" }), []);

    await nora.open("alarms/receivers");
    assert.deepEqual(await nora.page.locator('main a[href*="receivers/"]').allInnerTexts(), ["Send a test"]);
    await nora.act("Send a test");
    await nora.sees(/did not accept the test: .*channel_is_archived/);
    await snapshot(nora.page, "receivers-test-refused");

    await admin.follow("Edit", "night-hook");
    await snapshots(admin.page, "receivers-edit");
    archived = false;
    await admin.open("alarms/receivers");
    await admin.follow("Edit", "night-shift");
    await admin.submit("Change receiver", { Address: `${origin}/services/new` });
    await admin.awaits(/night-shift \S+ Slack All Owned by nora Nothing waits/);
    assert.match(received.join(), /\/services\/new .*\[MetaQ staging DefaultCluster] FIRING/);
  });

  test("delete receivers", async () => {
    for (const name of ["night-shift", "night-hook"]) {
      await admin.follow("Delete", name);
      await admin.submit("Delete receiver", { "Type the name to confirm": name });
    }
    await admin.misses(/night-/);
    await world.post("alarms/rules/reset", { kind: "no-consumer", subject: "night-workers" });
  });
});
