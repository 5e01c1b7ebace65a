//! Moves the counts of earlier releases into the totals: reports from key-value records, and outcome counts from a blob per shard.
//!
//! Every step can be repeated. The old data is deleted only after the first plan is stored.

use super::delta::Delta;
use super::merger::PLAN;
use crate::results::counts::Activity;
use crate::results::rows::{ACTIVITY_KEY, GroupsByDay, activity_partition, groups_partition};
use actors::serving::evidence::{CURRENT_TABLE, sum_legacy_counts};
use actors::serving::tables::DeltaChain;
use learning::EvidenceTable;
use node_runtime::consumer::{Checkpoint, Consumer};
use node_runtime::store::kv::{Document, Format};
use playbook::Timestamp;
use playbook::base::day::TimeZone;
use playbook::base::msgpack;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use storage::evidence_store::delete_released_counts;
use storage::key_value::all_keys;
use storage::{Row, Store, StoreError};

/// The record with the released counter's position. Its rows have the keys `results:day:DAY` and `results:KIND:MONTH:ID`.
pub(super) const RELEASED_STATE: &str = "results";
/// Released rows are copied with version 1, and the first round completes them.
pub(super) const FIRST_ROUND: i64 = 2;
/// Exists while released outcome counts are to be deleted.
const HAS_RELEASED_OUTCOMES: &str = "counts-released";

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct ReleasedState {
    until: Option<Checkpoint>,
    has_gap: bool,
}

#[derive(Serialize, Deserialize)]
struct ReleasedRow {
    until: Checkpoint,
    counts: serde_json::Value,
}

/// Copies the released reports. Returns up to where they count, and what the first round adds to them; `None`: another node has
/// finished this meanwhile.
pub(super) async fn move_released(
    store: &dyn Store,
    expires_at_ms: i64,
    zone: &TimeZone,
    now: Timestamp,
) -> Result<Option<(Checkpoint, Delta)>, StoreError> {
    let state: ReleasedState = Document::new(store, RELEASED_STATE).get().await?.unwrap_or_default();
    let until = state.until.unwrap_or_default();
    // The released counter wrote its rows one by one and its position last, so a stop may have left some rows ahead.
    let mut ahead = BTreeMap::new();
    for key in released_keys(store).await? {
        let Some(released) = Document::<ReleasedRow>::new(store, &key).get().await? else { continue };
        let rows = convert(&key, released.counts, expires_at_ms)
            .map_err(|why| node_runtime::store::kv::unreadable(&key, &why))?;
        if released.until.offset() > until.offset() {
            ahead.extend(
                rows.iter().map(|row| ((row.partition.clone(), row.key.clone()), released.until.clone())),
            );
        }
        store.write_rows(rows, now.ms()).await?;
    }
    let (until, mut delta) = catch_up(store, until, &ahead, zone).await?;
    (delta.has_gap, delta.outcomes) = (state.has_gap, sum_legacy_counts(store).await?);
    if store.value(PLAN).await?.is_some() {
        return Ok(None);
    }
    if !delta.outcomes.is_empty() {
        let table = EvidenceTable::freeze(delta.outcomes.clone());
        DeltaChain::default().put(store, table.id(), table.bytes(), now).await?;
        store.compare_and_set(CURRENT_TABLE, None, table.id()).await?;
        store.compare_and_set(HAS_RELEASED_OUTCOMES, None, "yes").await?;
    }
    Ok(Some((until, delta)))
}

/// Deletes what was moved.
pub(super) async fn delete_released(store: &dyn Store) -> Result<(), StoreError> {
    let keys = released_keys(store).await?;
    for key in keys.iter().map(String::as_str).chain([RELEASED_STATE]) {
        Document::with_format(store, key, Format::TEXT).delete().await?;
    }
    if let Some(mark) = store.value(HAS_RELEASED_OUTCOMES).await? {
        delete_released_counts(store).await?;
        store.compare_and_delete(HAS_RELEASED_OUTCOMES, &mark).await?;
    }
    Ok(())
}

async fn released_keys(store: &dyn Store) -> Result<Vec<String>, StoreError> {
    if store.value(RELEASED_STATE).await?.is_none() {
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

/// Counts on from `until` to the row that is furthest ahead, for the rows that lack those facts.
async fn catch_up(
    store: &dyn Store,
    until: Checkpoint,
    ahead: &BTreeMap<(String, String), Checkpoint>,
    zone: &TimeZone,
) -> Result<(Checkpoint, Delta), StoreError> {
    let mut sum = Delta::default();
    let Some(end) = ahead.values().max_by_key(|until| until.offset()) else { return Ok((until, sum)) };
    let mut consumer = Consumer::new(RELEASED_STATE, until);
    loop {
        let turns = consumer.poll(store, 500).await?;
        for turn in turns.iter().filter(|turn| end.covers(turn.place)) {
            let lacks = |partition: &str, key: &str| {
                !ahead
                    .get(&(partition.to_owned(), key.to_owned()))
                    .is_some_and(|until| until.covers(turn.place))
            };
            let mut one = Delta::default();
            one.add_turn(turn, zone);
            one.days.retain(|day, _| lacks(&activity_partition(day), ACTIVITY_KEY));
            one.groups.iter_mut().for_each(|(partition, days)| days.retain(|day, _| lacks(partition, day)));
            sum.merge(&one);
        }
        let is_held_up = |at_us| end.offset().is_some_and(|end| at_us < end.at_us);
        if turns.is_empty() && consumer.watermark_us().is_some_and(is_held_up) {
            return Err(StoreError::Unavailable(
                "a fact log of the earlier release is still being recovered".into(),
            ));
        }
        if turns.last().is_none_or(|last| !end.covers(last.place)) {
            return Ok((end.clone(), sum));
        }
    }
}
