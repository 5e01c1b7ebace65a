//! Judges a file by its totals and a sample, before any of it is applied.
//!
//! A guard stops only what is very probably broken. Real exports reset counters, bring new customers and list only what has changed,
//! and whoever is stopped for that learns to force every file. What may be real is only named.

pub(crate) mod tags;
mod columns;
mod consents;
pub(crate) mod corrections;

use super::record::files::KnownFile;
use engine::turn::view::CustomerView;
use engine::turn::{Command, Reply};
use node_api::import_checks::{ImportSample, SAMPLE_ROWS_MAX};
use node_api::scan::ScanPage;
use node_runtime::call_error::Applied;
use node_tables::fields::RowKind;
use node_web::Core;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::scan::scan_page;
use playbook::base::customer_id::CustomerId;
use playbook::base::limits::{EVENT_ID_RETENTION_MS, EVENT_IDS_MAX};
use playbook::base::timestamp::HOUR_MS;
use std::collections::HashSet;

/// The code of a remark on a column that could not be judged.
pub(crate) const NOT_COMPARED: &str = "not_compared";

/// Fewer rows say nothing about a file, and too much about their customers.
const EVIDENCE_MIN: usize = 20;
/// One in this many rows is compared with its customer, so that judging a small batch costs little beside applying it.
const ROWS_PER_COMPARISON: u64 = 20;
const COMPARED_MIN: usize = 50;
/// Views are large, so only this many are held at a time.
const VIEWS_PER_BATCH: usize = 50;
/// A store with more rows than this is assumed to have customers.
const SCANNED_ROWS_MAX: usize = 1_000;
/// The events of one customer in a file that a node reliably deduplicates: half of the ids that it remembers, to allow for others.
const DEDUPLICATED_EVENTS_MAX: u64 = EVENT_IDS_MAX as u64 / 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Severity {
    /// It stops the file.
    Broken,
    /// It may be real, and stops the file only if the check is strict.
    Unusual,
    /// It never stops the file.
    Remark,
}

/// Something that a guard has seen. It has no figure and no cell, since the caller may be unable to read customers.
#[derive(Debug)]
pub(crate) struct Finding {
    /// A tag, a field, or empty for the whole file.
    pub subject: String,
    pub code: &'static str,
    pub detail: String,
    pub severity: Severity,
}

impl Finding {
    pub fn new(severity: Severity, subject: &str, code: &'static str, detail: impl Into<String>) -> Finding {
        Finding { subject: subject.to_owned(), code, detail: detail.into(), severity }
    }

    pub fn describe(&self) -> String {
        if self.subject.is_empty() {
            self.detail.clone()
        } else {
            format!("{}: {}", self.subject, self.detail)
        }
    }
}

/// A strict check compares the whole sample.
pub(crate) async fn judge(
    core: &Core,
    kind: RowKind,
    sample: &ImportSample,
    mask: Option<&TagMask>,
    is_strict: bool,
) -> Result<Vec<Finding>, Problem> {
    let share = usize::try_from(sample.row_count / ROWS_PER_COMPARISON).unwrap_or(usize::MAX);
    let compared = if is_strict { SAMPLE_ROWS_MAX } else { share.clamp(COMPARED_MIN, SAMPLE_ROWS_MAX) };
    let is_comparable = is_strict || sample.rows.len() >= EVIDENCE_MIN;

    let mut findings = Vec::from_iter(unreadable_rows(sample));
    match kind {
        RowKind::Tags if is_comparable => findings.extend(tags::judge(core, sample, compared, mask).await?),
        RowKind::Consents => findings.extend(consents::judge(core, sample, compared).await?),
        _ => {}
    }
    Ok(findings)
}

/// A file of events is harmless to repeat only while its events are still remembered.
pub(crate) fn judge_repeat(core: &Core, known: &KnownFile, sample: &ImportSample) -> Option<Finding> {
    let reason = if (core.clock)().since_ms(known.first_imported_at) >= EVENT_ID_RETENTION_MS {
        format!("a node deduplicates events for {} hours", EVENT_ID_RETENTION_MS / HOUR_MS)
    } else if sample.events_per_customer_max > DEDUPLICATED_EVENTS_MAX {
        format!("one customer has more than {DEDUPLICATED_EVENTS_MAX} events in it")
    } else {
        return None;
    };
    let detail = format!(
        "a file that begins with the same events was imported on {}, and {reason}, so they would count twice",
        known.first_imported_at
    );
    Some(Finding::new(Severity::Broken, "", "repeated", detail))
}

/// In a table whose columns have shifted, the few rows that can be read are wrong too.
fn unreadable_rows(sample: &ImportSample) -> Option<Finding> {
    let count = sample.unreadable.len();
    if count <= sample.rows.len() {
        return None;
    }

    let is_main_cause =
        |tag: &&String| sample.unreadable.iter().flatten().filter(|other| other == tag).count() * 2 > count;
    let tag = sample.unreadable.iter().flatten().find(is_main_cause).map_or("", String::as_str);
    let severity =
        if sample.is_table && count >= EVIDENCE_MIN { Severity::Broken } else { Severity::Unusual };
    Some(Finding::new(severity, tag, "rejected", "most rows would be rejected"))
}

/// Passes each row to `compare`, with its customer's view at the customer's first row. Reports ids that are mostly unknown.
async fn compare_rows<R>(
    core: &Core,
    rows: &[(CustomerId, R)],
    mut compare: impl FnMut(&R, Option<&CustomerView>),
) -> Result<Option<Finding>, Problem> {
    let mut seen = HashSet::new();
    let mut known_count = 0;
    let mut failures = Vec::new();

    for batch in rows.chunks(VIEWS_PER_BATCH) {
        let calls = Vec::from_iter(batch.iter().map(|(customer, _)| (customer.clone(), Command::View)));
        for ((_, row), response) in batch.iter().zip(core.router.call_batch(calls, Applied::No).await) {
            match response.map(|response| response.reply) {
                Ok(Reply::View(view)) => {
                    known_count += usize::from(view.is_known);
                    compare(row, Some(&*view).filter(|view| seen.insert(view.customer.clone())));
                }
                Ok(_) => compare(row, None),
                Err(error) => failures.push(error),
            }
        }
    }

    // Single customers may be unreadable, but a file must not pass because the cluster was too busy to look.
    if failures.len() * 2 > rows.len() {
        return Err(failures.swap_remove(0).into());
    }
    let are_unknown = (known_count + failures.len()) * 2 < rows.len() && has_customers(core).await?;
    let detail =
        "most ids are unknown; unless these are new customers, check their format, such as leading zeros";
    Ok(are_unknown.then(|| Finding::new(Severity::Unusual, "customer", "unknown", detail)))
}

/// Opt-outs alone do not count, because they may be imported before the first file of customers.
async fn has_customers(core: &Core) -> Result<bool, Problem> {
    let page = ScanPage::full_range(None, SCANNED_ROWS_MAX);
    let (known, _, next) = scan_page(core, page, |customer| customer.is_known().then_some(())).await?;
    Ok(!known.is_empty() || next.is_some())
}
