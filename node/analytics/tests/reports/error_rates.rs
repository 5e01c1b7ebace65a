//! How often a month's verdicts and intervals are wrong, with and without `adjust_by`.
//!
//! Each run draws a new control group, and passes the groups' sums to the code that compares them for reports. [`crate::adjustment`]
//! checks that the engine and the counter produce such sums.

use crate::tenant::active;
use engine::state::measurement::results::{OPTIMISED, ReportKind};
use node_analytics::results::counts::{GroupCounts, ResultCount};
use node_analytics::results::covariates::{CovariateSums, JointSums};
use node_analytics::results::report::ReportSubject;
use node_api::report::{GroupAnswer, MoneyAnswer, ResultWord};
use playbook::Playbook;
use playbook::base::splitmix::SplitMix64;
use playbook::statistics::difference::Analysis;

const PLAYBOOK: &str = "
kpi: {active: clv}
tags: [{id: spend, type: number}]
events: [{type: purchase, data: {x: number}}]
outcomes: [{id: purchase, on: purchase, amount: data.x, worth: data.x}]
offers: [{id: alpha, channels: [app], value: {clv: '1'}}]
";
const DAYS: usize = 31;
const RUNS_PER_POPULATION: u32 = 20;
/// The share of customers without a value.
const MISSING_SHARE: f64 = 0.03;
/// By how much marketing multiplies a customer's revenue, in every month.
const EFFECT: f64 = 1.1;

/// The distribution of a month's revenue.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Revenue {
    /// Normal, with a correlation of 0.75 between months.
    Even,
    /// Log-normal, with the same correlation.
    Skewed,
    /// As skewed, but only 2 % of the customers buy, and the control group is smaller.
    Rare,
}

impl Revenue {
    const ALL: [Revenue; 3] = [Revenue::Even, Revenue::Skewed, Revenue::Rare];

    /// Draws a month of a customer with this lasting, standard normal level.
    fn draw(self, level: f64, rng: &mut SplitMix64) -> f64 {
        // The exponential function lowers a correlation of 0.828 to 0.75.
        let correlation: f64 = if self == Revenue::Even { 0.75 } else { 0.828 };
        let score = correlation.sqrt() * level + (1.0 - correlation).sqrt() * normal(rng);
        match self {
            Revenue::Even => 50.0 + 10.0 * score,
            Revenue::Rare if !rng.random_bool(0.02) => 0.0,
            Revenue::Skewed | Revenue::Rare => 20.0 * score.exp(),
        }
    }

    /// The positions of a random control group.
    fn draw_control(self, customers: usize, rng: &mut SplitMix64) -> Vec<usize> {
        let share: f64 = if self == Revenue::Rare { 0.02 } else { 0.05 };
        // The distance between members is geometric.
        let mut gap = || ((1.0 - rng.unit()).ln() / (1.0 - share).ln()) as usize;
        let positions = std::iter::successors(Some(gap()), |last| Some(last + 1 + gap()));
        positions.take_while(|position| *position < customers).collect()
    }

    fn population(self, customers: usize, rng: &mut SplitMix64) -> Vec<Customer> {
        let customer = |_| {
            let level = normal(rng);
            let earlier = self.draw(level, rng);
            let earlier = (!rng.random_bool(MISSING_SHARE)).then_some(earlier);
            Customer { level, earlier, revenue: self.draw(level, rng), day: rng.below(DAYS as u64) as usize }
        };
        (0..customers).map(customer).collect()
    }
}

fn normal(rng: &mut SplitMix64) -> f64 {
    (-2.0 * (1.0 - rng.unit()).ln()).sqrt() * (std::f64::consts::TAU * rng.unit()).cos()
}

struct Customer {
    level: f64,
    /// The frozen value.
    earlier: Option<f64>,
    /// Without marketing.
    revenue: f64,
    day: usize,
}

/// A group's sums up to a day, in the order of the names in [`Sums::counts`].
#[derive(Clone, Copy, Default)]
struct Sums([f64; 11]);

