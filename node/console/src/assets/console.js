// What is live on the console's pages. Without it they can be read, and every form works.
"use strict";

// A second click on a button is the same click for the node; this only says that the first was heard.
document.addEventListener("submit", (event) => {
  const button = event.submitter;
  if (event.defaultPrevented || !button || /** @type {HTMLFormElement} */ (event.target).method !== "post") return;
  button.setAttribute("aria-busy", "true");
});

// A part of a page that takes longer than the rest: it comes when the rest can be read already, and again from time to time.
/** @param {HTMLElement} part */
async function load(part) {
  const answer = await fetch(part.dataset.load ?? "", { headers: { accept: "text/html" } }).catch(() => null);
  if (answer && answer.ok && !answer.redirected) {
    const open = [...part.querySelectorAll("details")].map((one) => one.open);
    part.innerHTML = await answer.text();
    part.querySelectorAll("details").forEach((one, at) => { one.open = open[at] ?? one.open; });
    part.classList.remove("old");
  } else {
    part.classList.add("old");
  }
  part.removeAttribute("aria-busy");
}

for (const part of /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll("[data-load]"))) {
  if (!part.hasAttribute("data-ready")) load(part);
  const every = Number(part.dataset.every);
  if (every) setInterval(() => { if (!document.hidden && !part.contains(document.activeElement)) load(part); }, every * 1000);
}

// A long count comes in parts: each names the next.
document.addEventListener("click", async (event) => {
  const link = /** @type {HTMLAnchorElement | null} */ (/** @type {Element} */ (event.target).closest("[data-then] a"));
  const part = link?.closest("[data-then]");
  if (!link || !part || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  for (let next = link.href; next;) {
    const answer = await fetch(next).catch(() => null);
    if (!answer || !answer.ok) return part.classList.add("old");
    part.innerHTML = await answer.text();
    next = part.querySelector("[data-next]")?.getAttribute("data-next") ?? "";
  }
});

// Which values a condition may have is told as soon as its tag is chosen.
document.addEventListener("change", (event) => {
  const input = /** @type {HTMLInputElement} */ (event.target);
  const row = input.name === "tag" && input.closest(".condition");
  if (!row) return;
  const options = /** @type {NodeListOf<HTMLOptionElement>} */ (document.querySelectorAll("#tags option"));
  const tag = [...options].find((one) => one.value === input.value);
  const values = (tag?.dataset.values ?? "").split("|").filter(Boolean);
  row.querySelector("datalist")?.replaceChildren(...values.map((value) => new Option(value.replaceAll("_", " "))));
  const hint = document.getElementById("hint");
  if (hint) hint.textContent = tag ? `${tag.value}: ${tag.dataset.hint}` : "Choose from the list that opens while you type.";
});
