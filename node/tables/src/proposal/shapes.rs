//! Judges columns by their cells. A warning that used the same words as a guess would miss whatever the guess has missed.

use super::ProposedMapping;
use crate::cell_values::{BooleanSpellings, clean_cell, is_non_text_null};
use crate::column_names::has_part;
use crate::currency::is_outside_number;
use crate::dates::DateStyle;
use crate::export::Export;
use crate::fields::RowKind;
use crate::numbers::{Decimal, read_number};
use crate::order_states::OrderState;
use crate::products::sale::WITHHELD_PARTS;
use crate::text_format::truncate_for_display;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A column with more values is not counted any further.
const COUNTED_VALUES_MAX: usize = 30;
const FEW_VALUES: usize = 8;
/// These keep a warning to a screen.
const COLUMNS_SHOWN_MAX: usize = 20;
const VALUES_SHOWN_MAX: usize = 3;
/// Parts of the names of columns that may decide what is for sale, at which price, or what was bought when.
const WEIGHTY_PARTS: &str = "status availab activ discontinu stock inventory bestand price preis date datum";

/// The commonest values of a column.
#[derive(Clone, Debug, Default)]
pub struct ColumnShape {
    pub index: usize,
    pub name: String,
    pub rows: u64,
    pub empty_rows: u64,
    counts: BTreeMap<String, u64>,
}

impl ColumnShape {
    /// Reads the whole file once, since a refund or an objection may be rare.
    pub fn of_all(export: &Export) -> Vec<ColumnShape> {
        let names = export.columns().iter().cloned().enumerate();
        let mut shapes =
            Vec::from_iter(names.map(|(index, name)| ColumnShape { index, name, ..Default::default() }));
        for cells in export.cells() {
            shapes.iter_mut().for_each(|shape| shape.add(clean_cell(cells.get(shape.index))));
        }
        shapes
    }

    /// Whether it sorts the rows into a few groups, as a flag or a status does.
    pub fn has_few_values(&self) -> bool {
        (2..=FEW_VALUES).contains(&self.group_count())
            && (self.group_count() as u64) < self.rows
            && !self.holds_times()
    }

    /// Whether it has few values, and is named like a status or has one value in two thirds of the rows.
    pub fn may_be_status(&self) -> bool {
        let commonest = self.counts.values().copied().fold(self.empty_rows, u64::max);
        self.has_few_values() && (3 * commonest >= 2 * self.rows || has_part(&self.name, "status statut"))
    }

    /// A yes or no is one even if all rows have the same.
    pub fn may_be_choice(&self) -> bool {
        self.has_few_values() || self.holds_only(|cell| BooleanSpellings::default().parse(cell).is_some())
    }

    /// Names the columns with their commonest values. Those with the fewest values come first, and a long list is cut.
    pub fn list<'a>(shapes: impl IntoIterator<Item = &'a ColumnShape>) -> Option<String> {
        let mut shapes = Vec::from_iter(shapes);
        shapes.sort_by_key(|shape| shape.group_count());

        let mut parts = Vec::from_iter(shapes.iter().take(COLUMNS_SHOWN_MAX).map(|shape| shape.describe()));
        if shapes.len() > COLUMNS_SHOWN_MAX {
            parts.push(format!("and {} more", shapes.len() - COLUMNS_SHOWN_MAX));
        }
        (!parts.is_empty()).then(|| parts.join("; "))
    }

    fn add(&mut self, cell: &str) {
        self.rows += 1;
        if is_non_text_null(cell) {
            self.empty_rows += 1;
        } else if self.counts.len() <= COUNTED_VALUES_MAX {
            match self.counts.get_mut(cell) {
                Some(count) => *count += 1,
                None => drop(self.counts.insert(cell.to_owned(), 1)),
            }
        }
    }

    fn group_count(&self) -> usize {
        self.counts.len() + usize::from(self.empty_rows > 0)
    }

    fn holds_times(&self) -> bool {
        self.holds_only(|cell| DateStyle::default().parse(cell).is_some())
    }

    fn holds_amounts(&self) -> bool {
        let is_amount =
            |cell: &str, decimal| read_number(cell.trim_matches(is_outside_number), decimal).is_some();
        self.holds_only(|cell| is_amount(cell, Decimal::Point) || is_amount(cell, Decimal::Comma))
    }

    fn holds_only(&self, fits: impl Fn(&str) -> bool) -> bool {
        !self.counts.is_empty() && self.counts.keys().all(|cell| fits(cell))
    }

    /// Such as `Returned (no, yes)`.
    fn describe(&self) -> String {
        let mut counts = Vec::from_iter(&self.counts);
        counts.sort_by_key(|(_, count)| Reverse(**count));

        let mut values =
            Vec::from_iter(counts.iter().take(VALUES_SHOWN_MAX).map(|(cell, _)| truncate_for_display(cell)));
        if counts.len() > VALUES_SHOWN_MAX {
            values.push("...".to_owned());
        } else if self.empty_rows > 0 {
            values.push("empty".to_owned());
        }
        format!("{} ({})", self.name, values.join(", "))
    }
}

impl ProposedMapping {
    /// Lists the skipped columns that look like a status, a stock, a price or a date.
    pub fn doubtful_columns(&self, export: &Export) -> Option<String> {
        let is_doubtful = |shape: &&ColumnShape| {
            let is_state = |cell: &String| {
                has_part(cell, WITHHELD_PARTS) || OrderState::judge(cell) == Some(OrderState::Undone)
            };
            let may_be_price =
                self.kind == RowKind::Products && shape.group_count() > 1 && shape.holds_amounts();

            has_part(&shape.name, WEIGHTY_PARTS)
                || may_be_price
                || shape.has_few_values() && !has_part(&shape.name, "quantity qty menge")
                || shape.counts.len() <= COUNTED_VALUES_MAX && shape.counts.keys().any(is_state)
                || super::holds_times(export, shape.index)
        };

        let conditions = self.conditions.concat();
        let is_unused = |shape: &&ColumnShape| {
            self.choice(shape.index) == super::SKIP
                && !conditions.contains(&format!("has({})", self.rule_name(shape.index)))
        };
        ColumnShape::list(ColumnShape::of_all(export).iter().filter(is_unused).filter(is_doubtful))
    }
}
