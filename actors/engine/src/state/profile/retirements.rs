//! The ids and addresses that were taken from a customer, such as recycled phone numbers.
//!
//! Other systems keep sending them in attributes and alias files, so deleting them would not be enough.

use crate::state::Customer;
use playbook::base::identity::LinkState;
use playbook::{Playbook, Timestamp};
use serde::{Deserialize, Serialize};

/// Maximum retirements per customer, which is also the most ids that one can have. The oldest are dropped.
const RETIREMENTS_MAX: usize = 256;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Retirement {
    /// The [`Playbook::address_key`] of an address, or any other id as it is written.
    key: String,
    at: Timestamp,
}

/// A customer's retirements, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Retirements(Vec<Retirement>);

impl Retirements {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn get(&self, key: &str) -> Option<Timestamp> {
        self.0.iter().find(|retirement| retirement.key == key).map(|retirement| retirement.at)
    }

    pub(crate) fn insert(&mut self, key: String, at: Timestamp) {
        self.remove(&key);
        let index = self.0.partition_point(|retirement| retirement.at <= at);
        self.0.insert(index, Retirement { key, at });
        let surplus = self.0.len().saturating_sub(RETIREMENTS_MAX);
        self.0.drain(..surplus);
    }

    pub(crate) fn remove(&mut self, key: &str) {
        self.0.retain(|retirement| retirement.key != key);
    }

    /// Adds the retirements of a merged customer.
    pub(crate) fn absorb(&mut self, other: &Retirements) {
        for retirement in &other.0 {
            if self.get(&retirement.key) < Some(retirement.at) {
                self.insert(retirement.key.clone(), retirement.at);
            }
        }
    }
}

impl Customer {
    /// When an address was retired. `None` while the customer is merged with its next holder, who is then the same person.
    pub fn retired_at(&self, address: &str, playbook: &Playbook) -> Option<Timestamp> {
        if self.retirements.is_empty() {
            return None;
        }
        let key = playbook.address_key(address);
        let at = self.retirements.get(&key)?;
        (!self.has_acquired(&key, at, playbook)).then_some(at)
    }

    /// Whether the address with this key is the customer's own id, or became an alias after `at`.
    pub(crate) fn has_acquired(&self, key: &str, at: Timestamp, playbook: &Playbook) -> bool {
        let mut later_links = self.identity.links(&self.id).filter(|link| {
            link.since > at && link.state == LinkState::Active && !self.identity.is_anonymous_id(&link.alias)
        });
        playbook.address_key(self.id()) == key
            || later_links.any(|link| playbook.address_key(link.alias.as_str()) == key)
    }
}
