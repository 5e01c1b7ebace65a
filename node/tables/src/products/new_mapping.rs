//! Proposes the first mapping for an export of products. It guesses more than a refresh, whose columns must keep their meaning.

use super::{propose, sale, usual_currency, variants};
use crate::TableError;
use crate::cell_values::is_null;
use crate::column_names::{has_part, letters};
use crate::currency::is_outside_number;
use crate::evidence::{Evidence, Verdict};
use crate::export::Export;
use crate::mapping::Mapping;
use crate::numbers::{Decimal, read_number};
use crate::proposal::consents::spellings;
use crate::proposal::links::first_key;
use crate::proposal::{ProposedMapping, holds_times, sample};
use serde_json::json;
use std::collections::HashSet;

/// A longer text is a description.
const TITLE_BYTES_MAX: usize = 80;
const SALE_PRICE_PARTS: &str = "saleprice specialprice discountprice discountedprice pricediscounted promoprice offerprice \
    finalprice reducedprice aktionspreis angebotspreis sonderpreis";
const STATUS_PARTS: &str =
    "status state estado availab activ enabled publish visib instock forsale sellable aktiv lieferbar";
/// Currencies whose countries write a decimal point.
const POINT_CURRENCIES: [&str; 4] = ["USD", "GBP", "INR", "JPY"];

/// For a field without a usually named column: parts of names that suggest it, the best first, and parts that rule a column out.
const FALLBACKS: [(&str, &str, &str); 3] = [
    (
        "title",
        "name title label bezeichnung nombre nome nama nom libell наимен назван",
        "brand categor supplier vendor manufactur file colo length lenght",
    ),
    (
        "price",
        "price preis prix precio preco preço prezzo цена msrp mrp fee charge amount",
        "cost buy purchase wholesale compare ship tax discount activation setup connection onetime install deposit anschluss",
    ),
    ("family", "categor famil productline range genre type class", "mime tax"),
];

/// Completes `given`, which may have the id's column and the decimal separator. Fails if an amount is ambiguous.
pub fn new_mapping(export: &Export, given: &Mapping, kpi: &str) -> Result<ProposedMapping, TableError> {
    let mut proposal = propose(export, given, kpi)?;
    if proposal.id.is_none() {
        let no_key =
            || TableError::Format("no column has an id that differs from row to row; add one".to_owned());
        let key = first_key(export).ok_or_else(no_key)?;
        proposal.rules[key] = json!(null);
        proposal.id = Some(key);
    }
    assign_sale_columns(export, &mut proposal);

    // A description serves as the title only if no column is named like one.
    let description =
        proposal.column_of("title").filter(|index| has_part(&export.columns()[*index], "description"));
    description.into_iter().for_each(|index| proposal.rules[index] = json!(null));

    for (field, parts, others) in FALLBACKS {
        for part in parts.split(' ') {
            proposal.assign_first(field, |index, name| {
                has_part(name, part)
                    && !has_part(name, others)
                    && (field != "price" || holds_amounts(export, index))
            });
        }
    }
    if let Some(index) = proposal.column_of(sale::PRICE).filter(|_| proposal.column_of("price").is_none()) {
        proposal.assign(index, "price");
    }
    proposal.assign_first("title", |index, _| Some(index) == description);
    proposal.assign_first("content.default.text", |index, _| Some(index) == description);
    if !is_named_by_id(export, &proposal) {
        proposal.assign_first("title", |index, _| holds_titles(export, index));
    }

    variants::assign_parent(export, &mut proposal);
    proposal.mark_excel_days(export);
    if let Some(decimal) =
        given.decimal.map_or_else(|| settle_decimal(export, &proposal), |given| Ok(Some(given)))?
    {
        proposal.settings.push(("decimal", if decimal == Decimal::Comma { "," } else { "." }.into()));
    }
    Ok(proposal)
}

/// For a new catalogue. An existing one keeps the columns that a file lacks.
pub fn warn_of_missing(export: &Export, proposal: &mut ProposedMapping) {
    if proposal.column_of("title").is_none() && !is_named_by_id(export, proposal) {
        proposal.warnings.push(
            "no column is named like their title, so customers see their ids; call one Name".to_owned(),
        );
    }
    if proposal.column_of("price").is_none() {
        proposal.warnings.push(
            "no column is named like their price, so they are ordered without one; call one Price".to_owned(),
        );
    }
}

/// Lines about the columns that a new mapping would apply, and this one skips.
pub(super) fn warn_of_skipped(export: &Export, proposal: &ProposedMapping) -> String {
    let mut complete = proposal.clone();
    complete.rules.iter_mut().filter(|rule| **rule == "skip").for_each(|rule| *rule = json!(null));
    assign_sale_columns(export, &mut complete);

    let skipped = export.columns().iter().enumerate().filter(|(index, _)| proposal.target(*index).is_none());
    let warnings = skipped.filter_map(|(index, name)| {
        let field = complete.target(index).filter(|field| sale::is_status(field) || *field == sale::PRICE)?;
        Some(format!(
            "\nwarning: column {name} has no effect; a mapping applies it with `{{field: {field}}}`"
        ))
    });
    warnings.collect()
}

