//! A customer's consent records by purpose and channel, with proof.
//!
//! Fails closed: without a grant nothing is allowed, except service and regulatory messages and purposes with a default basis.
//!
//! An opt-out also covers the [siblings](Playbook::are_sibling_channels) of its channel. That is evaluated when it is read, so it holds
//! for channels that are added later.

pub(crate) mod series;
mod capacity;
mod unreadable;

use crate::state::Revision;
use playbook::base::case_folding::is_same_name;
use playbook::base::consent::{ANY_CHANNEL, ConsentRecord, ConsentState, Dating};
use playbook::base::limits::FUTURE_MAX_MS;
use playbook::base::sort::SharedSort;
use playbook::lawful::{DefaultBases, needs_consent};
use playbook::{Playbook, Timestamp, Vocabulary};
use serde::ser::SerializeStruct;
use serde::{Deserialize, Serialize, Serializer};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The purpose for profiling. Without it, decisions use only the request context.
pub const PROFILING: &str = "profiling";

/// The purpose for location tracking.
pub const LOCATION: &str = "location";

/// The records of a customer, beyond which the oldest superseded ones are dropped.
pub const RECORDS_MAX: usize = 512;

/// A customer's consents, in the order of `at`. A record is removed only if later ones have all its effects.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct Consents {
    records: Vec<ConsentRecord>,
    /// Grants that may belong to another person. They were deactivated when a wrong merge was undone, and are kept as proof for the
    /// messages sent under them.
    #[serde(rename = "given_back", default, skip_serializing_if = "Vec::is_empty")]
    deactivated: Vec<ConsentRecord>,
    /// The hashes of the repeats that have no fact yet. Since `ClusterVersion::V6`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    unreported: Vec<u64>,
}

/// Rows are positional, so only trailing fields may be omitted.
impl Serialize for Consents {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let has_unreported = !self.unreported.is_empty();
        let has_deactivated = has_unreported || !self.deactivated.is_empty();
        let count = 1 + usize::from(has_deactivated) + usize::from(has_unreported);
        let mut fields = serializer.serialize_struct("Consents", count)?;
        fields.serialize_field("records", &self.records)?;
        if has_deactivated {
            fields.serialize_field("given_back", &self.deactivated)?;
        }
        if has_unreported {
            fields.serialize_field("unreported", &self.unreported)?;
        }
        fields.end()
    }
}

/// How records are read. Pass the playbook, unless each channel is meant to stand alone.
#[derive(Clone, Copy)]
pub struct ConsentRules<'a> {
    bases: &'a DefaultBases,
    /// The playbook whose sibling channels share opt-outs.
    siblings: Option<&'a Playbook>,
}

impl<'a> ConsentRules<'a> {
    /// The rules of a decision. Before `R3`, an opt-out covers only its own channel.
    pub fn for_revision(playbook: &'a Playbook, revision: Revision) -> Self {
        ConsentRules {
            bases: &playbook.default_bases,
            siblings: (revision >= Revision::R3).then_some(playbook),
        }
    }
}

impl<'a> From<&'a Playbook> for ConsentRules<'a> {
    fn from(playbook: &'a Playbook) -> Self {
        ConsentRules { bases: &playbook.default_bases, siblings: Some(playbook) }
    }
}

impl<'a> From<&'a DefaultBases> for ConsentRules<'a> {
    fn from(bases: &'a DefaultBases) -> Self {
        ConsentRules { bases, siblings: None }
    }
}

