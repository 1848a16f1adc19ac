// The pages as the shop's clients fill them. All tests but those that say otherwise have scripts turned off.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { eventually, gallery, listen, snapshot, story, Visitor, world } from "./rig.js";

let admin: Visitor;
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
    await admin.open(address);
    return (await admin.page.locator(`main a[href*="${part}"]`).first().getAttribute("href", { timeout: 1000 }))!;
  });
}

story("the console", "first", () => {
  before(async () => {
    await world.api("POST", "/receivers", { name: "pager", channel: "webhook", address: `http://127.0.0.1:${await listen(pager)}/` });
    await world.poison();
    admin = await world.admin();
  });

  after(() => void pager.unref()); // later alarms still go to this receiver

  test("topics: create, change, search, sort, delete", async () => {
    await admin.open("topics");
    await admin.act("Create topic", { Name: "returns", Queues: "2" });
    await admin.follow("Edit");
    await admin.submit("Change topic", { "Write queues": "3", "Read queues": "3" });
    await admin.sees(/Write queues 3 .*History.* admin .*2 → 3/);
    await admin.follow("Delete");
    await admin.submit("Delete topic", { "Type the name to confirm": "returns" });
    await admin.misses(/returns/);
    await admin.submit("Search", { Name: "MENTS" });
    await admin.follow("Topic");
    await admin.sees(/Owner shipments .* payments/);
  });

  test("messages: find, view, consume directly, send", async () => {
    await admin.open("messages");
    await admin.submit("Search", { Topic: "orders", Key: "order-4711" });
    await admin.follow(/./, "order-4711");
    await admin.awaits(/"city": "杭州".*Stored in its queue.*warehouse.*Acknowledged/);
    await admin.follow("Hex");
    await admin.sees(/7b 22 6f 72/);
    await admin.act("Consume directly", { Group: "warehouse" });
    await admin.sees(/CR_SUCCESS/);
    await admin.open("topics/shipments");
    await admin.act("Send a message", { Body: "<b>as typed</b>" });
    await admin.sees(/<b>as typed<\/b>/);
  });

  test("groups: reset after a dry run", async () => {
    await admin.open("groups");
    await admin.follow("tracking");
    await admin.sees(/Members.*tracking-1.*127\.0\.0\.1/);
    await admin.follow("Reset offsets");
    await admin.submit("Dry run", { "New time or offset": "earliest" });
    await admin.awaits(/Delivered again [1-9]/);
    await admin.submit("Reset offsets");
    await admin.sees(/History All changes Reset offsets/);
  });

  test("delayed messages: recall", async () => {
    await admin.open("delayed");
    await admin.act("Recall", {}, "order-200");
    await admin.sees(/order-201/);
    await admin.misses(/order-200/);
  });

  test("transactions: commit and roll back", async () => {
    await admin.open("transactions");
    await admin.awaits(/order-30[01].*order-30[01]/);
    await admin.act("Commit", {}, "order-300");
    await admin.act("Roll back", {}, "order-301");
    await admin.misses(/order-30[01]/);
    await admin.open("messages?topic=refunds");
    await admin.misses(/order-301/);
    await admin.follow(/./, "order-300");
    await admin.sees(/until its transaction commits.*Stored in its queue/);
  });

  test("XA branches: decide and forget", async () => {
    await admin.open("transactions");
    await admin.act("Commit", {}, "131077:a1");
    await admin.sees(/131077:a1.*Committed by an operator/);
    await admin.act("Forget", {}, "131077:a1");
    await admin.misses(/131077:a1/);
    await admin.sees(/131077:b2.*Prepared/);
  });

  test("clients: a consumer describes itself", async () => {
    await admin.open("clients?q=ledger");
    await admin.follow(/ledger-1/, "Consumer");
    await admin.sees(/Buffered.*payments/);
  });

  test("nodes: log, disk and settings", async () => {
    await admin.open("nodes");
    await admin.awaits(/Leader Healthy [\d.,]+ .iB/);
    await admin.click(admin.page.getByRole("navigation").getByRole("link", { name: "Settings" }));
    await admin.submit("Search", { Name: "sample" });
    await admin.sees(/sample-interval 1s/);
  });

  test("applications: apply, review, adopt", async () => {
    await admin.open("applications");
    await admin.act("Request approval", { Name: "prices", Purpose: "Price changes", "Messages per second": "5000" });
    await admin.sees(/asks for a review.*at most 1000/);
    await admin.act("Approve", { Comment: "There is room" });
    await admin.sees(/Approved.*There is room/);
    await admin.open("applications/unowned");
    await admin.act("Adopt", { Purpose: "Card payments" }, "payments");
    await admin.open("topics?show=mine");
    await admin.sees(/payments.*prices/);
  });

  test("people: add a user, who signs in, makes a token and signs out", async () => {
    await admin.open("people");
    await admin.act("Add user", { Name: "oncall", Role: "Viewer" });
    const oncall = await world.admin();
    await oncall.page.context().clearCookies();
    await oncall.open("people");
    await oncall.submit("Sign in", { User: "oncall", Password: await admin.page.locator("pre").innerText() });
    await oncall.misses(/Add user/);
    await oncall.act("Create token", { Name: "dashboard" });
    const headers = { authorization: `Bearer ${await oncall.page.locator("pre").innerText()}` };
    assert.ok((await fetch(`${world.origin}/api/v1/topics`, { headers })).ok);
    await oncall.open("account");
    await oncall.submit("Sign out");
    await oncall.sees(/^Sign in/);
    await oncall.page.context().close();
  });

  test("keys: add a service, give it a rule, ask why, and see who would be refused", async () => {
    await admin.open("keys");
    await admin.act("Add service", { Name: "checkout" });
    await admin.sees(/new SessionCredentials\("checkout", "\w{26}"\)/);
    await admin.open("keys/rules");
    await admin.act("Set rule", { User: "checkout", Resource: "Topic:orders", Rights: "pub", "Client addresses": "10.1.0.0/16" });
    await admin.submit("Check access", { User: "checkout", Topic: "orders", Address: "10.1.2.3" });
    await admin.sees(/Allowed the rule Custom: Allow Pub on Topic:orders/);
    await admin.act("Change mode", { Mode: "Authentication is observed" });
    await admin.awaits(/Would be refused.*requires credentials/);
    await admin.act("Change mode", { Mode: "Authentication is required" });
    await admin.sees(/Not possible now clients at 127.0.0.1 would be refused/);
    await admin.submit("Change mode", { Mode: "Authentication is off" });
  });

  test("alarms: take, silence, change the rule", async () => {
    await admin.open("alarms");
    await admin.awaits(/New dead letters · mailer/);
    await admin.follow("New dead letters · mailer");
    await admin.act("Take alarm");
    await admin.sees(/Taken by admin/);
    await admin.act("Silence", { Reason: "The mail server is being moved" });
    await admin.sees(/New dead letters mailer in /);
    await admin.follow("Rules");
    await admin.follow("Edit", "High lag");
    await admin.submit("Change rule", { Threshold: "50000" });
    await admin.sees(/High lag All Warning 50,000/);
  });

  test("changes: who did what", async () => {
    await admin.open("changes");
    await admin.sees(/Edit lag Alarm rule/);
    await admin.submit("Search", { Kind: "Topic", Name: "returns" });
    await admin.sees(/admin 127\.0\.0\.1\S* Delete returns.*2 → 3.*Create returns/);
  });

  test("overview: says what is wrong", async () => {
    await admin.open("/");
    await admin.awaits(/alarms need attention\. Messages wait too long · billing/);
    assert.equal(await admin.page.locator(".tile .chart").count(), 6);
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

  test("with scripts: a deleted topic, live tail, a lost connection, the keyboard, copying", async () => {
    const page = await world.window({ permissions: ["clipboard-read", "clipboard-write"] });
    await page.addInitScript("{ const wait = setTimeout; window.setTimeout = (f, ms) => wait(f, ms / 10); }"); // reloads come sooner
    await world.post("topics-new", { name: "brief" });
    await page.goto("topics/brief");
    await world.post("topics/brief/delete", { confirm: "brief" });
    await page.getByText("It may have been deleted").waitFor();

    await page.goto("messages/tail?topic=reminders&tag=urgent");
    await page.getByLabel("SQL92 filter").fill("half typed");
    await page.getByLabel("SQL92 filter").blur();
    for (const tag of ["ordinary", "urgent"]) await world.post("messages/send", { topic: "reminders", tag, body: `an ${tag} one` });
    await page.getByText("an urgent one").waitFor();
    await new Visitor(page).misses(/ordinary/);
    assert.equal(await page.getByLabel("SQL92 filter").inputValue(), "half typed");
    await page.context().setOffline(true);
    await page.getByText("The server does not answer").waitFor();
    await page.context().setOffline(false);

    await page.keyboard.type("/ledg\n");
    await page.getByRole("link", { name: "ledger" }).waitFor();
    await page.goto("messages");
    await page.getByRole("button", { name: "Copy" }).press("Enter");
    await page.getByRole("button", { name: "Copied" }).waitFor();
    assert.match(await page.evaluate(() => navigator.clipboard.readText()), /^metaq message get --key/);
    await page.context().close();
  });

  test("with scripts: every page in each language, size and theme is accessible", async () => {
    const alarm = await alarmLink();
    const lists = ["topics", "groups", "dead-letters", "delayed", "transactions", "clients", "nodes", "settings", "alarms", "applications", "people", "changes", "account"];
    const faults = await gallery(world, {
      overview: "", ...Object.fromEntries(lists.map((name) => [name, name])),
      topic: "topics/orders", group: "groups/billing", reset: "groups/ledger/reset?topic=payments&to=10m", messages: "messages?topic=notifications",
      tail: "messages/tail", send: "messages/send?topic=orders", message: await linkOn("dead-letters/mailer?reason=MAX_ATTEMPTS", "/messages/"),
      letters: "dead-letters/mailer", alarm, threads: await linkOn(alarm, "threads="), rules: "alarms/rules", silences: "alarms/silences",
      keys: "keys", "access-rules": "keys/rules?user=checkout&action=Pub&topic=orders", denials: "keys/denials",
      application: "applications/topic/clicks", unowned: "applications/unowned", search: "search?q=in", error: "topics/oders", "sign-in": "sign-in",
    });
    assert.deepEqual([...faults, ...world.problems], []);
  });

  test("dead letters: look, export, send some again", async () => {
    await admin.open("dead-letters");
    await admin.follow("mailer");
    await admin.awaits(/All retries failed – notifications 2/);
    await admin.follow("All retries failed");
    assert.deepEqual((await admin.download("Export CSV")).match(/order-\d+/g)!.sort(), ["order-101", "order-104"]);
    await admin.follow("Send again");
    await admin.sees(/To be sent 2/);
    await admin.submit("Send again", { "Messages per second": "10" });
    await admin.awaits(/Done 100% 2 0/);
    await admin.follow("Sent again · 2");
    await admin.follow(/./, "order-101");
    await admin.awaits(/Attempt 1 failed.*Became a dead letter.*Sent again.*Acknowledged/);
  });

  test("a consumer hangs at night: from the alarm's link to cause and remedy in four clicks, with signing in", async () => {
    const link = await alarmLink();
    const woken = new Visitor(await world.window({ javaScriptEnabled: false, viewport: { width: 390, height: 844 }, colorScheme: "dark" }));
    await woken.page.context().clearCookies();
    await woken.open(link);
    await woken.submit("Sign in", { User: "admin", Password: world.password });
    await woken.awaits(/Messages that hang.*orders, offset \d+.*billing-1/);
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

// It locks the shop's clients out.
story("authentication", "last", () => {
  test("from single sign-on to a send with the Java client, which ends with its application", async () => {
    const admin = await world.admin();
    await world.api("PUT", "/access/mode", { mode: "true", force: true });
    const signOn = async (name: string): Promise<Visitor> => {
      const person = await world.admin();
      await person.page.context().clearCookies();
      await person.open("applications");
      await person.follow("Use single sign-on");
      await person.submit("Login", { "Username:": name, "Password:": `${name}-password` });
      return person;
    };
    const visitor = await signOn("visitor");
    await visitor.sees(/visitor is in no group that has a role/);
    await snapshot(visitor.page, "sign-on-refused");

    const mei = await signOn("mei");
    await mei.act("Request approval", { Name: "coupons", Purpose: "Coupons of the web shop", "Messages per second": "5000" });
    await mei.sees(/asks for a review/);
    await mei.open("keys");
    await mei.act("Add service", { Name: "coupon-printer" });
    await snapshot(mei.page, "sign-on-key");
    const send = world.javaSender("coupons", "coupon-printer", await mei.page.locator("pre").first().innerText());

    await admin.open("applications/topic/coupons");
    await admin.act("Approve");
    assert.match(await send("ten percent"), /SEND_OK/);
    await mei.open("messages?topic=coupons");
    await mei.sees(/ten percent/);

    await mei.open("applications/topic/coupons");
    await mei.act("End application");
    assert.match(await send("twenty percent"), /CODE: 16 .*coupon-printer has no permission/);
    await admin.open("keys/denials");
    await admin.sees(/coupon-printer/);
    await admin.open("people");
    await admin.sees(/mei .*Developer Single sign-on/);
    await snapshot(admin.page, "sign-on-people");
  });
});
