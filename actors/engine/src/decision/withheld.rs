//! Counts withheld offers by code and cap, with the time at which each reason ends.
//!
//! Both rankers fill it, one offer at a time or in bulk, so they report the same.

use crate::decision::Withheld;
use crate::decision::offer_checks::DecisionContext;
use crate::decision::reason::ExclusionReason;
use playbook::base::timestamp::Timestamp;
use playbook::offer::Offer;
use smallvec::SmallVec;

/// Inline capacity for the reasons of one decision.
const CODES: usize = 16;

/// What was held back so far.
#[derive(Debug, Default)]
pub struct Withholding {
    entries: SmallVec<[WithheldEntry; CODES]>,
    next_free_at: Option<Timestamp>,
}

#[derive(Debug)]
struct WithheldEntry {
    code: &'static str,
    cap: Option<usize>,
    offers: usize,
    ends: Option<Timestamp>,
}

impl Withholding {
    /// Notes that so many offers like this one left for this reason.
    pub fn note(
        &mut self,
        case: &DecisionContext<'_>,
        offer: &Offer,
        reason: ExclusionReason,
        offers: usize,
    ) {
        match reason {
            ExclusionReason::Cap(_) | ExclusionReason::QuietHours(_) => {
                self.record_obstacles(case, offer, offers);
            }
            ExclusionReason::OffLimits(until) => self.count("off_limits", None, Some(until), offers),
            ExclusionReason::Suppressed(until) => self.count("suppressed", None, Some(until), offers),
            ExclusionReason::Blocked(until) => self.count("blocked", None, Some(until), offers),
            ExclusionReason::Closed { opens_at } => self.count("closed", None, opens_at, offers),
            ExclusionReason::ReservePrice(cap) => self.count("reserve_price", Some(cap), None, offers),
            other => self.count(other.code().1, None, None, offers),
        }
    }

    /// Notes that so many offers left for a reason that does not end by itself.
    pub fn record_lasting(&mut self, reason: ExclusionReason, offers: usize) {
        if offers > 0 {
            self.count(reason.code().1, None, None, offers);
        }
    }

    /// An offer that was noted for this reason leads all the same.
    pub fn take_back(&mut self, case: &DecisionContext<'_>, offer: &Offer, reason: ExclusionReason) {
        let mut noted = Withholding::default();
        noted.note(case, offer, reason, 1);
        for gone in &noted.entries {
            let same = |entry: &&mut WithheldEntry| entry.cap == gone.cap && entry.code == gone.code;
            if let Some(entry) = self.entries.iter_mut().find(same) {
                entry.offers = entry.offers.saturating_sub(gone.offers);
            }
        }
        self.entries.retain(|entry| entry.offers > 0);
    }

    /// The entries in a fixed order, and when the first offer that only time holds back becomes possible.
    pub fn finish(mut self, case: &DecisionContext<'_>) -> (Vec<Withheld>, Option<Timestamp>) {
        self.entries.sort_unstable_by_key(|entry| (entry.code, entry.cap));
        let told = self.entries.iter().map(|entry| Withheld {
            code: entry.code.into(),
            offers: entry.offers,
            cap: entry.cap.map(|ix| case.full_cap(ix).clone()),
            next_free_at: entry.ends,
        });
        (told.collect(), self.next_free_at)
    }

    /// Everything that holds the offer back is named; it becomes possible when the last of it ends.
    fn record_obstacles(&mut self, case: &DecisionContext<'_>, offer: &Offer, offers: usize) {
        for cap in case.matching_full_caps(offer) {
            // A cap that has room from midnight on lets nothing out before the morning.
            let has_room = case.full_cap(cap).next_free_at;
            let ends = has_room.map(|at| case.quiet_end_at(offer, at).unwrap_or(at));
            self.count("cap", Some(cap), ends, offers);
        }
        if let Some(until) = case.current_quiet_end(offer) {
            self.count("quiet_hours", None, Some(until), offers);
        }
        self.next_free_at = [self.next_free_at, case.free_at(offer)].into_iter().flatten().min();
    }

    fn count(&mut self, code: &'static str, cap: Option<usize>, ends: Option<Timestamp>, offers: usize) {
        match self.entries.iter_mut().find(|entry| entry.cap == cap && entry.code == code) {
            Some(entry) => {
                entry.offers += offers;
                entry.ends = entry.ends.min(ends);
            }
            None => self.entries.push(WithheldEntry { code, cap, offers, ends }),
        }
    }
}
