//! The values of `adjust_by` tags from before the customer was first treated or held out.

use super::ReportMemberships;
use playbook::Name;
use playbook::experiments::ADJUSTED_MAX;
use serde::{Deserialize, Serialize};

/// The value by which a membership's results are adjusted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Covariate {
    /// The holdout or experiment. Another's treatment may have changed the value, so it adjusts only this one's comparison.
    #[serde(rename = "i")]
    pub owner: Name,
    #[serde(rename = "v")]
    pub value: f64,
}

/// A tag's value for all phases of a holdout or experiment.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FrozenValue {
    #[serde(rename = "i")]
    pub owner: Name,
    #[serde(rename = "t")]
    pub tag: Name,
    /// `None` if it was missing, which it then stays.
    #[serde(rename = "v", default, skip_serializing_if = "Option::is_none")]
    pub value: Option<f64>,
}

impl ReportMemberships {
    pub fn frozen_value(&self, owner: &Name, tag: &Name) -> Option<&FrozenValue> {
        self.frozen.iter().find(|frozen| frozen.owner == *owner && frozen.tag == *tag)
    }

    /// Values that are no longer declared stay for a rollback, until their place is needed.
    pub fn freeze(&mut self, value: FrozenValue, is_declared: &dyn Fn(&FrozenValue) -> bool) {
        if self.frozen.len() >= ADJUSTED_MAX {
            self.frozen.retain(is_declared);
        }
        self.frozen.push(value);
    }
}
