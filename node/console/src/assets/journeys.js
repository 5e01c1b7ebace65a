// The journey diagram: keeps its scroll position across the editor's page loads, and shows the counts there.

const POSITION = "journey-scroll";

/** Scrolls so that the selected box, or else the entry, is visible. @param {Element} canvas */
function reveal(canvas) {
  const [left, top, path] = JSON.parse(sessionStorage.getItem(POSITION) ?? "[]");
  sessionStorage.removeItem(POSITION);
  if (path === location.pathname) canvas.scrollTo(left, top);
  const box = (canvas.querySelector("[aria-current]") ?? canvas.querySelector(".node"))?.getBoundingClientRect();
  const frame = canvas.getBoundingClientRect();
  if (box && (box.left < frame.left || box.right > frame.right || path !== location.pathname)) {
    canvas.scrollLeft += (box.left + box.right - frame.left - frame.right) / 2;
  }
  if (box && (box.top < frame.top || box.bottom > frame.bottom)) canvas.scrollTop += (box.top + box.bottom - frame.top - frame.bottom) / 2;
  addEventListener("submit", () => sessionStorage.setItem(POSITION, JSON.stringify([canvas.scrollLeft, canvas.scrollTop, location.pathname])));
}

/** Counting scans customers, so the form carries the result from page to page. @param {HTMLInputElement} field */
async function showCounts(field) {
  const badges = (/** @type {ParentNode} */ root) => /** @type {HTMLElement[]} */ ([...root.querySelectorAll(".count[data-step]")]);
  if (!field.value) {
    const html = await fetch(field.dataset.source ?? "").then((answer) => answer.text()).catch(() => "");
    const counted = badges(new DOMParser().parseFromString(html, "text/html"));
    field.value = JSON.stringify(counted.map((badge) => [badge.dataset.step, badge.textContent]));
  }
  const counts = new Map(JSON.parse(field.value));
  for (const badge of badges(document)) badge.textContent = counts.get(badge.dataset.step) ?? "";
}

document.querySelectorAll(".journey > .canvas").forEach(reveal);
/** @type {NodeListOf<HTMLInputElement>} */ (document.querySelectorAll(".journey-editor [name=counts]")).forEach(showCounts);

export {};
