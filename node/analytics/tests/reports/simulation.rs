//! Placebos and planted effects, among customers who come back, reject, hit caps, buy, opt out, sign in and send late events, while a
//! journey and a weekly run reach them and the KPI is switched.
//!
//! A hidden mood drives both a customer's answers and its outcomes, so a report that selects or observes by the answers shows an effect.

use crate::tenant::{Person, Tenant, active, day, group, long_runs};
use engine::state::measurement::results::ReportKind;
use learning::active::PlaybookState;
use node_analytics::results::kpis::{KpisBy, compute_kpis};
use node_api::report::{KpiAnswer, ResultWord, ResultsQuery};
use playbook::Value;
use playbook::arms::find_global_holdout;
use playbook::base::consent::ConsentState;
use playbook::base::response::ResponseKind;
use playbook::base::splitmix::SplitMix64;
use std::collections::BTreeMap;

const PLAYBOOK: &str = include_str!("simulation.yaml");
const CUSTOMERS: u32 = 160;
const KPI_SWITCH_DAY: f64 = 20.0;
/// How likely the outcomes `after-*` are without any treatment.
const BASE_RATE: f64 = 0.05;
/// How likely the treatment causes them: each lift is at most twice the smallest visible one.
const STRENGTHS: [f64; 4] = [0.7, 1.0, 0.75, 1.0];
const PLANTED: [&str; 4] = ["after-offer", "after-text", "after-journey", "after-run"];

/// The reports, their treated group, and the index of the effect that is planted for them.
const REPORTS: [(&str, ReportKind, &str, &str, Option<usize>); 10] = [
    ("offer", ReportKind::Offer, "alpha", "optimised", Some(0)),
    ("offer that leads later", ReportKind::Offer, "beta", "optimised", None),
    ("offer with its own holdout", ReportKind::Offer, "gamma", "optimised", None),
    ("partial holdout", ReportKind::Experiment, "no-gamma", "optimised", None),
    ("use case", ReportKind::UseCase, "growth", "optimised", Some(0)),
    ("experiment", ReportKind::Experiment, "wording", "warm", Some(1)),
    ("journey", ReportKind::Journey, "thanks", "optimised", Some(2)),
    ("run", ReportKind::Campaign, "weekly", "optimised", Some(3)),
    ("programme", ReportKind::Experiment, "universal", "optimised", Some(2)),
    ("programme in a month", ReportKind::Experiment, "universal", "optimised", Some(2)),
];

#[derive(Clone, Copy)]
enum Step {
    Visit,
    Recharge,
    Round(u32),
    /// An outcome that arrives so many days late.
    Outcome(&'static str, f64, f64),
}

/// One simulated tenant, and what the simulation itself knows to have happened.
struct World {
    tenant: Tenant,
    playbooks: [PlaybookState; 2],
    random: SplitMix64,
    /// For each planted effect: how likely the treatment causes the outcome.
    strengths: [f64; 4],
    /// For each planted effect: exposures on the treated side, and how many of them the treatment reached.
    reach: [[f64; 2]; 4],
    /// Acceptances and sent messages by `channel:ID` and `segment:ID`.
    recount: BTreeMap<String, [u64; 2]>,
}

impl World {
    fn new(seed: u64, customers: u32, strengths: [f64; 4]) -> World {
        let playbooks = [active(PLAYBOOK), active(&PLAYBOOK.replace("active: clv", "active: cash"))];
        let tenant = Tenant::new(PLAYBOOK);
        let random = SplitMix64::new(seed.wrapping_mul(0x2545_f491_4f6c_dd1d));
        let mut world =
            World { tenant, playbooks, random, strengths, reach: [[0.0; 2]; 4], recount: BTreeMap::new() };
        (0..customers).for_each(|n| world.simulate_customer(&format!("{seed}-{n}")));
        world
    }

    fn advance_to(&mut self, at: f64) {
        self.tenant.now = day(at);
        self.tenant.active = self.playbooks[usize::from(at >= KPI_SWITCH_DAY)].clone();
    }

