//! Messages wait for the hour at which a customer looks at messages, and the decision says so.

use crate::delivery::{to_deliver, with_channels};
use crate::fixture::{Subject, at, response};
use engine::decision::{Decision, DecisionEnv, Revision, decide};
use engine::inputs::response::Response;
use engine::turn::outcome::Outcome;
use engine::turn::{Command, Reply};
use learning::PriorTable;
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::{Delivery, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use std::sync::Arc;

const RULE: &str = "{match: \"c.purpose == 'marketing'\", looks_min: 5, otherwise: 18}";

/// Somebody in Berlin, at ten in the morning there.
fn ann_under(rule: &str) -> Subject {
    let section = format!("family_max: 3\nbest_hour: {rule}");
    let mut ann = Subject::new(with_channels(&[("family_max: 3", &section)]));
    ann.now = at("2026-11-01T09:00:00Z");
    ann.consent_all();
    ann.tag("age", Value::Int(34));
    ann.now = at("2026-11-10T09:00:00Z");
    ann
}

/// Clicks on what the app shows, on so many days at this time of Berlin's clock, and goes back to where time was.
fn record_activity(ann: &mut Subject, days: i64, utc: &str) {
    let now = ann.now;
    for day in 0..days {
        ann.now = at(&format!("2026-11-02T{utc}:00Z")).plus_ms(day * DAY_MS);
        let decision = ann.decide("app", Direction::Inbound);
        let first = decision.items[0].offer.to_string();
        ann.respond(Response {
            decision_id: Some(decision.decision_id),
            offer: Some(first),
            at: Some(ann.now),
            ..response(ResponseKind::Clicked)
        });
    }
    ann.now = now;
}

fn deliver(ann: &mut Subject) -> (Decision, Outcome) {
    let outcome = ann.apply(&Command::Decide(Box::new(to_deliver("sms"))));
    let Reply::Decision(decision) = &outcome.reply else { panic!("{outcome:?}") };
    ((**decision).clone(), outcome)
}

/// Until when a message waits.
fn waits_until(ann: &mut Subject) -> Option<String> {
    let (decision, outcome) = deliver(ann);
    let deferral = decision.withheld.iter().find(|withheld| &*withheld.code == "best_hour")?;
    assert!(
        decision.items.is_empty()
            && outcome.effects.dispatches.is_empty()
            && outcome.effects.contacts.is_empty()
    );
    assert_eq!(
        (deferral.next_free_at, decision.next_free_at),
        (ann.customer().next_due(), deferral.next_free_at)
    );
    deferral.next_free_at.map(|at| at.to_string())
}

#[test]
fn message_is_sent_in_the_customers_most_active_hour() {
    let mut ann = ann_under(RULE);
    record_activity(&mut ann, 5, "11:20");
    assert_eq!(waits_until(&mut ann).as_deref(), Some("2026-11-10T11:00:00Z"), "noon in Berlin");
    let due = ann.customer().next_due().expect("it waits");
    ann.now = due;
    let outcome = ann.apply(&Command::Timer(due));
    assert_eq!((outcome.effects.dispatches.len(), outcome.effects.contacts.len()), (1, 1));
}

#[test]
fn customer_with_little_history_gets_the_default_hour_or_no_delay() {
    let mut ann = ann_under(RULE);
    record_activity(&mut ann, 4, "11:20");
    assert_eq!(waits_until(&mut ann).as_deref(), Some("2026-11-10T17:00:00Z"), "six in the evening");
    let mut bob = ann_under(&RULE.replace(", otherwise: 18", ""));
    assert_eq!(deliver(&mut bob).1.effects.dispatches.len(), 1);
    let mut eve = ann_under(&RULE.replace("looks_min: 5", "looks_min: 5, within: 2h"));
    assert_eq!(deliver(&mut eve).1.effects.dispatches.len(), 1, "it is too far away");
}

#[test]
fn without_consent_to_profiling_the_customers_own_hours_are_not_used() {
    let mut ann = ann_under(RULE);
    record_activity(&mut ann, 5, "11:20");
    ann.consent("profiling", "any", ConsentState::Withdrawn);
    assert_eq!(waits_until(&mut ann).as_deref(), Some("2026-11-10T17:00:00Z"));
}

#[test]
fn message_is_sent_in_its_hour_or_however_late_its_timer_fires() {
    let mut ann = ann_under(RULE);
    ann.now = at("2026-11-10T17:59:00Z");
    assert_eq!(deliver(&mut ann).1.effects.dispatches.len(), 1);
    let mut bob = ann_under(RULE);
    waits_until(&mut bob).expect("it waits");
    let due = bob.customer().next_due().expect("it waits");
    bob.now = at("2026-11-10T19:30:00Z");
    assert_eq!(bob.apply(&Command::Timer(due)).effects.dispatches.len(), 1);
}

#[test]
fn only_deliveries_that_match_the_rule_wait() {
    let mut ann = ann_under(RULE);
    let mut decision_request = to_deliver("sms");
    decision_request.delivery = Delivery::Caller;
    assert!(!ann.decide_with(decision_request).items.is_empty());
    let mut bob = ann_under(&RULE.replace("c.purpose == 'marketing'", "c.channel == 'push'"));
    assert_eq!(deliver(&mut bob).1.effects.dispatches.len(), 1);
}

#[test]
fn the_preferred_channel_waits_rather_than_the_next_one_being_taken() {
    let mut ann = ann_under(&RULE.replace("c.purpose == 'marketing'", "c.channel == 'push'"));
    let outcome = ann.apply(&Command::Decide(Box::new(to_deliver("preferred"))));
    let Reply::Decision(decision) = &outcome.reply else { panic!("{outcome:?}") };
    assert_eq!((&*decision.channel, outcome.effects.dispatches.len()), ("push", 0));
    assert!(decision.withheld.iter().any(|withheld| &*withheld.code == "best_hour"));
}

#[test]
fn quiet_hour_is_skipped_for_the_next_best() {
    let mut ann = ann_under(RULE);
    record_activity(&mut ann, 5, "22:20");
    record_activity(&mut ann, 2, "16:20");
    assert_eq!(
        waits_until(&mut ann).as_deref(),
        Some("2026-11-10T16:00:00Z"),
        "not at eleven in the evening"
    );
    let mut bob = ann_under(&RULE.replace("otherwise: 18", "otherwise: 2"));
    assert_eq!(deliver(&mut bob).1.effects.dispatches.len(), 1, "nobody gets it at two in the morning");
    let mut eve = ann_under(&RULE.replace("otherwise: 18", "otherwise: 8"));
    assert_eq!(
        waits_until(&mut eve).as_deref(),
        Some("2026-11-11T07:00:00Z"),
        "the first hour after the night"
    );
}

#[test]
fn message_is_not_delayed_into_an_exclusive_campaign() {
    let section = format!(
        "family_max: 3\nbest_hour: {RULE}\ncalendar: [{{id: fair, from: \"2026-11-10T15:00:00Z\", to: \"2026-11-12T00:00:00Z\", exclusive: true}}]"
    );
    let mut ann = Subject::consenting(with_channels(&[("family_max: 3", &section)]));
    ann.tag("age", Value::Int(34));
    assert_eq!(deliver(&mut ann).1.effects.dispatches.len(), 1);
}

#[test]
fn offer_that_expires_before_the_best_hour_is_sent_now() {
    let ann_until = |valid_to: &str| {
        let section = format!("family_max: 3\nbest_hour: {RULE}");
        let valid = format!("  - id: data-s\n    valid: {{to: \"{valid_to}\"}}\n");
        let playbook = with_channels(&[("family_max: 3", &section), ("  - id: data-s\n", &valid)]);
        let mut ann = Subject::consenting(playbook);
        ann.tag("age", Value::Int(34));
        ann
    };
    let decision = deliver(&mut ann_until("2026-11-10T17:00:00Z")).0;
    assert_eq!(&*decision.items[0].offer, "data-s", "it ends when the hour begins");
    assert!(waits_until(&mut ann_until("2026-11-10T17:00:01Z")).is_some());
}

#[test]
fn explanation_shows_until_when_the_top_offer_waits() {
    let mut ann = ann_under(RULE);
    waits_until(&mut ann).expect("it waits");
    let logged = ann.logged.last().expect("logged");
    let explanation = logged.explain(&ann.id, &ann.active.playbook, &ann.active.priors).expect("explained");
    let candidate =
        explanation.offer_results.iter().find(|candidate| &*candidate.offer == "data-s").expect("the best");
    assert_eq!((candidate.code, candidate.next_free_at), ("best_hour", Some(at("2026-11-10T17:00:00Z"))));
    assert!(
        explanation.offer_results.iter().all(|candidate| candidate.code != "outranked"),
        "all of the list wait"
    );
}

#[test]
fn a_decision_to_wait_replays_to_the_same_bytes() {
    let mut ann = ann_under(RULE);
    record_activity(&mut ann, 5, "11:20");
    waits_until(&mut ann).expect("it waits");
    let logged = ann.logged.last().expect("logged").clone();
    let customer = engine::state::Customer::decode(&ann.id, &logged.snapshot).expect("readable");
    let playbook = &ann.active.playbook;
    let moment = DecisionEnv {
        now: logged.decision.at,
        decision_id: logged.decision.decision_id.clone(),
        learning_since: logged.learning_since,
        units_left: logged.units_left.clone(),
        priors: Arc::new(PriorTable::from_playbook(playbook)),
        holds: Arc::default(),
        address: None,
        revision: Revision::for_version(ClusterVersion::active()),
        assumes_full_rollout: false,
    };
    assert_eq!(decide(&customer, playbook, &logged.request, &moment).decision, *logged.decision);
}
