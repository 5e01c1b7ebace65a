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

// Browsers do not restore fields that a script has added, so a submitted form is kept in its entry of the history.
const REBUILT = ".rule-builder, .blocks";
/** @param {HTMLFormElement} form */
const typedFields = (form) => /** @type {HTMLInputElement[]} */ ([...form.querySelectorAll("[name]:not(button, [type=hidden], [type=password], [type=file])")]);
addEventListener("submit", ({ target: form }) => {
  if (!(form instanceof HTMLFormElement) || !form.querySelector(REBUILT)) return;
  const parts = [...form.querySelectorAll(REBUILT)].map((part) => part.innerHTML);
  const fields = typedFields(form).map(({ name, value, checked }) => ({ name, value, checked }));
  form.autocomplete = "off";
  history.replaceState({ parts, fields, base: new FormData(form).get("began_from") }, "");
});
function restoreForm() {
  const form = document.querySelector(REBUILT)?.closest("form");
  const { parts, fields, base } = history.state ?? {};
  // After a publication the old values could undo somebody's change.
  if (!form || parts?.length !== form.querySelectorAll(REBUILT).length || base !== new FormData(form).get("began_from")) return;
  form.querySelectorAll(REBUILT).forEach((part, at) => {
    part.innerHTML = parts[at];
    for (const filter of part.querySelectorAll("[data-transient]")) filter.remove();
  });
  typedFields(form).forEach((field, at) => { if (field.name === fields[at]?.name) Object.assign(field, fields[at]); });
  form.toggleAttribute("data-restored", true);
}
restoreForm();

/**
 * Leaves an element with `data-keep` in place while that value stays the same, because moving it would reload its frames.
 * @param {Element} old @param {ParentNode} fresh
 */
function replaceContent(old, fresh) {
  const [kept, twin] = [old, fresh].map((parent) => [...parent.children].find((child) => child.matches("[data-keep], :has([data-keep])")));
  const nodes = [...fresh.childNodes];
  if (!kept || !twin || kept.getAttribute("data-keep") !== twin.getAttribute("data-keep")) return old.replaceChildren(...nodes);
  for (const node of [...old.childNodes]) if (node !== kept) node.remove();
  kept.before(...nodes.slice(0, nodes.indexOf(twin)));
  kept.after(...nodes.slice(nodes.indexOf(twin) + 1));
  if (!kept.matches("[data-keep]")) replaceContent(kept, twin);
}

/**
 * Replaces a part: `data-load` with the fragment at that address, `data-refresh` with the same element of this page.
 * A fragment that contains `data-final` is not loaded again. Its elements with `data-fills` fill those with that id.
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
    replaceContent(part, Object.assign(document.createElement("template"), { innerHTML: html }).content);
    part.querySelectorAll("details").forEach((one, at) => { one.open = open[at] ?? one.open; });
    if (part.querySelector("[data-final]")) part.dataset.final = "true";
    for (const filler of part.querySelectorAll("[data-fills]")) {
      document.getElementById(filler.getAttribute("data-fills") ?? "")?.replaceChildren(...filler.childNodes);
    }
  }
  part.classList.toggle("old", html === undefined);
  part.removeAttribute("aria-busy");
}

for (const part of /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll("[data-load], [data-refresh]"))) {
  if (part.dataset.load && !part.hasAttribute("data-ready")) load(part);
  const seconds = Number(part.dataset.every ?? part.dataset.refresh);
  if (seconds) setInterval(() => { if (!document.hidden && !part.dataset.final && !part.contains(document.activeElement)) load(part); }, seconds * 1000);
}

/** Follows the link of a sample that is too small, and shows the larger one in its place. */
async function searchFurther() {
  const link = document.querySelector("a[data-search]:not([aria-busy])");
  if (!(link instanceof HTMLAnchorElement)) return;
  link.setAttribute("aria-busy", "true");
  link.textContent = "Searching further…";

  const answer = await fetch(link.href, { headers: { accept: "text/html" } }).catch(() => null);
  const html = answer?.ok && !answer.redirected ? await answer.text().catch(() => "") : "";
  link.setAttribute("aria-busy", "false");
  link.textContent = "Search further";
  // The rule may have been edited meanwhile.
  if (!link.isConnected) return;

  for (const fresh of new DOMParser().parseFromString(html, "text/html").querySelectorAll("[data-sample]")) {
    document.querySelector(`[data-sample="${fresh.getAttribute("data-sample")}"]`)?.replaceWith(fresh);
  }
}
new MutationObserver(searchFurther).observe(document.body, { childList: true, subtree: true });
searchFurther();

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
    delete part.dataset.final;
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
