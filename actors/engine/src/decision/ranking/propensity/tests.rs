//! Worked examples for the base tier, and other models behind the same trait.

use super::*;
use compiler::compile::compile;
use learning::impressions::Impression;
use learning::{OutcomeChange, OutcomeCounts, OutcomeCountsTable, Outcomes};
use playbook::affinity::tag_as_f64;
use playbook::rules::inputs_map::InputsMap;
use playbook::{Dictionary, Playbook, TagNumber, TagValue, Timestamp};
use proptest::prelude::*;

const PLAYBOOK: &str = r#"
tags: [{id: usage, type: number}, {id: prepaid, type: bool}]
offers:
  - id: a
    value: {clv: "1"}
    prior: {default: 0.03, sms: 0.02}
    affinity:
      - {tag: usage, weight: 0.8, center: 8000, scale: 4000}
      - {tag: prepaid, equals: true, weight: -0.6}
learning: {enabled: true, strength: 100}
"#;

fn playbook_of(text: &str) -> Playbook {
    let files = [("p.yaml".to_owned(), text.to_owned())];
    compile(&files, &Dictionary::default()).expect("a sound playbook").playbook
}

fn playbook() -> Playbook {
    playbook_of(PLAYBOOK)
}

fn outcome_counts(channel: &str, shown: i64, accepted: i64) -> OutcomeCountsTable {
    let mut counts = OutcomeCounts::default();
    let outcomes = Outcomes::new(shown, 0, accepted);
    counts.add(&OutcomeChange {
        offer: "a".into(),
        channel: channel.into(),
        outcomes,
        impression: Impression::default(),
        is_repeat: false,
    });
    counts.add(&OutcomeChange {
        offer: "gone".into(),
        channel: channel.into(),
        outcomes,
        impression: Impression::default(),
        is_repeat: false,
    });
    OutcomeCountsTable::freeze(counts)
}

fn number_tag(playbook: &Playbook, id: &str) -> TagNumber {
    playbook.tag(id).expect("declared").number
}

fn offer_at_moment<'a>(
    playbook: &'a Playbook,
    channel: &'a str,
    facts: &'a InputsMap,
) -> PropensityInput<'a, InputsMap> {
    PropensityInput { offer: &playbook.offers[0], offer_ix: 0, channel, inputs: facts, seed: "d-1" }
}

fn facts(playbook: &Playbook, usage: Option<f64>, prepaid: Option<bool>) -> InputsMap {
    let mut facts = InputsMap::new(Timestamp::from_ms(0));
    if let Some(usage) = usage {
        facts.tags.insert(number_tag(playbook, "usage"), TagValue::Number(usage));
    }
    if let Some(prepaid) = prepaid {
        facts.tags.insert(number_tag(playbook, "prepaid"), TagValue::Bool(prepaid));
    }
    facts
}

#[test]
fn log_odds_and_probabilities_are_each_others_inverse() {
    for p in [1e-6, 0.01, 0.03, 0.5, 0.9, 1.0 - 1e-6] {
        assert!((probability(logit(p)) - p).abs() < 1e-12, "{p}");
    }
}

#[test]
fn a_probability_is_never_certain() {
    let check = |logit: f64, expected: f64| assert_eq!(probability(logit), expected);
    check(1e9, 1.0 - PROBABILITY_MIN);
    check(-1e9, PROBABILITY_MIN);
    assert!(probability(f64::NAN).is_nan());
}

/// By hand. Usage 12,000 lies one scale above the centre: +0.8. So 0.03 / 0.97 x e^0.8 = 0.0688312, and
/// 0.0688312 / 1.0688312 = 0.0643985. Prepaid takes 0.6 away: 0.03 / 0.97 x e^0.2 = 0.0377753 -> 0.0364003.
#[test]
fn the_base_tier_matches_worked_examples() {
    let playbook = playbook();
    let check = |channel: &str, usage, prepaid, priors: &PriorTable, expected: f64| {
        let facts = facts(&playbook, usage, prepaid);
        let p = AffinityModel { priors, affinity: &playbook.index.affinity, history: None }
            .propensity(&offer_at_moment(&playbook, channel, &facts));
        assert!((p - expected).abs() < 5e-7, "{p} for {expected}");
    };
    let written = PriorTable::from_playbook(&playbook);
    check("app", None, None, &written, 0.03);
    check("sms", None, None, &written, 0.02);
    check("app", Some(12_000.0), None, &written, 0.064_398_5);
    check("app", Some(12_000.0), Some(true), &written, 0.036_400_3);
    check("app", Some(12_000.0), Some(false), &written, 0.064_398_5);
    check("app", Some(1e9), None, &written, 0.431_410_5);
    // (3 + 10) / (100 + 100) = 0.065 in app alone; sms stays. 0.065 / 0.935 x e^0.8 = 0.1547167 -> 0.1339868.
    let learned = PriorTable::from_outcome_counts(&playbook, &outcome_counts("app", 100, 10));
    check("app", None, None, &learned, 0.065);
    check("sms", None, None, &learned, 0.02);
    check("web", None, None, &learned, 0.03);
    check("app", Some(12_000.0), None, &learned, 0.133_986_8);
}

#[test]
fn frozen_priors_ignore_evidence() {
    let playbook = playbook_of(&PLAYBOOK.replace("enabled: true", "enabled: false"));
    let learned = PriorTable::from_outcome_counts(&playbook, &outcome_counts("app", 100, 10));
    assert_eq!(learned, PriorTable::from_playbook(&playbook));
    assert_eq!(learned.counts_table_id(), None);
}

