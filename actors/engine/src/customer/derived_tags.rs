//! Tags aggregated from events: sliding windows, decaying sums, monthly sums, thresholds and distinct counts.
//!
//! The state of each is bounded. An event that arrives within [`LATE_MAX_MS`](playbook::base::limits::LATE_MAX_MS) of its time
//! gives the same state as one that arrived in order, provided that its update reads only the event.
//!
//! Each aggregation has a submodule, and this file dispatches to them. For tombstones, see [`marks`]; for merging, see `union`.

mod marks;
mod by_tag;
mod window;
mod distinct;
pub(crate) mod calendar;
mod months;
pub(crate) mod levels;
pub(crate) mod near;
pub(crate) mod ordered;
pub(crate) mod ledger;
pub(crate) mod dwell;
mod union;

use crate::customer::packed::SectionReader;
use crate::customer::section::{Section, SectionBytes, SectionFormat};
use by_tag::ByTag;
use calendar::Calendar;
use distinct::Distinct;
use dwell::{Dwell, Sighting};
use ledger::{Ledger, LedgerStep};
use levels::{LevelMeasure, Levels};
use marks::Marks;
use months::Months;
use near::{Near, NearReach, NearSide};
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use playbook::{Derived, Scalar, TagNumber, WindowFold};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use window::{DecayingSum, Mean, SlidingWindow, WindowEnd};
use xxhash_rust::xxh3::xxh3_64;

/// The aggregation state of all derived tags.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Derivations {
    parts: ByTag<DerivationState>,
    /// Tombstones.
    pub marks: Section<Marks>,
}

/// Now, and the customer's calendar.
#[derive(Clone, Debug)]
pub struct LocalNow {
    pub now: Timestamp,
    /// The customer's calendar; the default one where no tag goes by it.
    pub calendar: Calendar,
}

/// An input to a derived tag, from an event or a direct write.
#[derive(Clone, Debug, PartialEq)]
pub enum TagInput {
    /// An amount for a window, a decaying sum or a month.
    Amount(f64),
    /// The hash of a value, for a distinct count.
    Thing(u64),
    /// An amount towards thresholds.
    Towards(f64, LevelMeasure),
    /// One side of an interval join, with the hash of the join key.
    Near(NearSide, u64),
    /// A change of a number that is replayed.
    Entry(LedgerStep),
    /// The fences around the customer.
    Seen(Sighting),
}

#[derive(Clone, Debug, PartialEq)]
pub enum DerivedValue {
    Number(f64),
    /// A stay in a fence.
    Stay {
        fence: Name,
        since: Timestamp,
        /// How long it has lasted, milliseconds.
        lasted_ms: i64,
    },
}

/// The aggregation state of one tag.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum DerivationState {
    #[serde(rename = "s")]
    Sum(SlidingWindow),
    #[serde(rename = "x")]
    Extreme(SlidingWindow),
    #[serde(rename = "a")]
    Mean(Mean),
    #[serde(rename = "f")]
    Fading(DecayingSum),
    #[serde(rename = "d")]
    Distinct(Distinct),
    #[serde(rename = "m")]
    Months(Months),
    #[serde(rename = "c")]
    Levels(Levels),
    #[serde(rename = "n")]
    Near(Near),
    #[serde(rename = "l")]
    Ledger(Ledger),
    #[serde(rename = "w")]
    Dwell(Dwell),
}

impl Derivations {
    /// Records an input and returns whether it counted; one older than the tag's removal does not. `known` is the tag's current
    /// value, which seeds a ledger.
    pub fn record(
        &mut self,
        tag: TagNumber,
        derived: &Derived,
        said: TagInput,
        at: Timestamp,
        known: impl FnOnce() -> Option<(f64, Timestamp)>,
        present: &LocalNow,
    ) -> bool {
        if self.marks.outdate(tag, at) {
            return false;
        }
        let fits = self.parts.get(tag).is_some_and(|part| part.fits(derived));
        if !fits {
            self.parts.insert(tag, DerivationState::new(derived, at, known, present));
        }
        let Some(part) = self.parts.get_mut(tag) else { return false };
        part.record(derived, said, at, present)
    }

    /// Resets the tag to `amount` as of `at`. Older inputs no longer count.
    pub fn restart(
        &mut self,
        tag: TagNumber,
        derived: &Derived,
        amount: f64,
        at: Timestamp,
        present: &LocalNow,
    ) {
        self.parts.remove(tag);
        self.marks.begin(tag, at);
        if let Derived::Months(pick) = derived {
            self.parts
                .insert(tag, DerivationState::Months(Months::said(*pick, amount, at, &present.calendar)));
        } else {
            self.record(tag, derived, TagInput::Amount(amount), at, || None, present);
        }
    }

