//! The latest lines of a customer's imported orders, and the rows that deduct from them.
//!
//! Both are kept as they were last imported. What is left of each line follows from them in a [`Settlement`], so the order of arrival
//! does not matter. The holdings and the outcomes are then brought into line with that.

mod settlement;

use crate::state::encoding::records::{record, variants};
use crate::state::measurement::results::CountedPurchase;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
pub use settlement::{LineBalance, Settlement};
use xxhash_rust::xxh3::xxh3_64;

/// About 30 bytes each. As many deductions are kept, and as many older lines that those have changed.
pub const LINES_MAX: usize = 1_000;

/// Each list is sorted by time. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OrderLines {
    pub lines: Vec<OrderLine>,
    pub deductions: Vec<Deduction>,
    /// The latest start among the evicted lines.
    pub evicted_until: Option<Timestamp>,
}

/// What a row is about. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LineSubject {
    pub at: Timestamp,
    /// Empty in a deduction that names none.
    pub product: Name,
    pub order: Option<Name>,
    /// The line's id, within its order if it has one.
    pub id: Option<Name>,
}

/// A sale. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OrderLine {
    pub subject: LineSubject,
    pub end: Option<Timestamp>,
    /// At 0, nothing was bought.
    pub quantity: Option<f64>,
    pub amount: Option<f64>,
    /// Whether `amount` is net of the credit with the same identity.
    pub has_discount: bool,
    /// Whether its payment has failed, which a later row may change.
    pub has_failed: bool,
    /// Whether outcomes have yet to see it.
    pub is_pending: bool,
    /// Its [key](OrderLine::key) from before it had this identity.
    pub adopted_key: Option<u64>,
}

/// A row that takes goods or money back. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Deduction {
    pub subject: LineSubject,
    pub kind: DeductionKind,
    /// The order or the line that it takes back.
    pub returns: Option<Name>,
    /// Positive, like `amount`.
    pub quantity: Option<f64>,
    pub amount: Option<f64>,
    /// Whether its time stands for a whole day.
    pub is_date: bool,
}

/// In the order in which they are settled. Since `ClusterVersion::V7`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DeductionKind {
    /// A negative amount alone, which ends no holding.
    Credit,
    /// Goods have come back. Unless its order says otherwise, any earlier line of the product may have sold them.
    Return,
    /// A status says that the line was refunded or cancelled. It may never have been imported as done, so no other order is affected.
    Undo,
}

record!(OrderLines { lines } optional { deductions, evicted_until });
record!(LineSubject { at, product } optional { order, id });
record!(OrderLine { subject } optional { amount, quantity, end, has_discount, has_failed, is_pending, adopted_key });
record!(Deduction { subject, kind } optional { returns, quantity, amount, is_date });
variants!(DeductionKind { Credit = 0, Return = 1, Undo = 2 });

impl LineSubject {
    /// Whether both have one identity: an id, or else an order with a product and a day, or else a product and a start.
    ///
    /// The day is that of UTC, because a file's reader adds rows up by the same rule, and does not know the tenant's zone.
    pub fn is_same(&self, other: &LineSubject) -> bool {
        if self.id != other.id || self.order != other.order {
            return false;
        }
        match (&self.id, &self.order) {
            (Some(_), _) => true,
            (None, Some(_)) => self.product == other.product && self.at.utc_day() == other.at.utc_day(),
            (None, None) => self.is_same_holding(other),
        }
    }

    /// Whether both may be one line, of which one of them says less, as under another mapping.
    pub fn may_be_same(&self, other: &LineSubject) -> bool {
        let agree =
            |ours: &Option<Name>, theirs: &Option<Name>| ours.is_none() || theirs.is_none() || ours == theirs;
        self.is_same_holding(other) && agree(&self.order, &other.order) && agree(&self.id, &other.id)
    }

    pub fn is_same_holding(&self, other: &LineSubject) -> bool {
        self.at == other.at && self.product == other.product
    }

    /// The hash of its identity. It is stored, so it must not change.
    fn key(&self) -> u64 {
        let order = self.order.as_deref().unwrap_or_default();
        match (&self.id, &self.order) {
            (Some(id), _) => xxh3_64(format!("\n{order}\n{id}").as_bytes()),
            (None, Some(_)) => {
                xxh3_64(format!("\n{order}\n{}\n{}", self.product, self.at.utc_day()).as_bytes())
            }
            (None, None) => CountedPurchase::key(&self.product, self.at),
        }
    }
}