proptest! {
    #[test]
    fn p_is_a_probability_and_grows_with_affinity_and_with_acceptances(
        usage in -1e6..1e6f64, more in 0.0..1e5f64, shown in 0..1000i64, rate in 0.0..1.0f64,
    ) {
        let playbook = playbook();
        let accepted = (shown as f64 * rate) as i64;
        let p = |usage: f64, shown: i64, accepted: i64| {
            let facts = facts(&playbook, Some(usage), None);
            let priors = PriorTable::from_outcome_counts(&playbook, &outcome_counts("app", shown, accepted));
            AffinityModel { priors: &priors, affinity: &playbook.index.affinity, history: None }.propensity(&offer_at_moment(&playbook, "app", &facts))
        };
        let now = p(usage, shown, accepted);
        prop_assert!((PROBABILITY_MIN..=1.0 - PROBABILITY_MIN).contains(&now));
        prop_assert!(p(usage + more, shown, accepted) >= now);
        prop_assert!(p(usage, shown + 1, accepted + 1) > now);
        prop_assert!(p(usage, shown + 1, accepted) < now);
    }
}

/// A linear model: a bias and a weight a tag.
struct Linear {
    bias: f64,
    weights: Vec<(TagNumber, f64)>,
}

impl PropensityModel<'static> for Linear {
    fn id(&self) -> String {
        "linear".into()
    }

    fn prior_logit(&self, _offer: &PropensityInput<'_, impl RuleInputs>) -> f64 {
        self.bias
    }

    fn contributions(
        &self,
        offer: &PropensityInput<'_, impl RuleInputs>,
        mut visit: impl FnMut(Term<'static>, f64),
    ) {
        for (tag, weight) in &self.weights {
            if let Some(x) = offer.inputs.tag(*tag).and_then(tag_as_f64) {
                visit(Term::Tag(*tag), weight * x);
            }
        }
    }
}

/// Boosted trees of depth two: a split on usage, below it one on prepaid. What a path adds at each split is that tag's.
struct Trees {
    base: f64,
    usage: TagNumber,
    prepaid: TagNumber,
    threshold: f64,
}

impl PropensityModel<'static> for Trees {
    fn id(&self) -> String {
        "trees".into()
    }

    fn prior_logit(&self, _offer: &PropensityInput<'_, impl RuleInputs>) -> f64 {
        self.base
    }

    fn contributions(
        &self,
        offer: &PropensityInput<'_, impl RuleInputs>,
        mut visit: impl FnMut(Term<'static>, f64),
    ) {
        let heavy = offer.inputs.tag(self.usage).and_then(tag_as_f64).is_some_and(|x| x > self.threshold);
        visit(Term::Tag(self.usage), if heavy { 0.7 } else { -0.2 });
        let prepaid = offer.inputs.tag(self.prepaid) == Some(&TagValue::Bool(true));
        if heavy && prepaid {
            visit(Term::Named("usage with prepaid"), -0.9);
        } else {
            visit(Term::Tag(self.prepaid), if prepaid { -0.1 } else { 0.1 });
        }
    }
}

/// A bandit in place of the base tier: samples around the same prior, seeded by the decision.
struct Bandit<'a> {
    priors: &'a PriorTable,
    width: f64,
}

impl<'a> PropensityModel<'a> for Bandit<'a> {
    fn id(&self) -> String {
        "bandit".into()
    }

    fn prior_logit(&self, offer: &PropensityInput<'_, impl RuleInputs>) -> f64 {
        self.priors.prior_logit(offer.offer_ix, offer.channel)
    }

    fn contributions(
        &self,
        offer: &PropensityInput<'_, impl RuleInputs>,
        mut visit: impl FnMut(Term<'a>, f64),
    ) {
        let draw = playbook::arms::tie_break(&offer.offer.id, offer.seed) as f64 / u64::MAX as f64;
        visit(Term::Named("draw"), (draw - 0.5) * self.width);
    }
}

#[test]
fn every_model_adds_up() {
    fn check<'a>(model: &impl PropensityModel<'a>, offer: &PropensityInput<'_, InputsMap>) {
        let mut sum = model.prior_logit(offer);
        model.contributions(offer, |_, contribution| sum += contribution);
        let p = model.propensity(offer);
        assert!((sum - logit(p)).abs() < 1e-6, "{}: {sum} for {}", model.id(), logit(p));
        assert_eq!(p, model.propensity(offer), "{} replays", model.id());
    }
    let playbook = playbook();
    let usage = number_tag(&playbook, "usage");
    let prepaid = number_tag(&playbook, "prepaid");
    let priors = PriorTable::from_outcome_counts(&playbook, &outcome_counts("app", 100, 10));
    for (mb, is_prepaid) in [(None, None), (Some(0.0), Some(true)), (Some(9_000.0), Some(true))] {
        let facts = facts(&playbook, mb, is_prepaid);
        let seen = offer_at_moment(&playbook, "app", &facts);
        check(&AffinityModel { priors: &priors, affinity: &playbook.index.affinity, history: None }, &seen);
        check(&Linear { bias: -3.0, weights: vec![(usage, 1e-4)] }, &seen);
        check(&Trees { base: -3.0, usage, prepaid, threshold: 8_000.0 }, &seen);
        check(&Bandit { priors: &priors, width: 0.5 }, &seen);
        let other = PropensityInput { seed: "d-2", ..seen };
        assert_ne!(
            Bandit { priors: &priors, width: 0.5 }.propensity(&seen),
            Bandit { priors: &priors, width: 0.5 }.propensity(&other)
        );
    }
}