    /// Discards inputs before `at`, in whole buckets or months.
    pub fn begin(&mut self, tag: TagNumber, derived: &Derived, at: Timestamp, present: &LocalNow) -> bool {
        let newest = self.parts.get(tag).and_then(DerivationState::newest);
        if newest.is_some_and(|newest| newest <= at) {
            self.parts.remove(tag);
        } else if let Some(part) = self.parts.get_mut(tag) {
            part.begin(derived, at, present);
        }
        self.marks.begin(tag, at)
    }

    /// The tag's value now and the time of the newest event in it; `None` while there is no value.
    pub fn value(
        &self,
        tag: TagNumber,
        derived: &Derived,
        present: &LocalNow,
    ) -> Option<(DerivedValue, Timestamp)> {
        let part = self.parts.get(tag).filter(|part| part.fits(derived))?;
        if let (DerivationState::Dwell(dwell), Derived::Dwell { stay_ms, .. }) = (part, derived) {
            let stay = dwell.value(*stay_ms, present.now)?;
            let lasted_ms = stay.seen_at.since_ms(stay.since);
            return Some((
                DerivedValue::Stay { fence: stay.fence, since: stay.since, lasted_ms },
                stay.seen_at,
            ));
        }
        Some((DerivedValue::Number(part.value(derived, present)?), part.newest()?))
    }

    /// Whether the tag is made of months of which one or more had no event.
    pub fn lacks_a_month(&self, tag: TagNumber, derived: &Derived, present: &LocalNow) -> bool {
        match (self.parts.get(tag), derived) {
            (Some(DerivationState::Months(part)), Derived::Months(pick)) => {
                !part.is_complete(*pick, present.now, &present.calendar)
            }
            _ => false,
        }
    }

    /// Tags that say where the customer is.
    pub fn place_tags(&self) -> Vec<TagNumber> {
        self.parts
            .iter()
            .filter(|(_, part)| matches!(part, DerivationState::Dwell(_)))
            .map(|(tag, _)| tag)
            .collect()
    }

    /// Forgets all that is known of the tag.
    pub fn forget(&mut self, tag: TagNumber) {
        self.parts.remove(tag);
    }

    /// The time of the newest event in the tag.
    pub fn newest(&self, tag: TagNumber) -> Option<Timestamp> {
        self.parts.get(tag)?.newest()
    }

    /// Whether the tag is time-dependent.
    pub fn moves(&self, tag: TagNumber) -> bool {
        self.parts.get(tag).is_some_and(|part| !matches!(part, DerivationState::Ledger(_)))
    }

    /// The time-dependent tags.
    pub fn moving_tags(&self) -> Vec<TagNumber> {
        self.parts
            .iter()
            .filter(|(_, part)| !matches!(part, DerivationState::Ledger(_)))
            .map(|(tag, _)| tag)
            .collect()
    }

    /// The tags that have state.
    pub fn tags(&self) -> impl Iterator<Item = TagNumber> {
        self.parts.tags()
    }

    /// Whether both have the same state for the tag.
    pub fn alike(&self, other: &Derivations, tag: TagNumber) -> bool {
        self.parts.get(tag) == other.parts.get(tag)
    }

    /// Copies the tag's state, or its absence, from `other`.
    pub fn take_tag(&mut self, other: &Derivations, tag: TagNumber) {
        match other.parts.get(tag) {
            Some(part) => self.parts.insert(tag, part.clone()),
            None => self.parts.remove(tag),
        };
    }

    /// Drops expired state, and state whose tag is now derived differently. Undeclared tags keep theirs.
    pub fn forget_old<'a>(
        &mut self,
        declared: impl Fn(TagNumber) -> Option<Option<&'a Derived>>,
        present: &LocalNow,
    ) {
        self.marks.forget_old(present.now);
        self.parts.retain(|tag, part| match declared(tag) {
            None => true,
            Some(derived) => derived.is_some_and(|derived| {
                part.forget_old(derived, present);
                part.fits(derived)
            }),
        });
    }
}

/// Hashes a value for comparison. Numerically equal values have the same hash.
pub fn value_hash(thing: Scalar<'_>) -> u64 {
    let number = |number: f64| xxh3_64(&[b"n".as_slice(), &(number + 0.0).to_bits().to_le_bytes()].concat());
    match thing {
        Scalar::Bool(bool) => xxh3_64(if bool { b"true" } else { b"false" }),
        Scalar::Int(int) => number(int as f64),
        Scalar::Number(float) => number(float),
        Scalar::Text(text) | Scalar::Word(text) => xxh3_64(text.as_bytes()),
        Scalar::Time(at) => number(at.ms() as f64),
    }
}

