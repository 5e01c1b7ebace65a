//! Tags aggregated from events: sliding windows, decaying sums, sums per month or period, thresholds and distinct counts.
//!
//! The state of each is bounded. An event that arrives within [`LATE_MAX_MS`](playbook::base::limits::LATE_MAX_MS) of its time
//! gives the same state as one that arrived in order, provided that its update reads only the event.
//!
//! Each aggregation has a submodule, and this file dispatches to them. For tombstones, see [`tombstones`]; for merging, see `union`.

mod tombstones;
mod by_tag;
mod window;
mod distinct;
pub(crate) mod calendar;
pub(crate) mod months;
mod periods;
mod usual;
pub(crate) mod thresholds;
pub(crate) mod interval_join;
pub(crate) mod reorder_buffer;
pub(crate) mod ledger;
pub(crate) mod dwell;
mod union;
mod packed;
pub(crate) mod delta;

use crate::state::encoding::packed::SectionReader;
use crate::state::section::{Section, SectionBytes, SectionFormat};
use by_tag::ByTag;
use calendar::Calendar;
use distinct::Distinct;
use dwell::{Dwell, LocationSample};
use interval_join::{IntervalJoin, JoinBounds, JoinSide};
use ledger::{Ledger, LedgerStep};
use months::{MonthImport, Months};
use periods::PeriodSums;
use playbook::base::arithmetic::Arithmetic;
use playbook::base::day::Day;
use playbook::base::unreadable::Unreadable;
use playbook::contact_rules::CalendarUnit;
use playbook::{Derived, Name, Scalar, Tag, TagNumber, Timestamp, WindowFold};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use thresholds::{ThresholdSums, ThresholdUnit};
use tombstones::Tombstones;
use usual::{LatestValue, LatestValues};
use window::{DecayingSum, Mean, SlidingWindow, WindowEnd};
use xxhash_rust::xxh3::xxh3_64;

/// The aggregation state of all derived tags.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Derivations {
    #[serde(rename = "parts")]
    states: ByTag<DerivationState>,
    /// Keeps late events from undoing a removal or reset.
    #[serde(rename = "marks")]
    pub tombstones: Section<Tombstones>,
}

/// The current time with the customer's calendar.
#[derive(Clone, Debug)]
pub struct LocalNow {
    pub now: Timestamp,
    /// The default calendar if no tag depends on it.
    pub calendar: Calendar,
    /// Sums up buckets and months when a tag is read.
    pub arithmetic: Arithmetic,
}

/// An input to a derived tag, from an event or a direct write.
#[derive(Clone, Debug, PartialEq)]
pub enum TagInput {
    /// An amount for a window, a decaying sum, a month or a period.
    Amount(f64),
    /// A candidate for the most frequent text.
    Text(Name),
    /// The hash of a value, for a distinct count.
    DistinctValue(u64),
    /// An amount towards thresholds.
    ThresholdAmount(f64, ThresholdUnit),
    /// One side of an interval join, with the hash of the join key.
    Near(JoinSide, u64),
    /// A change to a number, applied in event-time order.
    LedgerEntry(LedgerStep),
    /// The geofences around the customer.
    Location(LocationSample),
}

#[derive(Clone, Debug, PartialEq)]
pub enum DerivedValue {
    Number(f64),
    Text(Name),
    /// A stay in a geofence.
    Stay {
        fence: Name,
        since: Timestamp,
        /// The duration so far.
        duration_ms: i64,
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
    Decaying(DecayingSum),
    #[serde(rename = "d")]
    Distinct(Distinct),
    #[serde(rename = "m")]
    Months(Months),
    #[serde(rename = "c")]
    Levels(ThresholdSums),
    #[serde(rename = "n")]
    Near(IntervalJoin),
    #[serde(rename = "l")]
    Ledger(Ledger),
    #[serde(rename = "w")]
    Dwell(Dwell),
    #[serde(rename = "p")]
    Periods(PeriodSums),
    /// Since `ClusterVersion::V7`.
    #[serde(rename = "y")]
    Days(PeriodSums),
    /// Since `ClusterVersion::V7`.
    #[serde(rename = "u")]
    Usual(LatestValues),
}

impl Derivations {
    /// Records an input and returns whether it counted; one older than the tag's removal does not. `current` returns the tag's current
    /// value, which seeds a ledger.
    pub fn record(
        &mut self,
        tag: TagNumber,
        derived: &Derived,
        input: TagInput,
        at: Timestamp,
        current: impl FnOnce() -> Option<(f64, Timestamp)>,
        local_now: &LocalNow,
    ) -> bool {
        if self.tombstones.supersedes(tag, at) {
            return false;
        }
        let is_compatible = self.states.get(tag).is_some_and(|state| state.is_compatible_with(derived));
        if !is_compatible {
            self.states.insert(tag, DerivationState::new(derived, at, current, local_now));
        }
        let state = if self.states.get(tag).is_some_and(|state| state.needs_rebucketing(derived)) {
            self.states.get_mut(tag)
        } else {
            self.states.get_mut_for_event(tag, at)
        };
        state.is_some_and(|state| state.record(derived, input, at, local_now))
    }

