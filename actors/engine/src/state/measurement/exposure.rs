//! Inbound impressions of top recommendations, kept so that each counts once for [`learning`], even if responses repeat.
//!
//! Only the first position counts, because it is unknown how often lower ones are seen. For outbound contacts, see
//! [`Contact::outcomes`](crate::state::policy::contact_history::Contact::outcomes).

use learning::Outcomes;
use playbook::base::limits::{DECISION_TTL_MS, EXPOSURE_RETENTION_MS, EXPOSURES_MAX};
use playbook::base::response::ResponseKind;
use playbook::base::sort::SharedSort;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

/// Impressions, oldest first; at most one per offer and channel.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct InboundImpressions(Vec<InboundImpression>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct InboundImpression {
    offer: Name,
    channel: Name,
    /// When it was first shown.
    since: Timestamp,
    /// The decision that showed it last, hashed.
    decision: u64,
    clicked: bool,
    accepted: bool,
    /// The response window when it was first shown, if the playbook set one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    window_ms: Option<i64>,
}

impl InboundImpression {
    /// A page that is loaded ten times a day counts as one impression.
    fn is_same_impression(&self, now: Timestamp) -> bool {
        !self.accepted && now.since_ms(self.since) < DECISION_TTL_MS
    }
}

impl InboundImpressions {
    /// Records an impression. Returns the increment of the outcome counts.
    pub fn record_impression(
        &mut self,
        offer: &Name,
        channel: &Name,
        decision_id: &str,
        now: Timestamp,
        window_ms: Option<i64>,
    ) -> Outcomes {
        let decision = xxh3_64(decision_id.as_bytes());
        let existing =
            self.0.iter().position(|impression| impression.offer == *offer && impression.channel == *channel);
        if let Some(ix) = existing {
            if self.0[ix].is_same_impression(now) {
                self.0[ix].decision = decision;
                return Outcomes::default();
            }
            self.0.remove(ix);
        }
        if self.0.len() >= EXPOSURES_MAX {
            self.0.remove(0);
        }
        let offer = Name::clone(offer);
        let channel = Name::clone(channel);
        self.0.push(InboundImpression {
            offer,
            channel,
            since: now,
            decision,
            clicked: false,
            accepted: false,
            window_ms,
        });
        Outcomes::new(1, 0, 0)
    }

    /// Records a response. Returns the channel and the increment of the outcome counts; `None` if the offer was not shown first
    /// or nothing changes.
    pub fn record(&mut self, offer: &str, decision_id: &str, kind: ResponseKind) -> Option<(Name, Outcomes)> {
        let impression = self.find_mut(offer, decision_id)?;
        let (flag, outcomes) = match kind {
            ResponseKind::Clicked => (&mut impression.clicked, Outcomes::new(0, 1, 0)),
            ResponseKind::Accepted => (&mut impression.accepted, Outcomes::new(0, 0, 1)),
            _ => return None,
        };
        let is_new = !std::mem::replace(flag, true);
        is_new.then(|| (Name::clone(&impression.channel), outcomes))
    }

    /// When the impression that belongs to this decision began, and its configured response window.
    pub fn window(&mut self, offer: &str, decision_id: &str) -> Option<(Timestamp, Option<i64>)> {
        self.find_mut(offer, decision_id).map(|impression| (impression.since, impression.window_ms))
    }

    /// The impression that this decision last created or repeated, or else the offer's only one. `None` if ambiguous.
    fn find_mut(&mut self, offer: &str, decision_id: &str) -> Option<&mut InboundImpression> {
        let decision = xxh3_64(decision_id.as_bytes());
        let is_for_offer = |impression: &&InboundImpression| *impression.offer == *offer;
        let is_unique = self.0.iter().filter(is_for_offer).count() == 1;
        self.0
            .iter_mut()
            .find(|impression| *impression.offer == *offer && (is_unique || impression.decision == decision))
    }

    /// Whether the offer has an impression.
    pub fn contains(&self, offer: &str) -> bool {
        self.0.iter().any(|impression| *impression.offer == *offer)
    }

    /// The channel in which the offer was the top recommendation, if there is exactly one.
    pub fn only_channel(&self, offer: &str) -> Option<&Name> {
        let mut channels = self
            .0
            .iter()
            .filter(|impression| *impression.offer == *offer)
            .map(|impression| &impression.channel);
        channels.next().filter(|_| channels.next().is_none())
    }

    /// Merges another customer's impressions. Two of the same offer and channel become the later one, and a response to either is
    /// not counted again.
    pub fn absorb(&mut self, other: &InboundImpressions) {
        for impression in &other.0 {
            let existing = self.0.iter_mut().find(|existing| {
                existing.offer == impression.offer && existing.channel == impression.channel
            });
            let Some(existing) = existing else {
                self.0.push(impression.clone());
                continue;
            };
            let clicked = existing.clicked | impression.clicked;
            let accepted = existing.accepted | impression.accepted;
            if impression.since > existing.since {
                *existing = impression.clone();
            }
            (existing.clicked, existing.accepted) = (clicked, accepted);
        }
        self.0.shared_sort_by_key(|impression| impression.since);
        self.0.drain(..self.0.len().saturating_sub(EXPOSURES_MAX));
    }

