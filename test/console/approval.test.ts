// An application from the request to the alarm about its load; the environment's name, colour and page; and undoing a change from its history.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { eventually, gallery, listen, metaq, run, snapshot, snapshots, story, type Visitor, world } from "./rig.js";

story("approval", "together", () => {
  /** What each user's own receiver has got. */
  const inbox: Record<string, string> = { "/dana": "", "/rita": "" };
  const hooks = createServer(async (request, response) => {
    const body = await text(request);
    inbox[request.url!] += `${body}\n`;
    response.end();
  });
  const told = (user: string, pattern: RegExp) => eventually(async () => pattern.exec(inbox[`/${user}`]) ?? assert.fail(`${user} got: ${inbox[`/${user}`]}`));
  let dana: Visitor, rita: Visitor;

  async function applyForCaches(rate: string, members: string): Promise<void> {
    await dana.open("applications/new");
    await dana.submit("Request approval", { Kind: "Consumer group", Name: "menu-caches", Purpose: "Menus in every till", "Messages per second": rate, Members: members, Broadcast: "Yes" });
  }

  before(async () => {
    const port = await listen(hooks);
    [dana, rita] = await Promise.all([world.person("dana", "developer"), world.person("rita", "operator")]);
    for (const name of ["dana", "rita"]) await world.api("POST", "/receivers", { name, owner: name, channel: "webhook", address: `http://127.0.0.1:${port}/${name}` });
  });

  after(async () => {
    for (const name of ["dana", "rita"]) await world.api("DELETE", `/receivers/${name}`);
    await dana.page.context().close();
    await rita.page.context().close();
    hooks.close();
  });

  test("the reviewer is notified, and sees the request and its cost", async () => {
    await applyForCaches("2000", "8");
    await dana.sees(/asks for a review/);
    assert.equal(await dana.page.getByRole("link", { name: "Approve", exact: true }).count(), 0);
    const [, link] = await told("rita", /menu-caches waits for a reviewer: 16000 deliveries a second.*?"link":"([^"]+)"/);
    await rita.open(link);
    await snapshots(rita.page, "approval-alarm");
    await rita.follow("Open application");
    await rita.follow("Approve");
    await rita.sees(/Menus in every till .*Cost 16,000 deliveries a second/);
  });

  test("a click on the old version approves nothing, and shows what has changed", async () => {
    await applyForCaches("9000", "5000");
    await rita.submit("Approve");
    await rita.sees(/nothing was decided.*Changed while it waited .*Deliveries per second 16,000 45,000,000/);
    await snapshot(rita.page, "approval-changed");
    assert.equal((await world.api<{ state: string }>("GET", "/applications/group/menu-caches")).state, "pending");
    await told("rita", /menu-caches waits for a reviewer: 45000000 deliveries a second/);
    assert.deepEqual(await gallery(world, { "approval-review": "applications/group/menu-caches/approve" }), []);
  });

  test("the applicant is notified of each decision", async () => {
    await rita.open("applications/group/menu-caches");
    await rita.act("Reject", { Comment: "Use fewer members" });
    await told("dana", /rita has rejected the application for group menu-caches\. Comment: Use fewer members/);
    await applyForCaches("2000", "8");
    await rita.page.reload();
    await rita.act("Approve");
    await told("dana", /rita has approved the application for group menu-caches\./);
    assert.doesNotMatch(inbox["/dana"], /review-pending/);
  });

  test("the owner is notified of more than was declared", async () => {
    await world.post("alarms/rules/edit", { kind: "declaration-exceeded", subject: "topic/menus", threshold: "100", for: "0" });
    await dana.open("applications/new");
    await dana.submit("Request approval", { Name: "menus", Purpose: "Menus", "Messages per second": "1000", "Bytes per message": "100" });
    let sending = true;
    const load = (async () => {
      while (sending) await world.api("POST", "/topics/menus/messages", { menu: "soup ".repeat(2000) });
    })();
    try {
      await told("dana", /The messages of topic menus have \d+ bytes on average; approved: 100/);
      await dana.awaits(/Declared and measured .*Bytes per message 100 [\d,.]+ Exceeded/);
      await snapshots(dana.page, "approval-exceeded");
    } finally {
      sending = false;
      await load;
    }
  });
});

story("the environment", "alone", () => {
  let admin: Visitor, original: object;
  const badge = async () => (await admin.page.locator("header .environment").innerText()).replace(/\s+/g, " ");
  const colour = () => admin.page.locator("header .environment").evaluate((e) => getComputedStyle(e).backgroundColor);

  before(async () => {
    original = await world.api("GET", "/environment");
    admin = await world.admin();
  });

  after(() => world.api("PUT", "/environment", original));

  test("production is named on every page, in a colour of its own", async () => {
    await admin.open("topics");
    assert.equal(await badge(), "Environment staging");
    const staging = await colour();
    await admin.click(admin.page.locator("header .environment"));
    await admin.follow("Edit");
    await admin.submit("Edit", { Name: "prod-eu", Mode: "Controlled environment" });
    await admin.sees(/type the present name of the environment: staging/);
    await admin.submit("Edit", { Confirmation: "staging" });
    await admin.sees(/Name prod-eu Mode Controlled environment Production Yes/);
    for (const address of ["topics/orders/delete", "nothing"]) {
      await admin.open(address);
      assert.equal(await badge(), "Production prod-eu");
      assert.match(await admin.page.title(), /prod-eu/);
      assert.notEqual(await colour(), staging);
    }
  });

  test("the history has a removed rule and the former name", async () => {
    await admin.open("environment");
    await admin.act("Remove");
    await admin.sees(/There are no rules/);
    await admin.open("changes?kind=environment");
    await admin.sees(/name: staging → prod-eu/);
    await admin.follow("Edit");
    await admin.sees(/To undo Set the values before\..*"check":"rate".*"max":1000/);
    const change = admin.page.url();
    await admin.open("environment");
    await admin.act("Add rule", { Limit: "1000" });
    await admin.sees(/Messages per second All at most 1,000 A reviewer decides/);
    assert.deepEqual(await gallery(world, { environment: "environment", change }), []);
  });

  test("the commands in the history undo a reset on every shard", async () => {
    await world.api("PUT", "/environment", original);
    await world.api("POST", "/topics", { name: "receipts", queues: 1 });
    await world.api("POST", "/groups", { name: "archive" });
    for (let i = 0; i < 6; i++) await world.api("POST", "/topics/receipts/messages", { receipt: i });
    const offsets = () => world.api<{ items: { offset: number }[] }>("GET", "/groups/archive/offsets/receipts").then((page) => page.items.map((q) => q.offset));
    await world.api("POST", "/groups/archive/reset", { topic: "receipts", to: "latest" });
    const consumed = await offsets();
    await world.api("POST", "/groups/archive/reset", { topic: "receipts", to: "earliest" });
    assert.notDeepEqual(await offsets(), consumed);

    const { secret } = await world.api<{ secret: string }>("POST", "/tokens", { name: "undo", scope: "operator" });
    for (const shard of ["broker-a", "broker-b", "broker-c"]) {
      await admin.open("changes?kind=group&name=archive");
      await admin.follow("Reset offsets", shard);
      const [, ...words] = (await admin.page.locator("pre").first().innerText()).replaceAll("'", "").split(" ");
      assert.deepEqual(await once(run("undo", "env", `METAQ_TOKEN=${secret}`, metaq, ...words, "--server", world.address), "exit"), [0, null]);
    }
    assert.deepEqual(await offsets(), consumed);
    await snapshots(admin.page, "change-of-offsets");
  });
});
