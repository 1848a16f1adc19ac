// Pages work without this script. It reloads what moves, and adds copy buttons, pickers, selection and the key "/" for the search.

const blocks = document.getElementById("blocks");
const pause = document.getElementById("pause");
const stale = document.getElementById("stale");
const words = document.body.dataset;
const focusable = "a, button, input, select, pre, summary, .graph";
let paused = false;

function addCopyButtons() {
  for (const box of blocks.querySelectorAll(".code")) {
    const button = Object.assign(document.createElement("button"), { className: "button", textContent: words.copy });
    button.addEventListener("click", async () => {
      if (navigator.clipboard) {
        await navigator.clipboard.writeText(box.firstChild.textContent);
      } else { // over plain HTTP
        getSelection().selectAllChildren(box.firstChild);
        document.execCommand("copy");
      }
      button.textContent = words.copied;
    });
    box.append(button);
  }
}

// Nothing is replaced under somebody who types, selects or clicks.
function busy() {
  return paused || document.hidden || !getSelection().isCollapsed || blocks.querySelector(":active, form :focus, .selection :checked");
}

// Tells a fold from the others of a page, also after cards have come or gone.
function foldName(fold) {
  return `${fold.parentElement.tagName} ${fold.closest(".card")?.querySelector("h2")?.textContent}`;
}

async function reload() {
  const response = await fetch(location.href, { signal: AbortSignal.timeout(30_000) });
  // The session has ended, or what the page shows is forbidden or deleted: the server has a page that says so.
  if (response.redirected || [403, 404].includes(response.status)) return location.reload();
  if (!response.ok) throw new Error(response.statusText);
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  if (page.title !== document.title) return location.reload(); // the trouble that this page reports is over
  const fresh = page.getElementById("blocks");
  stale.hidden = true;
  if (busy()) return;
  const focus = [...blocks.querySelectorAll(focusable)].indexOf(document.activeElement);
  blocks.dataset.refresh = fresh.dataset.refresh;
  const [buttons, freshButtons] = [document, page].map((root) => [...root.querySelectorAll(".heading .actions > a")]);
  if (String(buttons.map((a) => a.outerHTML)) !== String(freshButtons.map((a) => a.outerHTML))) {
    for (const button of buttons) button.remove();
    pause.parentElement.append(...freshButtons);
  }
  for (const field of blocks.querySelectorAll("form :is(input, select)[id]")) { // keeps what was typed and not submitted
    fresh.querySelector(`#${field.id}`)?.replaceWith(field);
  }
  const unfolded = [...blocks.querySelectorAll(".fold[open]")].map(foldName);
  for (const fold of fresh.querySelectorAll(".fold")) fold.open = unfolded.includes(foldName(fold));
  const { scrollLeft, scrollTop } = blocks.querySelector(".graph") ?? {};
  blocks.replaceChildren(...fresh.childNodes);
  blocks.querySelector(".graph")?.scrollTo(scrollLeft, scrollTop);
  addCopyButtons();
  blocks.querySelectorAll(focusable)[focus]?.focus({ preventScroll: true });
}

async function keepFresh() {
  pause.hidden = false;
  while (blocks.dataset.refresh > 0) {
    await new Promise((resolve) => setTimeout(resolve, blocks.dataset.refresh * 1000));
    if (!busy()) await reload().catch(() => (stale.hidden = false));
  }
  pause.hidden = true;
}

pause?.addEventListener("click", () => {
  paused = pause.classList.toggle("paused");
  [pause.textContent, pause.dataset.other] = [pause.dataset.other, pause.textContent];
});
document.addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.target.matches("input, textarea, select")) return;
  event.preventDefault();
  document.getElementById("search")?.focus();
});

async function suggest(field) {
  const typed = field.value;
  const response = await fetch(`${field.dataset.suggest}?q=${encodeURIComponent(typed)}`);
  const names = await response.json();
  if (field.value === typed) field.list.replaceChildren(...names.map((name) => new Option("", name)));
}

// The listeners are on the container, because a reload replaces its content.
blocks.addEventListener("input", ({ target }) => {
  if (target.form?.matches(".filters")) blocks.querySelector(".dialog button:not([type])")?.setAttribute("disabled", ""); // its dry run had other values
  if (target.dataset.suggest) {
    suggest(target).catch(() => {}); // the name can still be typed
  } else if (target.matches(".with-calendar [type=datetime-local]")) {
    target.parentElement.firstElementChild.value = target.value.replace("T", " ");
  } else if (target.matches(".selection [data-all]")) {
    for (const box of target.form.querySelectorAll("[type=checkbox]")) box.checked = target.checked;
  }
});
// A button for all rows acts on the ticked ones, if there are any.
document.addEventListener("click", (event) => {
  const link = event.target.closest("a.button");
  const format = new URLSearchParams(link?.search).get("format") ?? "";
  const twin = [...blocks.querySelectorAll(".selection:has(tbody :checked) [formaction]")]
    .find((button) => new URL(button.formAction).pathname === link?.pathname && button.value === format);
  if (!twin) return;
  event.preventDefault();
  twin.click();
});
blocks.addEventListener("click", ({ target }) => target.closest(".with-calendar button")?.nextElementSibling.showPicker());

addCopyButtons();
if (pause) keepFresh();
