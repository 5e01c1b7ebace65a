//! Scans of the stored customers, and the segments that filter them. A scan reads saved state; for one that runs turns, see [`writing`].
//!
//! [`scan_page`] reads one page, for a paged route or for a [`ScanPart`]. A partitioned [`Scan`] is a job whose parts run on all nodes.

mod throttle;
mod slices;
pub mod lists;
mod group;
mod order;
mod part;
mod registry;
mod runner;
pub mod writing;

pub use group::PartGroup;
pub use part::{PageEnd, PartPage, ScanPart};
pub use registry::{
    NewScan, Scan, ScanCounters, ScanStart, cancel, get, list, merge_counters, not_found, notify_parts,
    require, running, start, start_count,
};
pub use runner::ScanKind;
pub(crate) use runner::start_job;
pub(crate) use throttle::ScanThrottle;

use crate::Core;
use crate::error::Problem;
use engine::state::Customer;
use futures_util::{TryStreamExt, stream};
use learning::active::PlaybookState;
use node_api::scan::ScanPage;
use playbook::base::customer_id::CustomerId;
use playbook::base::version::ClusterVersion;
use playbook::rules::parse::check_version;
use playbook::{Playbook, Rule};
use slices::{Slice, SliceReader};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use storage::{ScanCursor, StoredCustomer};

/// Reads one page of the store and applies `map` to each customer. Returns the results, the number of customers, and the cursor of the next
/// page. Slices of the page are mapped in parallel, while the next ones are read.
pub async fn scan_page<T: Send + 'static>(
    core: &Core,
    scan: ScanPage,
    map: impl Fn(Customer) -> Option<T> + Send + Sync + 'static,
) -> Result<(Vec<T>, usize, Option<String>), Problem> {
    map_page(core, scan, Arc::new(map)).await
}

async fn map_page<T: Send + 'static>(
    core: &Core,
    scan: ScanPage,
    map: Arc<dyn Fn(Customer) -> Option<T> + Send + Sync>,
) -> Result<(Vec<T>, usize, Option<String>), Problem> {
    let mut reader = SliceReader::open(core, scan).await?;
    let slices = stream::try_unfold(&mut reader, |reader| async move {
        let slice = reader.read().await?;
        Ok::<_, Problem>(slice.map(|slice| (slice, reader)))
    });
    let map_slice = |slice: Slice| {
        let map = Arc::clone(&map);
        slice.process(core, move |rows| {
            Vec::from_iter(rows.iter().filter_map(|(id, stored)| visit_customer(id, stored, &*map)))
        })
    };
    let results: Vec<Option<T>> =
        slices.map_ok(map_slice).try_buffered(core.scan_throttle.slot_count()).try_concat().await?;
    let count = results.len();
    let next = reader.into_cursor().map(|cursor| cursor.as_str().to_owned());
    Ok((results.into_iter().flatten().collect(), count, next))
}

/// Runs further work on scanned customers in a slot of the throttle, so that it yields to live traffic as the scan does.
pub async fn throttled<T>(core: &Core, work: impl Future<Output = T>) -> T {
    let slot = core.scan_throttle.take_slot().await;
    let result = work.await;
    core.scan_throttle.release(slot, core.router.live_call_total());
    result
}

/// A page size that gives each of this node's threads a slice.
pub fn parallel_rows(core: &Core) -> usize {
    core.scan_throttle.slot_count().saturating_mul(throttle::SLICE_ROWS)
}

/// Folds the customers of one page into `state`. `visit` runs on a blocking thread, throttled in favour of live traffic.
pub async fn fold_page<S: Send + 'static>(
    core: &Core,
    scan: ScanPage,
    state: S,
    visit: impl Fn(&mut S, Customer) + Send + 'static,
) -> Result<(S, usize, Option<String>), Problem> {
    let decode_and_visit = move |(state, count): &mut (S, usize), id: &str, stored: &StoredCustomer| {
        if visit_customer(id, stored, |customer| visit(state, customer)).is_some() {
            *count += 1;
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
    let mut reader = SliceReader::open(core, scan).await?;
    while let Some(slice) = reader.read().await? {
        let visited = slice.process(core, move |rows| {
            for (id, stored) in rows {
                visit(&mut state, id, stored);
            }
            (state, visit)
        });
        (state, visit) = visited.await?;
    }
    Ok((state, reader.into_cursor()))
}

/// Like [`decode_customer`], but decodes only the sections that `visit` reads.
fn visit_customer<T>(id: &str, stored: &StoredCustomer, visit: impl FnOnce(Customer) -> T) -> Option<T> {
    if stored.snapshot.is_empty() {
        return decode_customer(id, stored).map(visit);
    }
    let customer = Customer::decode_lazily(&CustomerId::new(id)?, &stored.snapshot).ok()?;
    match catch_unwind(AssertUnwindSafe(|| visit(customer))) {
        Ok(result) => Some(result),
        // A section that was invalid when it was written must not stop the scan.
        Err(_) if decode_customer(id, stored).is_none() => None,
        Err(panic) => resume_unwind(panic),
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

#[cfg(test)]
mod tests {
    use super::*;
    use engine::state::snapshot::Snapshot;
    use storage::Fence;

    fn stored(customer: &Customer) -> StoredCustomer {
        StoredCustomer::new(Fence(1), 1, customer.encode().into())
    }

    #[test]
    fn a_customer_is_skipped_only_if_the_scan_reads_its_invalid_section() {
        // One byte of invalid products. Encoding copies the section and computes the checksum.
        let invalid = Snapshot::unchecked([&[2, 1, 6, 1, 0xff][..], &[0; 8]].concat());
        let stored = stored(&invalid.open(&CustomerId::new("ann").unwrap()));
        assert_eq!(visit_customer("ann", &stored, |customer| customer.id().len()), Some(3));
        assert_eq!(visit_customer("ann", &stored, |customer| customer.products.contains("pass")), None);
    }

    #[test]
    #[should_panic(expected = "a fault of the scan")]
    fn other_panics_are_not_hidden() {
        let stored = stored(&Customer::new(&CustomerId::new("ann").unwrap()));
        visit_customer::<()>("ann", &stored, |_| panic!("a fault of the scan"));
    }
}
