//! The journey editor and the diagram, as a marketer uses them.

use super::browser::Browser;
use super::sample::Sample;
use crate::harness::until;
use serde_json::{Value as Json, json};

/// Pairs of boxes and labels that overlap, and those that stick out of their place or of the diagram.
const OVERLAPS: &str = "
    const parts = [...document.querySelectorAll('svg.flow :is(.node, .terminal, .outcomes, .plus)')];
    const box = (part) => part.getBoundingClientRect();
    const meet = (a, b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
    const holds = (a, b) => a.left <= b.left + 1 && a.right >= b.right - 1 && a.top <= b.top + 1 && a.bottom >= b.bottom - 1;
    const isPlaced = (part) => ['foreignObject', 'svg.flow'].every((outer) => holds(box(part.closest(outer)), box(part)));
    return {
        steps: document.querySelectorAll('svg.flow .node').length - 1,
        faults: parts.flatMap((part, at) => [
            ...parts.slice(at + 1).filter((other) => meet(box(part), box(other))).map((other) => [part.textContent, other.textContent]),
            ...(isPlaced(part) && part.scrollHeight <= part.clientHeight + 1 ? [] : [part.textContent]),
        ]),
    };";

/// Opens and applies each panel of the editor, asks for the review, and returns the errors.
const RESAVE: &str = "
    const post = async (form, action) => {
        const body = new URLSearchParams([...new FormData(form), ['do', action]]);
        const html = await (await fetch(form.getAttribute('action'), {method: 'POST', body})).text();
        return new DOMParser().parseFromString(html, 'text/html');
    };
    return (async () => {
        let page = document;
        const form = () => page.querySelector('.journey-editor');
        for (const node of document.querySelectorAll('.node')) page = await post(form(), node.value);
        return (await post(form(), 'review')).querySelector('.errors')?.textContent;
    })();";

fn item(sample: &Sample, id: &str) -> Json {
    sample.client.get(&format!("/v1/playbooks/active/items/journeys/{id}")).ok()["item"].take()
}

/// A time zone without quiet hours at the moment.
fn daytime_zone(sample: &Sample) -> String {
    sample.client.value("c-1", "zone").as_str().expect("a zone").to_owned()
}

#[test]
#[ignore = "long"]
fn a_marketer_builds_tries_and_publishes_a_three_step_welcome_journey() {
    tests::needs!("browser");
    let sample = Sample::start();
    let browser = Browser::start(sample.client.server());
    browser.open("/console/journeys");
    browser.screenshot("journeys");
    browser.press("New journey");
    browser.press("Blank journey");
    browser.fill("Journey name", "First days");
    browser.choose("Entry event", "telco.app.first_use");
    browser.press("Add a step after Entry");
    browser.screenshot("journey-add");
    browser.press("Message");
    browser.fill("Step name", "Hello");
    browser.choose("Channel", "SMS");
    browser.choose("Purpose", "Service");
    browser.fill("Text", "Welcome <script>!");
    browser.see("17 characters · 1 part");
    browser.press("Apply");
    browser.press("Add a step after Hello");
    browser.press("Wait");
    browser.fill("Duration", "soon");
    browser.press("Add a step after Wait");
    assert!(browser.error_at("Duration").contains("7 days"));
    browser.fill("Duration", "5 days");
    browser.press("Add a step after Wait");
    browser.press("Offer");
    browser.press("Review");
    browser.see("Offer: Choose an offer.");
    browser.choose("Offer", "1 GB until the end of the month");
    browser.choose("Send by", "SMS");
    browser.press("Hello");
    browser.see("SMS: “Welcome <script>!”");
    browser.check_page("journey-editor");

    browser.press("Dry run");
    browser.choose("Another attribute", "Time zone");
    browser.press("Add");
    browser.fill("Time zone", &daytime_zone(&sample));
    browser.choose("Response to offers", "Accepts");
    browser.press("Start dry run");
    browser.see("Reply YES to book it");
    browser.see("The journey ends");
    browser.check_page("journey-dry-run");
    assert!(sample.gateway.received().is_empty());
    browser.press("Review");
    browser.screenshot("journey-review");
    browser.press("Publish");
    browser.see("Published: Create journey First days");
    let message = json!({"channel": "sms", "purpose": "service", "content": {"text": "Welcome <script>!"}});
    let steps = json!([
        {"id": "hello", "message": message, "then": "wait"},
        {"id": "wait", "wait": {"for": "5d"}, "then": "offer"},
        {"id": "offer", "offer": "shock-top-up", "send": "sms", "on_accept": "end", "on_reject": "end",
            "on_ignore": {"after": "7d", "then": "end"}},
    ]);
    assert_eq!(item(&sample, "first-days")["steps"], steps);

    let event = json!({"specversion": "1.0", "id": "1", "source": "/app", "type": "telco.app.first_use", "subject": "c-2",
        "data": {"app": "care"}});
    sample.client.send_event(&event);
    let sent = until("the welcome", || {
        sample.gateway.received().first().map(|message| message.body["content"].clone())
    });
    assert_eq!(sent["text"], "Welcome <script>!");
    browser.open("/console/journeys/id/first-days");
    browser.see("Wait 1 Wait 5 days");
    browser.check_page("journey");
    browser.press("Dry run");
    browser.fill("Customer ID", "c-4");
    browser.press("Start dry run");
    browser.see("The journey ends");
    browser.screenshot("journey-tried");

    browser.press("Edit");
    browser.press("Add a step after Hello");
    browser.press("Goal");
    browser.press("Review");
    browser.see("Hello: next step");
    assert!(!browser.text().contains("Wait: "), "the other steps are not listed as changed");
}

#[test]
#[ignore = "long"]
fn every_sample_journey_is_drawn_without_overlaps_and_saved_unchanged() {
    tests::needs!("browser");
    let sample = Sample::start();
    let browser = Browser::start(sample.client.server());
    let active = sample.client.get("/v1/playbooks/active").ok();
    let journeys = active["document"]["journeys"].as_array().expect("journeys");
    assert!(journeys.len() >= 9);
    for id in journeys.iter().map(|journey| journey["id"].as_str().expect("an id")) {
        let expected =
            json!({"steps": item(&sample, id)["steps"].as_array().expect("steps").len(), "faults": []});
        for page in ["", "/edit"] {
            browser.open(&format!("/console/journeys/id/{id}{page}"));
            assert_eq!(browser.run(OVERLAPS), expected, "{id}{page}");
            if ["roaming-welcome", "port-out", "plan-that-fits"].contains(&id) {
                browser.screenshot(&format!("journey-{id}{}", page.replace('/', "-")));
            }
        }
        let answer = browser.run(RESAVE).to_string().to_lowercase();
        assert!(answer.contains("nothing has been changed"), "{id}: {answer}");
    }
}

#[test]
#[ignore = "long"]
fn a_new_journey_gets_a_branch_and_loses_a_step_without_script() {
    tests::needs!("browser");
    let sample = Sample::start();
    let browser = Browser::start(sample.client.server());
    browser.block_scripts();
    browser.open("/console/journeys/new");
    browser.press("Blank journey");
    browser.fill("Journey name", "Adults");
    browser.choose("Entry event", "telco.app.first_use");
    browser.press("Add a step after Entry");
    browser.press("Goal");
    browser.press("Add a step after Entry");
    browser.press("Offer");
    browser.press("Add a step after Entry");
    browser.press("Branch");
    browser.choose("Attribute 1", "Age");
    browser.press("Update");
    browser.choose("Operator 1", "is less than");
    browser.fill("Value 1", "18");
    browser.choose("Path 1 leads to", "End of the journey");
    browser.press("Apply");
    browser.check_page("journey-branch");
    browser.press("Choose an offer");
    browser.press("Remove step");
    browser.press("Review");
    browser.press("Publish");
    let steps = item(&sample, "adults")["steps"].take();
    assert_eq!(steps.as_array().map(Vec::len), Some(2), "{steps}");
    assert_eq!(steps[0]["branch"], json!([{"when": "t.age < 18", "then": "end"}, {"then": steps[1]["id"]}]));
    assert!(steps[1]["goal"].is_string(), "{steps}");
}

#[test]
#[ignore = "long"]
fn a_dry_run_follows_a_customer_and_changes_nothing() {
    let sample = Sample::start();
    let run = |body: Json| sample.client.json("POST", "/v1/journey-previews", &body);
    let path = |answer: &Json| {
        let steps = answer["steps"].as_array().expect("steps").iter();
        Vec::from_iter(steps.map(|step| step["step"].as_str().expect("an id"))).join(" ")
    };
    let stays = run(json!({"journey": "port-out", "customer": "c-20", "accepts": true})).ok();
    assert_eq!(path(&stays), "worth-it keep stop-transfer stays back thanks", "{stays}");
    assert!(
        stays["steps"][5]["content"]["text"].as_str().is_some_and(|text| text.starts_with("Hello, your")),
        "{stays}"
    );
    let zone = daytime_zone(&sample);
    let set = json!({"monthly_charges": 30, "zone": zone});
    let late = json!({"journey": "port-out", "set": set, "accepts": true, "orders_fail": true});
    assert_eq!(path(&run(late).ok()), "worth-it keep stop-transfer too-late call-us");
    let set = json!({"zone": zone});
    let data = json!({"survey": "exit"});
    let asked = run(json!({"journey": "port-out", "set": set, "events_arrive": true, "data": data})).ok();
    assert_eq!((path(&asked).as_str(), &asked["end"]), ("worth-it why answer told", &json!("end")));
    assert_eq!(run(json!({"journey": "bill-shock"})).ok()["obstacle"], "entry_condition");
    assert_eq!(run(json!({"journey": "port-out", "customer": "nobody"})).status, 404);
    assert_eq!(sample.client.get("/v1/journeys?journey=port-out").ok()["standing"], json!([]));
    assert!(sample.gateway.received().is_empty());

    sample.client.tag("unasked", &json!({"age": 30, "zone": zone})).ok();
    let message = json!({"channel": "sms", "purpose": "marketing", "content": {"text": "Hi"}});
    let item = json!({"entry": {"on": "telco.app.opened"}, "steps": [{"id": "hi", "message": message, "then": "end"}]});
    let edits = json!([{"section": "journeys", "id": "new", "action": "create", "item": item}]);
    let refused = run(json!({"journey": "new", "customer": "unasked", "edits": edits})).ok();
    assert_eq!(
        (&refused["steps"][0]["obstacle"], &refused["steps"][0]["sent_at"]),
        (&json!("consent"), &Json::Null)
    );
}

#[test]
#[ignore = "long"]
fn a_marketer_adds_an_exit_and_an_agent_ends_a_journey() {
    tests::needs!("browser");
    let sample = Sample::start();
    let browser = Browser::start(sample.client.server());
    browser.open("/console/journeys/id/first-4g/edit");
    browser.press("Add exit condition");
    browser.choose("Exit 1: event", "telco.bill.paid");
    browser.press("Add exit condition");
    browser.choose("Exit 2: event", "telco.contract.renewed");
    browser.fill("Exit 2: goal", "renewed");
    browser.press("Remove exit 1");
    browser.check_page("journey-exits");
    browser.press("Discovers");
    browser.choose("Compete before sending", "Yes");
    browser.press("Review");
    browser.press("Publish");
    browser.see("Published");
    let journey = item(&sample, "first-4g");
    assert_eq!(journey["exit_on"], json!([{"on": "telco.contract.renewed", "goal": "renewed"}]));
    assert_eq!(journey["steps"][6]["arbitrate"], true);

    let event = json!({"specversion": "1.0", "id": "1", "source": "/ran", "type": "telco.network.first_4g", "subject": "c-2"});
    sample.client.send_event(&event);
    browser.open("/console/customers/c-2");
    browser.press("End journey");
    browser.see("Its queued messages are cancelled");
    browser.press("End journey");
    browser.see("The customer is removed from the journey.");
    assert_eq!(sample.client.get("/v1/customers/c-2").ok()["journeys"], json!([]));
}
