// The rule builder without page loads: the node renders its rows and its summary, and this swaps them in.

/** How long typing has to pause before the summary follows, in milliseconds. */
const PAUSE_MS = 400;

/** @param {HTMLElement} rule */
function enhance(rule) {
  const form = rule.closest("form");
  const summary = /** @type {HTMLElement} */ (rule.querySelector(".rule-summary"));
  const name = rule.dataset.rule ?? "";
  if (!form) return;
  rule.classList.add("live");
  const builder = () => /** @type {HTMLFieldSetElement} */ (rule.querySelector(".rule-builder"));
  /** @param {string} key */
  const control = (key) => /** @type {HTMLInputElement | null} */ (builder().querySelector(`[name="${CSS.escape(key)}"]`));
  let timer = 0;
  let summaries = 0;
  let edits = 0;
  let queue = Promise.resolve();

  /** Returns null if the node did not answer with the part. @param {string} part @param {string} action */
  const load = async (part, action) => {
    const body = new URLSearchParams({ rule_name: name, rule_legend: builder().querySelector("legend")?.textContent ?? "" });
    for (const [key, value] of new FormData(form)) if (typeof value === "string") body.append(key, value);
    body.delete("once");
    body.set(`${name}.do`, action);
    const answer = await fetch(`/console/rules/${part}`, { method: "POST", body }).catch(() => null);
    return answer && answer.ok && !answer.redirected ? answer.text().catch(() => null) : null;
  };

  const summarise = (delayMs = PAUSE_MS) => {
    const mine = ++summaries;
    summary.classList.add("stale");
    clearTimeout(timer);
    timer = setTimeout(async () => {
      const markup = await load(summary.dataset.part ?? "", "update");
      if (mine !== summaries) return;
      if (markup === null) summary.textContent = "The node did not answer. Your conditions are kept; change one to try again.";
      else summary.innerHTML = markup;
      summary.classList.remove("stale");
    }, delayMs);
  };

  /** @param {string} action */
  const replace = async (action) => {
    let markup;
    // What was typed while the node answered is not in its answer, so ask again.
    for (let seen = -1; seen !== edits;) {
      seen = edits;
      markup = await load("builder", action);
    }
    const old = builder();
    old.removeAttribute("aria-busy");
    if (markup) {
      const focused = old.contains(document.activeElement) ? document.activeElement?.getAttribute("name") : null;
      old.outerHTML = markup;
      if (action.includes(":")) {
        const empty = [...builder().querySelectorAll(".rule-subject select")].find((one) => !(/** @type {HTMLSelectElement} */ (one)).value);
        /** @type {HTMLElement | null} */ (empty ?? builder().querySelector(".rule-add button"))?.focus();
      } else if (focused) {
        /** @type {HTMLElement | null} */ (action === "update" ? control(focused) : builder().querySelector("textarea, select"))?.focus();
      }
    }
    summarise(0);
  };

  /** @param {string} action */
  const rebuild = (action) => {
    builder().setAttribute("aria-busy", "true");
    queue = queue.then(() => replace(action));
  };

  rule.addEventListener("click", (event) => {
    const button = /** @type {Element} */ (event.target).closest("button");
    if (!button || button.name !== `${name}.do`) return;
    event.preventDefault();
    // A button names its row by position, which a change in flight may move.
    if (!builder().hasAttribute("aria-busy")) rebuild(button.value);
  });
  rule.addEventListener("input", (event) => {
    // The summary reports the row again if it is still wrong.
    const row = /** @type {Element} */ (event.target).closest(".rule-row");
    row?.classList.remove("wrong");
    row?.querySelector(".rule-error")?.remove();
    edits += 1;
    summarise();
  });
  form.addEventListener("change", (event) => {
    const key = /** @type {HTMLInputElement} */ (event.target).name;
    if (["channel", "audience", "offer", "use_case"].includes(key)) summarise(0);
    if (key === control(`${name}.event_field`)?.value) rebuild("update");
    if (!key.startsWith(`${name}.`) || !/\.(subject|operator)$/.test(key)) return;
    if (key.endsWith(".subject")) {
      // The operator and the values were those of another attribute.
      for (const part of ["operator", "value", "limit"]) {
        builder().querySelectorAll(`[name="${CSS.escape(key.replace(/subject$/, part))}"]`).forEach((one) => one.toggleAttribute("disabled", true));
      }
    }
    rebuild("update");
  });
  if (summary.dataset.part === "reach") summarise(0);
}

document.querySelectorAll("[data-rule]").forEach((rule) => enhance(/** @type {HTMLElement} */ (rule)));

// An exact count is followed in place: each answer names the address of the next.
document.addEventListener("click", async (event) => {
  const link = /** @type {Element} */ (event.target).closest("[data-count] a");
  const part = link?.closest("[data-count]");
  if (!(link instanceof HTMLAnchorElement) || !part || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  for (let next = link.href; next && part.isConnected;) {
    const answer = await fetch(next).catch(() => null);
    if (!answer?.ok || answer.redirected) return part.classList.add("old");
    part.innerHTML = await answer.text();
    next = part.querySelector("[data-next]")?.getAttribute("data-next") ?? "";
  }
});

export {};
