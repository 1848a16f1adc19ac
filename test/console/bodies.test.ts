// By default, a viewer sees a message without its body and user properties.
import { test } from "node:test";
import { snapshot, story, world } from "./rig.js";

story("restricted bodies", "alone", () => {
  test("a viewer sees all of a message but its contents, and the administrator's look is audited", async () => {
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
    await admin.open("changes?class=changes&name=payslips");
    await admin.sees(/Create.*payslips/);
    await admin.misses(/count: 1/);
  });

  test("the checklist names each miss with its command", async () => {
    const admin = await world.admin();
    await admin.open("settings/checklist");
    await admin.sees(/tls-mode\s+Missed.*--set tls-mode=enforcing.*restrict-bodies\s+Passed/s);
    await snapshot(admin.page, "checklist");
  });
});
