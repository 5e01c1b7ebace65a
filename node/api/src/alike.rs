//! Lookalike audiences.

use crate::limits::FieldError;
use playbook::base::customer_id::CustomerId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Ids in a list at most: more say nothing new.
pub const LISTED_MAX: usize = 1_000;

/// The seed of a lookalike audience: a segment, a list, or both.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AlikeQuestion {
    /// Customers who match this rule. The tags that it reads are not compared.
    pub segment: Option<String>,
    /// Their ids, 1,000 at most.
    pub customers: Option<Vec<String>>,
}

impl AlikeQuestion {
    /// The ids of the list.
    ///
    /// # Errors
    /// `bad_request` for a question about nobody or too many, `bad_customer_id`.
    pub fn ids(&self) -> Result<Vec<CustomerId>, FieldError> {
        if !self
            .customers
            .as_ref()
            .map_or(self.segment.is_some(), |ids| (1..=LISTED_MAX).contains(&ids.len()))
        {
            return Err(FieldError::new(
                "bad_request",
                format!("send a segment, or 1 to {LISTED_MAX} ids as customers"),
            ));
        }
        let bad = |place| {
            FieldError::new(
                "bad_customer_id",
                format!("customers[{place}] must be 1 to 128 bytes without control characters"),
            )
        };
        self.customers
            .iter()
            .flatten()
            .enumerate()
            .map(|(place, id)| CustomerId::new(id).ok_or_else(|| bad(place)))
            .collect()
    }
}

/// A lookalike audience, from a sample of all customers. Customers without consent to profiling are excluded.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct AlikeAnswer {
    /// Who is alike, as a segment; null: nothing sets them apart, or fewer than 20 of them were found.
    pub rule: Option<String>,
    /// The same in words: groups, of which a customer must match one.
    pub groups: Vec<String>,
    /// How many seed customers were compared.
    pub these: u64,
    /// Of those, for how many the rule holds.
    pub overlap: u64,
    /// Customers in the sample.
    pub walked: u64,
    /// The sampled fraction of all customers; null: unknown.
    pub share: Option<f64>,
    /// Of the sample, for how many the rule holds.
    pub size: u64,
    /// Of those, how many are not in the seed.
    pub others: u64,
}
