//! Deduplication of recent events, responses and requests by id.
//!
//! An id is deduplicated for 48 hours, or until newer ids evict it.

use crate::state::encoding::packed::SectionReader;
use crate::state::section::{Section, SectionBytes, SectionFormat};
use playbook::base::consent::ConsentRecord;
use playbook::base::limits::{CALL_IDS_MAX, EVENT_ID_RETENTION_MS, EVENT_IDS_MAX};
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::{HOUR_MS, Timestamp};
use playbook::base::unreadable::Unreadable;
use playbook::base::varint::put_unsigned;
use serde::{Deserialize, Serialize, Serializer};
use smallvec::SmallVec;
use std::collections::BTreeSet;
use xxhash_rust::xxh3::xxh3_64;

/// Maximum hashes that one call adds to the response ring: its id, its contents and the offer that it responds to.
const HASHES_PER_CALL: usize = 3;

/// Recent ids as 64-bit hashes, oldest first. With 4,096 ids, one customer in 10^12 has a collision.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct RecentIds {
    events: RecentHashes,
    responses: RecentHashes,
    answered: Section<Vec<AnsweredRequest>>,
}

/// A request id's hash, the id of the resulting decision, and its time.
type AnsweredRequest = (u64, String, Timestamp);

/// Eight-byte hashes in arrival order, so that a lookup scans the stored bytes directly.
#[derive(Clone, Debug, Default)]
struct RecentHashes {
    /// (hour since 1970, number of hashes), in order of first use.
    hours: SmallVec<(i64, usize), 2>,
    /// Older hashes, borrowed from the snapshot so that adding one does not copy up to 32 KB.
    stored: Option<SectionBytes>,
    added: SmallVec<HashBytes, 4>,
}

type HashBytes = [u8; 8];

/// Ignores the split between stored and added hashes.
impl PartialEq for RecentHashes {
    fn eq(&self, other: &Self) -> bool {
        self.hours == other.hours && self.hashes().eq(other.hashes())
    }
}

/// As (hour since 1970, hash) pairs, for the export.
impl Serialize for RecentHashes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let text = |mut hash: HashBytes| {
            hash.reverse();
            hex::encode(hash)
        };
        serializer.collect_seq(self.by_hour().map(|(hour, hash)| (hour, text(hash))))
    }
}

impl FromIterator<(i64, HashBytes)> for RecentHashes {
    fn from_iter<I: IntoIterator<Item = (i64, HashBytes)>>(hashes: I) -> Self {
        let mut ring = RecentHashes::default();
        hashes.into_iter().for_each(|(hour, hash)| ring.add(hour, hash));
        ring
    }
}

impl RecentHashes {
    fn stored(&self) -> &[HashBytes] {
        self.stored.as_ref().map_or(&[], |stored| stored.as_chunks().0)
    }

    fn hashes(&self) -> impl Iterator<Item = HashBytes> {
        self.stored().iter().chain(&self.added).copied()
    }

    fn contains(&self, hash: u64) -> bool {
        let bytes = hash.to_le_bytes();
        // Most ids are new, and a loop without early exit vectorises.
        self.hashes().fold(false, |found, other| found | (other == bytes))
    }

    fn record(&mut self, hash: u64, now: Timestamp, ids_max: usize) {
        self.add(now.ms().div_euclid(HOUR_MS), hash.to_le_bytes());
        if self.stored().len() + self.added.len() > ids_max {
            self.drop_oldest();
        }
    }

    fn add(&mut self, hour: i64, hash: HashBytes) {
        match self.hours.last_mut() {
            Some((last, count)) if *last == hour => *count += 1,
            _ => self.hours.push((hour, 1)),
        }
        self.added.push(hash);
    }

    /// Merges another ring. The hashes are kept until they expire, even if that exceeds the limit for a while.
    fn absorb(&mut self, other: &RecentHashes) {
        let existing: BTreeSet<HashBytes> = self.hashes().collect();
        let mut merged: Vec<_> =
            self.by_hour().chain(other.by_hour().filter(|(_, hash)| !existing.contains(hash))).collect();
        merged.shared_sort_by_key(|(hour, _)| *hour);
        *self = merged.into_iter().collect();
    }

    /// Each hash with its hour of arrival.
    fn by_hour(&self) -> impl Iterator<Item = (i64, HashBytes)> {
        let hours = self.hours.iter().flat_map(|(hour, count)| std::iter::repeat_n(*hour, *count));
        hours.zip(self.hashes())
    }

