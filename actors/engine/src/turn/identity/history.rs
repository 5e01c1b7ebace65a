//! Merging and unmerging holdings and past responses, and the purchases and times of ownership that precede holdings.
//!
//! The undo record has both customers' history as it was before the merge. An unmerge takes back what only the merged customer had, and
//! restores what the merge evicted. What was bought while they were merged stays with the survivor.

use crate::inputs::Turn;
use crate::profile::products::lines::revert_lines;
use crate::state::profile::merges::MergeUndo;
use crate::state::{Customer, Section};
use playbook::{Name, Timestamp};
use serde_bytes::ByteBuf;
use std::collections::BTreeSet;

/// A product or an offer with a day, and for a response whether it is an acceptance.
type HistoryEntry = (Name, i32, Option<bool>);

impl Customer {
    /// `undo_states` receive the other customer's history and this one's.
    pub(super) fn merge_history(
        &mut self,
        other: &Customer,
        undo_states: [&mut Customer; 2],
        now: Timestamp,
    ) {
        let [merged, replaced] = undo_states;
        if !other.holdings.is_empty() {
            replaced.holdings.clone_from(&self.holdings);
            merged.holdings = self.holdings.absorb(&other.holdings, now).into();
        }

        if !other.order_lines.is_empty() {
            replaced.order_lines.clone_from(&self.order_lines);
            merged.order_lines.clone_from(&other.order_lines);
            self.order_lines.absorb(&other.order_lines);
        }

        let entries = other.history();
        if entries.is_empty() && other.ownership_times.is_empty() {
            return;
        }

        merged.copy_history_from(other);
        replaced.copy_history_from(self);
        self.add_history(&entries);
        self.ownership_times.absorb(&other.ownership_times);
    }

    /// Takes back the holdings that only this merge has brought.
    pub(super) fn revert_holdings(
        &mut self,
        undo: &MergeUndo,
        [merged, replaced]: [&Customer; 2],
        other_undos: &mut [&mut MergeUndo],
        turn: Turn<'_>,
    ) {
        if self.holdings.is_empty() && self.order_lines.is_empty() {
            return;
        }

        let others = Vec::from_iter(other_undos.iter().filter_map(|undo| undo.merged(&self.id)));
        let remaining = Vec::from_iter([replaced].into_iter().chain(&others).map(|state| &*state.holdings));
        self.holdings.revert(&merged.holdings, &remaining);
        if !merged.order_lines.is_empty() {
            let states = [replaced].into_iter().chain(&others);
            let remaining = Vec::from_iter(states.map(|state| (&state.order_lines.0, &*state.holdings)));
            revert_lines((&mut self.order_lines, &mut self.holdings), &merged.order_lines, &remaining, turn);
        }

        let added = &merged.history() - &replaced.history();
        let days =
            added.iter().filter(|(.., response)| response.is_none()).map(|(product, day, _)| (product, *day));
        self.holdings.revert_legacy(&undo.products, days, turn.now);

        // Undoing a later merge must not keep them.
        for undo in other_undos {
            let Some(mut before) = undo.replaced(&self.id) else { continue };
            before.holdings.revert(&merged.holdings, &[&replaced.holdings]);
            if !merged.order_lines.is_empty() {
                before.order_lines.revert(&merged.order_lines, &[&replaced.order_lines]);
            }
            undo.replaced = ByteBuf::from(before.encode());
        }
    }

    /// Reverts the rest of [`Customer::merge_history`], except for what the other merges have brought too.
    pub(super) fn revert_history(
        &mut self,
        merged: &Customer,
        replaced: &Customer,
        other_undos: &mut [&mut MergeUndo],
    ) {
        if merged.history().is_empty() && merged.ownership_times.is_empty() {
            return;
        }

        self.remove_merged_history(merged, replaced);
        self.add_history(&replaced.history());
        for undo in other_undos {
            let (Some(other), Some(mut before)) = (undo.merged(&self.id), undo.replaced(&self.id)) else {
                continue;
            };
            self.add_history(&other.history());
            if self.holdings.is_empty() {
                self.ownership_times.absorb(&other.ownership_times);
            }

            // Undoing a later merge must not restore this one's history.
            before.remove_merged_history(merged, replaced);
            undo.replaced = ByteBuf::from(before.encode());
        }
    }

    fn remove_merged_history(&mut self, merged: &Customer, replaced: &Customer) {
        let added = &merged.history() - &replaced.history();
        let remaining = &self.history() - &added;
        self.purchases = Section::default();
        self.past_responses = Section::default();
        self.add_history(&remaining);

        let times = &mut self.ownership_times.products;
        for (product, time) in &merged.ownership_times.products {
            if times.get(product) == Some(time) {
                match replaced.ownership_times.products.get(product) {
                    Some(earlier) => times.insert(Name::clone(product), *earlier),
                    None => times.remove(product),
                };
            }
        }
    }

    fn copy_history_from(&mut self, other: &Customer) {
        self.purchases.clone_from(&other.purchases);
        self.past_responses.clone_from(&other.past_responses);
        self.ownership_times.clone_from(&other.ownership_times);
    }

    fn history(&self) -> BTreeSet<HistoryEntry> {
        let mut entries = BTreeSet::new();
        for (product, purchase) in self.purchases.iter() {
            entries.extend(purchase.days().iter().map(|day| (Name::clone(product), *day, None)));
        }
        for (offer, day, accepted) in self.past_responses.iter() {
            entries.insert((Name::clone(offer), day, Some(accepted)));
        }
        entries
    }

    fn add_history(&mut self, entries: &BTreeSet<HistoryEntry>) {
        for (name, day, response) in entries {
            match response {
                Some(accepted) => self.past_responses.record(name, *day, *accepted),
                None => self.holdings.is_empty() && self.purchases.record(name, *day),
            };
        }
    }
}
