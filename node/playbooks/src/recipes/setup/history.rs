//! Finds out from past purchases which products nobody buys twice.

use node_tables::TableError;
use node_tables::column_plan::TableSchema;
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
/// Most products have too few purchases to show a repeat, so their family counts too: at most one in so many of its purchases may be one.
const FAMILY_REPEATS_ONE_IN: u64 = 100;

#[derive(Clone, Copy, Default)]
struct Tally {
    purchases: u64,
    repeats: u64,
}

pub(super) fn check(export: &Export, mapping: &ProposedMapping) -> Result<Table, TableError> {
    if mapping.column_of("at").is_none() {
        return Err(TableError::Format(
            "no column is named like their date; map one with `{field: at}`".to_owned(),
        ));
    }
    let mapping = Mapping::parse(&mapping.to_string()).map_err(TableError::Format)?;
    export.table(&mapping, &TableSchema::plain(RowKind::Purchases))
}

/// For each product, whether the history shows that nobody buys it twice.
pub(super) fn find_lasting(
    export: &Export,
    mapping: &ProposedMapping,
    file: &ProductFile,
) -> Result<Vec<bool>, TableError> {
    let tallies = count(export, &check(export, mapping)?, file)?;
    if tallies.iter().all(|tally| tally.repeats == 0) {
        return Ok(vec![tallies.iter().any(|tally| tally.purchases > 0); tallies.len()]);
    }

    let column = file.columns.iter().position(|column| column == "family");
    let families = file.products.iter().map(|product| column.map(|index| &product.cells[index]));
    let mut by_family = HashMap::<_, Tally>::new();
    for (family, tally) in families.clone().zip(&tallies) {
        let sum = by_family.entry(family).or_default();
        sum.purchases += tally.purchases;
        sum.repeats += tally.repeats;
    }

    let sums = families.map(|family| by_family[&family]);
    Ok(sums
        .zip(tallies)
        .map(|(sum, tally)| tally.repeats == 0 && sum.repeats * FAMILY_REPEATS_ONE_IN < sum.purchases)
        .collect())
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

        let pair = (row.customer.hash64(), product);
        if let Some(first_day) = first_days.get(&pair) {
            tallies[product].repeats += u64::from(*first_day != day);
        } else if first_days.len() < PAIRS_MAX {
            first_days.insert(pair, day);
            tallies[product].purchases += 1;
        }
    }
    Ok(tallies)
}
