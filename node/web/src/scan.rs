//! Scans of the stored customers, and the segments that filter them. A scan runs no turns: it reads saved state.
//!
//! [`scan_page`] reads one page, for a paged route or for a [`ScanPart`]. A partitioned [`Scan`] is a job whose parts run on all nodes.

mod throttle;
mod part;
mod registry;
mod runner;

pub use part::{PageEnd, PartPage, ScanPart};
pub use registry::{
    NewScan, Scan, ScanCounters, cancel, get, list, merge_counters, not_found, notify_parts, running, start,
    start_count,
};
pub use runner::ScanKind;
pub(crate) use runner::start_job;
pub(crate) use throttle::ScanThrottle;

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

/// Reads one page of the store and applies `map` to each customer. Returns the results, the number of customers, and the cursor of the next
/// page.
pub async fn scan_page<T: Send + 'static>(
    core: &Core,
    scan: ScanPage,
    map: impl Fn(Customer) -> Option<T> + Send + 'static,
) -> Result<(Vec<T>, usize, Option<String>), Problem> {
    fold_page(core, scan, Vec::new(), move |items, customer| items.extend(map(customer))).await
}

/// Folds the customers of one page into `state`. `visit` runs on a blocking thread, throttled in favour of live traffic.
pub async fn fold_page<S: Send + 'static>(
    core: &Core,
    scan: ScanPage,
    state: S,
    visit: impl Fn(&mut S, Customer) + Send + 'static,
) -> Result<(S, usize, Option<String>), Problem> {
    let decode_and_visit = move |(state, count): &mut (S, usize), id: &str, stored: &StoredCustomer| {
        if let Some(customer) = decode_customer(id, stored) {
            *count += 1;
            visit(state, customer);
        }
    };
    let ((state, count), next) = fold_rows(core, scan, (state, 0), decode_and_visit).await?;
    Ok((state, count, next.map(|cursor| cursor.as_str().to_owned())))
}

/// Like [`fold_page`], but visits undecoded rows, including aliases and unreadable customers.
pub async fn fold_rows<S: Send + 'static>(
    core: &Core,
    scan: ScanPage,
    mut state: S,
    mut visit: impl Fn(&mut S, &str, &StoredCustomer) + Send + 'static,
) -> Result<(S, Option<ScanCursor>), Problem> {
    let mut after = scan.after;
    let mut rows_left = scan.rows_max;
    loop {
        let rows = rows_left.min(core.scan_throttle.slice_rows(scan.rows_max));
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

/// Decodes a stored customer. Returns `None` for an alias, whose customer has its own row, and for an unreadable customer, which a
/// preflight counts.
pub fn decode_customer(id: &str, stored: &StoredCustomer) -> Option<Customer> {
    let id = CustomerId::new(id)?;
    if stored.snapshot.is_empty() {
        return Some(Customer::new(&id));
    }
    // Unlike a checked `Snapshot`, this keeps the sections that the check has decoded.
    Customer::decode(&id, &stored.snapshot).ok()
}

/// Compiles the segment of a request, which every node must be able to compile too.
pub fn compile_active_segment(text: &str, active: &PlaybookState) -> Result<Rule, Problem> {
    check_version(text, ClusterVersion::active()).map_err(|fault| {
        Problem::invalid("bad_segment", format!("segment: {}; {}", fault.message, fault.fix))
    })?;
    read_stored_segment(text, active)
}

/// Compiles a segment that a node has accepted, perhaps under a cluster version that is not active here yet.
pub fn read_stored_segment(text: &str, active: &PlaybookState) -> Result<Rule, Problem> {
    let to_problem = |message| Problem::invalid("bad_segment", format!("segment: {message}"));
    compile_segment(text, &active.playbook).map_err(to_problem)
}

/// Compiles a segment against a playbook's tags.
///
/// # Errors
/// The compile errors, each with its suggested fix.
pub fn compile_segment(text: &str, playbook: &Playbook) -> Result<Rule, String> {
    Rule::compile(text, &playbook.scope()).map_err(|errors| {
        let problems: Vec<String> =
            errors.into_iter().map(|error| format!("{}; {}", error.message, error.fix)).collect();
        problems.join(". ")
    })
}
