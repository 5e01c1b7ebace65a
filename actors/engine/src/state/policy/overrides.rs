//! Manual pins and blocks of offers for one customer, each with a reason and an expiry.
//!
//! An override never bypasses a consent, rule, refusal, cap or control group. For its effect, see [`crate::decision`].

use playbook::Name;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use serde::{Deserialize, Serialize};

/// Maximum overrides per customer. More call for a playbook rule.
pub const OVERRIDES_MAX: usize = 16;
/// The maximum duration of an override. Anything longer belongs in a playbook rule.
pub const OVERRIDE_DURATION_MS_MAX: i64 = 90 * DAY_MS;
/// Maximum length of the reason and of the author.
pub const OVERRIDE_TEXT_BYTES_MAX: usize = 256;

playbook::string_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum OverrideAction {
        /// Ranks the offer first wherever it is allowed.
        Pin = "pin",
        /// Excludes the offer.
        Block = "block",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Override {
    pub offer: Name,
    pub action: OverrideAction,
    pub reason: Name,
    /// The author.
    pub by: Name,
    pub at: Timestamp,
    /// Exclusive.
    pub expires_at: Timestamp,
}

/// At most one override per offer, sorted by offer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overrides(Vec<Override>);

impl Overrides {
    /// Includes expired overrides until the daily sweep.
    pub fn all(&self) -> &[Override] {
        &self.0
    }

    /// The unexpired overrides.
    pub fn in_effect(&self, now: Timestamp) -> impl Iterator<Item = &Override> {
        self.0.iter().filter(move |existing| now < existing.expires_at)
    }

    /// Inserts or replaces the offer's override.
    pub fn put(&mut self, new_override: Override) {
        match self.0.binary_search_by(|other| other.offer.cmp(&new_override.offer)) {
            Ok(ix) => self.0[ix] = new_override,
            Err(ix) => self.0.insert(ix, new_override),
        }
    }

    /// Returns whether the offer had an override.
    pub fn remove(&mut self, offer: &str) -> bool {
        let before = self.0.len();
        self.0.retain(|existing| *existing.offer != *offer);
        self.0.len() != before
    }

    /// Merges another customer's overrides. Per offer the newer wins, and on a tie a block. Above the limit the newest are kept.
    pub fn absorb(&mut self, other: &Overrides) {
        for incoming in &other.0 {
            let existing = self.0.iter().find(|existing| existing.offer == incoming.offer);
            if existing.is_none_or(|existing| (existing.at, existing.action) < (incoming.at, incoming.action))
            {
                self.put(incoming.clone());
            }
        }
        while self.0.len() > OVERRIDES_MAX {
            let oldest = (0..self.0.len()).min_by_key(|ix| (self.0[*ix].at, *ix)).unwrap_or(0);
            self.0.remove(oldest);
        }
    }

    pub fn remove_expired(&mut self, now: Timestamp) {
        self.0.retain(|existing| now < existing.expires_at);
    }
}
