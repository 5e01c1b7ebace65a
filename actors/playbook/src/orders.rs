//! Fulfilment orders to other systems, such as activating a pass or shipping a phone.
//!
//! For their life cycle, see `engine::customer::orders`.

use super::Formula;
use crate::base::value::Name;

/// An order as the playbook declares it.
#[derive(Clone, Debug)]
pub struct OrderTemplate {
    /// The channel of the fulfilment system.
    pub to: Name,
    /// Payload fields in addition to the standard ones.
    pub data: Vec<(Name, Formula)>,
    pub done_when: DoneWhen,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DoneWhen {
    /// The system has accepted the order.
    Accepted,
    /// The system reports that it is done.
    Reported {
        /// The timeout, counted from when the system accepted the order.
        within_ms: i64,
    },
}

impl OrderTemplate {
    /// The event fields that the payload reads.
    pub fn event_fields(&self) -> impl Iterator<Item = Name> {
        self.data.iter().flat_map(|(_, formula)| formula.reads_data())
    }
}
