//! The exact sizes of list audiences. One scan counts all lists, and its result serves until a list changes or it is too old.
//!
//! A counter would drift: members also leave by erasure and merge, and a change may be applied although its reply is lost.

use crate::audiences::{AudiencePath, find_list};
use actix_web::web;
use engine::state::Customer;
use node_api::audience::AudienceSizeAnswer;
use node_api::job::ScanState;
use node_api::time::Time;
use node_runtime::jobs::JobResult;
use node_runtime::store::kv::Document;
use node_web::Core;
use node_web::reply::{self, ApiResult};
use node_web::scan::{self, NewScan, Scan, ScanCounters, ScanKind, ScanPart, ScanStart};
use playbook::Timestamp;
use playbook::audiences::Audience;
use playbook::base::timestamp::DAY_MS;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::sync::Arc;
use std::time::Duration;
use storage::StoreError;
use tokio::time::sleep;

pub(crate) const SCAN: ScanKind = ScanKind {
    name: "list_sizes",
    is_read_only: true,
    run: |core, part| Box::pin(count(core, part)),
    on_end: None,
};
/// Polling intervals for a running count. Their sum bounds the request's wait.
const POLL_INTERVALS_MS: [u64; 6] = [25, 75, 200, 400, 500, 800];
/// A count stays valid for one millisecond per customer, within these bounds, so that large bases are scanned less often.
const VALID_MS: (i64, i64) = (10_000, DAY_MS);

#[derive(Default, PartialEq, Serialize, Deserialize)]
struct LatestCount {
    number: u64,
    /// Whether no list has changed since the count started.
    is_current: bool,
}

/// `GET /v1/audiences/{id}/size`
pub async fn show(core: web::Data<Core>, AudiencePath(id): AudiencePath) -> ApiResult<AudienceSizeAnswer> {
    find_list(&id, &core)?;
    let (mut number, mut current) = current_or_start(&core).await?;
    for pause_ms in POLL_INTERVALS_MS {
        if current.is_none() {
            sleep(Duration::from_millis(pause_ms)).await;
            (number, current) = current_or_start(&core).await?;
        }
    }
    let counting = current.is_none();
    let completed =
        if counting { scan::get(&core, &scan_id(number.saturating_sub(1))).await? } else { current };
    let completed = completed.filter(|scan| scan.state == ScanState::Complete);
    Ok(reply::json(&AudienceSizeAnswer {
        size: completed.as_ref().map(|scan| scan.counters.get(&id).copied().unwrap_or(0)),
        counted_at: completed.map(|scan| Time(Timestamp::from_ms(scan.started_at_ms))),
        counting,
    }))
}

/// Marks the sizes as outdated. Call it after members have changed. Only the first call after a count writes.
pub(crate) async fn invalidate(core: &Core) -> Result<(), StoreError> {
    if latest(core).peek_or_default().await?.is_current {
        latest(core).update(|latest| latest.is_current = false).await?;
    }
    Ok(())
}

/// The number of the latest count, and its scan if that is complete and current. Otherwise makes sure that one is running.
async fn current_or_start(core: &Core) -> Result<(u64, Option<Scan>), StoreError> {
    let LatestCount { mut number, is_current } = latest(core).peek_or_default().await?;
    let existing = scan::get(core, &scan_id(number)).await?;
    if existing.as_ref().is_some_and(|scan| is_current && is_valid(scan, (core.clock)())) {
        return Ok((number, existing));
    }
    if existing.map_or(!is_current, |scan| scan.state != ScanState::Running) {
        let next = number + 1;
        let advance = |latest: &mut LatestCount| {
            if latest.number < next {
                *latest = LatestCount { number: next, is_current: true };
            }
            latest.number
        };
        number = latest(core).update(advance).await?;
    }
    // Also start a running scan, in case its start was interrupted.
    scan::start(
        core,
        NewScan { id: &scan_id(number), kind: SCAN.name, params: Json::Null, start: ScanStart::Beginning },
    )
    .await?;
    Ok((number, None))
}

fn is_valid(scan: &Scan, now: Timestamp) -> bool {
    let valid_ms = (scan.scanned as i64).clamp(VALID_MS.0, VALID_MS.1);
    scan.state == ScanState::Complete
        && scan.ended_at_ms.is_some_and(|end_ms| (now.ms() - end_ms).abs() <= valid_ms)
}

async fn count(core: &Core, part: &mut ScanPart) -> JobResult {
    let playbook = core.node.require_playbook()?.playbook;
    part.restrict_to_lists(playbook.audiences.values().filter_map(Audience::list_tag).collect());
    loop {
        let playbook = Arc::clone(&playbook);
        let page = part
            .read(scan::parallel_rows(core), move |customer: Customer| Some(customer.lists(&playbook)))
            .await?;
        let Some(page) = page else { return Ok(()) };
        let mut counters = ScanCounters::new();
        for list in page.items.iter().flatten() {
            *counters.entry(list.to_string()).or_default() += 1;
        }
        part.commit(page.end, &counters).await?;
    }
}

fn latest(core: &Core) -> Document<'_, LatestCount> {
    Document::new(&*core.store, "list sizes")
}

fn scan_id(number: u64) -> String {
    format!("list-sizes:{number}")
}
