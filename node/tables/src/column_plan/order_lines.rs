//! Reads and writes the state of a purchase's order, and the quantity and the amount of its line.

use super::{CellValue, ColumnPlan, PlannedColumn};
use crate::cell_values::{bare_id, clean_cell, is_null, is_zero_date};
use crate::cells::Cells;
use crate::fields::{FieldKind, RowKind};
use crate::line_totals::rounded;
use crate::mapping::Mapping;
use crate::numbers::read_number;
use crate::order_states::{FAILED, OrderLine, OrderState, StatedOrder, is_failure};
use playbook::base::version::ClusterVersion;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

/// The fields that need `ClusterVersion::V7`. Before it, `order` only links the rows of a table.
const LINE_FIELDS: [&str; 3] = ["line", "quantity", "returns"];

/// Fails if a mapping of purchases has a field that not all nodes know.
pub(super) fn check_version(has_field: impl Fn(&str) -> bool) -> Result<(), String> {
    match LINE_FIELDS.into_iter().find(|field| !ClusterVersion::V7.is_active() && has_field(field)) {
        Some(field) => Err(format!(
            "the field {field} needs cluster version 7; skip its column, or finish the upgrade with `rapport cluster finalize`"
        )),
        None => Ok(()),
    }
}

/// For a file of returns without customers, the column with the orders. The node finds their customers.
pub(super) fn column_for_customers(header: &[String], mapping: &Mapping) -> Option<usize> {
    let has_customers = mapping.customer.is_some()
        || header.iter().any(|name| mapping.rule(name).is_none() && !name.is_empty());
    header.iter().position(|name| mapping.target(name) == Some("returns")).filter(|_| !has_customers)
}

/// The state as the API names it. A payment that has failed may yet succeed.
pub(super) fn state_name(state: OrderState, cell: &str) -> &'static str {
    if state == OrderState::Undone && is_failure(cell) && ClusterVersion::V7.is_active() {
        FAILED
    } else {
        state.as_str()
    }
}

impl PlannedColumn {
    /// Applies `times`. An unreadable quantity costs the row its amount, and not its purchase.
    pub(super) fn multiply<'a>(&self, value: CellValue<'a>, cells: &Cells) -> CellValue<'a> {
        let (Some(_), CellValue::Literal(price)) = (self.factor_index, &value) else { return value };

        let amount = self
            .factor(cells)
            .zip(price.parse::<f64>().ok())
            .map(|(quantity, price)| rounded(quantity * price));
        amount
            .filter(|amount| amount.is_finite())
            .map_or(CellValue::Empty, |amount| CellValue::Literal(amount.to_string().into()))
    }

    fn factor(&self, cells: &Cells) -> Option<f64> {
        let number = read_number(clean_cell(cells.get(self.factor_index?)), self.decimal)?;
        number.parse().ok().filter(|number: &f64| number.is_finite())
    }
}

impl ColumnPlan {
    pub(crate) fn order_state_column(&self) -> Option<&PlannedColumn> {
        self.columns.iter().find(|column| column.kind == FieldKind::OrderState && column.constant.is_none())
    }

    pub(crate) fn order_line(&self, cells: &Cells) -> OrderLine {
        let cell = |field: &str| {
            let column = self.columns.iter().find(|column| column.rule.target == field)?;
            let is_constant = column.constant.is_some();
            let cell = if is_constant { field.to_owned() } else { bare_id(&column.cell(cells)).to_owned() };
            Some(cell).filter(|cell| !is_null(cell))
        };
        let hasher = BuildHasherDefault::<DefaultHasher>::default();

        let state = self.order_state_column().map_or(StatedOrder::Empty, |column| {
            let cell = clean_cell(cells.get(column.index));
            let known = match column.read(cell, &self.booleans) {
                Ok(CellValue::Empty) => return StatedOrder::Empty,
                Ok(CellValue::Json(listed)) => listed.as_str().and_then(OrderState::from_name),
                Ok(CellValue::Text(_))
                    if column.rule.values.as_ref().is_some_and(|values| values.contains_key(cell)) =>
                {
                    Some(OrderState::Undone)
                }
                _ => OrderState::from_name(cell),
            };
            known.map(StatedOrder::Known).unwrap_or_else(|| match OrderState::judge(cell) {
                Some(state) => StatedOrder::Guessed(state, cell.to_owned()),
                None => StatedOrder::Unknown(cell.to_owned()),
            })
        });
        OrderLine {
            state,
            order: cell("order").map(|order| hasher.hash_one(order)),
            has_failed: self.order_state_column().is_some_and(|column| is_failure(cells.get(column.index))),
            names_line: if ClusterVersion::V7.is_active()
                && ["order", "line", "returns"].into_iter().any(|field| cell(field).is_some())
            {
                !is_null(bare_id(cells.get(self.id_column.index)))
            } else {
                cell("product").is_some() && cell("at").is_some()
            },
            has_term: cell("ended_at").is_some_and(|end| !is_zero_date(&end) && Some(end) != cell("at")),
        }
    }

    /// Whether the node has to find the rows' customers by the orders that they return.
    pub(crate) fn lacks_customers(&self) -> bool {
        self.kind == RowKind::Purchases
            && self
                .columns
                .iter()
                .any(|column| column.constant.is_none() && column.index == self.id_column.index)
    }

    /// The quantity that `times` reads, unless a column is mapped to that field.
    pub(super) fn implied_quantity(&self, cells: &Cells) -> Option<f64> {
        let is_implied = self.kind == RowKind::Purchases
            && ClusterVersion::V7.is_active()
            && self.columns.iter().all(|column| column.rule.target != "quantity");
        self.columns.iter().filter(|_| is_implied).find_map(|column| column.factor(cells))
    }

    /// The cells of a line that inherits that state from its order.
    pub(crate) fn with_state(&self, cells: &Cells, name: &str) -> Cells {
        let state = self.order_state_column().map_or(0, |column| column.index);
        let mut undone = Cells::default();
        for index in 0..cells.count().max(state + 1) {
            undone.push(if index == state { name } else { cells.get(index) });
        }
        undone
    }

    pub(super) fn is_sent(&self, column: &PlannedColumn) -> bool {
        self.kind != RowKind::Purchases || column.rule.target != "order" || ClusterVersion::V7.is_active()
    }
}