impl Consents {
    /// Whether messages of this purpose may go by this channel now.
    pub fn permits<'a>(
        &self,
        purpose: &str,
        channel: &str,
        rules: impl Into<ConsentRules<'a>>,
        now: Timestamp,
    ) -> bool {
        let ConsentRules { bases, siblings } = rules.into();
        if !needs_consent(purpose) {
            return true;
        }
        let is_permitted = self.is_granted(purpose, channel, siblings, now)
            || bases.get(purpose).is_some()
                && !self.records_for(purpose, channel, siblings).any(|record| forbids(record, now));
        is_permitted && !self.is_in_doubt(purpose)
    }

    /// Whether tags may be used to decide.
    pub fn permits_profiling<'a>(
        &self,
        channel: &str,
        rules: impl Into<ConsentRules<'a>>,
        now: Timestamp,
    ) -> bool {
        self.permits(PROFILING, channel, rules, now)
    }

    /// Whether the customer's location may be recorded.
    pub fn permits_location(&self, bases: &DefaultBases, now: Timestamp) -> bool {
        self.permits(LOCATION, ANY_CHANNEL, bases, now)
    }

    /// Whether data collected for this purpose may be stored and used, regardless of channel.
    pub fn permits_use(&self, purpose: &str, now: Timestamp) -> bool {
        self.is_granted(purpose, ANY_CHANNEL, None, now)
    }

    /// All records, oldest first.
    pub fn history(&self) -> &[ConsentRecord] {
        &self.records
    }

    /// The current record of each purpose and channel, as recorded.
    pub fn current(&self) -> Vec<ConsentRecord> {
        let mut current: Vec<ConsentRecord> = Vec::new();
        for record in &self.records {
            current.retain(|other| {
                !is_same_name(&other.purpose, &record.purpose)
                    || !is_same_name(&other.channel, &record.channel)
            });
            current.push(record.clone());
        }
        current.shared_sort_by(|a, b| (&a.purpose, &a.channel).cmp(&(&b.purpose, &b.channel)));
        current
    }

    /// Whether the record that prevails for this one's purpose and channel contradicts it. For an opt-out from all channels, a grant
    /// on one of them is enough.
    pub fn is_superseded(&self, record: &ConsentRecord, playbook: &Playbook) -> bool {
        let is_contradicted = |channel: &str| {
            let prevailing = self
                .records_for(&record.purpose, channel, Some(playbook))
                .max_by_key(|other| precedence(other));
            prevailing.is_some_and(|other| {
                (other.state == ConsentState::Granted) != (record.state == ConsentState::Granted)
            })
        };
        if record.state.is_opt_out() && is_same_name(&record.channel, ANY_CHANNEL) {
            let channels = BTreeSet::from_iter(self.records.iter().map(|other| &other.channel));
            return channels.into_iter().any(|channel| is_contradicted(channel));
        }
        is_contradicted(&record.channel)
    }

    /// Whether the record is not a duplicate.
    pub fn is_new(&self, record: &ConsentRecord) -> bool {
        !self.records.contains(record)
    }

    /// Inserts a record in time order. The latest `at` wins, and on a tie the most restrictive, so arrival order is irrelevant.
    pub fn add(&mut self, record: ConsentRecord) {
        self.records.insert(self.position_for(&record), record);
    }

    /// The time for an undated grant that no opt-out blocks: now, or else just after its source's denial, which a fast clock has dated.
    /// A denial that is further ahead than any grant may be stays in effect.
    pub fn reversal_time(&self, undated: &ConsentRecord, playbook: &Playbook, now: Timestamp) -> Timestamp {
        let is_reversed = |record: &&ConsentRecord| {
            record.state == ConsentState::Denied
                && record.source == undated.source
                && interact(record, undated, playbook)
        };
        let times = self.records.iter().filter(is_reversed).map(|denial| denial.ordered_at().plus_ms(1));
        times.filter(|at| at.since_ms(now) <= FUTURE_MAX_MS).fold(now, Timestamp::max)
    }

    /// The oldest opt-out that an undated grant would wrongly override if it were dated now: a withdrawal, or a denial from
    /// another source. Resending an old grant is not fresh consent.
    pub fn prevailing_opt_out(&self, undated: &ConsentRecord, playbook: &Playbook) -> Option<&ConsentRecord> {
        let same_purpose =
            || self.records.iter().filter(|record| is_same_name(&record.purpose, &undated.purpose));
        let is_own_denial =
            |record: &ConsentRecord| record.state == ConsentState::Denied && record.source == undated.source;
        // A source may reverse its denial for the grant's channel, and with it those for the siblings.
        let is_reversal = same_purpose().any(|record| is_own_denial(record) && overlaps(record, undated));

        let grants = Vec::from_iter(same_purpose().filter(|record| record.state == ConsentState::Granted));
        let is_granted_since = |opt_out: &ConsentRecord, channel: &str| {
            grants
                .iter()
                .any(|grant| precedence(grant) > precedence(opt_out) && covers(&grant.channel, channel))
        };
        let holds_on = |opt_out: &ConsentRecord, channel: &str| {
            applies(opt_out, channel, Some(playbook)) && !is_granted_since(opt_out, channel)
        };
        let holds = |opt_out: &ConsentRecord| {
            if !is_same_name(&undated.channel, ANY_CHANNEL) {
                return holds_on(opt_out, &undated.channel);
            }
            holds_on(opt_out, &opt_out.channel)
                || playbook.channels.keys().any(|channel| holds_on(opt_out, channel))
        };

        same_purpose().find(|record| {
            record.state.is_opt_out() && !(is_reversal && is_own_denial(record)) && holds(record)
        })
    }

    /// Like [`Self::prevailing_opt_out`], but a denial from the grant's own source counts too.
    pub fn any_opt_out_against(&self, grant: &ConsentRecord, playbook: &Playbook) -> Option<&ConsentRecord> {
        self.prevailing_opt_out(&ConsentRecord { source: Some(String::new()), ..grant.clone() }, playbook)
    }

    /// The grants, one per purpose, that STOP revoked on this channel and that have not been superseded since. Where a default
    /// basis applied, the STOP record takes the grant's place.
    pub fn revoked_by_stop(&self, channel: &str, playbook: &Playbook, now: Timestamp) -> Vec<&ConsentRecord> {
        let stops =
            self.records.iter().filter(|record| is_stop(record) && is_same_name(&record.channel, channel));
        let mut revoked: Vec<&ConsentRecord> = Vec::new();
        for stop in stops {
            let applicable = || self.records_for(&stop.purpose, channel, Some(playbook));
            let is_last = applicable().max_by_key(|record| precedence(record)).is_some_and(is_stop);
            let others = || applicable().filter(|record| !is_stop(record));
            let was_granted = others()
                .max_by_key(|record| precedence(record))
                .filter(|record| record.state == ConsentState::Granted && !forbids(record, now));
            let had_default = playbook.default_bases.get(&stop.purpose).is_some()
                && !others().any(|record| forbids(record, now));
            if let Some(grant) = was_granted.or(had_default.then_some(stop)).filter(|_| is_last)
                && !revoked.iter().any(|record| is_same_name(&record.purpose, &grant.purpose))
            {
                revoked.push(grant);
            }
        }
        revoked
    }

    /// Whether the customer wrote STOP after this time.
    pub fn has_stop_after(&self, at: Timestamp) -> bool {
        self.records.iter().any(|record| is_stop(record) && record.at > at)
    }

    /// The times at which a START restored a consent.
    pub fn starts(&self) -> impl Iterator<Item = Timestamp> {
        let grants = self.records.iter().filter(|record| record.state == ConsentState::Granted);
        grants.filter(|record| is_reply(record)).map(|record| record.at)
    }

    /// Whether a consent that a STOP withdrew on this channel was granted again after `since`. Only such a grant is known to be
    /// new: an undated one never overrides the customer's own STOP.
    pub fn has_resubscribed(&self, channel: &str, since: Timestamp) -> bool {
        let mut stops =
            self.records.iter().filter(|record| is_stop(record) && is_same_name(&record.channel, channel));
        stops.any(|stop| {
            self.records_for(&stop.purpose, channel, None)
                .any(|record| record.state == ConsentState::Granted && record.at > since.max(stop.at))
        })
    }

    /// The time of the latest grant that overlaps this opt-out and is dated after `since`.
    pub fn latest_grant_after(
        &self,
        opt_out: &ConsentRecord,
        since: Timestamp,
        playbook: &Playbook,
    ) -> Option<Timestamp> {
        let later_grants =
            self.records.iter().filter(|record| record.state == ConsentState::Granted && record.at > since);
        let is_ended = |grant: &ConsentRecord| {
            overlaps(grant, opt_out) || applies(opt_out, &grant.channel, Some(playbook))
        };
        later_grants
            .filter(|record| is_same_name(&record.purpose, &opt_out.purpose) && is_ended(record))
            .map(|record| record.at)
            .max()
    }

    /// The time of the latest imported grant without a time of its own that this opt-out would miss. It does not count if a dated
    /// grant has superseded the opt-out on its channel anyway.
    pub fn latest_imported_grant(&self, opt_out: &ConsentRecord, playbook: &Playbook) -> Option<Timestamp> {
        let later_grants = || {
            self.records.iter().filter(|record| {
                record.state == ConsentState::Granted
                    && record.at > opt_out.at
                    && interact(record, opt_out, playbook)
            })
        };
        let is_confirmed = |grant: &ConsentRecord| {
            later_grants()
                .any(|other| other.dating != Dating::Import && covers(&other.channel, &grant.channel))
        };
        later_grants().filter(|grant| !is_confirmed(grant)).map(|grant| grant.at).max()
    }

    /// Whether an opt-out from some kind of message is in effect on this channel.
    pub fn refuses_channel(&self, channel: &str, playbook: &Playbook) -> bool {
        self.records.iter().filter(|record| is_about_messages(record)).any(|record| {
            let prevailing = self
                .records_for(&record.purpose, channel, Some(playbook))
                .filter(|other| other.state != ConsentState::Unknown);
            record.unreadable_word().is_some()
                || prevailing
                    .max_by_key(|other| precedence(other))
                    .is_some_and(|other| other.state.is_opt_out())
        })
    }

    /// Whether messages on this channel were granted after a time, by the grant's own date.
    pub fn has_dated_grant_after(&self, channel: &str, at: Timestamp) -> bool {
        self.records
            .iter()
            .filter(|record| is_about_messages(record) && covers(&record.channel, channel))
            .any(|record| {
                record.state == ConsentState::Granted && record.dating.is_stated() && record.ordered_at() > at
            })
    }

    /// The missing records implied by opt-outs on channels that the playbook does not declare.
    pub fn missing_implied_opt_outs(&self, vocabulary: &Vocabulary) -> Vec<ConsentRecord> {
        let declared = self.records.iter().filter(|record| !vocabulary.purposes.is_unknown(&record.purpose));
        declared
            .flat_map(|record| vocabulary.expand_opt_out(record, &[]))
            .filter(|implied| self.is_new(implied))
            .collect()
    }

    /// Adds the new records and returns the grants among them.
    pub fn absorb<'a>(&mut self, records: impl Iterator<Item = &'a ConsentRecord>) -> Vec<ConsentRecord> {
        let new_records: Vec<&ConsentRecord> = records.filter(|record| self.is_new(record)).collect();
        for record in &new_records {
            self.add((*record).clone());
        }
        new_records.into_iter().filter(|record| record.state == ConsentState::Granted).cloned().collect()
    }

    /// Deactivates grants that another person gave.
    pub fn deactivate(&mut self, grants: &[ConsentRecord]) {
        self.records.retain(|record| !grants.contains(record));
        for grant in grants {
            if !self.deactivated.contains(grant) {
                self.deactivated.push(grant.clone());
            }
        }
        let surplus = self.deactivated.len().saturating_sub(RECORDS_MAX);
        self.deactivated.drain(..surplus);
    }

    /// Grants that were deactivated because another person gave them.
    pub fn deactivated(&self) -> &[ConsentRecord] {
        &self.deactivated
    }

    fn position_for(&self, record: &ConsentRecord) -> usize {
        self.records.partition_point(|other| precedence(other) <= precedence(record))
    }

    fn is_granted(&self, purpose: &str, channel: &str, siblings: Option<&Playbook>, now: Timestamp) -> bool {
        self.records_for(purpose, channel, siblings)
            .filter(|record| is_in_effect(record, now))
            .max_by_key(|record| precedence(record))
            .is_some_and(|record| record.state == ConsentState::Granted && !forbids(record, now))
    }

    /// The records that apply to a purpose on a channel.
    fn records_for<'a>(
        &'a self,
        purpose: &str,
        channel: &str,
        siblings: Option<&Playbook>,
    ) -> impl Iterator<Item = &'a ConsentRecord> {
        self.records.iter().filter(move |record| {
            is_same_name(&record.purpose, purpose) && applies(record, channel, siblings)
        })
    }
}

