// A subscriber's phone, and an example of a channel: it asks for decisions, reports responses, and sends events and replies.
//
// A real app makes these calls from its backend, because a channel's token can ask for any customer. Only `inbox` is the demo's own:
// it stands for the mobile network, which delivers the SMS.

/**
 * @typedef {{offer: string, title: string, price: ?number, propensity: number, value: number, priority: number,
 *   content: Record<string, string>, reasons: {text: string}[]}} Item
 * @typedef {{decision_id: string, arm: string, items: Item[], withheld: {code: string}[], lineage: ?object}} Decision
 * @typedef {{customer: string, revision: number, tags: Record<string, {value: unknown}>, products: string[],
 *   journeys: {journey: string, step: string}[], orders: {order_id: string, order: string, state: string}[]}} Customer
 */

const POLL_MS = 700;
const TIMEOUT_MS = 30_000;
const ENTRIES_MAX = 60;

let customerId = "";
let section = "";
/** @type {Customer | undefined} */
let customer;
/** @type {Item | undefined} */
let banner;
/** The ids of the SMS on the screen. */
let textIds = new Set();
/** Calls run one after another, so that an old answer never replaces a newer one. */
let queue = Promise.resolve();

// The API

/**
 * @param {string} path
 * @param {object} [body]
 */