    fn agenda(&mut self, mood: f64) -> Vec<(f64, Step)> {
        let random = &mut self.random;
        let mut agenda =
            vec![(2.0 + 8.0 * random.unit(), Step::Visit), (2.0 + 20.0 * random.unit(), Step::Recharge)];
        agenda.extend([1, 2, 3].map(|round| (7.0 * f64::from(round), Step::Round(round))));
        for _ in 0..(5.0 * mood) as u32 {
            agenda.push((10.0 + 35.0 * random.unit(), Step::Visit));
        }
        let outcomes = [
            ("leaving", mood, 0.0),
            ("purchase", 1.0 - mood, 10.0 + 40.0 * random.unit()),
            ("nps", 0.7, (10.9 - 6.0 * mood).floor()),
        ];
        for (kind, probability, x) in outcomes {
            let late = if random.random_bool(0.3) { 5.0 * random.unit() } else { 0.0 };
            if random.random_bool(probability) {
                agenda.push((2.0 + 55.0 * random.unit() + late, Step::Outcome(kind, x, late)));
            }
        }
        agenda.sort_by(|left, right| left.0.total_cmp(&right.0));
        agenda
    }

    fn simulate_customer(&mut self, id: &str) {
        let mood = self.random.unit();
        let age = 20 + (40.0 * self.random.unit()) as i64;
        let mut life = Life { mood, age, has_visited: false, is_in_experiment: false };
        self.advance_to(1.0);
        let mut person = self.tenant.person(id, age);
        if self.random.random_bool(0.15) {
            let mut visitor = self.tenant.person(&format!("visitor-{id}"), age);
            self.visit(&mut visitor, &mut life);
            self.advance_to(1.1);
            self.visit(&mut person, &mut life);
            self.tenant.merge(&mut person, &visitor);
        }
        for (at, step) in self.agenda(mood) {
            self.advance_to(at);
            match step {
                Step::Visit => self.visit(&mut person, &mut life),
                Step::Recharge => {
                    let is_sent =
                        !self.tenant.event(&mut person, "recharge", 0.0).effects.dispatches.is_empty();
                    self.record(&life, "email", [false, is_sent]);
                    self.plant(&mut person, 2, None, is_sent);
                }
                Step::Round(round) => self.round(&mut person, &life, round),
                Step::Outcome(kind, x, late) => {
                    self.tenant.event_at(&mut person, kind, Value::Number(x), day(at - late));
                }
            }
        }
    }

    fn visit(&mut self, person: &mut Person, life: &mut Life) {
        let logged = self.tenant.visit(person, "app");
        let alpha = logged.decision.items.iter().find(|item| &*item.offer == "alpha");
        if !std::mem::replace(&mut life.has_visited, true) {
            self.plant(person, 0, None, alpha.is_some());
        }
        if let Some((treatment, alpha)) = logged.decision.experiment.as_ref().zip(alpha)
            && !std::mem::replace(&mut life.is_in_experiment, true)
        {
            let is_warm = alpha.content.at("text").and_then(Value::as_text) == Some("Warm");
            self.plant(person, 1, Some(&*treatment.arm == "warm"), is_warm);
        }
        let Some(first) = logged.decision.items.first() else { return };
        if self.random.random_bool(life.mood) {
            self.tenant.respond(person, &logged, ResponseKind::Rejected, None);
        } else if self.random.random_bool(0.4)
            && self.tenant.respond(person, &logged, ResponseKind::Accepted, None)
        {
            self.record(life, "app", [true, false]);
            self.tenant.event_at(person, "activated", Value::Text(first.offer.to_string()), self.tenant.now);
        }
    }

    fn round(&mut self, person: &mut Person, life: &Life, round: u32) {
        let contact = self.tenant.run(person, round);
        self.plant(person, 3, None, contact.is_some());
        let Some(contact) = contact else { return };
        let is_accepted = self.random.random_bool(0.2 * (1.0 - life.mood));
        self.record(life, "sms", [is_accepted, true]);
        if is_accepted {
            self.tenant.receipt(person, &contact, ResponseKind::Accepted);
            self.tenant.event_at(person, "activated", Value::Text("promo".into()), self.tenant.now);
        } else if self.random.random_bool(0.2 * life.mood) {
            self.tenant.receipt(person, &contact, ResponseKind::Rejected);
        } else if self.random.random_bool(0.2 * life.mood) {
            self.tenant.consent(person, &["marketing"], ConsentState::Withdrawn);
        }
    }

