// Previews of messages: their tabs, the two widths of an inbox, and the contents of the sandboxed frames.

/** A longer mail is cut off, in pixels. */
const HEIGHT_MAX = 12000;

/** @param {ParentNode} root @param {string} selector */
const all = (root, selector) => /** @type {HTMLElement[]} */ ([...root.querySelectorAll(selector)]);

let mailWidth = matchMedia("(max-width: 40rem)").matches ? 375 : 680;
/** The channel and language of the message that was last chosen or edited. @type {DOMStringMap} */
let chosen = {};

/** The frame's sandbox and policy are the protection. What is removed here could still open a connection. @param {HTMLIFrameElement} frame */
function fill(frame) {
  const inner = /** @type {(Window & typeof globalThis) | null} */ (frame.contentWindow);
  if (!inner || inner.location.href !== frame.src || inner.document.readyState !== "complete") return;
  const root = new inner.DOMParser().parseFromString(frame.dataset.html ?? "", "text/html").documentElement;
  for (const element of all(root, "link, meta, iframe, frame, object, embed, script")) element.remove();
  for (const link of all(root, "a, area")) link.setAttribute("href", "#");
  root.style.overflow = "hidden";
  inner.document.documentElement.replaceWith(root);
  for (const kind of ["load", "error"]) root.addEventListener(kind, () => fit(frame), true);
  root.addEventListener("click", (event) => event.preventDefault());
  fit(frame);
}

/** Lays a mail out at the chosen width, and scales it down to the space that it has. @param {HTMLIFrameElement} frame */
function fit(frame) {
  const viewport = frame.parentElement;
  if (!frame.closest(".inbox") || !viewport?.clientWidth) return;
  const width = Math.max(mailWidth, viewport.clientWidth);
  const scale = viewport.clientWidth / width;
  Object.assign(frame.style, { width: `${width}px`, height: "200px", scale });
  const height = Math.min(frame.contentDocument?.documentElement?.scrollHeight ?? 0, HEIGHT_MAX);
  frame.style.height = `${height}px`;
  viewport.style.height = `${height * scale}px`;
}

/** @param {HTMLElement} message */
const headingOf = (message) => message.querySelector("h3")?.textContent;
/** The message that is tested is the one that is shown. */
const testChoice = () => /** @type {HTMLSelectElement | null} */ (document.querySelector("#test-choice select"));
function followTestChoice() {
  chosen = all(document, ".message").find((message) => headingOf(message) === testChoice()?.selectedOptions[0]?.text)?.dataset ?? chosen;
  update();
}

/** An editor shows one message at a time, and other pages one language. @param {HTMLElement} message */
const tabOf = (message) => (message.closest("#preview-panel") ? headingOf(message) : message.dataset.language) || "Original";

/** @param {HTMLElement} list */
function addTabs(list) {
  const messages = new Map(all(list, ".message").map((message) => [tabOf(message), message]));
  if (messages.size < 2) return;
  const tabs = Object.assign(document.createElement("div"), { className: "preview-tabs" });
  for (const [textContent, message] of messages) {
    const onclick = () => { chosen = message.dataset; update(); };
    tabs.append(Object.assign(document.createElement("button"), { type: "button", textContent, onclick }));
  }
  list.prepend(tabs);
}

function update() {
  for (const list of all(document, ".previews:has(.preview-tabs)")) {
    const score = (/** @type {HTMLElement} */ { dataset }) => 2 * Number(dataset.channel === chosen.channel) + Number(dataset.language === chosen.language);
    const messages = all(list, ".message").sort((one, other) => score(other) - score(one));
    for (const message of messages) message.hidden = tabOf(message) !== tabOf(messages[0]);
    for (const tab of all(list, ".preview-tabs button")) tab.ariaPressed = String(tab.textContent === tabOf(messages[0]));
    for (const option of testChoice()?.options ?? []) if (option.text === headingOf(messages[0])) option.selected = true;
  }
  for (const button of all(document, "[data-width]")) button.ariaPressed = String(Number(button.dataset.width) === mailWidth);
  document.querySelectorAll("iframe").forEach(fit);
}

function start() {
  all(document, ".previews:not(:has(.preview-tabs))").forEach(addTabs);
  update();
}

document.addEventListener("load", ({ target }) => { if (target instanceof HTMLIFrameElement) fill(target); }, true);
document.addEventListener("previews", start);
document.addEventListener("toggle", update, true);
addEventListener("resize", update);
document.addEventListener("click", ({ target }) => {
  if (!(target instanceof HTMLElement) || !target.dataset.width) return;
  mailWidth = Number(target.dataset.width);
  update();
});
document.addEventListener("focusin", ({ target }) => {
  const composer = /** @type {Element} */ (target).closest(".composer");
  if (!(composer instanceof HTMLElement)) return;
  chosen = composer.dataset;
  update();
});
document.addEventListener("change", ({ target }) => { if (target === testChoice()) followTestChoice(); });
document.querySelectorAll("iframe").forEach(fill);
followTestChoice();
start();

export {};
