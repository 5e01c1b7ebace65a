//! Purchases: the lines of an import, and a customer's holdings and latest purchases.

use crate::import::RejectedLine;
use crate::limits::{self, FieldError};
use crate::time::Time;
use engine::profile::products::{ImportedPurchase, LineFields, PRODUCT_BYTES_MAX, RowMeaning};
use engine::state::profile::holdings::Holding;
use engine::turn::view::PurchaseView;
use playbook::base::day::{Day, TimeZone};
use playbook::base::timestamp::DAY_MS;
use playbook::base::version::ClusterVersion;
use playbook::{Name, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A larger one is an id or a time in the wrong column.
const QUANTITY_MAX: f64 = 1e9;

/// One line of an import of purchases.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PurchaseLine {
    /// The customer's id, 1 to 128 bytes. A line with `returns` may leave it out, and the node then searches for the order.
    pub customer: Option<String>,
    /// The product's id, as `owns()` names it. It need not be an offer. Required, unless the line takes back an order or a line that it names.
    pub product: Option<String>,
    /// When the customer got it, or gave it back. Required like `product`.
    pub at: Option<Time>,
    /// When the holding ends, which may be in the future.
    pub ended_at: Option<Time>,
    /// Default: `done`.
    pub state: Option<PurchaseState>,
    /// Without it, a line without `ended_at` keeps a known end.
    pub ends: Option<PurchaseEnds>,
    /// The line's total in the tenant's currency, which outcomes read as `data.amount`. A negative one lowers an earlier line's.
    pub amount: Option<f64>,
    /// The order's id. Without `line`, a line is identified by its order, product and day, and without both by its product and start.
    pub order: Option<String>,
    /// The line's id, within its order if it has one. It must be the same in every export.
    pub line: Option<String>,
    /// A negative one makes the line a return.
    pub quantity: Option<f64>,
    /// Makes the line a return of the order or the line with this id, or with `any` of an earlier purchase of its product.
    pub returns: Option<String>,
    /// What is deducted from `amount`. It stands in for a line with the same identity and a negative amount.
    pub discount: Option<f64>,
}

/// The state of a purchase's order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum PurchaseState {
    /// The customer got the product.
    Done,
    /// It was refunded or cancelled, so its line is taken back, and stays so.
    Undone,
    /// Its payment has failed, so its line is taken back until it is imported as done.
    Failed,
}

/// What a line's `ended_at` says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum PurchaseEnds {
    /// The holding has exactly this end, or none. It may start in the future.
    Complete,
}

impl PurchaseLine {
    /// Validates the line, apart from its customer.
    pub fn into_purchase(self) -> Result<ImportedPurchase, FieldError> {
        let meaning = match (self.state, self.ends) {
            (Some(PurchaseState::Undone), _) => RowMeaning::Undone,
            (Some(PurchaseState::Failed), _) => RowMeaning::Failed,
            (_, Some(PurchaseEnds::Complete)) => RowMeaning::Complete,
            _ => RowMeaning::Partial,
        };
        let row = ImportedPurchase {
            product: self.product.as_deref().unwrap_or_default().into(),
            at: self.at.map_or(Timestamp::MIN, |time| time.0),
            ended_at: self.ended_at.map(|time| time.0),
            meaning,
            amount: self.amount,
            line: self.line_fields()?,
        };

        if (!row.line.is_empty() || meaning == RowMeaning::Failed) && !ClusterVersion::V7.is_active() {
            let detail = "order, line, quantity, returns, discount and the state failed need cluster version 7; \
                finish the upgrade with `rapport cluster finalize`";
            return Err(FieldError::new("bad_request", detail));
        }

        let LineFields { order, id, returns, .. } = &row.line;
        let takes_back = !row.is_sale();
        let names_sale = takes_back && (order.is_some() || id.is_some() || returns.is_some());
        let missing = [("product", self.product.is_none()), ("at", self.at.is_none())];
        if let Some((field, _)) = missing.iter().find(|(_, is_missing)| *is_missing && !names_sale) {
            return Err(FieldError::new("bad_request", format!("missing field `{field}`")));
        }
        limits::check_optional_name("product", self.product.as_deref(), PRODUCT_BYTES_MAX)?;

        if !takes_back && row.ended_at.is_some_and(|ended_at| ended_at < row.at) {
            return Err(FieldError::new("bad_request", "ended_at is before at; check the two columns"));
        }
        Ok(row)
    }

