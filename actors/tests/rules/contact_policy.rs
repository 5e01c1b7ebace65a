//! Deciding and sending follow one contact policy: what a decision reserves is cleared, and what it withholds is objected to.

use crate::catalogue::SeededRng;
use crate::clearance::objections;
use crate::fixture::{ExplainExactly, Subject, at, map, playbook_of, request, response, stored_playbook};
use crate::kernel::difference;
use engine::decision::{Decision, DecisionEffects, DecisionEnv, Revision, decide};
use engine::inputs::response::Response;
use engine::policy::candidate::Candidate;
use engine::policy::clearance::{Objection, send_objections};
use engine::policy::external_contact::ExternalContact;
use engine::policy::holds::{find_blocking_hold, objection};
use engine::sending::send_and_retry::MessageToSend;
use engine::state::policy::contact_history::{Contact, Reservation};
use engine::state::policy::overrides::{Override, OverrideAction};
use engine::turn::Command;
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction, OfferFilter};
use playbook::base::hold::{Hold, HoldCause, HoldScope, Holds};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::contact_rules::OnQuiet;
use playbook::{Name, Value};
use proptest::prelude::*;
use std::collections::BTreeSet;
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
const OFFERS: [&str; 5] = ["data", "roaming", "gift", "help", "terms"];
/// The codes that the policy has for both occasions.
const POLICY_CODES: [&str; 11] = [
    "held",
    "consent",
    "calendar",
    "off_limits",
    "paused",
    "refused",
    "suppressed",
    "blocked",
    "cap",
    "quiet_hours",
    "holdout",
];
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
    let offer = Some(item.offer.to_string());
    ann.respond(Response {
        decision_id: Some(decision.decision_id),
        offer,
        ..response(ResponseKind::Rejected)
    });
}

fn hold(scope: HoldScope, subject: &str) -> Hold {
    Hold::new(scope, subject, "ops", "wrong price", at("2026-11-01T00:00:00Z"))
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

        let on_hit = decide_in(&ann, Revision::R2).delay.map(|hold| hold.on_hit);
        assert_eq!(on_hit, Some(OnQuiet::Defer), "the earlier revision follows the rule that ends last");
    }
}

#[test]
fn a_cap_on_a_journey_tells_its_offer_from_the_others_of_its_class() {
    for (rule, limit, expected) in [
        ("c.journey == 'gift'", 0, &["roaming", "gift"][..]),
        ("c.journey == ''", 0, &["data"]),
        ("c.journey == ''", 1, &["data", "roaming"]),
        ("c.campaign != ''", 0, &["data", "roaming", "gift"]),
    ] {
        let cap =
            format!("id: few, match: \"{rule}\", limit: {limit}, window: {{rolling: 7d}}, counts: shown");
        let mut ann = ann_under(&format!("caps: [{{{cap}}}]"));
        ann.event("joined", &[]);
        // The context can't pass a request off as a journey's or a run's.
        let inbound = DecisionRequest {
            purpose: Some("marketing".into()),
            context: map(&[
                ("journey", Value::Text("gift".into())),
                ("campaign", Value::Text("spring".into())),
            ]),
            ..request("app", Direction::Inbound)
        };

        difference(&ann, &inbound).expect("the kernel agrees with the scan");
        let decision = ann.decide_with(inbound);
        assert_eq!(Vec::from_iter(decision.items.iter().map(|item| &*item.offer)), expected, "{cap}");

        let logged = ann.logged.last().expect("a decision");
        logged.explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors).expect("it replays");
    }
}

#[test]
fn before_edition_3_a_cap_reads_the_campaign_from_the_context() {
    let cap = "caps: [{id: none, match: \"c.campaign == 'spring'\", limit: 0, window: {rolling: 7d}}]";
    let mut ann = Subject::consenting(stored_playbook(&text_with(cap), 2));
    let context = map(&[("campaign", Value::Text("spring".into()))]);

    assert!(
        ann.decide_with(DecisionRequest { context, ..request_for("data", Delivery::Caller) })
            .items
            .is_empty()
    );
    assert!(!ann.decide_with(request_for("data", Delivery::Caller)).items.is_empty());
}

