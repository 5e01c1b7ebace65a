//! Counts the customers that exclusive calendar entries take from other entries and from business as usual.
//!
//! For enforcement, see [`super::protection`]; for static overlap checks, `compiler::compile`.

use crate::decision::context::CaseFacts;
use playbook::Playbook;
use playbook::base::timestamp::Timestamp;
use playbook::contact_rules::CalendarEntry;

/// Bounds the cost: each pair is evaluated for each customer.
const PAIRS_MAX: usize = 1_000;

/// The overlap of an exclusive entry with other marketing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CalendarMeeting {
    /// The exclusive entry, by its place in the calendar.
    pub entry: usize,
    /// The other one; `None`: business as usual.
    pub other: Option<usize>,
    /// The first moment of both.
    pub from: Timestamp,
    /// The first moment after one of them.
    pub to: Timestamp,
    /// Customers of both.
    pub customers: u64,
}

#[derive(Clone, Debug, Default)]
pub struct CalendarMeetings(Vec<CalendarMeeting>);

impl CalendarMeetings {
    /// Those of a playbook, with nobody counted yet.
    pub fn of(playbook: &Playbook) -> Self {
        let entries = || playbook.calendar.iter().enumerate();
        let usual = |(entry, one): (usize, &CalendarEntry)| CalendarMeeting {
            entry,
            other: None,
            from: one.from,
            to: one.to,
            customers: 0,
        };
        let beside = |(entry, one): (usize, &CalendarEntry)| {
            let (from, to, exclusive) = (one.from, one.to, one.exclusive);
            // Two that are exclusive meet once.
            let meets = move |(place, other): &(usize, &CalendarEntry)| {
                let is_other = if other.exclusive { *place > entry } else { *place != entry };
                is_other && exclusive && other.from < to && from < other.to
            };
            entries().filter(meets).map(move |(place, other)| CalendarMeeting {
                entry,
                other: Some(place),
                from: from.max(other.from),
                to: to.min(other.to),
                customers: 0,
            })
        };
        let exclusive = || entries().filter(|(_, one)| one.exclusive);
        CalendarMeetings(exclusive().map(usual).chain(exclusive().flat_map(beside)).take(PAIRS_MAX).collect())
    }

    /// Counts a customer. `gets_others`: whether marketing that belongs to no campaign could reach them.
    pub fn count(&mut self, facts: &CaseFacts<'_>, gets_others: bool) {
        if self.0.is_empty() {
            return;
        }
        let is_in =
            |one: &CalendarEntry| one.segment.as_ref().is_none_or(|rule| rule.holds(facts) == Some(true));
        let members: Vec<bool> = facts.playbook.calendar.iter().map(is_in).collect();
        for meeting in &mut self.0 {
            let is_taken =
                members[meeting.entry] && meeting.other.map_or(gets_others, |other| members[other]);
            meeting.customers += u64::from(is_taken);
        }
    }

    /// Those that concern somebody and are not over.
    pub fn current(&self, now: Timestamp) -> impl Iterator<Item = &CalendarMeeting> {
        self.0.iter().filter(move |one| one.customers > 0 && now < one.to)
    }
}
