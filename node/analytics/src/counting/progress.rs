//! The merge progress of the totals, and helpers for reading rows of counts.

use node_api::fact::FactPosition;
use node_api::time::Time;
use node_runtime::consumer::Checkpoint;
use playbook::base::msgpack;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use storage::{FactOffset, Row, RowRange, Store, StoreError};

/// Passed as the current time to ignore expiry: a row counts until the store removes it.
pub(crate) const IGNORE_EXPIRY: i64 = 0;

const PARTITION: &str = "counts/progress";
const KEY: &str = "progress";

/// The state after the last complete round.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Progress {
    /// The round's number, which is the version of every row that it wrote.
    pub round: i64,
    /// The merged position of each log.
    pub(super) positions: BTreeMap<u32, i64>,
    /// The position up to which an earlier release had counted.
    #[serde(rename = "released")]
    pub(super) legacy_checkpoint: Checkpoint,
    /// Whether facts were removed before they were counted.
    pub has_gap: bool,
    /// The number of changes to the outcome counts.
    pub outcome_changes: u64,
    /// The time until the next round.
    pub(super) pause_ms: u64,
}

impl Progress {
    /// The stored state; `None` until a merger has started.
    pub async fn read(store: &dyn Store) -> Result<Option<Progress>, StoreError> {
        store.rows(RowRange::single(PARTITION, KEY), IGNORE_EXPIRY).await?.first().map(decode).transpose()
    }

    /// The stored state, for a reader of the totals.
    ///
    /// # Errors
    /// Store errors, including [`StoreError::Unavailable`] while the counts of an earlier release are being migrated.
    pub async fn read_for_totals(store: &dyn Store) -> Result<Progress, StoreError> {
        match Progress::read(store).await? {
            Some(progress) => Ok(progress),
            None if store.value(super::upgrade::LEGACY_STATE).await?.is_none() => Ok(Progress::default()),
            None => Err(StoreError::Unavailable(
                "the counts of reports are being upgraded; try again shortly".into(),
            )),
        }
    }

    /// The merged position of a log.
    pub fn position(&self, log: u32) -> Option<i64> {
        self.positions.get(&log).copied().or_else(|| self.legacy_checkpoint.position_in(log))
    }

    /// The time up to which the facts of all logs are counted.
    pub async fn counted_until(&self, store: &dyn Store) -> Result<Option<Time>, StoreError> {
        let logs = store.fact_logs().await?;
        let behind = logs.iter().filter(|info| self.position(info.log).unwrap_or(0) < info.last_us);
        let newest = logs.iter().filter_map(|info| self.position(info.log)).max();
        let until = behind.map(|info| self.position(info.log)).min().unwrap_or(newest);
        Ok(until.map(|at_us| Time(FactPosition::after_turn(FactOffset { at_us, log: 0 }).at())))
    }

    pub(super) async fn write(&self, store: &dyn Store) -> Result<(), StoreError> {
        let partition = PARTITION.to_owned();
        let key = KEY.to_owned();
        let value = msgpack::to_vec_named(self);
        store
            .write_rows(
                vec![Row { partition, key, version: self.round, value, expires_at_ms: None }],
                IGNORE_EXPIRY,
            )
            .await
    }
}

pub(crate) fn decode<T: DeserializeOwned>(row: &Row) -> Result<T, StoreError> {
    msgpack::from_slice(&row.value).map_err(|error| corrupt_row(row, &error))
}

pub(crate) fn corrupt_row(row: &Row, error: &dyn std::fmt::Display) -> StoreError {
    StoreError::Corrupt(format!("the row {:?} of {:?} can't be read: {error}", row.key, row.partition))
}

/// Calls `visit` with the rows of a range in ascending order, read in pages of `range.limit`.
pub(crate) async fn for_each_row(
    store: &dyn Store,
    range: RowRange<'_>,
    visit: &mut (dyn FnMut(Row) -> Result<(), StoreError> + Send),
) -> Result<(), StoreError> {
    let mut from = range.from.to_owned();
    loop {
        let page = store.rows(RowRange { from: &from, ..range }, IGNORE_EXPIRY).await?;
        let next = page.last().filter(|_| page.len() >= range.limit).map(|last| format!("{}\0", last.key));
        page.into_iter().try_for_each(&mut *visit)?;
        match next {
            Some(next) => from = next,
            None => return Ok(()),
        }
    }
}
