//! Consent changes. Every entry point goes through this module.
//!
//! Records are normalised by [`playbook::vocabulary`]. An opt-out is always recorded, regardless of its timestamp and the rest of
//! the request.

use crate::effects::{Effects, facts};
use crate::inputs::Turn;
use crate::profile::{ProfileMut, undated};
use crate::state::profile::consent::series::{Novelty, SeriesRules};
use crate::state::profile::consent::{RECORDS_MAX, interact};
use crate::state::{Customer, Fact, IdHash};
use playbook::base::command_error::CommandError;
use playbook::base::consent::{CONSENT_AT_MS_MIN, ConsentRecord, ConsentState, Dating};
use playbook::base::limits::FUTURE_MAX_MS;
use playbook::base::version::ClusterVersion;
use playbook::{Playbook, Timestamp, Vocabulary};
use std::collections::BTreeSet;

/// The fields of the reply to a call with consents.
pub(crate) struct ConsentOutcome {
    pub recorded: usize,
    pub prevailing_opt_outs: Vec<ConsentRecord>,
    pub matched: bool,
    pub is_superseded: bool,
    pub undoes_opt_out: bool,
}

/// What a call has recorded so far.
#[derive(Default)]
struct Recording {
    /// The facts of earlier repeats, which precede those of the changes.
    repeat_facts: Vec<Fact>,
    change_facts: Vec<Fact>,
    has_stored: bool,
    /// As they were dated, including those that were known.
    opt_outs: Vec<ConsentRecord>,
}

