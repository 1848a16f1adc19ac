// What a test file imports. All files share one world, which main.ts starts.
import { World } from "./world.js";

export { eventually, metaq, run } from "./cluster.js";
export { gallery, phone, snapshot, snapshots, tooLong } from "./gallery.js";
export { Visitor } from "./visitor.js";
export { listen } from "./world.js";

export const world = new World();

/**
 * When a story runs, in this order:
 * - first: alone, in a world that no test has changed.
 * - together: beside other such stories. It uses names of its own, changes nothing that the cluster has only once, and asserts nothing about totals.
 * - alone: one story at a time. It may change the environment or stop nodes, and restores both.
 * - last: alone, and it need not restore anything.
 */
export type Phase = "first" | "together" | "alone" | "last";

export const stories: { name: string; phase: Phase; define: () => void }[] = [];

/** Declares tests that run in order. The function calls test, before and after of node:test. */
export function story(name: string, phase: Phase, define: () => void): void {
  stories.push({ name, phase, define });
}
