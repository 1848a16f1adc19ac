// Screenshots and accessibility checks.
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import axe from "axe-core";
import type { Page } from "playwright-core";
import { large, type World } from "./world.js";

const folder = process.env.SCREENSHOTS ?? "out/screenshots";
const locales = ["en", "zh"];
export const phone = { width: 390, height: 844 };
const sizes = { large, small: phone };
const themes = ["light", "dark"] as const;
/** Between them, these have each language, size and theme. */
const audited = ["en-large-light", "zh-small-dark"];
const allVariants = locales.flatMap((l) => Object.keys(sizes).flatMap((s) => themes.map((t) => `${l}-${s}-${t}`)));
/** A screenshot takes longer than the checks of a page, so all variants are taken only on request. */
const photographed = process.env.SCREENSHOTS ? allVariants : audited;

async function violations(page: Page): Promise<string[]> {
  await page.evaluate(axe.source);
  const results = await page.evaluate<axe.AxeResults>("axe.run({ resultTypes: ['violations'], preload: false })");
  return results.violations.map((v) => `${v.id}: ${v.nodes[0].html} ${v.nodes[0].failureSummary}`);
}

/** Whether a page in the window of a phone is longer than five screens. */
export async function tooLong(page: Page): Promise<boolean> {
  return (await page.evaluate(() => document.documentElement.scrollHeight)) > 5 * phone.height;
}

async function inLanguage(world: World, locale: string, pages: Record<string, string>): Promise<string[]> {
  const page = await world.window({ locale });
  await page.addInitScript("Object.defineProperty(document, 'hidden', { value: true })"); // pages do not reload themselves
  const faults: string[] = [];
  for (const [name, address] of Object.entries(pages)) {
    if (name === "sign-in") await page.context().clearCookies();
    if ((await page.goto(address))!.ok() === (name === "error")) faults.push(`${name}: wrong status`);
    for (const [size, viewport] of Object.entries(sizes)) {
      await page.setViewportSize(viewport);
      const overflows = await page.locator("html, .card").evaluateAll((all) => all.some((e) => e.scrollWidth > e.clientWidth));
      if (overflows) faults.push(`${name}-${locale}-${size}: scrolls sideways`);
      if (viewport === phone && (await tooLong(page))) faults.push(`${name}-${locale}-${size}: is longer than five screens`);
      for (const colorScheme of themes) {
        const variant = `${locale}-${size}-${colorScheme}`;
        if (!photographed.includes(variant)) continue;
        await page.emulateMedia({ colorScheme });
        await page.screenshot({ path: `${folder}/${name}-${variant}.jpg`, fullPage: true, caret: "initial" });
        if (audited.includes(variant)) faults.push(...(await violations(page)).map((v) => `${name}-${variant}: ${v}`));
      }
    }
  }
  await page.context().close();
  return faults;
}

const pictured: string[] = [];

/** Photographs and checks pages, given by name and address, adds them to an index, and returns their faults. The page sign-in comes last. */
export async function gallery(world: World, pages: Record<string, string>): Promise<string[]> {
  const faults = await Promise.all(locales.map((locale) => inLanguage(world, locale, pages)));
  const picture = (file: string): string => `<a href="${file}"><img src="${file}" alt="${file}" height="300"></a>`;
  pictured.push(...Object.keys(pages));
  const sections = pictured.map((name) => `<h2>${name}</h2>${photographed.map((v) => picture(`${name}-${v}.jpg`)).join("\n")}`);
  writeFileSync(`${folder}/index.html`, `<!doctype html><title>The console</title>\n${sections.join("\n")}`);
  console.log(`${sections.length * photographed.length} screenshots: ${resolve(folder, "index.html")}`);
  return faults.flat();
}

/** Photographs one step of a story. */
export async function snapshot(page: Page, name: string): Promise<void> {
  await page.screenshot({ path: `${folder}/${name}.png`, fullPage: true, caret: "initial" });
}

/** Photographs the page in English and in Chinese, as NAME-en.png and NAME-zh.png. The page is loaded again. */
export async function snapshots(page: Page, name: string): Promise<void> {
  const address = page.url();
  for (const language of ["zh", "en"]) {
    await page.context().addCookies([{ name: "metaq_language", value: language === "zh" ? "zh-Hans" : language, url: new URL(address).origin }]);
    await page.goto(address);
    await snapshot(page, `${name}-${language}`);
  }
}
