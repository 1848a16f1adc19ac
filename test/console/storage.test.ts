// The page Storage: a topic that is kept for ever, an archive that fails, and giving up what the archive lacks.
import assert from "node:assert/strict";
import { renameSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { gallery, story, world } from "./rig.js";

/** Sends a little more than a segment to one queue. */
async function fillSegment(): Promise<void> {
  const entry = { text: "x".repeat(3 << 20) };
  for (let i = 0; i < 23; i++) await world.api("POST", "/topics/audit-trail/messages?order_key=one", entry);
}

// Retention deletes the messages of the other stories.
story("storage", "last", () => {
  test("the archive's bytes are shown, and messages that it cannot take are given up", async () => {
    const archive = `${world.folder}/archive`;
    await world.api("PATCH", "/settings", { archive, "retention-bytes": "128MiB" });
    await world.post("applications/new", { kind: "topic", name: "audit-trail", rate: "5", owner: "admin", purpose: "Who did what", bytes: "512" });
    await world.api("PATCH", "/topics/audit-trail", { attributes: { "retention.time": "forever" } });
    await fillSegment();
    const admin = await world.admin();
    await admin.open("storage");
    await admin.awaits(/audit-trail \S+ MiB \S+ MiB – [\d.]+ KiB admin For ever /);

    renameSync(archive, `${archive}-away`);
    writeFileSync(archive, "");
    await fillSegment();
    await fillSegment();
    await admin.awaits(/Old segments stay on the disks until the archive has their messages.* Failing .*not a directory/);
    assert.deepEqual(await gallery(world, { storage: "storage", "storage-give-up": "storage/give-up", "topic-purge": "topics/audit-trail/purge" }), []);
    await admin.follow("Give up these messages");
    await admin.sees(/This cannot be undone.* audit-trail [1-9]\d /);
    await admin.submit("Give up these messages");
    await admin.open("changes?kind=shard");
    await admin.awaits(/Give up unarchived messages/);
  });
});
