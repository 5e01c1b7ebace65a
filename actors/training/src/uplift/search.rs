//! Finds a sum of rules by weighted least squares.
//!
//! Each step splits the rows of one rule in two by a tag, the channel, or the offer's group, family or id, as long as some split stands
//! out from chance among all that were tried. The weights have normal priors whose variances are estimated with them (MacKay 1992), so
//! a rule without evidence adds nothing: an offer inherits the effect of its family, and a family that of its group.

use super::TrialExample;
use learning::binary_features::{BinaryFeature, TagTest, value_of};
use learning::uplift::rules::{EXPECTED_MAX, RULES_MAX, Rule, Rules};
use playbook::affinity::tag_as_f64;
use playbook::base::sort::SharedSort;
use playbook::base::value::Name;
use playbook::{TagNumber, TagValue};
use std::collections::BTreeMap;

/// Maximum splits per fit.
const SPLITS_MAX: usize = 14;
/// Maximum conditions per rule.
const CONDITIONS_MAX: usize = 3;
/// Thresholds tried for a numeric tag.
const THRESHOLDS: usize = 48;
/// Minimum rows on each side of a split.
const SIDE_MIN: f64 = 25.0;
/// This many of the most frequent groups, families and offers each get a rule without a split.
const POOLS_MAX: usize = 12;
/// Rounds in which the variances of the priors are estimated.
const ROUNDS: usize = 20;
/// A rule whose standard deviation is below this fraction of the noise is dropped. It is also the minimum weight of the expected value, to
/// break ties.
const NEGLIGIBLE: f64 = 1e-5;

/// The trials as columns of codes.
pub(super) struct TrialColumns {
    /// Group, family, offer, channel, and the tags.
    columns: Vec<Column>,
    /// The expected values, centred and divided by their root mean square.
    expected: Vec<f64>,
    expected_mean: f64,
    expected_scale: f64,
}

struct Column {
    /// The code of each row; 0 means no value.
    codes: Vec<u32>,
    /// The condition of each code, starting at code 1.
    conditions: Vec<Condition>,
    /// Whether a code also meets the conditions of all lower ones.
    is_ordered: bool,
}

#[derive(Clone)]
enum Condition {
    Customer(BinaryFeature),
    Offer(Name),
}

/// A condition, and whether it has to hold or to fail.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Literal {
    column: usize,
    code: u32,
    must_hold: bool,
}

/// The conditions of a rule.
pub(super) type Term = Vec<Literal>;

/// Terms with their weights. The first has no condition.
pub(super) struct Fit {
    pub terms: Vec<Term>,
    /// One weight per term, followed by the weight of the expected value.
    weights: Vec<f64>,
    /// The standard deviation of the target.
    std_dev: f64,
}

/// Sums over rows with weights `w` and residuals `r`.
#[derive(Clone, Copy, Default)]
struct ResidualSums {
    rows: f64,
    w: f64,
    ww: f64,
    wr: f64,
    wwrr: f64,
}

impl TrialColumns {
    pub fn new(trials: &[TrialExample], tags: &[TagNumber]) -> TrialColumns {
        let pool = |level: usize| {
            Column::categorical(
                trials
                    .iter()
                    .map(|trial| Some((&trial.pools[level], Condition::Offer(trial.pools[level].clone())))),
            )
        };
        let channels = trials.iter().map(|trial| {
            Some((&trial.channel, Condition::Customer(BinaryFeature::Channel(trial.channel.clone()))))
        });
        let mut columns = vec![pool(0), pool(1), pool(2), Column::categorical(channels)];
        columns.extend(tags.iter().map(|tag| Column::from_tag(trials, *tag)));
        let expected = || trials.iter().map(|trial| trial.expected.min(EXPECTED_MAX));
        let expected_mean = expected().sum::<f64>() / trials.len() as f64;
        let squares = expected().map(|value| value * value).sum::<f64>() / trials.len() as f64;
        let expected_scale = if squares > 0.0 { squares.sqrt() } else { 1.0 };
        let expected = expected().map(|value| (value - expected_mean) / expected_scale).collect();
        TrialColumns { columns, expected, expected_mean, expected_scale }
    }