    /// Drops the hours that ended more than 48 hours ago.
    fn remove_expired(&mut self, now: Timestamp) {
        let is_old = |hour: i64| {
            now.ms().saturating_sub(hour.saturating_add(1).saturating_mul(HOUR_MS)) > EVENT_ID_RETENTION_MS
        };
        if self.hours.iter().any(|(hour, _)| is_old(*hour)) {
            *self = self.by_hour().filter(|(hour, _)| !is_old(*hour)).collect();
        }
    }

    fn drop_oldest(&mut self) {
        match &mut self.stored {
            Some(stored) if !stored.is_empty() => {
                *stored = stored.slice(size_of::<HashBytes>()..stored.len());
            }
            _ => _ = self.added.remove(0),
        }
        if let Some((_, first)) = self.hours.first_mut() {
            *first -= 1;
        }
        self.hours.retain(|(_, count)| *count > 0);
    }

    fn write(&self, out: &mut Vec<u8>) {
        put_unsigned(out, self.hours.len() as u64);
        for (hour, count) in &self.hours {
            put_unsigned(out, *hour as u64);
            put_unsigned(out, *count as u64);
        }
        out.extend_from_slice(self.stored().as_flattened());
        out.extend_from_slice(self.added.as_flattened());
    }

    fn read(input: &mut SectionReader<'_>) -> Result<Self, Unreadable> {
        let hour_count = input.count(2)?;
        let mut ring = RecentHashes { hours: SmallVec::with_capacity(hour_count), ..RecentHashes::default() };
        let mut hash_count = 0usize;
        for _ in 0..hour_count {
            let hour = input.unsigned()? as i64;
            let count = input.count(1)?;
            if count == 0 {
                return Err(input.error("an hour has no hashes"));
            }
            hash_count = hash_count.checked_add(count).ok_or_else(|| input.error("a count is too large"))?;
            ring.hours.push((hour, count));
        }
        let bytes = hash_count.checked_mul(8).ok_or_else(|| input.error("a count is too large"))?;
        ring.stored = (bytes > 0).then(|| input.take_slice(bytes)).transpose()?;
        Ok(ring)
    }
}

/// The event ring, the response ring, then the answered requests.
impl SectionFormat for RecentIds {
    fn encode_section(&self, out: &mut Vec<u8>) {
        self.events.write(out);
        self.responses.write(out);
        Section::write(&self.answered, out);
    }

    fn decode_section(section: &SectionBytes) -> Result<Self, Unreadable> {
        let mut input = SectionReader::new(section, "recent ids");
        let events = RecentHashes::read(&mut input)?;
        let responses = RecentHashes::read(&mut input)?;
        Ok(RecentIds { events, responses, answered: Section::from_stored(input.rest()) })
    }

    fn validate_section(&self) -> Result<(), Unreadable> {
        Section::check(&self.answered)
    }
}

/// As written by version 1: hashes by the hour.
#[derive(Deserialize)]
pub(crate) struct RecentIdsV1 {
    events: RingV1,
    responses: RingV1,
    answered: Vec<AnsweredRequest>,
}

#[derive(Deserialize)]
struct RingV1 {
    hours: Vec<(i64, serde_bytes::ByteBuf)>,
}

