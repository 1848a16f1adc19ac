// Takes the README's picture: the overview, soon after a consumer has begun to hang.
import { setTimeout } from "node:timers/promises";
import { World } from "./world.js";

const world = new World();
try {
  await world.start();
  await setTimeout(35_000); // for the charts to fill
  await world.poison();
  await setTimeout(25_000);
  const page = await world.window({ viewport: { width: 1320, height: 680 } });
  await page.goto("");
  await page.screenshot({ path: process.argv[2] });
} finally {
  await world.stop();
}
