//! Merging and unmerging customer state.
//!
//! Protective state (refusals, denials of consent, contacts, recent ids, agents' feedback) is united, and both keep it after an
//! unmerge. Grants return to the customer who gave them, so nobody is contacted on another's consent. Event aggregates are added
//! up; for other attributes the newest value wins. The survivor's values before and after are recorded, so that an unmerge can
//! revert those unchanged since.

use crate::customer::Customer;
use crate::customer::derived_tags::LocalNow;
use crate::customer::feedback::Feedback;
use crate::customer::orders::Order;
use crate::customer::tags::TagVector;
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::{Folding, Playbook, Tag, TagNumber, TagValue};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use std::collections::BTreeSet;

impl Customer {
    /// Merges another customer into this one.
    pub(crate) fn unite(&mut self, other: &Customer, playbook: &Playbook, now: Timestamp) -> MergeUndo {
        self.protect_like(other);
        let grants = self.consents.absorb(other.consents.history().iter());
        self.merge_plans(other);
        if !other.outbox.is_empty() {
            self.outbox.absorb(&other.outbox);
        }
        if !other.experiments.is_empty() {
            self.experiments.absorb(&other.experiments);
        }
        if !other.billing.is_empty() {
            self.billing.absorb(&other.billing);
        }
        if !other.orders().all().is_empty() {
            self.billing.orders.absorb(other.orders());
        }
        self.journeys.absorb(&other.journeys);
        if !other.addresses.is_empty() {
            self.addresses.absorb(&other.addresses);
        }
        if !other.targets.is_empty() {
            self.targets.absorb(&other.targets, now);
        }
        if other.hours.count() > 0 {
            self.hours.absorb(&other.hours);
        }
        if !other.impressions.is_empty() {
            self.impressions.absorb(&other.impressions);
        }
        self.invalidate_recommendations();
        if other.recommendations.presented(now).next().is_some() {
            self.recommendations.absorb_presented(&other.recommendations, now);
        }
        let (mut taken, mut replaced) = (Customer::new(&self.id), Customer::new(&self.id));
        let present = self.local_now(playbook, now);
        for tag in other.tags_known() {
            let as_of = other.known_at(tag);
            if as_of.is_none_or(|as_of| self.derivations.tombstones.supersedes(tag, as_of)) {
                continue;
            }
            replaced.take_tag(self, tag);
            if self.add_tag(other, tag, playbook, &present) {
                taken.take_tag(self, tag);
            } else if as_of > self.known_at(tag) {
                self.take_tag(other, tag);
                taken.take_tag(self, tag);
            } else {
                replaced.take_tag(&taken, tag);
            }
        }
        self.purge_tags_without_basis(playbook, now);
        self.unite_life(other, playbook, [&mut taken, &mut replaced]);
        self.derivations.tombstones.absorb(&other.derivations.tombstones);
        let products: BTreeSet<Name> = other.products.difference(&self.products).cloned().collect();
        if !products.is_empty() {
            self.products.extend(products.iter().cloned());
        }
        MergeUndo {
            taken: ByteBuf::from(taken.encode()),
            replaced: ByteBuf::from(replaced.encode()),
            products,
            owned: (*other.products).clone(),
            grants,
        }
    }

    /// Reverts the merged values that are unchanged since. Returns the other customer's products that were dropped while merged.
    pub(crate) fn give_up(&mut self, over: &MergeUndo, stacked: &mut [&mut MergeUndo]) -> Vec<Name> {
        self.invalidate_recommendations();
        self.consents.deactivate(&over.grants);
        let (Some(taken), Some(replaced)) = (over.taken(&self.id), over.replaced(&self.id)) else {
            return Vec::new();
        };
        if self.lifecycle == taken.lifecycle {
            *self.lifecycle = (*replaced.lifecycle).clone();
        }
        for later in stacked.iter_mut() {
            later.forget_replaced_life(&self.id, &taken, &replaced);
        }
        for tag in taken.tags_known() {
            if self.has_like(&taken, tag) {
                self.take_tag(&replaced, tag);
            }
            // A later merge may have replaced what this one took: it must not come back from there.
            for later in stacked.iter_mut() {
                later.forget_replaced(&self.id, &taken, &replaced, tag);
            }
        }
        let lost = over.owned.iter().filter(|product| !self.products.contains(*product)).cloned().collect();
        for product in &over.products {
            self.products.remove(product);
        }
        lost
    }