fn assign_sale_columns(export: &Export, proposal: &mut ProposedMapping) {
    // Among the usual names of a price, this one comes last.
    if let Some(index) =
        proposal.column_of("price").filter(|index| letters(&export.columns()[*index]) == "saleprice")
    {
        proposal.assign(index, sale::PRICE);
    }
    proposal.assign_first(sale::PRICE, |index, name| {
        has_part(name, SALE_PRICE_PARTS) && holds_amounts(export, index)
    });

    let has_sale_price = proposal.column_of(sale::PRICE).is_some();
    for (field, parts) in [(sale::FROM, "start from begin"), (sale::TO, "end to until")] {
        proposal.assign_first(field, |index, name| {
            has_sale_price
                && has_part(name, "sale special promo discount")
                && has_part(name, parts)
                && may_hold_times(export, index)
        });
    }
    for (field, parts) in
        [("valid.from", "sellstart launch release"), ("valid.to", "sellend discontinu endofsale endoflife")]
    {
        proposal.assign_first(field, |index, name| has_part(name, parts) && holds_times(export, index));
    }

    for index in Vec::from_iter(proposal.free_columns()) {
        let name = &export.columns()[index];
        // Any other quantity may be what a bundle includes.
        let is_stock = has_part(name, "stock inventory bestand existencia estoque onhand")
            && !has_part(name, "safety low min max reorder code id manage outof per pack photo sold")
            || ["quantity", "qty"].contains(&letters(name).replace("available", "").as_str());

        if is_stock && holds_counts(export, index) {
            proposal.rules[index] = json!({"field": sale::STOCK});
        } else if (has_part(name, STATUS_PARTS) || has_part(name, sale::WITHHELD_PARTS))
            && !has_part(name, "tax")
        {
            assign_status(export, proposal, index);
        }
    }
}

/// Only if a cell says that its product is for sale, or is empty.
fn assign_status(export: &Export, proposal: &mut ProposedMapping, index: usize) {
    let name = &export.columns()[index];
    let mut cells = spellings(export, index).unwrap_or_default();
    cells.retain(|cell| !is_null(cell));

    let values =
        Vec::from_iter(cells.iter().filter_map(|cell| Some((cell.as_str(), sale::judge(name, cell)?))));
    let withholds_all = export.cells().all(|cells| sale::judge(name, cells.get(index).trim()) == Some(false));
    if values.is_empty() || withholds_all {
        return;
    }
    proposal.rules[index] = json!({"field": sale::AVAILABLE, "values": serde_json::Value::from_iter(values)});

    cells.retain(|cell| sale::judge(name, cell).is_none());
    if !cells.is_empty() {
        proposal.warnings.push(format!(
            "in {name}, these count as for sale: {}. If one is not, write inactive for it in the file, or list it as false in a mapping's `values`, and refresh the products",
            Vec::from_iter(cells).join(", ")
        ));
    }
}

/// `None` if the cells settle it, or it does not matter.
fn settle_decimal(export: &Export, proposal: &ProposedMapping) -> Result<Option<Decimal>, TableError> {
    let mut evidence = Evidence::default();
    for index in ["price", sale::PRICE].iter().filter_map(|field| proposal.column_of(field)) {
        for cell in export.cells().map(|cells| cells.get(index).trim().to_owned()) {
            evidence.add(0, &cell, amount(&cell, Decimal::Point), amount(&cell, Decimal::Comma));
        }
    }

    let Some(cell) = evidence.ambiguous().filter(|_| evidence.verdict() == Verdict::Ambiguous) else {
        return Ok(None);
    };
    if usual_currency(export, proposal).is_some_and(|currency| POINT_CURRENCIES.contains(&currency)) {
        return Ok(Some(Decimal::Point));
    }
    let [point, comma] =
        [Decimal::Point, Decimal::Comma].map(|decimal| amount(cell, decimal).unwrap_or_default());
    Err(TableError::Format(format!(
        "the price `{cell}` is {point} with a decimal point, or {comma} with a decimal comma; \
        write one price with two decimals, or give `rapport init` the separator: --decimal . or --decimal ,"
    )))
}

/// The number in a cell, which may have a currency.
pub fn amount(cell: &str, decimal: Decimal) -> Option<f64> {
    read_number(cell.trim_matches(is_outside_number), decimal)?.parse().ok()
}

fn holds_amounts(export: &Export, index: usize) -> bool {
    let is_amount = |cell: &str| amount(cell, Decimal::Point).or(amount(cell, Decimal::Comma)).is_some();
    sample(export, index).take(1).all(|cell| is_amount(&cell))
        && !has_part(&export.columns()[index], "date start end")
}

fn is_named_by_id(export: &Export, proposal: &ProposedMapping) -> bool {
    proposal.id.is_some_and(|id| has_part(&export.columns()[id], FALLBACKS[0].1))
}

/// Whether most cells are a few words that no other row has.
fn holds_titles(export: &Export, index: usize) -> bool {
    let is_phrase = |cell: &String| {
        cell.contains(' ') && cell.starts_with(char::is_alphabetic) && cell.len() <= TITLE_BYTES_MAX
    };
    let cells = Vec::from_iter(sample(export, index));
    2 * cells.iter().filter(|cell| is_phrase(cell)).collect::<HashSet<_>>().len() > cells.len().max(2)
}

/// A shop that does not count its stock exports zeros.
fn holds_counts(export: &Export, index: usize) -> bool {
    let counts = Vec::from_iter(sample(export, index).map(|cell| sale::count(&cell)));
    !counts.contains(&None) && counts.iter().any(|count| *count > Some(0.0))
}

fn may_hold_times(export: &Export, index: usize) -> bool {
    sample(export, index).next().is_none() || holds_times(export, index)
}
