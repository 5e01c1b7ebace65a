//! Tells broken columns from those that have merely changed.
//!
//! A column is broken if it was emptied, has swapped its values with another one, or has changed its unit. Otherwise it is unusual if
//! large changes in one direction outnumber those in the other (a sign test): values change every night, but in both directions.

#[cfg(test)]
mod tests;

use super::{EVIDENCE_MIN, Finding, NOT_COMPARED, Severity};
use playbook::TagValue;
use playbook::affinity::tag_as_f64;
use playbook::base::timestamp::DAY_MS;
use std::collections::BTreeMap;

/// A large change of a number is one by this factor, and that of a time one by this much.
const LARGE_FACTOR: f64 = 3.0;
const LARGE_SHIFT_MS: i64 = 365 * DAY_MS;
/// The net share of customers whose values must move in one direction.
const SHIFTED_SHARE_MIN: f64 = 0.25;
/// In standard deviations. Chance exceeds it in about one of 15,000 columns.
const SIGNIFICANCE: f64 = 4.0;
/// A category that changes for more than this share of customers is taken for another column.
const REPLACED_SHARE_MIN: f64 = 0.9;
/// The share of customers who must show a fault before it stops a file.
const BROKEN_SHARE_MIN: f64 = 0.8;
/// A lost decimal separator, minutes, cents, and thousands. A monthly counter falls to about a thirtieth on its first day.
const UNIT_FACTORS: [f64; 6] = [10.0, 60.0, 100.0, 1_000.0, 3_600.0, 1_000_000.0];
/// Two numbers within this factor are about the same, after a night's usage or a price rise.
const SIMILAR_FACTOR: f64 = 1.25;
/// If all customers had about one value, a new price looks like a new unit.
const DISTINCT_VALUES_MIN: usize = 5;
/// Finding swaps compares every pair of changed columns.
const SWAP_CANDIDATES_MAX: usize = 100;

/// The sampled cells of one tag.
#[derive(Default)]
pub(super) struct Column {
    /// Cells with a value, and those of them that are invalid.
    filled: usize,
    rejected: usize,
    /// Empty cells of customers who have a value.
    emptied: usize,
    /// Each stored value with the new one.
    pairs: Vec<(TagValue, TagValue)>,
    /// The ascending numbers of their rows.
    rows: Vec<usize>,
}

/// In the order of the tags.
pub(super) fn judge_columns(columns: &BTreeMap<String, Column>, is_table: bool) -> Vec<Finding> {
    let changed = columns.iter().filter(|(_, column)| column.has_changed_mostly());
    let changed = Vec::from_iter(changed.take(SWAP_CANDIDATES_MAX));
    let mut findings = Vec::new();
    let mut not_compared = Vec::new();

    for (tag, column) in columns {
        let partner = changed.iter().find(|(other, other_column)| {
            *other != tag && column.has_changed_mostly() && column.is_swapped_with(other_column)
        });
        if let Some((other, _)) = partner {
            findings.push(Finding::new(
                Severity::Broken,
                tag,
                "shifted",
                format!("its values are swapped with those of {other}"),
            ));
        } else if let Some((severity, code, detail)) = column.judge(is_table) {
            findings.push(Finding::new(severity, tag, code, detail));
        } else if !column.is_comparable() {
            not_compared.push(Finding::new(
                Severity::Remark,
                tag,
                NOT_COMPARED,
                "it is private, or has too few stored values",
            ));
        }
    }
    findings.append(&mut not_compared);
    findings
}

impl Column {
    /// `new` is `None` if the cell is invalid.
    pub fn add(&mut self, row: usize, old: Option<TagValue>, new: Option<TagValue>) {
        self.filled += 1;
        self.rejected += usize::from(new.is_none());
        if let Some(pair) = old.zip(new) {
            self.pairs.push(pair);
            self.rows.push(row);
        }
    }

    pub fn add_empty(&mut self, has_stored_value: bool) {
        self.emptied += usize::from(has_stored_value);
    }

    fn is_comparable(&self) -> bool {
        self.emptied + self.pairs.len() >= EVIDENCE_MIN
    }

    fn judge(&self, is_table: bool) -> Option<(Severity, &'static str, String)> {
        let broken_if = |is_broken| if is_table && is_broken { Severity::Broken } else { Severity::Unusual };
        if self.rejected * 2 > self.filled {
            let severity = broken_if(self.rejected >= EVIDENCE_MIN);
            return Some((severity, "rejected", "most of its values would be rejected".to_owned()));
        }
        if !self.is_comparable() {
            return None;
        }
        // A file of changes may fill only the cells that have changed.
        if self.emptied > self.pairs.len() {
            let severity = broken_if(self.filled == 0);
            return Some((severity, "emptied", "it is empty for most customers who have a value".to_owned()));
        }
        if let Some(change) = self.changed_unit() {
            return Some((
                Severity::Broken,
                "shifted",
                format!("its values are {change} than the stored ones; check their unit"),
            ));
        }

        let shift = match self.pairs.first()?.0 {
            TagValue::Int(_) | TagValue::Number(_) => number_shift(&self.pairs),
            TagValue::Time(_) => time_shift(&self.pairs),
            TagValue::Bool(_) | TagValue::Enum(_) | TagValue::Text(_) => category_shift(&self.pairs),
        };
        Some((Severity::Unusual, "shifted", shift?.to_owned()))
    }

