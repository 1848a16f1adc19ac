// The import of a broker, as its importer reports it: the notice on the overview, the card among the nodes, and the audit trail.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, gallery, story, world } from "./rig.js";

story("imports", "alone", () => {
  test("the overview leads to the progress of each broker, until the import is abandoned", async () => {
    await world.settle();
    const brokers = {
      "rocket-east": { messages: 48_200_000, lag: 17_350_000, expired: 1200 },
      "rocket-west": { messages: 9_000_000, lag: 40, problem: "the source's broker does not answer: connection refused" },
    };
    for (const [shard, progress] of Object.entries(brokers)) { // before the switch nobody connects to these addresses
      await eventually(() => world.api("POST", "/imports", { shard, nameservers: [world.address], cluster: "Old", address: `${shard}.test:10911` }));
      await eventually(() => world.api("PATCH", `/imports/${shard}`, { progress }));
    }
    const admin = await world.admin();
    await admin.open("");
    await admin.awaits(/Being imported from RocketMQ: rocket-east, rocket-west The importer reports a problem/);
    await admin.follow("See the progress");
    await admin.sees(/rocket-east.test:10911 Following .* 64% 17,350,000 1,200 0 .*rocket-west.test:10911 Following .* 99% 40 0 0 .*connection refused/);
    assert.deepEqual(await gallery(world, { "import-overview": "", "import-nodes": "nodes" }), []);

    for (const shard of Object.keys(brokers)) {
      await eventually(async () => {
        const { items } = await world.api<{ items: { shard: string }[] }>("GET", "/imports");
        if (items.some((i) => i.shard === shard)) await world.api("POST", `/imports/${shard}/abandon`);
      });
    }
    await world.settle();
    await admin.open("changes?kind=shard");
    await admin.awaits(/Abandon import rocket-west .*Begin import rocket-east/);
  });
});
