//! Fulfilment orders to other systems, such as activating a pass or shipping a phone.
//!
//! For their life cycle, see `engine::customer::orders`.

use super::Formula;
use crate::base::value::Name;

/// An order as the playbook declares it.
#[derive(Clone, Debug)]
pub struct OrderTemplate {
    /// The channel that leads to the system.
    pub to: Name,
    /// Payload fields in addition to the standard ones.
    pub data: Vec<(Name, Formula)>,
    pub done_when: DoneWhen,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DoneWhen {
    /// The system has taken the order.
    Taken,
    /// The system reports that it is done.
    Reported {
        /// From the moment at which it took the order, this long at most.
        within_ms: i64,
    },
}

impl OrderTemplate {
    /// Fields of events that its data names.
    pub fn event_fields(&self) -> impl Iterator<Item = Name> {
        self.data.iter().flat_map(|(_, formula)| formula.reads_data())
    }
}
