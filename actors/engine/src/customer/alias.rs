//! An id that points to a customer, as it is kept.
//!
//! Its first byte tells it from a customer's snapshot. Leaves out the customer's own list (`crate::customer::identity`).

use crate::customer::Customer;
use crate::customer::snapshot::Snapshot;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::Pointer;
use playbook::base::msgpack;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

/// The first byte of an alias' entry: far from the versions of customers.
pub const ALIAS_VERSION: u8 = 0xA1;
pub(crate) const WHAT: &str = "alias";

/// A pointer to the customer whose id it also is.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Alias {
    /// Whose id it is.
    pub customer: CustomerId,
    pub(crate) line: Option<Name>,
    pub(crate) proof: u64,
    pub(crate) since: Timestamp,
    /// For one that was a customer of its own: its merge, and its state.
    pub(crate) merged: Option<Merged>,
}

/// A customer that was, or is about to be, taken in by another.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Merged {
    pub(crate) merge_id: Name,
    /// The survivor has its state; until then nobody is answered.
    pub(crate) joined: bool,
    pub(crate) kept: ByteBuf,
}

impl Alias {
    /// The customer that it was before it was merged into another.
    pub fn kept_customer(&self) -> Option<&[u8]> {
        self.merged.as_ref().map(|merged| &merged.kept[..]).filter(|kept| !kept.is_empty())
    }

    /// Reads an alias' entry.
    ///
    /// # Errors
    /// [`Unreadable`] when it is damaged or of a newer version.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Alias, Unreadable> {
        msgpack::from_slice(&bytes[1..]).map_err(|error| Unreadable::new(WHAT, error))
    }

    pub(crate) fn encode(&self) -> Snapshot {
        let mut bytes = vec![ALIAS_VERSION];
        msgpack::write(&mut bytes, self);
        Snapshot::of_alias(bytes)
    }

    /// One that waits to be taken in is due when it was: the wake brings the merge to its end. Of any other id nothing is due.
    pub(crate) fn next_due(&self, id: &CustomerId) -> Option<Timestamp> {
        let waits = self.merged.as_ref().filter(|_| self.is_frozen())?;
        Customer::decode(id, &waits.kept).ok()?.next_due()
    }

    /// Whether it is a customer that waits to be taken in.
    pub fn is_frozen(&self) -> bool {
        self.merged.as_ref().is_some_and(|merged| !merged.joined)
    }

    /// The customer and line that it points to.
    pub fn pointer(&self) -> Pointer {
        Pointer { customer: self.customer.clone(), line: self.line.clone(), proof: self.proof }
    }
}