impl Sums {
    fn by_day<'a>(customers: impl Iterator<Item = &'a Customer>) -> [Sums; DAYS] {
        let mut days = [Sums::default(); DAYS];
        for customer in customers {
            let known = f64::from(customer.earlier.is_some());
            let value = customer.earlier.unwrap_or(0.0);
            days[0].add(0, &[1.0, known, value, value * value], 1.0);

            let revenue = customer.revenue;
            let bought = f64::from(revenue != 0.0);
            let results = [
                bought,
                revenue,
                revenue * revenue,
                bought * known,
                bought * value,
                revenue * known,
                revenue * value,
            ];
            days[customer.day].add(4, &results, 1.0);
        }

        for day in 1..DAYS {
            let before = days[day - 1];
            days[day].add(0, &before.0, 1.0);
        }
        days
    }

    fn add(&mut self, offset: usize, values: &[f64], sign: f64) {
        self.0[offset..].iter_mut().zip(values).for_each(|(sum, value)| *sum += sign * value);
    }

    /// The counts if every revenue is multiplied by `effect`.
    fn counts(self, effect: f64, is_adjusted: bool) -> GroupCounts {
        let [customers, known, values, value_squares, buyers, sum, squares, joint @ ..] = self.0;
        let [known_buyers, buyer_values, known_sum, products] = joint;
        let (sum, squares) = (sum * effect, squares * effect * effect);
        let purchases =
            ResultCount { customers: buyers as u64, events: buyers as u64, sum, squares, worth: sum };

        let metric = || "outcome:purchase".to_owned();
        let amount = [known_sum * effect, products * effect];
        let joint = JointSums { occurred: [known_buyers, buyer_values], amount, worth: amount };
        let covariate =
            CovariateSums { values: [known, values, value_squares], results: [(metric(), joint)].into() };
        GroupCounts {
            customers: customers as u64,
            tallies: [(metric(), purchases)].into(),
            net_squares: squares,
            covariates: is_adjusted.then(|| ("control".to_owned(), covariate)).into_iter().collect(),
            ..GroupCounts::default()
        }
    }
}

/// The sums of all customers, and of those in the control group.
#[derive(Clone, Copy)]
struct Groups {
    all: Sums,
    control: Sums,
}

impl Groups {
    fn compare(self, playbook: &Playbook, effect: f64, is_adjusted: bool, analysis: Analysis) -> GroupAnswer {
        let mut treated = self.all;
        treated.add(0, &self.control.0, -1.0);
        let groups = [
            (OPTIMISED.to_owned(), treated.counts(effect, is_adjusted)),
            ("control".to_owned(), self.control.counts(1.0, is_adjusted)),
        ];
        let kind = ReportKind::Experiment;
        let subject = ReportSubject { kind, id: "control", playbook: Some(playbook), days: None, analysis };
        subject.compare(&groups.into(), Some("control")).remove(0)
    }
}

fn net_value(group: &GroupAnswer) -> &MoneyAnswer {
    &group.net_value.as_ref().expect("a net value").per_customer
}

/// Checks how many placebos claim a gain or a loss on any day or in the final test.
fn check_placebos(customers: usize, runs: u32, claims_max: u32) {
    let playbook = active(PLAYBOOK).playbook;
    let is_claim = |verdict| matches!(verdict, Some(ResultWord::Better | ResultWord::Worse));
    for (seed, revenue) in (1..).zip(Revenue::ALL) {
        let rng = &mut SplitMix64::new(seed);
        // Plain and adjusted; each for the net value and for the share of buyers.
        let mut claims = [[0_u32; 2]; 2];
        for _ in 0..runs / RUNS_PER_POPULATION {
            let population = revenue.population(customers, rng);
            let all = Sums::by_day(population.iter());
            for _ in 0..RUNS_PER_POPULATION {
                let control =
                    Sums::by_day(revenue.draw_control(customers, rng).iter().map(|ix| &population[*ix]));
                for (is_adjusted, [net_claims, rate_claims]) in [false, true].into_iter().zip(&mut claims) {
                    let looks =
                        (0..DAYS).map(|day| (day, Analysis::Interim)).chain([(DAYS - 1, Analysis::Final)]);
                    let reports = Vec::from_iter(looks.map(|(day, analysis)| {
                        Groups { all: all[day], control: control[day] }.compare(
                            &playbook,
                            1.0,
                            is_adjusted,
                            analysis,
                        )
                    }));
                    *net_claims += u32::from(reports.iter().any(|group| is_claim(net_value(group).verdict)));
                    *rate_claims +=
                        u32::from(reports.iter().any(|group| is_claim(group.outcomes["purchase"].verdict)));
                }
            }
        }

        let [plain, adjusted] = claims;
        println!(
            "{customers} customers, {revenue:?}: of {runs} placebos, {plain:?} claim; adjusted {adjusted:?}"
        );
        assert!(claims.as_flattened().iter().all(|count| *count <= claims_max), "seed {seed}: {claims:?}");
    }
}