impl ProfileMut<'_> {
    /// Opt-outs are recorded even if the call is refused.
    pub(crate) fn on_consents(
        &mut self,
        records: &[ConsentRecord],
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<ConsentOutcome, CommandError> {
        let vocabulary = &turn.active.playbook.vocabulary;
        let matched = !records.iter().any(|record| record.state.is_opt_out()) || self.is_known();
        let candidates = self.unsubscribe_candidates(records, turn);
        let mut recorded = 0;
        let mut recording = Recording::default();
        for record in records.iter().filter(|record| record.state.is_opt_out()) {
            if let Some(id) = undated::retry_id(record) {
                if self.recent.contains_response(id) {
                    continue;
                }
                self.recent_mut().record_response(id, turn.now);
            }

            let normalized = vocabulary.normalize_consent(record);
            if let Dating::InFile(file) = record.dating {
                self.recent_mut()
                    .record_response(IdHash::denial_in_file(file, &normalized.purpose), turn.now);
                recording.has_stored = true;
            }
            self.end_doubt(&normalized, &mut recording);

            let mut is_change = self.record_opt_out(normalized, turn, &mut recording);
            for interpretation in vocabulary.expand_opt_out(record, records) {
                is_change |= self.record_opt_out(interpretation, turn, &mut recording);
            }
            recorded += usize::from(is_change);
        }
        if let Some(fact) = recording.change_facts.first_mut() {
            self.attribute_unsubscribe(fact, &candidates, turn);
        }

        let opt_outs_before = self.opt_outs_against(records, &turn.active.playbook);
        let mut others = records.iter().enumerate().filter(|(_, record)| !record.state.is_opt_out());
        let result = match others.find_map(|(ix, record)| timestamp_error(ix, record, turn.now)) {
            Some(refusal) => Err(refusal),
            None => {
                for record in records.iter().filter(|record| record.state == ConsentState::Unknown) {
                    recorded += usize::from(self.record_unknown(
                        vocabulary.normalize_consent(record),
                        turn,
                        &mut recording,
                    ));
                }
                self.record_grants(records, turn, &mut recording)
            }
        };
        let result = result.map(|(grant_count, prevailing_opt_outs)| ConsentOutcome {
            recorded: recorded + grant_count,
            prevailing_opt_outs,
            matched,
            undoes_opt_out: !opt_outs_before.is_empty()
                && opt_outs_before != self.opt_outs_against(records, &turn.active.playbook),
            is_superseded: self.is_any_superseded(records, &turn.active.playbook),
        });

        effects.changed |= recording.has_stored;
        if !recording.change_facts.is_empty() {
            self.purge_location_data(&turn.active.playbook, turn.now);
            self.purge_tags_without_basis(&turn.active.playbook, turn.now);
            self.invalidate_recommendations();
            effects.facts.extend(recording.repeat_facts.into_iter().chain(recording.change_facts));
        }
        result
    }

    /// Returns whether the record is a change. An opt-out that is undated or recent also ends grants that a fast clock has dated after it.
    /// Any opt-out ends future-dated grants, which would otherwise undo it when their time comes.
    fn record_opt_out(
        &mut self,
        mut record: ConsentRecord,
        turn: Turn<'_>,
        recording: &mut Recording,
    ) -> bool {
        let now = turn.now;
        record.dating = Dating::Stated;
        let is_dated = is_plausible(record.at, now);
        record.at = opt_out_time(record.at, now);

        let is_recent = now.since_ms(record.at) <= FUTURE_MAX_MS;
        let since = if !is_dated || is_recent && self.consents.is_new(&record) {
            now.max(record.at)
        } else {
            now.plus_ms(FUTURE_MAX_MS)
        };
        record.at =
            self.consents.latest_grant_after(&record, since, &turn.active.playbook).unwrap_or(record.at);
        if self.consents.is_new(&record) {
            record.at =
                self.consents.latest_imported_grant(&record, &turn.active.playbook).unwrap_or(record.at);
        }
        recording.opt_outs.push(record.clone());
        self.record_consent(record, turn, recording)
    }

    /// Returns whether the record is a change. An empty unreadable word only ends the doubt.
    fn record_unknown(&mut self, record: ConsentRecord, turn: Turn<'_>, recording: &mut Recording) -> bool {
        let word = record.unreadable_word();
        if self.consents.unreadable_before(&record).is_some_and(|earlier| earlier.unreadable_word() == word) {
            return false;
        }
        self.end_doubt(&record, recording);
        word != Some("") && self.record_consent(record, turn, recording)
    }

    /// Removes the unreadable state that the record's source has sent earlier.
    fn end_doubt(&mut self, record: &ConsentRecord, recording: &mut Recording) {
        if let Some(earlier) = self.consents.unreadable_before(record).cloned() {
            self.consents_mut().remove_unreadable(&earlier);
            self.invalidate_recommendations();
            recording.has_stored = true;
        }
    }

    /// Records all grants or none. Returns how many were changes, and the opt-outs that override a grant without a timestamp.
    fn record_grants(
        &mut self,
        records: &[ConsentRecord],
        turn: Turn<'_>,
        recording: &mut Recording,
    ) -> Result<(usize, Vec<ConsentRecord>), CommandError> {
        let vocabulary = &turn.active.playbook.vocabulary;
        if let Some(refusal) =
            records.iter().enumerate().find_map(|indexed_record| vocabulary_error(indexed_record, vocabulary))
        {
            return Err(refusal);
        }

        let mut new_grants = Vec::new();
        let mut prevailing_opt_outs = Vec::new();
        for record in records.iter().filter(|record| record.state == ConsentState::Granted) {
            let mut grant = vocabulary.normalize_consent(record);
            self.end_doubt(&grant, recording);
            if grant.at == ConsentRecord::undated() {
                let opt_out = self.opt_out_against(&grant, &turn.active.playbook);
                grant.dating = match grant.dating {
                    Dating::InFile(_) => Dating::Import,
                    _ if turn.version >= ClusterVersion::V7 => Dating::Request,
                    _ => Dating::Stated,
                };
                grant.at =
                    opt_out.map_or_else(|| self.grant_time(&grant, recording, turn), |opt_out| opt_out.at);
                prevailing_opt_outs.extend(opt_out.cloned());

                // With a new time, it would beat the withdrawals that are still on their way.
                let owner = self.merge_of_link(turn.link_number);
                if self.consents.restates(&grant, owner, self.series_rules(turn)) {
                    continue;
                }
            }
            if self.consents.is_new(&grant) && !new_grants.contains(&grant) {
                new_grants.push(grant);
            }
        }

        self.check_room(&new_grants)?;
        let changes =
            new_grants.into_iter().map(|grant| usize::from(self.record_consent(grant, turn, recording)));
        Ok((changes.sum(), prevailing_opt_outs))
    }

    /// Returns whether the record is a change.
    fn record_consent(&mut self, record: ConsentRecord, turn: Turn<'_>, recording: &mut Recording) -> bool {
        let owner = self.merge_of_link(turn.link_number).filter(|_| record.state == ConsentState::Granted);
        let novelty = self.consents.novelty(&record, owner, self.series_rules(turn));

        match novelty {
            Novelty::Known => return false,
            Novelty::Repeat => self.consents_mut().add_repeat(record),
            Novelty::Change => {
                // A restore replays facts. Without those of the latest repeats, a late record would prevail there.
                let repeats = self.consents_mut().take_unreported(&record.purpose);
                recording.repeat_facts.extend(repeats.iter().map(facts::from_consent_repeat));
                recording.change_facts.push(facts::from_consent(&record));
                self.consents_mut().add(record);
            }
        }
        recording.has_stored = true;
        novelty == Novelty::Change
    }
}

impl Customer {
    pub(crate) fn series_rules<'a>(&'a self, turn: Turn<'a>) -> SeriesRules<'a> {
        SeriesRules { playbook: &turn.active.playbook, identity: &self.identity, now: turn.now }
    }

    /// The opt-out that blocks an undated grant. A source can reverse its own denial, but not within one file.
    fn opt_out_against(&self, grant: &ConsentRecord, playbook: &Playbook) -> Option<&ConsentRecord> {
        match grant.dating {
            Dating::InFile(file)
                if self.recent.contains_response(IdHash::denial_in_file(file, &grant.purpose)) =>
            {
                self.consents.any_opt_out_against(grant, playbook)
            }
            _ => self.consents.prevailing_opt_out(grant, playbook),
        }
    }

