//! The quiet hours that apply to a contact, and what becomes of it during them. For local times, see [`super::windows`].

use crate::effects::Decision;
use crate::policy::blocklists;
use crate::policy::candidate::Candidate;
use crate::policy::windows::{quiet_until, quiet_until_all};
use crate::state::{Revision, WaitReason};
use jiff::tz::TimeZone;
use playbook::Timestamp;
use playbook::base::limits::CONTACT_TTL_MS;
use playbook::contact_rules::{OnQuiet, QuietHours};

/// What keeps a contact from being sent now: quiet hours, a better hour, an unusable blocklist or a sending pause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delay {
    pub reason: WaitReason,
    pub on_hit: OnQuiet,
    /// When it ends, or is checked again.
    pub until: Timestamp,
    /// How long a deferred contact may wait altogether.
    pub expire_ms: i64,
}

impl Delay {
    /// The delay of a decision that withheld its offers because a blocklist was stale or unavailable.
    pub(crate) fn for_blocklist(decision: &Decision) -> Option<Self> {
        let after_ms =
            decision.withheld.iter().find_map(|withheld| blocklists::retry_after_ms(&withheld.code))?;
        let delay = Delay {
            reason: WaitReason::Blocklist,
            on_hit: OnQuiet::Defer,
            until: decision.at.plus_ms(after_ms),
            expire_ms: CONTACT_TTL_MS,
        };
        decision.items.is_empty().then_some(delay)
    }

    /// Defers a contact to a better hour, from which it has the normal lifetime.
    pub(crate) fn for_best_hour(until: Timestamp, now: Timestamp) -> Self {
        let expire_ms = until.since_ms(now) + CONTACT_TTL_MS;
        Delay { reason: WaitReason::BestHour, on_hit: OnQuiet::Defer, until, expire_ms }
    }
}

/// A customer's quiet hours at one moment.
pub struct QuietPeriods<'a> {
    zone: TimeZone,
    /// The rules whose hours have begun, whichever contacts they match, each with its end.
    pub(crate) current: Vec<(&'a QuietHours, Timestamp)>,
}

impl<'a> QuietPeriods<'a> {
    pub fn new(candidate: &Candidate<'a>, zone: TimeZone) -> Self {
        let rules = if candidate.is_inbound() { &[][..] } else { &candidate.playbook.quiet_hours[..] };
        let with_end = |hours| Some((hours, quiet_until(hours, candidate.now, &zone)?));
        QuietPeriods { current: rules.iter().filter_map(with_end).collect(), zone }
    }

    /// The quiet hours that stop the candidate now. Of several rules, one that drops it is followed, or else the one that ends last.
    pub fn delay(&self, candidate: &Candidate<'_>) -> Option<Delay> {
        let drops = |hours: &QuietHours| hours.on_hit == OnQuiet::Drop && candidate.follows(Revision::R3);
        let matching = self.current.iter().filter(|(hours, _)| candidate.is_subject_to(&hours.matches));
        let (hours, _) = matching.max_by_key(|(hours, until)| (drops(hours), *until))?;
        let until = self.end_at(candidate, candidate.now)?;
        Some(Delay {
            reason: WaitReason::QuietHours,
            on_hit: hours.on_hit,
            until,
            expire_ms: hours.expire_ms,
        })
    }

    /// The end of the candidate's quiet hours around `at`, if any.
    pub fn end_at(&self, candidate: &Candidate<'_>, at: Timestamp) -> Option<Timestamp> {
        if candidate.is_inbound() {
            return None;
        }

        let rules = candidate.playbook.quiet_hours.iter();
        let matching: Vec<&QuietHours> =
            rules.filter(|hours| candidate.is_subject_to(&hours.matches)).collect();
        quiet_until_all(&matching, at, &self.zone)
    }
}