impl DerivationState {
    fn new(
        derived: &Derived,
        at: Timestamp,
        known: impl FnOnce() -> Option<(f64, Timestamp)>,
        present: &LocalNow,
    ) -> DerivationState {
        match derived {
            Derived::Window { window_ms, fold: WindowFold::Sum } => {
                DerivationState::Sum(SlidingWindow::new(*window_ms, at))
            }
            Derived::Window { window_ms, .. } => DerivationState::Extreme(SlidingWindow::new(*window_ms, at)),
            Derived::Mean { window_ms } => DerivationState::Mean(Mean::new(*window_ms, at)),
            Derived::Ewma { .. } => DerivationState::Fading(DecayingSum::new(at)),
            Derived::Distinct { window_ms } => DerivationState::Distinct(Distinct::new(*window_ms, at)),
            Derived::Months(_) => DerivationState::Months(Months::new(at, &present.calendar)),
            Derived::Crosses { .. } => DerivationState::Levels(Levels::new(at)),
            Derived::Near { window_ms, within_ms } => DerivationState::Near(Near::new(
                NearReach { within_ms: *within_ms, window_ms: *window_ms },
                at,
            )),
            Derived::Ledger => DerivationState::Ledger(Ledger::new(known())),
            Derived::Dwell { .. } => DerivationState::Dwell(Dwell::new()),
        }
    }

    fn fits(&self, derived: &Derived) -> bool {
        matches!(
            (self, derived),
            (DerivationState::Sum(_), Derived::Window { fold: WindowFold::Sum, .. })
                | (
                    DerivationState::Extreme(_),
                    Derived::Window { fold: WindowFold::Least | WindowFold::Largest, .. }
                )
                | (DerivationState::Mean(_), Derived::Mean { .. })
                | (DerivationState::Fading(_), Derived::Ewma { .. })
                | (DerivationState::Distinct(_), Derived::Distinct { .. })
                | (DerivationState::Months(_), Derived::Months(_))
                | (DerivationState::Levels(_), Derived::Crosses { .. })
                | (DerivationState::Near(_), Derived::Near { .. })
                | (DerivationState::Ledger(_), Derived::Ledger)
                | (DerivationState::Dwell(_), Derived::Dwell { .. })
        )
    }

    fn record(&mut self, derived: &Derived, said: TagInput, at: Timestamp, present: &LocalNow) -> bool {
        let over = |window_ms| WindowEnd { window_ms, now: present.now };
        match (self, derived, said) {
            (
                DerivationState::Sum(part) | DerivationState::Extreme(part),
                Derived::Window { window_ms, fold },
                TagInput::Amount(amount),
            ) => {
                part.record(amount, at, over(*window_ms), *fold);
            }
            (DerivationState::Mean(part), Derived::Mean { window_ms }, TagInput::Amount(amount)) => {
                part.record(amount, at, over(*window_ms));
            }
            (DerivationState::Fading(part), Derived::Ewma { half_life_ms }, TagInput::Amount(amount)) => {
                part.record(amount, at, *half_life_ms);
            }
            (DerivationState::Distinct(part), Derived::Distinct { window_ms }, TagInput::Thing(hash)) => {
                part.record(hash, at, *window_ms, present.now);
            }
            (DerivationState::Months(part), Derived::Months(_), TagInput::Amount(amount)) => {
                part.record(amount, at, &present.calendar);
            }
            (
                DerivationState::Levels(part),
                Derived::Crosses { thresholds, per },
                TagInput::Towards(amount, measure),
            ) => {
                part.record(amount, measure, at, present.calendar.period(*per, at), thresholds);
            }
            (
                DerivationState::Near(part),
                Derived::Near { window_ms, within_ms },
                TagInput::Near(side, key),
            ) => {
                part.record(
                    side,
                    key,
                    at,
                    NearReach { within_ms: *within_ms, window_ms: *window_ms },
                    present.now,
                );
            }
            (DerivationState::Ledger(part), Derived::Ledger, TagInput::Entry(entry)) => {
                return part.record(entry, at);
            }
            (DerivationState::Dwell(part), Derived::Dwell { .. }, TagInput::Seen(sighting)) => {
                return part.record(sighting, at);
            }
            _ => return false,
        }
        true
    }

