//! The customers that a playbook change would affect.

use crate::playbook::{HasPlaybookFiles, PlaybookFile};
use crate::sample::SampleStatus;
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

impl HasPlaybookFiles for ImpactQuestion {
    fn files(&self) -> &[PlaybookFile] {
        &self.files
    }
}

/// The impact of the change on the scanned customers.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ImpactAnswer {
    /// Customers scanned.
    pub walked: u64,
    /// The scanned fraction of all customers, 0 to 1; null: unknown.
    pub share: Option<f64>,
    /// Whether the sample is large enough.
    #[serde(default)]
    pub sample: SampleStatus,
    /// The first 100 changed offers.
    pub offers: Vec<OfferImpactAnswer>,
    /// The first 100 changed or removed journey steps.
    pub steps: Vec<StepImpactAnswer>,
    /// How many more offers and steps have changed.
    #[serde(default)]
    pub omitted: usize,
}

/// The change in the number of customers who qualify for an offer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "OfferImpact")]
pub struct OfferImpactAnswer {
    /// The offer.
    pub offer: Name,
    /// Customers who would newly pass the offer's rules, and to whom it would add value.
    pub gains: u64,
    /// Customers for whom that would no longer hold.
    pub loses: u64,
}

/// Customers at or before a changed step.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "StepImpact")]
pub struct StepImpactAnswer {
    /// The journey.
    pub journey: Name,
    /// The step.
    pub step: Name,
    /// Customers currently at this step.
    pub people: u64,
    /// Other customers in the journey who can still get to this step.
    #[serde(default)]
    pub approaching: u64,
}
