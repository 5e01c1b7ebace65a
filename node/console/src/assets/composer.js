// The composer: the SMS counter, a mail's blocks, the placeholder picker, and a preview that follows the form.

/** How long the form rests before the preview is requested, in milliseconds. Each request compiles the playbook. */
const PAUSE_MS = 700;
/** What a placeholder is assumed to become. */
const FILLED = "x".repeat(8);
const TEXTS = "textarea, input:is([type=text], :not([type]))";

/** @param {ParentNode} root @param {string} selector */
const all = (root, selector) => /** @type {HTMLInputElement[]} */ ([...root.querySelectorAll(selector)]);
/** @param {Element} element */
const reportInput = (element) => element.dispatchEvent(new Event("input", { bubbles: true }));

/** @param {string} text @param {DOMStringMap} alphabet */
function smsLength(text, { basic = "", double = "" }) {
  const letters = [...text.replace(/\{\{.*?\}\}/g, FILLED).replace(/\{%.*?%\}/g, "")];
  const rare = letters.find((letter) => !basic.includes(letter) && !double.includes(letter));
  const count = letters.reduce((sum, letter) => sum + (rare ? letter.length : double.includes(letter) ? 2 : 1), 0);
  const parts = count <= (rare ? 70 : 160) ? 1 : Math.ceil(count / (rare ? 67 : 153));
  const why = rare ? ` (“${rare}” cuts a part to 70 characters)` : "";
  return `${/\{[{%]/.test(text) ? "About " : ""}${count} characters · ${parts} ${parts === 1 ? "part" : "parts"}${why}`;
}

/** The text with its channel's footer, if it gets one. @param {string} text @param {HTMLElement} composer */
function withFooter(text, composer) {
  const { footer = "", purpose = "" } = composer.dataset;
  const chosen = all(composer.closest("form") ?? composer, "select[name$=purpose]")[0]?.value ?? purpose;
  if (!text.trim() || text.includes(footer) || ["service", "regulatory"].includes(chosen)) return text;
  return `${text.trimEnd()}\n${footer}`;
}

/** @param {HTMLElement} composer */
function addCounters(composer) {
  for (const area of all(composer, "textarea")) {
    const counter = Object.assign(document.createElement("p"), { className: "hint" });
    const update = () => {
      const whole = withFooter(area.value, composer);
      counter.textContent = smsLength(whole, composer.dataset) + (whole === area.value ? "" : ", with the opt-out notice");
    };
    area.closest(".field")?.append(counter);
    for (const type of ["input", "change"]) (composer.closest("form") ?? composer).addEventListener(type, update);
    update();
  }
}

/** Opens the picker for a field. @param {HTMLInputElement} text */
function insertPlaceholder(text) {
  const dialog = /** @type {HTMLDialogElement} */ (document.getElementById("placeholders"));
  const form = /** @type {HTMLFormElement} */ (dialog.querySelector("form"));
  const update = () => {
    const words = form.placeholder_search.value.trim().toLowerCase();
    const options = all(form, "[type=radio]").filter((option) => {
      const label = /** @type {HTMLElement} */ (option.parentElement);
      label.hidden = !`${label.textContent} ${option.value}`.toLowerCase().includes(words);
      return !label.hidden;
    });
    if (options.length && !options.some((option) => option.checked)) options[0].checked = true;
    all(form, ".primary")[0].disabled = !options.length;
    form.fallback.required = form.placeholder.value.startsWith("t.") && !form.no_fallback.checked;
    form.fallback.disabled = !form.fallback.required;
  };
  form.oninput = update;
  form.onsubmit = (event) => {
    event.preventDefault();
    dialog.close();
    if (!event.submitter?.matches(".primary")) return;
    // Liquid's strings have no escapes.
    const words = form.fallback.value.replace(/[{}]/g, "");
    const quoted = words.includes("'") ? `"${words.replaceAll('"', "”")}"` : `'${words}'`;
    const fallback = form.fallback.required ? ` | default: ${quoted}` : "";
    text.setRangeText(`{{ ${form.placeholder.value}${fallback} }}`, text.selectionStart ?? 0, text.selectionEnd ?? 0, "end");
    text.focus();
    reportInput(text);
  };
  form.reset();
  update();
  dialog.showModal();
}

/** Puts markup around the selected words of a paragraph. @param {HTMLInputElement | undefined} text @param {string} start @param {string} end */
function markUp(text, start, end) {
  if (!text) return;
  const [from, to] = [text.selectionStart ?? 0, text.selectionEnd ?? 0];
  const words = text.value.slice(from, to) || "text";
  text.setRangeText(start + words + end, from, to, "end");
  // A link's address is typed next.
  const caret = from + start.length + words.length + end.length - 1;
  if (start === "[") text.setSelectionRange(caret, caret);
  else text.setSelectionRange(from + start.length, from + start.length + words.length);
  text.focus();
}

