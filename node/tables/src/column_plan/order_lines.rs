//! Reads and writes the state of a purchase's order, and the amount of its line.

use super::{CellValue, ColumnPlan, PlannedColumn};
use crate::cell_values::{bare_id, clean_cell, is_null, is_zero_date};
use crate::cells::Cells;
use crate::fields::{FieldKind, RowKind};
use crate::numbers::read_number;
use crate::order_states::{OrderLine, OrderState, StatedOrder};
use crate::twin_rows::HoldingRow;
use playbook::Timestamp;
use serde_json::Value;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

/// The field that only links the rows of a table. It is not sent.
pub(crate) const ORDER: &str = "order";
pub(crate) const ORDER_NEEDS_TABLE: &str =
    "`field: order` needs a table, which is read as a whole; skip that field, and give each line its state";

impl PlannedColumn {
    /// Applies `times`. An unreadable quantity costs the row its amount, and not its purchase.
    pub(super) fn multiply<'a>(&self, value: CellValue<'a>, cells: &Cells) -> CellValue<'a> {
        let (Some(index), CellValue::Literal(price)) = (self.factor_index, &value) else { return value };

        let quantity = read_number(clean_cell(cells.get(index)), self.decimal);
        let product =
            quantity.and_then(|quantity| Some(quantity.parse::<f64>().ok()? * price.parse::<f64>().ok()?));
        // Without rounding, 3 times 0.1 would have 17 digits.
        let rounded = product.map(|amount| (amount * 1e6).round() / 1e6).filter(|amount| amount.is_finite());
        rounded.map_or(CellValue::Empty, |amount| CellValue::Literal(amount.to_string().into()))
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
        let customer = bare_id(cells.get(self.id_column.index));

        let state = self.order_state_column().map_or(StatedOrder::Empty, |column| {
            let cell = clean_cell(cells.get(column.index));
            let known = match column.read(cell, &self.booleans) {
                Ok(CellValue::Empty) => return StatedOrder::Empty,
                Ok(CellValue::Json(listed)) => listed.as_str().and_then(OrderState::from_name),
                _ => OrderState::from_name(cell),
            };
            known.map(StatedOrder::Known).unwrap_or_else(|| match OrderState::judge(cell) {
                Some(state) => StatedOrder::Guessed(state, cell.to_owned()),
                None => StatedOrder::Unknown(cell.to_owned()),
            })
        });
        OrderLine {
            state,
            order: cell(ORDER).map(|order| hasher.hash_one(order)),
            purchase: cell("product").zip(cell("at")).map(|purchase| hasher.hash_one((customer, purchase))),
            has_term: cell("ended_at").is_some_and(|end| !is_zero_date(&end) && Some(end) != cell("at")),
        }
    }

    pub(crate) fn has_holding_ends(&self) -> bool {
        self.columns.iter().any(|column| column.is_holding_end() && column.constant.is_none())
    }

    /// `None` if the row's product, start or end can't be read, or it ends before it starts. Such a row is rejected later.
    pub(crate) fn holding_row(&self, cells: &Cells) -> Option<HoldingRow> {
        let value = |field: &str| {
            let column = self.columns.iter().find(|column| column.rule.target == field)?;
            let cell = column.cell(cells);
            let value = column.read(&cell, &self.booleans).ok()?;
            Some(value.into_json(column.kind, self.zone.as_ref()))
        };
        let time = |json: Value| Timestamp::parse(json.as_str()?);

        let product = value("product")??;
        let start = time(value("at")??)?;
        let end = value("ended_at")?.map_or(Some(Timestamp::MAX), time)?;
        let customer = bare_id(cells.get(self.id_column.index));
        let purchase =
            BuildHasherDefault::<DefaultHasher>::default().hash_one((customer, product, start.ms()));
        (start <= end).then_some((purchase, end))
    }

    /// The cells of a line that inherits that state from its order.
    pub(crate) fn as_undone(&self, cells: &Cells) -> Cells {
        let state = self.order_state_column().map_or(0, |column| column.index);
        let mut undone = Cells::default();
        for index in 0..cells.count().max(state + 1) {
            undone.push(if index == state { OrderState::Undone.as_str() } else { cells.get(index) });
        }
        undone
    }

    pub(super) fn is_sent(&self, column: &PlannedColumn) -> bool {
        self.kind != RowKind::Purchases || column.rule.target != ORDER
    }
}
