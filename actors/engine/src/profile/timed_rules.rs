//! Evaluates the rules of moves for another time than now, and tells a change that makes one true from the mere passing of time.
//!
//! The rules read a small copy of the customer, so that its windows and computed tags can be advanced to any time.

use crate::state::Customer;
use playbook::life_cycle::TimeInputs;
use playbook::rules::PastResponse;
use playbook::{Name, Playbook, RuleInputs, StageTransition, TagNumber, TagValue, Timestamp};

/// The transitions whose rules held before a change, as a bit for each index. `None` if the change touches none of their inputs.
#[derive(Clone, Copy)]
pub(crate) struct HeldBefore(pub(super) Option<u64>);

/// A customer as the rules of moves read it at some time.
pub(super) struct StateAt<'a> {
    customer: &'a Customer,
    tags: Customer,
    playbook: &'a Playbook,
    at: Timestamp,
}

impl Customer {
    /// Call it before a change that is dated `at`.
    pub(crate) fn timed_rules_before(
        &self,
        playbook: &Playbook,
        at: Timestamp,
        is_affected: impl FnOnce(&TimeInputs) -> bool,
    ) -> HeldBefore {
        let Some((lifecycle, inputs)) = playbook.stage_rounds().filter(|(_, inputs)| is_affected(inputs))
        else {
            return HeldBefore(None);
        };
        let at = self.lifecycle.stage().map_or(at, |stage| at.max(stage.since));
        let state = self.state_at(at, inputs, playbook);
        let transitions = lifecycle.transitions.iter().enumerate();
        let held =
            transitions.filter(|(_, transition)| transition.depends_on_time && state.meets(transition));
        HeldBefore(Some(held.fold(0, |bits, (ix, _)| bits | 1 << ix)))
    }

    /// Whether the rule holds for a change that is dated `at`, and not through time alone: the change has made it true, or it was true when
    /// its inputs were new. If the stage began later, it must hold then too.
    pub(super) fn is_true_by_change(
        &self,
        (ix, transition): (usize, &StageTransition),
        before: HeldBefore,
        at: Timestamp,
        playbook: &Playbook,
    ) -> bool {
        let Some((_, inputs)) = playbook.stage_rounds() else { return false };
        let holds_at = |at| self.state_at(at, inputs, playbook).meets(transition);
        let is_new = before.0.is_some_and(|bits| bits & 1 << ix == 0);
        let since = self.lifecycle.stage().map(|stage| stage.since).filter(|since| *since > at);
        holds_at(at)
            && since.is_none_or(holds_at)
            && (is_new || self.oldest_input(transition, playbook).is_some_and(holds_at))
    }

    /// The earliest time that an input of the rule has as its date or its value.
    fn oldest_input(&self, transition: &StageTransition, playbook: &Playbook) -> Option<Timestamp> {
        let times = |tag: TagNumber| {
            let entry = self.tags.get(tag);
            let value =
                entry.and_then(|entry| if let TagValue::Time(at) = entry.value { Some(at) } else { None });
            let stored = entry.filter(|_| self.tags.transient_entry(tag).is_none());
            [stored.map(|entry| entry.as_of), value, self.derivations.newest(tag)]
        };
        playbook
            .with_sources(transition.when.as_ref()?.reads_tags())
            .into_iter()
            .flat_map(times)
            .flatten()
            .min()
    }

    pub(super) fn state_at<'a>(
        &'a self,
        at: Timestamp,
        inputs: &TimeInputs,
        playbook: &'a Playbook,
    ) -> StateAt<'a> {
        let tags = self.copy_tags_into(Customer::new(&self.id), inputs.needed_tags.iter().copied());
        StateAt::new(self, tags, playbook, at)
    }

    /// Copies the stored state of these tags. What is computed on reading is left out.
    pub(super) fn copy_tags_into(
        &self,
        mut copy: Customer,
        tags: impl Iterator<Item = TagNumber>,
    ) -> Customer {
        for tag in tags {
            if let Some(entry) = self.tags.get(tag).filter(|_| self.tags.transient_entry(tag).is_none()) {
                copy.tags.put(tag, entry.value.clone(), entry.as_of, &Name::clone(self.tags.source(entry)));
            }
            copy.derivations.copy_tag_from(&self.derivations, tag);
        }
        copy
    }
}

impl<'a> StateAt<'a> {
    /// Products, responses and consents are those of `customer`.
    pub(super) fn new(
        customer: &'a Customer,
        mut tags: Customer,
        playbook: &'a Playbook,
        at: Timestamp,
    ) -> Self {
        tags.consents = customer.consents.clone();
        tags.as_profile().refresh_consents_and_tags(playbook, at);
        StateAt { customer, tags, playbook, at }
    }

    pub(super) fn meets(&self, transition: &StageTransition) -> bool {
        transition.when.as_ref().is_none_or(|when| when.holds(self) == Some(true))
    }
}

impl RuleInputs for StateAt<'_> {
    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        self.tags.fresh_tag(tag, self.playbook, self.at)
    }

    fn event_time(&self) -> Option<Timestamp> {
        Some(self.at)
    }

    fn owns(&self, product: &str) -> bool {
        self.customer.owns(product, self.playbook, self.at)
    }

    fn responded(&self, past: &PastResponse) -> Option<bool> {
        Some(self.customer.refusals.has_response(past, self.at))
    }

    fn zone(&self) -> Option<jiff::tz::TimeZone> {
        Some(self.customer.zone(self.playbook, self.at))
    }

    fn now(&self) -> Timestamp {
        self.at
    }
}
