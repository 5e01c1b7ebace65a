//! Deciding and sending follow one contact policy: what a decision reserves is cleared, and what it withholds is objected to.

use crate::clearance::objections;
use crate::fixture::{Subject, at, map, playbook_of, request, response};
use engine::decision::{Decision, DecisionEffects, DecisionEnv, Revision, decide};
use engine::inputs::response::Response;
use engine::policy::clearance::Objection;
use engine::sending::send_and_retry::MessageToSend;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction, OfferFilter};
use playbook::base::hold::{Hold, HoldScope, Holds};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::HOUR_MS;
use playbook::contact_rules::OnQuiet;
use playbook::{Name, Value};
use std::sync::Arc;

/// Offers, channels and journeys, without any policy.
const PLAYBOOK: &str = r#"
tags: [{id: level, type: int}]
events: [{type: joined}]
channels: {sms: {kind: file, path: sms}, email: {kind: file, path: email}, app: {kind: inbound}}
explore: {start: 0, steady: 0, ramp: 60d}
offers:
  - {id: data, title: Data, family: data, value: {clv: 9}}
  - {id: roaming, title: Roaming, family: travel, value: {clv: 8}}
  - {id: gift, title: Gift, family: gifts, value: {clv: 7}}
  - {id: help, title: Help, purpose: service, value: {clv: 2}}
  - {id: terms, title: Terms, purpose: regulatory, value: {clv: 1}}
journeys:
  - {id: gift, entry: {on: joined}, steps: [{id: show, offer: data, on_ignore: {after: 7d, then: end}}]}
"#;
const FAIR: &str = "id: fair, from: 2026-11-01, to: 2026-11-30, exclusive: true";

/// With a calendar, `gift` belongs to its entry.
fn text_with(policy: &str) -> String {
    let text = format!("{PLAYBOOK}{policy}");
    if policy.contains(FAIR) { text.replace("family: gifts", "family: gifts, campaign: fair") } else { text }
}

fn ann_under(policy: &str) -> Subject {
    Subject::consenting(playbook_of(&text_with(policy)))
}

fn request_for(offer: &str, delivery: Delivery) -> DecisionRequest {
    let offer_filter = Some(OfferFilter::Offers(vec![offer.into()]));
    DecisionRequest { offer_filter, delivery, ..request("sms", Direction::Outbound) }
}

fn first_contact(decision: &Decision) -> Option<String> {
    decision.items.first()?.contact_id.clone()
}

fn codes(objections: &[Objection]) -> Vec<&'static str> {
    objections.iter().map(|objection| objection.code).collect()
}

/// Rejects the first offer of an inbound decision, if it has one.
fn reject_best_offer(ann: &mut Subject) {
    let decision = ann.decide("app", Direction::Inbound);
    let Some(item) = decision.items.first() else { return };
    let offer = Some(Name::clone(&item.offer));
    ann.respond(Response {
        decision_id: Some(decision.decision_id),
        offer,
        ..response(ResponseKind::Rejected)
    });
}

fn hold(scope: HoldScope, subject: &str) -> Hold {
    Hold {
        scope,
        subject: subject.into(),
        reason: "wrong price".into(),
        by: "ops".into(),
        at: at("2026-11-01T00:00:00Z"),
        marketing_only: false,
        stops_experiment: false,
        is_recovery: false,
        stops_orders: false,
    }
}

/// Sends a message of the journey `gift`. An error is the code of the objection.
fn send_message(ann: &mut Subject) -> Result<(), &'static str> {
    let message = MessageToSend {
        key: "k".into(),
        channel: Some("sms".into()),
        purpose: "marketing".into(),
        subject: "gift".into(),
        content: map(&[("text", Value::Text("hello".into()))]),
        origin: None,
    };
    ann.send(&message).map(drop).map_err(|objection| objection.code)
}

#[test]
fn a_journey_does_not_join_the_campaign_of_an_offer_with_its_id() {
    let mut ann = ann_under(&format!("calendar: [{{{FAIR}}}]"));
    assert_eq!(send_message(&mut ann), Err("calendar"));
}

#[test]
fn an_offer_that_moves_into_a_refused_family_is_not_sent() {
    let suppress = "suppress: [{on: rejected, scope: family, then: forever}]";
    let mut ann = ann_under(suppress);
    reject_best_offer(&mut ann);
    let contact =
        first_contact(&ann.decide_with(request_for("roaming", Delivery::Caller))).expect("reserved");

    ann.active.playbook = playbook_of(&text_with(suppress).replace("family: travel", "family: data"));
    assert_eq!(codes(&objections(&mut ann, &contact)), ["refused"]);
}

#[test]
fn a_queued_offer_is_cleared_with_the_context_of_its_request() {
    let check = |rule: &str, context: &[(&str, Value)], expected: &[&str]| {
        let mut ann = ann_under(&format!("quiet_hours: [{{match: \"{rule}\", local: ['13:00-15:00']}}]"));
        let request = DecisionRequest { context: map(context), ..request_for("data", Delivery::Outbox) };
        let contact = first_contact(&ann.decide_with(request)).expect("reserved");

        ann.wait(2 * HOUR_MS);
        assert_eq!(codes(&objections(&mut ann, &contact)), expected, "{rule} with {context:?}");
    };
    let place = |name: &str| [("place", Value::Text(name.into()))];

    check("c.place == 'home'", &place("shop"), &[]);
    check("c.place == 'home'", &[], &[]);
    check("c.place == 'home'", &place("home"), &["quiet_hours"]);
    check("has(c.place)", &place("home"), &["quiet_hours"]);
}

