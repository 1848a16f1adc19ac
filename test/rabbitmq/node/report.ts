import { existsSync } from "node:fs";

/** Tells the test what has happened; README.md has the events. */
export function report(flow: string, event: string, detail: unknown = ""): void {
  console.log(`@ ${flow} ${event} ${detail}`);
}

export const stopped = (): boolean => existsSync("stop");
