//! A bill run does not delay a sign-in code.

use super::{DAY, Duration, Tenant, json};
use tests::harness::until;

const BILLS: usize = 60;
const JOURNEYS: &str = "journeys:
  - {id: bill, purpose: service, entry: {on: bought}, steps: [{id: tell, message: {channel: sms, purpose: service, content: {text: Bill}}, then: end}]}
  - {id: code, purpose: service, entry: {on: signed.in}, steps: [{id: tell, message: {channel: sms, purpose: service, content: {text: Code}}, then: end}]}
";

#[test]
fn a_single_event_s_message_overtakes_those_of_a_batch() {
    let tenant = Tenant::start(1, DAY, "");
    tenant.publish_with(&[
        ("journeys:\n", JOURNEYS),
        ("events: [", "events: [{type: signed.in}, "),
        ("kind: webhook,", "kind: webhook, in_flight: 1,"),
    ]);
    tenant.set_gateway_script(|_| (200, Duration::from_millis(200)));
    let event = |kind, customer: &str| json!({"specversion": "1.0", "id": customer, "source": "crm", "type": kind, "subject": customer, "data": {"worth": 1}});
    let bills = Vec::from_iter((0..BILLS).map(|number| event("bought", &format!("c{number}"))));
    let as_batch = [("content-type", "application/cloudevents-batch+json")];
    let reply = tenant.client().send("POST", "/v1/events", &as_batch, json!(bills).to_string().as_bytes());
    assert_eq!(reply.json()["accepted"], BILLS);

    assert_eq!(tenant.post("/v1/events", &event("signed.in", "ann"))["accepted"], 1);
    let sent_before = tenant.message_count();
    let position = until("the code leaves", || {
        tenant.gateway.lock().unwrap().taken.iter().position(|message| message["customer"] == "ann")
    });
    assert!(position <= sent_before + 5, "{position} after {sent_before}");
    tenant.set_gateway_script(|_| (200, Duration::ZERO));
    tenant.stop();
}
