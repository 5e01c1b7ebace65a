//! What people decided by hand for one customer: an offer put first, or one kept away, for a reason and a time.
//!
//! An override comes after everything that protects: it skips no consent, rule, refusal, cap or control group. It ends by itself.
//! Leaves out what it does in a decision ([`crate::decision`]).

use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};

/// Overrides of one customer at most: more is a rule that belongs into the playbook.
pub const OVERRIDES_MAX: usize = 16;
/// How long an override may last: 90 days. What is to last longer is a rule.
pub const OVERRIDE_LASTS_MS_MAX: i64 = 90 * DAY_MS;
/// Bytes of a reason, and of who says so, at most.
pub const OVERRIDE_TEXT_BYTES_MAX: usize = 256;

/// What becomes of the offer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum OverrideAction {
    /// It leads every list that it may stand in.
    Pin,
    /// It stands in no list.
    Block,
}

impl OverrideAction {
    /// The word of the API.
    pub fn word(self) -> &'static str {
        match self {
            OverrideAction::Pin => "pin",
            OverrideAction::Block => "block",
        }
    }
}

/// One decision by hand.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Override {
    pub offer: Name,
    /// What becomes of it.
    pub action: OverrideAction,
    /// Why.
    pub reason: Name,
    /// Who says so.
    pub by: Name,
    /// Since when.
    pub at: Timestamp,
    /// The first moment at which it is over.
    pub expires_at: Timestamp,
}

/// Overrides of a customer, one an offer, by offer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overrides(Vec<Override>);

impl Overrides {
    /// All of them, those that are over included until the day's end.
    pub fn all(&self) -> &[Override] {
        &self.0
    }

    /// Those in force.
    pub fn in_force(&self, now: Timestamp) -> impl Iterator<Item = &Override> {
        self.0.iter().filter(move |one| now < one.expires_at)
    }

    /// Puts one in place of what was said of the same offer.
    pub fn put(&mut self, one: Override) {
        match self.0.binary_search_by(|other| other.offer.cmp(&one.offer)) {
            Ok(place) => self.0[place] = one,
            Err(place) => self.0.insert(place, one),
        }
    }

    /// Ends what was said of an offer; whether there was anything.
    pub fn remove(&mut self, offer: &str) -> bool {
        let before = self.0.len();
        self.0.retain(|one| *one.offer != *offer);
        self.0.len() != before
    }

    /// Takes another's in: of one offer the newer word counts, and a block before a pin of the same time. Beyond the bound the
    /// newest stay.
    pub fn absorb(&mut self, other: &Overrides) {
        for one in &other.0 {
            let known = self.0.iter().find(|known| known.offer == one.offer);
            if known.is_none_or(|known| (known.at, known.action) < (one.at, one.action)) {
                self.put(one.clone());
            }
        }
        while self.0.len() > OVERRIDES_MAX {
            let oldest = (0..self.0.len()).min_by_key(|place| (self.0[*place].at, *place)).unwrap_or(0);
            self.0.remove(oldest);
        }
    }

    /// Drops those that are over.
    pub fn forget_old(&mut self, now: Timestamp) {
        self.0.retain(|one| now < one.expires_at);
    }
}
