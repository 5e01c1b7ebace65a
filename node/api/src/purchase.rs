//! Purchases: the lines of an import, and a customer's latest ones.

use crate::limits::{self, FieldError};
use crate::time::Time;
use engine::profile::products::{ImportedPurchase, PRODUCT_BYTES_MAX};
use engine::turn::view::PurchaseView;
use playbook::base::day::{Day, TimeZone};
use playbook::base::timestamp::DAY_MS;
use playbook::{Name, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One line of an import of purchases.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PurchaseLine {
    /// The customer's id, 1 to 128 bytes.
    pub customer: String,
    /// The product's id, as `owns()` names it. It need not be an offer.
    pub product: String,
    /// When the customer got it.
    pub at: Time,
    /// When the customer gave it up. Without it, or if it is in the future, the customer still owns the product.
    pub ended_at: Option<Time>,
}

impl PurchaseLine {
    /// Validates the line.
    pub fn into_purchase(self) -> Result<ImportedPurchase, FieldError> {
        limits::check_name("product", &self.product, PRODUCT_BYTES_MAX)?;
        if self.ended_at.is_some_and(|ended_at| ended_at < self.at) {
            return Err(FieldError::new("bad_request", "ended_at is before at; check the two columns"));
        }
        Ok(ImportedPurchase {
            product: self.product.into(),
            at: self.at.0,
            ended_at: self.ended_at.map(|time| time.0),
        })
    }
}

/// The purchases of one product.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PurchaseAnswer {
    /// The product's id.
    pub product: Name,
    /// The latest 32 days on which it was bought, in UTC, oldest first: `2026-01-31`.
    pub days: Vec<String>,
}

impl PurchaseAnswer {
    pub(crate) fn from_view(view: &PurchaseView) -> Self {
        let date =
            |day: &i32| Day::from_timestamp(Timestamp::from_ms(i64::from(*day) * DAY_MS), &TimeZone::UTC);
        PurchaseAnswer {
            product: Name::clone(&view.product),
            days: view.days.iter().map(|day| date(day).to_string()).collect(),
        }
    }
}
