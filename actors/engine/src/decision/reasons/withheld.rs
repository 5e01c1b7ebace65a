//! Counts withheld offers by code and cap, with the time at which each reason ends.
//!
//! Both rankers fill it, one offer at a time or in bulk, so they report the same.

use crate::decision::context::DecisionContext;
use crate::decision::reasons::reason::ExclusionReason;
use crate::effects::Withheld;
use playbook::Timestamp;
use playbook::offer::Offer;
use smallvec::SmallVec;

/// Inline capacity for the reasons of one decision.
const INLINE_ENTRIES: usize = 16;

/// Accumulates the withheld offers of one decision.
#[derive(Clone, Debug, Default)]
pub struct WithheldCounts {
    entries: SmallVec<WithheldEntry, INLINE_ENTRIES>,
    next_free_at: Option<Timestamp>,
}

#[derive(Clone, Debug)]
struct WithheldEntry {
    code: &'static str,
    cap: Option<usize>,
    offers: usize,
    ends_at: Option<Timestamp>,
}

impl WithheldCounts {
    /// Records that `count` offers equivalent to `offer` were excluded for this reason.
    pub fn record(&mut self, cx: &DecisionContext<'_>, offer: &Offer, reason: ExclusionReason, count: usize) {
        match reason {
            ExclusionReason::Cap(_) | ExclusionReason::QuietHours(_) => {
                self.record_caps_and_quiet_hours(cx, offer, count);
            }
            ExclusionReason::OffLimits(until) => self.count("off_limits", None, Some(until), count),
            ExclusionReason::Suppressed(until) => self.count("suppressed", None, Some(until), count),
            ExclusionReason::Blocked(until) => self.count("blocked", None, Some(until), count),
            ExclusionReason::Closed { opens_at } => self.count("closed", None, opens_at, count),
            ExclusionReason::ReservePrice(cap) => self.count("reserve_price", Some(cap), None, count),
            other => self.count(other.code().1, None, None, count),
        }
    }

    /// Records that `count` offers were excluded for a reason without an expiry.
    pub fn record_indefinite(&mut self, reason: ExclusionReason, count: usize) {
        if count > 0 {
            self.count(reason.code().1, None, None, count);
        }
    }

    /// Undoes `record` for an offer that remains the top recommendation despite its exclusion.
    pub fn retract(&mut self, cx: &DecisionContext<'_>, offer: &Offer, reason: ExclusionReason) {
        let mut recorded = WithheldCounts::default();
        recorded.record(cx, offer, reason, 1);
        for retracted in &recorded.entries {
            let same =
                |entry: &&mut WithheldEntry| entry.cap == retracted.cap && entry.code == retracted.code;
            if let Some(entry) = self.entries.iter_mut().find(same) {
                entry.offers = entry.offers.saturating_sub(retracted.offers);
            }
        }
        self.entries.retain(|entry| entry.offers > 0);
    }

    /// Returns the entries in a fixed order, and the earliest time at which an offer blocked only by caps or quiet hours becomes available.
    pub fn finish(mut self, cx: &DecisionContext<'_>) -> (Vec<Withheld>, Option<Timestamp>) {
        self.entries.sort_unstable_by_key(|entry| (entry.code, entry.cap));
        let withheld = self.entries.iter().map(|entry| Withheld {
            code: entry.code.into(),
            offers: entry.offers,
            cap: entry.cap.map(|ix| cx.full_cap(ix).clone()),
            next_free_at: entry.ends_at,
        });
        (withheld.collect(), self.next_free_at)
    }

    /// Records every full cap and the quiet hours that block the offer. It becomes available when the last of them ends.
    fn record_caps_and_quiet_hours(&mut self, cx: &DecisionContext<'_>, offer: &Offer, offers: usize) {
        let candidate = &cx.candidate(offer);
        for cap in cx.policy.full_caps(candidate) {
            // If the cap frees up during quiet hours, report their end instead.
            let cap_free_at = cx.full_cap(cap).next_free_at;
            let ends_at = cap_free_at.map(|at| cx.policy.quiet.end_at(candidate, at).unwrap_or(at));
            self.count("cap", Some(cap), ends_at, offers);
        }
        if let Some(hold) = cx.policy.quiet.delay(candidate) {
            self.count("quiet_hours", None, Some(hold.until), offers);
        }
        self.next_free_at = [self.next_free_at, cx.policy.free_at(candidate)].into_iter().flatten().min();
    }

    fn count(&mut self, code: &'static str, cap: Option<usize>, ends_at: Option<Timestamp>, offers: usize) {
        match self.entries.iter_mut().find(|entry| entry.cap == cap && entry.code == code) {
            Some(entry) => {
                entry.offers += offers;
                entry.ends_at = entry.ends_at.min(ends_at);
            }
            None => self.entries.push(WithheldEntry { code, cap, offers, ends_at }),
        }
    }
}
