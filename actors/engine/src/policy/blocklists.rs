//! Address checks: an address may be missing, blocklisted or temporarily unverifiable.
//!
//! The lookup is an input of the turn ([`crate::inputs::addresses`]), and is logged with the decision.

use crate::inputs::AddressCheck;
use crate::inputs::addresses::BlocklistStatus;
use crate::state::Customer;
use playbook::addresses::SUPPRESSION;
use playbook::base::timestamp::{MINUTE_MS, Timestamp};
use playbook::lawful::needs_consent;
use playbook::{Name, Playbook};

/// The customer has no address on the channel.
pub const NO_ADDRESS: &str = "no_address";
/// The address is on a blocklist.
pub const BLOCKLISTED: &str = "blocklisted";
/// A blocklist is older than its `max_age`.
pub const BLOCKLIST_STALE: &str = "blocklist_stale";
/// The lookup failed.
pub const BLOCKLIST_UNAVAILABLE: &str = "blocklist_unavailable";

/// The reason why a message cannot be sent to an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressExclusion {
    /// The customer has no address.
    Missing,
    /// The address is on the list with this playbook index; `None` is the built-in list.
    Blocklisted(Option<u8>),
    /// The list with this index is older than its `max_age`.
    Stale(u8),
    /// The lookup failed.
    Unavailable,
}

impl AddressCheck {
    /// Checks only that the customer has an address, for a simulation. Returns `None` if the channel has no `to`.
    pub(crate) fn without_lookup(
        customer: &Customer,
        channel: &Name,
        playbook: &Playbook,
        now: Timestamp,
    ) -> Option<Self> {
        playbook.address_source(channel)?;
        let address = customer.address(channel, playbook, now);
        Some(address.map_or(AddressCheck::Missing, |_| AddressCheck::Found(BlocklistStatus::default())))
    }

    /// Returns the reason, if any, why a message with this purpose cannot be sent to the address.
    pub fn exclusion(&self, channel: &Name, purpose: &str, playbook: &Playbook) -> Option<AddressExclusion> {
        let lists =
            || (0..=u8::MAX).zip(&playbook.blocklists).filter(|(_, list)| list.covers(channel, purpose));
        let is_marketing = needs_consent(purpose);
        let status = match self {
            AddressCheck::Missing => return Some(AddressExclusion::Missing),
            // Sending a service message to a possibly invalid address is harmless.
            AddressCheck::Failed => {
                return (is_marketing || lists().next().is_some()).then_some(AddressExclusion::Unavailable);
            }
            AddressCheck::Found(status) => status,
        };
        if status.has_bounced || is_marketing && status.lists.iter().any(|list| **list == *SUPPRESSION) {
            return Some(AddressExclusion::Blocklisted(None));
        }
        if let Some((list_ix, _)) = lists().find(|(_, list)| status.lists.contains(&list.id)) {
            return Some(AddressExclusion::Blocklisted(Some(list_ix)));
        }
        let stale = lists().find(|(_, list)| is_marketing && status.stale.contains(&list.id));
        stale.map(|(list_ix, _)| AddressExclusion::Stale(list_ix))
    }
}

impl AddressExclusion {
    /// The code reported in decisions, clearances and unsent messages.
    pub fn code(self) -> &'static str {
        match self {
            AddressExclusion::Missing => NO_ADDRESS,
            AddressExclusion::Blocklisted(_) => BLOCKLISTED,
            AddressExclusion::Stale(_) => BLOCKLIST_STALE,
            AddressExclusion::Unavailable => BLOCKLIST_UNAVAILABLE,
        }
    }

    pub fn detail(self, playbook: &Playbook) -> String {
        let id = |list_ix: u8| &*playbook.blocklists[usize::from(list_ix)].id;
        match self {
            AddressExclusion::Missing => "the customer has no usable address on this channel".to_owned(),
            AddressExclusion::Blocklisted(list) => {
                format!("the address is on blocklist {}", list.map_or(SUPPRESSION, id))
            }
            AddressExclusion::Stale(list) => {
                format!("blocklist {} is older than its max_age; import it again", id(list))
            }
            AddressExclusion::Unavailable => "the blocklists could not be read".to_owned(),
        }
    }
}

/// The retry delay for a message withheld with this code; `None` unless the code is a temporary blocklist failure.
pub fn retry_after_ms(code: &str) -> Option<i64> {
    match code {
        BLOCKLIST_UNAVAILABLE => Some(MINUTE_MS / 2),
        // Somebody has to import the list first.
        BLOCKLIST_STALE => Some(5 * MINUTE_MS),
        _ => None,
    }
}