    /// Resets the tag to `amount` as of `at`. Older inputs no longer count. A sum is spread evenly over its window.
    pub fn restart(
        &mut self,
        tag: TagNumber,
        derived: &Derived,
        amount: f64,
        at: Timestamp,
        local_now: &LocalNow,
    ) {
        let calendar = &local_now.calendar;
        let mut reset_at = at;
        let state = match derived {
            Derived::Months(selector) => {
                Some(DerivationState::Months(Months::from_direct_write(*selector, amount, at, calendar)))
            }
            Derived::Window { window_ms, fold: WindowFold::Sum } => {
                Some(DerivationState::Sum(SlidingWindow::from_total(amount, *window_ms, at)))
            }
            Derived::Days(count) => {
                let mut days = match self.states.get(tag) {
                    Some(DerivationState::Days(days)) => days.clone(),
                    _ => PeriodSums::new(CalendarUnit::Day, at),
                };
                days.replace_days(amount, at, *count, local_now);
                reset_at = Day::from_timestamp(at, &calendar.zone).start(&calendar.zone);
                Some(DerivationState::Days(days))
            }
            _ => None,
        };

        self.states.remove(tag);
        self.tombstones.record_reset(tag, reset_at);
        if let Some(state) = state {
            self.states.insert(tag, state);
        } else {
            self.record(tag, derived, TagInput::Amount(amount), at, || None, local_now);
        }
    }

    /// Sets months of a monthly tag, and keeps its others. Returns whether anything changed.
    pub(crate) fn import_month(&mut self, tag: &Tag, import: MonthImport, local_now: &LocalNow) -> bool {
        let Some(Derived::Months(selector)) = tag.derived else { return false };
        if self.tombstones.supersedes(tag.number, import.at) {
            return false;
        }
        let mut months = match self.states.get(tag.number) {
            Some(DerivationState::Months(months)) => months.clone(),
            _ => Months::new(import.at, &local_now.calendar),
        };
        months.import(import, selector, &local_now.calendar);
        let state = DerivationState::Months(months);
        let is_changed = self.states.get(tag.number) != Some(&state);
        if is_changed {
            self.states.insert(tag.number, state);
        }
        is_changed
    }

    /// Discards inputs before `at`, in whole buckets or months.
    pub fn discard_before(
        &mut self,
        tag: TagNumber,
        derived: &Derived,
        at: Timestamp,
        local_now: &LocalNow,
    ) -> bool {
        let newest = self.states.get(tag).and_then(DerivationState::newest);
        if newest.is_some_and(|newest| newest <= at || newest.is_future_dated(local_now.now)) {
            self.states.remove(tag);
        } else if let Some(state) = self.states.get_mut(tag) {
            state.discard_before(derived, at, local_now);
        }
        self.tombstones.record_reset(tag, at)
    }

    /// Makes inputs after `at` count as the newest. The other aggregations do not depend on the order of their inputs.
    pub(crate) fn backdate(&mut self, tag: TagNumber, at: Timestamp) {
        match self.states.get_mut(tag) {
            Some(DerivationState::Ledger(state)) => state.backdate(at),
            Some(DerivationState::Decaying(state)) => state.backdate(at),
            Some(DerivationState::Months(state)) => state.backdate(at),
            Some(DerivationState::Dwell(state)) => *state = Dwell::new(),
            _ => {}
        }
    }

