// Charts, the sizes of topics, and text with hidden characters.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { eventually, snapshots, story, world } from "./rig.js";

interface Series {
  values: number[];
}

const stored = (topic: string): Promise<Series> => world.api<Series>("GET", `/history/topic-stored?subject=${topic}&range=24h`);

/** The end of the newest point that a node has on its disk. */
function savedUntil(node: string): number {
  return Math.max(...readdirSync(`${world.cluster.dataFolder(node)}/node+history`).map((name) => Number(/-(\d+)\.gz$/.exec(name)?.[1] ?? 0)));
}

story("topics and charts", "together", () => {
  test("a topic shows its bytes and its large bodies, in charts with axes and a range", async () => {
    await world.api("POST", "/topics", { name: "scans", queues: 1 });
    for (const kib of [20, 1, 30]) await world.post("messages/send", { topic: "scans", body: "x".repeat(kib << 10) });
    const admin = await world.admin();
    await admin.open("topics?q=scans");
    await admin.awaits(/scans Bodies above 16 KiB: 2 .* 51\.\d KiB/);
    await admin.follow("24 h");
    await admin.follow("scans");
    await admin.awaits(/The largest had 30 KiB.*Size 51\.\d KiB 60 KiB 30 KiB 0 B (\d\d:\d\d\S* ){3}Bytes · last/);
    assert.equal(await admin.page.locator(".ranges [aria-current]").innerText(), "24 h");
    await snapshots(admin.page, "charts-topic");
    await admin.page.context().close();
  });

  test("a topic shows its ambiguous tags, and refuses them when it is strict", async () => {
    await world.api("POST", "/topics", { name: "parcels", queues: 1 });
    for (let i = 0; i < 3; i++) await world.post("messages/send", { topic: "parcels", tag: "new || paid", body: "x" });
    await world.api("PATCH", "/topics/parcels", { attributes: { "tag.policy": "strict" } });
    await assert.rejects(world.api("POST", "/topics/parcels/batch", { messages: [{ tag: "new paid", body: "x" }] }), /tag\.policy=strict/);
    const admin = await world.admin();
    await admin.open("topics?q=parcels");
    await admin.awaits(/parcels Ambiguous tags: 3/);
    await admin.follow("parcels");
    await admin.awaits(/Ambiguous tags: 3 One of them is “new \|\| paid”/);
    await snapshots(admin.page, "topic-ambiguous-tags");
    await admin.page.context().close();
  });

  test("direction marks and control characters are shown, and reorder nothing", async () => {
    await world.api("POST", "/topics", { name: "invoices", queues: 1 });
    await world.post("messages/send", { topic: "invoices", tag: "bill\u202efdp.exe", keys: "k\u200b1", body: "pay \u202e001\u202c to \x1b[8mB" });
    const admin = await world.admin();
    await admin.open("messages?topic=invoices");
    await admin.follow(/./, "fdp.exe");
    await admin.sees(/pay U\+202E001U\+202C to U\+001B\[8mB.*billU\+202Efdp\.exe.*kU\+200B1/);
    await admin.misses(/[\u202e\u202c\u200b\x1b]/);
    await snapshots(admin.page, "hidden-characters");
    await admin.page.context().close();
  });
});

story("the history", "alone", () => {
  test("charts keep their past when the leader is killed, and when it leads again", async () => {
    await world.api("POST", "/topics", { name: "vouchers", queues: 1 });
    for (let i = 0; i < 7; i++) await world.post("messages/send", { topic: "vouchers", body: "x" });
    const past = async (): Promise<void> => assert.equal(Math.max(...(await stored("vouchers")).values), 7);
    await eventually(past);
    await world.api("DELETE", "/topics/vouchers"); // from now on, only the history knows of seven messages
    const deleted = Date.now();
    await eventually(async () => assert.ok(world.cluster.nodes.every((node) => savedUntil(node) > deleted), "every node has saved the messages"));

    await world.failOver(() => eventually(past));
    await eventually(past);
    await world.api("POST", "/topics", { name: "vouchers", queues: 1 });
    const admin = await world.admin();
    await admin.open("topics/vouchers");
    await admin.awaits(/Stored 0 8 4 0 .* peak 7/);
    await admin.open("");
    await snapshots(admin.page, "charts-after-fail-over");
    await admin.page.context().close();
  });
});