    /// On unmerge, copies the survivor's protective state. `grants` were given under this customer's ids.
    pub(crate) fn leave(&mut self, survivor: &Customer, grants: &[ConsentRecord], lost: &[Name]) {
        self.protect_like(survivor);
        let denials = survivor.consents.history().iter().filter(|one| one.state != ConsentState::Granted);
        self.consents.absorb(denials.chain(grants));
        self.restore_plans(survivor);
        if !self.outbox.is_empty() {
            // The survivor has it, and sends it.
            self.outbox.clear_pending();
        }
        if !self.billing.is_empty() {
            self.billing.clear_after_unmerge();
        }
        if self.orders().all().iter().any(Order::is_open) {
            self.billing.orders.clear_after_unmerge();
        }
        if !self.targets.is_empty() {
            // The survivor may have been paid for them.
            self.targets.0.clear();
        }
        self.journeys.split_from(&survivor.journeys);
        self.invalidate_recommendations();
        for product in lost {
            self.products.remove(product);
        }
    }

    fn protect_like(&mut self, other: &Customer) {
        self.refusals.absorb(&other.refusals);
        self.contacts.absorb(&other.contacts);
        if !other.overrides.all().is_empty() {
            self.overrides.absorb(&other.overrides);
        }
        self.recent.absorb(&other.recent);
        if *other.feedback != Feedback::default() {
            self.feedback.absorb(&other.feedback);
        }
        *self.decision_count = (*self.decision_count).max(*other.decision_count);
    }

    /// Combines a tag that is computed only from events. Returns whether it did.
    fn add_tag(&mut self, other: &Customer, tag: TagNumber, playbook: &Playbook, present: &LocalNow) -> bool {
        let Some(declared) = playbook.tags.get(&tag) else { return false };
        let Some(derived) = &declared.derived else { return self.add_number(other, declared, playbook) };
        let adds_up = self.derivations.can_merge_tag(&other.derivations, tag, derived);
        if adds_up {
            self.derivations.merge_tag(&other.derivations, tag, derived, present);
            self.refresh_derived(declared, present);
        }
        adds_up
    }

    /// Combines numbers that events only ever accumulate, with a single operation.
    fn add_number(&mut self, other: &Customer, tag: &Tag, playbook: &Playbook) -> bool {
        let (Some(ours), Some(theirs)) = (self.tags.get(tag.number), other.tags.get(tag.number)) else {
            return false;
        };
        let newer = if theirs.as_of > ours.as_of { (other, theirs) } else { (&*self, ours) };
        let source = Name::clone(newer.0.tags.source(newer.1));
        let fold = |one: f64, another: f64| match playbook.only_folding(tag.number) {
            Some(Folding::Add) => Some(one + another),
            Some(Folding::Max) => Some(one.max(another)),
            Some(Folding::Min) => Some(one.min(another)),
            Some(Folding::Take) | None => None,
        };
        let value = match (&ours.value, &theirs.value) {
            (TagValue::Int(one), TagValue::Int(another)) => {
                fold(*one as f64, *another as f64).map(|sum| TagValue::Int(sum.round() as i64))
            }
            (TagValue::Number(one), TagValue::Number(another)) => {
                fold(*one, *another).filter(|sum| sum.is_finite()).map(TagValue::Number)
            }
            _ => None,
        };
        let (Some(value), as_of) = (value, newer.1.as_of) else { return false };
        self.tags.put(tag.number, value, as_of, &source);
        true
    }

