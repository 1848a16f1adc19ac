// The setting restrict-bodies: a viewer sees a message without its body and user properties.
import { after, test } from "node:test";
import { snapshot, story, world } from "./rig.js";

story("restricted bodies", "alone", () => {
  after(() => world.api("PATCH", "/settings", { "restrict-bodies": "unset" }));

  test("a viewer sees all of a message but its contents, and the administrator's look is audited", async () => {
    await world.api("PATCH", "/settings", { "restrict-bodies": "true" });
    await world.api("POST", "/topics", { name: "payslips", queues: 1 });
    const sent = await world.api<{ position: number }>("POST", "/topics/payslips/messages?shard=broker-a&tag=march&property=iban=DE02", { net: 4321 });
    const viewer = await world.person("auditor", "viewer");
    await viewer.open("messages?topic=payslips");
    await viewer.sees(/march.*\(hidden\)/);
    await viewer.open(`messages/broker-a/${sent.position}`);
    await viewer.sees(/The body is hidden.*User properties are hidden/);
    await viewer.misses(/"net"|DE02/);
    await snapshot(viewer.page, "hidden-body");

    const admin = await world.admin();
    await admin.open(`messages/broker-a/${sent.position}`);
    await admin.sees(/"net": 4321/);
    await admin.open("changes");
    await admin.sees(/Read messages.*payslips/);
  });
});
