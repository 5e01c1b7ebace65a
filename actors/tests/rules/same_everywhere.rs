//! Consistency across channels: a presented offer stands until it ends, and a shown one until a relevant input changes.

use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, playbook, playbook_with, request, response};
use ::playbook::Playbook;
use ::playbook::base::consent::ConsentState;
use ::playbook::base::decision_request::{DecisionRequest, Direction};
use ::playbook::base::response::ResponseKind;
use ::playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};
use ::playbook::base::value::Value;
use engine::decision::Decision;
use engine::inputs::response::Response;
use learning::active::PlaybookState;
use proptest::prelude::*;

const CHANNELS: [&str; 5] = ["sms", "app", "desk", "web", "ivr"];

fn adult(playbook: std::sync::Arc<::playbook::Playbook>, name: &str) -> Subject {
    let mut subject = Subject::named(name, playbook);
    subject.consent_all();
    subject.tag("age", Value::Int(40));
    subject.tag("open_complaints", Value::Int(0));
    subject
}

/// What gateways report of a message, and a click on it, leave the top recommendation where it is. What the customer answers does not.
#[test]
fn response_ends_the_top_recommendation_but_receipts_do_not() {
    use ResponseKind::{Accepted, Clicked, Delivered, Ignored, Rejected, Seen, Sent};
    for answer in [Accepted, Rejected, Ignored] {
        let mut ann = adult(playbook(), "ann");
        let first = ann.decide("sms", Direction::Outbound);
        let contact_id = first.items[0].contact_id.clone().expect("a contact");
        for receipt in [Sent, Delivered, Seen, Clicked] {
            ann.wait(MINUTE_MS);
            assert!(ann.receipt(&contact_id, receipt).applied);
            let again = ann.decide("app", Direction::Inbound);
            let lineage = again.lineage.expect("it stands");
            assert_eq!(
                (&lineage.decision_id, &again.items[0].offer),
                (&first.decision_id, &first.items[0].offer)
            );
            assert_eq!(
                lineage.last_presented.map(|(channel, _)| channel).as_deref(),
                Some("sms"),
                "{receipt:?}"
            );
        }
        ann.receipt(&contact_id, answer);
        assert_eq!(ann.decide("app", Direction::Inbound).lineage, None, "{answer:?}");
    }
}

/// Where clicks suppress what was clicked, it must not be top recommendation any more.
#[test]
fn suppressing_click_ends_the_top_recommendation() {
    let rule = ("suppress:", "suppress:\n  - {on: clicked, count: 1, scope: offer, then: 7d}");
    let mut ann = adult(playbook_with(&[rule]), "ann");
    let first = ann.decide("sms", Direction::Outbound);
    ann.receipt(first.items[0].contact_id.as_deref().expect("a contact"), ResponseKind::Clicked);
    let next = ann.decide("app", Direction::Inbound);
    assert!(next.lineage.is_none() && next.items[0].offer != first.items[0].offer);
}

/// The phone offer is not for messages. Every decision explores, so resampling would show another offer.
#[test]
fn ineligible_channel_keeps_its_own_top_recommendation() {
    let playbook = playbook_with(&[("explore: {start: 0, steady: 0", "explore: {start: 1, steady: 1")]);
    let mut seen = std::collections::BTreeSet::new();
    let mut stood = 0;
    for n in 0..60 {
        let mut subject = adult(playbook.clone(), &format!("customer {n}"));
        if subject.top_offer("app") != "phone" {
            continue;
        }
        stood += 1;
        let first = subject.top_offer("sms");
        for hours in 0..5 {
            subject.wait(hours * HOUR_MS);
            assert_eq!(subject.top_offer("sms"), first);
            assert_eq!(subject.top_offer("ivr"), first, "in every channel without it");
        }
        assert_eq!(subject.top_offer("web"), "phone", "it still stands where it may be shown");
        seen.insert(first);
    }
    assert!(stood >= 5 && seen.len() >= 2, "{seen:?} of {stood}: each customer draws its own");
}

