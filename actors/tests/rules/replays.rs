//! Ten thousand random decisions replay byte for byte from their log rows and explain every offer.

use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, playbook_of, request};
use crate::many_contacts::contacted;
use engine::decision::{Arm, Decision, Revision, Treatment, Withheld};
use engine::effects::logged_decision::LoggedDecision;
use engine::inputs::UnitsLeft;
use engine::state::policy::overrides::{Override, OverrideAction};
use engine::turn::Command;
use playbook::Playbook;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{HOUR_MS, MINUTE_MS};
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use playbook::base::zones::active_tzdb_version;
use std::fmt::Write;
use std::sync::Arc;

/// Dice that always fall the same way (xorshift).
pub struct ReplayRng(pub u64);

impl ReplayRng {
    pub fn below(&mut self, end: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % end
    }

    pub fn pick<'a>(&mut self, choices: &[&'a str]) -> &'a str {
        choices[self.below(choices.len() as u64) as usize]
    }
}

const CHANNELS: [&str; 4] = ["app", "sms", "desk", "web"];

/// A playbook with something of everything, and offers that differ from roll to roll.
pub fn playbook(rng: &mut ReplayRng) -> Arc<Playbook> {
    let mut text = String::from(
        "tags:
  - {id: a, type: number, reason: \"about {{ value }}\"}
  - {id: b, type: int, private: true}
  - {id: plan, type: enum, values: [x, y]}
  - {id: language, type: string}
  - {id: at, type: time}
events:
  - {type: bought, data: {what: string}, updates: [{own: data.what}, {tag: at, set: event.time}]}
languages: {tag: language}
fit: [{usage: t.a, max: 2}]
holdouts: [{id: h, share: 0.1, salt: s}, {id: some, share: 0.2, salt: t, match: \"c.family == 'f1'\"}]
experiments: [{id: x, salt: x, arms: [{id: one, share: 0.5}, {id: two, share: 0.5, explore: 0.6, list: [o4], levers: [{family: f2, lever: 80}]}]}]
pauses: [{id: rest, when: \"t.b > 90\", purposes: [marketing]}]
price_plans: [{id: own, unit: GB, lasts: 30d, volume: {formula: \"t.a / 10\", step: 0.5}, price: {formula: \"2 + c.volume\"}}]
explore: {start: 0.4, steady: 0.3, ramp: 10d}
family_max: 2
suppress: [{on: rejected, scope: offer, then: forever}]
quiet_hours: [{match: \"c.purpose == 'marketing'\", local: [\"22:00-07:00\"]}]
context_weights: [{when: \"c.channel == 'desk'\", family: f1, weight: 40}, {when: \"t.b > 50\", family: f2, weight: 90}]
",
    );
    let reserve = rng.below(8);
    writeln!(
        text,
        "caps: [{{id: m, match: \"c.purpose == 'marketing'\", limit: {}, window: {{rolling: 2d}}, reserve: {reserve}}}, \
         {{id: total, match: \"c.family == 'f3'\", subject: offer_total, limit: 50, counts: shown}}]",
        1 + rng.below(3)
    )
    .expect("text");
    text.push_str("offers:\n");
    for n in 0..9 {
        let rule = rng.pick(&["true", "t.a > 30", "t.b < 70 || t.plan == 'x'", "has(t.b)", "!owns('o1')"]);
        let value = rng.pick(&["40", "t.a", "t.a / t.b", "60 - t.b", "1e308 * t.a"]);
        let extras = rng.pick(&[
            "",
            "excludes: [o0, o1]",
            "requires: [o2]",
            "follows: [o1, o2]",
            "volume: 60",
            "price_plan: own",
            "trigger: {at: t.at, lives: 5h}",
            "hours: [{local: [\"08:00-14:00\"]}]",
            "partner_pays: 2, owner: \"partner:p\"",
            "variants: [{language: de, title: \"Angebot\"}]",
        ]);
        // Nothing is required of itself or in a circle: o0 to o2 have no relations.
        let extras = if n < 3 { "" } else { extras };
        writeln!(
            text,
            "  - {{id: o{n}, family: f{}, purpose: {}, prior: {{default: 0.{}}}, value: {{clv: \"{value}\"}}, \
             rules: {{eligible: \"{rule}\"}}, affinity: [{{tag: a, weight: 0.{}, center: 50, scale: 20}}, \
             {{tag: b, weight: 0.4, center: 40, scale: 30}}, {{tag: plan, equals: x, weight: -0.7}}], {extras}}}",
            if n < 4 { n } else { rng.below(4) },
            rng.pick(&["marketing", "marketing", "service"]),
            1 + rng.below(8),
            rng.below(10),
        )
        .expect("text");
    }
    playbook_of(&text)
}

/// Something happens to the customer.
fn advance_history(subject: &mut Subject, rng: &mut ReplayRng) {
    subject.wait((rng.below(9 * 60) as i64) * MINUTE_MS);
    match rng.below(8) {
        0 => drop(subject.tag("a", Value::Number(rng.below(1_000) as f64 / 10.0))),
        1 => drop(subject.tag("b", Value::Int(rng.below(100) as i64))),
        2 => drop(subject.tag("plan", Value::Text(rng.pick(&["x", "y"]).into()))),
        3 => drop(subject.tag("language", Value::Text(rng.pick(&["de", "en"]).into()))),
        5 => add_override(subject, rng),
        4 => drop(subject.event("bought", &[("what", Value::Text(rng.pick(&["o1", "o2", "o5"]).into()))])),
        _ => {}
    }
}

/// Somebody puts an offer first, or keeps it away, for some hours.
fn add_override(subject: &mut Subject, rng: &mut ReplayRng) {
    let action = if rng.below(2) == 0 { OverrideAction::Pin } else { OverrideAction::Block };
    let expires_at = subject.now.plus_ms((1 + rng.below(30) as i64) * HOUR_MS);
    let offer = format!("o{}", rng.below(9)).into();
    let reason = "because".into();
    let by = "desk".into();
    subject.apply(&Command::PutOverride(Override { offer, action, reason, by, at: subject.now, expires_at }));
}

pub fn random_request(rng: &mut ReplayRng) -> DecisionRequest {
    let direction = if rng.below(3) == 0 { Direction::Outbound } else { Direction::Inbound };
    DecisionRequest { limit: 1 + rng.below(13) as usize, ..request(rng.pick(&CHANNELS), direction) }
}

fn check(logged: &LoggedDecision, subject: &Subject) -> usize {
    let logged = LoggedDecision::decode(&logged.encode()).expect("readable");
    let active = &subject.active;
    let explanation =
        logged.explain_exactly(&subject.id, &active.playbook, &active.priors).expect("readable");
    assert!(explanation.replay_matches, "{:?}", logged.decision);
    assert_eq!(explanation.offer_results.len(), active.playbook.offers.len(), "every offer has one fate");
    for score in explanation.offer_results.iter().filter_map(|candidate| candidate.score.as_ref()) {
        let sum = score.prior_logit + score.contributions.iter().map(|(_, part)| part).sum::<f64>();
        let logit = (score.propensity / (1.0 - score.propensity)).ln();
        assert!((sum - logit).abs() < 1e-6, "{score:?}");
        let product = score.propensity * score.context_weight * score.value * score.lever;
        assert!((product - score.priority).abs() <= 1e-9 * product.abs(), "{score:?}");
        assert!(score.contributions.iter().all(|(tag, _)| &**tag != "b"), "b is private");
    }
    for item in &logged.decision.items {
        assert!(item.reasons.iter().all(|reason| reason.contribution != 0.0), "{item:?}");
        assert!(item.reasons.len() <= 3 && !item.script.contains("b:"), "{item:?}");
    }
    logged.decision.items.len()
}

#[test]
fn tzdata_version_is_stored_where_older_readers_ignore_it() {
    let mut ann = Subject::consenting(crate::fixture::playbook());
    ann.decide("app", Direction::Inbound);
    let logged = &ann.logged[0];
    assert_eq!(logged.time_zones.as_deref(), Some(active_tzdb_version()));
    let row = logged.encode();
    assert_eq!(LoggedDecision::decode(&row).expect("readable"), *logged);
    let without = LoggedDecision { time_zones: None, revision: 0, ..logged.clone() };
    assert_eq!(rmp_serde::from_slice::<LoggedDecision>(&row).expect("readable"), without, "before them");
    assert_eq!(LoggedDecision::decode(&without.encode()).expect("readable"), without, "a row of before");
}

/// `replay_matches` of a decision whose log row was changed so.
fn matches_after(change: fn(&mut Decision)) -> bool {
    let mut ann = Subject::consenting(crate::fixture::playbook());
    ann.tag("age", Value::Int(40));
    ann.tag("open_complaints", Value::Int(0));
    ann.decide("app", Direction::Inbound);
    let mut logged = ann.logged[0].clone();
    assert!(logged.decision.items.len() > 1, "{:?}", logged.decision);
    change(Arc::make_mut(&mut logged.decision));
    assert_ne!(logged.decision, ann.logged[0].decision, "the change changes something");
    logged.explain(&ann.id, &ann.active.playbook, &ann.active.priors).expect("readable").replay_matches
}

#[test]
fn a_replay_matches_when_only_texts_expiry_or_withheld_offers_differ() {
    assert!(matches_after(|logged| logged.items[0].script.push('!')));
    assert!(matches_after(|logged| logged.items[0].content = Value::Text("other".into())));
    assert!(matches_after(|logged| logged.expires_at = logged.expires_at.plus_ms(1)));
    assert!(matches_after(|logged| {
        logged.withheld.push(Withheld { code: "cap".into(), offers: 1, cap: None, next_free_at: None });
    }));
}

#[test]
fn a_replay_differs_by_arm_offer_rank_priority_probability_or_price() {
    assert!(!matches_after(
        |logged| logged.arm = if logged.arm == Arm::Test { Arm::Optimised } else { Arm::Test }
    ));
    assert!(!matches_after(
        |logged| logged.experiment = Some(Treatment { experiment: "e".into(), arm: "b".into() })
    ));
    assert!(!matches_after(|logged| logged.items[1].offer = "other".into()));
    assert!(!matches_after(|logged| drop(logged.items.pop())));
    assert!(!matches_after(|logged| logged.items[1].rank += 1));
    assert!(!matches_after(|logged| logged.items[1].priority += 0.001));
    assert!(!matches_after(|logged| logged.items[1].propensity += 0.001));
    assert!(!matches_after(|logged| logged.items[1].shown_probability += 0.001));
    assert!(!matches_after(|logged| logged.items[1].price = Some(123.45)));
}

#[test]
fn a_decision_logs_the_revision_of_the_cluster_version() {
    for number in 1..=7 {
        assert_eq!(Revision::for_version(ClusterVersion(number.into())), Revision(number));
    }
    let mut ann = Subject::consenting(crate::fixture::playbook());
    ann.decide("app", Direction::Inbound);
    let logged = LoggedDecision::decode(&ann.logged[0].encode()).expect("readable");
    assert_eq!(Revision(logged.revision), Revision::R7);
}

mod slow {
    use super::*;

    #[test]
    fn thousands_of_logged_decisions_replay_to_the_byte() {
        let mut rng = ReplayRng(0x5eed_0fa1_1d1c);
        let mut decisions = 0;
        let mut items = 0;
        let mut pins = 0;
        let mut plans = 0;
        let mut dealt = 0;
        for _ in 0..17 * crate::fixture::effort() {
            let playbook = playbook(&mut rng);
            for name in 0..20 {
                let mut subject = Subject::named(&format!("c{name}"), Arc::clone(&playbook));
                subject.consent_all();
                if name % 4 == 0 {
                    // More than a row keeps: it says what the decision found in them.
                    contacted(&mut subject, 20, &format!("o{}", rng.below(9)), 3 * HOUR_MS);
                }
                subject.wait(HOUR_MS);
                for _ in 0..10 {
                    advance_history(&mut subject, &mut rng);
                    let few = UnitsLeft { name: "total@".into(), units: rng.below(3) as u32 };
                    subject.left = if rng.below(3) == 0 { vec![few] } else { Vec::new() };
                    let decision = subject.decide_with(random_request(&mut rng));
                    let contact = decision.items.iter().find_map(|item| item.contact_id.clone());
                    if let Some(contact) = contact.filter(|_| rng.below(3) == 0) {
                        let kinds = [
                            ResponseKind::Sent,
                            ResponseKind::Accepted,
                            ResponseKind::Rejected,
                            ResponseKind::Failed,
                        ];
                        subject.receipt(&contact, kinds[rng.below(4) as usize]);
                    }
                }
                for logged in &subject.logged {
                    items += check(logged, &subject);
                    pins += usize::from(logged.decision.pinned.is_some());
                    plans += logged.decision.items.iter().filter(|item| item.plan.is_some()).count();
                    dealt += usize::from(logged.decision.experiment.is_some());
                    decisions += 1;
                }
            }
        }
        assert_eq!(decisions, 3_400 * crate::fixture::effort());
        assert!(
            pins > decisions / 100 && plans > decisions / 100 && dealt > decisions / 10,
            "{pins} pins, {plans} plans, {dealt} in an experiment"
        );
        assert!(items > decisions, "{items} items: the playbooks give something to look at");
    }
}
