//! Messages wait for the hour at which a customer looks at messages, and the decision says so.

use crate::delivery::{to_deliver, with_channels};
use crate::fixture::{Subject, at, response};
use engine::command::outcome::Outcome;
use engine::command::respond::Response;
use engine::command::{Command, Reply};
use engine::decision::{Decision, DecisionEnv, Revision, decide};
use learning::PriorTable;
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::{Delivery, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Value;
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
fn looks(ann: &mut Subject, days: i64, utc: &str) {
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
    let told = decision.withheld.iter().find(|one| &*one.code == "best_hour")?;
    assert!(decision.items.is_empty() && outcome.dispatches.is_empty() && outcome.contacts.is_empty());
    assert_eq!((told.next_free_at, decision.next_free_at), (ann.customer().next_due(), told.next_free_at));
    told.next_free_at.map(|at| at.to_string())
}

#[test]
fn a_message_waits_for_the_hour_of_the_customers_own_looks_and_leaves_then() {
    let mut ann = ann_under(RULE);
    looks(&mut ann, 5, "11:20");
    assert_eq!(waits_until(&mut ann).as_deref(), Some("2026-11-10T11:00:00Z"), "noon in Berlin");
    let due = ann.customer().next_due().expect("it waits");
    ann.now = due;
    let outcome = ann.apply(&Command::Timer(due));
    assert_eq!((outcome.dispatches.len(), outcome.contacts.len()), (1, 1));
}

#[test]
fn who_is_not_known_well_enough_has_the_playbooks_hour_or_does_not_wait() {
    let mut ann = ann_under(RULE);
    looks(&mut ann, 4, "11:20");
    assert_eq!(waits_until(&mut ann).as_deref(), Some("2026-11-10T17:00:00Z"), "six in the evening");
    let mut bob = ann_under(&RULE.replace(", otherwise: 18", ""));
    assert_eq!(deliver(&mut bob).1.dispatches.len(), 1);
    let mut eve = ann_under(&RULE.replace("looks_min: 5", "looks_min: 5, within: 2h"));
    assert_eq!(deliver(&mut eve).1.dispatches.len(), 1, "it is too far away");
}

#[test]
fn without_consent_to_profiling_the_customers_own_hours_are_not_used() {
    let mut ann = ann_under(RULE);
    looks(&mut ann, 5, "11:20");
    ann.consent("profiling", "any", ConsentState::Withdrawn);
    assert_eq!(waits_until(&mut ann).as_deref(), Some("2026-11-10T17:00:00Z"));
}

#[test]
fn in_its_hour_a_message_leaves_and_one_that_waited_leaves_however_late_it_is_woken() {
    let mut ann = ann_under(RULE);
    ann.now = at("2026-11-10T17:59:00Z");
    assert_eq!(deliver(&mut ann).1.dispatches.len(), 1);
    let mut bob = ann_under(RULE);
    waits_until(&mut bob).expect("it waits");
    let due = bob.customer().next_due().expect("it waits");
    bob.now = at("2026-11-10T19:30:00Z");
    assert_eq!(bob.apply(&Command::Timer(due)).dispatches.len(), 1);
}

#[test]
fn only_what_is_delivered_waits_and_only_where_the_rule_says_so() {
    let mut ann = ann_under(RULE);
    let mut question = to_deliver("sms");
    question.delivery = Delivery::Caller;
    assert!(!ann.ask(question).items.is_empty());
    let mut bob = ann_under(&RULE.replace("c.purpose == 'marketing'", "c.channel == 'push'"));
    assert_eq!(deliver(&mut bob).1.dispatches.len(), 1);
}

#[test]
fn the_preferred_channel_waits_rather_than_the_next_one_being_taken() {
    let mut ann = ann_under(&RULE.replace("c.purpose == 'marketing'", "c.channel == 'push'"));
    let outcome = ann.apply(&Command::Decide(Box::new(to_deliver("preferred"))));
    let Reply::Decision(decision) = &outcome.reply else { panic!("{outcome:?}") };
    assert_eq!((&*decision.channel, outcome.dispatches.len()), ("push", 0));
    assert!(decision.withheld.iter().any(|one| &*one.code == "best_hour"));
}

#[test]
fn an_hour_in_which_the_message_would_rest_is_passed_over_for_the_next_best() {
    let mut ann = ann_under(RULE);
    looks(&mut ann, 5, "22:20");
    looks(&mut ann, 2, "16:20");
    assert_eq!(
        waits_until(&mut ann).as_deref(),
        Some("2026-11-10T16:00:00Z"),
        "not at eleven in the evening"
    );
    let mut bob = ann_under(&RULE.replace("otherwise: 18", "otherwise: 2"));
    assert_eq!(deliver(&mut bob).1.dispatches.len(), 1, "nobody gets it at two in the morning");
    let mut eve = ann_under(&RULE.replace("otherwise: 18", "otherwise: 8"));
    assert_eq!(
        waits_until(&mut eve).as_deref(),
        Some("2026-11-11T07:00:00Z"),
        "the first hour after the night"
    );
}

#[test]
fn a_message_does_not_wait_into_a_campaign_that_would_keep_it_away() {
    let section = format!(
        "family_max: 3\nbest_hour: {RULE}\ncalendar: [{{id: fair, from: \"2026-11-10T15:00:00Z\", to: \"2026-11-12T00:00:00Z\", exclusive: true}}]"
    );
    let mut ann = Subject::consenting(with_channels(&[("family_max: 3", &section)]));
    ann.tag("age", Value::Int(34));
    assert_eq!(deliver(&mut ann).1.dispatches.len(), 1);
}

#[test]
fn an_offer_that_is_over_by_the_better_hour_leaves_now() {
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
fn the_explanation_says_that_the_number_one_waits_and_until_when() {
    let mut ann = ann_under(RULE);
    waits_until(&mut ann).expect("it waits");
    let logged = ann.logged.last().expect("logged");
    let told = logged.explain(&ann.id, &ann.active.playbook, &ann.active.priors).expect("explained");
    let fate = told.offer_results.iter().find(|fate| &*fate.offer == "data-s").expect("the best");
    assert_eq!((fate.code, fate.next_free_at), ("best_hour", Some(at("2026-11-10T17:00:00Z"))));
    assert!(told.offer_results.iter().all(|fate| fate.code != "outranked"), "all of the list wait");
}

#[test]
fn a_decision_to_wait_replays_to_the_same_bytes() {
    let mut ann = ann_under(RULE);
    looks(&mut ann, 5, "11:20");
    waits_until(&mut ann).expect("it waits");
    let logged = ann.logged.last().expect("logged").clone();
    let customer = engine::customer::Customer::decode(&ann.id, &logged.snapshot).expect("readable");
    let playbook = &ann.active.playbook;
    let moment = DecisionEnv {
        now: logged.decision.at,
        decision_id: logged.decision.decision_id.clone(),
        learning_since: logged.learning_since,
        units_left: logged.units_left.clone(),
        priors: Arc::new(PriorTable::from_playbook(playbook)),
        holds: Arc::default(),
        address: None,
        revision: Revision::active(),
    };
    assert_eq!(decide(&customer, playbook, &logged.request, &moment).decision, *logged.decision);
}
