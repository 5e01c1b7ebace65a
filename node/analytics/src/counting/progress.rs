//! How far the totals have come, and the encoding of all rows of counts.

use node_api::fact::FactPosition;
use node_api::time::Time;
use node_runtime::consumer::Checkpoint;
use playbook::base::msgpack;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use storage::{FactPlace, Row, RowRange, Store, StoreError};

/// The time by which totals are read: a row counts until the store has removed it.
pub(crate) const ANY_AGE: i64 = 0;

const PARTITION: &str = "counts/progress";
const KEY: &str = "progress";

/// The state after the last complete round.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Progress {
    /// The round's number, which is the version of every row that it wrote.
    pub round: i64,
    /// Up to where each log is merged.
    pub(super) positions: BTreeMap<u32, i64>,
    /// Up to where an earlier release had counted.
    pub(super) released: Checkpoint,
    /// Whether facts were removed before they were counted.
    pub has_gap: bool,
    /// The changes in the outcome counts.
    pub outcome_changes: u64,
    /// The time until the next round.
    pub(super) pause_ms: u64,
}

impl Progress {
    /// The stored state; `None` until a merger has started.
    pub async fn read(store: &dyn Store) -> Result<Option<Progress>, StoreError> {
        store.rows(RowRange::one(PARTITION, KEY), ANY_AGE).await?.first().map(decode).transpose()
    }

    /// The stored state, for a reader of the totals.
    ///
    /// # Errors
    /// Those of the store; [`StoreError::Unavailable`] while the counts of an earlier release are being moved.
    pub async fn of_totals(store: &dyn Store) -> Result<Progress, StoreError> {
        match Progress::read(store).await? {
            Some(progress) => Ok(progress),
            None if store.value(super::upgrade::RELEASED_STATE).await?.is_none() => Ok(Progress::default()),
            None => Err(StoreError::Unavailable(
                "the counts of reports are being upgraded; try again shortly".into(),
            )),
        }
    }

    /// Up to where a log is merged.
    pub fn position(&self, log: u32) -> Option<i64> {
        self.positions.get(&log).copied().or_else(|| self.released.position_in(log))
    }

    /// The time up to which the facts of all logs are counted.
    pub async fn counted_until(&self, store: &dyn Store) -> Result<Option<Time>, StoreError> {
        let logs = store.fact_logs().await?;
        let behind = logs.iter().filter(|info| self.position(info.log).unwrap_or(0) < info.last_us);
        let newest = logs.iter().filter_map(|info| self.position(info.log)).max();
        let until = behind.map(|info| self.position(info.log)).min().unwrap_or(newest);
        Ok(until.map(|at_us| Time(FactPosition::after_turn(FactPlace { at_us, log: 0 }).at())))
    }

    pub(super) async fn write(&self, store: &dyn Store) -> Result<(), StoreError> {
        let (partition, key, value) = (PARTITION.to_owned(), KEY.to_owned(), msgpack::to_vec_named(self));
        store
            .write_rows(
                vec![Row { partition, key, version: self.round, value, expires_at_ms: None }],
                ANY_AGE,
            )
            .await
    }
}

/// The value of a row.
pub(crate) fn decode<T: DeserializeOwned>(row: &Row) -> Result<T, StoreError> {
    msgpack::from_slice(&row.value).map_err(|error| unreadable(row, &error))
}

pub(crate) fn unreadable(row: &Row, why: &dyn std::fmt::Display) -> StoreError {
    StoreError::Corrupt(format!("the row {:?} of {:?} can't be read: {why}", row.key, row.partition))
}

/// Calls `each` with the rows of a range in ascending order, read in pages of `range.limit`.
pub(crate) async fn for_each_row(
    store: &dyn Store,
    range: RowRange<'_>,
    each: &mut (dyn FnMut(Row) -> Result<(), StoreError> + Send),
) -> Result<(), StoreError> {
    let mut from = range.from.to_owned();
    loop {
        let page = store.rows(RowRange { from: &from, ..range }, ANY_AGE).await?;
        let next = page.last().filter(|_| page.len() >= range.limit).map(|last| format!("{}\0", last.key));
        page.into_iter().try_for_each(&mut *each)?;
        match next {
            Some(next) => from = next,
            None => return Ok(()),
        }
    }
}
