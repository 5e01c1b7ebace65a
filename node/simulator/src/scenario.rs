//! Scenarios: customers, a timeline of inputs, and the messages and orders that a playbook must send for them.
//!
//! The format is described in docs/reference/scenarios.md.

mod actions;
mod checks;
mod customers;
mod expectations;
mod fields;
mod reader;
mod runner;
mod times;

pub use crate::simulator::GatewayBehaviour;
pub use actions::Action;
pub use reader::read_scenarios;
pub use times::format_offset;

use crate::timeline::Record;
use expectations::Expectation;
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use std::collections::BTreeMap;

/// A scenario that is valid for its playbook.
pub struct Scenario {
    pub name: String,
    pub file: String,
    pub line: u32,
    pub start: Timestamp,
    pub until: Timestamp,
    /// The ids of the customers, by name. An id determines its customer's control groups.
    pub customers: BTreeMap<String, CustomerId>,
    customer_names: BTreeMap<CustomerId, String>,
    /// The customers' initial state, followed by the timeline.
    pub inputs: Vec<Input>,
    expectations: Vec<Expectation>,
}

/// An entry of the timeline.
pub struct Input {
    pub at: Timestamp,
    pub line: u32,
    /// A customer's id or alias; `None` if the action concerns everybody.
    pub customer: Option<CustomerId>,
    pub action: Action,
    description: String,
}

/// The result of running a scenario.
pub struct Report {
    /// Empty if the scenario has passed.
    pub failures: Vec<Mismatch>,
    pub timeline: Vec<Record>,
    /// The times at which the simulated clock stopped.
    pub turn_times: Vec<Timestamp>,
    /// The times at which a node would scan its customers.
    pub scan_times: Vec<Timestamp>,
}

/// An expectation that was not met, an unexpected message or order, or an input that was refused.
#[derive(Debug)]
pub struct Mismatch {
    pub line: u32,
    pub message: String,
}

impl Scenario {
    /// The name under which the scenario declares a customer.
    pub fn customer_name<'a>(&'a self, id: &'a CustomerId) -> &'a str {
        self.customer_names.get(id).map_or(id.as_str(), String::as_str)
    }
}
