// Routing: bind topics on the page, follow a copy, and read the graph with few bindings and with many.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Page } from "playwright-core";
import { gallery, snapshots, story, Visitor, world } from "./rig.js";

const topic = (name: string): Promise<unknown> => world.api("POST", "/topics", { name, queues: 1 });
const exchange = (name: string, type: string, alternate = ""): Promise<unknown> => world.api("POST", "/exchanges", { name, type, alternate });
const bind = (name: string, from: string, to: string, more = {}): Promise<unknown> => world.api("POST", "/bindings", { name, from, to, ...more });

/** Sends a message with each tag to each topic, again and again while a function runs, so that the graph has rates. */
async function withTraffic(topics: string[], tags: string[], meanwhile: () => Promise<void>): Promise<void> {
  const messages = tags.map((tag) => ({ tag, body: "{}" }));
  const send = (): Promise<unknown> => Promise.all(topics.map((name) => world.api("POST", `/topics/${name}/batch`, { messages })));
  let last = send();
  const timer = setInterval(() => (last = last.then(send)), 500);
  try {
    await meanwhile();
  } finally {
    clearInterval(timer);
    await last;
  }
}

/** Lists the texts that leave their boxes, and the boxes that overlap. */
function collisions(page: Page): Promise<string[]> {
  return page.locator(".graph a").evaluateAll((links) => {
    const boxes = links.map((a) => ({ name: a.querySelector("title")!.textContent!, at: a.querySelector("rect")!.getBoundingClientRect(), a }));
    return boxes.flatMap(({ name, at, a }, i) => [
      ...[...a.querySelectorAll("text")].filter((text) => text.getBoundingClientRect().width > at.width).map(() => `${name}: too wide`),
      ...boxes.slice(0, i).filter((b) => b.at.left < at.right && at.left < b.at.right && b.at.top < at.bottom && at.top < b.at.bottom).map((b) => `${name}: on ${b.name}`),
    ]);
  });
}

// Bindings from the shop's topics would show in the pages of other stories.
story("routing", "last", () => {
  test("a binding that is made on the page copies a message, and the journey follows the copy", async () => {
    for (const name of ["crates", "crates-eu"]) await topic(name);
    const admin = await world.admin();
    await admin.open("routing");
    await admin.follow("Create a binding");
    await admin.submit("Create a binding", { Source: "crates", Destination: "crates-eu", Name: "europe", "SQL92 filter": "region = " });
    await admin.sees(/the SQL92 condition is wrong/);
    await admin.submit("Create a binding", { "SQL92 filter": "region = 'eu'" });
    await admin.awaits(/State Active.*region = 'eu'/);

    await admin.open("routing/explain");
    await admin.submit("Show", { "Topic, or exchange:NAME": "crates", Properties: "region=eu" });
    await admin.sees(/crates crates-eu europe/);

    const sent = await world.post("messages/send", { topic: "crates", properties: "region=eu", body: "{}" });
    await admin.open(sent.headers.get("location")!);
    await admin.awaits(/Copied to crates-eu/);
    await admin.follow("Copied to crates-eu");
    await admin.sees(/This is a copy by binding europe.*The original is in crates/);

    await admin.open("routing/bindings/europe");
    await admin.act("Remove");
    await admin.sees(/There are no bindings/);
  });

  test("the graph of 5 bindings has rates, lag and groups", async () => {
    for (const name of ["orders-eu", "failures", "dashboard"]) await topic(name);
    await exchange("events", "topic");
    await bind("europe", "orders", "orders-eu", { tags: "eu" });
    await bind("all-orders", "orders", "exchange:events");
    await bind("all-payments", "payments", "exchange:events", { paused: true });
    await bind("failed", "exchange:events", "failures", { pattern: "#.failed" });
    await bind("everything", "exchange:events", "dashboard", { pattern: "#" });
    await withTraffic(["orders", "payments"], ["eu", "us", "order.failed"], async () => {
      const admin = await world.admin();
      await admin.open("routing");
      for (const part of [/europe [1-9][\d.]*\/s · lag \d/, /all-payments Paused · lag [1-9]/, /billing [\d.]+\/s · lag \d/]) await admin.awaits(part);
      assert.deepEqual(await collisions(admin.page), []);
      assert.deepEqual(await gallery(world, {
        "routing-5": "routing", bindings: "routing/bindings", binding: "routing/bindings/all-payments", "binding-new": "routing/bindings-new",
        exchanges: "routing/exchanges", explain: "routing/explain?from=orders&tag=order.failed",
      }), []);
      await admin.follow(/^all-payments/);
      await admin.act("Resume");
      await admin.awaits(/State Active/);
    });
  });

  test("the graph of 200 bindings is readable, and keeps its place when the page reloads itself", async () => {
    const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i + 1).padStart(2, "0"));
    const regions = ["africa", "americas", "asia", "europe", "oceania"];
    for (const name of ["sales", "unsorted-sales", ...regions.map((r) => `sales-${r}`)]) await topic(name);
    await exchange("unsorted", "fanout");
    await exchange("regions", "topic", "unsorted");
    await bind("keep-unsorted", "exchange:unsorted", "unsorted-sales");
    for (const name of ["sales", "notifications"]) await bind(`sort-${name}`, name, "exchange:regions");
    for (const region of regions) {
      await bind(`sort-${region}`, "exchange:regions", `sales-${region}`, { pattern: `${region}.#` });
      for (const n of numbers(30)) {
        await topic(`${region}-store-${n}`);
        await bind(`to-${region}-store-${n}`, `sales-${region}`, `${region}-store-${n}`, { pattern: `*.${n}`, paused: n === "03" });
      }
    }
    await topic("WAREHOUSE_MOVEMENTS_OF_ALL_COMPANIES");
    for (const n of numbers(37)) {
      await topic(`warehouse-${n}`);
      await bind(`collect-warehouse-${n}`, `warehouse-${n}`, "WAREHOUSE_MOVEMENTS_OF_ALL_COMPANIES");
    }
    await withTraffic(["sales", "warehouse-01"], regions.flatMap((r) => numbers(5).map((n) => `${r}.${n}`)), async () => {
      const page = await world.window();
      const admin = new Visitor(page);
      await admin.open("routing");
      await admin.awaits(/to-asia-store-01 [1-9][\d.]*\/s.*to-asia-store-03 Paused · lag [1-9].*27 more bindings [1-9]/);
      assert.deepEqual(await collisions(page), []);
      await admin.follow("Draw each binding");
      assert.equal(await page.locator('.graph a[href*="/bindings/"]').count(), 200);
      assert.deepEqual(await collisions(page), []);

      const old = (await page.locator(".graph").elementHandle())!;
      await old.evaluate((graph) => graph.scrollTo(0, 2000));
      await old.waitForElementState("hidden");
      assert.equal(await page.locator(".graph").evaluate((graph) => graph.scrollTop), 2000);
      await page.context().close();

      for (const colorScheme of ["light", "dark"] as const) { // a window in which the graph need not scroll
        const tall = await world.admin({ colorScheme, viewport: { width: 1440, height: 2000 } });
        await tall.open("routing");
        await snapshots(tall.page, `routing-200-whole-${colorScheme}`);
      }
      assert.deepEqual(await gallery(world, { "routing-200": "routing", "routing-200-each": "routing?all=true", "routing-part": "routing?of=sales-asia" }), []);
    });
  });
});