    /// Fits these rows, starting from some terms. `target` and `weights` are by row of the table.
    pub fn fit(&self, rows: &[usize], target: &[f64], weights: &[f64], terms: Vec<Term>) -> Fit {
        let mut problem =
            Problem { table: self, rows, target, weights, terms: Vec::new(), members: Vec::new() };
        std::iter::once(Term::new()).chain(terms).for_each(|term| problem.add(term));
        for _ in 0..SPLITS_MAX {
            let Some((parent, literal)) = problem.best_split(&problem.solve(0)) else { break };
            for must_hold in [true, false] {
                problem.add([&problem.terms[parent][..], &[Literal { must_hold, ..literal }]].concat());
            }
        }
        problem.solve(ROUNDS)
    }

    /// Like `fit`, for effects: adds a term per frequent pool, and keeps the weight of the expected value positive.
    pub fn fit_effect(&self, rows: &[usize], target: &[f64], weights: &[f64], mut terms: Vec<Term>) -> Fit {
        for (column, pools) in
            self.columns[..3].iter().enumerate().filter(|(_, pools)| pools.conditions.len() > 1)
        {
            let mut counts = vec![0; pools.conditions.len() + 1];
            rows.iter().for_each(|row| counts[pools.codes[*row] as usize] += 1);
            let mut codes: Vec<usize> =
                (1..counts.len()).filter(|code| f64::from(counts[*code]) >= SIDE_MIN).collect();
            codes.shared_sort_by_key(|code| std::cmp::Reverse(counts[*code]));
            let term = |code: &usize| vec![Literal { column, code: *code as u32, must_hold: true }];
            terms.extend(codes.iter().take(POOLS_MAX).map(term));
        }
        let mut fit = self.fit(rows, target, weights, terms);
        let last = fit.terms.len();
        fit.weights[last] = fit.weights[last].max(NEGLIGIBLE * fit.std_dev);
        fit
    }

    fn satisfies(&self, term: &[Literal], row: usize) -> bool {
        term.iter().all(|literal| {
            let column = &self.columns[literal.column];
            let code = column.codes[row];
            (code == literal.code || column.is_ordered && code > literal.code) == literal.must_hold
        })
    }
}

impl Column {
    /// Values with the same key have the same condition.
    fn categorical<K: Ord>(values: impl Iterator<Item = Option<(K, Condition)>>) -> Column {
        let mut code_by_key = BTreeMap::new();
        let mut conditions = Vec::new();
        let mut code = |(key, condition)| {
            *code_by_key.entry(key).or_insert_with(|| {
                conditions.push(condition);
                conditions.len() as u32
            })
        };
        let codes = values.map(|value| value.map_or(0, &mut code)).collect();
        Column { codes, conditions, is_ordered: false }
    }

    fn from_tag(trials: &[TrialExample], tag: TagNumber) -> Column {
        let values = trials.iter().map(|trial| value_of(&trial.tags, tag));
        let condition = |test| Condition::Customer(BinaryFeature::Tag(tag, test));
        let mut numbers: Vec<f64> = values.clone().filter_map(|value| tag_as_f64(value?)).collect();
        if numbers.is_empty() {
            return Column::categorical(values.map(|value| {
                let key = match value? {
                    TagValue::Bool(flag) => (u16::from(*flag), ""),
                    TagValue::Enum(number) => (*number, ""),
                    TagValue::Text(text) => (0, &**text),
                    TagValue::Int(_) | TagValue::Number(_) | TagValue::Time(_) => return None,
                };
                Some((key, condition(TagTest::Is(value?.clone()))))
            }));
        }
        numbers.sort_unstable_by(f64::total_cmp);
        // The value above each quantile, so that a rare one beside a common one is a threshold too.
        let above = |step: usize| {
            let quantile = numbers[numbers.len() * step / THRESHOLDS];
            numbers.get(numbers.partition_point(|number| *number <= quantile)).copied()
        };
        let mut thresholds: Vec<f64> = (0..THRESHOLDS).filter_map(above).collect();
        thresholds.dedup();
        let code = |number: f64| 1 + thresholds.partition_point(|threshold| *threshold <= number) as u32;
        let tests = std::iter::once(TagTest::Known).chain(thresholds.iter().copied().map(TagTest::AtLeast));
        Column {
            codes: values.map(|value| value.and_then(tag_as_f64).map_or(0, code)).collect(),
            conditions: tests.map(condition).collect(),
            is_ordered: true,
        }
    }
}

