//! Lookalike audiences.

use crate::limits::FieldError;
use crate::sample::SampleStatus;
use playbook::base::customer_id::CustomerId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Maximum seed ids; more would not improve the result.
pub const SEED_IDS_MAX: usize = 1_000;

/// The seed of a lookalike audience: a segment, a list, or both.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AlikeQuestion {
    /// Customers who match this rule. The tags that it reads are not compared.
    pub segment: Option<String>,
    /// The ids of up to 1,000 seed customers.
    pub customers: Option<Vec<String>>,
}

impl AlikeQuestion {
    /// Validates and returns the seed ids.
    ///
    /// # Errors
    /// `bad_request` if the seed is empty or too large, `bad_customer_id`.
    pub fn ids(&self) -> Result<Vec<CustomerId>, FieldError> {
        if !self
            .customers
            .as_ref()
            .map_or(self.segment.is_some(), |ids| (1..=SEED_IDS_MAX).contains(&ids.len()))
        {
            return Err(FieldError::new(
                "bad_request",
                format!("send a segment, or 1 to {SEED_IDS_MAX} ids as customers"),
            ));
        }
        let invalid = |ix| {
            FieldError::new(
                "bad_customer_id",
                format!("customers[{ix}] must be 1 to 128 bytes without control characters"),
            )
        };
        self.customers
            .iter()
            .flatten()
            .enumerate()
            .map(|(ix, id)| CustomerId::new(id).ok_or_else(|| invalid(ix)))
            .collect()
    }
}

/// A lookalike audience, from a sample of all customers. Customers without consent to profiling are excluded.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct AlikeAnswer {
    /// The segment rule that selects similar customers; null if nothing distinguishes the seed, or fewer than 20 seed customers were found.
    pub rule: Option<String>,
    /// The rule as readable descriptions of groups, of which a customer must match one.
    pub groups: Vec<String>,
    /// How many seed customers were compared.
    pub these: u64,
    /// The number of compared seed customers who match the rule.
    pub overlap: u64,
    /// Customers in the sample.
    pub walked: u64,
    /// The sampled fraction of all customers; null: unknown.
    pub share: Option<f64>,
    /// Whether the sample is large enough.
    #[serde(default)]
    pub sample: SampleStatus,
    /// The number of sampled customers who match the rule.
    pub size: u64,
    /// The number of matching customers who are not in the seed.
    pub others: u64,
}
