//! The places of parked messages and orders in their channels' backlogs. See [`crate::sending::deferral::parking`].

use crate::state::{ContactHistory, DeliveryState, Order, OrderState, Section, WaitingMessage};
use playbook::lawful::is_service;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};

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

playbook::string_enum! {
    /// Why a channel takes no message now. As the last error, the text marks a message as parked, so it must never change.
    /// Since `ClusterVersion::V4`; earlier releases take it for the error of an attempt.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Congestion {
        Busy = "it waited for room in its channel's queue",
        Down = "it waited for its gateway to recover",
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

impl WaitingMessage {
    pub fn is_parked(&self) -> bool {
        self.state != DeliveryState::InFlight
            && self.last_error.as_deref().and_then(Congestion::from_name).is_some()
    }

    /// `None` unless it is parked.
    pub(crate) fn place(&self, contacts: &Section<ContactHistory>) -> Option<Place> {
        let contact = self.is_parked().then(|| contacts.get(&self.contact_id))??;
        let lane = Lane::of_purpose(&contact.purpose);
        Some(Place { channel: Name::clone(&contact.channel), lane, until: self.next_at })
    }
}

impl Order {
    /// `None` unless it is parked.
    pub(crate) fn place(&self) -> Option<Place> {
        Congestion::from_name(self.reason.as_deref()?)?;
        let until = self.next_at.filter(|_| self.state == OrderState::Waiting)?;
        Some(Place { channel: Name::clone(&self.channel), lane: Lane::Service, until })
    }
}
