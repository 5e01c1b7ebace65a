//! Finds the columns of an export of orders that identify a line, count its items, or name what it returns.
//!
//! A wrong `order` does little harm. A wrong `line` makes later purchases replace earlier ones, so its cells must agree with its name.

use super::amounts::{QUANTITY_PARTS, is_money_name, is_readable};
use super::{ProposedMapping, QUANTITY, SAMPLE_ROWS, holds_times, sample};
use crate::cell_values::{clean_cell, is_null};
use crate::cells::Cells;
use crate::column_names::{has_part, has_stem, is_order_name, letters};
use crate::export::Export;
use crate::id_column::has_id_suffix;
use crate::order_states::OrderState;
use playbook::base::version::ClusterVersion;
use serde_json::json;
use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};

/// What stands before or after the noun in the name of an id, as [`letters`] writes it.
const ID_WORDS: &str =
    "id no nr num number nummer numero número numéro n nº key ref reference code kod cle clé";
const LINKING_WORDS: &str = "de da do du di of s";
const ORDER_NOUNS: &str = "order salesorder purchaseorder invoice receipt basket booking bill bestell bestellung auftrag rechnung beleg \
    commande facture pedido factura fatura orden ordine fattura bestelling factuur zamówienia faktura sipariş siparis pesanan faktur";
/// These have one row, unless the file shows otherwise.
const SALE_NOUNS: &str = "transaction txn sale sales purchase recharge topup verkauf transaktion vente venta venda vendita transaccion \
    transacción transacao transação transaksi penjualan";
const LINE_NOUNS: &str = "line orderline invoiceline salesline salesorderline lineitem orderitem invoiceitem orderdetail salesorderdetail \
    position pos posten zeile bestellposition ligne lignecommande lignedecommande linea línea linha itempedido riga regel";
const RETURN_STEMS: &str =
    "return refund rma retour rückgabe rücksend gutschrift erstatt devol reembols rembours reso retur iade";
/// So many orders with one row each show that an order has no more.
const SINGLE_ORDERS_MIN: usize = 20;

/// How the cells of some columns are spread over the rows.
#[derive(Default)]
struct Spread {
    /// Rows with a value that differ from all earlier ones.
    rows: usize,
    /// Of those, the rows whose value an earlier one has.
    shared: usize,
    copies: usize,
    empty: usize,
}

impl ProposedMapping {
    pub(super) fn assign_line_fields(&mut self, export: &Export) {
        let has_line_items = self.header.iter().any(|name| has_part(name, "lineitem"));
        let has_ids = |index| sample(export, index).next().is_some() && !holds_times(export, index);
        self.assign_first("order", |index, name| {
            (names_id(name, ORDER_NOUNS) || has_line_items && name == "Name") && has_ids(index)
        });
        self.assign_first("order", |index, name| is_order_id(name) && has_ids(index));

        if ClusterVersion::V7.is_active() {
            self.assign_quantity(export);
            if !self.assign_file_of_returns(export) {
                self.assign_line(export);
                self.assign_returned_orders(export);
            }
        }
    }

    /// By its name, or else by cells that are mostly 1 and sometimes negative.
    fn assign_quantity(&mut self, export: &Export) {
        self.assign_first(QUANTITY, |index, name| {
            has_part(name, QUANTITY_PARTS)
                && !has_part(name, "stock lager")
                && !is_return_name(name)
                && !is_money_name(name)
                && is_readable(export, index, "")
        });
        self.assign_first(QUANTITY, |index, name| {
            !is_money_name(name) && !has_id_suffix(name) && counts_items(export, index)
        });

        if let Some(index) = self
            .column_of(QUANTITY)
            .filter(|index| export.cells().any(|cells| is_negative(cells.get(*index))))
        {
            self.notes.push(format!(
                "rows with a negative {} are returns, which take back earlier purchases",
                self.header[index]
            ));
        }
    }

