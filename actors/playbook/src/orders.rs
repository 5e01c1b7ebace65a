//! What other systems are told to do: activate a pass, stop a transfer, send a phone.
//!
//! What becomes of an order is in `engine::customer::orders`.

use super::Formula;
use crate::base::value::Name;

/// An order as the playbook declares it.
#[derive(Debug)]
pub struct OrderTemplate {
    /// The channel that leads to the system.
    pub to: Name,
    /// What the system is told beside what every order says, by field.
    pub data: Vec<(Name, Formula)>,
    /// What counts as done.
    pub done_when: DoneWhen,
}

/// What counts as done.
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