    fn value(&self, derived: &Derived, present: &LocalNow) -> Option<f64> {
        let now = present.now;
        match (self, derived) {
            (DerivationState::Sum(part), Derived::Window { window_ms, fold }) => {
                Some(part.value(*window_ms, *fold, now).unwrap_or(0.0))
            }
            (DerivationState::Extreme(part), Derived::Window { window_ms, fold }) => {
                part.value(*window_ms, *fold, now)
            }
            (DerivationState::Mean(part), Derived::Mean { window_ms }) => part.value(*window_ms, now),
            (DerivationState::Fading(part), Derived::Ewma { half_life_ms }) => {
                Some(part.value(now, *half_life_ms))
            }
            (DerivationState::Distinct(part), Derived::Distinct { window_ms }) => {
                Some(part.value(*window_ms, now))
            }
            (DerivationState::Months(part), Derived::Months(pick)) => {
                part.value(*pick, now, &present.calendar)
            }
            (DerivationState::Levels(part), Derived::Crosses { per, .. }) => {
                Some(part.value(present.calendar.period(*per, now)))
            }
            (DerivationState::Near(part), Derived::Near { window_ms, within_ms }) => {
                Some(part.value(NearReach { within_ms: *within_ms, window_ms: *window_ms }, now))
            }
            (DerivationState::Ledger(part), Derived::Ledger) => part.value(),
            _ => None,
        }
    }

    fn newest(&self) -> Option<Timestamp> {
        match self {
            DerivationState::Sum(part) | DerivationState::Extreme(part) => Some(part.newest()),
            DerivationState::Mean(part) => Some(part.newest()),
            DerivationState::Fading(part) => Some(part.newest()),
            DerivationState::Distinct(part) => Some(part.newest()),
            DerivationState::Months(part) => Some(part.newest()),
            DerivationState::Levels(part) => Some(part.newest()),
            DerivationState::Near(part) => Some(part.newest()),
            DerivationState::Ledger(part) => part.newest_at(),
            DerivationState::Dwell(part) => part.newest_at(),
        }
    }

    fn forget_old(&mut self, derived: &Derived, present: &LocalNow) {
        let now = present.now;
        match (self, derived) {
            (
                DerivationState::Sum(part) | DerivationState::Extreme(part),
                Derived::Window { window_ms, .. },
            ) => {
                part.forget_old(*window_ms, now);
            }
            (DerivationState::Mean(part), Derived::Mean { window_ms }) => part.forget_old(*window_ms, now),
            (DerivationState::Distinct(part), Derived::Distinct { window_ms }) => {
                part.forget_old(*window_ms, now);
            }
            (DerivationState::Months(part), Derived::Months(pick)) => {
                part.forget_old(*pick, now, &present.calendar);
            }
            (DerivationState::Levels(part), Derived::Crosses { per, .. }) => {
                part.keep_from(present.calendar.period(*per, now));
            }
            (DerivationState::Near(part), Derived::Near { window_ms, within_ms }) => {
                part.forget_old(NearReach { within_ms: *within_ms, window_ms: *window_ms }, now);
            }
            _ => {}
        }
    }

    fn begin(&mut self, derived: &Derived, at: Timestamp, present: &LocalNow) {
        match (self, derived) {
            (DerivationState::Sum(part) | DerivationState::Extreme(part), _) => part.begin(at),
            (DerivationState::Mean(part), _) => part.begin(at),
            (DerivationState::Distinct(part), _) => part.begin(at),
            (DerivationState::Months(part), _) => part.begin(at, &present.calendar),
            (DerivationState::Levels(part), Derived::Crosses { per, .. }) => {
                part.keep_from(present.calendar.period(*per, at));
            }
            (DerivationState::Near(part), _) => part.begin(at),
            // A decaying sum cannot be split by time, and a ledger records removals as entries.
            _ => {}
        }
    }
}

/// The parts, each decoded only when its tag is touched, then the marks.
impl SectionFormat for Derivations {
    fn write_form(&self, out: &mut Vec<u8>) {
        self.parts.write(out);
        Section::write(&self.marks, out);
    }

    fn read_form(section: &SectionBytes) -> Result<Self, Unreadable> {
        let mut input = SectionReader::new(section, "derivations");
        let parts = ByTag::read(&mut input)?;
        Ok(Derivations { parts, marks: Section::stored(input.rest()) })
    }

    fn check_form(&self) -> Result<(), Unreadable> {
        self.parts.check()?;
        Section::check(&self.marks)
    }
}

/// The value of an empty section. Turns never create it.
impl Default for DerivationState {
    fn default() -> Self {
        DerivationState::Ledger(Ledger::new(None))
    }
}

/// As written by version 1: sums and fading sums in maps of their own.
#[derive(Deserialize)]
pub(super) struct DerivationsOfVersion1 {
    windows: BTreeMap<TagNumber, SlidingWindow>,
    fading: BTreeMap<TagNumber, DecayingSum>,
}

impl From<DerivationsOfVersion1> for Derivations {
    fn from(old: DerivationsOfVersion1) -> Self {
        let mut derivations = Derivations::default();
        for (tag, window) in old.windows {
            derivations.parts.insert(tag, DerivationState::Sum(window));
        }
        for (tag, fading) in old.fading {
            derivations.parts.insert(tag, DerivationState::Fading(fading));
        }
        derivations
    }
}

#[cfg(test)]
mod tests;