impl OrderLine {
    pub fn new(subject: LineSubject) -> Self {
        OrderLine {
            subject,
            end: None,
            quantity: None,
            amount: None,
            has_discount: false,
            has_failed: false,
            is_pending: false,
            adopted_key: None,
        }
    }

    /// The key of its [`CountedPurchase`].
    pub fn key(&self) -> u64 {
        self.adopted_key.unwrap_or_else(|| self.subject.key())
    }

    pub fn is_void(&self) -> bool {
        self.quantity == Some(0.0)
    }
}

impl Deduction {
    pub fn is_same(&self, other: &Deduction) -> bool {
        let is_same_target =
            self.subject.id.is_some() && self.subject.order.is_some() || self.returns == other.returns;
        self.kind == other.kind && self.subject.is_same(&other.subject) && is_same_target
    }
}

impl OrderLines {
    pub fn is_empty(&self) -> bool {
        *self == OrderLines::default()
    }

    pub(crate) fn sort(&mut self) {
        self.lines.sort_by(|a, b| a.subject.cmp(&b.subject));
        self.deductions
            .sort_by(|a, b| (&a.subject, a.kind, &a.returns).cmp(&(&b.subject, b.kind, &b.returns)));
    }

    /// Forgets the oldest. A line stays as long as its deductions do, or they would move to another.
    pub(crate) fn evict(&mut self) {
        if self.lines.len().max(self.deductions.len()) <= LINES_MAX {
            return;
        }

        let mut matches = self.settle().matches;
        let excess = self.deductions.len().saturating_sub(LINES_MAX);
        self.deductions.drain(..excess);
        let kept_matches = matches.split_off(excess);

        let line_count = self.lines.len();
        let mut is_kept = Vec::from_iter((0..line_count).map(|ix| ix + LINES_MAX >= line_count));
        kept_matches.into_iter().flatten().for_each(|ix| is_kept[ix] = ix + 2 * LINES_MAX >= line_count);
        matches.into_iter().flatten().for_each(|ix| is_kept[ix] = false);

        for (line, is_kept) in std::mem::take(&mut self.lines).into_iter().zip(is_kept) {
            if is_kept {
                self.lines.push(line);
            } else {
                self.evicted_until = self.evicted_until.max(Some(line.subject.at));
            }
        }
    }

    /// Adds what only the other customer has.
    pub(crate) fn absorb(&mut self, other: &OrderLines) {
        let lines = Vec::from_iter(other.lines.iter().filter(|line| !self.has_line(line)).cloned());
        let deductions =
            Vec::from_iter(other.deductions.iter().filter(|row| !self.has_deduction(row)).cloned());
        self.lines.extend(lines);
        self.deductions.extend(deductions);
        self.evicted_until = self.evicted_until.max(other.evicted_until);
        self.sort();
        self.evict();
    }

    /// Takes back what a merge has `brought`, unless one of the `remaining` records has it too. A deduction that has arrived since
    /// leaves with its lines.
    pub(crate) fn revert(&mut self, brought: &OrderLines, remaining: &[&OrderLines]) {
        let is_leaving =
            |line: &OrderLine| brought.has_line(line) && !remaining.iter().any(|other| other.has_line(line));
        let leaving = Vec::from_iter(self.lines.iter().map(is_leaving));

        let mut matches = self.settle().matches.into_iter();
        self.deductions.retain(|row| {
            let lines = matches.next().unwrap_or_default();
            let follows_lines = !lines.is_empty() && lines.iter().all(|ix| leaving[*ix]);
            remaining.iter().any(|other| other.has_deduction(row))
                || !(follows_lines || brought.has_deduction(row))
        });
        let mut leaving = leaving.into_iter();
        self.lines.retain(|_| leaving.next() == Some(false));
    }

    fn has_line(&self, line: &OrderLine) -> bool {
        let key = line.adopted_key.map(|_| line.key());
        self.lines
            .iter()
            .any(|other| other.subject.is_same(&line.subject) || key.is_some_and(|key| other.key() == key))
    }

    fn has_deduction(&self, row: &Deduction) -> bool {
        self.deductions.iter().any(|other| other.is_same(row))
    }
}