    /// The tag's value now and the time of the newest event in it; `None` while there is no value.
    pub fn value(
        &self,
        tag: TagNumber,
        derived: &Derived,
        local_now: &LocalNow,
    ) -> Option<(DerivedValue, Timestamp)> {
        let state = self.states.get(tag).filter(|state| state.is_compatible_with(derived))?;
        if let (DerivationState::Dwell(dwell), Derived::Dwell { stay_ms, .. }) = (state, derived) {
            let stay = dwell.value(*stay_ms, local_now.now)?;
            let duration_ms = stay.seen_at.since_ms(stay.since);
            return Some((
                DerivedValue::Stay { fence: stay.fence, since: stay.since, duration_ms },
                stay.seen_at,
            ));
        }
        if let (DerivationState::Usual(values), Derived::Usual { window_ms, statistic }) = (state, derived) {
            return Some((values.value(*window_ms, *statistic, local_now)?, values.newest()));
        }
        Some((DerivedValue::Number(state.value(derived, local_now)?), state.newest()?))
    }

    /// The sum of a tag with `per` in the period that contains `at`.
    pub(crate) fn period_sum(&self, tag: &Tag, at: Timestamp, local_now: &LocalNow) -> Option<f64> {
        match (self.states.get(tag.number)?, tag.derived.as_ref()?) {
            (DerivationState::Periods(state), Derived::PerPeriod(unit)) if state.has_unit(*unit) => {
                state.value(at, *unit, local_now)
            }
            _ => None,
        }
    }

    /// Whether a monthly tag covers a month without events.
    pub fn has_empty_month(&self, tag: TagNumber, derived: &Derived, local_now: &LocalNow) -> bool {
        match (self.states.get(tag), derived) {
            (Some(DerivationState::Months(state)), Derived::Months(selector)) => {
                !state.is_complete(*selector, local_now.now, &local_now.calendar)
            }
            _ => false,
        }
    }

    /// The tags derived from the customer's location.
    pub fn location_tags(&self) -> Vec<TagNumber> {
        self.states
            .iter()
            .filter(|(_, state)| matches!(state, DerivationState::Dwell(_)))
            .map(|(tag, _)| tag)
            .collect()
    }

    /// Removes the tag's aggregation state.
    pub fn remove(&mut self, tag: TagNumber) {
        self.states.remove(tag);
    }

    /// The time of the newest event in the tag.
    pub fn newest(&self, tag: TagNumber) -> Option<Timestamp> {
        self.states.get(tag)?.newest()
    }

    /// Whether the tag's value changes with time alone.
    pub fn is_time_dependent(&self, tag: TagNumber) -> bool {
        self.states.get(tag).is_some_and(|state| !matches!(state, DerivationState::Ledger(_)))
    }

    pub fn time_dependent_tags(&self) -> Vec<TagNumber> {
        self.states
            .iter()
            .filter(|(_, state)| !matches!(state, DerivationState::Ledger(_)))
            .map(|(tag, _)| tag)
            .collect()
    }

    /// The tags that have state.
    pub fn tags(&self) -> impl Iterator<Item = TagNumber> {
        self.states.tags()
    }

    /// Whether both have the same state for the tag.
    pub fn has_same_state(&self, other: &Derivations, tag: TagNumber) -> bool {
        self.states.get(tag) == other.states.get(tag)
    }

    /// Copies one tag's state to another tag.
    pub(crate) fn copy_state(&mut self, from: TagNumber, to: TagNumber) {
        if let Some(state) = self.states.get(from).cloned() {
            self.states.insert(to, state);
        }
    }

    /// Copies the tag's state, or its absence, from `other`.
    pub fn copy_tag_from(&mut self, other: &Derivations, tag: TagNumber) {
        match other.states.get(tag) {
            Some(state) => self.states.insert(tag, state.clone()),
            None => self.states.remove(tag),
        };
    }

    /// Drops expired state, and state whose tag is now derived differently. Undeclared tags keep theirs.
    pub fn remove_expired<'a>(
        &mut self,
        declared: impl Fn(TagNumber) -> Option<Option<&'a Derived>>,
        local_now: &LocalNow,
    ) {
        Section::update(&mut self.tombstones, |tombstones| tombstones.remove_expired(local_now.now));
        self.states.expire(|tag, state| match declared(tag) {
            None => true,
            Some(derived) => derived.is_some_and(|derived| {
                state.remove_expired(derived, local_now);
                state.is_compatible_with(derived)
            }),
        });
    }
}

