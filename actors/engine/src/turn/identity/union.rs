//! Merging and unmerging customer state.
//!
//! Protective state (refusals, denials of consent, contacts, recent ids, agents' feedback) is combined, and both keep it after an
//! unmerge. Grants return to the customer who gave them, so nobody is contacted on another's consent. Event aggregates are added
//! up; for other attributes the newest value wins. The survivor's values before and after are recorded, so that an unmerge can
//! revert those unchanged since.

use crate::inputs::Turn;
use crate::state::journey::UNMERGED;
use crate::state::profile::merges::MergeUndo;
use crate::state::profile::tags::TagVector;
use crate::state::sending::feedback::Feedback;
use crate::state::{Customer, LocalNow, Plans, Section};
use playbook::base::arithmetic::Arithmetic;
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::base::customer_id::CustomerId;
use playbook::{FoldOp, Name, Playbook, Tag, TagNumber, TagValue, Timestamp};
use serde_bytes::ByteBuf;
use std::collections::BTreeSet;

impl Customer {
    /// Merges another customer into this one, except for its journeys.
    pub(crate) fn merge_from(&mut self, other: &Customer, playbook: &Playbook, now: Timestamp) -> MergeUndo {
        self.absorb_protective_state(other);
        // Their inputs are of one customer, and their labels would be of both.
        self.frozen_rows = Section::default();
        let grants = self.consents.absorb(other.consents.history().iter());
        self.merge_plans(other);
        if !other.outbox.is_empty() {
            self.outbox.absorb(&other.outbox);
        }
        if !other.billing.is_empty() {
            self.billing.absorb(&other.billing);
        }
        if !other.orders().all().is_empty() {
            self.billing.orders.absorb(other.orders());
        }
        if !other.billing.ledger.is_empty() {
            self.billing.ledger.absorb(&other.billing.ledger);
        }
        if !other.addresses.is_empty() {
            self.addresses.absorb(&other.addresses);
        }
        if !other.targets.is_empty() {
            self.targets.absorb(&other.targets, now);
        }
        if !other.promises.is_empty() {
            self.promises.absorb(&other.promises);
        }
        if other.hours.count() > 0 {
            self.hours.absorb(&other.hours);
        }
        if !other.impressions.is_empty() {
            self.impressions.absorb(&other.impressions);
        }
        self.as_offers().invalidate_recommendations();
        if other.recommendations.presented(now).next().is_some() {
            self.recommendations.absorb_presented(&other.recommendations, now);
        }
        let mut merged = Customer::new(&self.id);
        let mut replaced = Customer::new(&self.id);
        let local_now = self.local_now(playbook, now);
        for tag in other.stored_tag_numbers() {
            let as_of = other.tag_updated_at(tag);
            if as_of.is_none_or(|as_of| self.derivations.tombstones.supersedes(tag, as_of)) {
                continue;
            }
            replaced.copy_tag_from(self, tag);
            if self.combine_tag(other, tag, playbook, &local_now) {
                merged.copy_tag_from(self, tag);
            } else if as_of > self.tag_updated_at(tag) {
                self.copy_tag_from(other, tag);
                merged.copy_tag_from(self, tag);
            } else {
                replaced.copy_tag_from(&merged, tag);
            }
        }
        self.as_profile().purge_tags_without_basis(playbook, now);
        self.merge_lifecycle(other, playbook, [&mut merged, &mut replaced]);
        self.merge_history(other, [&mut merged, &mut replaced], now);
        self.derivations.tombstones.absorb(&other.derivations.tombstones);
        let products: BTreeSet<Name> = other.products.difference(&self.products).cloned().collect();
        if !products.is_empty() {
            self.products.extend(products.iter().cloned());
        }
        MergeUndo {
            merged: ByteBuf::from(merged.encode()),
            replaced: ByteBuf::from(replaced.encode()),
            products,
            owned: other.reported_products(now).cloned().collect(),
            grants,
            work: None,
        }
    }

    /// Reverts the merged values that are unchanged since. Returns the other customer's products that were dropped while merged.
    pub(crate) fn revert_merge(
        &mut self,
        undo: &MergeUndo,
        other_undos: &mut [&mut MergeUndo],
        turn: Turn<'_>,
    ) -> Vec<Name> {
        self.as_offers().invalidate_recommendations();
        self.consents.deactivate(&undo.grants);
        self.frozen_rows = Section::default();
        let (Some(merged), Some(replaced)) = (undo.merged(&self.id), undo.replaced(&self.id)) else {
            return Vec::new();
        };
        if self.lifecycle == merged.lifecycle {
            *self.lifecycle = (*replaced.lifecycle).clone();
        }
        for later in other_undos.iter_mut() {
            later.rebase_lifecycle(&self.id, &merged, &replaced);
        }
        for tag in &merged.stored_tag_numbers() | &replaced.stored_tag_numbers() {
            if self.has_same_tag(&merged, tag) {
                self.copy_tag_from(&replaced, tag);
            }
            // A later merge may have replaced this merge's value. Undoing that merge must not restore it.
            for later in other_undos.iter_mut() {
                later.rebase_tag(&self.id, &merged, &replaced, tag);
            }
        }
        let removed_products =
            undo.owned.iter().filter(|product| !self.is_reported_owner(product, turn.now)).cloned().collect();
        self.revert_holdings(undo, [&merged, &replaced], other_undos, turn);
        self.revert_history(&merged, &replaced, other_undos);
        for product in &undo.products {
            self.products.remove(product);
        }
        removed_products
    }

