//! Consent changes. Every entry point goes through this module.
//!
//! Records are normalised by [`playbook::vocabulary`]. An opt-out is always recorded, regardless of its timestamp and the rest of
//! the request.

use crate::command::outcome::{Outcome, Turn};
use crate::command::{Reply, facts};
use crate::customer::Customer;
use crate::customer::consent::RECORDS_MAX;
use crate::customer::fact::Fact;
use playbook::Vocabulary;
use playbook::base::command_error::CommandError;
use playbook::base::consent::{CONSENT_AT_MS_MIN, ConsentRecord, ConsentState};
use playbook::base::limits::FUTURE_MAX_MS;
use playbook::base::timestamp::Timestamp;

impl Customer {
    pub(crate) fn on_consents(&mut self, records: &[ConsentRecord], turn: Turn<'_>) -> Outcome {
        let words = &turn.active.playbook.vocabulary;
        let matched = !records.iter().any(|record| record.state.is_opt_out()) || self.is_known();
        let (mut noted, mut told) = (0, Vec::new());
        for record in records.iter().filter(|record| record.state.is_opt_out()) {
            let record = ConsentRecord { at: opt_out_time(record.at, turn.now), ..record.clone() };
            noted += usize::from(self.record_opt_out(words.consent(&record), turn.now, &mut told));
            for meant in words.meanings(&record, records) {
                self.record_opt_out(meant, turn.now, &mut told);
            }
        }
        let mut others = records.iter().enumerate().filter(|(_, record)| !record.state.is_opt_out());
        let granted = match others.find_map(|(place, record)| implausible(place, record, turn.now)) {
            Some(refusal) => Err(refusal),
            None => {
                for record in records.iter().filter(|record| record.state == ConsentState::Unknown) {
                    noted += usize::from(self.record_consent(words.consent(record), &mut told));
                }
                self.record_grants(records, turn, &mut told)
            }
        };
        let reply = match granted {
            Ok((granted, outweighed)) => {
                noted += granted;
                Reply::Consents { noted, outweighed, matched }
            }
            Err(refusal) => Reply::Refused(refusal),
        };
        if told.is_empty() {
            return Outcome::unchanged(reply);
        }
        self.forget_places(&turn.active.playbook, turn.now);
        self.forget_unlawful(&turn.active.playbook, turn.now);
        self.changed_for_decisions();
        Outcome { facts: told, ..Outcome::changed(reply) }
    }

    /// Whether anything but opt-outs is known of the customer, and it is no anonymous visitor. An opt-out for an unknown id may have been
    /// meant for somebody else.
    pub fn is_known(&self) -> bool {
        if self.is_visitor() {
            return false;
        }
        *self.decision_count > 0
            || self.consents.history().iter().any(|record| !record.state.is_opt_out())
            || !self.tags.is_empty()
            || !self.contacts.is_empty()
            || !self.products.is_empty()
            || !self.journeys.is_idle()
            || self.ids().nth(1).is_some()
    }

    /// Returns whether the record is new. A recent opt-out also ends grants that arrived earlier with a later timestamp.
    fn record_opt_out(&mut self, mut record: ConsentRecord, now: Timestamp, told: &mut Vec<Fact>) -> bool {
        if now.since_ms(record.at) <= FUTURE_MAX_MS && self.consents.is_news(&record) {
            record.at =
                self.consents.grant_ahead_of(&record, now).map_or(record.at, |ahead| ahead.max(record.at));
        }
        self.record_consent(record, told)
    }

    /// Records all grants or none. Returns how many were new, and the opt-outs that override a grant without a timestamp.
    fn record_grants(
        &mut self,
        records: &[ConsentRecord],
        turn: Turn<'_>,
        told: &mut Vec<Fact>,
    ) -> Result<(usize, Vec<ConsentRecord>), CommandError> {
        let words = &turn.active.playbook.vocabulary;
        if let Some(refusal) = records.iter().enumerate().find_map(|one| unknown(one, words)) {
            return Err(refusal);
        }
        let (mut news, mut outweighed): (Vec<ConsentRecord>, Vec<ConsentRecord>) = Default::default();
        for record in records.iter().filter(|record| record.state == ConsentState::Granted) {
            let mut grant = words.consent(record);
            if grant.at == ConsentRecord::undated() {
                let no = self.consents.standing_against(&grant).cloned();
                grant.at = no.as_ref().map_or(turn.now, |no| no.at);
                outweighed.extend(no);
            }
            if self.consents.is_news(&grant) && !news.contains(&grant) {
                news.push(grant);
            }
        }
        if !news.is_empty() && self.consents.history().len() + news.len() > RECORDS_MAX {
            let detail = format!(
                "at most {RECORDS_MAX} consent records are kept for one customer; a denial or withdrawal is \
                 always recorded"
            );
            return Err(CommandError { code: "too_many_consents", detail });
        }
        let count = news.len();
        told.extend(news.iter().map(facts::of_consent));
        news.into_iter().for_each(|grant| self.consents.add(grant));
        Ok((count, outweighed))
    }

    /// Returns whether the record is new.
    fn record_consent(&mut self, record: ConsentRecord, told: &mut Vec<Fact>) -> bool {
        let is_news = self.consents.is_news(&record);
        if is_news {
            told.push(facts::of_consent(&record));
            self.consents.add(record);
        }
        is_news
    }
}

/// When an opt-out counts: at its own time, or now if that can't be true. A clock that runs a little ahead is believed, so that a
/// repeated request changes nothing.
pub(super) fn opt_out_time(at: Timestamp, now: Timestamp) -> Timestamp {
    if at.ms() < CONSENT_AT_MS_MIN || at.since_ms(now) > FUTURE_MAX_MS { now } else { at }
}

/// Why a grant can't be recorded. The error includes its index.
fn unknown((place, record): (usize, &ConsentRecord), words: &Vocabulary) -> Option<CommandError> {
    let refusal = words.grant_error(record)?;
    let detail = format!(
        "[{place}]: {}. No consent of this request is granted; its opt-outs are recorded",
        refusal.detail
    );
    Some(CommandError { detail, ..refusal })
}

/// A consent may be as old as the customer, but no older than that, it does not come from the future nor end before it
/// begins. The refusal names its place in the list.
pub(crate) fn implausible(place: usize, record: &ConsentRecord, now: Timestamp) -> Option<CommandError> {
    let refusal = |code, detail| Some(CommandError { code, detail: format!("[{place}]: {detail}") });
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
