// The programs that the tests start, and a cluster of three nodes with three shards.
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { openSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { setTimeout } from "node:timers/promises";

export const patience = 60_000;

/** Tries until there is no error. */
export async function eventually<T>(attempt: () => Promise<T>): Promise<T> {
  for (const end = Date.now() + patience; ; await setTimeout(200)) {
    try {
      return await attempt();
    } catch (error) {
      if (Date.now() > end) throw error;
    }
  }
}

export const metaq = process.env.METAQ_BIN ?? "out/metaq";

/** The server takes every variable that begins with METAQ_ for a setting. */
const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("METAQ_")));
const children = new Set<ChildProcess>();
const logs = new Set<string>();
process.on("exit", () => children.forEach((child) => child.kill("SIGKILL")));

/** Starts a program whose standard error goes to out/LOG.log. A restart appends to that file. */
export function run(log: string, program: string, ...args: string[]): ChildProcess {
  if (!logs.has(log)) rmSync(`out/${log}.log`, { force: true });
  logs.add(log);
  const child = spawn(program, args, { env, stdio: ["pipe", "pipe", openSync(`out/${log}.log`, "a")] });
  children.add(child);
  return child;
}

async function kill(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.kill(signal)) await once(child, "exit");
  children.delete(child);
}

/** Ends all programs, the newest first. */
export async function killAll(): Promise<void> {
  for (const child of [...children].reverse()) await kill(child, "SIGKILL");
}

/** The ports for Kafka's and RabbitMQ's clients are so much higher than a node's own. */
const kafkaOffset = 3;
const amqpOffset = 6;

function above(node: string, offset: number): string {
  const [host, port] = node.split(":");
  return `${host}:${Number(port) + offset}`;
}

/** Finds free ports for three nodes below the ephemeral range, so that no connection takes the port of a node that is down. */
async function freeAddresses(): Promise<string[]> {
  const first = randomInt(20_000, 30_000);
  const ports = [first, first + 1, first + 2];
  for (const port of ports.flatMap((own) => [own, own + kafkaOffset, own + amqpOffset])) {
    const probe = createServer();
    await once(probe.listen(port, "127.0.0.1"), "listening");
    await once(probe.close(), "close");
  }
  return ports.map((port) => `127.0.0.1:${port}`);
}

/** Three nodes on loopback, each in a zone of its own. A node is named by its address. */
export class Cluster {
  private settings: string[] = [];
  private readonly running = new Map<string, ChildProcess>();

  private constructor(
    readonly nodes: string[],
    private readonly folder: string,
  ) {}

  static async plan(folder: string): Promise<Cluster> {
    return new Cluster(await eventually(freeAddresses), folder);
  }

  /** The nodes that run. */
  live(): string[] {
    return [...this.running.keys()];
  }

  kafkaAddress(node: string): string {
    return above(node, kafkaOffset);
  }

  amqpAddress(node: string): string {
    return above(node, amqpOffset);
  }

  dataFolder(node: string): string {
    return `${this.folder}/data-${this.nodes.indexOf(node) + 1}`;
  }

  /** Starts the nodes that do not run, and waits until all are ready. Settings are kept for later starts. */
  async start(settings = this.settings): Promise<void> {
    this.settings = settings;
    for (const [i, node] of this.nodes.entries()) {
      if (this.running.has(node)) continue;
      const own = [`data=${this.dataFolder(node)}`, `broker-port=${node.split(":")[1]}`, `zone=zone-${"abc"[i]}`];
      own.push(`kafka-port=${this.kafkaAddress(node).split(":")[1]}`, `amqp-port=${this.amqpAddress(node).split(":")[1]}`);
      const flags = [...own, ...settings].map((setting) => `--set=${setting}`);
      this.running.set(node, run(`metaq-${i + 1}`, metaq, "server", "--join", this.nodes.join(), ...flags));
    }
    for (const node of this.nodes) await eventually(async () => assert.ok((await fetch(`http://${node}/readyz`)).ok));
  }

  async stop(node: string, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    await kill(this.running.get(node)!, signal);
    this.running.delete(node);
  }
}