    /// On unmerge, copies the survivor's protective state. `grants` were given under this customer's ids.
    pub(crate) fn split_from(
        &mut self,
        survivor: &Customer,
        grants: &[ConsentRecord],
        removed_products: &[Name],
        now: Timestamp,
    ) {
        self.absorb_protective_state(survivor);
        let denials =
            survivor.consents.history().iter().filter(|record| record.state != ConsentState::Granted);
        self.consents.absorb(denials.chain(grants));
        self.restore_plans(survivor);
        if !self.outbox.is_empty() {
            self.outbox.clear_pending();
        }
        if !self.billing.is_empty() {
            self.billing.clear_after_unmerge();
        }
        if !self.orders().all().is_empty() {
            self.billing.ledger.sales.clear();
            self.billing.orders.clear_after_unmerge();
        }
        if !self.targets.is_empty() {
            // The survivor may already have been rewarded for these targets.
            self.targets.0.clear();
        }
        if !self.promises.is_empty() {
            // The survivor holds their reservations.
            self.promises.0.clear();
        }
        for instance in std::mem::take(&mut self.journeys.running) {
            self.journeys.end_unfinished(instance, UNMERGED);
        }
        self.as_offers().invalidate_recommendations();
        if !survivor.holdings.is_empty() {
            self.as_profile().convert_to_holdings();
        }
        for product in removed_products {
            self.holdings.end_like(&survivor.holdings, product, now);
            self.products.remove(product);
            if let Some(time) = survivor.ownership_times.products.get(product) {
                self.ownership_times.record(product, *time);
            }
        }
    }

    fn absorb_protective_state(&mut self, other: &Customer) {
        self.refusals.absorb(&other.refusals);
        self.contacts.absorb(&other.contacts);
        self.consents.absorb_unreported(&other.consents);
        if !other.first_places.is_empty() {
            self.first_places.absorb(&other.first_places);
        }
        if !other.overrides.all().is_empty() {
            self.overrides.absorb(&other.overrides);
        }
        if !other.retirements.is_empty() {
            self.retirements.absorb(&other.retirements);
        }
        self.recent.absorb(&other.recent);
        if *other.feedback != Feedback::default() {
            self.feedback.absorb(&other.feedback);
        }
        *self.decision_count = (*self.decision_count).max(*other.decision_count);
    }

    /// Combines a tag that is computed only from events. Returns whether it did.
    fn combine_tag(
        &mut self,
        other: &Customer,
        tag: TagNumber,
        playbook: &Playbook,
        local_now: &LocalNow,
    ) -> bool {
        let Some(declared) = playbook.tags.get(&tag) else { return false };
        let Some(derived) = &declared.derived else { return self.combine_number(other, declared, playbook) };
        let is_mergeable = self.derivations.can_merge_tag(&other.derivations, tag, derived);
        if is_mergeable {
            self.derivations.merge_tag(&other.derivations, tag, derived, local_now);
            self.as_profile().refresh_derived(declared, playbook, local_now);
        }
        is_mergeable
    }

    /// Combines numbers that events only ever accumulate, with a single operation.
    fn combine_number(&mut self, other: &Customer, tag: &Tag, playbook: &Playbook) -> bool {
        let (Some(ours), Some(theirs)) = (self.tags.get(tag.number), other.tags.get(tag.number)) else {
            return false;
        };
        let newer = if theirs.as_of > ours.as_of { (other, theirs) } else { (&*self, ours) };
        let source = Name::clone(newer.0.tags.source(newer.1));
        let fold = |left: f64, right: f64| match playbook.sole_fold_op(tag.number) {
            Some(FoldOp::Add) => Some(Arithmetic::Decimal.sum(left, right)),
            Some(FoldOp::Max) => Some(left.max(right)),
            Some(FoldOp::Min) => Some(left.min(right)),
            Some(FoldOp::Take) | None => None,
        };
        let value = match (&ours.value, &theirs.value) {
            (TagValue::Int(left), TagValue::Int(right)) => {
                fold(*left as f64, *right as f64).map(|sum| TagValue::Int(sum.round() as i64))
            }
            (TagValue::Time(left), TagValue::Time(right)) => fold(left.ms() as f64, right.ms() as f64)
                .map(|ms| TagValue::Time(Timestamp::from_ms(ms as i64))),
            (TagValue::Number(left), TagValue::Number(right)) => {
                fold(*left, *right).filter(|sum| sum.is_finite()).map(TagValue::Number)
            }
            _ => None,
        };
        let (Some(value), as_of) = (value, newer.1.as_of) else { return false };
        self.tags.put(tag.number, value, as_of, &source);
        true
    }