    /// The time of an undated grant that no opt-out blocks. A denial that comes with it is not reversed.
    fn grant_time(&self, grant: &ConsentRecord, recording: &Recording, turn: Turn<'_>) -> Timestamp {
        let playbook = &turn.active.playbook;
        if recording.opt_outs.iter().any(|opt_out| interact(opt_out, grant, playbook)) {
            return turn.now;
        }
        self.consents.reversal_time(grant, playbook, turn.now)
    }

    fn check_room(&self, new_grants: &[ConsentRecord]) -> Result<(), CommandError> {
        if new_grants.is_empty() || !self.consents.lacks_room_for(new_grants.iter()) {
            return Ok(());
        }

        let detail = format!(
            "at most {RECORDS_MAX} pairs of purpose and channel can be granted for one customer; a denial or withdrawal \
             is always recorded"
        );
        Err(CommandError { code: "too_many_consents", detail })
    }

    /// The opt-outs in effect that these records' grants would have to override.
    fn opt_outs_against(&self, records: &[ConsentRecord], playbook: &Playbook) -> Vec<ConsentRecord> {
        let opt_out = |grant: &ConsentRecord| {
            self.consents
                .any_opt_out_against(&playbook.vocabulary.normalize_consent(grant), playbook)
                .cloned()
        };
        records.iter().filter(|record| record.state == ConsentState::Granted).filter_map(opt_out).collect()
    }

    fn is_any_superseded(&self, records: &[ConsentRecord], playbook: &Playbook) -> bool {
        let vocabulary = &playbook.vocabulary;
        let readings = records.iter().flat_map(|record| {
            vocabulary
                .expand_opt_out(record, records)
                .into_iter()
                .chain([vocabulary.normalize_consent(record)])
        });

        // Opt-outs for undeclared channels all have the same reading, which is the costliest to check.
        let mut checked = BTreeSet::new();
        readings
            .filter(|reading| {
                checked.insert((reading.purpose.clone(), reading.channel.clone(), reading.state.as_str()))
            })
            .any(|reading| self.consents.is_superseded(&reading, playbook))
    }

    /// Whether the customer has data other than opt-outs and is not an anonymous visitor. An opt-out for an unknown id may have been meant
    /// for another customer.
    pub fn is_known(&self) -> bool {
        if self.is_visitor() {
            return false;
        }
        *self.decision_count > 0
            || self.consents.history().iter().any(|record| !record.state.is_opt_out())
            || !self.tags.is_empty()
            || !self.contacts.is_empty()
            || !self.holdings.is_empty()
            || !self.products.is_empty()
            || !self.purchases.is_empty()
            || !self.past_responses.is_empty()
            || !self.journeys.is_idle()
            || self.ids().nth(1).is_some()
    }
}

/// The effective time of an opt-out: its timestamp, or now if that is implausible. Small clock skew is accepted, so that retries are
/// idempotent.
pub(crate) fn opt_out_time(at: Timestamp, now: Timestamp) -> Timestamp {
    if is_plausible(at, now) { at } else { now }
}

fn is_plausible(at: Timestamp, now: Timestamp) -> bool {
    at.ms() > CONSENT_AT_MS_MIN && at.since_ms(now) <= FUTURE_MAX_MS
}

/// Checks a grant against the vocabulary. The error includes the record's index.
fn vocabulary_error((ix, record): (usize, &ConsentRecord), vocabulary: &Vocabulary) -> Option<CommandError> {
    let refusal = vocabulary.grant_error(record)?;
    let detail = format!(
        "[{ix}]: {}. No consent of this request is granted; its opt-outs are recorded",
        refusal.detail
    );
    Some(CommandError { detail, ..refusal })
}

/// Rejects a consent that is implausibly old, lies in the future, or expires before it starts. The error includes the record's index.
pub(crate) fn timestamp_error(ix: usize, record: &ConsentRecord, now: Timestamp) -> Option<CommandError> {
    let refusal = |code, detail| Some(CommandError { code, detail: format!("[{ix}]: {detail}") });
    if record.at.ms() < CONSENT_AT_MS_MIN {
        let detail = format!("consent to {}: at {} is too far in the past", record.purpose, record.at);
        return refusal("time_too_old", detail);
    }
    if record.at.since_ms(now) > FUTURE_MAX_MS {
        let detail = format!(
            "consent to {}: at {} is in the future; send when it was given",
            record.purpose, record.at
        );
        return refusal("time_in_future", detail);
    }
    if record.expires_at.is_some_and(|end| end <= record.at) {
        let detail = format!("consent to {} ends before it begins; correct expires_at", record.purpose);
        return refusal("bad_consents", detail);
    }
    None
}
