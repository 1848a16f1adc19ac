// Runs the stories of the test files that the arguments name, or of all, against one world.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { type Phase, stories, world } from "./rig.js";

const names = process.argv.length > 2 ? process.argv.slice(2) : readdirSync(".").filter((file) => file.endsWith(".test.ts"));
for (const name of names) await import(`./${name.replace(/\.test\.ts$/, "")}.test.js`);

function define(phase: Phase): void {
  for (const story of stories) {
    if (story.phase === phase) describe(story.name, { concurrency: 1 }, story.define);
  }
}

describe("three nodes", () => {
  before(() => world.start());
  after(() => world.stop());
  define("first");
  describe("side by side", { concurrency: 4 }, () => define("together"));
  define("alone");
  define("last");
  test("no script has failed, and the content security policy has blocked nothing", () => assert.deepEqual(world.problems, []));
});
