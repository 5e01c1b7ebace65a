//! Finds out from past purchases which products are not to be offered to their owners, and which [replace each other](plans).

mod plans;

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
use plans::CurrentHoldings;
use playbook::Timestamp;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// Bounds the memory. Repeats of these pairs of customer and product are found in the whole file.
const PAIRS_MAX: usize = 5_000_000;
/// Repeats by fewer than one in so many buyers are chance: a gift, or a replacement.
const REPEATERS_ONE_IN: u64 = 10;
/// So many buyers, or repeaters, are evidence.
const EVIDENCE_MIN: u64 = 5;
/// Bounds the memory for products that the table lacks.
const UNKNOWN_PRODUCTS_MAX: usize = 10_000;

/// What the purchases say about the products.
#[derive(Default)]
pub(super) struct Findings {
    /// For each product, whether its owners have no use for another.
    pub lasting: Vec<bool>,
    /// The families of which a customer holds one product at a time.
    pub plan_families: BTreeSet<String>,
    /// The products that somebody still owns and the table lacks, each with its number of rows.
    pub unknown_products: BTreeMap<String, u64>,
}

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

/// `is_monthly` says that the products' prices recur.
pub(super) fn examine(
    export: &Export,
    mapping: &ProposedMapping,
    file: &ProductFile,
    is_monthly: bool,
    now: Timestamp,
) -> Result<Findings, TableError> {
    // Whether two days differ does not depend on the order of day and month.
    let day_first = Mapping { dates: Some(DateStyle::default()), ..Mapping::default() };
    let table = check(export, mapping, Mapping::default()).or_else(|_| check(export, mapping, day_first))?;
    let mut holdings = CurrentHoldings::new(now, is_monthly);
    let mut unknown_products = BTreeMap::new();
    let tallies = count(export, &table, file, &mut holdings, &mut unknown_products)?;

    let plan_families = holdings.plan_families(file);
    Ok(Findings { lasting: find_lasting(&tallies, file), plan_families, unknown_products })
}

/// Most products have too few purchases to show whether they last, so their family decides.
fn find_lasting(tallies: &[Tally], file: &ProductFile) -> Vec<bool> {
    let column = file.columns.iter().position(|column| column == "family");
    let families = file.products.iter().map(|product| column.map(|index| &product.cells[index]));
    let mut by_family = HashMap::<_, Tally>::new();
    let mut total = Tally::default();
    for (family, tally) in families.clone().zip(tallies).filter(|(_, tally)| tally.buyers > 0) {
        by_family.entry(family).or_default().add(tally);
        total.add(tally);
    }

    let sums = families.map(|family| by_family.get(&family).unwrap_or(&total));
    sums.zip(tallies).map(|(sum, tally)| sum.is_lasting() && !tally.is_consumed()).collect()
}

/// Two rows of one day are one purchase.
fn count(
    export: &Export,
    table: &Table,
    file: &ProductFile,
    holdings: &mut CurrentHoldings,
    unknown_products: &mut BTreeMap<String, u64>,
) -> Result<Vec<Tally>, TableError> {
    let positions: HashMap<&str, usize> =
        file.products.iter().map(|product| product.id.as_str()).zip(0..).collect();
    let mut tallies = vec![Tally::default(); positions.len()];
    let mut first_days = HashMap::new();

    for row in table.rows(export.reader()?) {
        let Row::Ready(row) = row? else { continue };
        let purchase: Json = serde_json::from_slice(&row.json).unwrap_or_default();
        let Some(id) = purchase["product"].as_str().filter(|_| purchase["state"] != "undone") else {
            continue;
        };
        let [start, end] =
            ["at", "ended_at"].map(|field| purchase[field].as_str().and_then(Timestamp::parse));
        let Some(&product) = positions.get(id) else {
            if holdings.is_current(end) && unknown_products.len() < UNKNOWN_PRODUCTS_MAX {
                *unknown_products.entry(id.to_owned()).or_default() += 1;
            }
            continue;
        };
        let day = start.map(Timestamp::utc_day);
        holdings.lists_contracts |= purchase.get("ends").is_some();

        let tally = &mut tallies[product];
        tally.has_ends |= purchase["ended_at"].is_string();
        let pair = (row.customer.hash64(), product);
        if let Some((first_day, has_repeated)) = first_days.get_mut(&pair) {
            tally.repeaters += u64::from(*first_day != day && !std::mem::replace(has_repeated, true));
        } else if first_days.len() < PAIRS_MAX {
            first_days.insert(pair, (day, false));
            tally.buyers += 1;
        } else {
            continue;
        }
        holdings.add(pair, start, end);
    }
    Ok(tallies)
}
