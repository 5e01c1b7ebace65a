//! The places of parked messages and orders in their channels' backlogs. See [`crate::sending::deferral::parking`].

use crate::state::{Contact, ContactHistory, Order, OrderState, Retried, Section, WaitingMessage};
use playbook::base::origin::Origin;
use playbook::lawful::is_service;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

playbook::string_enum! {
    /// A channel's backlogs, the most urgent first. Since `ClusterVersion::V4`.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum Lane {
        Regulatory = "regulatory",
        /// Also orders and billing instructions.
        Service = "service",
        Marketing = "marketing",
    }
}

impl Lane {
    pub fn of_purpose(purpose: &str) -> Lane {
        match purpose {
            "regulatory" => Lane::Regulatory,
            _ if is_service(purpose) => Lane::Service,
            _ => Lane::Marketing,
        }
    }
}

/// A place in a backlog. Since `ClusterVersion::V4`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Place {
    pub channel: Name,
    pub lane: Lane,
    /// When the wait ends at the latest. A backlog is sent in this order.
    pub until: Timestamp,
}

/// A customer's places, each with the group of what is parked there.
pub type Places = BTreeMap<Place, ProbeGroup>;

/// The groups that take turns at probing a gateway that is down, so that the bad recipients of one can't block the others.
/// Since `ClusterVersion::V5`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ProbeGroup {
    /// The messages of a campaign run, also through its journey.
    Run(Name),
    /// The messages of this journey, or else with this purpose.
    Messages(Name),
    /// Also billing instructions.
    Orders,
    /// Whatever has failed before, and was certainly not sent.
    Failed,
    /// Whatever may have been sent.
    InDoubt,
    /// Whatever has also failed in a retry that was no probe, and so probably has a bad recipient.
    FailedAgain,
    /// The places that were read from the store.
    Unknown,
}

impl ProbeGroup {
    /// The group of a message that has never failed.
    pub fn of_contact(contact: &Contact) -> Self {
        let origin = contact.origin.as_ref();
        if let Some(round) = origin.and_then(Origin::run) {
            return ProbeGroup::Run(Name::clone(&round.run));
        }
        let journey = origin.and_then(Origin::step).map(|(journey, _)| journey);
        ProbeGroup::Messages(Name::clone(journey.unwrap_or(&contact.purpose)))
    }

    pub fn has_failed(&self) -> bool {
        matches!(self, ProbeGroup::Failed | ProbeGroup::InDoubt | ProbeGroup::FailedAgain)
    }
}

/// The terms on which a channel has admitted an attempt. Since `ClusterVersion::V5`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    pub group: ProbeGroup,
    pub is_probe: bool,
    /// Nobody waits for it, so urgent messages overtake it in the queue. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_backlog: bool,
}

impl WaitingMessage {
    pub fn is_parked(&self) -> bool {
        self.attempts().status.wait.is_parked()
    }

    /// `None` unless it is parked.
    pub(crate) fn place(&self, contacts: &Section<ContactHistory>) -> Option<(Place, ProbeGroup)> {
        let contact = self.is_parked().then(|| contacts.get(&self.contact_id))??;
        let lane = Lane::of_purpose(&contact.purpose);
        let place = Place { channel: Name::clone(&contact.channel), lane, until: self.next_at };
        Some((place, self.attempts().probe_group(ProbeGroup::of_contact(contact))))
    }
}

impl Order {
    /// `None` unless it is parked.
    pub(crate) fn place(&self) -> Option<(Place, ProbeGroup)> {
        let until = self.next_at.filter(|_| self.state == OrderState::Waiting)?;
        let attempts = Some(self.attempts()).filter(|attempts| attempts.status.wait.is_parked())?;
        let place = Place { channel: Name::clone(&self.channel), lane: Lane::Service, until };
        Some((place, attempts.probe_group(ProbeGroup::Orders)))
    }
}