impl From<RecentIdsV1> for RecentIds {
    fn from(old: RecentIdsV1) -> Self {
        let ring = |old: RingV1| {
            let hours = old.hours.iter();
            hours.flat_map(|(hour, hashes)| hashes.as_chunks().0.iter().map(|hash| (*hour, *hash))).collect()
        };
        RecentIds { events: ring(old.events), responses: ring(old.responses), answered: old.answered.into() }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IdHash(u64);

impl IdHash {
    /// The identity of an event: its source and id.
    pub fn event(source: &str, id: &str) -> Self {
        IdHash::from_parts(&["event", source, id])
    }

    /// The identity of a response.
    pub fn response(id: &str) -> Self {
        IdHash::from_parts(&["response", id])
    }

    /// The identity of a response without an id: its decision, offer and kind.
    pub fn response_without_id(decision_id: &str, offer: &str, kind: &str) -> Self {
        IdHash::from_parts(&["nameless", decision_id, offer, kind])
    }

    /// That a file has denied a purpose.
    pub fn denial_in_file(file: u64, purpose: &str) -> IdHash {
        IdHash::from_parts(&["denial", &file.to_string(), purpose])
    }

    /// The identity of an undated opt-out: its contents, including the marker of its request.
    pub fn opt_out(record: &ConsentRecord) -> Self {
        let ConsentRecord { purpose, channel, state, basis, source, text_version, at, .. } = record;
        let [basis, source, text_version] =
            [basis, source, text_version].map(|text| text.as_deref().unwrap_or_default());
        let marker = at.ms().to_string();
        IdHash::from_parts(&[
            "opt-out",
            &marker,
            purpose,
            channel,
            state.as_str(),
            basis,
            source,
            text_version,
        ])
    }

    /// The identity of a request for a decision.
    pub fn request(id: &str) -> Self {
        IdHash::from_parts(&["request", id])
    }

    fn from_parts(parts: &[&str]) -> Self {
        IdHash(hash_parts(parts))
    }

    /// An entry for the response ring: the high half identifies the id, the low half the contents.
    fn with_fingerprint(self, contents: CallFingerprint) -> u64 {
        hash_parts(&["contents", &self.0.to_string()]) & ID_MASK | u64::from(contents.0)
    }
}

/// Mask of the half that identifies the id.
const ID_MASK: u64 = !(u32::MAX as u64);

/// Parts are length-prefixed, so that the encoding is unambiguous.
fn hash_parts(parts: &[&str]) -> u64 {
    let mut bytes = SmallVec::<u8, 256>::new();
    for part in parts {
        bytes.extend(&(part.len() as u64).to_le_bytes());
        bytes.extend(part.as_bytes());
    }
    xxh3_64(&bytes)
}

/// A 32-bit fingerprint of a call, which distinguishes a retry from a reuse of its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallFingerprint(u32);

impl CallFingerprint {
    pub fn from_parts(parts: &[&str]) -> Self {
        CallFingerprint(hash_parts(parts) as u32)
    }
}

/// How a call's contents compare with the earlier use of its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FingerprintMatch {
    Same,
    Different,
    /// Version 0.1.0 recorded the id without a fingerprint.
    Unknown,
}

impl RecentIds {
    pub fn contains_event(&self, id: IdHash) -> bool {
        self.events.contains(id.0)
    }

    pub fn record_event(&mut self, id: IdHash, now: Timestamp) {
        self.events.record(id.0, now, EVENT_IDS_MAX);
    }

    pub fn contains_response(&self, id: IdHash) -> bool {
        self.responses.contains(id.0)
    }

    pub fn record_response(&mut self, id: IdHash, now: Timestamp) {
        self.responses.record(id.0, now, HASHES_PER_CALL * CALL_IDS_MAX);
    }

    /// Compares `contents` with those recorded for a known response or request id.
    pub fn compare_fingerprint(&self, id: IdHash, contents: CallFingerprint) -> FingerprintMatch {
        let expected = id.with_fingerprint(contents);
        let has_same_id = |hash: u64| (hash ^ expected) & ID_MASK == 0;
        let hashes = self.responses.hashes().map(u64::from_le_bytes);
        let recorded: Vec<u64> = hashes.filter(|hash| has_same_id(*hash)).collect();
        if recorded.contains(&expected) {
            FingerprintMatch::Same
        } else if recorded.is_empty() {
            FingerprintMatch::Unknown
        } else {
            FingerprintMatch::Different
        }
    }

    pub fn record_fingerprint(&mut self, id: IdHash, contents: CallFingerprint, now: Timestamp) {
        self.responses.record(id.with_fingerprint(contents), now, HASHES_PER_CALL * CALL_IDS_MAX);
    }

    /// The id of the decision already made for this request id.
    pub fn decision_for(&self, request: IdHash) -> Option<&str> {
        self.answered.iter().find(|(hash, _, _)| *hash == request.0).map(|(_, decision, _)| decision.as_str())
    }

    /// Records the decision made for a request id.
    pub fn record_request(&mut self, request: IdHash, decision_id: &str, now: Timestamp) {
        self.answered.push((request.0, decision_id.to_owned(), now));
        if self.answered.len() > CALL_IDS_MAX {
            self.answered.remove(0);
        }
    }

    /// Merges another customer's ids. If both have a request id, this customer's decision wins.
    pub fn absorb(&mut self, other: &RecentIds) {
        self.events.absorb(&other.events);
        self.responses.absorb(&other.responses);
        for answered in other.answered.iter() {
            if self.decision_for(IdHash(answered.0)).is_none() {
                self.answered.push(answered.clone());
            }
        }
        self.answered.shared_sort_by_key(|(_, _, at)| *at);
    }

