//! Segment membership: a rule evaluated on the customer alone, without an offer or request context.

use crate::effects::Basis;
use crate::profile::context::DecisionInputs;
use crate::state::Customer;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::rules::Scope;
use playbook::{Name, Playbook, Rule, Timestamp};

/// The rule that selects a campaign's customers.
#[derive(Clone, Copy)]
pub struct CampaignSegment<'a> {
    /// `None` selects everybody.
    pub rule: Option<&'a Rule>,
    pub channel: &'a Name,
    /// A notice needs no consent to profiling.
    pub is_notice: bool,
}

/// The result of a segment's rule for one customer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Membership {
    Member,
    Outsider,
    /// An outsider, but only because a value that the rule needs is missing.
    MissingValue,
    /// The rule may not read the customer's tags.
    NoConsent,
}

impl CampaignSegment<'_> {
    /// `None` if the rule may not read the customer's tags.
    pub fn contains(self, customer: &Customer, playbook: &Playbook, now: Timestamp) -> Option<bool> {
        let membership = self.membership(customer, playbook, now);
        (membership != Membership::NoConsent).then_some(membership == Membership::Member)
    }

    pub fn membership(self, customer: &Customer, playbook: &Playbook, now: Timestamp) -> Membership {
        let Some(rule) = self.rule else { return Membership::Member };
        let may_read_tags =
            self.is_notice || customer.consents.permits_profiling(self.channel, playbook, now);
        let basis = if may_read_tags { Basis::Full } else { Basis::ContextOnly };
        let request = DecisionRequest::new(Name::clone(self.channel), Direction::Outbound);
        let inputs = DecisionInputs::new(customer, playbook, &request, basis, now);

        match rule.holds(&inputs) {
            Some(true) => Membership::Member,
            _ if !may_read_tags && rule.is_profiling() => Membership::NoConsent,
            Some(false) => Membership::Outsider,
            None => Membership::MissingValue,
        }
    }
}

/// Whether the rule is true for the customer. Without consent to profiling in the channel, a rule that needs a tag is false.
pub fn is_member(
    rule: &Rule,
    customer: &Customer,
    playbook: &Playbook,
    channel: &Name,
    now: Timestamp,
) -> bool {
    CampaignSegment { rule: Some(rule), channel, is_notice: false }.contains(customer, playbook, now)
        == Some(true)
}

/// Compiles the rule that a run's request carries. `None` if the playbook has lost something that it names.
///
/// This runs in a turn, so the scope has only the tags and audiences that the text may name.
pub(crate) fn compile_run_audience(text: &str, playbook: &Playbook) -> Option<Rule> {
    let tags = playbook.tags.values().filter(|tag| text.contains(&*tag.id));
    let mut scope = Scope::from_tags(&playbook.dictionary, tags).with_zone(playbook.tenant.zone.clone());
    for (id, audience) in &playbook.audiences {
        if text.contains(&**id) {
            scope.add_audience(id, audience);
        }
    }
    Rule::compile(text, &scope).ok()
}
