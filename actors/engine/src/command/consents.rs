//! What a customer consented to, or withdrew.
//!
//! What is said is noted in the playbook's words ([`playbook::vocabulary`]). A no is always noted, whatever else was sent with it.

use crate::command::Reply;
use crate::command::facts;
use crate::command::outcome::{Outcome, Turn};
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
        let mut numbered = records.iter().enumerate();
        let implausible = numbered.find_map(|(place, record)| implausible(place, record, turn.now));
        if let Some(refusal) = implausible {
            return Outcome::unchanged(Reply::Refused(refusal));
        }
        let (grants, others): (Vec<_>, Vec<_>) =
            records.iter().partition(|record| record.state == ConsentState::Granted);
        let (mut noted, mut told) = (0, Vec::new());
        for record in others {
            noted += usize::from(self.record_consent(words.consent(record), &mut told));
            for meant in words.meanings(record, records) {
                self.record_consent(meant, &mut told);
            }
        }
        let reply = match self.record_grants(&grants, records, turn, &mut told) {
            Ok((granted, outweighed)) => {
                noted += granted;
                Reply::Consents { noted, outweighed }
            }
            Err(refusal) => Reply::Refused(refusal),
        };
        if noted == 0 {
            return Outcome::unchanged(reply);
        }
        self.forget_places(turn.now);
        self.forget_unlawful(&turn.active.playbook, turn.now);
        self.changed_for_decisions();
        Outcome { facts: told, ..Outcome::changed(reply) }
    }

    /// Notes each yes, or none of them. Returns how many were news, and each no that stays in force beside one without a time.
    fn record_grants(
        &mut self,
        grants: &[&ConsentRecord],
        records: &[ConsentRecord],
        turn: Turn<'_>,
        told: &mut Vec<Fact>,
    ) -> Result<(usize, Vec<ConsentRecord>), CommandError> {
        let words = &turn.active.playbook.vocabulary;
        if let Some(refusal) = records.iter().enumerate().find_map(|one| unknown(one, words)) {
            return Err(refusal);
        }
        let (mut news, mut outweighed): (Vec<ConsentRecord>, Vec<ConsentRecord>) = Default::default();
        for record in grants {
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
                "at most {RECORDS_MAX} consent records are kept for one customer; a denial or withdrawal is always noted"
            );
            return Err(CommandError { code: "too_many_consents", detail });
        }
        let count = news.len();
        told.extend(news.iter().map(facts::of_consent));
        news.into_iter().for_each(|grant| self.consents.add(grant));
        Ok((count, outweighed))
    }

    /// Whether the record was news.
    fn record_consent(&mut self, record: ConsentRecord, told: &mut Vec<Fact>) -> bool {
        let is_news = self.consents.is_news(&record);
        if is_news {
            told.push(facts::of_consent(&record));
            self.consents.add(record);
        }
        is_news
    }
}

/// Why a yes can't be noted; the refusal names its place in the list.
fn unknown((place, record): (usize, &ConsentRecord), words: &Vocabulary) -> Option<CommandError> {
    let refusal = words.objection_to(record)?;
    let detail = format!(
        "[{place}]: {}. No consent of this request is granted; each no in it is noted",
        refusal.detail
    );
    Some(CommandError { detail, ..refusal })
}

/// A consent may be as old as the customer, but no older than that, it does not come from the future nor end before it
/// begins. The refusal names its place in the list.
pub(crate) fn implausible(place: usize, record: &ConsentRecord, now: Timestamp) -> Option<CommandError> {
    let refusal = |code, detail| Some(CommandError { code, detail: format!("[{place}]: {detail}") });
    if record.at.ms() < CONSENT_AT_MS_MIN {
        let detail = format!("consent to {}: at {} is before any customer's time", record.purpose, record.at);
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
        let detail = format!("consent to {} ends before it begins; mend expires_at", record.purpose);
        return refusal("bad_consents", detail);
    }
    None
}