/// Exploration samples from all candidates, however many offers are requested.
#[test]
fn limit_of_one_returns_the_overall_top_offer() {
    let playbook = playbook_with(&[("explore: {start: 0, steady: 0", "explore: {start: 0.5, steady: 0.5")]);
    let mut first_ones = std::collections::BTreeSet::new();
    for n in 0..40 {
        let name = format!("customer {n}");
        let of_all = adult(playbook.clone(), &name).decide("app", Direction::Inbound);
        let single = DecisionRequest { limit: 1, ..request("app", Direction::Inbound) };
        let only = adult(playbook.clone(), &name).decide_with(single);
        assert_eq!((only.items.len(), only.arm), (1, of_all.arm));
        assert_eq!(only.items[0], of_all.items[0]);
        assert!(only.items[0].shown_probability < 1.0, "five could have been first");
        first_ones.insert(only.items[0].offer.to_string());
    }
    assert!(first_ones.len() >= 4, "{first_ones:?}");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60))]
    #[test]
    fn five_channels_in_any_order_get_one_offer_at_one_price_with_one_lineage(
        order in Just(CHANNELS.to_vec()).prop_shuffle(),
        waits in proptest::collection::vec(0..4 * 60i64, 5),
        outbound_first in any::<bool>(),
        indifferent in any::<bool>(),
    ) {
        let mut ann = Subject::consenting(playbook());
        ann.tag("age", Value::Int(40));
        ann.tag("open_complaints", Value::Int(0));
        let direction = if outbound_first { Direction::Outbound } else { Direction::Inbound };
        let first = ann.decide(order[0], direction);
        prop_assert_eq!(&first.lineage, &None);
        let presented = outbound_first.then(|| (order[0].into(), first.at));
        for (channel, wait) in order[1..].iter().zip(waits) {
            ann.wait(wait * MINUTE_MS);
            if indifferent {
                // No rule reads it.
                ann.tag("largest_mb", Value::Number(wait as f64));
            }
            let decision = ann.decide(channel, Direction::Inbound);
            let (item, number_one) = (&decision.items[0], &first.items[0]);
            prop_assert_eq!(&item.offer, &number_one.offer, "{}", channel);
            prop_assert_eq!(item.price, number_one.price);
            let lineage = decision.lineage.expect("it says where it comes from");
            prop_assert_eq!(&lineage.decision_id, &first.decision_id);
            prop_assert_eq!((lineage.at, &*lineage.channel), (first.at, order[0]));
            prop_assert_eq!(&lineage.last_presented, &presented);
            prop_assert_eq!(decision.expires_at, first.expires_at, "what is repeated stands no longer than before");
        }
        // It is too late to be a child, and no longer what it was before.
        ann.tag("age", Value::Int(12));
        let changed = ann.decide(order[0], Direction::Inbound);
        prop_assert_eq!(changed.lineage, None);
        prop_assert_ne!(&changed.items[0].offer, &first.items[0].offer);
    }
}

/// A customer who was sent Data XL in a message, and the decision.
fn presented_by_sms(playbook: std::sync::Arc<Playbook>) -> (Subject, Decision) {
    let mut ann = adult(playbook, "ann");
    let presented = ann.decide("sms", Direction::Outbound);
    assert_eq!(&*presented.items[0].offer, "data-xl");
    ann.receipt(presented.items[0].contact_id.as_deref().expect("a contact"), ResponseKind::Sent);
    (ann, presented)
}

fn activate(subject: &mut Subject, changes: &[(&str, &str)]) {
    subject.active = PlaybookState::new(playbook_with(changes), subject.active.learning_since);
}

/// Whether the decision ranks the presented offer first.
fn repeats(decision: &Decision, presented: &Decision) -> bool {
    decision.lineage.as_ref().is_some_and(|lineage| lineage.decision_id == presented.decision_id)
        && decision.items.first().is_some_and(|first| first.offer == presented.items[0].offer)
}

/// How a presented offer ends.
#[derive(Clone, Copy, Debug)]
enum End {
    Answer(ResponseKind),
    Time,
    Consent,
    Eligible,
    Applicable,
    Gone,
}

