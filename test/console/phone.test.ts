// Every page on a phone, with full lists and a node that is down.
import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { after, before, test } from "node:test";
import { eventually, phone, run, snapshot, story, tooLong, Visitor, world } from "./rig.js";

const many = Array.from({ length: 30 }, (_, i) => i);

/** Addresses of the same shape lead to the same kind of page. */
function shape(address: string): string {
  const { pathname, searchParams } = new URL(address);
  const named = /^\/console\/(topics|groups|dead-letters|settings|changes|people(?!\/(?:new|tokens))|applications\/\w+|(?:messages|delayed|transactions|branches)\/[^/]+)\/[^/]+/;
  const keys = ["topic", "threads", "to", "state"].filter((key) => searchParams.has(key));
  return `${pathname.replace(named, (_, section) => `${section.split("/")[0]}/*`).replace(/(alarms\/.+)-\w{8,}/, "$1")}?${keys}`;
}

/** Follows the links from some pages to each kind of page, and returns the faults. The first page of a kind stands for the others. */
async function crawl(visitor: Visitor, first: string[]): Promise<string[]> {
  const { page } = visitor;
  const queue = first.map((address) => `${world.origin}/console/${address}`);
  const seen = new Set(queue.map(shape));
  const faults: string[] = [];
  for (const address of queue) {
    await page.goto(address);
    if (await tooLong(page)) faults.push(`${address}: is longer than five screens`);
    if (await page.evaluate(() => document.documentElement.scrollWidth > innerWidth)) faults.push(`${address}: scrolls sideways`);
    for (const link of await page.locator("nav a, main a").evaluateAll((all) => all.map((a) => (a as HTMLAnchorElement).href))) {
      if (/\/(body|json|export)\b|download=/.test(link) || seen.has(shape(link))) continue;
      seen.add(shape(link));
      queue.push(link);
    }
  }
  assert.ok(queue.length > 70, `only ${queue.length} kinds of pages were reached`);
  return faults;
}

story("a full console on a phone", "alone", () => {
  let crowd: ChildProcess;

  before(async () => {
    await world.api("POST", "/topics", { name: "crowd|payment-events", queues: 16 });
    crowd = run("crowd", "out/shop", world.cluster.nodes.join(";"), "crowd");
    await once(crowd.stdout!, "data");
    await world.post("alarms/rules/edit", { kind: "lag-age", subject: "crowd.audit", threshold: "1", for: "0" });
    for (const n of many) {
      const name = `worker-${n}`;
      await world.post("groups-new", { name: `crowd-reports-${n}` });
      await world.post("keys/service", { name, owner: "admin" });
      await world.post("keys/rules/set", { user: name, resource: "Topic:crowd.*", actions: "pub, sub", sources: "10.1.0.0/16" });
      await world.post("people/tokens/new", { name, role: "viewer", days: "1" });
      await world.post("alarms/silences/new", { kind: "lag", subject: `crowd-reports-${n}`, hours: "1", reason: "The nightly report is being moved" });
      await world.post(`limits/set?kind=topic&subject=crowd-regional-orders-${n}`, { "limit.messages": "5000" });
      await world.post("applications/adopt", { kind: "topic", name: `crowd-regional-orders-${n}`, owner: "admin", purpose: "The orders of one region", rate: "5" });
    }
    await eventually(async () => assert.equal((await world.api<{ total: number }>("GET", "/dead-letters/crowd-settlement-0/reasons")).total, many.length));
  });

  after(() => void crowd.kill());

  test("no page is longer than five screens, and what is folded can be reached", async () => {
    await world.failOver(async () => {
      const desktop = await world.admin();
      await eventually(() => desktop.open("nodes").then(() => desktop.sees(/the cluster stops serving.*Zones.*zone-. \S+ Down.*Replicas.*( broker-. Down .*){3}/)));
      await desktop.misses(/Loss is survived/);
      await snapshot(desktop.page, "dead-zone");
      await desktop.open("dead-letters/crowd-settlement-0");
      await desktop.follow(/./, "order-");
      await desktop.sees(/Journey.*Became a dead letter.*the payment gateway has refused.*Details/);
      await snapshot(desktop.page, "journey");
      const letter = desktop.page.url().split("/console/")[1];

      // A narrow window gets as many rows as a desktop, so it is the harder case.
      const narrow = await world.admin({ viewport: phone });
      await narrow.open("groups/crowd.audit");
      await narrow.awaits(/Messages that hang/);
      const fullest = ["groups/crowd.audit", "topics/crowd.payment-events", "dead-letters/crowd-settlement-0", letter, "messages?topic=crowd.payment-events",
        "messages/tail?topic=crowd.payment-events", "groups/crowd.audit/reset?topic=crowd.payment-events&to=latest", "search?q=crowd", "account", ""];
      for (const [name, address] of Object.entries({ nodes: "nodes", "dead-letters": fullest[2], group: fullest[0], topic: fullest[1], settings: "settings" })) {
        await narrow.open(address);
        await snapshot(narrow.page, `${name}-phone`);
      }
      assert.deepEqual(await crawl(narrow, fullest), []);

      for (const address of fullest.slice(0, 3)) {
        await narrow.open(address);
        assert.ok(await narrow.page.locator("tbody tr:not(:visible)").count(), address);
        for (const fold of await narrow.page.locator("summary").all()) await fold.click();
        assert.equal(await narrow.page.locator(".card > :not(:visible), tbody tr:not(:visible)").count(), 0, address);
      }
    });
  });

  test("with scripts: what is unfolded stays so in a live update", async () => {
    const page = await world.window({ viewport: phone });
    await page.addInitScript("{ const wait = setTimeout; window.setTimeout = (f, ms) => wait(f, ms / 10); }"); // reloads come sooner
    await page.goto("topics");
    await page.locator("summary").click();
    const table = (await page.locator("table").elementHandle())!;
    await page.waitForFunction((old) => !old.isConnected, table);
    assert.equal(await page.locator("tbody tr:visible").count(), 25);
    await page.context().close();
  });
});
