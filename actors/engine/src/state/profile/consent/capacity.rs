//! Bounds a history of consents without changing what it permits, also after an unmerge or a START.

use super::series::SeriesRules;
use super::{Consents, RECORDS_MAX, is_in_effect, is_reply};
use playbook::Vocabulary;
use playbook::base::consent::{ConsentRecord, ConsentState};
use std::collections::{BTreeSet, HashMap};

/// Records of channels that the playbook does not declare. Each costs every turn a search for the opt-out that it implies.
const UNDECLARED_MAX: usize = 32;

impl Consents {
    /// Whether these grants would exceed the pairs of purpose and channel that a customer may have. Only superseded records can be
    /// dropped, so the history would otherwise grow until the customer has no room for an opt-out.
    pub(crate) fn lacks_room_for<'a>(&'a self, grants: impl Iterator<Item = &'a ConsentRecord>) -> bool {
        let scope = |record: &'a ConsentRecord| (&record.purpose, &record.channel);
        let stored = self.records.iter().filter(|record| record.state == ConsentState::Granted);
        let mut scopes = BTreeSet::from_iter(stored.map(scope));

        let stored_count = scopes.len();
        scopes.extend(grants.map(scope));
        scopes.len() > stored_count.max(RECORDS_MAX)
    }

    /// Returns the dropped records.
    pub(super) fn enforce_limits(&mut self, rules: SeriesRules<'_>) -> Vec<ConsentRecord> {
        let mut dropped = self.drop_undeclared(&rules.playbook.vocabulary);

        let surplus = self.records.len().saturating_sub(RECORDS_MAX);
        if surplus > 0 {
            let oldest = Vec::from_iter(self.superseded(rules).into_iter().rev().take(surplus));
            dropped.extend(self.remove(&oldest));
        }
        dropped
    }

    /// An opt-out for an undeclared channel implies one for all channels, which stays and names it as its basis.
    fn drop_undeclared(&mut self, vocabulary: &Vocabulary) -> Vec<ConsentRecord> {
        let is_undeclared = |record: &ConsentRecord| {
            record.state != ConsentState::Granted
                && vocabulary.lacks_channel(&record.channel)
                && !vocabulary.purposes.is_unknown(&record.purpose)
        };
        if self.records.iter().filter(|record| is_undeclared(record)).count() <= UNDECLARED_MAX {
            return Vec::new();
        }

        self.absorb(self.missing_implied_opt_outs(vocabulary).iter());
        let newest_first = (0..self.records.len()).rev().filter(|ix| is_undeclared(&self.records[*ix]));
        self.remove(&Vec::from_iter(newest_first.skip(UNDECLARED_MAX)))
    }

    /// The positions of the records that a later one of their kind supersedes, newest first.
    ///
    /// The latest record of each kind may still matter: a START restores the last grant, a default basis ends with any opt-out, and
    /// an undated grant must not override an old withdrawal.
    fn superseded(&self, rules: SeriesRules<'_>) -> Vec<usize> {
        let mut later_sources = HashMap::<_, Vec<Option<&str>>>::new();
        let mut positions = Vec::new();
        for (ix, record) in self.records.iter().enumerate().rev() {
            let ConsentRecord { purpose, channel, state, expires_at, .. } = record;
            let kind = (
                purpose,
                channel,
                state.as_str(),
                expires_at.is_some(),
                is_reply(record),
                rules.owner(record),
            );
            // A source can reverse its own denial, so it takes the denials of two others to replace one.
            let source = record.source.as_deref().filter(|_| *state == ConsentState::Denied);

            let sources = later_sources.entry(kind).or_default();
            if sources.contains(&source) || sources.len() == 2 {
                positions.push(ix);
            } else if is_in_effect(record, rules.now) {
                sources.push(source);
            }
        }
        positions
    }
}
