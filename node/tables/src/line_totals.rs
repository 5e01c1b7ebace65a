//! Adds up the rows of one file of purchases that have the same identity, since a node replaces a line by each row that names it.
//!
//! The first of them is sent with the total, and the others are skipped. Returns are sent last, so that they find their sales.
//! The identities are those of docs/reference/holdings.md.

use crate::order_states::FAILED;
use playbook::Timestamp;
use playbook::base::version::ClusterVersion;
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::{fmt, io};

/// So many returns wait in memory for the end of their file. Further ones are sent in their place.
const DEFERRED_MAX: usize = 100_000;

#[derive(Clone, Debug, Default)]
pub(crate) struct LineTotals {
    /// Only for the identities that several rows have.
    totals: HashMap<TotalKey, Total>,
    /// For an id, the product that keeps it if its rows name several.
    products: HashMap<u64, u64>,
    /// The numbers of the file's lines that have a return.
    deferred: HashSet<u64>,
    /// Later lines were appended, so one may update an earlier row. 0 for lines of JSON.
    whole_lines: u64,
    /// Whether refunds have rows of their own. Otherwise, an undone row beside a done one is another item.
    lists_refunds: bool,
    added_count: u64,
    repeated_count: u64,
    return_count: u64,
}

/// The hashes of an identity and a product.
type TotalKey = (u64, u64, Part);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Part {
    Sale,
    /// A negative amount alone.
    Credit,
    Return,
    Undone,
    Failed,
}

#[derive(Clone, Copy, Debug)]
struct Total {
    first_line: u64,
    count: u32,
    amount: Option<f64>,
    /// A row without a quantity is one item.
    quantity: f64,
    start: Timestamp,
    end: Timestamp,
}

/// A line of an import. One that has other fields or formats is left to the node.
#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Fields {
    #[serde(skip_serializing_if = "Option::is_none")]
    customer: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    order: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    line: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    returns: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    product: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ended_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ends: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    state: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    quantity: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    amount: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    discount: Option<f64>,
}

struct ParsedRow {
    fields: Fields,
    part: Part,
    own: Total,
}

impl LineTotals {
    /// `rows` are the lines of JSON with their numbers. They are read once, or twice if any share an identity.
    /// Meanwhile it keeps 8 bytes for each row.
    pub fn read<R: Iterator<Item = (u64, Vec<u8>)>>(
        rows: impl Fn() -> io::Result<R>,
        whole_lines: u64,
    ) -> io::Result<LineTotals> {
        let mut totals = LineTotals { whole_lines, ..LineTotals::default() };
        let parsed = || Ok::<_, io::Error>(rows()?.filter_map(|(line, json)| ParsedRow::parse(line, &json)));

        let mut identities = Vec::new();
        let mut undone_starts = HashMap::new();
        for row in parsed()? {
            totals.defer(&row);
            if totals.is_addable(&row) {
                identities.push(row.identity());
                undone_starts.extend(
                    row.item().filter(|_| row.part == Part::Undone).map(|item| (item, row.own.start)),
                );
            }
        }

        identities.sort_unstable();
        let shared: HashSet<u64> =
            identities.array_windows().filter(|[a, b]| a == b).map(|[a, _]| *a).collect();
        drop(identities);
        if shared.is_empty() {
            return Ok(totals);
        }

        let mut seen = HashSet::new();
        for row in parsed()? {
            let undone_start =
                row.item().filter(|_| row.part == Part::Sale).and_then(|item| undone_starts.get(&item));
            totals.lists_refunds |= undone_start.is_some_and(|start| *start > row.own.start);
            if totals.is_addable(&row) && shared.contains(&row.identity()) {
                totals.add(&row, &mut seen);
            }
        }
        Ok(totals)
    }

    pub fn is_empty(&self) -> bool {
        self.totals.is_empty()
    }

