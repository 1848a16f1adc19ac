// Limits and breakers: set a limit and see whom it slows; hold and resume the delivery to a group.
import assert from "node:assert/strict";
import { test } from "node:test";
import { gallery, story, world } from "./rig.js";

story("limits", "together", () => {
  test("a limit that is set on the page slows a sender, and the page says so", async () => {
    await world.api("POST", "/topics", { name: "banner-clicks", queues: 1 });
    const admin = await world.admin();
    await admin.open("limits");
    await admin.follow("Set limits");
    await admin.submit("Continue", { Name: "banner-clicks" });
    await admin.submit("Set limits", { "Messages a second": "0" });
    await admin.sees(/limit.messages/);
    await admin.submit("Set limits", { "Messages a second": "3", "Largest body": "64KiB", Importance: "Low" });
    await admin.sees(/banner-clicks Topic 3 – 64 KiB – Low/);
    for (let i = 0; i < 5; i++) await world.api("POST", "/topics/banner-clicks/messages?shard=broker-a", { page: i });
    await admin.awaits(/banner-clicks Topic Messages a second Senders wait broker-a 1(\.0+)?\/s/);
  });

  test("an operator holds and resumes the delivery to a group", async () => {
    await world.api("POST", "/groups", { name: "statistics", attributes: { "breaker.mode": "hold" } });
    const admin = await world.admin();
    await admin.open("groups/statistics");
    await admin.act("Hold delivery");
    await admin.sees(/Delivery held The breaker is open.*By an operator.*Opened/);
    assert.deepEqual(await gallery(world, { limits: "limits", breaker: "groups/statistics" }), []);
    await admin.act("Resume delivery");
    await admin.misses(/Delivery held/);
    await admin.sees(/Closed .*Opened/);
  });
});