    fn line_fields(&self) -> Result<LineFields, FieldError> {
        let name = |field: &str, text: &Option<String>| {
            limits::check_optional_name(field, text.as_deref(), PRODUCT_BYTES_MAX)?;
            Ok::<_, FieldError>(text.as_deref().map(Name::from))
        };
        if self.discount.is_some_and(|discount| discount < 0.0) {
            return Err(FieldError::new("bad_request", "discount is negative; write what is deducted"));
        }

        if self.quantity.is_some_and(|quantity| quantity.abs() > QUANTITY_MAX) {
            return Err(FieldError::new("bad_request", "quantity is over a billion; check its column"));
        }

        let is_of_any = self.returns.as_deref() == Some(ANY_PURCHASE);
        Ok(LineFields {
            order: name("order", &self.order)?,
            id: name("line", &self.line)?,
            quantity: if is_of_any { Some(-self.quantity.map_or(1.0, f64::abs)) } else { self.quantity },
            returns: name("returns", &self.returns)?.filter(|_| !is_of_any),
            discount: self.discount,
        })
    }
}

/// Reads a line of an import, as a table's reader writes it. `None` if the node would reject it.
pub fn parse_purchase(json: &[u8]) -> Option<ImportedPurchase> {
    serde_json::from_slice::<PurchaseLine>(json).ok()?.into_purchase().ok()
}

/// The value of `returns` in a file of returns that names no orders.
pub const ANY_PURCHASE: &str = "any";

/// The lines of one correction, which a node holds in memory.
pub const CORRECTION_LINES_MAX: usize = 100_000;

/// Options of a correction of imported purchases.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CorrectionQuery {
    /// Only count what would change.
    pub dry_run: Option<bool>,
    /// With `dry_run`: list a file that has an objection as stopped. For a client that judges all its requests before it applies one.
    #[serde(default)]
    pub check: bool,
    /// Apply it although the lines look wrong for it.
    #[serde(default)]
    pub force: bool,
}

/// The outcome of a correction of imported purchases.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct CorrectionAnswer {
    /// The customers whose history changed.
    pub customers: u64,
    /// Stored rows that were taken back. One with a new end counts here and in `added`.
    pub removed: u64,
    /// Rows that were stored.
    pub added: u64,
    /// Purchases that a replacement has kept, because an earlier release stored them without their source.
    pub unknown_source: u64,
    /// The number of invalid lines. After one, a replacement changes nothing.
    pub rejected_count: u64,
    /// The first 1,000 of them.
    pub rejected: Vec<RejectedLine>,
    /// In a dry run: why the correction would be stopped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub objection: Option<String>,
}

/// A period in which a customer owns a product.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct HoldingAnswer {
    /// The product's id.
    pub product: Name,
    /// Null if it is not known.
    pub start: Option<Time>,
    /// Null while it has no end.
    pub end: Option<Time>,
    /// The day of `start` in the tenant's zone: `2026-01-31`.
    pub start_date: Option<String>,
    /// The day of `end`.
    pub end_date: Option<String>,
    /// What reported it, such as `sale`, `import`, `event` or `tag`. An imported row is `upcoming` until its start.
    pub source: String,
}

impl From<&Holding> for HoldingAnswer {
    fn from(holding: &Holding) -> Self {
        HoldingAnswer {
            product: Name::clone(&holding.product),
            start: holding.start.map(Time),
            end: holding.end.map(Time),
            start_date: holding.days[0].map(date),
            end_date: holding.days[1].map(date),
            source: holding.source.as_str().to_owned(),
        }
    }
}

/// The purchases of one product.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PurchaseAnswer {
    /// The product's id.
    pub product: Name,
    /// The latest 32 days on which it was bought, in the tenant's zone, oldest first: `2026-01-31`.
    pub days: Vec<String>,
}

impl PurchaseAnswer {
    pub(crate) fn from_view(view: &PurchaseView) -> Self {
        PurchaseAnswer {
            product: Name::clone(&view.product),
            days: view.days.iter().copied().map(date).collect(),
        }
    }
}

fn date(day: i32) -> String {
    Day::from_timestamp(Timestamp::from_ms(i64::from(day) * DAY_MS), &TimeZone::UTC).to_string()
}
