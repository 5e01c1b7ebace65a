//! Adds the normalised form of an id as an alias of a customer who is stored under another spelling.
//!
//! Customers created before the playbook declared id kinds keep their original ids. Requests are routed by the normalised id
//! ([`node_runtime::routing::id_normalisation`]), which therefore has to resolve to them. A partitioned scan adds the aliases whenever the
//! declared kinds change, and records its completion. Two customers with the same normalised id are left alone: `rapport customer
//! duplicates` lists them.

use actors::serving::identity::import_alias;
use engine::state::Customer;
use node_api::job::ScanState;
use node_runtime::call_error::CallError;
use node_runtime::jobs::{Job, JobResult};
use node_runtime::routing::Router;
use node_runtime::routing::id_normalisation::normalised_id;
use node_runtime::store::kv::Document;
use node_web::Core;
use node_web::access::token::new_id;
use node_web::scan::writing::{NoOutcome, WritingScan, count_outcomes, outcome_of_error};
use node_web::scan::{self, NewScan, PartPage, Scan, ScanCounters, ScanKind, ScanPart, ScanStart};
use playbook::base::customer_id::CustomerId;
use playbook::{AliasKind, Playbook};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use tracing::info;

/// Customers read at once.
const PAGE_ROWS: usize = 512;
/// How often to check whether the declared id kinds have changed.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long an activation waits for the scan: enough for about 100,000 customers.
const SCAN_WAIT_TIMEOUT: Duration = Duration::from_secs(5);

/// The key of the [`LastScan`].
const KEY: &str = "alias spellings";
/// The name of the scan counter for added aliases.
const LINKED_COUNTER: &str = "linked";

pub(crate) const SCAN: ScanKind = ScanKind {
    name: "alias_spellings",
    is_read_only: false,
    run: |core, part| Box::pin(async move { part.write_all(&Link(core)).await }),
    on_end: Some(|core, scan| Box::pin(record_completion(core, scan))),
};

/// The last scan of all customers for ids in other spellings.
#[derive(Default, PartialEq, Serialize, Deserialize)]
struct LastScan {
    kinds: Vec<String>,
    /// The scan's id, until it is complete.
    pending: Option<String>,
}

pub(crate) fn start_job(core: &Arc<Core>) {
    core.singleton(Job::periodic(SCAN.name, POLL_INTERVAL), async |core, job| {
        let mut checked = None;
        loop {
            let kinds = core.node.playbook().map(|active| declared_kinds(&active.playbook));
            let is_due = job.record_may_have_changed() || kinds != checked;
            if let Some(kinds) = kinds.as_ref().filter(|_| is_due) {
                ensure_scan(core, kinds).await?;
            }
            checked = kinds;
            job.idle().await;
        }
    });
}

/// Waits briefly for the active playbook's alias scan to complete. Large stores finish in the background.
pub(crate) async fn wait_for_scan(core: &Core) {
    let kinds = core.node.playbook().map(|active| declared_kinds(&active.playbook)).unwrap_or_default();
    let complete = LastScan { kinds, pending: None };
    let wait = async {
        while last_scan_document(core).peek_or_default().await.is_ok_and(|last| last != complete) {
            sleep(POLL_INTERVAL).await;
        }
    };
    // A timeout or a store error must not fail the activation.
    let _ = timeout(SCAN_WAIT_TIMEOUT, wait).await;
}

/// Starts a scan for these kinds, unless one is running or complete. Safe to repeat.
async fn ensure_scan(core: &Core, kinds: &[String]) -> JobResult {
    let (last, mut revision) = last_scan_document(core).read().await?;
    let mut last = last.unwrap_or_default();
    if last.kinds != kinds {
        if let Some(outdated) = &last.pending {
            scan::cancel(core, outdated).await?;
        }
        let id = format!("aliases-{}", new_id()?);
        last = LastScan { kinds: kinds.to_vec(), pending: (!kinds.is_empty()).then_some(id) };
        if !last_scan_document(core).replace(&mut revision, &last).await? {
            return Err("the record of the alias scan was changed concurrently".into());
        }
    }
    if let Some(id) = &last.pending {
        scan::start(core, NewScan { id, kind: SCAN.name, params: json!(kinds), start: ScanStart::Beginning })
            .await?;
    }
    Ok(())
}

