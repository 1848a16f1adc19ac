// A cluster on loopback, the shop's clients, and a browser.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import type { AddressInfo, Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";
import { Cluster, eventually, killAll, patience, run } from "./cluster.js";
import { Visitor } from "./visitor.js";

export const large = { width: 1440, height: 900 };

interface ShardStatus {
  leader: string;
  preferred?: string;
  survives: number;
}

/** Listens on any free port of loopback, and returns it. */
export async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

export class World {
  /** The node that the browser uses. It does not lead the first shard, so every request is forwarded. */
  address = "";
  origin = "";
  password = "";
  cluster!: Cluster;
  /** Errors of scripts, and what the content security policy has blocked. */
  readonly problems: string[] = [];
  private session = "";
  private browser?: Browser;
  readonly folder = mkdtempSync(join(tmpdir(), "metaq-console-"));

  async start(): Promise<void> {
    this.cluster = await Cluster.plan(this.folder);
    this.address = this.cluster.nodes[2];
    this.origin = `http://${this.address}`;
    const provider = run("provider", "out/provider", `${this.origin}/console/sign-on/done`);
    const [issuer] = await once(createInterface(provider.stdout!), "line", { signal: AbortSignal.timeout(patience) });
    writeFileSync(`${this.folder}/oidc-secret`, "client-secret-of-the-test\n");
    await this.cluster.start(["sample-interval=1s", "alarm-allow=127.0.0.1", "durability=async", "segment-bytes=64MiB", `external-url=${this.origin}`,
      `oidc-issuer=${issuer}`, "oidc-client-id=metaq", `oidc-client-secret-file=${this.folder}/oidc-secret`, "oidc-roles=staff=viewer;shop=developer",
      ...["nameserver", "vip", "grpc", "http"].map((name) => `${name}-port=-1`)]);
    await this.settle();

    this.password = (await this.api<{ password: string }>("POST", "/access/init", { name: "admin" })).password;
    this.session = await this.signIn("admin", this.password);
    await this.post("alarms/rules/edit", { kind: "disk", threshold: "99", for: "60" }); // how full this machine is should not show
    await this.api("PUT", "/environment", { name: "staging", mode: "trial", rules: [{ check: "rate", max: 1000 }] });
    for (const [kind, name, rate] of [["topic", "orders", "50"], ["topic", "refunds", "5"], ["group", "billing", "50"], ["topic", "clicks", "20000"]]) {
      await this.post("applications/new", { kind, name, rate, owner: "admin", purpose: `The web shop's ${name}`, bytes: "512", members: "2" });
    }
    await once(run("shop", "out/shop", this.cluster.nodes.join(";")).stdout!, "data", { signal: AbortSignal.timeout(patience) });
    this.browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args: ["--disable-gpu", "--disable-quic"] });
  }

  async stop(): Promise<void> {
    await this.browser?.close();
    await killAll();
    rmSync(this.folder, { recursive: true });
  }

  private async shards(): Promise<ShardStatus[]> {
    return (await this.api<{ shards: ShardStatus[] }>("GET", "/cluster")).shards;
  }

  /** Waits until each of the three shards has its preferred leader and three voters, and the browser's node does not lead the first. */
  async settle(): Promise<void> {
    await eventually(async () => {
      const shards = await this.shards();
      assert.deepEqual(shards.map((s) => s.leader === s.preferred && s.survives === 1), [true, true, true], JSON.stringify(shards));
      if (shards[0].leader !== this.address) return;
      await this.api("POST", "/cluster/move-leader", { node: this.cluster.nodes[0] });
      assert.fail("the browser's node led the first shard");
    });
  }

  /** Kills the leader of the control shard, runs a function once all shards have a leader, and starts the node again. For stories that run alone. */
  async failOver(meanwhile: () => Promise<void>): Promise<void> {
    await this.settle();
    const [{ leader }] = await this.shards();
    await this.cluster.stop(leader);
    try {
      await eventually(async () => assert.ok((await this.shards()).every((s) => s.leader && s.leader !== leader)));
      await meanwhile();
    } finally {
      await this.cluster.start();
      await this.settle();
    }
  }

  /** Starts a producer of the official Java client. The result sends a message, and returns the outcome. */
  javaSender(topic: string, accessKey: string, secret: string): (body: string) => Promise<string> {
    const java = run("java", "java", "-Xmx200m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", `-Duser.home=${this.folder}`, "-cp", process.env.JAVA_CLASSPATH!,
      "Sender.java", this.address, topic, accessKey, secret);
    const lines = createInterface(java.stdout!)[Symbol.asyncIterator]();
    return async (body) => {
      java.stdin!.write(`${body}\n`);
      for (let line = await lines.next(); !line.done; line = await lines.next()) {
        if (line.value.startsWith("outcome: ")) return line.value;
      }
      assert.fail("the Java client has ended: see out/java.log");
    };
  }

  private async request(path: string, method: string, type: string, body?: string): Promise<Response> {
    const headers = { "content-type": type, cookie: `metaq_session=${this.session}` };
    const response = await fetch(this.origin + path, { method, headers, body, redirect: "manual" });
    if (response.status >= 400) assert.fail(`${path}: ${await response.text()}`);
    return response;
  }

  async api<T>(method: string, path: string, body?: object): Promise<T> {
    const response = await this.request(`/api/v1${path}`, method, "application/json", JSON.stringify(body));
    return JSON.parse((await response.text()) || "null");
  }

  /** Submits a form of the console without the browser. */
  post(address: string, form: Record<string, string>): Promise<Response> {
    return this.request(`/console/${address}`, "POST", "application/x-www-form-urlencoded", new URLSearchParams(form).toString());
  }

  /** Opens a window in which the administrator is signed in. */
  async window(options: BrowserContextOptions = {}): Promise<Page> {
    const context = await this.browser!.newContext({ baseURL: `${this.origin}/console/`, viewport: large, locale: "en", ...options });
    context.setDefaultTimeout(patience);
    await context.addCookies([{ name: "metaq_session", value: this.session, url: this.origin }]);
    const page = await context.newPage();
    page.on("pageerror", (error) => this.problems.push(error.message));
    page.on("console", (line) => /Content.Security.Policy/i.test(line.text()) && this.problems.push(line.text()));
    return page;
  }

  /** Opens a window without scripts for the administrator. */
  async admin(options: BrowserContextOptions = {}): Promise<Visitor> {
    return new Visitor(await this.window({ javaScriptEnabled: false, ...options }));
  }

  /** Adds a user, and opens a window without scripts in which that user is signed in. */
  async person(name: string, role: "viewer" | "developer" | "operator" | "administrator"): Promise<Visitor> {
    const { password } = await this.api<{ password: string }>("POST", "/users", { name, role });
    const person = await this.admin();
    await person.page.context().addCookies([{ name: "metaq_session", value: await this.signIn(name, password), url: this.origin }]);
    return person;
  }

  private async signIn(name: string, password: string): Promise<string> {
    const response = await this.post("sign-in", { name, password });
    return /metaq_session=([^;]+)/.exec(response.headers.get("set-cookie")!)![1];
  }

  /** Makes the group billing hang, with an alarm that does not wait for ten minutes. */
  async poison(): Promise<void> {
    await this.post("alarms/rules/edit", { kind: "lag-age", subject: "billing", threshold: "4", for: "0" });
    await this.post("messages/send", { topic: "orders", tag: "poison", keys: "order-666", body: '{"order":666,"total":-1}' });
  }
}
