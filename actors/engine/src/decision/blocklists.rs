//! Address checks: an address may be missing, blocklisted or temporarily unverifiable.
//!
//! The lookup is an input of the turn ([`crate::command::addresses`]), and is logged with the decision.

use playbook::Playbook;
use playbook::addresses::SUPPRESSION;
use playbook::base::timestamp::{MINUTE_MS, Timestamp};
use playbook::base::value::Name;
use playbook::lawful::needs_consent;
use serde::{Deserialize, Serialize};

/// The customer has no address on the channel.
pub const NO_ADDRESS: &str = "no_address";
/// The address is on a blocklist.
pub const BLOCKLISTED: &str = "blocklisted";
/// A blocklist is older than its `max_age`.
pub const BLOCKLIST_STALE: &str = "blocklist_stale";
/// The lookup failed.
pub const BLOCKLIST_UNAVAILABLE: &str = "blocklist_unavailable";

/// The result of looking up a customer's address on one channel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AddressCheck {
    /// The customer has none.
    Missing,
    /// The store did not answer.
    Failed,
    /// What the blocklists say.
    Found(Listing),
}

/// What the blocklists say of an address.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listing {
    /// The lists that it is on.
    pub lists: Vec<Name>,
    /// Whether it has bounced for good, so that not even service messages go there.
    pub has_bounced: bool,
    /// The lists that are older than their `max_age`.
    pub stale: Vec<Name>,
    /// When the latest STOP was received, if that is why it is on the built-in list. The turn resolves it, so it is not logged.
    #[serde(skip)]
    pub stopped_at: Option<Timestamp>,
}

/// Why a message does not go to an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressObstacle {
    /// There is none.
    Missing,
    /// It is on this list, by its place in the playbook; `None`: the built-in one.
    Listed(Option<u8>),
    /// This list is too old.
    Stale(u8),
    /// The lookup failed.
    Unavailable,
}

impl AddressCheck {
    /// What keeps a message of this purpose from the address.
    pub fn obstacle(&self, channel: &Name, purpose: &str, playbook: &Playbook) -> Option<AddressObstacle> {
        let lists =
            || (0..=u8::MAX).zip(&playbook.blocklists).filter(|(_, list)| list.covers(channel, purpose));
        let is_marketing = needs_consent(purpose);
        let listing = match self {
            AddressCheck::Missing => return Some(AddressObstacle::Missing),
            // A service message to an address that may be dead harms nobody.
            AddressCheck::Failed => {
                return (is_marketing || lists().next().is_some()).then_some(AddressObstacle::Unavailable);
            }
            AddressCheck::Found(listing) => listing,
        };
        if listing.has_bounced || is_marketing && listing.lists.iter().any(|list| **list == *SUPPRESSION) {
            return Some(AddressObstacle::Listed(None));
        }
        if let Some((place, _)) = lists().find(|(_, list)| listing.lists.contains(&list.id)) {
            return Some(AddressObstacle::Listed(Some(place)));
        }
        let stale = lists().find(|(_, list)| is_marketing && listing.stale.contains(&list.id));
        stale.map(|(place, _)| AddressObstacle::Stale(place))
    }
}

impl AddressObstacle {
    /// Its code in decisions, clearances and unsent messages.
    pub fn code(self) -> &'static str {
        match self {
            AddressObstacle::Missing => NO_ADDRESS,
            AddressObstacle::Listed(_) => BLOCKLISTED,
            AddressObstacle::Stale(_) => BLOCKLIST_STALE,
            AddressObstacle::Unavailable => BLOCKLIST_UNAVAILABLE,
        }
    }

    pub fn detail(self, playbook: &Playbook) -> String {
        let id = |place: u8| &*playbook.blocklists[usize::from(place)].id;
        match self {
            AddressObstacle::Missing => "the customer has no usable address on this channel".to_owned(),
            AddressObstacle::Listed(list) => {
                format!("the address is on blocklist {}", list.map_or(SUPPRESSION, id))
            }
            AddressObstacle::Stale(list) => {
                format!("blocklist {} is older than its max_age; import it again", id(list))
            }
            AddressObstacle::Unavailable => "the blocklists could not be read".to_owned(),
        }
    }
}

/// After how long a message that was withheld with this code is tried again; `None`: it does not wait for a blocklist.
pub fn retry_after_ms(code: &str) -> Option<i64> {
    match code {
        BLOCKLIST_UNAVAILABLE => Some(MINUTE_MS / 2),
        // Somebody has to import the list first.
        BLOCKLIST_STALE => Some(5 * MINUTE_MS),
        _ => None,
    }
}
