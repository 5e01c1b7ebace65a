//! Imported responses to another tool's offers, kept for training. No decision reads them.

use playbook::Name;
use serde::{Deserialize, Serialize};

/// Bounds the customer's size.
pub const RESPONSES_MAX: usize = 64;

/// The latest [`RESPONSES_MAX`] responses, oldest first, with one for each offer and day.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastResponses(Vec<PastResponse>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct PastResponse {
    offer: Name,
    /// Since 1970, UTC.
    day: i32,
    accepted: bool,
}

impl PastResponses {
    /// Each response's offer and day, and whether it is an acceptance.
    pub fn iter(&self) -> impl Iterator<Item = (&Name, i32, bool)> {
        self.0.iter().map(|response| (&response.offer, response.day, response.accepted))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// An acceptance replaces another response of the same day. Returns whether the list changed.
    pub fn record(&mut self, offer: &Name, day: i32, accepted: bool) -> bool {
        match self.0.binary_search_by(|response| (response.day, &response.offer).cmp(&(day, offer))) {
            Ok(ix) if self.0[ix].accepted || !accepted => return false,
            Ok(ix) => self.0[ix].accepted = true,
            Err(0) if self.0.len() >= RESPONSES_MAX => return false,
            Err(ix) => self.0.insert(ix, PastResponse { offer: Name::clone(offer), day, accepted }),
        }

        if self.0.len() > RESPONSES_MAX {
            self.0.remove(0);
        }
        true
    }
}
