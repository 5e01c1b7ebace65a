//! The first places that count towards a suppression with `on: shown`. No decision reads them, so they stay out of the decision log.

use crate::state::ResponseSubject;
use playbook::base::limits::RESPONSE_RETENTION_MS;
use playbook::contact_rules::{SuppressScope, SuppressionRule};
use playbook::{Name, Rule, Timestamp};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

/// Bounds the customer's size. The count that has not risen for longest is dropped.
const COUNTS_MAX: usize = 64;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirstPlaces(Vec<FirstPlaceCount>);

/// One rule's count for one offer, family, group or owner.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct FirstPlaceCount {
    /// Identifies the rule, wherever it is in the playbook.
    rule: u32,
    scope: SuppressScope,
    id: Name,
    /// Oldest first.
    times: Vec<Timestamp>,
}

impl FirstPlaceCount {
    fn is_same(&self, other: &FirstPlaceCount) -> bool {
        self.rule == other.rule && self.scope == other.scope && self.id == other.id
    }
}

impl FirstPlaces {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Counts a first place. Returns whether that completes the rule's count, which then starts again.
    pub(crate) fn record(
        &mut self,
        rule: &SuppressionRule,
        subject: &ResponseSubject,
        now: Timestamp,
    ) -> bool {
        let id = subject.id(rule.scope);
        let mut count = FirstPlaceCount { rule: rule_key(rule), scope: rule.scope, id, times: Vec::new() };
        if let Some(ix) = self.0.iter().position(|other| other.is_same(&count)) {
            count = self.0.remove(ix);
        }

        count.times.retain(|at| rule.within_ms.is_none_or(|within_ms| now.since_ms(*at) <= within_ms));
        count.times.push(now);
        if count.times.len() >= rule.count as usize {
            return true;
        }
        self.push(count);
        false
    }

    /// Drops the counts that include the offer.
    pub(crate) fn reset(&mut self, subject: &ResponseSubject) {
        self.0.retain(|count| count.id != subject.id(count.scope));
    }

    /// Merges another customer's counts. Merging twice adds nothing.
    pub(crate) fn absorb(&mut self, other: &FirstPlaces) {
        for count in &other.0 {
            let Some(existing) = self.0.iter_mut().find(|existing| existing.is_same(count)) else {
                self.push(count.clone());
                continue;
            };
            let added = Vec::from_iter(count.times.iter().copied().filter(|at| !existing.times.contains(at)));
            existing.times.extend(added);
            existing.times.sort_unstable();
        }
    }

    pub(crate) fn remove_expired(&mut self, now: Timestamp) {
        self.0
            .retain(|count| count.times.last().is_some_and(|at| now.since_ms(*at) <= RESPONSE_RETENTION_MS));
    }

    fn push(&mut self, count: FirstPlaceCount) {
        if self.0.len() >= COUNTS_MAX {
            self.0.remove(0);
        }
        self.0.push(count);
    }
}

/// Stored, so it must never change.
fn rule_key(rule: &SuppressionRule) -> u32 {
    let matches = rule.matches.as_ref().map_or("", Rule::text);
    let [within_ms, duration_ms] = [rule.within_ms, rule.duration_ms].map(Option::unwrap_or_default);
    let text = format!("{} {within_ms} {duration_ms} {} {matches}", rule.count, rule.channels.join(","));
    xxh3_64(text.as_bytes()) as u32
}
