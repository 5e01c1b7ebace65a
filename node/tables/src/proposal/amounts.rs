//! Finds the column of an export of orders with the amount of each line.

use super::{ProposedMapping, SAMPLE_ROWS, sample};
use crate::cell_values::{clean_cell, is_non_text_null};
use crate::column_names::has_part;
use crate::currency::{currency_of_column, without_currency};
use crate::export::Export;
use crate::numbers::{Decimal, read_number};
use std::collections::HashMap;

/// The best come first.
const TOTAL_PARTS: [&str; 3] = [
    "linetotal lineamount linevalue",
    "revenue sales umsatz",
    "total amount betrag summe montant importe valor",
];
const PRICE_PARTS: &str = "price preis prix precio preco preço prezzo";
const QUANTITY_PARTS: &str = "quantity qty menge anzahl quantit cantidad quantidade units";
const OTHER_PARTS: &str = "tax vat discount refund ship freight cost items id channel";

impl ProposedMapping {
    /// The amount is a line's total, or else its price times any quantity. The customer and the time must be mapped.
    pub fn assign_amount(&mut self, export: &Export, currency: &str) {
        let has_currencies = self.header.iter().enumerate().any(|(index, name)| {
            has_part(name, "currency währung")
                && sample(export, index).any(|cell| !cell.eq_ignore_ascii_case(currency))
        });
        let (Some(id), Some(at), false) = (self.id, self.column_of("at"), has_currencies) else { return };

        let is_amount = |index: usize, name: &str, parts: &str| {
            has_part(name, parts)
                && !has_part(name, OTHER_PARTS)
                && !has_part(name, QUANTITY_PARTS)
                && currency_of_column(name).is_none_or(|code| code == currency)
                && is_readable(export, index, currency)
        };
        for parts in TOTAL_PARTS {
            self.assign_first("amount", |index, name| {
                is_amount(index, name, parts) && !is_of_order(export, index, [id, at])
            });
        }
        if self.column_of("amount").is_some() {
            return;
        }

        let quantity = self.free_columns().find(|index| has_part(&self.header[*index], QUANTITY_PARTS));
        if quantity.is_none_or(|index| is_readable(export, index, currency)) {
            self.assign_first("amount", |index, name| is_amount(index, name, PRICE_PARTS));
        }
        if let Some((price, quantity)) = self.column_of("amount").zip(quantity) {
            self.rules[price]["times"] = self.header[quantity].clone().into();
        }
    }
}

/// An amount that can't be read would cost its purchase, so all cells must have one meaning.
fn is_readable(export: &Export, index: usize, currency: &str) -> bool {
    let (mut fits_point, mut fits_comma, mut is_same) = (true, true, true);
    for cells in export.cells() {
        let cell = clean_cell(cells.get(index));
        if !is_non_text_null(cell) {
            let [point, comma] = [Decimal::Point, Decimal::Comma]
                .map(|decimal| read_number(without_currency(cell, currency)?, decimal));
            fits_point &= point.is_some();
            fits_comma &= comma.is_some();
            is_same &= point == comma;
        }
    }
    fits_point != fits_comma || fits_point && is_same
}

/// Whether most further lines of one customer and time repeat the cell before, or leave it empty.
fn is_of_order(export: &Export, index: usize, order_columns: [usize; 2]) -> bool {
    let mut last_cells = HashMap::new();
    let mut balance = 0;
    for cells in export.cells().take(SAMPLE_ROWS) {
        let cell = clean_cell(cells.get(index)).to_owned();
        if let Some(earlier) =
            last_cells.insert(order_columns.map(|column| cells.get(column).to_owned()), cell.clone())
        {
            balance += if cell.is_empty() || cell == earlier { 1 } else { -1 };
        }
    }
    balance > 0
}