/// What happens in a day and ends nothing.
#[derive(Clone, Copy, Debug)]
enum Activity {
    Usage(i64),
    Complaints(i64),
    Question { channel: usize, names_purpose: bool },
    Message { channel: usize, is_sent: bool },
    Playbook(bool),
    Hours(i64),
}

fn activity() -> impl Strategy<Value = Activity> {
    prop_oneof![
        (1..9_000i64).prop_map(Activity::Usage),
        (0..3i64).prop_map(Activity::Complaints),
        (0..5usize, any::<bool>())
            .prop_map(|(channel, names_purpose)| Activity::Question { channel, names_purpose }),
        (0..5usize, any::<bool>()).prop_map(|(channel, is_sent)| Activity::Message { channel, is_sent }),
        any::<bool>().prop_map(Activity::Playbook),
        (0..30i64).prop_map(Activity::Hours),
    ]
}

fn end() -> impl Strategy<Value = End> {
    use ResponseKind::{Accepted, Ignored, Rejected};
    prop_oneof![
        proptest::sample::select(vec![Accepted, Ignored, Rejected]).prop_map(End::Answer),
        proptest::sample::select(vec![End::Time, End::Consent, End::Eligible, End::Applicable, End::Gone]),
    ]
}

#[test]
fn a_repeated_message_presents_the_same_offer_and_counts_as_a_contact() {
    let (mut ann, presented) = presented_by_sms(playbook());
    ann.wait(2 * DAY_MS);
    for channel in ["sms", "email"] {
        let again = ann.decide(channel, Direction::Outbound);
        assert!(repeats(&again, &presented) && again.items[0].contact_id.is_some(), "{again:#?}");
    }
}

#[test]
fn the_script_says_when_and_where_the_offer_was_presented() {
    let (mut ann, _) = presented_by_sms(playbook());
    ann.wait(DAY_MS);
    let script = ann.decide("desk", Direction::Inbound).items[0].script.clone();
    assert!(script.ends_with(" Already told: sms, 2026-11-10 13:00."), "{script}");
}

#[test]
fn offer_presented_at_the_desk_stays_current_unlike_one_only_listed() {
    let check = |channel: &str, stands: bool| {
        let mut ann = adult(playbook(), "ann");
        let shown = ann.decide(channel, Direction::Inbound);
        let second = shown.items[1].offer.to_string();
        let seen = Response {
            decision_id: Some(shown.decision_id),
            offer: Some(second.clone()),
            ..response(ResponseKind::Seen)
        };
        ann.respond(seen);
        ann.event("usage", &[("mb", Value::Int(9_000))]);
        let next = ann.decide("app", Direction::Inbound);
        assert_eq!(*next.items[0].offer == *second, stands, "{channel}");
        assert_eq!(
            next.lineage.and_then(|lineage| lineage.last_presented).is_some_and(|(by, _)| *by == *channel),
            stands
        );
    };
    check("desk", true);
    check("ivr", true);
    check("app", false);
}

#[test]
fn an_undelivered_message_is_not_a_presentation() {
    let (mut ann, presented) = presented_by_sms(playbook());
    ann.receipt(presented.items[0].contact_id.as_deref().expect("a contact"), ResponseKind::Failed);
    ann.event("usage", &[("mb", Value::Int(1))]);
    assert_eq!(ann.decide("app", Direction::Inbound).lineage, None);
}

#[test]
fn only_protections_suspend_a_presented_offer() {
    let pause =
        ("family_max: 3", "family_max: 3\npauses: [{id: complaint, when: \"t.open_complaints > 0\"}]");
    let (mut ann, presented) = presented_by_sms(playbook_with(&[pause]));
    ann.tag("open_complaints", Value::Int(1));
    assert_eq!(ann.top_offer("desk"), "bill-help");
    ann.tag("open_complaints", Value::Int(0));
    assert!(repeats(&ann.decide("desk", Direction::Inbound), &presented));
}