/// Checks the final intervals of three months with a lasting effect. `earlier_effect` is that of a holdout with another salt, which
/// has run before the values were frozen.
fn check_intervals(customers: usize, runs: u32, covered_min: u32, earlier_effect: f64) {
    let playbook = active(PLAYBOOK).playbook;
    for (seed, revenue) in (11..).zip(Revenue::ALL) {
        let rng = &mut SplitMix64::new(seed);
        let mut covered = [0_u32; 3];
        let mut widths = [0.0; 2];
        for _ in 0..runs / RUNS_PER_POPULATION {
            let mut population = revenue.population(customers, rng);
            apply_earlier_effect(&mut population, &revenue.draw_control(customers, rng), earlier_effect);
            let controls =
                Vec::from_iter((0..RUNS_PER_POPULATION).map(|_| revenue.draw_control(customers, rng)));

            for covered in &mut covered {
                population
                    .iter_mut()
                    .for_each(|customer| customer.revenue = revenue.draw(customer.level, rng));
                let all = Sums::by_day(population.iter())[DAYS - 1];
                for control in &controls {
                    let (is_covered, net) = final_test(&playbook, &population, all, control);
                    let [low, high] = net.interval().expect("an interval");
                    let [plain_low, plain_high] = net.plain.expect("adjusted").verdict_interval;
                    *covered += u32::from(is_covered);
                    widths = [widths[0] + high - low, widths[1] + plain_high - plain_low];
                }
            }
        }

        let shrinkage = 1.0 - widths[0] / widths[1];
        println!(
            "{customers} customers, {revenue:?}, earlier effect {earlier_effect}: of {runs} runs, {covered:?} cover; \
             {:.1} % narrower",
            100.0 * shrinkage
        );
        assert!(covered.iter().all(|count| *count >= covered_min), "seed {seed}: {covered:?}");
        assert!(shrinkage >= if revenue == Revenue::Rare { -0.01 } else { 0.3 }, "seed {seed}: {shrinkage}");
    }
}

fn apply_earlier_effect(population: &mut [Customer], control: &[usize], effect: f64) {
    for (position, customer) in population.iter_mut().enumerate() {
        if control.binary_search(&position).is_err() {
            customer.earlier = customer.earlier.map(|value| value * effect);
        }
    }
}

/// The adjusted net value per customer, and whether its interval covers the true effect.
fn final_test(
    playbook: &Playbook,
    population: &[Customer],
    all: Sums,
    control: &[usize],
) -> (bool, MoneyAnswer) {
    let control = Sums::by_day(control.iter().map(|ix| &population[*ix]))[DAYS - 1];
    let group = Groups { all, control }.compare(playbook, EFFECT, true, Analysis::Final);
    let net = net_value(&group).clone();

    let truth =
        (EFFECT - 1.0) * all.counts(1.0, false).tally("outcome:purchase").sum / population.len() as f64;
    (net.interval().is_some_and(|[low, high]| (low..=high).contains(&truth)), net)
}

#[test]
fn daily_and_final_verdicts_together_are_rarely_wrong() {
    check_placebos(5_000, 100, 10);
}

#[test]
fn adjusted_intervals_are_narrower_and_cover_a_lasting_effect() {
    check_intervals(5_000, 200, 180, EFFECT);
}

/// Shows that the checks above would notice, and why the salt must be new.
#[test]
fn a_value_frozen_after_treatment_under_the_same_salt_hides_the_effect() {
    let rng = &mut SplitMix64::new(21);
    let mut population = Revenue::Even.population(5_000, rng);
    let control = Revenue::Even.draw_control(5_000, rng);
    apply_earlier_effect(&mut population, &control, EFFECT);

    let all = Sums::by_day(population.iter())[DAYS - 1];
    let (is_covered, net) = final_test(&active(PLAYBOOK).playbook, &population, all, &control);
    assert!(!is_covered, "{net:?}");
}

#[test]
#[ignore = "long"]
fn error_rates_of_a_thousand_months() {
    for customers in [5_000, 100_000] {
        check_placebos(customers, 1_000, 65);
        for earlier_effect in [1.0, EFFECT] {
            check_intervals(customers, 1_000, 930, earlier_effect);
        }
    }
}
