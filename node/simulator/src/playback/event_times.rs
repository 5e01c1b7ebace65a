//! When the events of the files have happened, also those of customers outside the sample.

use node_web::event_days::{DAYS_MAX, SLOT_MS, TypeDays, data_end};
use playbook::base::day::{Day, TimeZone};
use playbook::base::limits::LATE_MAX_MS;
use playbook::{Playbook, Timestamp};
use std::collections::BTreeMap;

/// Rows beyond a long gap are stray, such as those of 1970, if they are fewer than one in this many.
const STRAY_ONE_IN: u64 = 100;

/// The number of events in each quarter of an hour.
type Slots = BTreeMap<i64, u64>;

/// By event type.
#[derive(Default)]
pub struct EventTimes(BTreeMap<String, Slots>);

/// The time that some events cover, to a quarter of an hour and without stray rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EventSpan {
    pub first: Timestamp,
    pub last: Timestamp,
    pub rows: u64,
}

impl EventTimes {
    pub fn add(&mut self, kind: &str, at: Timestamp) {
        let slots = match self.0.get_mut(kind) {
            Some(slots) => slots,
            None => self.0.entry(kind.to_owned()).or_default(),
        };
        *slots.entry(at.ms().div_euclid(SLOT_MS)).or_default() += 1;
    }

    pub fn spans(&self) -> BTreeMap<String, EventSpan> {
        self.0.iter().filter_map(|(kind, slots)| Some((kind.clone(), span(slots)?))).collect()
    }

    /// The first day that a daily event type of the life cycle lacks at a round, if the events before `arrived_until` are there.
    pub fn data_end(
        &self,
        arrived_until: Timestamp,
        round_at: Timestamp,
        playbook: &Playbook,
    ) -> Option<Day> {
        let (_, inputs) = playbook.stage_rounds()?;
        let zone = &playbook.tenant.zone;
        let today = Day::from_timestamp(round_at, zone);
        let read = self.0.iter().filter(|(kind, _)| inputs.has_event(kind));
        read.filter_map(|(_, slots)| data_end(&latest_days(slots, arrived_until, zone), today)).min()
    }
}

fn span(slots: &Slots) -> Option<EventSpan> {
    let rows = slots.values().sum();
    let slots = Vec::from_iter(slots.iter().map(|(slot, count)| (slot * SLOT_MS, *count)));
    let stretches = slots.chunk_by(|(earlier, _), (later, _)| later - earlier <= LATE_MAX_MS);
    let is_real =
        |stretch: &&[(i64, u64)]| stretch.iter().map(|(_, count)| count).sum::<u64>() * STRAY_ONE_IN >= rows;

    let first = stretches.clone().find(is_real).unwrap_or(&slots).first()?.0;
    let last = stretches.rev().find(is_real).unwrap_or(&slots).last()?.0 + SLOT_MS - 1;
    Some(EventSpan { first: Timestamp::from_ms(first), last: Timestamp::from_ms(last), rows })
}

/// What a node would have counted.
fn latest_days(slots: &Slots, until: Timestamp, zone: &TimeZone) -> TypeDays {
    let mut days = TypeDays::default();
    let mut end = until.ms().div_euclid(SLOT_MS);
    while let Some((slot, _)) = slots.range(..end).next_back().filter(|_| days.counts.len() < DAYS_MAX) {
        let day = Day::from_timestamp(Timestamp::from_ms(slot * SLOT_MS), zone);
        let start = day.start(zone).ms().div_euclid(SLOT_MS).min(*slot);
        days.counts.insert(day.to_string(), slots.range(start..end).map(|(_, count)| count).sum());
        end = start;
    }
    days
}
