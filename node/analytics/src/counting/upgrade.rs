//! Migrates the counts of earlier releases into the totals: reports from key-value records, and outcome counts from a blob per shard.
//!
//! Every step can be repeated. The old data is deleted only after the first plan is stored.

use super::delta::Delta;
use super::merger::PLAN_KEY;
use crate::results::counts::Activity;
use crate::results::rows::{ACTIVITY_KEY, GroupsByDay, activity_partition, groups_partition};
use actors::serving::outcome_counts::{CURRENT_TABLE, sum_legacy_counts};
use actors::serving::tables::DeltaChain;
use learning::OutcomeCountsTable;
use node_runtime::consumer::{Checkpoint, Consumer};
use node_runtime::store::kv::{Document, Format};
use playbook::Timestamp;
use playbook::base::day::TimeZone;
use playbook::base::msgpack;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use storage::key_value::all_keys;
use storage::learned_table_store::delete_legacy_counts;
use storage::{Row, Store, StoreError};

/// The record with the legacy counter's position. Its rows have the keys `results:day:DAY` and `results:KIND:MONTH:ID`.
pub(super) const LEGACY_STATE: &str = "results";
/// Legacy rows are copied with version 1, and the first round completes them.
pub(super) const FIRST_ROUND: i64 = 2;
/// A marker that exists until the legacy outcome counts are deleted.
const HAS_LEGACY_OUTCOMES: &str = "counts-released";

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct LegacyState {
    until: Option<Checkpoint>,
    has_gap: bool,
}

#[derive(Serialize, Deserialize)]
struct LegacyRow {
    until: Checkpoint,
    counts: serde_json::Value,
}

/// Copies the legacy reports. Returns their checkpoint and the delta for the first round, or `None` if another node has finished the
/// migration meanwhile.
pub(super) async fn migrate_legacy(
    store: &dyn Store,
    expires_at_ms: i64,
    zone: &TimeZone,
    now: Timestamp,
) -> Result<Option<(Checkpoint, Delta)>, StoreError> {
    let state: LegacyState = Document::new(store, LEGACY_STATE).get().await?.unwrap_or_default();
    let until = state.until.unwrap_or_default();
    // The legacy counter wrote its rows one by one and its position last, so a stop may have left some rows ahead.
    let mut ahead = BTreeMap::new();
    for key in legacy_keys(store).await? {
        let Some(legacy) = Document::<LegacyRow>::new(store, &key).get().await? else { continue };
        let rows = convert(&key, legacy.counts, expires_at_ms)
            .map_err(|error| node_runtime::store::kv::unreadable(&key, &error))?;
        if legacy.until.offset() > until.offset() {
            ahead.extend(
                rows.iter().map(|row| ((row.partition.clone(), row.key.clone()), legacy.until.clone())),
            );
        }
        store.write_rows(rows, now.ms()).await?;
    }
    let (until, mut delta) = catch_up(store, until, &ahead, zone).await?;
    (delta.has_gap, delta.outcomes) = (state.has_gap, sum_legacy_counts(store).await?);
    if store.value(PLAN_KEY).await?.is_some() {
        return Ok(None);
    }
    if !delta.outcomes.is_empty() {
        let table = OutcomeCountsTable::freeze(delta.outcomes.clone());
        DeltaChain::default().put(store, table.id(), table.bytes(), now).await?;
        store.compare_and_set(CURRENT_TABLE, None, table.id()).await?;
        store.compare_and_set(HAS_LEGACY_OUTCOMES, None, "yes").await?;
    }
    Ok(Some((until, delta)))
}

/// Deletes the migrated data.
pub(super) async fn delete_legacy(store: &dyn Store) -> Result<(), StoreError> {
    let keys = legacy_keys(store).await?;
    for key in keys.iter().map(String::as_str).chain([LEGACY_STATE]) {
        Document::with_format(store, key, Format::TEXT).delete().await?;
    }
    if let Some(marker) = store.value(HAS_LEGACY_OUTCOMES).await? {
        delete_legacy_counts(store).await?;
        store.compare_and_delete(HAS_LEGACY_OUTCOMES, &marker).await?;
    }
    Ok(())
}

async fn legacy_keys(store: &dyn Store) -> Result<Vec<String>, StoreError> {
    if store.value(LEGACY_STATE).await?.is_none() {
        return Ok(Vec::new());
    }
    Ok(all_keys(store, "").await?.into_iter().filter(|key| key.starts_with("results:")).collect())
}

fn convert(key: &str, counts: serde_json::Value, expires_at_ms: i64) -> Result<Vec<Row>, String> {
    let row =
        |partition, key, value| Row { partition, key, version: 1, value, expires_at_ms: Some(expires_at_ms) };
    match key.splitn(4, ':').collect::<Vec<_>>()[..] {
        [_, "day", day] => {
            let activity: Activity = serde_json::from_value(counts).map_err(|error| error.to_string())?;
            Ok(vec![row(activity_partition(day), ACTIVITY_KEY.to_owned(), msgpack::to_vec_named(&activity))])
        }
        [_, kind, _, id] => {
            let days: GroupsByDay = serde_json::from_value(counts).map_err(|error| error.to_string())?;
            let rows = days
                .into_iter()
                .map(|(day, groups)| row(groups_partition(kind, id), day, msgpack::to_vec_named(&groups)));
            Ok(rows.collect())
        }
        _ => Err("its key names no report".to_owned()),
    }
}

/// Counts the facts between `until` and the most advanced row, for the rows that lack them.
async fn catch_up(
    store: &dyn Store,
    until: Checkpoint,
    ahead: &BTreeMap<(String, String), Checkpoint>,
    zone: &TimeZone,
) -> Result<(Checkpoint, Delta), StoreError> {
    let mut sum = Delta::default();
    let Some(end) = ahead.values().max_by_key(|until| until.offset()) else { return Ok((until, sum)) };
    let mut consumer = Consumer::new(LEGACY_STATE, until);
    loop {
        let turns = consumer.poll(store, 500).await?;
        for turn in turns.iter().filter(|turn| end.covers(turn.offset)) {
            let is_uncounted = |partition: &str, key: &str| {
                !ahead
                    .get(&(partition.to_owned(), key.to_owned()))
                    .is_some_and(|until| until.covers(turn.offset))
            };
            let mut delta = Delta::default();
            delta.add_turn(turn, zone, Timestamp::MAX);
            delta.days.retain(|day, _| is_uncounted(&activity_partition(day), ACTIVITY_KEY));
            delta
                .groups
                .iter_mut()
                .for_each(|(partition, days)| days.retain(|day, _| is_uncounted(partition, day)));
            sum.merge(&delta);
        }
        let is_before_end = |at_us| end.offset().is_some_and(|end| at_us < end.at_us);
        if turns.is_empty() && consumer.watermark_us().is_some_and(is_before_end) {
            return Err(StoreError::Unavailable(
                "a fact log of the earlier release is still being recovered".into(),
            ));
        }
        if turns.last().is_none_or(|last| !end.covers(last.offset)) {
            return Ok((end.clone(), sum));
        }
    }
}