    /// Merges the life-cycle histories and updates the stage.
    fn unite_life(&mut self, other: &Customer, playbook: &Playbook, noted: [&mut Customer; 2]) {
        let [taken, replaced] = noted;
        *replaced.lifecycle = (*self.lifecycle).clone();
        let united = self.lifecycle.merged(&other.lifecycle);
        if united != *self.lifecycle {
            *self.lifecycle = united;
        }
        *taken.lifecycle = (*self.lifecycle).clone();
        let Some(cycle) = &playbook.life_cycle else { return };
        if !taken.tags_known().contains(&cycle.tag) {
            replaced.take_tag(self, cycle.tag);
        }
        self.write_stage_tag(cycle, playbook);
        taken.take_tag(self, cycle.tag);
    }

    fn tags_known(&self) -> BTreeSet<TagNumber> {
        self.tags.iter().map(|entry| entry.number).chain(self.derivations.tags()).collect()
    }

    /// The tag's latest update time.
    fn known_at(&self, tag: TagNumber) -> Option<Timestamp> {
        let as_of = self.tags.get(tag).map(|entry| entry.as_of);
        as_of.max(self.derivations.newest(tag))
    }

    /// Whether both have the same state for a tag. Time-dependent tags are compared by their aggregation state.
    fn has_like(&self, other: &Customer, tag: TagNumber) -> bool {
        let derived = other.derivations.tags().any(|kept| kept == tag);
        let value = |tags: &TagVector| {
            tags.get(tag).map(|entry| (entry.value.clone(), entry.as_of, Name::clone(tags.source(entry))))
        };
        self.derivations.has_same_state(&other.derivations, tag)
            && (derived || value(&self.tags) == value(&other.tags))
    }

    /// Copies the tag, or its absence, from `other`.
    fn take_tag(&mut self, other: &Customer, tag: TagNumber) {
        match other.tags.get(tag) {
            Some(entry) => {
                self.tags.put(tag, entry.value.clone(), entry.as_of, &Name::clone(other.tags.source(entry)));
            }
            None => {
                self.tags.remove(tag, Timestamp::from_ms(i64::MAX));
            }
        }
        self.derivations.copy_tag_from(&other.derivations, tag);
    }
}

/// The undo record of a merge.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct MergeUndo {
    /// The merged tags, aggregation state and life cycle, encoded as an otherwise empty customer.
    taken: ByteBuf,
    /// The survivor's previous values of the same.
    replaced: ByteBuf,
    /// Products that only the other had.
    products: BTreeSet<Name>,
    /// All products of the other.
    owned: BTreeSet<Name>,
    /// Consents that only the other gave: before, or under its own ids since.
    #[serde(default)]
    grants: Vec<ConsentRecord>,
}

impl MergeUndo {
    /// Consents that only the merged customer gave.
    pub(crate) fn grants(&self) -> &[ConsentRecord] {
        &self.grants
    }

    /// Records consents given under the merged customer's ids.
    pub(crate) fn record_grants(&mut self, grants: Vec<ConsentRecord>) {
        self.grants.extend(grants);
    }

    fn taken(&self, id: &CustomerId) -> Option<Customer> {
        Customer::decode(id, &self.taken).ok()
    }

    fn replaced(&self, id: &CustomerId) -> Option<Customer> {
        Customer::decode(id, &self.replaced).ok()
    }

    fn forget_replaced_life(&mut self, id: &CustomerId, taken: &Customer, instead: &Customer) {
        let Some(mut replaced) = self.replaced(id) else { return };
        if replaced.lifecycle == taken.lifecycle {
            *replaced.lifecycle = (*instead.lifecycle).clone();
            self.replaced = ByteBuf::from(replaced.encode());
        }
    }

    fn forget_replaced(&mut self, id: &CustomerId, taken: &Customer, instead: &Customer, tag: TagNumber) {
        let Some(mut replaced) = self.replaced(id) else { return };
        if replaced.known_at(tag).is_some() && replaced.has_like(taken, tag) {
            replaced.take_tag(instead, tag);
            self.replaced = ByteBuf::from(replaced.encode());
        }
    }
}