struct Link<'a>(&'a Core);

impl WritingScan for Link<'_> {
    /// A customer and one of its normalised ids.
    type Item = (CustomerId, CustomerId);
    type Outcome = String;

    /// Kept low to leave write capacity for other work.
    const CONCURRENCY: usize = 16;

    async fn read(&self, part: &mut ScanPart) -> JobResult<Option<PartPage<Self::Item>>> {
        let mut playbook = self.0.node.require_playbook()?.playbook;
        while json!(declared_kinds(&playbook)) != part.scan().params {
            // Either this node is about to activate the playbook, or the scan is about to be cancelled.
            part.group().idle().await;
            playbook = self.0.node.require_playbook()?.playbook;
        }

        let missing = move |customer: Customer| Some(missing_normalized_ids(&playbook, &customer));
        let page = part.read(PAGE_ROWS, missing).await?;
        Ok(page.map(|PartPage { items, scanned, tokens, end }| PartPage {
            items: items.concat(),
            scanned,
            tokens,
            end,
        }))
    }

    async fn attempt(
        &self,
        (customer, normalized_id): &Self::Item,
        _: Duration,
    ) -> Result<String, NoOutcome> {
        link(&self.0.router, customer, normalized_id).await.map(str::to_owned).or_else(outcome_of_error)
    }

    async fn count(&self, _: &PartPage<Self::Item>, outcomes: Vec<String>) -> JobResult<ScanCounters> {
        Ok(count_outcomes(outcomes))
    }
}

async fn record_completion(core: &Core, scan: &Scan) -> JobResult {
    if scan.state == ScanState::Complete {
        last_scan_document(core).update(|last| last.pending.take_if(|id| *id == scan.id)).await?;
        info!(
            aliases = scan.counters.get(LINKED_COUNTER).copied(),
            "customers are now indexed by their normalised ids"
        );
    }
    Ok(())
}

fn last_scan_document(core: &Core) -> Document<'_, LastScan> {
    Document::new(&*core.store, KEY)
}

/// The declared kinds in their stored form.
fn declared_kinds(playbook: &Playbook) -> Vec<String> {
    let name = |kind: &AliasKind| match kind {
        AliasKind::Email => "email".to_owned(),
        AliasKind::Phone { country } => format!("phone:{country}"),
    };
    playbook.aliases.iter().map(name).collect()
}

/// The normalised ids that are not yet aliases of this customer, each paired with the customer's id.
fn missing_normalized_ids(playbook: &Playbook, customer: &Customer) -> Vec<(CustomerId, CustomerId)> {
    let ids: Vec<CustomerId> = customer.ids().collect();
    let mut missing: Vec<CustomerId> = ids.iter().filter_map(|id| normalised_id(playbook, id)).collect();
    missing.retain(|normalized_id| !ids.contains(normalized_id));
    missing.sort_unstable();
    missing.dedup();
    missing.into_iter().map(|normalized_id| (customer.customer_id().clone(), normalized_id)).collect()
}

/// Adds a normalised id as an alias, unless it is already in use. Returns the outcome's code.
async fn link(
    router: &Router,
    customer: &CustomerId,
    normalized_id: &CustomerId,
) -> Result<&'static str, CallError> {
    let admitted = router.admit_scan()?;
    if !admitted.is_id_unused(normalized_id).await? {
        return Ok("alias_taken");
    }
    let added = import_alias(&admitted, customer, normalized_id, None).await?;
    Ok(added.map_or_else(|refusal| refusal.code, |_| LINKED_COUNTER))
}
