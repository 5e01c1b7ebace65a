//! The console sessions that were signed out. They are listed beside the tokens, where every node looks for revocations.

use playbook::Timestamp;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A session ends this long after it was last renewed, so that its id need not be listed for longer.
const LIFETIME_MS: i64 = DAY_MS;
/// A node that has yet to hear of a sign-out may still renew its session.
const LISTED_MS: i64 = LIFETIME_MS + HOUR_MS;
/// Keeps the document that all nodes poll below half a megabyte more.
const LISTED_MAX: usize = 10_000;

/// Since `ClusterVersion::V7`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct SignedOut {
    /// The time of each session's sign-out.
    sessions: BTreeMap<String, Timestamp>,
    /// The latest sign-out for which there was no room. It ends every session that was not renewed since.
    all_until: Option<Timestamp>,
}

impl SignedOut {
    pub fn is_empty(&self) -> bool {
        *self == SignedOut::default()
    }

    pub fn add(&mut self, session: &str, now: Timestamp) {
        self.sessions.retain(|_, at| now.since_ms(*at) < LISTED_MS);
        self.sessions.insert(session.to_owned(), now);

        if self.sessions.len() > LISTED_MAX {
            self.all_until = self.sessions.values().min().copied();
            self.sessions.retain(|_, at| Some(*at) > self.all_until);
        }
    }

    pub fn has_ended(&self, session: &str, renewed_at: Timestamp, now: Timestamp) -> bool {
        now.since_ms(renewed_at) >= LIFETIME_MS
            || self.all_until.is_some_and(|until| renewed_at <= until)
            || self.sessions.contains_key(session)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_stays_ended_when_it_leaves_a_full_list() {
        let at = |ms: usize| Timestamp::from_ms(ms as i64);
        let sessions = (1..=LISTED_MAX).map(|number| (number.to_string(), at(number))).collect();
        let mut list = SignedOut { sessions, all_until: None };
        let now = at(LISTED_MAX + 1);
        list.add("last", now);

        assert_eq!(list.sessions.len(), LISTED_MAX);
        assert!(list.has_ended("1", at(0), now) && list.has_ended("last", at(5), now));
        assert!(!list.has_ended("other", at(5), now));
        assert!(list.has_ended("other", at(5), at(5).plus_ms(LIFETIME_MS)));
    }
}
