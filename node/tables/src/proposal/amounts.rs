//! Finds the column of an export of orders with the amount of each line.

use super::lines::{is_filled, is_return_name};
use super::{ProposedMapping, QUANTITY, SAMPLE_ROWS, sample};
use crate::cell_values::{clean_cell, is_non_text_null};
use crate::column_names::{has_part, letters, split_words};
use crate::currency::{currency_of_column, without_currency};
use crate::export::Export;
use crate::numbers::{Decimal, read_number};
use std::collections::{HashMap, HashSet};

/// The best come first.
const TOTAL_PARTS: [&str; 4] = [
    "netamount amountnet nettotal netsales netrevenue montantnet nettobetrag importeneto valorliquido valorlíquido",
    "linetotal lineamount linevalue",
    "revenue sales umsatz",
    "total amount betrag summe montant importe valor importo bedrag tutar",
];
const PRICE_PARTS: &str = "price preis prix precio preco preço prezzo prijs harga fiyat";
pub(super) const QUANTITY_PARTS: &str = "quantity qty menge anzahl stück quantit qté qte cantidad unidades quantidade qtd units aantal ilość adet kuantitas";
const DISCOUNT_PARTS: &str = "discount rabatt remise descuento desconto sconto diskon";
const OTHER_PARTS: &str = "tax vat ship freight cost items channel";

impl ProposedMapping {
    /// The amount is a line's total, or else its price times any quantity. The customer and the time must be mapped.
    pub fn assign_amount(&mut self, export: &Export, currency: &str) {
        let has_currencies = self.header.iter().enumerate().any(|(index, name)| {
            has_part(name, "currency währung")
                && sample(export, index).any(|cell| !cell.eq_ignore_ascii_case(currency))
        });
        let (Some(id), Some(at), false) = (self.id, self.column_of("at"), has_currencies) else { return };

        let is_of_returns = self.constant("returns").is_some()
            || self.column_of("returns").is_some_and(|index| is_filled(export, index));
        let [product, order] = ["product", "order"].map(|field| self.column_of(field));
        let is_amount = |index: usize, name: &str, parts: &str| {
            has_part(name, parts)
                && !has_part(name, OTHER_PARTS)
                && !has_part(name, DISCOUNT_PARTS)
                && !is_id_name(name)
                && (is_of_returns || !is_return_name(name))
                && !has_part(name, QUANTITY_PARTS)
                && currency_of_column(name).is_none_or(|code| code == currency)
                && is_readable(export, index, currency)
        };
        for parts in TOTAL_PARTS {
            self.assign_first("amount", |index, name| {
                is_amount(index, name, parts)
                    && !is_of_order(export, index, [id, order.unwrap_or(at)], product)
            });
        }
        if self.column_of("amount").is_some() {
            return;
        }

        let is_named = |index: &usize| {
            has_part(&self.header[*index], QUANTITY_PARTS) && sample(export, *index).next().is_some()
        };
        let quantity = self.column_of(QUANTITY).or_else(|| self.free_columns().find(is_named));
        if quantity.is_none_or(|index| is_readable(export, index, currency)) {
            self.assign_first("amount", |index, name| is_amount(index, name, PRICE_PARTS));
        }
        if let Some((price, quantity)) = self.column_of("amount").zip(quantity) {
            self.rules[price]["times"] = self.header[quantity].clone().into();
        }

        let is_discount = |index: &usize| {
            has_part(&self.header[*index], DISCOUNT_PARTS)
                && sample(export, *index).any(|cell| cell.contains(|ch| ('1'..='9').contains(&ch)))
        };
        let discount = self.free_columns().find(is_discount).filter(|_| self.column_of("amount").is_some());
        if let Some(index) = discount {
            self.warnings.push(format!(
                "{} is not deducted from the price. For the net revenue, export each line's total",
                self.header[index]
            ));
        }
    }
}

pub(super) fn is_money_name(name: &str) -> bool {
    let is_amount =
        TOTAL_PARTS.into_iter().chain([OTHER_PARTS, DISCOUNT_PARTS]).any(|parts| has_part(name, parts));
    has_part(name, PRICE_PARTS) || is_amount && !has_part(name, QUANTITY_PARTS) && !has_part(name, "items")
}

fn is_id_name(name: &str) -> bool {
    split_words(name).iter().any(|word| word == "id")
        || letters(name).ends_with("id") && !has_part(name, "paid")
}

/// An amount that can't be read would cost its purchase, so all cells must have one meaning. An empty column has none.
pub(super) fn is_readable(export: &Export, index: usize, currency: &str) -> bool {
    let (mut fits_point, mut fits_comma, mut is_same) = (true, true, true);
    let mut has_value = false;
    for cells in export.cells() {
        let cell = clean_cell(cells.get(index));
        if !is_non_text_null(cell) {
            let [point, comma] = [Decimal::Point, Decimal::Comma]
                .map(|decimal| read_number(without_currency(cell, currency)?, decimal));
            has_value = true;
            fits_point &= point.is_some();
            fits_comma &= comma.is_some();
            is_same &= point == comma;
        }
    }
    has_value && (fits_point != fits_comma || fits_point && is_same)
}

/// Whether most further lines of one order repeat the cell before, or leave it empty. A row that repeats the product, as a copy
/// of a row does, would repeat a line's total too, and so says nothing.
fn is_of_order(export: &Export, index: usize, order_columns: [usize; 2], product: Option<usize>) -> bool {
    let mut last_cells = HashMap::new();
    let mut items = HashSet::new();
    let mut balance = 0;
    for cells in export.cells().take(SAMPLE_ROWS) {
        let order = order_columns.map(|column| cells.get(column).to_owned());
        let item_columns = product.map_or(0..cells.count(), |product| product..product + 1);
        if !items
            .insert((order.clone(), Vec::from_iter(item_columns.map(|column| cells.get(column).to_owned()))))
        {
            continue;
        }

        let cell = clean_cell(cells.get(index)).to_owned();
        if let Some(earlier) = last_cells.insert(order, cell.clone()) {
            balance += if cell.is_empty() || cell == earlier { 1 } else { -1 };
        }
    }
    balance > 0
}
