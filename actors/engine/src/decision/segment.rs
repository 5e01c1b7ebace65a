//! Whether a customer belongs to a segment: a rule over the customer, without an offer or a moment.

use crate::customer::Customer;
use crate::decision::Basis;
use crate::decision::context::DecisionInputs;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::{Playbook, Rule};

/// Whether membership is unknown: the rule reads tags, and the customer has not consented to profiling in the channel.
pub fn is_hidden(
    rule: &Rule,
    customer: &Customer,
    playbook: &Playbook,
    channel: &Name,
    now: Timestamp,
) -> bool {
    rule.is_profiling() && !customer.consents.permits_profiling(channel, &playbook.default_bases, now)
}

/// Whether the rule holds. Where the customer has not consented to profiling by the channel, tags are not looked at: a rule
/// that needs one does not hold.
pub fn is_in(rule: &Rule, customer: &Customer, playbook: &Playbook, channel: &Name, now: Timestamp) -> bool {
    let basis = match customer.consents.permits_profiling(channel, &playbook.default_bases, now) {
        true => Basis::Full,
        false => Basis::ContextOnly,
    };
    let request = DecisionRequest::plain(Name::clone(channel), Direction::Outbound);
    let facts = DecisionInputs { customer, playbook, request: &request, basis, now, offer: None };
    rule.holds(&facts) == Some(true)
}
