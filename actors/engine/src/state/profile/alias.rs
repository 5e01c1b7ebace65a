//! The stored record of an id that points to a customer.
//!
//! Its first byte distinguishes it from a snapshot. For the customer's own list of aliases, see `crate::state::profile::identity`.

use crate::state::Customer;
use crate::state::snapshot::Snapshot;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::AliasTarget;
use playbook::base::msgpack;
use playbook::base::unreadable::Unreadable;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

/// The first byte of an alias record, well clear of snapshot versions.
pub const ALIAS_VERSION: u8 = 0xA1;
pub(crate) const FORMAT_NAME: &str = "alias";

/// A pointer from an additional id to its customer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Alias {
    pub customer: CustomerId,
    pub(crate) line: Option<Name>,
    #[serde(rename = "proof")]
    pub(crate) link_number: u64,
    pub(crate) since: Timestamp,
    /// Set if this id was a customer of its own before a merge.
    pub(crate) merged: Option<Merged>,
}

/// A customer that has been, or is being, merged into another.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Merged {
    pub(crate) merge_id: Name,
    /// Whether the survivor has absorbed the state. No request is served until then.
    pub(crate) joined: bool,
    #[serde(rename = "kept")]
    pub(crate) frozen_state: ByteBuf,
}

impl Alias {
    /// The encoded state that this id's customer had before the merge.
    pub fn pre_merge_state(&self) -> Option<&[u8]> {
        self.merged.as_ref().map(|merged| &merged.frozen_state[..]).filter(|state| !state.is_empty())
    }

    /// Decodes an alias record.
    ///
    /// # Errors
    /// [`Unreadable`] if the record is corrupt or from a newer version.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Alias, Unreadable> {
        msgpack::from_slice(&bytes[1..]).map_err(|error| Unreadable::new(FORMAT_NAME, error))
    }

    pub(crate) fn encode(&self) -> Snapshot {
        let mut bytes = vec![ALIAS_VERSION];
        msgpack::write(&mut bytes, self);
        Snapshot::from_alias(bytes)
    }

    /// A customer frozen for a merge keeps its timer, which completes the merge when it fires. Other aliases have no timer.
    pub(crate) fn next_due(&self, id: &CustomerId) -> Option<Timestamp> {
        let frozen = self.merged.as_ref().filter(|_| self.is_frozen())?;
        Customer::decode(id, &frozen.frozen_state).ok()?.next_due()
    }

    /// Whether this is a customer whose merge is still pending.
    pub fn is_frozen(&self) -> bool {
        self.merged.as_ref().is_some_and(|merged| !merged.joined)
    }

    /// The customer and line that it points to.
    pub fn pointer(&self) -> AliasTarget {
        AliasTarget {
            customer: self.customer.clone(),
            line: self.line.clone(),
            link_number: self.link_number,
        }
    }
}
