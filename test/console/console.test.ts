// The tests share one server, and run in order. All but those that say otherwise have scripts turned off.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { after, before, describe, test } from "node:test";
import { gallery } from "./gallery.js";
import { Visitor } from "./visitor.js";
import { eventually, listen, World } from "./world.js";

const world = new World();
let mei: Visitor;
let notifications = "";
const pager = createServer(async (request, response) => {
  const body = await text(request);
  notifications += body;
  response.end();
});

/** The link in the notification about the group that hangs. */
const alarmLink = (): Promise<string> => eventually(async () => /http:[^"\s]+\/alarms\/lag-age-\w+/.exec(notifications)![0]);

async function linkOn(address: string, part: string): Promise<string> {
  return eventually(async () => {
    await mei.open(address);
    return (await mei.page.locator(`main a[href*="${part}"]`).first().getAttribute("href", { timeout: 1000 }))!;
  });
}

describe("the console", () => {
  before(async () => {
    await world.start();
    await world.api("POST", "/receivers", { name: "pager", channel: "webhook", address: `http://127.0.0.1:${await listen(pager)}/` });
    await world.poison();
    mei = new Visitor(await world.window({ javaScriptEnabled: false }));
  });

  after(async () => {
    await world.stop();
    pager.close();
  });

  test("topics: create, change, search, sort, delete", async () => {
    await mei.open("topics");
    await mei.act("Create topic", { Name: "returns", Queues: "2" });
    await mei.follow("Edit");
    await mei.submit("Change topic", { "Write queues": "3", "Read queues": "3" });
    await mei.sees(/Write queues 3 .*History.* mei .*2 → 3/);
    await mei.follow("Delete");
    await mei.submit("Delete topic", { "Type the name to confirm": "returns" });
    await mei.misses(/returns/);
    await mei.submit("Search", { Name: "MENTS" });
    await mei.follow("Topic");
    await mei.sees(/Owner shipments .* payments/);
  });

  test("messages: find, view, consume directly, send", async () => {
    await mei.open("messages");
    await mei.submit("Search", { Topic: "orders", Key: "order-4711" });
    await mei.follow(/./, "order-4711");
    await mei.awaits(/"city": "杭州".*Stored in its queue.*warehouse.*Acknowledged/);
    await mei.follow("Hex");
    await mei.sees(/7b 22 6f 72/);
    await mei.act("Consume directly", { Group: "warehouse" });
    await mei.sees(/CR_SUCCESS/);
    await mei.open("topics/shipments");
    await mei.act("Send a message", { Body: "<b>as typed</b>" });
    await mei.sees(/<b>as typed<\/b>/);
  });

  test("groups: reset after a dry run", async () => {
    await mei.open("groups");
    await mei.follow("tracking");
    await mei.sees(/Members.*tracking-1.*127\.0\.0\.1/);
    await mei.follow("Reset offsets");
    await mei.submit("Dry run", { "New position": "earliest" });
    await mei.awaits(/Delivered again [1-9]/);
    await mei.submit("Reset offsets");
    await mei.sees(/History All changes Reset offsets/);
  });

  test("delayed messages: recall", async () => {
    await mei.open("delayed");
    await mei.act("Recall", {}, "order-200");
    await mei.sees(/order-201/);
    await mei.misses(/order-200/);
  });

  test("transactions: commit and roll back", async () => {
    await mei.open("transactions");
    await mei.awaits(/order-30[01].*order-30[01]/);
    await mei.act("Commit", {}, "order-300");
    await mei.act("Roll back", {}, "order-301");
    await mei.misses(/order-30[01]/);
    await mei.open("messages?topic=refunds");
    await mei.misses(/order-301/);
    await mei.follow(/./, "order-300");
    await mei.sees(/until its transaction commits.*Stored in its queue/);
  });

  test("clients: a consumer describes itself", async () => {
    await mei.open("clients?q=ledger");
    await mei.follow(/ledger-1/, "Consumer");
    await mei.sees(/Buffered.*payments/);
  });

  test("nodes: log, disk and settings", async () => {
    await mei.open("nodes");
    await mei.submit("Search", { Name: "sample" });
    await mei.awaits(/Leader Healthy [\d.,]+ .iB.*sample-interval 1s/);
  });

  test("applications: apply, review, adopt", async () => {
    await mei.open("applications");
    await mei.act("Apply", { Name: "prices", Purpose: "Price changes", "Messages per second": "5000" });
    await mei.sees(/asks for a review.*at most 1000/);
    await mei.act("Approve", { Comment: "There is room" });
    await mei.sees(/Approved.*There is room/);
    await mei.open("applications/unowned");
    await mei.act("Adopt", { Purpose: "Card payments" }, "payments");
    await mei.open("topics?show=mine");
    await mei.sees(/payments.*prices/);
  });

  test("people: add a user, who signs in, makes a token and signs out", async () => {
    await mei.open("people");
    await mei.act("Add user", { Name: "jonas", Role: "Viewer" });
    const jonas = new Visitor(await world.window({ javaScriptEnabled: false }));
    await jonas.page.context().clearCookies();
    await jonas.open("people");
    await jonas.submit("Sign in", { User: "jonas", Password: await mei.page.locator("pre").innerText() });
    await jonas.misses(/Add user/);
    await jonas.act("Create token", { Name: "dashboard" });
    const headers = { authorization: `Bearer ${await jonas.page.locator("pre").innerText()}` };
    assert.ok((await fetch(`${world.origin}/api/v1/topics`, { headers })).ok);
    await jonas.open("account");
    await jonas.submit("Sign out");
    await jonas.sees(/^Sign in/);
    await jonas.page.context().close();
  });

  test("alarms: take, silence, change the rule", async () => {
    await mei.open("alarms");
    await mei.awaits(/New dead letters · mailer/);
    await mei.follow("New dead letters · mailer");
    await mei.act("Take alarm");
    await mei.sees(/Taken by mei/);
    await mei.act("Silence", { Reason: "The mail server is being moved" });
    await mei.sees(/New dead letters mailer in /);
    await mei.follow("Rules");
    await mei.follow("Edit", "High lag");
    await mei.submit("Change rule", { Threshold: "50000" });
    await mei.sees(/High lag All Warning 50,000/);
  });

  test("changes: who did what", async () => {
    await mei.open("changes");
    await mei.submit("Search", { Kind: "Topic", Name: "returns" });
    await mei.sees(/mei 127\.0\.0\.1\S* Delete returns.*2 → 3.*Create returns/);
  });

  test("overview: says what is wrong", async () => {
    await mei.open("/");
    await mei.awaits(/alarms need attention\. Messages wait too long · billing/);
    assert.equal(await mei.page.locator(".tile .chart").count(), 6);
  });

  test("on a phone: menu, language and theme", async () => {
    const page = await world.window({ javaScriptEnabled: false, viewport: { width: 390, height: 844 } });
    const phone = new Visitor(page);
    await phone.open("");
    await page.getByRole("button", { name: "Menu" }).click();
    for (const name of ["Nodes", "Dark", "中文"]) await phone.click(page.getByRole("link", { name, exact: true }));
    await phone.sees(/^节点/);
    assert.equal(await page.locator("html").getAttribute("data-theme"), "dark");
    await page.context().close();
  });

  test("with scripts: live tail, a lost connection, the keyboard, copying", async () => {
    const page = await world.window({ permissions: ["clipboard-read", "clipboard-write"] });
    await page.goto("messages/tail?topic=reminders&tag=urgent");
    for (const tag of ["ordinary", "urgent"]) await world.post("messages/send", { topic: "reminders", tag, body: `an ${tag} one` });
    await page.getByText("an urgent one").waitFor();
    await new Visitor(page).misses(/ordinary/);
    await page.context().setOffline(true);
    await page.getByText("The server does not answer").waitFor();
    await page.context().setOffline(false);

    await page.keyboard.type("/ledg\n");
    await page.getByRole("link", { name: "ledger" }).waitFor();
    await page.goto("messages");
    await page.getByRole("button", { name: "Copy" }).press("Enter");
    await page.getByRole("button", { name: "Copied" }).waitFor();
    assert.match(await page.evaluate(() => navigator.clipboard.readText()), /^metaq message tail/);
    await page.context().close();
  });

  test("with scripts: every page in each language, size and theme is accessible", async () => {
    const alarm = await alarmLink();
    const lists = ["topics", "groups", "dead-letters", "delayed", "transactions", "clients", "nodes", "alarms", "applications", "people", "changes", "account"];
    const faults = await gallery(world, {
      overview: "", ...Object.fromEntries(lists.map((name) => [name, name])),
      topic: "topics/orders", group: "groups/billing", reset: "groups/ledger/reset?topic=payments&to=10m", messages: "messages?topic=notifications",
      tail: "messages/tail", send: "messages/send?topic=orders", message: await linkOn("dead-letters/mailer?reason=MAX_ATTEMPTS", "/messages/"),
      letters: "dead-letters/mailer", alarm, threads: await linkOn(alarm, "threads="), rules: "alarms/rules", silences: "alarms/silences",
      application: "applications/topic/clicks", unowned: "applications/unowned", search: "search?q=in", error: "topics/oders", "sign-in": "sign-in",
    });
    assert.deepEqual([...faults, ...world.problems], []);
  });

  test("dead letters: look, export, send some again", async () => {
    await mei.open("dead-letters");
    await mei.follow("mailer");
    await mei.awaits(/All retries failed notifications 2/);
    await mei.follow("All retries failed");
    assert.deepEqual((await mei.download("Export CSV")).match(/order-\d+/g)!.sort(), ["order-101", "order-104"]);
    await mei.follow("Send again");
    await mei.sees(/To be sent 2/);
    await mei.submit("Send again", { "Messages per second": "10" });
    await mei.awaits(/Done 100% 2 0/);
    await mei.follow(/./, "order-101");
    await mei.awaits(/Attempt 1 failed.*Became a dead letter.*Sent again.*Acknowledged/);
  });

  test("a consumer hangs at night: from the alarm's link to cause and remedy in four clicks, with signing in", async () => {
    const link = await alarmLink();
    const woken = new Visitor(await world.window({ javaScriptEnabled: false, viewport: { width: 390, height: 844 }, colorScheme: "dark" }));
    await woken.page.context().clearCookies();
    await woken.open(link);
    await woken.submit("Sign in", { User: "mei", Password: world.password });
    await woken.sees(/Messages that hang.*orders, offset \d+.*billing-1/);
    await woken.follow("Show threads");
    assert.match((await woken.page.locator("pre").innerText()).slice(0, 2000), /waitForPaymentGateway/);
    await woken.follow("Skip message");
    await woken.sees(/To undo.*Skipped 1/);
    await woken.submit("Skip message");
    assert.ok(woken.clicks <= 4);
    await woken.open(link);
    await woken.awaits(/Resolved/);
  });
});
