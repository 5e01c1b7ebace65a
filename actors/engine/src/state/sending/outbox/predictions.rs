//! The predictions of messages that have not been counted as impressions yet.
//!
//! A message is an impression once it is sent or, if it has a response window, once that is answered or closed. That turn logs the
//! prediction for the calibration check, which must otherwise read the decision.

use learning::prediction_counts::LoggedPrediction;
use playbook::Timestamp;
use playbook::base::limits::OPEN_RESPONSE_WINDOWS_MAX;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PendingPrediction {
    pub contact_id: String,
    /// `None` if the message repeats an earlier decision's top recommendation.
    pub prediction: Option<LoggedPrediction>,
    /// When it is dropped, if the message's sender never reports on it.
    pub until: Timestamp,
}

/// Oldest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PendingPredictions(Vec<PendingPrediction>);

impl PendingPredictions {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Evicts the oldest entry if there is no room.
    pub fn insert(&mut self, pending: PendingPrediction) {
        if self.0.len() >= OPEN_RESPONSE_WINDOWS_MAX {
            self.0.remove(0);
        }
        self.0.push(pending);
    }

    pub fn take(&mut self, contact_id: &str) -> Option<PendingPrediction> {
        let ix = self.0.iter().position(|pending| pending.contact_id == contact_id)?;
        Some(self.0.remove(ix))
    }

    /// Adopts those of a merged customer.
    pub fn absorb(&mut self, other: &PendingPredictions) {
        for pending in &other.0 {
            if !self.0.contains(pending) {
                self.insert(pending.clone());
            }
        }
    }

    /// When the first entry expires.
    pub fn next_expiry(&self) -> Option<Timestamp> {
        self.0.iter().map(|pending| pending.until).min()
    }

    pub fn remove_expired(&mut self, now: Timestamp) {
        self.0.retain(|pending| now < pending.until);
    }
}