    /// The row as it is sent; `None` if another has its part.
    pub fn apply(&self, line: u64, json: Vec<u8>) -> Option<Vec<u8>> {
        let row = (!self.is_empty())
            .then(|| ParsedRow::parse(line, &json))
            .flatten()
            .filter(|row| self.is_addable(row));
        let Some(row) = row else { return Some(json) };
        let (identity, product, part) = row.key();
        let total_of = |part| self.totals.get(&(identity, product, part)).copied();
        let Some(mut total) = total_of(part) else { return Some(json) };
        if total.first_line != line {
            return None;
        }

        let mut fields = row.fields;
        let has_lines = ClusterVersion::V7.is_active();
        let sale = total_of(Part::Sale);
        // An item that was taken back beside one that was kept: the line has sold both, and lost one.
        let is_item = |undone: &Total, sale: Total| {
            let may_repeat_sale = self.lists_refunds && (sale.count > 1 || sale.amount == undone.amount);
            sale.start == undone.start && !may_repeat_sale
        };
        let undone_item = total_of(Part::Undone).filter(|undone| {
            has_lines && fields.line.is_none() && sale.is_some_and(|sale| is_item(undone, sale))
        });
        let has_discount = has_lines && sale.is_some_and(|sale| sale.amount.is_some());

        match part {
            Part::Sale => {
                undone_item.into_iter().for_each(|undone| total.add(&Total { end: total.end, ..undone }));
                let credit = total_of(Part::Credit).and_then(|credit| credit.amount).filter(|_| has_discount);
                fields.discount = credit.map(|amount| rounded(-amount)).or(fields.discount);
            }
            Part::Undone if undone_item.is_some() => {
                fields.quantity = Some(total.quantity);
                total.amount = total.amount.or(Some(0.0));
            }
            Part::Undone if !has_lines && sale.is_some() => return None,
            Part::Failed if sale.is_some() => return None,
            Part::Credit if has_discount => return None,
            _ => {}
        }

        if has_lines && part != Part::Credit && total.count > 1 {
            let is_negative = fields.quantity.is_some_and(|quantity| quantity < 0.0);
            fields.quantity = Some(rounded(if is_negative { -total.quantity } else { total.quantity }));
        }
        fields.amount = total.amount.map(rounded);
        fields.at = fields.at.map(|_| total.start.to_string());
        fields.ended_at = (total.end != Timestamp::MAX).then(|| total.end.to_string());

        // The id turns out to be an order's.
        if let Some((id, name)) = fields.line.as_ref().zip(fields.product.as_ref())
            && self.products.get(&identity).is_some_and(|first| *first != product)
        {
            fields.order.get_or_insert_with(|| id.clone());
            fields.line = Some(format!("{id}/{name}"));
        }
        Some(serde_json::to_vec(&fields).unwrap_or(json))
    }

    /// Moves the returns to the end. `line_of` is the number of an item's line.
    pub fn with_returns_last<T, I: Iterator<Item = T>>(
        &self,
        items: I,
        line_of: fn(&T) -> Option<u64>,
    ) -> impl Iterator<Item = T> + use<T, I> {
        let deferred = self.deferred.clone();
        let mut items = items.fuse();
        let mut returns = std::collections::VecDeque::new();
        std::iter::from_fn(move || {
            for item in items.by_ref() {
                if !line_of(&item).is_some_and(|line| deferred.contains(&line)) {
                    return Some(item);
                }
                returns.push_back(item);
            }
            returns.pop_front()
        })
    }

    fn defer(&mut self, row: &ParsedRow) {
        self.return_count += u64::from(row.part == Part::Return);
        let waits = matches!(row.part, Part::Return | Part::Credit) || row.fields.product.is_none();
        if waits && ClusterVersion::V7.is_active() && self.deferred.len() < DEFERRED_MAX {
            self.deferred.insert(row.own.first_line);
        }
    }

    /// Outside a whole table, a row may update an earlier one, unless it can only be another item.
    fn is_addable(&self, row: &ParsedRow) -> bool {
        let Fields { order, line, ended_at, ends, amount, .. } = &row.fields;
        let is_appended_item = self.whole_lines > 0 && amount.is_some() && ends.is_none();
        let may_update =
            line.is_some() || ended_at.is_some() || matches!(row.part, Part::Undone | Part::Failed);
        row.own.first_line <= self.whole_lines || (order.is_some() || is_appended_item) && !may_update
    }

