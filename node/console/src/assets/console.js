// What is live on the console's pages. Without it they can be read, and every form works.

/** @param {Event} event @param {string} selector */
const closest = (event, selector) => /** @type {Element} */ (event.target).closest(selector);

// A second click on a button is the same click for the node; this only shows that the first was received.
document.addEventListener("submit", (event) => {
  if (!event.defaultPrevented && /** @type {HTMLFormElement} */ (event.target).method === "post") {
    event.submitter?.setAttribute("aria-busy", "true");
  }
});
addEventListener("pageshow", () => {
  for (const button of document.querySelectorAll("button[aria-busy]")) button.removeAttribute("aria-busy");
});

// Leaving a page loses what was typed into any form but the one that is being sent, so the browser asks first.
document.addEventListener("input", (event) => {
  if (!closest(event, "[data-transient]")) closest(event, "form[method=post]")?.toggleAttribute("data-changed", true);
});
addEventListener("submit", (event) => {
  if (!event.defaultPrevented) closest(event, "form")?.removeAttribute("data-changed");
});
addEventListener("beforeunload", (event) => {
  if (document.querySelector("form[data-changed]")) event.preventDefault();
});

/**
 * Replaces a part: `data-load` with the fragment at that address, `data-refresh` with the same element of this page.
 * @param {HTMLElement} part
 */
async function load(part) {
  const answer = await fetch(part.dataset.load ?? location.href, { headers: { accept: "text/html" } }).catch(() => null);
  let html = answer?.ok && !answer.redirected ? await answer.text() : undefined;
  // A slow answer must not replace the final one, after which nothing refreshes.
  if (part.dataset.final) return;
  if (html && !part.dataset.load) {
    const fresh = new DOMParser().parseFromString(html, "text/html").getElementById(part.id);
    if (fresh && !fresh.dataset.refresh) part.dataset.final = "true";
    html = fresh?.innerHTML;
  }
  if (html !== undefined) {
    const open = [...part.querySelectorAll("details")].map((one) => one.open);
    part.innerHTML = html;
    part.querySelectorAll("details").forEach((one, at) => { one.open = open[at] ?? one.open; });
  }
  part.classList.toggle("old", html === undefined);
  part.removeAttribute("aria-busy");
}

for (const part of /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll("[data-load], [data-refresh]"))) {
  if (part.dataset.load && !part.hasAttribute("data-ready")) load(part);
  const seconds = Number(part.dataset.every ?? part.dataset.refresh);
  if (seconds) setInterval(() => { if (!document.hidden && !part.dataset.final && !part.contains(document.activeElement)) load(part); }, seconds * 1000);
}

document.addEventListener("click", (event) => {
  for (const menu of document.querySelectorAll("details.menu[open]")) {
    if (menu !== closest(event, "details.menu")) menu.removeAttribute("open");
  }
  if (closest(event, "[data-back]")) history.back();
  // A table in a fragment is sorted and paged in place.
  const link = closest(event, "[data-load] a[data-table]");
  const part = link?.closest("[data-load]");
  if (link instanceof HTMLAnchorElement && part instanceof HTMLElement && link.pathname !== location.pathname) {
    event.preventDefault();
    part.dataset.load = link.href;
    load(part);
  }
});

document.addEventListener("keydown", (event) => {
  if (event.key === "Escape") document.querySelector("details.menu[open]")?.removeAttribute("open");
});

document.addEventListener("change", (event) => {
  /** @type {HTMLFormElement | null} */ (closest(event, "form[data-auto]"))?.requestSubmit();
});

export {};