#[test]
fn without_its_request_a_contact_is_subject_to_quiet_hours_that_read_it() {
    let mut ann = ann_under("quiet_hours: [{match: \"c.place == 'home'\", local: ['11:00-15:00']}]");
    let contact = first_contact(&ann.decide_with(request_for("data", Delivery::Caller))).expect("reserved");
    assert_eq!(codes(&objections(&mut ann, &contact)), ["quiet_hours"]);
}

#[test]
fn a_cap_on_a_placement_does_not_count_a_journeys_message() {
    let cap = "id: banner, match: \"c.placement == 'top'\", limit: 1, window: {calendar: day}, counts: shown";
    let banner = DecisionRequest { placement: Some("top".into()), ..request("app", Direction::Inbound) };

    let mut ann = ann_under(&format!("caps: [{{{cap}}}]"));
    ann.decide_with(banner.clone());
    assert_eq!(send_message(&mut ann), Ok(()), "a full cap stops no message");

    let mut ann = ann_under(&format!("caps: [{{{cap}}}]"));
    assert_eq!(send_message(&mut ann), Ok(()));
    assert_eq!(&*ann.decide_with(banner).items[0].offer, "data", "a message takes no slot");
}

/// The first offer of the latest decision, replayed under a revision.
fn first_offer_in(ann: &Subject, revision: Revision) -> Option<String> {
    let mut logged = ann.logged.last().expect("a decision").clone();
    logged.revision = revision.0;
    let replayed = logged.replay(&ann.id, &ann.active.playbook, &ann.active.priors).expect("readable");
    replayed.items.first().map(|item| item.offer.to_string())
}

#[test]
fn pauses_and_the_calendar_read_the_offer_in_a_decision_too() {
    for policy in [
        "pauses: [{id: rest, when: \"c.family == 'data'\"}]".to_owned(),
        format!("calendar: [{{{FAIR}, segment: \"c.offer == 'data'\"}}]"),
    ] {
        let mut ann = ann_under(&policy);
        ann.decide("sms", Direction::Outbound);
        assert_eq!(first_offer_in(&ann, Revision::R3).as_deref(), Some("roaming"), "{policy}");
        assert_eq!(first_offer_in(&ann, Revision::R2).as_deref(), Some("data"), "{policy}");
    }
}

#[test]
fn overlapping_quiet_hours_treat_offers_and_messages_alike() {
    for (earlier_rule, is_deferred) in [("drop", false), ("switch_channel", true)] {
        let hours = format!(
            "quiet_hours: [{{match: 'true', local: ['11:00-13:00'], on_hit: {earlier_rule}}}, {{match: 'true', local: ['11:00-15:00']}}]"
        );

        let mut ann = ann_under(&hours);
        ann.decide_with(request_for("data", Delivery::Outbox));
        assert_eq!(ann.customer().outbox.deferred().count(), usize::from(is_deferred), "{earlier_rule}");

        let expected = if is_deferred { Ok(()) } else { Err("quiet_hours") };
        assert_eq!(send_message(&mut ann_under(&hours)), expected, "{earlier_rule}");

        let on_hit = decide_in(&ann, Revision::R2).quiet_hold.map(|hold| hold.on_hit);
        assert_eq!(on_hit, Some(OnQuiet::Defer), "the earlier revision follows the rule that ends last");
    }
}

/// Repeats the latest request under a revision.
fn decide_in(ann: &Subject, revision: Revision) -> DecisionEffects {
    let logged = ann.logged.last().expect("a decision");
    let env = DecisionEnv {
        now: ann.now,
        decision_id: logged.decision.decision_id.clone(),
        learning_since: logged.learning_since,
        units_left: Vec::new(),
        priors: Arc::clone(&ann.active.priors),
        holds: Arc::clone(&ann.active.holds),
        address: None,
        assumes_full_rollout: false,
        revision,
    };
    decide(&ann.customer(), &ann.active.playbook, &logged.request, &env)
}

#[test]
fn a_presented_offer_is_shown_but_not_sent_again_after_a_rollback() {
    let at_stage = |stage: &str| {
        let text = text_with(&format!("use_cases: [{{id: plans, stage: {stage}}}]"));
        playbook_of(&text.replace("family: data", "family: data, use_case: plans"))
    };
    let mut ann = Subject::consenting(at_stage("scale"));
    let contact = first_contact(&ann.decide("sms", Direction::Outbound)).expect("reserved");
    ann.receipt(&contact, ResponseKind::Sent);

    ann.active.playbook = at_stage("pilot, share: 0.001");
    assert_eq!(ann.top_offer("app"), "data");

    ann.decide("sms", Direction::Outbound);
    assert_eq!(first_offer_in(&ann, Revision::R3).as_deref(), Some("roaming"));
    assert_eq!(first_offer_in(&ann, Revision::R2).as_deref(), Some("data"));
}

#[test]
fn stopping_an_experiment_does_not_hold_the_offer_of_a_journey_with_its_id() {
    let mut ann = ann_under("");
    ann.event("joined", &[]);
    let stop = Hold { stops_experiment: true, ..hold(HoldScope::Journey, "gift") };
    ann.active.holds = Arc::new(Holds::new(vec![stop]));

    assert!(first_contact(&ann.decide_with(request_for("data", Delivery::Caller))).is_some());
    assert!(decide_in(&ann, Revision::R2).decision.items.is_empty());
}