    /// Drops expired ids.
    pub fn remove_expired(&mut self, now: Timestamp) {
        self.events.remove_expired(now);
        self.responses.remove_expired(now);
        let is_old =
            |(_, _, received_at): &AnsweredRequest| now.since_ms(*received_at) > EVENT_ID_RETENTION_MS;
        if self.answered.iter().any(is_old) {
            self.answered.retain(|answered| !is_old(answered));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Stored hashes were computed incrementally.
    #[test]
    fn id_hashes_match_the_stored_format_at_any_length() {
        for length in 0..600_usize {
            let id = "e".repeat(length);
            let mut hasher = xxhash_rust::xxh3::Xxh3::new();
            hasher.update(&(length as u64).to_le_bytes());
            hasher.update(id.as_bytes());
            assert_eq!(hash_parts(&[&id]), hasher.digest());
        }
    }

    #[test]
    fn events_are_deduplicated_for_48_hours_or_4096_ids() {
        let start = Timestamp::from_ms(0);
        let mut ids = RecentIds::default();
        let first = IdHash::event("crm", "1");
        assert!(!ids.contains_event(first));
        ids.record_event(first, start);
        ids.remove_expired(start.plus_ms(EVENT_ID_RETENTION_MS));
        assert!(ids.contains_event(first));
        ids.remove_expired(start.plus_ms(EVENT_ID_RETENTION_MS + HOUR_MS + 1));
        assert!(!ids.contains_event(first));

        ids.record_event(first, start);
        for n in 1..EVENT_IDS_MAX {
            ids.record_event(IdHash::event("crm", &format!("x{n}")), start.plus_ms(n as i64 * 1_000));
        }
        assert!(ids.contains_event(first));
        ids.record_event(IdHash::event("crm", "one more"), start);
        assert!(!ids.contains_event(first));
    }

    #[test]
    fn a_reloaded_ring_matches_one_kept_in_memory() {
        let bytes_of = |ring: &RecentHashes| {
            let mut bytes = Vec::new();
            ring.write(&mut bytes);
            bytes
        };
        let reload = |ring: &RecentHashes| {
            let bytes = bytes_of(ring);
            let section = SectionBytes::new(&bytes.as_slice().into(), 0..bytes.len());
            RecentHashes::read(&mut SectionReader::new(&section, "ring")).expect("readable")
        };
        // Turns that add fewer hashes than the ring holds, and more.
        for turn_length in [1, 3, 7] {
            let mut in_memory = RecentHashes::default();
            let mut stored = RecentHashes::default();
            for hash in 0..30_u64 {
                let now = Timestamp::from_ms(hash as i64 / 2 * HOUR_MS);
                in_memory.record(hash, now, 5);
                stored.record(hash, now, 5);
                let contained: Vec<u64> = (0..30).filter(|hash| stored.contains(*hash)).collect();
                assert_eq!(contained, (hash.saturating_sub(4)..=hash).collect::<Vec<_>>());
                assert_eq!(bytes_of(&stored), bytes_of(&in_memory));
                if hash % turn_length == 0 {
                    stored = reload(&stored);
                }
            }
        }
    }

    #[test]
    fn reuse_of_an_id_with_other_contents_is_detected() {
        let now = Timestamp::from_ms(0);
        let id = IdHash::response("r-1");
        let fingerprint = |text: &str| CallFingerprint::from_parts(&[text]);
        let mut ids = RecentIds::default();
        ids.record_response(id, now);
        assert_eq!(
            ids.compare_fingerprint(id, fingerprint("yes")),
            FingerprintMatch::Unknown,
            "version 0.1.0 stored no fingerprint"
        );
        ids.record_fingerprint(id, fingerprint("yes"), now);
        ids.record_fingerprint(IdHash::request("r-1"), fingerprint("no"), now);
        assert_eq!(ids.compare_fingerprint(id, fingerprint("yes")), FingerprintMatch::Same);
        assert_eq!(ids.compare_fingerprint(id, fingerprint("no")), FingerprintMatch::Different);
        ids.record_fingerprint(id, fingerprint("no"), now);
        assert_eq!(
            (ids.compare_fingerprint(id, fingerprint("yes")), ids.compare_fingerprint(id, fingerprint("no"))),
            (FingerprintMatch::Same, FingerprintMatch::Same)
        );
    }

    #[test]
    fn ids_of_different_kinds_and_sources_do_not_collide() {
        let all = [
            IdHash::event("a", "bc"),
            IdHash::event("ab", "c"),
            IdHash::response("abc"),
            IdHash::request("abc"),
        ];
        for (ix, id) in all.iter().enumerate() {
            assert!(all[ix + 1..].iter().all(|other| other != id));
        }
    }
}
