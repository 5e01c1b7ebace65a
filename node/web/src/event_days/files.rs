//! The files of events that are loading or stopped.

use super::TypeDays;
use crate::Core;
use crate::import_problems::{recent_imports, stopped_files};
use node_runtime::store::kv::Document;
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use playbook::sources::SourceRows;
use std::collections::BTreeMap;
use storage::StoreError;
use tracing::warn;

/// Since `ClusterVersion::V7`.
const KEY: &str = "loading event files";
/// A load that has failed is not awaited for longer.
const LOAD_MS_MAX: i64 = DAY_MS;

/// Whether a file with events of this type is loading, has failed half-way or is stopped. `is_behind`: the type's data lacks yesterday.
///
/// Nobody has read the types of a stopped file, so it counts for those that are behind.
pub async fn has_open_file(core: &Core, days: &TypeDays, is_behind: bool) -> Result<bool, StoreError> {
    let events = SourceRows::Events.as_str();
    let stopped = stopped_files(core).peek_or_default().await?;
    if is_behind && stopped.iter().any(|file| file.kind == events) {
        return Ok(true);
    }

    let mut imports = recent_imports(core).peek_or_default().await?;
    imports.retain(|import| import.kind == events);
    let unfinished = imports.iter().filter(|import| {
        !imports.iter().any(|other| {
            other.finished && other.name == import.name && other.started_at.0 >= import.started_at.0
        })
    });
    let loading = document(core).peek_or_default().await?;
    let mut starts = unfinished.map(|import| import.started_at.0).chain(loading.into_values());

    let now = (core.clock)();
    Ok(starts.any(|start| now.since_ms(start) < LOAD_MS_MAX && days.loaded_at.is_some_and(|at| at >= start)))
}

/// Marks the load of a file that the list of imports does not show until it has ended. `source` names the folder or the caller.
pub async fn while_loading<T>(
    core: &Core,
    source: &str,
    is_events: bool,
    load: impl Future<Output = T>,
) -> T {
    let has_rounds = core.node.playbook().is_some_and(|active| active.playbook.stage_rounds().is_some());
    if !is_events || !has_rounds {
        return load.await;
    }

    let now = (core.clock)();
    let mark = |loading: &mut BTreeMap<String, Timestamp>| {
        loading.retain(|_, start| now.since_ms(*start) < LOAD_MS_MAX);
        loading.insert(source.to_owned(), now);
    };
    let marked = document(core).update(mark).await;
    let result = load.await;

    // The round that the mark has held up must see these events.
    let saved = super::save(core).await;
    let unmarked = document(core).update(|loading| loading.retain(|name, _| name != source)).await;
    if let Err(error) = marked.and(saved).and(unmarked) {
        warn!(%error, "could not record that a file of events is loading");
    }
    result
}

/// When each source's load began.
fn document(core: &Core) -> Document<'_, BTreeMap<String, Timestamp>> {
    Document::new(&*core.store, KEY)
}