fn is_about_messages(record: &ConsentRecord) -> bool {
    !is_same_name(&record.purpose, PROFILING) && !is_same_name(&record.purpose, LOCATION)
}

/// A denial applies immediately, even if the sender's clock runs ahead.
fn is_in_effect(record: &ConsentRecord, now: Timestamp) -> bool {
    record.at <= now || record.state != ConsentState::Granted
}

/// Whether a record forbids its purpose: an opt-out, or an expired grant.
fn forbids(record: &ConsentRecord, now: Timestamp) -> bool {
    record.state.is_opt_out()
        || record.state == ConsentState::Granted && record.expires_at.is_some_and(|end| end <= now)
}

/// Whether a record applies to a channel. A STOP has a record for each channel to its address, so it covers no others.
fn applies(record: &ConsentRecord, channel: &str, siblings: Option<&Playbook>) -> bool {
    covers(&record.channel, channel)
        || record.state.is_opt_out()
            && !is_stop(record)
            && siblings.is_some_and(|playbook| playbook.are_sibling_channels(&record.channel, channel))
}

/// Whether two records apply to the same purpose on some channel.
pub(crate) fn interact(first: &ConsentRecord, second: &ConsentRecord, playbook: &Playbook) -> bool {
    is_same_name(&first.purpose, &second.purpose)
        && (applies(first, &second.channel, Some(playbook))
            || applies(second, &first.channel, Some(playbook)))
}

