//! Finds out from past purchases which products are not to be offered to their owners.

use node_tables::TableError;
use node_tables::column_plan::TableSchema;
use node_tables::dates::DateStyle;
use node_tables::export::Export;
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use node_tables::products::ProductFile;
use node_tables::proposal::ProposedMapping;
use node_tables::row::Row;
use node_tables::table::Table;
use playbook::Timestamp;
use serde_json::Value as Json;
use std::collections::HashMap;

/// Bounds the memory. Repeats of these pairs of customer and product are found in the whole file.
const PAIRS_MAX: usize = 5_000_000;
/// Repeats by fewer than one in so many buyers are chance: a gift, or a replacement.
const REPEATERS_ONE_IN: u64 = 10;
/// So many buyers, or repeaters, are evidence.
const EVIDENCE_MIN: u64 = 5;

/// The purchases of a product, or of several.
#[derive(Clone, Copy, Default)]
struct Tally {
    buyers: u64,
    /// Those who bought it on two days.
    repeaters: u64,
    /// Its rows are contracts or passes, whose repeats are renewals.
    has_ends: bool,
}

impl Tally {
    fn add(&mut self, other: &Tally) {
        self.buyers += other.buyers;
        self.repeaters += other.repeaters;
        self.has_ends |= other.has_ends;
    }

    fn is_lasting(&self) -> bool {
        self.has_ends
            || self.repeaters * REPEATERS_ONE_IN < self.buyers
            || self.repeaters == 1 && self.buyers >= EVIDENCE_MIN
    }

    /// Such as the ink among printers.
    fn is_consumed(&self) -> bool {
        !self.has_ends && self.repeaters >= EVIDENCE_MIN && 4 * self.repeaters >= self.buyers
    }
}

/// `stated` may have a currency, and a format of dates.
pub(super) fn check(
    export: &Export,
    proposal: &ProposedMapping,
    stated: Mapping,
) -> Result<Table, TableError> {
    let mapping = Mapping::parse(&proposal.to_string()).map_err(TableError::Format)?;
    let mapping = Mapping { currency: stated.currency, dates: stated.dates, ..mapping };
    export.table(&mapping, &TableSchema::plain(RowKind::Purchases))
}

/// For each product, whether its owners have no use for another. Most have too few purchases to show that, so their family decides.
pub(super) fn find_lasting(
    export: &Export,
    mapping: &ProposedMapping,
    file: &ProductFile,
) -> Result<Vec<bool>, TableError> {
    // Whether two days differ does not depend on the order of day and month.
    let day_first = Mapping { dates: Some(DateStyle::default()), ..Mapping::default() };
    let table = check(export, mapping, Mapping::default()).or_else(|_| check(export, mapping, day_first))?;
    let tallies = count(export, &table, file)?;

    let column = file.columns.iter().position(|column| column == "family");
    let families = file.products.iter().map(|product| column.map(|index| &product.cells[index]));
    let mut by_family = HashMap::<_, Tally>::new();
    let mut total = Tally::default();
    for (family, tally) in families.clone().zip(&tallies).filter(|(_, tally)| tally.buyers > 0) {
        by_family.entry(family).or_default().add(tally);
        total.add(tally);
    }

    let sums = families.map(|family| by_family.get(&family).unwrap_or(&total));
    Ok(sums.zip(&tallies).map(|(sum, tally)| sum.is_lasting() && !tally.is_consumed()).collect())
}

/// Two rows of one day are one purchase.
fn count(export: &Export, table: &Table, file: &ProductFile) -> Result<Vec<Tally>, TableError> {
    let positions: HashMap<&str, usize> =
        file.products.iter().map(|product| product.id.as_str()).zip(0..).collect();
    let mut tallies = vec![Tally::default(); positions.len()];
    let mut first_days = HashMap::new();

    for row in table.rows(export.reader()?) {
        let Row::Ready(row) = row? else { continue };
        let purchase: Json = serde_json::from_slice(&row.json).unwrap_or_default();
        let Some(&product) = purchase["product"].as_str().and_then(|id| positions.get(id)) else { continue };
        let day = purchase["at"].as_str().and_then(Timestamp::parse).map(Timestamp::utc_day);

        if purchase["state"] == "undone" {
            continue;
        }

        let tally = &mut tallies[product];
        tally.has_ends |= purchase["ended_at"].is_string();
        let pair = (row.customer.hash64(), product);
        if let Some((first_day, has_repeated)) = first_days.get_mut(&pair) {
            tally.repeaters += u64::from(*first_day != day && !std::mem::replace(has_repeated, true));
        } else if first_days.len() < PAIRS_MAX {
            first_days.insert(pair, (day, false));
            tally.buyers += 1;
        }
    }
    Ok(tallies)
}
