//! Segment membership: a rule evaluated on the customer alone, without an offer or request context.

use crate::customer::Customer;
use crate::decision::Basis;
use crate::decision::context::DecisionInputs;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::{Playbook, Rule};

/// Whether membership is unknown: the rule reads tags, and the customer has not consented to profiling in the channel.
pub fn lacks_profiling_consent(
    rule: &Rule,
    customer: &Customer,
    playbook: &Playbook,
    channel: &Name,
    now: Timestamp,
) -> bool {
    rule.is_profiling() && !customer.consents.permits_profiling(channel, &playbook.default_bases, now)
}

/// Whether the rule is true for the customer. Without consent to profiling in the channel, a rule that needs a tag is false.
pub fn is_member(
    rule: &Rule,
    customer: &Customer,
    playbook: &Playbook,
    channel: &Name,
    now: Timestamp,
) -> bool {
    let basis = if customer.consents.permits_profiling(channel, &playbook.default_bases, now) {
        Basis::Full
    } else {
        Basis::ContextOnly
    };
    let request = DecisionRequest::new(Name::clone(channel), Direction::Outbound);
    let inputs = DecisionInputs { customer, playbook, request: &request, basis, now, offer: None };
    rule.holds(&inputs) == Some(true)
}