/// Hashes a value for comparison. Numerically equal values have the same hash.
pub fn value_hash(value: Scalar<'_>) -> u64 {
    let number = |number: f64| xxh3_64(&[b"n".as_slice(), &(number + 0.0).to_bits().to_le_bytes()].concat());
    match value {
        Scalar::Bool(bool) => xxh3_64(if bool { b"true" } else { b"false" }),
        Scalar::Int(int) => number(int as f64),
        Scalar::Number(float) => number(float),
        Scalar::Text(text) | Scalar::Name(text) => xxh3_64(text.as_bytes()),
        Scalar::Time(at) => number(at.ms() as f64),
    }
}

impl DerivationState {
    fn new(
        derived: &Derived,
        at: Timestamp,
        current: impl FnOnce() -> Option<(f64, Timestamp)>,
        local_now: &LocalNow,
    ) -> DerivationState {
        match derived {
            Derived::Window { window_ms, fold: WindowFold::Sum } => {
                DerivationState::Sum(SlidingWindow::new(*window_ms, at))
            }
            Derived::Window { window_ms, .. } => DerivationState::Extreme(SlidingWindow::new(*window_ms, at)),
            Derived::Mean { window_ms } => DerivationState::Mean(Mean::new(*window_ms, at)),
            Derived::Ewma { .. } => DerivationState::Decaying(DecayingSum::new(at)),
            Derived::Distinct { window_ms } => DerivationState::Distinct(Distinct::new(*window_ms, at)),
            Derived::Months(_) => DerivationState::Months(Months::new(at, &local_now.calendar)),
            Derived::PerPeriod(unit) => DerivationState::Periods(PeriodSums::new(*unit, at)),
            Derived::Crosses { .. } => DerivationState::Levels(ThresholdSums::new(at)),
            Derived::Near { window_ms, within_ms } => DerivationState::Near(IntervalJoin::new(
                JoinBounds { within_ms: *within_ms, window_ms: *window_ms },
                at,
            )),
            Derived::Ledger => DerivationState::Ledger(Ledger::new(current())),
            Derived::Days(_) => DerivationState::Days(PeriodSums::new(CalendarUnit::Day, at)),
            Derived::Usual { .. } => DerivationState::Usual(LatestValues::new(at)),
            Derived::Dwell { .. } => DerivationState::Dwell(Dwell::new()),
        }
    }

    fn is_compatible_with(&self, derived: &Derived) -> bool {
        if let (DerivationState::Periods(state), Derived::PerPeriod(unit)) = (self, derived) {
            return state.has_unit(*unit);
        }
        matches!(
            (self, derived),
            (DerivationState::Sum(_), Derived::Window { fold: WindowFold::Sum, .. })
                | (
                    DerivationState::Extreme(_),
                    Derived::Window { fold: WindowFold::Min | WindowFold::Max, .. }
                )
                | (DerivationState::Mean(_), Derived::Mean { .. })
                | (DerivationState::Decaying(_), Derived::Ewma { .. })
                | (DerivationState::Distinct(_), Derived::Distinct { .. })
                | (DerivationState::Months(_), Derived::Months(_))
                | (DerivationState::Levels(_), Derived::Crosses { .. })
                | (DerivationState::Near(_), Derived::Near { .. })
                | (DerivationState::Ledger(_), Derived::Ledger)
                | (DerivationState::Days(_), Derived::Days(_))
                | (DerivationState::Usual(_), Derived::Usual { .. })
                | (DerivationState::Dwell(_), Derived::Dwell { .. })
        )
    }

    /// Whether the window's length has changed, so that the next event rewrites all buckets.
    fn needs_rebucketing(&self, derived: &Derived) -> bool {
        let (Derived::Window { window_ms, .. } | Derived::Mean { window_ms }) = derived else { return false };
        self.windows().iter().any(|window| !window.is_bucketed_for(*window_ms))
    }