    /// An exposure has just happened. The treated side is that outside the universal holdout, unless `is_treated` says.
    fn plant(&mut self, person: &mut Person, effect: usize, is_treated: Option<bool>, is_reached: bool) {
        let is_treated = is_treated.unwrap_or_else(|| {
            find_global_holdout(&self.tenant.active.playbook.holdouts, person.id.as_str()).is_none()
        });
        assert!(is_treated || !is_reached, "a control group got the treatment of {}", PLANTED[effect]);
        self.reach[effect][0] += f64::from(u8::from(is_treated));
        self.reach[effect][1] += f64::from(u8::from(is_reached));
        if self.random.random_bool(BASE_RATE) || is_reached && self.random.random_bool(self.strengths[effect])
        {
            self.tenant.event(person, PLANTED[effect], 0.0);
        }
    }

    fn true_lift(&self, effect: usize) -> f64 {
        let [exposed, reached] = self.reach[effect];
        self.strengths[effect] * (1.0 - BASE_RATE) * reached / exposed
    }

    fn record(&mut self, life: &Life, channel: &str, happened: [bool; 2]) {
        let segments =
            [("young", life.age < 40), ("adult", life.age >= 30)].into_iter().filter(|(_, is_in)| *is_in);
        for part in segments.map(|(id, _)| format!("segment:{id}")).chain([format!("channel:{channel}")]) {
            let counts = self.recount.entry(part).or_default();
            *counts = [0, 1].map(|ix| counts[ix] + u64::from(happened[ix]));
        }
    }
}

struct Life {
    mood: f64,
    age: i64,
    has_visited: bool,
    is_in_experiment: bool,
}

/// What one kind of report said in all runs.
#[derive(Debug, Default)]
struct Score {
    /// Runs in which any placebo figure was better or worse, or a group's size was called wrong.
    wrong: u32,
    /// The placebo's lift in `leaving`, of each run.
    placebo_lifts: Vec<f64>,
    covered: u32,
    found: u32,
    /// The planted lift in smallest visible lifts, added up.
    visibilities: f64,
}

async fn simulate(seeds: std::ops::Range<u64>, strengths: [f64; 4]) -> [Score; REPORTS.len()] {
    let mut scores: [Score; REPORTS.len()] = Default::default();
    for seed in seeds {
        let mut world = World::new(seed, CUSTOMERS, strengths);
        for ((name, kind, id, treated, effect), score) in REPORTS.into_iter().zip(&mut scores) {
            let month = name.ends_with("month").then(|| "2026-01-15".to_owned());
            let query = ResultsQuery { from: month.clone(), to: month, ..ResultsQuery::default() };
            let report = world.tenant.report_for(kind, id, &query).await;
            let treated = group(&report, treated);
            let placebos = ["purchase", "leaving", "nps"].map(|id| &treated.outcomes[id]);
            let amounts = placebos.iter().filter_map(|it| it.money.as_ref());
            let amounts = amounts.chain(treated.net_value.as_ref().map(|net| &net.per_customer));
            let mut verdicts = placebos.iter().map(|it| it.verdict).chain(amounts.map(|it| it.verdict));
            let is_wrong = verdicts.any(|it| matches!(it, Some(ResultWord::Better | ResultWord::Worse)));
            score.wrong += u32::from(is_wrong || treated.fair == Some(false));
            score.placebo_lifts.extend(placebos[1].lift);
            let Some(effect) = effect else { continue };
            let planted = &treated.outcomes[PLANTED[effect]];
            let truth = world.true_lift(effect);
            score.covered +=
                u32::from(planted.low.expect("compared") <= truth && Some(truth) <= planted.high);
            score.found += u32::from(planted.verdict == Some(ResultWord::Better));
            score.visibilities += truth / planted.visible.expect("compared");
        }
    }
    scores
}

/// At most 9 % of the runs may be wrong, and at least 90 % must cover and 80 % find the planted effect; `spare` more may fail.
async fn check(runs: u32, spare: u32) {
    let scores = simulate(0..u64::from(runs), STRENGTHS).await;
    let wrong_max = runs * 9 / 100 + spare;
    let [covered_min, found_min] = [90, 80].map(|percent| (runs * percent).div_ceil(100) - spare);
    let mut failed = Vec::new();
    for ((name, .., effect), score) in REPORTS.into_iter().zip(&scores) {
        let Score { wrong, covered, found, placebo_lifts: lifts, .. } = score;
        let n = lifts.len() as f64;
        let bias = lifts.iter().sum::<f64>() / n;
        let error = (lifts.iter().map(|lift| (lift - bias).powi(2)).sum::<f64>() / (n - 1.0) / n).sqrt();
        let size = score.visibilities / f64::from(runs);
        println!(
            "{name}: of {runs} wrong {wrong}, covered {covered}, found {found} at {size:.2} x visible; placebo lift {bias:+.4} ± {error:.4} in {n}"
        );
        // A bias too small for any single verdict shows in the mean of many runs.
        let is_biased = runs >= 30 && bias.abs() > 4.0 * error;
        let is_missed = effect.is_some() && (*covered < covered_min || *found < found_min);
        failed.extend((*wrong > wrong_max || is_biased || is_missed).then_some(name));
    }
    assert!(failed.is_empty(), "{failed:?}");
}

#[tokio::test]
#[ignore = "long"]
async fn placebos_and_planted_effects_in_many_runs() {
    check(long_runs(), 0).await;
}

mod slow {
    use super::*;

