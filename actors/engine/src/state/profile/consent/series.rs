//! Series of consent records: one choice that a system sends again and again, as a nightly export does.
//!
//! A series keeps its first record, which proves when the choice was made, and its latest, which decides against records that arrive
//! late. A different choice in between ends the series, so that every change of mind keeps its proof.

use super::{Consents, interact, is_in_effect};
use crate::state::profile::identity::Identity;
use playbook::base::case_folding::is_same_name;
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::base::msgpack;
use playbook::{Playbook, Timestamp};
use std::collections::HashMap;
use xxhash_rust::xxh3::xxh3_64;

/// What a record adds to the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Novelty {
    /// Nothing, so it is not stored.
    Known,
    /// A later time for its series. It is stored, and its fact waits for the next change.
    Repeat,
    Change,
}

/// What decides whether two records belong to one series.
#[derive(Clone, Copy)]
pub(crate) struct SeriesRules<'a> {
    pub playbook: &'a Playbook,
    /// The grants of a merged customer form series of their own, because an unmerge takes them back.
    pub identity: &'a Identity,
    pub now: Timestamp,
}

/// A record without its time.
#[derive(PartialEq, Eq, Hash)]
struct Choice<'a> {
    purpose: &'a str,
    channel: &'a str,
    state: &'static str,
    proof: [Option<&'a str>; 3],
    expires_at_ms: Option<i64>,
}

impl Consents {
    /// `owner` is the merge under whose id a grant is given.
    pub(crate) fn novelty(
        &self,
        record: &ConsentRecord,
        owner: Option<u64>,
        rules: SeriesRules<'_>,
    ) -> Novelty {
        if !self.is_new(record) {
            return Novelty::Known;
        }

        let (earlier, later) = self.records.split_at(self.position_for(record));
        let is_in_series = |other: &&ConsentRecord| rules.is_in_series(other, record, owner);
        let continues = |other: &&ConsentRecord| !rules.separates(other, record);
        if !earlier.iter().rev().take_while(continues).any(|other| is_in_series(&other)) {
            Novelty::Change
        } else if later
            .iter()
            .take_while(continues)
            .filter(is_in_series)
            .any(|next| stands_for(next, record, rules.now))
        {
            Novelty::Known
        } else {
            Novelty::Repeat
        }
    }

    /// Whether a grant that has just been dated equals an earlier one, and overrides nothing that the earlier one does not.
    ///
    /// An exception that the source sends with it every night, such as one denied channel, prevails in either case.
    pub(crate) fn restates(&self, grant: &ConsentRecord, owner: Option<u64>, rules: SeriesRules<'_>) -> bool {
        let (earlier, later) = self.records.split_at(self.position_for(grant));
        let prevails_anyway = |other: &ConsentRecord| {
            other.state != ConsentState::Granted && later.iter().any(|next| choice(next) == choice(other))
        };
        let mut since_change =
            earlier.iter().rev().take_while(|other| !rules.separates(other, grant) || prevails_anyway(other));
        since_change.any(|other| rules.is_in_series(other, grant, owner))
    }

    pub(crate) fn add_repeat(&mut self, record: ConsentRecord) {
        self.unreported.push(hash(&record));
        self.add(record);
    }

    /// Returns the repeats of a purpose that have no fact yet, and counts them as reported.
    pub(crate) fn take_unreported(&mut self, purpose: &str) -> Vec<ConsentRecord> {
        if self.unreported.is_empty() {
            return Vec::new();
        }

        let is_taken = |record: &&ConsentRecord| {
            is_same_name(&record.purpose, purpose) && self.unreported.contains(&hash(record))
        };
        let taken = Vec::from_iter(self.records.iter().filter(is_taken).cloned());
        self.unreported.retain(|pending| taken.iter().all(|record| hash(record) != *pending));
        taken
    }

    /// Notes which of another customer's records lack a fact, since this one has or will have them too.
    pub(crate) fn absorb_unreported(&mut self, other: &Consents) {
        self.unreported.extend(&other.unreported);
    }

    /// Drops the inner records of each series, and then what exceeds the limits. Returns the dropped records.
    pub(crate) fn compact(&mut self, rules: SeriesRules<'_>) -> Vec<ConsentRecord> {
        let mut dropped = self.remove(&self.inner_records(rules));
        dropped.extend(self.enforce_limits(rules));

        if !self.unreported.is_empty() {
            let stored = self.records.iter().map(hash);
            self.unreported = stored.filter(|stored| self.unreported.contains(stored)).collect();
        }
        dropped
    }