    fn assign_line(&mut self, export: &Export) {
        let order = self.column_of("order");
        let is_named =
            |name: &str| names_id(name, LINE_NOUNS) || ["id", "uuid"].contains(&letters(name).as_str());
        for index in Vec::from_iter(self.free_columns().filter(|index| is_named(&self.header[*index]))) {
            let spread = Spread::read(export, index, order);
            if counts_rows(export, index) {
                self.notes.push(format!(
                    "{} only counts the rows, so it identifies no line in the next export",
                    self.header[index]
                ));
            } else if spread.rows > 0
                && spread.empty == 0
                && spread.shared * 10 <= spread.rows
                && !holds_phone_numbers(export, index, &self.header[index])
            {
                return self.assign(index, "line");
            }
        }

        let Some(order) = order else { return };
        let spread = Spread::read(export, order, None);
        let is_sale = names_id(&self.header[order], SALE_NOUNS) || spread.copies > 0;
        // Some copies differ in their spelling.
        if is_sale
            && spread.empty == 0
            && spread.shared <= spread.copies.min(spread.rows / 50)
            && spread.rows >= SINGLE_ORDERS_MIN
            && !counts_rows(export, order)
        {
            self.assign(order, "line");
        }
    }

    /// Beside sales, a column that only rows which take something back fill, with the ids of orders or lines.
    fn assign_returned_orders(&mut self, export: &Export) {
        let own = Vec::from_iter(["order", "line"].into_iter().filter_map(|field| self.column_of(field)));
        let ids: HashSet<String> = own.iter().flat_map(|index| sample(export, *index)).collect();
        let marks = Vec::from_iter(
            self.free_columns()
                .filter(|index| is_money_name(&self.header[*index]))
                .chain(self.column_of(QUANTITY)),
        );
        let state = self.column_of("state");
        let takes_back = |cells: &Cells| {
            marks.iter().any(|index| is_negative(cells.get(*index)))
                || state.is_some_and(|index| OrderState::judge(cells.get(index)) == Some(OrderState::Undone))
        };

        self.assign_first("returns", |index, name| {
            let filled = || export.cells().filter(move |cells| !is_null(clean_cell(cells.get(index))));
            let is_named = is_order_name(name) && has_stem(name, "orig ref relat parent ursprung bezug")
                || has_part(name, "refundof returnof");
            let known_count = sample(export, index).filter(|cell| ids.contains(cell)).count();
            !is_money_name(name)
                && !has_part(name, QUANTITY_PARTS)
                && (is_named && sample(export, index).next().is_some()
                    || known_count * 2 > sample(export, index).count())
                && filled().all(|cells| takes_back(&cells))
        });
    }

    /// Returns whether every row is a return: each has the id or the date of one, or the file has no products and speaks of returns.
    fn assign_file_of_returns(&mut self, export: &Export) -> bool {
        let named = Vec::from_iter(
            (0..self.header.len())
                .filter(|index| is_return_name(&self.header[*index]))
                .filter(|index| is_filled(export, *index)),
        );
        let own_id = named.iter().copied().find(|index| {
            let name = &self.header[*index];
            (has_id_suffix(name) || has_stem(name, "id num") || letters(name).ends_with("id"))
                && !is_order_id(name)
        });
        let is_marked = |index: &usize| {
            self.column_of("state") == Some(*index)
                && export.cells().all(|cells| self.is_undone(*index, &cells))
        };
        let has_date = named.iter().any(|index| self.column_of("at") == Some(*index));
        if own_id.is_none()
            && !has_date
            && !(self.column_of("product").is_none() && named.iter().any(is_marked))
        {
            return false;
        }

        match self.column_of("order") {
            Some(order) => self.assign(order, "returns"),
            None => self.settings.push(("constants", json!({"returns": "any"}))),
        }
        self.id = self.id.or(self.column_of("returns"));
        if let Some(index) = own_id.filter(|index| !counts_rows(export, *index)) {
            self.assign(index, "line");
        }
        self.assign_first(QUANTITY, |index, name| {
            has_part(name, QUANTITY_PARTS) && is_readable(export, index, "")
        });
        self.notes.push("every row is a return, which takes back an earlier purchase".to_owned());
        true
    }

    fn is_undone(&self, state: usize, cells: &Cells) -> bool {
        self.rules[state]["values"][clean_cell(cells.get(state))] == OrderState::Undone.as_str()
    }

    /// Whether a row can take back a purchase.
    pub fn can_take_back(&self) -> bool {
        ["state", QUANTITY, "returns"]
            .into_iter()
            .any(|field| self.column_of(field).is_some() || self.constant(field).is_some())
            || self.rules.iter().any(|rule| rule["times"].is_string())
    }
}