    /// Drops impressions too old to get a response.
    pub fn remove_expired(&mut self, now: Timestamp) {
        self.0.retain(|impression| now.since_ms(impression.since) <= EXPOSURE_RETENTION_MS);
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ResponseKind::{Accepted, Clicked, Rejected};
    use playbook::base::timestamp::HOUR_MS;

    fn at(hours: i64) -> Timestamp {
        Timestamp::from_ms(hours * HOUR_MS)
    }

    fn name(text: &str) -> Name {
        text.into()
    }

    fn record_impression(
        impressions: &mut InboundImpressions,
        offer: &str,
        channel: &str,
        decision: &str,
        hours: i64,
    ) -> u64 {
        impressions.record_impression(&name(offer), &name(channel), decision, at(hours), None).shown()
    }

    #[test]
    fn repeats_within_a_day_are_one_impression() {
        let mut impressions = InboundImpressions::default();
        let mut check = |offer: &str, channel: &str, decision: &str, hours: i64, expected: u64| {
            assert_eq!(
                record_impression(&mut impressions, offer, channel, decision, hours),
                expected,
                "{decision}"
            );
        };
        check("xl", "app", "d1", 0, 1);
        check("xl", "app", "d2", 1, 0);
        check("xl", "web", "d3", 1, 1);
        check("s", "app", "d4", 2, 1);
        check("xl", "app", "d5", 23, 0);
        check("xl", "app", "d6", 24, 1);
    }

    #[test]
    fn a_response_counts_once_in_the_channel_of_its_impression() {
        let mut impressions = InboundImpressions::default();
        record_impression(&mut impressions, "xl", "app", "d1", 0);
        record_impression(&mut impressions, "xl", "web", "d2", 1);
        let mut check = |offer: &str, decision: &str, kind, expected: Option<(&str, Outcomes)>| {
            let expected = expected.map(|(channel, outcomes)| (name(channel), outcomes));
            assert_eq!(impressions.record(offer, decision, kind), expected, "{offer} {decision} {kind:?}");
        };
        check("xl", "d1", Rejected, None);
        check("xl", "d1", Accepted, Some(("app", Outcomes::new(0, 0, 1))));
        check("xl", "d1", Accepted, None);
        check("xl", "d2", Clicked, Some(("web", Outcomes::new(0, 1, 0))));
        check("xl", "d2", Accepted, Some(("web", Outcomes::new(0, 0, 1))));
        check("xl", "d0", Accepted, None);
        check("never shown", "d1", Accepted, None);
    }

    #[test]
    fn a_merge_keeps_impressions_and_counts_none_twice() {
        let mut ann = InboundImpressions::default();
        let mut bob = InboundImpressions::default();
        record_impression(&mut ann, "xl", "app", "d1", 0);
        record_impression(&mut ann, "s", "web", "d2", 3);
        assert!(ann.record("xl", "d1", Accepted).is_some());
        record_impression(&mut bob, "xl", "app", "d7", 2);
        record_impression(&mut bob, "coupon", "sms", "d8", 1);
        ann.absorb(&bob);
        let merged: Vec<(&str, i64)> =
            ann.0.iter().map(|impression| (&*impression.offer, impression.since.ms() / HOUR_MS)).collect();
        assert_eq!(merged, [("coupon", 1), ("xl", 2), ("s", 3)], "oldest first");
        let mut check = |offer: &str, decision: &str, expected: Option<&str>| {
            let credited_channel = ann.record(offer, decision, Accepted).map(|(channel, _)| channel);
            assert_eq!(credited_channel.as_deref(), expected, "{offer} of {decision}");
        };
        check("xl", "d7", None);
        check("coupon", "d8", Some("sms"));
        check("s", "d2", Some("web"));
        let mut many = InboundImpressions::default();
        for n in 0..EXPOSURES_MAX {
            record_impression(&mut many, &format!("o{n}"), "app", "d", 100 + n as i64);
        }
        many.absorb(&ann);
        assert!(many.0.len() == EXPOSURES_MAX && &*many.0[0].offer == "o0", "the oldest are evicted");
    }

    #[test]
    fn impressions_are_bounded_in_number_and_age() {
        let mut impressions = InboundImpressions::default();
        for n in 0..3 * EXPOSURES_MAX {
            record_impression(&mut impressions, &format!("o{n}"), "app", "d", n as i64);
        }
        assert_eq!(impressions.0.len(), EXPOSURES_MAX);
        impressions.remove_expired(at(10_000));
        assert!(impressions.is_empty());
    }
}
