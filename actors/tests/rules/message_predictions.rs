//! A message keeps its prediction until it counts as an impression, so that the calibration check need not read its decision.

use crate::fixture::{Subject, playbook_of, request};
use engine::inputs::response::Response;
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::turn::Command;
use learning::OutcomeChange;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};

fn subject(offer_keys: &str) -> Subject {
    Subject::consenting(playbook_of(&format!(
        "tags: [{{id: age, type: int}}]
channels: {{app: {{kind: inbound}}, sms: {{kind: file, path: sms.ndjson}}}}
offers: [{{id: pack, value: {{clv: '1'}}, prior: {{default: 0.25}}, content: {{sms: {{text: Hi}}}}, {offer_keys}}}]"
    )))
}

/// Decides a message, and returns its contact's id.
fn decide(ann: &mut Subject, delivery: Delivery) -> String {
    let decision = ann.decide_with(DecisionRequest { delivery, ..request("sms", Direction::Outbound) });
    decision.items[0].contact_id.clone().expect("a contact")
}

fn report(ann: &mut Subject, contact_id: String, result: DispatchResult) -> Vec<OutcomeChange> {
    let report = DispatchReport { contact_id, attempt: 1, result, at: ann.now, returned: None };
    ann.apply(&Command::Dispatched(report)).effects.count_changes
}

fn has_predictions(ann: &Subject) -> bool {
    !ann.customer().outbox.predictions.is_empty()
}

#[track_caller]
fn assert_counted_as_logged(ann: &Subject, changes: &[OutcomeChange]) {
    let logged = ann.logged.last().expect("a decision").prediction();
    assert!(logged.is_some());

    let [change] = changes else { panic!("{changes:?}") };
    assert_eq!((change.impression.prediction, change.is_repeat), (logged, false));
    assert!(!has_predictions(ann));
}

#[test]
fn a_sent_message_is_counted_with_its_logged_prediction() {
    let mut ann = subject("");
    let contact_id = decide(&mut ann, Delivery::Outbox);
    let changes = report(&mut ann, contact_id, DispatchResult::Sent);
    assert_counted_as_logged(&ann, &changes);
}

#[test]
fn a_message_that_the_caller_sends_is_counted_with_its_logged_prediction() {
    let mut ann = subject("");
    let contact_id = decide(&mut ann, Delivery::Caller);
    let receipt = Response::to_contact(&contact_id, ResponseKind::Delivered, ann.now);
    let changes = ann.apply(&Command::Respond(receipt)).effects.count_changes;
    assert_counted_as_logged(&ann, &changes);
}

#[test]
fn a_prediction_is_kept_until_the_response_window_closes() {
    let mut ann = subject("answer_within: 3d");
    let contact_id = decide(&mut ann, Delivery::Outbox);
    assert_eq!(report(&mut ann, contact_id, DispatchResult::Sent), []);

    let closes_at = ann.now.plus_ms(3 * DAY_MS);
    ann.wait(3 * DAY_MS + HOUR_MS);
    let changes = ann.apply(&Command::Timer(closes_at)).effects.count_changes;
    assert_counted_as_logged(&ann, &changes);
}

#[test]
fn a_repeated_recommendation_is_known_to_have_no_prediction() {
    let mut ann = subject("");
    ann.decide("app", Direction::Inbound);
    let contact_id = decide(&mut ann, Delivery::Outbox);
    assert!(ann.logged[1].decision.lineage.is_some());

    let changes = report(&mut ann, contact_id, DispatchResult::Sent);
    assert_eq!((changes[0].impression.prediction, changes[0].is_repeat), (None, true));
}

#[test]
fn a_message_of_an_earlier_version_leaves_its_prediction_to_the_lookup() {
    let mut ann = subject("");
    let contact_id = decide(&mut ann, Delivery::Outbox);
    let mut customer = ann.customer();
    customer.outbox.predictions = Default::default();
    ann.snapshot = customer.encode();
    assert!(!has_predictions(&ann));

    let changes = report(&mut ann, contact_id, DispatchResult::Sent);
    assert_eq!((changes[0].impression.prediction, changes[0].is_repeat), (None, false));
}

#[test]
fn the_prediction_of_a_failed_or_unreported_message_is_dropped() {
    let mut ann = subject("");
    let contact_id = decide(&mut ann, Delivery::Outbox);
    report(&mut ann, contact_id, DispatchResult::Refused { reason: "no such number".into() });
    assert!(!has_predictions(&ann));

    decide(&mut ann, Delivery::Caller);
    assert!(has_predictions(&ann));
    ann.wait(2 * DAY_MS);
    ann.decide("app", Direction::Inbound);
    assert!(!has_predictions(&ann));
}
