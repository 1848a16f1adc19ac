// Pages work without this script. It reloads what moves, and adds copy buttons and the key "/" for the search.

const blocks = document.getElementById("blocks");
const pause = document.getElementById("pause");
const stale = document.getElementById("stale");
const words = document.body.dataset;
const focusable = "a, button, input, select, pre";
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
  return paused || document.hidden || !getSelection().isCollapsed || blocks.querySelector(":active, form :focus");
}

async function reload() {
  const response = await fetch(location.href, { signal: AbortSignal.timeout(30_000) });
  // The session has ended, or what the page shows is forbidden or deleted: the server has a page that says so.
  if (response.redirected || [403, 404].includes(response.status)) return location.reload();
  if (!response.ok) throw new Error(response.statusText);
  const fresh = new DOMParser().parseFromString(await response.text(), "text/html").getElementById("blocks");
  stale.hidden = true;
  if (busy()) return;
  const focus = [...blocks.querySelectorAll(focusable)].indexOf(document.activeElement);
  blocks.dataset.refresh = fresh.dataset.refresh;
  for (const field of blocks.querySelectorAll("form :is(input, select)[id]")) { // keeps what was typed and not submitted
    fresh.querySelector(`#${field.id}`)?.replaceWith(field);
  }
  blocks.replaceChildren(...fresh.childNodes);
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

addCopyButtons();
if (pause) keepFresh();