impl Fit {
    pub fn predict(&self, table: &TrialColumns, row: usize) -> f64 {
        let met = self.terms.iter().zip(&self.weights).filter(|(term, _)| table.satisfies(term, row));
        met.map(|(_, weight)| weight).sum::<f64>() + self.weights[self.terms.len()] * table.expected[row]
    }

    /// Converts the fit to the form that decisions use.
    pub fn to_rules(&self, table: &TrialColumns) -> Rules {
        let per_expected = self.weights[self.terms.len()] / table.expected_scale;
        let mut rules =
            vec![Rule { weight: self.weights[0] - per_expected * table.expected_mean, ..Rule::default() }];
        for (term, weight) in self.terms.iter().zip(&self.weights).skip(1) {
            let rows = table.expected.len();
            let share = (0..rows).filter(|row| table.satisfies(term, *row)).count() as f64 / rows as f64;
            let mut rule = Rule {
                weight: *weight,
                variance: weight * weight * share * (1.0 - share),
                ..Rule::default()
            };
            for Literal { column, code, must_hold } in term {
                match table.columns[*column].conditions[*code as usize - 1].clone() {
                    Condition::Customer(feature) => rule.customer.push((feature, *must_hold)),
                    Condition::Offer(name) => rule.offer.push((*column, name, *must_hold)),
                }
            }
            rules.extend((rule.variance.sqrt() > NEGLIGIBLE * self.std_dev).then_some(rule));
        }
        Rules { rules, per_expected, ..Rules::default() }
    }
}

struct Problem<'a> {
    table: &'a TrialColumns,
    rows: &'a [usize],
    target: &'a [f64],
    weights: &'a [f64],
    terms: Vec<Term>,
    /// The rows that satisfy each term.
    members: Vec<Vec<usize>>,
}

impl Problem<'_> {
    fn add(&mut self, term: Term) {
        let members: Vec<usize> =
            self.rows.iter().copied().filter(|row| self.table.satisfies(&term, *row)).collect();
        if self.terms.len() < RULES_MAX && !self.members.contains(&members) {
            self.terms.push(term);
            self.members.push(members);
        }
    }

    /// The posterior means of the weights, after `rounds` rounds of estimating their priors. The initial prior variance is that of the
    /// target.
    fn solve(&self, rounds: usize) -> Fit {
        let size = self.terms.len() + 1;
        let mut gram = vec![0.0; size * size];
        let mut moments = vec![0.0; size];
        let mut active = Vec::new();
        let mut total = ResidualSums::default();
        let mut squares = 0.0;
        for row in self.rows {
            let weight = self.weights[*row];
            let target = self.target[*row];
            active.clear();
            active.extend(
                (0..size - 1)
                    .filter(|term| self.table.satisfies(&self.terms[*term], *row))
                    .map(|term| (term, 1.0)),
            );
            active.push((size - 1, self.table.expected[*row]));
            for (term, value) in &active {
                moments[*term] += weight * value * target;
                active.iter().for_each(|(other, other_value)| {
                    gram[term * size + other] += weight * value * other_value;
                });
            }
            total.add(ResidualSums::from_row(weight, target), 1.0);
            squares += weight * target * target;
        }
        let variance = squares / total.w - (total.wr / total.w).powi(2);
        if variance.is_nan() || variance <= 0.0 {
            let weights = std::iter::once(self.rows.first().map_or(0.0, |row| self.target[*row]));
            let weights = weights.chain(std::iter::repeat_n(0.0, size - 1)).collect();
            return Fit { terms: self.terms.clone(), weights, std_dev: 0.0 };
        }
        // The variance of a weighted sum of residuals, per unit of weight.
        let noise = variance * total.ww / total.w;
        let mut priors = vec![variance; size];
        let mut weights = Vec::new();
        for _ in 0..=rounds {
            let mut inverse = gram.clone();
            (0..size).for_each(|term| inverse[term * (size + 1)] += noise / priors[term]);
            invert(&mut inverse, size);
            weights = inverse
                .chunks(size)
                .map(|row| row.iter().zip(&moments).map(|(a, b)| a * b).sum::<f64>())
                .collect();
            // How far the rows, not the prior, determine a weight.
            let data_share = |term: usize| (1.0 - noise * inverse[term * (size + 1)] / priors[term]).max(0.0);
            let common = weights[1..].iter().map(|weight| weight * weight).sum::<f64>()
                / (1..size).map(data_share).sum::<f64>().max(f64::MIN_POSITIVE);
            let prior = |term: usize| match term {
                0 => variance,
                _ => ((weights[term].powi(2) + common) / (data_share(term) + 1.0))
                    .clamp(variance * 1e-12, variance * 1e2),
            };
            priors = (0..size).map(prior).collect();
        }
        Fit { terms: self.terms.clone(), weights, std_dev: variance.sqrt() }
    }

    /// The term and the condition that separate the residuals most clearly, if that is beyond chance.
    fn best_split(&self, fit: &Fit) -> Option<(usize, Literal)> {
        let mut row_sums = vec![ResidualSums::default(); self.target.len()];
        for row in self.rows {
            row_sums[*row] =
                ResidualSums::from_row(self.weights[*row], self.target[*row] - fit.predict(self.table, *row));
        }
        let mut best = (0.0, None);
        let mut tried = 0.0_f64;
        for (parent, members) in
            self.members.iter().enumerate().filter(|(term, _)| self.terms[*term].len() < CONDITIONS_MAX)
        {
            let mut total = ResidualSums::default();
            members.iter().for_each(|row| total.add(row_sums[*row], 1.0));
            for (column_ix, column) in self.table.columns.iter().enumerate() {
                let mut by_code = vec![ResidualSums::default(); column.conditions.len() + 1];
                members.iter().for_each(|row| by_code[column.codes[*row] as usize].add(row_sums[*row], 1.0));
                let mut inside = ResidualSums::default();
                for (code, sums) in by_code.iter().enumerate().skip(1).rev() {
                    if !column.is_ordered {
                        inside = ResidualSums::default();
                    }
                    inside.add(*sums, 1.0);
                    let Some(score) = total.separation(inside).filter(|_| sums.rows > 0.0) else { continue };
                    tried += 1.0;
                    if score > best.0 {
                        best = (
                            score,
                            Some((parent, Literal { column: column_ix, code: code as u32, must_hold: true })),
                        );
                    }
                }
            }
        }
        // The largest of n squared standard normal numbers is about 2 ln n.
        best.1.filter(|_| best.0 > 2.0 * tried.ln().max(2.0))
    }
}