    /// `seen` has the rows with an id, of which a copy counts once.
    fn add(&mut self, row: &ParsedRow, seen: &mut HashSet<u64>) {
        let key @ (identity, product, part) = row.key();
        let has_id = row.fields.line.is_some();
        let is_copy =
            has_id && !seen.insert(hash((key, row.own.amount.map(f64::to_bits), row.own.quantity.to_bits())));

        if has_id && part != Part::Credit && row.fields.product.is_some() {
            self.products.entry(identity).and_modify(|first| *first = product.min(*first)).or_insert(product);
        }
        let Some(total) = self.totals.get_mut(&key) else {
            self.totals.insert(key, row.own);
            return;
        };
        if is_copy {
            total.add(&Total { count: 0, amount: None, quantity: 0.0, ..row.own });
            self.repeated_count += 1;
        } else {
            total.add(&row.own);
            self.added_count += 1;
        }
    }
}

/// The part of a file's summary.
impl fmt::Display for LineTotals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = [
            ("returns", self.return_count),
            ("rows added to another of the same line", self.added_count),
            ("repeated rows that count once", self.repeated_count),
        ];
        counts
            .iter()
            .filter(|(_, count)| *count > 0)
            .try_for_each(|(name, count)| write!(f, "; {name}: {count}"))
    }
}

impl Total {
    /// The line lasts as long as its longest row.
    fn add(&mut self, other: &Total) {
        self.count += other.count;
        self.amount = self.amount.into_iter().chain(other.amount).reduce(|sum, amount| sum + amount);
        self.quantity += other.quantity;
        self.start = self.start.min(other.start);
        self.end = self.end.max(other.end);
    }
}

impl ParsedRow {
    /// `None` for a row that the node will reject.
    fn parse(line: u64, json: &[u8]) -> Option<ParsedRow> {
        let fields: Fields = serde_json::from_slice(json).ok()?;
        let start = fields.at.as_deref().map_or(Some(Timestamp::MIN), Timestamp::parse)?;
        let end = fields.ended_at.as_deref().map_or(Some(Timestamp::MAX), Timestamp::parse)?;

        let is_negative = |number: Option<f64>| number.is_some_and(|number| number < 0.0);
        let is_return =
            fields.returns.is_some() && fields.quantity != Some(0.0) || is_negative(fields.quantity);
        let part = match fields.state.as_deref() {
            Some(FAILED) => Part::Failed,
            _ if is_return => Part::Return,
            Some("undone") if is_negative(fields.amount) => Part::Return,
            Some("undone") => Part::Undone,
            _ if is_negative(fields.amount) || fields.returns.is_some() => Part::Credit,
            _ => Part::Sale,
        };

        let quantity = fields.quantity.map_or(1.0, f64::abs);
        let own = Total { first_line: line, count: 1, amount: fields.amount, quantity, start, end };
        (start <= end || part != Part::Sale).then_some(ParsedRow { fields, part, own })
    }

    fn key(&self) -> TotalKey {
        (self.identity(), hash(&self.fields.product), self.part)
    }

    fn identity(&self) -> u64 {
        let Fields { customer, order, line, returns, product, .. } = &self.fields;
        let owner = (customer, order, self.part == Part::Return, returns);
        match (line, order) {
            (Some(id), _) => hash((owner, id)),
            (None, Some(_)) => hash((owner, product, self.own.start.utc_day())),
            (None, None) => hash((owner, product, self.own.start.ms())),
        }
    }

    /// Its order and product, whatever the day.
    fn item(&self) -> Option<u64> {
        let Fields { customer, order, product, .. } = &self.fields;
        Some(hash((customer, order.as_ref()?, product)))
    }
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

/// Without rounding, 3 times 0.1 would have 17 digits.
pub(crate) fn rounded(amount: f64) -> f64 {
    (amount * 1e6).round() / 1e6
}
