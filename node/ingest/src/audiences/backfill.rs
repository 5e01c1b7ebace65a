//! Completes the [index of list audiences](list_index) with one scan: after an upgrade, a restore, or a copy from another kind of store.

use actors::serving::shard::list_index;
use engine::state::Customer;
use futures_util::{StreamExt, TryStreamExt, stream};
use node_api::job::ScanState;
use node_runtime::jobs::{Job, JobResult};
use node_runtime::random::random;
use node_web::scan::lists::{self, IndexState};
use node_web::scan::{self, Scan, ScanCounters, ScanKind, ScanPart};
use node_web::{Core, personal_rows};
use playbook::audiences::TAG_PREFIX;
use playbook::base::customer_id::CustomerId;
use playbook::{Dictionary, TagNumber};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use storage::{CustomerKey, StoreError};

pub(crate) const SCAN: ScanKind = ScanKind {
    name: "list_index",
    // Its writes are idempotent.
    is_read_only: true,
    run: |core, part| Box::pin(backfill(core, part)),
    on_end: Some(|core, scan| Box::pin(mark_complete(core, scan))),
};
/// The job has work only when it starts, and is idle afterwards.
const IDLE_INTERVAL: Duration = Duration::from_millis(500);
/// Members that a part indexes at once.
const WRITE_CONCURRENCY: usize = 16;

pub(crate) fn start_job(core: &Arc<Core>) {
    core.singleton(Job::periodic("list_index", IDLE_INTERVAL), async |core, job| {
        start_unless_complete(core).await?;
        loop {
            job.idle().await;
        }
    });
}

async fn start_unless_complete(core: &Core) -> JobResult {
    let store = lists::store_fingerprint(&*core.store)?;
    let (stored, mut revision) = lists::state(&*core.store).read().await?;
    let state = if let Some(state) = stored.filter(|state| state.store == store) {
        state
    } else {
        let is_complete = !may_have_members(core).await?;
        let state = IndexState { store, backfill: u32::from_be_bytes(random()?), is_complete };
        if !lists::state(&*core.store).replace(&mut revision, &state).await? {
            return Err("another node has changed the state of the list index".into());
        }
        state
    };
    if !state.is_complete {
        scan::start_count(core, SCAN.name, json!(state.backfill)).await?;
    }
    Ok(())
}

/// Whether there are customers, and any playbook has declared a list.
async fn may_have_members(core: &Core) -> JobResult<bool> {
    let dictionary = stored_dictionary(core).await?;
    let mut ids = (0..=dictionary.len() as u32).filter_map(|number| dictionary.id(TagNumber(number)));
    if !ids.any(|id| id.starts_with(TAG_PREFIX)) {
        return Ok(false);
    }
    let first = core.store.scan_all(None, 1).await?;
    Ok(!first.customers.is_empty() || first.next.is_some())
}

async fn stored_dictionary(core: &Core) -> JobResult<Dictionary> {
    let stored = core.store.dictionary().await?;
    Ok(stored.map(|stored| Dictionary::decode(&stored.body)).transpose()?.unwrap_or_default())
}

async fn backfill(core: &Core, part: &mut ScanPart) -> JobResult {
    let dictionary = Arc::new(stored_dictionary(core).await?);
    loop {
        let dictionary = Arc::clone(&dictionary);
        let member = move |customer: Customer| {
            let lists = list_index::lists_of(&customer, &dictionary);
            (!lists.is_empty()).then(|| (customer.customer_id().clone(), lists))
        };
        let Some(page) = part.read(scan::parallel_rows(core), member).await? else { return Ok(()) };
        let writes = stream::iter(page.items).map(|(customer, lists)| index_member(core, customer, lists));
        writes.buffer_unordered(WRITE_CONCURRENCY).try_collect::<()>().await?;
        part.commit(page.end, &ScanCounters::new()).await?;
    }
}

async fn index_member(core: &Core, customer: CustomerId, lists: Vec<TagNumber>) -> Result<(), StoreError> {
    let bulk_store = core.store.for_bulk();
    let store = bulk_store.as_deref().unwrap_or(&*core.store);
    list_index::add(store, &customer, &lists, (core.clock)().ms()).await?;
    // An erasure may have finished since the page was read.
    let key = CustomerKey { hash: customer.hash64(), id: customer.to_arc() };
    if store.load(&key).await?.is_none() {
        personal_rows::erase(core, &[customer]).await?;
    }
    Ok(())
}

/// A backfill that was restored from a backup does not count: its rows may be lost.
async fn mark_complete(core: &Core, scan: &Scan) -> JobResult {
    let complete = |stored: &mut Option<IndexState>| {
        if let Some(state) = stored.as_mut().filter(|state| json!(state.backfill) == scan.params) {
            state.is_complete |= scan.state == ScanState::Complete;
        }
        Ok::<_, StoreError>(())
    };
    Ok(lists::state(&*core.store).update_option(complete).await?)
}
