//! What the daily rounds of the life cycle leave behind: how far they have got, how late their data was, and the size of each stage.
//! Daily scans write it, and reports and "needs attention" read it.

use crate::Core;
use crate::event_days::{self, TypeDays, data_end};
use node_runtime::store::kv::Document;
use playbook::base::day::Day;
use playbook::{Playbook, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use storage::StoreError;

/// Since `ClusterVersion::V7`.
const KEY: &str = "stage rounds";
const MONTHS_MAX: usize = 60;
/// The rounds whose lags make up the usual one.
const LAGS_MAX: usize = 15;
/// Before any lag is known: yesterday's file may well arrive after the round.
const ASSUMED_LAG_DAYS: i32 = 1;

/// Since `ClusterVersion::V7`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct StageRounds {
    /// The time for which the last complete round has evaluated its rules.
    pub as_of: Option<Timestamp>,
    /// The planned start of a round that waits for a file.
    pub waiting_since: Option<Timestamp>,
    /// By event type and the date of a round, the days that the type's data lacked.
    lags: BTreeMap<String, BTreeMap<String, i32>>,
    /// The last count of each month, such as `2026-01`.
    pub stocks: BTreeMap<String, StageStock>,
}

/// Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StageStock {
    /// The day at whose end it applies.
    pub day: String,
    /// By stage.
    pub customers: BTreeMap<String, u64>,
}

/// An event type that the life cycle's rules read, and that usually arrives daily.
pub struct DailyEvents {
    pub kind: String,
    pub days: TypeDays,
    /// The first day that its data lacks.
    pub end: Day,
}

impl StageRounds {
    pub fn record_lags(&mut self, types: &[DailyEvents], today: Day) {
        self.lags.retain(|kind, _| types.iter().any(|events| events.kind == *kind));
        for events in types {
            let lags = self.lags.entry(events.kind.clone()).or_default();
            lags.insert(today.to_string(), today.since(events.end));
            if lags.len() > LAGS_MAX {
                lags.pop_first();
            }
        }
    }

    /// The days that the type's data lacked at the last round and lacks still, if that is more than the median of earlier rounds.
    pub fn unusual_lag(&self, events: &DailyEvents) -> Option<i32> {
        let mut rounds = self.lags.get(&events.kind)?.iter().rev();
        let lag = Day::parse(rounds.next()?.0)?.since(events.end);
        let mut earlier = Vec::from_iter(rounds.map(|(_, lag)| *lag));
        earlier.sort_unstable();
        (lag > earlier.get(earlier.len() / 2).copied().unwrap_or(ASSUMED_LAG_DAYS)).then_some(lag)
    }

    pub fn record_stock(&mut self, day: Day, customers: BTreeMap<String, u64>) {
        self.stocks.insert(month_of(day), StageStock { day: day.to_string(), customers });
        if self.stocks.len() > MONTHS_MAX {
            self.stocks.pop_first();
        }
    }
}

/// Such as `2026-01`.
pub fn month_of(day: Day) -> String {
    format!("{:04}-{:02}", day.number() / 10_000, day.number() / 100 % 100)
}

pub async fn daily_events(
    core: &Core,
    playbook: &Playbook,
    today: Day,
) -> Result<Vec<DailyEvents>, StoreError> {
    let Some((_, inputs)) = playbook.stage_rounds() else { return Ok(Vec::new()) };
    let read = event_days::read(core).await?.into_iter().filter(|(kind, _)| inputs.has_event(kind));
    Ok(read
        .filter_map(|(kind, days)| Some(DailyEvents { end: data_end(&days, today)?, kind, days }))
        .collect())
}

pub fn document(core: &Core) -> Document<'_, StageRounds> {
    Document::new(&*core.store, KEY)
}
