//! Pages through all campaign runs: first those of the registry's index, which has every open run, and then the older ones.
//!
//! The older ones come from the *history*, which has a plain row for every run, in order of creation.

use crate::registry::{INDEX_LEN_MAX, RunError};
use crate::rounds::registry;
use crate::run::CampaignRun;
use futures_util::{StreamExt, stream};
use node_api::cursor::{read_row_cursor, write_row_cursor};
use node_delivery::gateway::holds::run_key;
use node_runtime::store::partial;
use node_web::Core;
use node_web::error::Problem;
use node_web::personal_rows::RowMigration;
use storage::key_value::all_keys;
use storage::{Row, RowRange, Store, StoreError};

const HISTORY_PARTITION: &str = "campaigns/history";
const READ_CONCURRENCY: usize = 16;

/// Adds the runs of earlier releases to the history.
pub(crate) struct HistoryUpgrade(pub RowMigration);

/// A place in the listing. A cursor encodes that of a page's last run.
struct Position {
    /// In the index, the negated number of runs up to this one; in the history, its creation time.
    order: i64,
    run: String,
}

/// Up to `limit` runs after a cursor, the newest first, and the cursor of the next page.
pub(crate) async fn page(
    core: &Core,
    cursor: Option<&str>,
    limit: usize,
) -> Result<(Vec<CampaignRun>, Option<String>), Problem> {
    let after = cursor.map(read_row_cursor).transpose()?.map(|(order, run)| Position { order, run });
    let registry = registry(core);
    let indexed = registry.indexed_names().await?;
    let listed_count = match &after {
        None => 0,
        Some(Position { order: order @ ..0, run }) => indexed
            .iter()
            .position(|name| name == run)
            .map_or(order.unsigned_abs() as usize, |index| index + 1),
        Some(_) => indexed.len(),
    };
    let in_index =
        indexed.iter().zip(1_i64..).map(|(run, count)| Position { order: -count, run: run.clone() });
    let mut positions = Vec::from_iter(in_index.skip(listed_count));
    let mut has_unread_history = indexed.len() >= INDEX_LEN_MAX;
    if has_unread_history && positions.len() < limit {
        has_unread_history = false;
        let before = after.filter(|position| position.order >= 0);
        let history = read_history(core, before.as_ref(), indexed.len() + limit + 1).await?;
        positions.extend(history.into_iter().filter(|position| !indexed.contains(&position.run)));
    }
    let last = positions.get(limit - 1).filter(|_| positions.len() > limit || has_unread_history);
    let next_cursor = last.map(|last| write_row_cursor(last.order, &last.run));

    let reads = stream::iter(positions.iter().take(limit)).map(|position| registry.get(&position.run));
    let mut results: Vec<_> = reads.buffered(READ_CONCURRENCY).collect().await;
    // A restore may have lost the record.
    results.retain(|result| !matches!(result, Err(RunError::Unknown(_))));
    Ok((partial::collect(results)?, next_cursor))
}

/// Adds a run to the history. Safe to repeat.
pub(crate) async fn record(store: &dyn Store, run: &CampaignRun) -> Result<(), StoreError> {
    store.write_rows(vec![history_row(run)], 0).await
}

async fn read_history(
    core: &Core,
    before: Option<&Position>,
    limit: usize,
) -> Result<Vec<Position>, Problem> {
    core.state::<HistoryUpgrade>().0.ensure(core, |core| Box::pin(fill_history(core))).await?;
    let to = before.map(|position| history_key(position.order, &position.run));
    let range = RowRange { to: to.as_deref(), descending: true, limit, ..RowRange::all(HISTORY_PARTITION) };
    let parse = |row: &Row| {
        let (created_at_ms, run) = row.key.split_once('/')?;
        Some(Position { order: created_at_ms.parse().ok()?, run: run.to_owned() })
    };
    Ok(core.store.rows(range, 0).await?.iter().filter_map(parse).collect())
}

/// The runs' records have no collection, so this lists all keys.
async fn fill_history(core: &Core) -> Result<(), Problem> {
    let registry = registry(core);
    let prefix = run_key("");
    let keys = all_keys(&*core.store, "").await?;
    let names = keys.iter().filter_map(|key| key.strip_prefix(&prefix));
    let runs: Vec<_> =
        stream::iter(names).map(|name| registry.peek(name)).buffered(READ_CONCURRENCY).collect().await;
    Ok(core.store.write_rows(partial::collect(runs)?.iter().map(history_row).collect(), 0).await?)
}

fn history_row(run: &CampaignRun) -> Row {
    let key = history_key(run.created_at.ms(), &run.run);
    Row { partition: HISTORY_PARTITION.to_owned(), key, version: 1, value: vec![1], expires_at_ms: None }
}

fn history_key(created_at_ms: i64, run: &str) -> String {
    format!("{created_at_ms:016}/{run}")
}