impl Spread {
    /// Of the column `index`, within the column `order`.
    fn read(export: &Export, index: usize, order: Option<usize>) -> Spread {
        let hasher = RandomState::new();
        let mut spread = Spread::default();
        let (mut rows, mut values) = (HashSet::new(), HashSet::new());
        // A copy may be far from its row, and 16 bytes a row are little beside the file.
        for cells in export.cells().take(100 * SAMPLE_ROWS) {
            let cell = clean_cell(cells.get(index));
            if is_null(cell) {
                spread.empty += 1;
            } else if rows
                .insert(hasher.hash_one(Vec::from_iter((0..cells.count()).map(|index| cells.get(index)))))
            {
                spread.rows += 1;
                spread.shared +=
                    usize::from(!values.insert(hasher.hash_one((cell, order.map(|order| cells.get(order))))));
            } else {
                spread.copies += 1;
            }
        }
        spread
    }
}

pub fn is_order_id(name: &str) -> bool {
    let key = letters(name);
    let has_suffix =
        "id no nr number nummer key ref order invoice".split(' ').any(|suffix| key.ends_with(suffix));
    names_id(name, ORDER_NOUNS)
        || names_id(name, SALE_NOUNS) && SALE_NOUNS.split_whitespace().all(|noun| noun != key)
        || is_order_name(name)
            && has_suffix
            && !has_part(name, "line item detail paid status date purchaser customer product")
}

pub(super) fn is_return_name(name: &str) -> bool {
    has_stem(name, RETURN_STEMS) && !has_part(name, "able policy eligib allow returning resol resou resor")
}

pub(super) fn is_filled(export: &Export, index: usize) -> bool {
    export.cells().all(|cells| !is_null(clean_cell(cells.get(index))))
}

/// Whether a name is one of the nouns, alone or with a word such as `no`: `Order no`, `id_pedido`, `Auftragsnummer`.
fn names_id(name: &str, nouns: &str) -> bool {
    let key = letters(name);
    let is_noun = |text: &str| nouns.split_whitespace().any(|noun| noun == text);
    let is_linked_noun = |text: &str| {
        is_noun(text)
            || LINKING_WORDS
                .split(' ')
                .any(|word| text.strip_prefix(word).into_iter().chain(text.strip_suffix(word)).any(is_noun))
    };
    is_noun(&key)
        || ID_WORDS
            .split(' ')
            .any(|word| key.strip_prefix(word).into_iter().chain(key.strip_suffix(word)).any(is_linked_noun))
}

/// Whether the cells are the numbers from 0 or 1 to that of the rows, in any order.
fn counts_rows(export: &Export, index: usize) -> bool {
    let (mut count, mut sum, mut least, mut most) = (0_u128, 0, u128::MAX, 0);
    for cells in export.cells() {
        let Ok(number) = clean_cell(cells.get(index)).parse::<u64>().map(u128::from) else { return false };
        (count, sum, least, most) = (count + 1, sum + number, least.min(number), most.max(number));
    }
    least <= 1 && most - least + 1 == count && 2 * sum == (least + most) * count
}

/// To an operator, a line is a phone number.
fn holds_phone_numbers(export: &Export, index: usize, name: &str) -> bool {
    let is_number =
        |cell: String| cell.len() >= 9 && cell.chars().all(|ch| ch.is_ascii_digit() || "+ -()".contains(ch));
    has_stem(name, "line ligne línea linha")
        && !is_order_name(name)
        && !has_part(name, "item")
        && sample(export, index).all(is_number)
}

/// Whether the cells are whole numbers of which 1 is the commonest, and a minority is negative.
fn counts_items(export: &Export, index: usize) -> bool {
    let mut counts = HashMap::<i32, usize>::new();
    for cells in export.cells() {
        let Ok(number) = clean_cell(cells.get(index)).parse::<i16>() else { return false };
        *counts.entry(number.into()).or_default() += 1;
    }

    let sum = |is_counted: fn(i32) -> bool| {
        counts.iter().filter(|(number, _)| is_counted(**number)).map(|(_, count)| count).sum::<usize>()
    };
    let ones = sum(|number| number == 1);
    sum(|number| number < 0) > 0
        && 2 * sum(|number| number <= 0) < sum(|number| number > 0)
        && counts.values().all(|count| *count <= 2 * ones)
}

fn is_negative(cell: &str) -> bool {
    clean_cell(cell)
        .strip_prefix(['-', '−'])
        .is_some_and(|rest| rest.contains(|ch: char| ('1'..='9').contains(&ch)))
}

#[cfg(test)]
mod tests;