    /// Such as `100 times larger`, if nearly every value has changed by that one factor.
    fn changed_unit(&self) -> Option<String> {
        let numbers = self.pairs.iter().filter_map(|(old, new)| tag_as_f64(old).zip(tag_as_f64(new)));
        let numbers = Vec::from_iter(numbers.filter(|(old, new)| *old != 0.0 && *new != 0.0));
        let mut distinct = Vec::from_iter(numbers.iter().map(|(old, _)| old.to_bits()));
        distinct.sort_unstable();
        distinct.dedup();
        if numbers.len() < EVIDENCE_MIN || distinct.len() < DISTINCT_VALUES_MIN {
            return None;
        }

        let explains = |factor: f64| {
            is_nearly_all(
                numbers.iter().filter(|(old, new)| is_similar_number(old * factor, *new)).count(),
                numbers.len(),
            )
        };
        UNIT_FACTORS.into_iter().find_map(|factor| {
            let direction = [(factor, "larger"), (1.0 / factor, "smaller")]
                .into_iter()
                .find(|(factor, _)| explains(*factor))?;
            Some(format!("{factor} times {}", direction.1))
        })
    }

    fn has_changed_mostly(&self) -> bool {
        self.pairs.iter().filter(|(old, new)| !is_similar(old, new)).count() >= EVIDENCE_MIN
    }

    /// Both directions are required, since last month's column takes over the values of this month's.
    fn is_swapped_with(&self, other: &Column) -> bool {
        let both = self
            .rows
            .iter()
            .zip(&self.pairs)
            .filter_map(|(row, pair)| Some((pair, &other.pairs[other.rows.binary_search(row).ok()?])));
        let telling = Vec::from_iter(both.filter(|((old, _), (other_old, _))| !is_similar(old, other_old)));
        let swapped = telling.iter().filter(|((old, new), (other_old, other_new))| {
            is_similar(new, other_old) && is_similar(other_new, old)
        });
        telling.len() >= EVIDENCE_MIN && is_nearly_all(swapped.count(), telling.len())
    }
}

fn is_nearly_all(count: usize, total: usize) -> bool {
    count as f64 >= BROKEN_SHARE_MIN * total as f64
}

/// Flags and enumerated values never count as different, because a list of customers who switched between two plans swaps them for real.
fn is_similar(left: &TagValue, right: &TagValue) -> bool {
    match (left, right) {
        (TagValue::Bool(_) | TagValue::Enum(_), _) => true,
        (TagValue::Int(_) | TagValue::Number(_), TagValue::Int(_) | TagValue::Number(_)) => tag_as_f64(left)
            .zip(tag_as_f64(right))
            .is_some_and(|(left, right)| is_similar_number(left, right)),
        _ => left == right,
    }
}

fn is_similar_number(left: f64, right: f64) -> bool {
    left == right || (1.0 / SIMILAR_FACTOR..=SIMILAR_FACTOR).contains(&(left / right))
}

fn number_shift(pairs: &[(TagValue, TagValue)]) -> Option<&'static str> {
    // Values that stay zero would dilute a column such as roaming charges.
    let pairs: Vec<(f64, f64)> = pairs
        .iter()
        .filter_map(|(old, new)| tag_as_f64(old).zip(tag_as_f64(new)))
        .filter(|pair| *pair != (0.0, 0.0))
        .collect();
    if is_one_sided(&pairs, |old, new| new.abs() >= old.abs() * LARGE_FACTOR) {
        return Some(
            "many values are several times larger or smaller than the stored ones; check their unit",
        );
    }
    is_one_sided(&pairs, |old, new| *old > 0.0 && *new < 0.0).then_some("many values have changed their sign")
}

fn time_shift(pairs: &[(TagValue, TagValue)]) -> Option<&'static str> {
    let is_much_later = |old: &TagValue, new: &TagValue| match (old, new) {
        (TagValue::Time(old), TagValue::Time(new)) => new.since_ms(*old) >= LARGE_SHIFT_MS,
        _ => false,
    };
    is_one_sided(pairs, is_much_later).then_some("many times have moved by a year or more")
}

fn category_shift(pairs: &[(TagValue, TagValue)]) -> Option<&'static str> {
    let changed: Vec<&TagValue> = pairs.iter().filter(|(old, new)| old != new).map(|(_, new)| new).collect();
    let changed_share = changed.len() as f64 / pairs.len() as f64;
    if changed_share > REPLACED_SHARE_MIN {
        return Some("nearly all values differ from the stored ones");
    }
    let has_gained = |value: &TagValue| is_one_sided(pairs, |old, new| old != value && new == value);
    (changed_share >= SHIFTED_SHARE_MIN && changed.into_iter().any(has_gained))
        .then_some("many customers have moved to or from one value")
}

/// Whether a move is far more or far less frequent than its reverse.
fn is_one_sided<T>(pairs: &[(T, T)], is_move: impl Fn(&T, &T) -> bool) -> bool {
    let forward = pairs.iter().filter(|(old, new)| is_move(old, new)).count() as f64;
    let backward = pairs.iter().filter(|(old, new)| is_move(new, old)).count() as f64;
    let excess = (forward - backward).abs();
    excess >= SHIFTED_SHARE_MIN * pairs.len() as f64 && excess > SIGNIFICANCE * (forward + backward).sqrt()
}
