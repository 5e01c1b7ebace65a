// The offer editor: the SMS counter, the placeholder picker, and a preview that follows the form.

/** How long the form rests before the preview is requested, in milliseconds. Each request compiles the playbook. */
const PAUSE_MS = 700;
/** What a placeholder is assumed to become. */
const FILLED = "x".repeat(8);

/** @param {string} text @param {HTMLFormElement} form */
function smsLength(text, form) {
  const { basic = "", double = "" } = form.dataset;
  const letters = [...text.replace(/\{\{.*?\}\}/g, FILLED)];
  const rare = letters.find((letter) => !basic.includes(letter) && !double.includes(letter));
  const count = letters.reduce((sum, letter) => sum + (rare ? letter.length : double.includes(letter) ? 2 : 1), 0);
  const parts = count <= (rare ? 70 : 160) ? 1 : Math.ceil(count / (rare ? 67 : 153));
  const why = rare ? ` (“${rare}” cuts a part to 70 characters)` : "";
  return `${text.includes("{{") ? "About " : ""}${count} characters · ${parts} ${parts === 1 ? "part" : "parts"}${why}`;
}

/** @param {HTMLFormElement} form */
function addCounters(form) {
  for (const area of /** @type {NodeListOf<HTMLTextAreaElement>} */ (form.querySelectorAll("[data-sms] textarea"))) {
    const counter = Object.assign(document.createElement("p"), { className: "hint" });
    const update = () => { counter.textContent = smsLength(area.value, form); };
    area.closest(".field")?.append(counter);
    area.addEventListener("input", update);
    update();
  }
}

/** @param {HTMLFormElement} form */
function addPicker(form) {
  const picker = /** @type {HTMLSelectElement | null} */ (form.querySelector("[data-placeholders]"));
  if (!picker) return;
  const texts = /** @type {HTMLTextAreaElement[]} */ ([...form.querySelectorAll(".texts :is(textarea, input)")]);
  /** @type {HTMLTextAreaElement | undefined} */
  let last;
  for (const text of texts) text.addEventListener("focus", () => { last = text; });
  picker.addEventListener("change", () => {
    const text = [last, ...texts].find((one) => one?.offsetParent);
    if (text && picker.value) {
      text.setRangeText(`{{ ${picker.value} }}`, text.selectionStart, text.selectionEnd, "end");
      text.dispatchEvent(new Event("input", { bubbles: true }));
      text.focus();
    }
    picker.value = "";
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
      if (part && old && old.textContent !== part.textContent) old.innerHTML = part.innerHTML;
    }
    form.querySelector("#previews")?.classList.toggle("old", !html);
    isLoading = false;
  };
  const schedule = () => {
    clearTimeout(timer);
    timer = window.setTimeout(load, PAUSE_MS);
  };
  form.addEventListener("input", (event) => {
    if (/** @type {Element} */ (event.target).closest("#f-channels, #f-price, #f-title")) schedule();
  });
}

for (const form of /** @type {NodeListOf<HTMLFormElement>} */ (document.querySelectorAll("form[data-basic]"))) {
  addCounters(form);
  addPicker(form);
  if (form.matches(".offer-editor")) followWithPreview(form);
}

export {};
