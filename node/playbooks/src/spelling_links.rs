//! Makes the one spelling of an id an alias of a customer who is kept under another one.
//!
//! Customers from before the playbook declared kinds of ids are kept as they were written then. Whoever calls by another spelling
//! asks under the one spelling ([`node_runtime::routing::spelling`]), which has to lead to them. One node looks all customers through: when
//! kinds are declared, after its start, and once a day, since nodes of older versions know no spellings. Two customers who share
//! a spelling are left alone: `rapport customer duplicates` lists them.

use actors::serving::identity::add_alias;
use engine::command::entry::StoredEntry;
use engine::customer::snapshot::Snapshot;
use futures_util::{StreamExt, stream};
use node_runtime::call_error::CallError;
use node_runtime::jobs::{self, Job};
use node_runtime::routing::Router;
use node_runtime::routing::spelling::other_spelling;
use playbook::base::customer_id::CustomerId;
use playbook::{AliasKind, Playbook};
use std::sync::Arc;
use std::time::Duration;
use storage::{Store, StoredCustomer};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tracing::info;

/// Customers read at once.
const PAGE_ROWS: usize = 512;
/// The pause between two pages: at most some 50,000 customers a second, a part of one core.
const PAGE_PAUSE: Duration = Duration::from_millis(10);
/// Aliases made side by side: as many as leave the store's commits to others.
const LINKED_IN_PARALLEL: usize = 16;
/// How often it is looked whether other kinds are declared.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// When all customers are looked through again.
const AGAIN_AFTER: Duration = Duration::from_secs(24 * 3600);
/// The same when some could not be read or linked.
const AGAIN_AFTER_FAILURE: Duration = Duration::from_secs(600);
/// How long whoever puts a playbook in force waits for its spellings: some 100,000 customers are through by then.
const SETTLED_WITHIN: Duration = Duration::from_secs(5);

/// The name of the job.
const JOB: &str = "alias_spellings";

/// The job that calls [`SpellingLinks::update`].
pub(crate) fn job() -> Job {
    Job::periodic(JOB, LOOK_EVERY)
}

/// The last scan of all customers for ids in other spellings.
#[derive(Default)]
pub struct SpellingLinks(watch::Sender<LastScan>);

#[derive(Default)]
struct LastScan {
    kinds: Vec<AliasKind>,
    /// When it is repeated; `None`: at once.
    next_at: Option<Instant>,
}

impl SpellingLinks {
    /// Completes the aliases, if the playbook declares other kinds of ids or the last scan is old.
    pub(crate) async fn update(&self, router: &Router, store: &Arc<dyn Store>) -> Result<(), String> {
        let Some(playbook) = router.node().playbook().map(|active| active.playbook) else { return Ok(()) };
        let is_current =
            |last: &LastScan| last.kinds == playbook.aliases && last.next_at > Some(Instant::now());
        if is_current(&self.0.borrow()) {
            return Ok(());
        }
        let found = match playbook.aliases.is_empty() {
            true => LinksMade::default(),
            false => {
                link_all(router, &*store.for_bulk().unwrap_or_else(|| Arc::clone(store)), &playbook).await
            }
        };
        if found.linked > 0 {
            info!(aliases = found.linked, "customers are now indexed by their normalised ids");
        }
        let pause = if found.failure.is_some() { AGAIN_AFTER_FAILURE } else { AGAIN_AFTER };
        self.0.send_replace(LastScan {
            kinds: playbook.aliases.clone(),
            next_at: Some(Instant::now() + pause),
        });
        found.failure.map_or(Ok(()), Err)
    }

    /// Waits until the customers of a small store are found by all spellings of the playbook in force. Larger ones follow.
    pub async fn settle(&self, router: &Router) {
        let Some(playbook) = router.node().playbook().map(|active| active.playbook) else { return };
        if playbook.aliases.is_empty() || !jobs::is_owner(JOB, router.node().ownership()) {
            return;
        }
        let mut linked = self.0.subscribe();
        // Late or ended, it is no fault of the playbook.
        let _ = timeout(SETTLED_WITHIN, linked.wait_for(|last| last.kinds == playbook.aliases)).await;
    }
}

/// What came of looking all customers through.
#[derive(Default)]
struct LinksMade {
    linked: u64,
    /// Why some were left out.
    failure: Option<String>,
}

/// Looks all customers through. One that can't be linked keeps no other from it.
async fn link_all(router: &Router, store: &dyn Store, playbook: &Arc<Playbook>) -> LinksMade {
    let (mut made, mut after) = (LinksMade::default(), None);
    loop {
        let page = match store.walk(after, PAGE_ROWS).await {
            Ok(page) => page,
            Err(error) => return LinksMade { failure: Some(error.to_string()), ..made },
        };
        let (next, playbook) = (page.next.clone(), Arc::clone(playbook));
        let missing = move || -> Vec<(CustomerId, CustomerId)> {
            page.customers.iter().flat_map(|(id, stored)| missing_spellings(&playbook, id, stored)).collect()
        };
        let missing = tokio::task::spawn_blocking(missing).await.unwrap_or_default();
        let links = missing.into_iter().map(|(customer, spelling)| link(router, customer, spelling));
        let mut links = stream::iter(links).buffer_unordered(LINKED_IN_PARALLEL);
        while let Some(linked) = links.next().await {
            match linked {
                Ok(linked) => made.linked += u64::from(linked),
                Err(error) => made.failure = Some(error.to_string()),
            }
        }
        let Some(next) = next else { return made };
        after = Some(next);
        sleep(PAGE_PAUSE).await;
    }
}

/// The spellings by which a stored customer is not known yet.
fn missing_spellings(
    playbook: &Playbook,
    id: &str,
    stored: &StoredCustomer,
) -> Vec<(CustomerId, CustomerId)> {
    let Some(id) = CustomerId::new(id) else { return Vec::new() };
    let Ok(snapshot) = Snapshot::check_entry(Arc::clone(&stored.snapshot)) else { return Vec::new() };
    let StoredEntry::Customer(customer) = StoredEntry::open(&id, &snapshot) else { return Vec::new() };
    let ids: Vec<CustomerId> = customer.ids().collect();
    let mut missing: Vec<CustomerId> = ids.iter().filter_map(|id| other_spelling(playbook, id)).collect();
    missing.retain(|spelling| !ids.contains(spelling));
    missing.sort_unstable();
    missing.dedup();
    missing.into_iter().map(|spelling| (id.clone(), spelling)).collect()
}

/// Makes a spelling an alias, unless somebody is kept under it.
async fn link(router: &Router, customer: CustomerId, spelling: CustomerId) -> Result<bool, CallError> {
    let admitted = router.admit_bulk().await?;
    if !admitted.is_free(&spelling).await? {
        return Ok(false);
    }
    // A customer with as many aliases as there can be goes on without this one.
    Ok(add_alias(&admitted, &customer, &spelling, None).await?.is_ok_and(|added| added.applied))
}