    /// Merges the life-cycle histories and updates the stage.
    fn merge_lifecycle(&mut self, other: &Customer, playbook: &Playbook, undo_states: [&mut Customer; 2]) {
        let [merged, replaced] = undo_states;
        *replaced.lifecycle = (*self.lifecycle).clone();
        let combined = self.lifecycle.merged(&other.lifecycle);
        if combined != *self.lifecycle {
            *self.lifecycle = combined;
        }
        *merged.lifecycle = (*self.lifecycle).clone();
        let Some(lifecycle) = &playbook.life_cycle else { return };
        if !merged.stored_tag_numbers().contains(&lifecycle.tag) {
            replaced.copy_tag_from(self, lifecycle.tag);
        }
        self.as_profile().write_stage_tag(lifecycle, playbook);
        merged.copy_tag_from(self, lifecycle.tag);
    }

    fn stored_tag_numbers(&self) -> BTreeSet<TagNumber> {
        self.tags.iter().map(|entry| entry.number).chain(self.derivations.tags()).collect()
    }

    /// The tag's latest update time.
    fn tag_updated_at(&self, tag: TagNumber) -> Option<Timestamp> {
        let as_of = self.tags.get(tag).map(|entry| entry.as_of);
        as_of.max(self.derivations.newest(tag))
    }

    /// Whether both have the same state for a tag. Time-dependent tags are compared by their aggregation state.
    fn has_same_tag(&self, other: &Customer, tag: TagNumber) -> bool {
        let is_derived = other.derivations.tags().any(|stored| stored == tag);
        self.derivations.has_same_state(&other.derivations, tag)
            && (is_derived || self.has_same_value(other, tag))
    }

    pub(super) fn has_same_value(&self, other: &Customer, tag: TagNumber) -> bool {
        let value = |tags: &TagVector| {
            tags.get(tag).map(|entry| (entry.value.clone(), entry.as_of, Name::clone(tags.source(entry))))
        };
        value(&self.tags) == value(&other.tags)
    }

    /// Copies the tag, or its absence, from `other`.
    pub(super) fn copy_tag_from(&mut self, other: &Customer, tag: TagNumber) {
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

    /// Adopts a merged customer's plans.
    pub(crate) fn merge_plans(&mut self, other: &Customer) {
        if other.plans.0 != Plans::default() {
            self.plans.absorb_presented(&other.plans);
            self.plans.absorb(&other.plans, |holder| other.owns_id(holder));
        }
    }

    /// On unmerge, copies the changes to this customer's plans back from the survivor.
    pub(crate) fn restore_plans(&mut self, survivor: &Customer) {
        let mut plans = (*self.plans).clone();
        plans.absorb(&survivor.plans, |holder| self.owns_id(holder));
        if *self.plans != plans {
            *self.plans = plans;
        }
    }
}

impl MergeUndo {
    /// Consents that only the merged customer gave.
    pub(crate) fn grants(&self) -> &[ConsentRecord] {
        &self.grants
    }

    pub(super) fn merged(&self, id: &CustomerId) -> Option<Customer> {
        Customer::decode(id, &self.merged).ok()
    }

    pub(super) fn replaced(&self, id: &CustomerId) -> Option<Customer> {
        Customer::decode(id, &self.replaced).ok()
    }

    fn rebase_lifecycle(&mut self, id: &CustomerId, merged: &Customer, original: &Customer) {
        let Some(mut replaced) = self.replaced(id) else { return };
        if replaced.lifecycle == merged.lifecycle {
            *replaced.lifecycle = (*original.lifecycle).clone();
            self.replaced = ByteBuf::from(replaced.encode());
        }
    }

    fn rebase_tag(&mut self, id: &CustomerId, merged: &Customer, original: &Customer, tag: TagNumber) {
        let Some(mut replaced) = self.replaced(id) else { return };
        if replaced.tag_updated_at(tag).is_some() && replaced.has_same_tag(merged, tag) {
            replaced.copy_tag_from(original, tag);
            self.replaced = ByteBuf::from(replaced.encode());
        }
    }
}