impl ResidualSums {
    fn from_row(w: f64, r: f64) -> ResidualSums {
        ResidualSums { rows: 1.0, w, ww: w * w, wr: w * r, wwrr: (w * r).powi(2) }
    }

    fn add(&mut self, other: ResidualSums, sign: f64) {
        self.rows += sign * other.rows;
        self.w += sign * other.w;
        self.ww += sign * other.ww;
        self.wr += sign * other.wr;
        self.wwrr += sign * other.wwrr;
    }

    /// The squared t statistic of the difference between the rows `inside` and the rest, or `None` if a side is too small. It uses the
    /// larger of the pooled and unpooled variances, so that neither an outlier nor a side without outcomes looks certain.
    fn separation(self, inside: ResidualSums) -> Option<f64> {
        let mut outside = self;
        outside.add(inside, -1.0);
        if inside.rows.min(outside.rows) < SIDE_MIN {
            return None;
        }
        let unpooled = inside.wwrr / inside.w.powi(2) + outside.wwrr / outside.w.powi(2);
        let pooled = self.wwrr / self.ww * (inside.ww / inside.w.powi(2) + outside.ww / outside.w.powi(2));
        Some((inside.wr / inside.w - outside.wr / outside.w).powi(2) / unpooled.max(pooled))
    }
}

/// Inverts a positive definite matrix in place (Gauss-Jordan).
fn invert(matrix: &mut [f64], size: usize) {
    for pivot in 0..size {
        let scale = std::mem::replace(&mut matrix[pivot * (size + 1)], 1.0).recip();
        let scaled: Vec<f64> = matrix[pivot * size..][..size].iter().map(|value| value * scale).collect();
        for row in matrix.chunks_mut(size) {
            let factor = std::mem::take(&mut row[pivot]);
            row.iter_mut().zip(&scaled).for_each(|(value, scaled)| *value -= factor * scaled);
        }
        matrix[pivot * size..][..size].copy_from_slice(&scaled);
    }
}