    /// Removes and returns the records at these positions.
    pub(super) fn remove(&mut self, positions: &[usize]) -> Vec<ConsentRecord> {
        let mut is_removed = vec![false; self.records.len()];
        positions.iter().for_each(|ix| is_removed[*ix] = true);

        let mut flags = is_removed.into_iter();
        self.records.extract_if(.., |_| flags.next() == Some(true)).collect()
    }

    /// The positions of the records that have one of their series on either side.
    fn inner_records(&self, rules: SeriesRules<'_>) -> Vec<usize> {
        let mut positions_by_choice = HashMap::<_, Vec<usize>>::new();
        for (ix, record) in self.records.iter().enumerate() {
            positions_by_choice.entry((choice(record), rules.owner(record))).or_default().push(ix);
        }

        let is_inner = |neighbours: &&[usize]| {
            neighbours.windows(2).all(|pair| self.is_unbroken(pair[0], pair[1], rules))
                && stands_for(&self.records[neighbours[2]], &self.records[neighbours[1]], rules.now)
        };
        let triples = positions_by_choice.values().flat_map(|positions| positions.windows(3));
        triples.filter(is_inner).map(|neighbours| neighbours[1]).collect()
    }

    /// Whether no change lies between two records of one choice. A record that came with both, at their times, is none.
    fn is_unbroken(&self, first: usize, second: usize, rules: SeriesRules<'_>) -> bool {
        let came_with = |other: &ConsentRecord, ix: usize| {
            self.records.iter().any(|twin| twin.at == self.records[ix].at && choice(twin) == choice(other))
        };
        self.records[first + 1..second].iter().all(|other| {
            !rules.separates(other, &self.records[second])
                || came_with(other, first) && came_with(other, second)
        })
    }
}

impl SeriesRules<'_> {
    /// The merge that takes this record back when it is undone. Both customers keep all records but grants.
    pub(super) fn owner(&self, record: &ConsentRecord) -> Option<u64> {
        let is_listed = |grant: &ConsentRecord| grant.at == record.at && grant == record;
        let merge = self.identity.merges.iter().find(|merge| merge.undo.grants.iter().any(is_listed))?;
        Some(merge.link_number)
    }

    fn is_in_series(&self, stored: &ConsentRecord, record: &ConsentRecord, owner: Option<u64>) -> bool {
        choice(stored) == choice(record) && self.owner(stored) == owner
    }

    /// Whether `other` ends the series of `record`: it permits something else, or its source has replaced the choice.
    ///
    /// Sources that agree do not end each other's series. Otherwise two nightly exports would each be a change every night.
    fn separates(&self, other: &ConsentRecord, record: &ConsentRecord) -> bool {
        let [is_other_grant, is_grant] = [other, record].map(|record| record.state == ConsentState::Granted);
        let permits_otherwise =
            is_other_grant != is_grant || is_grant && other.expires_at != record.expires_at;
        let is_replacement = other.source == record.source
            && other.channel == record.channel
            && (other.state != record.state || is_grant && choice(other) != choice(record));
        (permits_otherwise || is_replacement) && interact(other, record, self.playbook)
    }
}

/// Whether a later record of a series makes an earlier one redundant. Only a grant with a time of its own lifts an erased customer's
/// objection, so an undated one does not replace it.
fn stands_for(later: &ConsentRecord, earlier: &ConsentRecord, now: Timestamp) -> bool {
    let loses_date =
        earlier.state == ConsentState::Granted && earlier.dating.is_stated() && !later.dating.is_stated();
    is_in_effect(later, now) && !loses_date
}

fn choice(record: &ConsentRecord) -> Choice<'_> {
    let ConsentRecord {
        purpose,
        channel,
        state,
        basis,
        source,
        text_version,
        expires_at,
        at: _,
        zone_shift_ms: _,
        dating: _,
    } = record;
    Choice {
        purpose,
        channel,
        state: state.as_str(),
        proof: [basis, source, text_version].map(Option::as_deref),
        expires_at_ms: expires_at.map(Timestamp::ms),
    }
}

fn hash(record: &ConsentRecord) -> u64 {
    xxh3_64(&msgpack::to_vec(record))
}
