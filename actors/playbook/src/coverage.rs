//! Indicators that are added while their events already flow: when they are complete, and whether files can fill them.
//!
//! `since` divides the work by event time. Events count as they arrive from then on, and a fill counts only the earlier ones.

use crate::base::command_error::CommandError;
use crate::base::day::Day;
use crate::{Derived, EventChange, FoldOp, Name, Playbook, Tag, TagNumber, Timestamp, Update};
use jiff::tz::TimeZone;

/// After this many, a decaying sum lacks an eighth of its weight.
const HALF_LIVES_COVERED: i64 = 3;

/// The times from which an indicator has all events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Coverage {
    pub since: Timestamp,
    /// The start of the files that have filled it.
    pub filled_from: Option<Timestamp>,
}

impl Derived {
    /// The length of its sliding window, if it has one that a fill can cover.
    pub fn window_ms(&self) -> Option<i64> {
        match *self {
            Derived::Window { window_ms, .. }
            | Derived::Mean { window_ms }
            | Derived::Usual { window_ms, .. } => Some(window_ms),
            Derived::Distinct { window_ms } => window_ms,
            _ => None,
        }
    }

    /// Whether it covers a recent stretch of time: a window, days or a few half-lives.
    pub fn is_sliding(&self) -> bool {
        self.window_ms().is_some() || matches!(self, Derived::Days(_) | Derived::Ewma { .. })
    }
}

impl Tag {
    /// Whether it has all events that it should count at `now`. `zone` is that of its days.
    #[inline]
    pub fn is_covered(&self, now: Timestamp, zone: &TimeZone) -> bool {
        let Some(Coverage { since, filled_from }) = self.coverage else { return true };
        let first_needed = match &self.derived {
            Some(Derived::Days(count)) => Day::from_timestamp(now, zone).plus(-i32::from(*count)).start(zone),
            Some(Derived::Ewma { half_life_ms }) if filled_from.is_none() => {
                now.plus_ms(half_life_ms.saturating_mul(-HALF_LIVES_COVERED))
            }
            Some(derived) if let Some(window_ms) = derived.window_ms() => now.plus_ms(-window_ms),
            _ => return filled_from.is_some(),
        };
        now >= since && first_needed >= filled_from.unwrap_or(since)
    }
}

impl Playbook {
    /// The updates that change a tag, each with its event's type.
    pub fn updates_of(&self, tag: TagNumber) -> impl Iterator<Item = (&Name, &Update)> {
        let all = self
            .events
            .iter()
            .flat_map(|(kind, event)| event.updates.iter().map(move |update| (kind, update)));
        all.filter(move |(_, update)| update.change.changed_tag() == Some(tag))
    }

    /// Whether old events give the tag the value that it would have had, in any order and beside new ones.
    pub fn can_be_filled(&self, tag: &Tag) -> bool {
        let is_ordered = match &tag.derived {
            Some(derived) => !derived.is_sliding() && !matches!(derived, Derived::Distinct { .. }),
            None => false,
        };
        let mut updates = self.updates_of(tag.number).peekable();
        !is_ordered
            && !tag.owns
            && updates.peek().is_some()
            && updates.all(|(_, update)| update.reads_only_event())
    }

    /// The tag, if a fill may write it now.
    pub fn tag_to_fill(&self, id: &str) -> Result<&Tag, CommandError> {
        let refuse = |problem: &str| {
            Err(CommandError::new("not_fillable", format!("tag {id} can't be filled: {problem}")))
        };
        let Some(tag) = self.tag(id) else { return refuse("the active playbook does not declare it") };
        let counts_repeats = |(_, update): (&Name, &Update)| {
            !matches!(
                update.change,
                EventChange::Set(..)
                    | EventChange::Unset(_)
                    | EventChange::Fold(_, FoldOp::Min | FoldOp::Max, _)
            )
        };
        match tag.coverage {
            _ if !self.can_be_filled(tag) => {
                refuse("it is no window, decaying sum, total or last value that reads only its events")
            }
            Some(Coverage { filled_from: Some(_), .. }) => {
                refuse("it has filled_from, so it is complete; declare a new tag")
            }
            None if self.updates_of(tag.number).any(counts_repeats) => {
                refuse("it has no since, so events would count twice; declare a new tag with since")
            }
            _ => Ok(tag),
        }
    }
}
