//! The fields that say whether a product is for sale, and at what price. The catalogue's table keeps only their effect.

use crate::cell_values::BooleanSpellings;
use crate::column_names::has_part;
use crate::mapping::ValueColumn;
use crate::numbers::{Decimal, read_number};
use jiff::tz::TimeZone;
use playbook::Timestamp;
use serde_json::Value as Json;
use std::collections::BTreeMap;

pub(crate) const AVAILABLE: &str = "available";
pub(super) const STOCK: &str = "stock";
pub(super) const PRICE: &str = "sale_price";
pub(super) const FROM: &str = "sale_from";
pub(super) const TO: &str = "sale_to";

/// Parts of the words for a product that is not for sale, in a cell or in the name of a flag.
pub(crate) const WITHHELD_PARTS: &str = "discontinu inactive disabled archived draft deleted retired obsolete soldout outofstock \
    unavailable notavailable notactive notinstock notforsale endoflife withdrawn hidden unpublished expired ausverkauft inaktiv eingestellt";
const OFFERED_PARTS: &str =
    "active available enabled publish visible instock lowstock live launched aktiv lieferbar";

/// The columns of one file that decide about its products' sale.
pub(super) struct SaleColumns {
    statuses: Vec<StatusColumn>,
    now: Timestamp,
    zone: TimeZone,
}

struct StatusColumn {
    name: String,
    /// Where a row has its cell.
    field: String,
    is_stock: bool,
    values: BTreeMap<String, Json>,
}

impl SaleColumns {
    pub fn new(now: Timestamp, zone: &TimeZone) -> SaleColumns {
        SaleColumns { statuses: Vec::new(), now, zone: zone.clone() }
    }

    /// Several columns may hold a status or a stock, so each is read as a text under a field of its own.
    pub fn bind(&mut self, name: &str, rule: ValueColumn) -> ValueColumn {
        if !is_status(&rule.target) {
            return rule;
        }
        let field = format!("{AVAILABLE}.{}", self.statuses.len());
        let text = ValueColumn::new(&field);
        let is_stock = rule.target == STOCK;
        self.statuses.push(StatusColumn {
            name: name.to_owned(),
            field,
            is_stock,
            values: rule.values.unwrap_or_default(),
        });
        text
    }

    /// An empty or unknown cell withholds nothing.
    pub fn is_available(&self, row: &Json) -> bool {
        self.statuses.iter().all(|column| {
            let cell = row[&column.field].as_str().unwrap_or_default();
            let verdict = match column.values.get(cell) {
                Some(Json::String(listed)) => BooleanSpellings::default().parse(listed),
                Some(listed) => BooleanSpellings::default().parse(&listed.to_string()),
                None if column.is_stock => {
                    count(cell).map(|count| count > 0.0).or_else(|| judge(&column.name, cell))
                }
                None => judge(&column.name, cell),
            };
            verdict != Some(false)
        })
    }

    /// The fields that hold a status, and no stock.
    pub fn status_fields(&self) -> impl Iterator<Item = &str> {
        self.statuses.iter().filter(|column| !column.is_stock).map(|column| column.field.as_str())
    }

    /// The sale price, if it is positive, lower than the price, and current.
    pub fn current_price(&self, row: &Json) -> Option<f64> {
        let time = |field: &str, clock: &str| {
            let cell = row[field].as_str()?;
            Timestamp::parse(cell).or_else(|| Timestamp::parse_in(&format!("{cell}T{clock}"), &self.zone))
        };
        let is_current = time(FROM, "00:00:00").is_none_or(|start| start <= self.now)
            && time(TO, "23:59:59.999").is_none_or(|end| end > self.now);

        let is_lower = |price: &f64| row["price"].as_f64().is_none_or(|regular| *price < regular);
        row[PRICE].as_f64().filter(|price| is_current && *price > 0.0 && is_lower(price))
    }
}

/// Whether a cell says that its product is for sale. In a column such as `Discontinued`, yes says that it is not.
pub(crate) fn judge(column: &str, cell: &str) -> Option<bool> {
    match BooleanSpellings::default().parse(cell) {
        Some(flag) => Some(flag != has_part(column, WITHHELD_PARTS)),
        None if has_part(cell, WITHHELD_PARTS) => Some(false),
        None => has_part(cell, OFFERED_PARTS).then_some(true),
    }
}

/// Only its sign matters, so either decimal separator will do.
pub(super) fn count(cell: &str) -> Option<f64> {
    read_number(cell, Decimal::Point).or_else(|| read_number(cell, Decimal::Comma))?.parse().ok()
}

pub(crate) fn is_status(field: &str) -> bool {
    [AVAILABLE, STOCK].contains(&field)
}

pub(super) fn is_field(field: &str) -> bool {
    [STOCK, PRICE, FROM, TO].contains(&field) || field.split('.').next() == Some(AVAILABLE)
}
