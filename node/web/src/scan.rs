//! Scans of the stored customers, and the segments that select among them. A scan takes no turns: it sees what was saved.

use crate::Core;
use crate::error::Problem;
use actix_web::http::StatusCode;
use actix_web::web;
use actors::base::customer_id::CustomerId;
use actors::command::entry::StoredEntry;
use actors::customer::Customer;
use actors::customer::snapshot::Snapshot;
use actors::learning::active::Active;
use actors::playbook::Rule;
use actors::playbook::rules::Scope;
use node_api::scan::ScanPage;
use std::sync::Arc;
use storage::{StoredCustomer, WalkPage};

/// Customers in memory at once, of a page that has more.
const ROWS_AT_ONCE: usize = 2_000;

/// Reads one page of the store and describes each customer in it. Not on a thread that serves others.
pub async fn scan_page<T: Send + 'static>(
    core: &Core,
    scan: ScanPage,
    describe: impl Fn(Customer) -> Option<T> + Send + 'static,
) -> Result<(Vec<T>, usize, Option<String>), Problem> {
    let (mut found, mut walked, mut after) = (Vec::new(), 0, scan.after);
    let (mut rows_left, mut describe) = (scan.rows_max, describe);
    loop {
        let rows = rows_left.min(ROWS_AT_ONCE);
        let WalkPage { customers, next } = core.store.walk(after, rows).await?;
        let scanned = web::block(move || {
            for customer in customers.iter().filter_map(|(id, stored)| open_customer(id, stored)) {
                walked += 1;
                found.extend(describe(customer));
            }
            (found, walked, describe)
        });
        (found, walked, describe) =
            scanned.await.map_err(|error| Problem::ours("internal", error.to_string()))?;
        (after, rows_left) = (next, rows_left - rows);
        if after.is_none() || rows_left == 0 {
            return Ok((found, walked, after.map(|place| place.as_str().to_owned())));
        }
    }
}

/// A stored customer. `None` for an alias, whose customer has a row of its own, and for a customer that can't
/// be read: a preflight counts those.
#[must_use]
pub fn open_customer(id: &str, stored: &StoredCustomer) -> Option<Customer> {
    let id = CustomerId::new(id)?;
    let snapshot = Snapshot::check_entry(Arc::clone(&stored.snapshot)).ok()?;
    match StoredEntry::open(&id, &snapshot) {
        StoredEntry::Customer(customer) => Some(*customer),
        StoredEntry::Alias(_) => None,
    }
}

/// A segment as a rule.
///
/// # Errors
/// 422 `bad_segment`.
pub fn read_segment(text: &str, active: &Active) -> Result<Rule, Problem> {
    let unclear =
        |why| Problem::new(StatusCode::UNPROCESSABLE_ENTITY, "bad_segment", format!("segment: {why}"));
    compile_segment(text, active).map_err(unclear)
}

/// A segment as a rule over the tags of a playbook.
///
/// # Errors
/// What is wrong with it, and what to do.
pub fn compile_segment(text: &str, active: &Active) -> Result<Rule, String> {
    let scope = Scope::of_tags(&active.playbook.dictionary, active.playbook.tags.values());
    Rule::compile(text, &scope).map_err(|faults| {
        let problems: Vec<String> =
            faults.into_iter().map(|fault| format!("{}; {}", fault.what, fault.fix)).collect();
        problems.join(". ")
    })
}