    #[tokio::test]
    async fn a_placebo_shows_no_effect_and_a_planted_one_is_found() {
        check(3, 1).await;
    }

    #[tokio::test]
    async fn breakdowns_add_up_and_equal_a_recount() {
        let figures_of = |kpi: &KpiAnswer| {
            let counts = [
                kpi.decisions,
                kpi.offered,
                kpi.sent,
                kpi.delivered,
                kpi.opened,
                kpi.clicked,
                kpi.accepted,
                kpi.rejected,
            ];
            let purchases = kpi.outcomes.get("purchase").map_or([0.0; 2], |it| [it.events as f64, it.amount]);
            Vec::from_iter(
                counts
                    .map(|count| count as f64)
                    .into_iter()
                    .chain(purchases)
                    .chain([kpi.cost.unwrap_or(0.0)]),
            )
        };
        for seed in 0..8 {
            let mut world = World::new(seed, 5 + 5 * seed as u32, [0.5; 4]);
            let days = world.tenant.days().await;
            for by in KpisBy::ALL {
                let (total, items) = compute_kpis(&days, by, None);
                for (ix, expected) in
                    figures_of(&total).into_iter().enumerate().filter(|_| by != KpisBy::Segment)
                {
                    let sum: f64 = items.iter().map(|item| figures_of(item)[ix]).sum();
                    assert!(
                        (sum - expected).abs() < 1e-6,
                        "seed {seed}, by {by:?}, figure {ix}: {sum} of {expected}"
                    );
                }
                for (part, expected) in &world.recount {
                    let Some(id) = part.strip_prefix(by.as_str()).map(|id| &id[1..]) else { continue };
                    let found = items
                        .iter()
                        .find(|item| item.id == id)
                        .map_or([0; 2], |item| [item.accepted, item.sent]);
                    assert_eq!(found, *expected, "seed {seed}, {part}");
                }
            }
            let programme = world.tenant.report(ReportKind::Experiment, "universal").await;
            let customers: u64 = programme.groups.iter().map(|group| group.customers).sum();
            assert_eq!(customers, 5 + 5 * seed, "seed {seed}: merged customers count once");
            let cost: f64 = programme.groups.iter().map(|group| group.cost).sum();
            assert!(
                (cost - compute_kpis(&days, KpisBy::Day, None).0.cost.unwrap_or(0.0)).abs() < 1e-9,
                "seed {seed}"
            );
        }
    }
}