/** Starts a translation from the original's texts and blocks. @param {HTMLElement} composer */
function copyOriginal(composer) {
  if (all(composer, TEXTS).some((text) => text.value) && !confirm("Replace this translation with the original?")) return;
  const [original] = all(composer.closest(".texts") ?? composer, ".composer");
  const renamed = (/** @type {string} */ name) => composer.dataset.name + name.slice(original.dataset.name?.length);
  for (const source of all(original, ".field [name]:not([type=radio]:not(:checked))")) {
    for (const own of all(composer, `[name="${CSS.escape(renamed(source.name))}"]`)) {
      if (own.type === "radio") own.checked = own.value === source.value;
      else own.value = source.value;
    }
  }
  composer.querySelector(".blocks")?.replaceChildren(...all(original, ".block").map((block) => block.cloneNode(true)));
  for (const field of all(composer, ".block [name]")) field.name = renamed(field.name);
}

/** @param {HTMLElement} composer */
function enhance(composer) {
  if (composer.dataset.basic) addCounters(composer);
  /** @type {HTMLInputElement[]} */
  let focused = [];
  composer.addEventListener("focusin", (event) => {
    const field = /** @type {HTMLInputElement} */ (event.target);
    if (field.matches(TEXTS)) focused = [field];
  });
  composer.addEventListener("click", (event) => {
    const button = /** @type {HTMLElement} */ (event.target);
    const block = button.closest(".block");
    const paragraph = [...focused, ...all(composer, "textarea")].find((one) => one.isConnected && one.matches(".block textarea"));
    switch (button.dataset.action) {
      case "placeholder":
        return insertPlaceholder([...focused, ...all(composer, "textarea"), ...all(composer, TEXTS)].filter((one) => one.offsetParent)[0]);
      case "add":
        composer.querySelector(".blocks")?.append(/** @type {HTMLTemplateElement} */ (button.nextElementSibling).content.cloneNode(true));
        all(composer, `.block:last-child :is(${TEXTS})`)[0].focus();
        break;
      // The neighbour moves, so that the button keeps the focus.
      case "up": block?.after(block.previousElementSibling ?? ""); break;
      case "down": block?.before(block.nextElementSibling ?? ""); break;
      case "remove": block?.remove(); break;
      case "bold": markUp(paragraph, "**", "**"); break;
      case "link": markUp(paragraph, "[", "](https://)"); break;
      case "copy": copyOriginal(composer); break;
      default: return;
    }
    reportInput(composer);
  });
}

/** @param {HTMLFormElement} form */
function followWithPreview(form) {
  let timer = 0;
  let isLoading = false;
  const load = async () => {
    if (isLoading) return schedule();
    isLoading = true;
    const body = new URLSearchParams([...new FormData(form)].map(([name, value]) => [name, String(value)]));
    body.delete("once");
    body.set("fragment", "true");
    const answer = await fetch(form.getAttribute("action") ?? "", { method: "POST", body }).catch(() => null);
    const html = answer?.ok && !answer.redirected ? await answer.text().catch(() => "") : "";
    const fresh = new DOMParser().parseFromString(html, "text/html");
    // The panel's own inputs stay while somebody may be typing in them.
    const ids = form.querySelector("#previews") && fresh.getElementById("previews") ? ["previews", "test-choice"] : ["preview-panel"];
    for (const id of ids) {
      const [old, part] = [document.getElementById(id), fresh.getElementById(id)];
      if (part && old && (id !== "test-choice" || old.textContent !== part.textContent)) old.innerHTML = part.innerHTML;
    }
    form.querySelector("#previews")?.classList.toggle("old", !html);
    document.dispatchEvent(new Event("previews"));
    isLoading = false;
  };
  const schedule = () => {
    clearTimeout(timer);
    timer = window.setTimeout(load, PAUSE_MS);
  };
  form.addEventListener("input", (event) => {
    if (/** @type {Element} */ (event.target).closest(".composer, #f-channels, #f-price, #f-title, #f-previewed")) schedule();
  });
  form.addEventListener("focusin", (event) => {
    const variant = /** @type {Element} */ (event.target).closest("[data-variant]")?.getAttribute("data-variant");
    if (!variant || !form.previewed || form.previewed.value === variant) return;
    form.previewed.value = variant;
    schedule();
  });
  if (form.hasAttribute("data-restored")) schedule();
  // Another channel has other fields.
  form.querySelector("[name$='.message.channel']")?.addEventListener("change", () => form.requestSubmit(all(form, "[value=apply]")[0]));
}

all(document, ".composer").forEach(enhance);
/** @type {NodeListOf<HTMLFormElement>} */ (document.querySelectorAll("form:has(#preview-panel)")).forEach(followWithPreview);

export {};