#[test]
fn before_edition_3_a_cap_on_a_journey_applies_to_the_messages_of_all() {
    for (edition, expected) in [(2, 0), (3, 1)] {
        let text = "
tags: [{id: age, type: int}]
events: [{type: begin}]
channels: {sms: {kind: file, path: sms.jsonl}}
offers: [{id: pass, purpose: service, kind: info, title: Pass, value: {clv: '1'}}]
caps: [{id: none, match: \"c.journey == 'survey'\", limit: 0, window: {rolling: 7d}}]
journeys:
  - {id: survey, purpose: service, entry: {on: begin, when: 'false'}, steps: [{id: pause, wait: {for: 1d}, then: end}]}
  - id: receipt
    purpose: service
    entry: {on: begin}
    steps: [{id: say, message: {channel: sms, purpose: service, content: {text: Thanks.}}, then: end}]";
        let mut ann = Subject::consenting(stored_playbook(text, edition));
        ann.event("begin", &[]);
        assert_eq!(ann.customer().contacts.iter().count(), expected, "edition {edition}");
    }
}

#[test]
fn a_request_for_a_use_case_finds_its_offers_at_scale() {
    let text = text_with("use_cases: [{id: travel, stage: scale}]");
    let mut ann = Subject::consenting(playbook_of(&text.replace("family: travel", "use_case: travel")));
    let offer_filter = Some(OfferFilter::UseCase("travel".into()));

    ann.decide_with(DecisionRequest { offer_filter, ..request("app", Direction::Inbound) });
    assert_eq!(first_offer_in(&ann, Revision::R3).as_deref(), Some("roaming"));
    assert_eq!(first_offer_in(&ann, Revision::R2), None);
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
    let stop = hold(HoldScope::Journey, "gift").with_cause(HoldCause::Experiment);
    ann.active.holds = Arc::new(Holds::new(vec![stop]));

    assert!(first_contact(&ann.decide_with(request_for("data", Delivery::Caller))).is_some());
    assert!(decide_in(&ann, Revision::R2).decision.items.is_empty());
}

/// A rule over what both occasions know of a contact and its customer.
fn random_rule(rng: &mut SeededRng) -> &'static str {
    rng.pick(&[
        "true",
        "c.purpose == 'marketing'",
        "c.channel == 'sms'",
        "c.family == 'data'",
        "c.offer != 'gift' && t.level > 1",
        "t.level > 1",
        "!has(t.level)",
        "c.line == 'first'",
    ])
}

fn random_policy(rng: &mut SeededRng) -> String {
    let mut sections = Vec::new();

    let mut caps = Vec::new();
    for ix in 0..rng.below(3) {
        let rule = random_rule(rng);
        let limit = 1 + rng.below(3);
        let window = rng.pick(&["calendar: day", "calendar: month", "rolling: 36h"]);
        let keys = rng.pick(&["counts: reserved", "counts: shown", "subject: line"]);
        caps.push(format!(
            "{{id: cap{ix}, match: \"{rule}\", limit: {limit}, window: {{{window}}}, {keys}}}"
        ));
    }
    sections.push(format!("caps: [{}]", caps.join(", ")));

    let mut quiet_hours = Vec::new();
    for _ in 0..rng.below(3) {
        let rule = random_rule(rng);
        let hours = rng.pick(&["21:00-08:00", "06:00-13:00"]);
        let on_hit = rng.pick(&["defer", "drop"]);
        quiet_hours.push(format!("{{match: \"{rule}\", local: ['{hours}'], on_hit: {on_hit}}}"));
    }
    sections.push(format!("quiet_hours: [{}]", quiet_hours.join(", ")));

    let scope = rng.pick(&["offer", "family", "all"]);
    sections.push(format!(
        "suppress: [{{on: rejected, scope: {scope}, then: {}}}]",
        rng.pick(&["forever", "2d"])
    ));

    let optional = [
        format!("pauses: [{{id: rest, when: \"{}\"}}]", random_rule(rng)),
        format!("calendar: [{{{FAIR}, segment: \"{}\"}}]", random_rule(rng)),
        "off_limits: {for: 1d}".to_owned(),
        "holdouts: [{id: control, share: 1.0, salt: s, match: \"c.family == 'travel'\"}]".to_owned(),
    ];
    for section in optional {
        if rng.happens_percent(35) {
            sections.push(section);
        }
    }
    sections.join("\n")
}

/// Lets time pass, and changes something that the policy reads.
fn change_something(ann: &mut Subject, rng: &mut SeededRng) {
    ann.wait(1 + rng.below(12 * HOUR_MS as u64) as i64);
    let at = ann.now;
    let offer = rng.pick(&OFFERS);

    match rng.below(8) {
        0 | 1 => {
            let state = if rng.happens_percent(50) { ConsentState::Granted } else { ConsentState::Withdrawn };
            ann.consent(rng.pick(&["marketing", "profiling"]), rng.pick(&["any", "sms"]), state);
        }
        2 | 3 => drop(ann.tag("level", Value::Int(rng.below(4) as i64))),
        4 => reject_best_offer(ann),
        5 => {
            let action = OverrideAction::Block;
            let expires_at = at.plus_ms(DAY_MS);
            let block = Override {
                offer: offer.into(),
                action,
                reason: "asked".into(),
                by: "desk".into(),
                at,
                expires_at,
            };
            ann.apply(&Command::PutOverride(block));
        }
        6 => {
            let contact = ExternalContact {
                source: "classic".into(),
                id: at.ms().to_string(),
                campaign: "spring".into(),
                channel: "sms".into(),
                purpose: "marketing".into(),
                at,
                line: None,
            };
            ann.apply(&Command::RecordExternalContact(Box::new(contact)));
        }
        _ => {
            let holds = [
                hold(HoldScope::Offer, offer),
                hold(HoldScope::Channel, "email"),
                hold(HoldScope::Campaign, "fair"),
            ];
            ann.active.holds = Arc::new(Holds::new(vec![holds[rng.below(3) as usize].clone()]));
        }
    }
    // Of two contacts that are reserved at the same time, either may get a cap's last slot.
    ann.wait(1);
}

/// The objections to the contact that a request would have reserved for an offer.
fn objections_if_reserved(ann: &Subject, request: &DecisionRequest, offer: &str) -> Vec<Objection> {
    let customer = ann.customer();
    let playbook = &ann.active.playbook;
    let reservation = Reservation {
        id: "withheld".into(),
        decision_id: String::new(),
        channel: Name::clone(&request.channel),
        line: request.line.clone(),
        provider: None,
        direction: Direction::Outbound,
        at: ann.now,
        expires_at: ann.now.plus_ms(DAY_MS),
        matched_caps: Vec::new(),
        units: Vec::new(),
        response_window_ms: None,
    };
    let mut contact = Contact::reserve(reservation, playbook.offer(offer).expect("an offer").into());
    contact.matched_caps = Candidate::from_contact(&contact, &customer, playbook, ann.now).matched_caps();

    let mut objections = send_objections(&contact, &customer, playbook, ann.now);
    objections.extend(find_blocking_hold(&contact, &customer, playbook, &ann.active.holds).map(objection));
    objections
}

/// Compares each decision in a random history with the clearance. Returns the codes with which its offers were shown or withheld.
fn decisions_agree_with_clearance(seed: u64) -> Result<BTreeSet<&'static str>, TestCaseError> {
    let rng = &mut SeededRng::seeded(seed);
    let policy = random_policy(rng);
    let mut ann = ann_under(&policy);
    let mut seen = BTreeSet::new();

    for step in 0..16 {
        change_something(&mut ann, rng);
        let offer = rng.pick(&OFFERS);
        let request = DecisionRequest {
            channel: rng.pick(&["sms", "email"]).into(),
            line: rng.happens_percent(50).then(|| rng.pick(&["first", "second"]).into()),
            ..request_for(offer, Delivery::Caller)
        };
        let decision = ann.decide_with(request.clone());

        let logged = ann.logged.last().expect("a decision");
        let explanation = logged.explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors);
        let results = explanation.expect("readable").offer_results;
        let code = results.iter().find(|result| *result.offer == *offer).expect("a result").code;
        seen.insert(code);

        let context = format!("seed {seed}, step {step}: {offer} is {code} under\n{policy}");
        if let Some(contact) = first_contact(&decision) {
            prop_assert_eq!(objections(&mut ann, &contact), [], "{}", context);
            let receipt =
                [ResponseKind::Sent, ResponseKind::Seen, ResponseKind::Failed][rng.below(3) as usize];
            if rng.happens_percent(70) {
                ann.receipt(&contact, receipt);
            }
        } else {
            let found = codes(&objections_if_reserved(&ann, &request, offer));
            prop_assert!(found.contains(&code), "{found:?} at {context}");
        }
    }
    Ok(seen)
}

mod slow {
    use super::*;

    #[test]
    fn the_random_histories_meet_every_check_of_the_policy() {
        let mut seen = BTreeSet::new();
        for seed in 0..60 {
            seen.extend(decisions_agree_with_clearance(seed).expect("they agree"));
        }
        assert_eq!(seen, POLICY_CODES.into_iter().chain(["shown"]).collect());
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(128))]

        #[test]
        fn what_is_reserved_is_cleared_and_what_is_withheld_is_objected_to(seed: u64) {
            decisions_agree_with_clearance(seed)?;
        }
    }
}
