//! Whom a changed playbook would touch.

use crate::playbook::{BringsPlaybook, PlaybookFile};
use crate::strict;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A changed playbook, compared with the active one.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ImpactQuestion {
    /// Its files.
    #[serde(deserialize_with = "strict::objects")]
    pub files: Vec<PlaybookFile>,
}

impl BringsPlaybook for ImpactQuestion {
    fn files(&self) -> &[PlaybookFile] {
        &self.files
    }
}

/// Customers whom the change touches, among those scanned.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ImpactAnswer {
    /// Customers scanned.
    pub walked: u64,
    /// The part of all customers that they are, between 0 and 1; null: unknown.
    pub share: Option<f64>,
    /// Offers that differ, the first 100.
    pub offers: Vec<OfferImpactAnswer>,
    /// Steps of journeys that differ or are gone, the first 100.
    pub steps: Vec<StepImpactAnswer>,
}

/// Who may have a changed offer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "OfferImpact")]
pub struct OfferImpactAnswer {
    /// The offer.
    pub offer: Name,
    /// Customers whose rules let them have it from then on, and not now.
    pub gains: u64,
    /// Customers whose rules let them have it now, and no longer from then on.
    pub loses: u64,
}

/// Customers at a changed step.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "StepImpact")]
pub struct StepImpactAnswer {
    /// The journey.
    pub journey: Name,
    /// The step.
    pub step: Name,
    /// Customers who are there now.
    pub people: u64,
}