    fn record(&mut self, derived: &Derived, input: TagInput, at: Timestamp, local_now: &LocalNow) -> bool {
        let window = |window_ms| WindowEnd { window_ms, now: local_now.now };
        match (self, derived, input) {
            (
                DerivationState::Sum(state) | DerivationState::Extreme(state),
                Derived::Window { window_ms, fold },
                TagInput::Amount(amount),
            ) => {
                state.record(amount, at, window(*window_ms), *fold);
            }
            (DerivationState::Mean(state), Derived::Mean { window_ms }, TagInput::Amount(amount)) => {
                state.record(amount, at, window(*window_ms));
            }
            (DerivationState::Decaying(state), Derived::Ewma { half_life_ms }, TagInput::Amount(amount)) => {
                state.record(amount, at, *half_life_ms);
            }
            (
                DerivationState::Distinct(state),
                Derived::Distinct { window_ms },
                TagInput::DistinctValue(hash),
            ) => {
                state.record(hash, at, *window_ms, local_now.now);
            }
            (DerivationState::Months(state), Derived::Months(_), TagInput::Amount(amount)) => {
                state.record(amount, at, &local_now.calendar);
            }
            (DerivationState::Periods(state), Derived::PerPeriod(unit), TagInput::Amount(amount)) => {
                state.record(amount, at, *unit, local_now);
            }
            (
                DerivationState::Levels(state),
                Derived::Crosses { thresholds, per },
                TagInput::ThresholdAmount(amount, unit),
            ) => {
                state.record(amount, unit, at, local_now.calendar.period(*per, at), thresholds);
            }
            (
                DerivationState::Near(state),
                Derived::Near { window_ms, within_ms },
                TagInput::Near(side, key),
            ) => {
                state.record(
                    side,
                    key,
                    at,
                    JoinBounds { within_ms: *within_ms, window_ms: *window_ms },
                    local_now.now,
                );
            }
            (DerivationState::Days(state), Derived::Days(count), TagInput::Amount(amount)) => {
                state.record_day(amount, at, *count, local_now);
            }
            (DerivationState::Usual(state), Derived::Usual { statistic, .. }, TagInput::Amount(amount)) => {
                state.record(LatestValue::Number(amount), at, *statistic, local_now);
            }
            (DerivationState::Usual(state), Derived::Usual { statistic, .. }, TagInput::Text(text)) => {
                state.record(LatestValue::Text(text), at, *statistic, local_now);
            }
            (DerivationState::Ledger(state), Derived::Ledger, TagInput::LedgerEntry(entry)) => {
                return state.record(entry, at);
            }
            (DerivationState::Dwell(state), Derived::Dwell { .. }, TagInput::Location(sample)) => {
                return state.record(sample, at);
            }
            _ => return false,
        }
        true
    }

    fn value(&self, derived: &Derived, local_now: &LocalNow) -> Option<f64> {
        let now = local_now.now;
        match (self, derived) {
            (DerivationState::Sum(state), Derived::Window { window_ms, fold }) => {
                Some(state.value(*window_ms, *fold, now, local_now.arithmetic).unwrap_or(0.0))
            }
            (DerivationState::Extreme(state), Derived::Window { window_ms, fold }) => {
                state.value(*window_ms, *fold, now, local_now.arithmetic)
            }
            (DerivationState::Mean(state), Derived::Mean { window_ms }) => {
                state.value(*window_ms, now, local_now.arithmetic)
            }
            (DerivationState::Decaying(state), Derived::Ewma { half_life_ms }) => {
                Some(state.value(now, *half_life_ms))
            }
            (DerivationState::Distinct(state), Derived::Distinct { window_ms }) => {
                Some(state.value(*window_ms, now))
            }
            (DerivationState::Months(state), Derived::Months(selector)) => {
                state.value(*selector, now, &local_now.calendar, local_now.arithmetic)
            }
            (DerivationState::Levels(state), Derived::Crosses { per, .. }) => {
                Some(state.value(local_now.calendar.period(*per, now)))
            }
            (DerivationState::Near(state), Derived::Near { window_ms, within_ms }) => {
                Some(state.value(JoinBounds { within_ms: *within_ms, window_ms: *window_ms }, now))
            }
            (DerivationState::Periods(state), Derived::PerPeriod(unit)) => state.value(now, *unit, local_now),
            (DerivationState::Ledger(state), Derived::Ledger) => state.value(),
            (DerivationState::Days(state), Derived::Days(count)) => {
                Some(state.sum_of_days(*count, local_now))
            }
            _ => None,
        }
    }

    fn newest(&self) -> Option<Timestamp> {
        match self {
            DerivationState::Sum(state) | DerivationState::Extreme(state) => Some(state.newest()),
            DerivationState::Mean(state) => Some(state.newest()),
            DerivationState::Decaying(state) => Some(state.newest()),
            DerivationState::Distinct(state) => Some(state.newest()),
            DerivationState::Months(state) => Some(state.newest()),
            DerivationState::Periods(state) | DerivationState::Days(state) => Some(state.newest()),
            DerivationState::Usual(state) => Some(state.newest()),
            DerivationState::Levels(state) => Some(state.newest()),
            DerivationState::Near(state) => Some(state.newest()),
            DerivationState::Ledger(state) => state.newest_at(),
            DerivationState::Dwell(state) => state.newest_at(),
        }
    }

