//! Scans of the stored customers, and the segments that select among them. A scan takes no turns: it sees what was saved.
//!
//! [`scan_page`] reads one page, for a paged route or for a [`Part`]. A partitioned [`Scan`] is a job whose parts run on all nodes.

mod pace;
mod part;
mod registry;
mod runner;

pub(crate) use pace::Pace;
pub use part::{PageEnd, Part, PartPage};
pub use registry::{
    NewScan, Scan, Sums, add, cancel, get, list, notify_parts, running, start, start_count, unknown,
};
pub use runner::ScanKind;
pub(crate) use runner::start_job;

use crate::Core;
use crate::error::Problem;
use actix_web::web;
use engine::customer::Customer;
use learning::active::PlaybookState;
use node_api::scan::ScanPage;
use playbook::base::customer_id::CustomerId;
use playbook::base::version::ClusterVersion;
use playbook::rules::parse::check_version;
use playbook::{Playbook, Rule};
use storage::{CustomerPage, ScanCursor, StoredCustomer};

/// Reads one page of the store and describes each customer in it. Returns the descriptions, the number of customers, and the cursor of
/// the next page.
pub async fn scan_page<T: Send + 'static>(
    core: &Core,
    scan: ScanPage,
    describe: impl Fn(Customer) -> Option<T> + Send + 'static,
) -> Result<(Vec<T>, usize, Option<String>), Problem> {
    fold_page(core, scan, Vec::new(), move |found, customer| found.extend(describe(customer))).await
}

/// The same with one value that `visit` adds each customer to. It runs on no thread that serves others, at a pace that yields to live
/// traffic.
pub async fn fold_page<S: Send + 'static>(
    core: &Core,
    scan: ScanPage,
    state: S,
    visit: impl Fn(&mut S, Customer) + Send + 'static,
) -> Result<(S, usize, Option<String>), Problem> {
    let open = move |(state, count): &mut (S, usize), id: &str, stored: &StoredCustomer| {
        if let Some(customer) = open_customer(id, stored) {
            *count += 1;
            visit(state, customer);
        }
    };
    let ((state, count), next) = fold_rows(core, scan, (state, 0), open).await?;
    Ok((state, count, next.map(|place| place.as_str().to_owned())))
}

/// Like [`fold_page`], but visits undecoded rows, including aliases and unreadable customers.
pub async fn fold_rows<S: Send + 'static>(
    core: &Core,
    scan: ScanPage,
    mut state: S,
    mut visit: impl Fn(&mut S, &str, &StoredCustomer) + Send + 'static,
) -> Result<(S, Option<ScanCursor>), Problem> {
    let (mut after, mut rows_left) = (scan.after, scan.rows_max);
    loop {
        let rows = rows_left.min(core.scan_throttle.rows_at_once(scan.rows_max));
        let slot = core.scan_throttle.take_slot().await;
        let CustomerPage { customers, next } =
            core.store.scan_range(scan.tokens.clone(), after, rows).await?;
        let scanned = web::block(move || {
            for (id, stored) in &customers {
                visit(&mut state, id, stored);
            }
            (state, visit)
        });
        (state, visit) = scanned.await.map_err(|error| Problem::internal("internal", error.to_string()))?;
        core.scan_throttle.release(slot, core.router.live_call_total());
        (after, rows_left) = (next, rows_left - rows);
        if after.is_none() || rows_left == 0 {
            return Ok((state, after));
        }
    }
}

/// A stored customer. `None` for an alias, whose customer has a row of its own, and for a customer that can't
/// be read: a preflight counts those.
pub fn open_customer(id: &str, stored: &StoredCustomer) -> Option<Customer> {
    let id = CustomerId::new(id)?;
    if stored.snapshot.is_empty() {
        return Some(Customer::new(&id));
    }
    // Unlike a checked `Snapshot`, this keeps the sections that the check has decoded.
    Customer::decode(&id, &stored.snapshot).ok()
}

/// Compiles the segment of a request, which every node must be able to compile too.
pub fn read_segment(text: &str, active: &PlaybookState) -> Result<Rule, Problem> {
    check_version(text, ClusterVersion::active()).map_err(|fault| {
        Problem::invalid("bad_segment", format!("segment: {}; {}", fault.message, fault.fix))
    })?;
    read_stored_segment(text, active)
}

/// Compiles a segment that a node has accepted, perhaps under a cluster version that is not active here yet.
pub fn read_stored_segment(text: &str, active: &PlaybookState) -> Result<Rule, Problem> {
    let unclear = |why| Problem::invalid("bad_segment", format!("segment: {why}"));
    compile_segment(text, &active.playbook).map_err(unclear)
}

/// A segment as a rule over the tags of a playbook.
///
/// # Errors
/// What is wrong with it, and what to do.
pub fn compile_segment(text: &str, playbook: &Playbook) -> Result<Rule, String> {
    Rule::compile(text, &playbook.scope()).map_err(|faults| {
        let problems: Vec<String> =
            faults.into_iter().map(|fault| format!("{}; {}", fault.message, fault.fix)).collect();
        problems.join(". ")
    })
}
