//! What a turn reads besides the customer's state: the playbook, the time, quotas and lookups, and the events and responses that
//! several areas handle.

pub mod addresses;
pub mod event;
pub mod response;
pub(crate) mod idempotency;

// The types that most areas use.
pub(crate) use addresses::AddressCheck;
pub(crate) use event::{Event, EventOutcome};
pub(crate) use response::{Response, ResponseTarget, TextReply};

use crate::inputs::addresses::AddressLookups;
use crate::state::sending::parking::{Admission, Lane, ProbeGroup};
use crate::state::{Unit, WaitReason};
use learning::active::PlaybookState;
use playbook::base::version::ClusterVersion;
use playbook::{Name, OrderTemplate, Timestamp};
use serde::Deserialize;
use serde::Serialize;

/// A turn's inputs besides the customer and the command.
#[derive(Clone, Copy, Debug)]
pub struct Turn<'a> {
    pub active: &'a PlaybookState,
    pub now: Timestamp,
    /// The customer's encoded state before the turn; empty for a new customer.
    pub before: &'a [u8],
    /// Quotas that are nearly or fully exhausted. All others are assumed to suffice.
    pub units_left: &'a [UnitsLeft],
    /// Blocklist lookups for the customer's addresses. `None` where nothing is sent; the blocklists then count as empty.
    pub addresses: Option<&'a AddressLookups>,
    /// With `None`, every channel has room.
    pub channels: Option<&'a dyn ChannelState>,
    /// The cluster version, which selects the formats that the turn writes and the revision of its decisions.
    pub version: ClusterVersion,
    /// The event or response that journeys are reacting to. The engine sets it.
    pub trigger: Option<Trigger>,
    /// The engine sets it.
    pub lateness: event::Lateness,
    /// The number of the link through which the call came, if it named another id of the customer. The engine sets it.
    pub link_number: Option<u64>,
}

impl<'a> Turn<'a> {
    /// A turn of a new customer, with enough of every quota and empty blocklists.
    pub fn new(active: &'a PlaybookState, now: Timestamp, version: ClusterVersion) -> Self {
        Turn {
            active,
            now,
            before: &[],
            units_left: &[],
            addresses: None,
            channels: None,
            version,
            trigger: None,
            lateness: event::Lateness::Timely,
            link_number: None,
        }
    }

    /// Whether this unit's quota has none left.
    pub(crate) fn is_exhausted(&self, unit: &Unit) -> bool {
        self.units_left.iter().any(|quota| quota.units == 0 && quota.name == unit.name())
    }
}

/// What the node knows about its channels' queues.
pub trait ChannelState: std::fmt::Debug {
    /// Lets an attempt be dispatched now.
    ///
    /// # Errors
    /// Why it has to wait.
    fn admit(&self, channel: &Name, lane: Lane, group: ProbeGroup) -> Result<Admission, WaitReason>;

    /// Whether the node still expects the result of this attempt.
    fn is_outstanding(&self, key: &str, attempt: u32) -> bool;
}

/// An order's template: in the playbook, or else as it was removed with its offer.
pub(crate) fn find_template<'a>(
    order: &Name,
    offer: Option<&Name>,
    turn: Turn<'a>,
) -> Option<&'a OrderTemplate> {
    let active = turn.active;
    active.playbook.orders.get(order).or_else(|| active.definitions.offer(offer?)?.orders.get(order))
}

/// The event or acceptance that leads to an order.
#[derive(Clone, Copy, Debug)]
pub struct Trigger {
    /// Its own time, by which limits count.
    pub at: Timestamp,
    pub is_order_result: bool,
}

impl Trigger {
    pub(crate) fn new(at: Timestamp) -> Self {
        Trigger { at, is_order_result: false }
    }
}

/// The remaining units of a quota in one window, as given to a decision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitsLeft {
    /// Identifies the quota and the window; see [`Unit::name`].
    pub name: Name,
    /// The number of units available to this decision.
    pub units: u32,
}
