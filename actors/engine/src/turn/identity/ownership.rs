//! Keeps the undo records of merges current. What a call under a merged id adds belongs to that customer, and follows it in an unmerge.

use crate::inputs::Turn;
use crate::state::profile::consent::Consents;
use crate::state::profile::consent::series::SeriesRules;
use crate::state::profile::tags::TagVector;
use crate::state::{Customer, Journeys, Section};
use playbook::base::consent::{ConsentRecord, ConsentState};

/// The sections before a call under a merged id. Decoded lazily.
pub(crate) struct MergedCall {
    link_number: u64,
    consents: Section<Consents>,
    journeys: Section<Journeys>,
    pub tags: Section<TagVector>,
}

impl Customer {
    /// `None` unless the call names a merged customer.
    pub(crate) fn begin_merged_call(&self, turn: Turn<'_>) -> Option<MergedCall> {
        let link_number = self.merge_of_link(turn.link_number)?;
        Some(MergedCall {
            link_number,
            consents: self.consents.clone(),
            journeys: self.journeys.clone(),
            tags: self.tags.clone(),
        })
    }

    /// Records the grants and the journey instances that the call has added.
    pub(crate) fn end_merged_call(&mut self, before: &MergedCall) {
        if !Section::is_untouched(&self.consents) {
            let is_added = |record: &&ConsentRecord| {
                record.state == ConsentState::Granted && before.consents.is_new(record)
            };
            let grants = Vec::from_iter(self.consents.history().iter().filter(is_added).cloned());
            if let Some(merge) = self.identity.merge_mut(before.link_number) {
                merge.undo.grants.extend(grants);
            }
        }

        if !Section::is_untouched(&self.journeys) {
            let known = Vec::from_iter(before.journeys.entries());
            let entered = Vec::from_iter(self.journeys.entries().filter(|entry| !known.contains(entry)));
            if !entered.is_empty()
                && let Some(merge) = self.identity.merge_mut(before.link_number)
                && let Some(work) = &mut merge.undo.work
            {
                work.add_instances(entered, &self.journeys);
            }
        }
    }

    /// Folds the history of consents, and removes the dropped grants from the undo records.
    pub(crate) fn compact_consents(&mut self, turn: Turn<'_>) {
        let rules = SeriesRules { playbook: &turn.active.playbook, identity: &self.identity, now: turn.now };
        let dropped = self.consents.compact(rules);

        if !dropped.is_empty() && !self.identity.merges.is_empty() {
            for merge in &mut self.identity.merges {
                merge.undo.grants.retain(|grant| !dropped.contains(grant));
            }
        }
    }
}