    fn remove_expired(&mut self, derived: &Derived, local_now: &LocalNow) {
        let now = local_now.now;
        match (self, derived) {
            (
                DerivationState::Sum(state) | DerivationState::Extreme(state),
                Derived::Window { window_ms, .. },
            ) => {
                state.remove_expired(*window_ms, now);
            }
            (DerivationState::Mean(state), Derived::Mean { window_ms }) => {
                state.remove_expired(*window_ms, now);
            }
            (DerivationState::Distinct(state), Derived::Distinct { window_ms }) => {
                state.remove_expired(*window_ms, now);
            }
            (DerivationState::Months(state), Derived::Months(selector)) => {
                state.remove_expired(*selector, now, &local_now.calendar);
            }
            (DerivationState::Periods(state), Derived::PerPeriod(unit)) => {
                state.remove_expired(*unit, local_now);
            }
            (DerivationState::Days(state), Derived::Days(count)) => {
                state.remove_days_before(*count, local_now);
            }
            (DerivationState::Usual(state), Derived::Usual { window_ms, .. }) => {
                state.discard_before(now.plus_ms(-window_ms));
            }
            (DerivationState::Levels(state), Derived::Crosses { per, .. }) => {
                state.keep_from(local_now.calendar.period(*per, now));
            }
            (DerivationState::Near(state), Derived::Near { window_ms, within_ms }) => {
                state.remove_expired(JoinBounds { within_ms: *within_ms, window_ms: *window_ms }, now);
            }
            _ => {}
        }
    }

    fn discard_before(&mut self, derived: &Derived, at: Timestamp, local_now: &LocalNow) {
        match (self, derived) {
            (DerivationState::Sum(state) | DerivationState::Extreme(state), _) => state.discard_before(at),
            (DerivationState::Mean(state), _) => state.discard_before(at),
            (DerivationState::Distinct(state), _) => state.discard_before(at),
            (DerivationState::Months(state), _) => state.discard_before(at, &local_now.calendar),
            (DerivationState::Levels(state), Derived::Crosses { per, .. }) => {
                state.keep_from(local_now.calendar.period(*per, at));
            }
            (DerivationState::Periods(state), Derived::PerPeriod(unit)) => {
                state.keep_from(local_now.calendar.period(*unit, at));
            }
            (DerivationState::Near(state), _) => state.discard_before(at),
            (DerivationState::Usual(state), _) => state.discard_before(at),
            (DerivationState::Days(state), _) => {
                state.keep_from(local_now.calendar.period(CalendarUnit::Day, at));
            }
            // A decaying sum cannot be split by time, and a ledger records removals as entries.
            _ => {}
        }
    }
}

/// The per-tag states, each decoded lazily, followed by the tombstones.
impl SectionFormat for Derivations {
    fn encode_section(&self, out: &mut Vec<u8>) {
        self.states.write(out);
        Section::write(&self.tombstones, out);
    }

    fn decode_section(section: &SectionBytes) -> Result<Self, Unreadable> {
        let mut input = SectionReader::new(section, "derivations");
        let states = ByTag::read(&mut input)?;
        Ok(Derivations { states, tombstones: Section::from_stored(input.rest()) })
    }

    fn validate_section(&self) -> Result<(), Unreadable> {
        self.states.check()?;
        Section::check(&self.tombstones)
    }
}

/// The value of an empty section. Turns never create it.
impl Default for DerivationState {
    fn default() -> Self {
        DerivationState::Ledger(Ledger::new(None))
    }
}

/// The version 1 format, with separate maps for windowed and decaying sums.
#[derive(Deserialize)]
pub(crate) struct DerivationsV1 {
    windows: BTreeMap<TagNumber, SlidingWindow>,
    #[serde(rename = "fading")]
    decaying: BTreeMap<TagNumber, DecayingSum>,
}

impl From<DerivationsV1> for Derivations {
    fn from(old: DerivationsV1) -> Self {
        let mut derivations = Derivations::default();
        for (tag, window) in old.windows {
            derivations.states.insert(tag, DerivationState::Sum(window));
        }
        for (tag, decaying) in old.decaying {
            derivations.states.insert(tag, DerivationState::Decaying(decaying));
        }
        derivations
    }
}

#[cfg(test)]
mod tests;