#[test]
fn removed_offer_is_not_shown_but_can_be_accepted() {
    let (mut ann, presented) = presented_by_sms(playbook());
    activate(&mut ann, &[("id: data-xl", "id: data-xxl")]);
    assert!(!repeats(&ann.decide("desk", Direction::Inbound), &presented));
    let contact_id = presented.items[0].contact_id.as_deref().expect("a contact");
    assert!(ann.receipt(contact_id, ResponseKind::Accepted).applied);
}

mod slow {
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(150))]

        #[test]
        fn a_presented_offer_is_the_same_in_every_channel_until_it_ends(
            days in proptest::collection::vec(activity(), 1..14),
            end in end(),
        ) {
            let (mut ann, presented) = presented_by_sms(playbook());
            let mut over_at = ann.now.plus_ms(14 * DAY_MS);
            let others = [("price: 29.9", "price: 39.9"), ("clv: \"240\"", "clv: \"1\"")];
            for happening in days {
                match happening {
                    Activity::Usage(mb) => {
                        ann.event("usage", &[("mb", Value::Int(mb))]);
                    }
                    Activity::Complaints(count) => {
                        ann.tag("open_complaints", Value::Int(count));
                    }
                    Activity::Playbook(changes) => activate(&mut ann, if changes { &others } else { &[] }),
                    Activity::Hours(hours) if ann.now.plus_ms(hours * HOUR_MS) < over_at => ann.wait(hours * HOUR_MS),
                    Activity::Hours(_) => {}
                    Activity::Message { channel, is_sent } => {
                        let purpose = Some("marketing".into());
                        let message = DecisionRequest { purpose, ..request(CHANNELS[channel], Direction::Outbound) };
                        let message = ann.decide_with(message);
                        let Some(first) = message.items.first() else { continue };
                        prop_assert!(repeats(&message, &presented), "{:?} {:#?}", happening, message);
                        if is_sent {
                            ann.receipt(first.contact_id.as_deref().expect("a contact"), ResponseKind::Sent);
                            over_at = ann.now.plus_ms(14 * DAY_MS);
                        }
                    }
                    Activity::Question { channel, names_purpose } => {
                        let purpose = names_purpose.then(|| "marketing".into());
                        let asked = DecisionRequest { purpose, ..request(CHANNELS[channel], Direction::Inbound) };
                        let decision = ann.decide_with(asked);
                        prop_assert!(repeats(&decision, &presented), "{:?} {:#?}", happening, decision);
                        prop_assert_eq!(decision.items[0].price, Some(29.9));
                        prop_assert!(decision.lineage.is_some_and(|lineage| lineage.last_presented.is_some()));
                        prop_assert!(decision.expires_at > ann.now && decision.expires_at <= over_at);
                        let logged = ann.logged.last().expect("logged");
                        let explained = logged.explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors);
                        let explained = explained.expect("readable");
                        prop_assert!(explained.replay_matches);
                        let fates = explained.offer_results.iter().filter(|candidate| *candidate.offer == *"data-xl");
                        prop_assert_eq!(fates.map(|candidate| candidate.code).collect::<Vec<_>>(), ["shown"]);
                    }
                }
            }
            match end {
                End::Answer(kind) => {
                    let (decision_id, offer) = (Some(presented.decision_id.clone()), Some("data-xl".into()));
                    let answered = ann.respond(Response { decision_id, offer, ..response(kind) });
                    prop_assert!(answered.applied);
                }
                End::Time => ann.now = over_at,
                End::Consent => ann.consent("marketing", "any", ConsentState::Denied),
                End::Eligible => {
                    ann.tag("age", Value::Int(12));
                }
                End::Applicable => {
                    ann.event("purchase", &[("offer", Value::Text("unlimited".into()))]);
                }
                End::Gone => activate(&mut ann, &[("id: data-xl", "id: data-xxl")]),
            }
            for channel in CHANNELS {
                let decision = ann.decide(channel, Direction::Inbound);
                prop_assert!(!repeats(&decision, &presented), "{:?} {:#?}", end, decision);
            }
        }
    }
}
