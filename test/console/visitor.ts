import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import type { Locator, Page } from "playwright-core";
import { eventually } from "./cluster.js";

/** Somebody who uses the console by the words on its pages. */
export class Visitor {
  clicks = 0;

  constructor(readonly page: Page) {}

  async open(address: string): Promise<void> {
    await this.page.goto(address);
  }

  /** Follows the first link with a name, in the row that has a text if one is given. */
  follow(name: string | RegExp, row?: string | RegExp): Promise<void> {
    const within = row ? this.page.locator("tr", { hasText: row }) : this.page.locator("main");
    return this.click(within.getByRole("link", { name, exact: true }).first());
  }

  /** Fills in fields by their labels, and presses a button. */
  async submit(button: string, fields: Record<string, string> = {}): Promise<void> {
    for (const [label, value] of Object.entries(fields)) {
      const field = this.page.getByLabel(label, { exact: true });
      await ((await field.locator("option").count()) ? field.selectOption({ label: value }) : field.fill(value));
    }
    await this.click(this.page.getByRole("button", { name: button, exact: true }));
  }

  /** Follows the link to an action, and confirms it. */
  async act(name: string, fields: Record<string, string> = {}, row?: string): Promise<void> {
    await this.follow(name, row);
    await this.submit(name, fields);
  }

  async click(target: Locator): Promise<void> {
    this.clicks++;
    await Promise.all([this.page.waitForEvent("load"), target.click()]);
  }

  async download(name: string): Promise<string> {
    const [file] = await Promise.all([this.page.waitForEvent("download"), this.page.getByRole("link", { name }).click()]);
    return readFileSync(await file.path(), "utf8");
  }

  async text(): Promise<string> {
    return (await this.page.locator("main").innerText()).replace(/\s+/g, " ");
  }

  async sees(pattern: RegExp): Promise<void> {
    assert.match(await this.text(), pattern);
  }

  async misses(pattern: RegExp): Promise<void> {
    assert.doesNotMatch(await this.text(), pattern);
  }

  /** Reloads the page until it shows something. */
  async awaits(pattern: RegExp): Promise<void> {
    if (pattern.test(await this.text())) return;
    await eventually(() => this.page.reload().then(() => this.sees(pattern)));
  }
}
