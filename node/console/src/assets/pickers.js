// Makes long drop-downs and long groups of checkboxes searchable. The native controls keep the values.

/** Up to so many entries need no search. */
const PLAIN_MAX = 20;
/** Matches that a drop-down lists. */
const LISTED_MAX = 200;

/** @param {string} text */
const fold = (text) => text.normalize("NFD").replace(/\p{M}/gu, "").toLowerCase();
/** @param {string} text @param {string} query */
const matches = (text, query) => fold(query).split(/\s+/).every((word) => fold(text).includes(word));

/** Typing in it neither changes nor submits the form around it. @param {(query: string) => void} update */
function searchField(update) {
  const input = Object.assign(document.createElement("input"), { type: "search", placeholder: "Type to filter", ariaLabel: "Filter the list" });
  input.dataset.transient = "";
  for (const kind of ["input", "change"]) input.addEventListener(kind, (event) => event.stopPropagation());
  input.addEventListener("input", () => update(input.value));
  input.addEventListener("keydown", (event) => { if (event.key === "Enter") event.preventDefault(); });
  return input;
}

/** @param {HTMLSelectElement} select @param {string} typed */
function openPicker(select, typed) {
  const dialog = Object.assign(document.createElement("dialog"), { className: "picker", ariaLabel: "Choose an entry" });
  const list = document.createElement("div");
  const status = Object.assign(document.createElement("p"), { className: "hint", role: "status" });
  /** @param {HTMLOptionElement} option */
  const entry = (option) => {
    const button = Object.assign(document.createElement("button"), { textContent: option.text, ariaCurrent: String(option.selected) });
    button.dataset.group = option.closest("optgroup")?.label ?? "";
    button.addEventListener("click", () => {
      dialog.close();
      if (option.selected) return;
      option.selected = true;
      for (const kind of ["input", "change"]) select.dispatchEvent(new Event(kind, { bubbles: true }));
    });
    return button;
  };
  /** @param {string} query */
  const update = (query) => {
    const found = [...select.options].filter((one) => !one.disabled && matches(`${one.text} ${one.value}`, query));
    list.replaceChildren(...found.slice(0, LISTED_MAX).map(entry));
    status.textContent = `${list.childElementCount} of ${select.length} entries`;
  };
  const input = Object.assign(searchField(update), { value: typed });
  dialog.append(input, list, status);
  dialog.addEventListener("close", () => dialog.remove());
  dialog.addEventListener("mousedown", (event) => { if (event.target === dialog) dialog.close(); });
  dialog.addEventListener("keydown", (event) => {
    /** @type {HTMLElement[]} */
    const stops = [input, ...list.querySelectorAll("button")];
    const at = stops.findIndex((stop) => stop === event.target);
    if (event.key === "Enter" && at === 0) stops[1]?.click();
    if (event.key !== "ArrowDown" && event.key !== "ArrowUp") return;
    event.preventDefault();
    stops[at + (event.key === "ArrowDown" ? 1 : -1)]?.focus();
  });
  update(typed);
  (document.querySelector("main") ?? document.body).append(dialog);
  select.focus();
  dialog.showModal();
  const box = select.getBoundingClientRect();
  dialog.style.left = `${Math.max(8, Math.min(box.left, innerWidth - dialog.offsetWidth - 8))}px`;
  dialog.style.top = `${Math.max(8, Math.min(box.bottom + 4, innerHeight - dialog.offsetHeight - 8))}px`;
}

/** @param {Event} event @param {string} typed */
function intercept(event, typed) {
  const select = event.target;
  if (!event.isTrusted || !(select instanceof HTMLSelectElement) || select.multiple || select.size > 1 || select.length <= PLAIN_MAX) return;
  event.preventDefault();
  openPicker(select, typed);
}

document.addEventListener("mousedown", (event) => { if (event.button === 0) intercept(event, ""); });
document.addEventListener("keydown", (event) => {
  if (event.key?.length === 1 && !event.ctrlKey && !event.metaKey && !event.altKey) intercept(event, event.key.trim());
});

// A field for one of very many offers asks the node for those that match what has been typed.
const SUGGESTION_DELAY_MS = 150;
const suggestions = Object.assign(document.createElement("datalist"), { id: "offer-suggestions" });
document.addEventListener("input", ({ target: input }) => {
  if (!(input instanceof HTMLInputElement) || !input.hasAttribute("data-offers")) return;
  const typed = input.value;
  setTimeout(async () => {
    if (input.value !== typed) return;
    const answer = await fetch(`/console/search/offers?q=${encodeURIComponent(typed)}`).catch(() => null);
    const options = answer?.ok && !answer.redirected ? await answer.text() : "";
    if (input.value !== typed) return;
    suggestions.innerHTML = options;
    document.body.append(suggestions);
    input.setAttribute("list", suggestions.id);
  }, SUGGESTION_DELAY_MS);
});

function enhanceGroups() {
  for (const group of document.querySelectorAll(":is(.choices, .rule-checks):not(dialog *, :has(> input[type=search]))")) {
    const labels = [...group.querySelectorAll("label")];
    if (labels.length <= PLAIN_MAX) continue;
    labels[0].before(searchField((query) => {
      for (const label of labels) label.hidden = !matches(label.textContent ?? "", query) && !label.querySelector(":checked");
    }));
  }
}
enhanceGroups();
new MutationObserver(enhanceGroups).observe(document.body, { childList: true, subtree: true });

export {};