async function call(path, body) {
  const token = sessionStorage.getItem("token");
  const response = await fetch(path, {
    method: body ? "POST" : "GET",
    headers: { "content-type": "application/json", ...(token && { authorization: `Bearer ${token}` }) },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  if (response.status === 401) element("sign-in").hidden = false;

  const answer = await response.json();
  if (!response.ok) throw new Error(answer.detail);
  return answer;
}

const customerPath = (rest = "") => `/v1/customers/${encodeURIComponent(customerId)}${rest}`;
/** With an id, a call that is sent twice counts once. */
const newId = () => crypto.getRandomValues(new Uint32Array(3)).join("-");

async function decide() {
  const request = { channel: "app", placement: "home_banner", context: section ? { section } : {}, request_id: newId() };
  showOffers(await call(customerPath("/decisions"), request));
}

/**
 * @param {Decision} decision
 * @param {Item} item
 * @param {"accepted" | "rejected"} response
 */
async function respond({ decision_id }, { offer, title }, response) {
  const result = await call(customerPath("/responses"), { decision_id, offer, response, response_id: newId() });
  log("Received", `${title}: ${response}${result.applied ? "" : `, but not applied (${result.detail ?? result.code})`}`);
  if (response === "accepted") section = "";
}

/**
 * @param {string} type
 * @param {object} data
 */
async function sendEvent(type, data) {
  const result = await call("/v1/events", { specversion: "1.0", id: newId(), source: "/phone", type, subject: customerId, data });
  if (result.rejected.length) throw new Error(result.rejected[0].detail);
  log("Received", `The event ${type}`);
}

/** @param {string} text */
async function reply(text) {
  const result = await call(customerPath("/replies"), { reply_id: newId(), channel: "sms", text });
  showText(text, "own");
  log("Received", `The reply “${text}”, understood as: ${result.means}`);
}

/** @type {Record<string, () => Promise<void>>} */
const NETWORK_EVENTS = {
  data: () => sendEvent("data.used", { mb: customer?.tags.data_allowance_mb?.value ?? 5000 }),
  abroad: () => sendEvent("roaming.started", { trip: newId(), country: "Canada", price_per_minute: 1.49, price_per_mb: 0.2 }),
  call: () => sendEvent("call.dropped", { call: newId() }),
};

/**
 * Reads the SMS and the customer. A decision counts as an impression, so it asks for one only after an action or a change.
 * @param {boolean} hasActed
 */
async function refresh(hasActed) {
  const inbox = await call(hasActed ? `inbox?user=${encodeURIComponent(customerId)}` : "inbox");
  if (inbox.customer !== customer?.customer) showCustomer(inbox.customer);

  for (const { contact_id, text } of inbox.texts) {
    if (!textIds.has(contact_id)) showText(text, "");
    textIds.add(contact_id);
  }

  const current = await call(customerPath());
  if (!current.revision) throw new Error(`${customerId} is no customer. Switch to another one.`);
  const hasChanged = !customer || logChanges(customer, current);
  customer = current;
  element("greeting").textContent = `Hello ${current.tags.first_name?.value ?? ""}`;

  if (hasActed || hasChanged) await decide();
}

// The screen

/** @param {string} id */
const element = (id) => /** @type {HTMLInputElement} */ (document.getElementById(id));

/**
 * Strings become text, never markup.
 * @param {string} tag
 * @param {string} className
 * @param {(Node | string)[]} children
 */
function create(tag, className, ...children) {
  const created = Object.assign(document.createElement(tag), { className });
  created.append(...children);
  return created;
}

/** @param {string} id */
function showCustomer(id) {
  if (document.activeElement !== element("customer")) element("customer").value = id;
  customerId = id;
  customer = banner = undefined;
  textIds = new Set();

  element("agent").setAttribute("href", `/console/customers/${encodeURIComponent(id)}`);
  for (const list of ["offers", "texts", "log"]) element(list).replaceChildren();
}

/** @param {Decision} decision */
function showOffers(decision) {
  const cards = decision.items.map((item) => {
    const buy = create("button", "primary", item.price ? `Buy for €${item.price.toFixed(2)}` : "Yes, please");
    const decline = create("button", "", "No, thanks");
    buy.onclick = () => act(() => respond(decision, item, "accepted"));
    decline.onclick = () => act(() => respond(decision, item, "rejected"));

    const { title = item.title, text = "", body = text, image = "" } = item.content;
    // The console loads no pictures from other sites.
    const pictures = image.startsWith("/") ? [Object.assign(create("img", ""), { src: image, alt: "" })] : [];
    return create("li", "", ...pictures, create("strong", "", title), create("p", "", body), create("div", "actions", buy, decline));
  });
  const codes = decision.withheld.map(({ code }) => code).join(", ");
  element("offers").replaceChildren(...(cards.length ? cards : [create("li", "", `No offers. Rapport withheld them: ${codes}.`)]));

  for (const tab of element("sections").querySelectorAll("button")) tab.setAttribute("aria-pressed", String(tab.value === section));

  const [best] = decision.items;
  if (best && best.offer !== banner?.offer) {
    log("Banner", explain(decision));
    element("offers").scrollTop = 0;
  }
  banner = best;
}

/** @param {Decision} decision */
function explain({ items: [best, ...others], arm, lineage }) {
  const reasons = best.reasons.map(({ text }) => text).join(", and ");
  let cause = "has the highest priority";
  if (others.some((item) => item.priority > best.priority)) cause = "is put first by a rule of the playbook";
  if (arm === "test") cause = "is being tried, so that Rapport learns";
  if (lineage) cause = "was presented before, and stays first in every channel";

  const score = `Its chance is ${Math.round(best.propensity * 100)} % and its value ${best.value}.`;
  return `${best.title} ${cause}. ${score}${reasons && ` It fits because ${reasons}.`}`;
}

/**
 * @param {string} text
 * @param {"own" | ""} sender
 */
function showText(text, sender) {
  const texts = element("texts");
  texts.append(create("li", `bubble ${sender}`, text));
  if (texts.children.length > ENTRIES_MAX) texts.firstChild?.remove();
  texts.scrollTop = texts.scrollHeight;
}

/**
 * The customer's state as labelled sentences, by a key that changes with them.
 * @param {Customer} state
 */
function facts({ tags, products, journeys, orders }) {
  const all = [
    ...orders.map(({ order_id, order, state }) => ["Order", `${order} is ${state}`, order_id]),
    ...products.map((product) => ["Product", `Owns ${product}`]),
    ...Object.entries(tags).map(([tag, { value }]) => ["Tag", `${tag} is now ${value}`]),
    ...journeys.map(({ journey, step }) => ["Journey", `${journey} is at the step ${step}`]),
  ];
  return new Map(all.map((fact) => [fact.join(), fact]));
}

/**
 * Returns whether anything has changed.
 * @param {Customer} before
 * @param {Customer} after
 */
function logChanges(before, after) {
  const known = facts(before);
  const changes = [...facts(after)].filter(([key]) => !known.has(key));
  for (const [, [label, text]] of changes) log(label, text);
  return changes.length > 0;
}

/**
 * @param {string} label
 * @param {string} text
 */
function log(label, text) {
  element("log").prepend(create("li", "", create("span", `badge ${label === "Banner" ? "info" : "neutral"}`, label), text));
  element("log").children[ENTRIES_MAX]?.remove();
}

// The visitor's actions

/** @param {() => Promise<void>} work */
function enqueue(work) {
  queue = queue.then(work).catch((error) => {
    Object.assign(element("problem"), { hidden: false, textContent: error.message });
  });
  return queue;
}

/** @param {() => unknown} action */
function act(action) {
  return enqueue(async () => {
    element("problem").hidden = true;
    await action();
    await refresh(true);
  });
}

/**
 * @param {string} form
 * @param {string} field
 * @param {(text: string) => unknown} action
 */
function onSubmit(form, field, action) {
  element(form).onsubmit = (event) => {
    event.preventDefault();
    const text = element(field).value.trim();
    if (form !== "switch") element(field).value = "";
    act(() => action(text));
  };
}

for (const button of element("sections").querySelectorAll("button")) button.onclick = () => act(() => (section = button.value));
for (const button of element("network").querySelectorAll("button")) button.onclick = () => act(NETWORK_EVENTS[button.value]);

onSubmit("reply", "reply-text", reply);
onSubmit("sign-in", "token", (token) => {
  sessionStorage.setItem("token", token);
  element("sign-in").hidden = true;
});
onSubmit("switch", "customer", async (id) => {
  const found = await call(`/v1/customers/${encodeURIComponent(id)}`);
  if (!found.revision) throw new Error(`No customer has the id or number ${id}. Customers lists some.`);
  customerId = found.customer;
});

async function poll() {
  if (!document.hidden && element("sign-in").hidden) await enqueue(() => refresh(false));
  setTimeout(poll, POLL_MS);
}

act(async () => (customerId = (await call("inbox")).customer)).then(poll);

export {};