/// Whether two records name a common channel.
fn overlaps(first: &ConsentRecord, second: &ConsentRecord) -> bool {
    covers(&first.channel, &second.channel) || covers(&second.channel, &first.channel)
}

/// Whether `record_channel` names `channel`.
fn covers(record_channel: &str, channel: &str) -> bool {
    is_same_name(record_channel, channel) || is_same_name(record_channel, ANY_CHANNEL)
}

/// Source prefix of consents from a text reply. The text's id follows.
pub const REPLY_SOURCE: &str = "reply ";

fn is_stop(record: &ConsentRecord) -> bool {
    record.state == ConsentState::Withdrawn && is_reply(record)
}

fn is_reply(record: &ConsentRecord) -> bool {
    record.source.as_deref().is_some_and(|source| source.starts_with(REPLY_SOURCE))
}

/// Sort key: time, then restrictiveness. A grant that expires sooner is more restrictive.
fn precedence(record: &ConsentRecord) -> (Timestamp, u8, Reverse<Timestamp>) {
    let restrictiveness = match record.state {
        ConsentState::Granted => 0,
        ConsentState::Unknown => 1,
        ConsentState::Denied => 2,
        ConsentState::Withdrawn => 3,
    };
    (record.ordered_at(), restrictiveness, Reverse(record.expires_at.unwrap_or(Timestamp::from_ms(i64::MAX))))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(channel: &str, state: ConsentState, at: i64, expires_at: Option<i64>) -> ConsentRecord {
        ConsentRecord {
            purpose: "marketing".into(),
            channel: channel.into(),
            state,
            basis: None,
            source: None,
            text_version: None,
            at: Timestamp::from_ms(at),
            expires_at: expires_at.map(Timestamp::from_ms),
            zone_shift_ms: 0,
            dating: Dating::Stated,
        }
    }

    fn check(records: &[ConsentRecord], now: i64, expected: bool) {
        let mut consents = Consents::default();
        for record in records {
            consents.add(record.clone());
        }
        let now = Timestamp::from_ms(now);
        assert_eq!(
            consents.permits("marketing", "sms", &DefaultBases::default(), now),
            expected,
            "{records:?}"
        );
    }

    #[test]
    fn consent_fails_closed_without_a_record() {
        check(&[], 10, false);
        check(&[record("sms", ConsentState::Unknown, 1, None)], 10, false);
        check(&[record("email", ConsentState::Granted, 1, None)], 10, false);
    }

    #[test]
    fn the_latest_consent_wins_in_any_arrival_order() {
        use ConsentState::{Denied, Granted, Withdrawn};
        check(&[record("sms", Granted, 1, None)], 10, true);
        check(&[record("sms", Withdrawn, 5, None), record("sms", Granted, 1, None)], 10, false);
        check(&[record("sms", Denied, 1, None), record("sms", Granted, 5, None)], 10, true);
        check(&[record("any", Granted, 1, None)], 10, true);
        check(&[record("sms", Granted, 1, None), record("any", Withdrawn, 5, None)], 10, false);
    }

    #[test]
    fn an_opt_out_applies_in_any_spelling_of_channel_and_purpose() {
        let capitalised_opt_out = |channel: &str| ConsentRecord {
            purpose: "Marketing".into(),
            ..record(channel, ConsentState::Withdrawn, 5, None)
        };
        for channel in ["SMS", "sms", "Any"] {
            check(&[record("sms", ConsentState::Granted, 1, None), capitalised_opt_out(channel)], 10, false);
        }
        check(&[record("sms", ConsentState::Granted, 1, None), capitalised_opt_out("email")], 10, true);
    }

    #[test]
    fn a_consent_ends_when_it_expires_and_begins_when_it_was_given() {
        check(&[record("sms", ConsentState::Granted, 1, Some(10))], 9, true);
        check(&[record("sms", ConsentState::Granted, 1, Some(10))], 10, false);
        check(&[record("sms", ConsentState::Granted, 20, None)], 10, false);
        let fast_clock = record("sms", ConsentState::Withdrawn, 12, None);
        check(&[record("sms", ConsentState::Granted, 1, None), fast_clock], 10, false);
    }

    #[test]
    fn a_default_basis_holds_until_the_customer_objects() {
        use ConsentState::{Denied, Granted, Unknown, Withdrawn};
        let bases = DefaultBases(vec![("marketing".into(), playbook::LawfulBasisKind::LegitimateInterest)]);
        for (records, expected) in [
            (vec![], true),
            (vec![record("sms", Unknown, 1, None)], true),
            (vec![record("email", Withdrawn, 1, None)], true),
            (vec![record("any", Denied, 1, None)], false),
            (vec![record("sms", Withdrawn, 1, None), record("sms", Unknown, 2, None)], false),
            (vec![record("sms", Withdrawn, 1, None), record("sms", Granted, 2, None)], true),
            (vec![record("sms", Granted, 1, Some(5))], false),
        ] {
            let mut consents = Consents::default();
            consents.absorb(records.iter());
            assert_eq!(
                consents.permits("marketing", "sms", &bases, Timestamp::from_ms(10)),
                expected,
                "{records:?}"
            );
            assert!(!consents.permits("telesales", "sms", &bases, Timestamp::from_ms(10)));
        }
    }

    #[test]
    fn service_messages_need_no_consent() {
        let none = Consents::default();
        for (purpose, expected) in [
            ("service", true),
            ("regulatory", true),
            ("telesales", false),
            ("location", false),
            ("new", false),
        ] {
            assert_eq!(
                none.permits(purpose, "sms", &DefaultBases::default(), Timestamp::from_ms(0)),
                expected,
                "{purpose}"
            );
        }
    }
}
