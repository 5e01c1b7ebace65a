//! Permanent refusals survive time, other channels, later responses and new offers of the same kind.

use crate::fixture::{Subject, detects_failure, playbook_with, request, response};
use engine::inputs::response::Response;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Value;
use playbook::contact_rules::SuppressScope;
use proptest::prelude::*;

const OFFERS: [(&str, &str, &str, &str); 5] = [
    ("bill-help", "help", "service", "own"),
    ("coupon", "coupons", "partner", "partner:cafe"),
    ("data-s", "data", "growth", "own"),
    ("data-xl", "data", "growth", "own"),
    ("phone", "devices", "devices", "own"),
];

fn covers(scope: SuppressScope, refused: usize, other: usize) -> bool {
    let refused = OFFERS[refused];
    let other = OFFERS[other];
    match scope {
        SuppressScope::Offer => refused.0 == other.0,
        _ if other.0 == "bill-help" => false,
        SuppressScope::Family => refused.1 == other.1,
        SuppressScope::Group => refused.2 == other.2,
        SuppressScope::Partner => refused.3 == other.3 && other.3 != "own",
        SuppressScope::All => true,
    }
}

/// Under a rule by which one rejection suppresses; `then` says how long, and in which channels.
fn refusing(scope: SuppressScope, then: &str) -> Subject {
    let rule = format!("suppress:\n  - {{on: rejected, count: 1, scope: {}, {then}}}", scope.as_str());
    let mut ann = Subject::consenting(playbook_with(&[
        ("\n  - {on: rejected, count: 1, scope: offer, then: forever}", ""),
        ("\n  - {on: rejected, count: 2, within: 90d, scope: family, then: 60d}", ""),
        ("suppress:", &rule),
        ("limit: 4", "limit: 999"),
        ("21:00-08:00", "02:00-02:01"),
    ]));
    ann.tag("age", Value::Int(40));
    ann.tag("open_complaints", Value::Int(0));
    ann
}

fn offered(subject: &mut Subject, channel: &str, direction: Direction) -> Vec<String> {
    subject.decide_with(request(channel, direction)).items.iter().map(|item| item.offer.to_string()).collect()
}

/// What was refused, with which scope, and what the customer says of other offers after each wait.
#[derive(Clone, Debug)]
struct Scenario {
    refused: usize,
    scope: SuppressScope,
    waits: Vec<i64>,
    answers: Vec<(usize, ResponseKind)>,
}

fn any_scenario() -> impl Strategy<Value = Scenario> {
    use ResponseKind::{Accepted, Clicked, Ignored, Seen};
    use SuppressScope::{All, Family, Group, Offer, Partner};
    let scope = proptest::sample::select(vec![Offer, Family, Group, Partner, All]);
    let kind = proptest::sample::select(vec![Clicked, Accepted, Ignored, Seen]);
    let waits = proptest::collection::vec(1..900 * DAY_MS, 1..7);
    let answers = proptest::collection::vec((0..OFFERS.len(), kind), 1..7);
    (0..OFFERS.len(), scope, waits, answers).prop_map(|(refused, scope, waits, answers)| Scenario {
        refused,
        scope,
        waits,
        answers,
    })
}

/// Whatever the customer is asked and answers, what was refused is not there, and all else is.
fn run_scenario(scenario: Scenario, then: &str) -> Result<(), TestCaseError> {
    let Scenario { refused, scope, waits, answers } = scenario;
    let mut ann = refusing(scope, then);
    let no = ann.decide("app", Direction::Inbound).decision_id;
    let about = |decision_id: &str, offer: usize, kind| Response {
        decision_id: Some(decision_id.into()),
        offer: Some(OFFERS[offer].0.into()),
        shown: Some(vec![OFFERS[offer].0.into()]),
        ..response(kind)
    };
    ann.respond(about(&no, refused, ResponseKind::Rejected));
    for (wait, (offer, kind)) in waits.into_iter().zip(answers.into_iter().cycle()) {
        ann.wait(wait);
        let mut seen = Vec::new();
        for channel in ["app", "sms", "web", "desk", "email"] {
            for direction in [Direction::Inbound, Direction::Outbound] {
                seen.extend(offered(&mut ann, channel, direction));
            }
        }
        for (ix, (id, ..)) in OFFERS.iter().enumerate() {
            let is_offered = seen.iter().any(|offer| offer == id);
            prop_assert_eq!(
                is_offered,
                !covers(scope, refused, ix),
                "{} with {:?} of {:?}",
                id,
                scope,
                OFFERS[refused]
            );
        }
        let later = ann.decide("app", Direction::Inbound).decision_id;
        ann.respond(about(&later, offer, kind));
    }
    Ok(())
}

#[test]
fn check_detects_a_refusal_that_expires_or_misses_a_channel() {
    for then in ["then: 1500d", "channels: [app, sms, web, desk], then: forever"] {
        assert!(detects_failure(&any_scenario(), |life| run_scenario(life, then)), "{then} went unseen");
    }
}

#[test]
fn channel_refusal_is_permanent_for_that_channel() {
    let mut ann = refusing(SuppressScope::All, "channels: [sms], then: forever");
    let decision_id = Some(ann.decide("app", Direction::Inbound).decision_id);
    let no = Response { decision_id, offer: Some("coupon".into()), ..response(ResponseKind::Rejected) };
    ann.respond(no);
    for _ in 0..6 {
        ann.wait(700 * DAY_MS);
        assert_eq!(offered(&mut ann, "sms", Direction::Outbound), ["bill-help"], "a service offer");
        assert!(offered(&mut ann, "email", Direction::Outbound).contains(&"coupon".to_owned()));
    }
}

mod slow {
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(96))]

        #[test]
        fn a_refusal_for_ever_holds_for_years_in_every_channel_at_its_scope(life in any_scenario()) {
            run_scenario(life, "then: forever")?;
        }
    }
}
