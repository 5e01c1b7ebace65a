//! Compares a sample of a tag import with the stored values, customer by customer.
//!
//! Values change every night, but in both directions. A column has shifted if large changes in one direction outnumber those in the
//! other (a sign test). The caller may be unable to read customers, so the response has verdicts and no figures.

use super::tag_lines::cell_value;
use actix_web::{HttpRequest, web};
use engine::profile::tags::parse_tag_value;
use engine::turn::{Command, Reply};
use node_api::import::TagLine;
use node_api::import_checks::{ColumnDrift, SAMPLE_ROWS_MAX, TagDriftAnswer, TagDriftBody};
use node_api::scan::ScanPage;
use node_runtime::call_error::Applied;
use node_web::Core;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::scan::scan_page;
use playbook::affinity::tag_as_f64;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::DAY_MS;
use playbook::dictionary::tag_value;
use playbook::{Playbook, TagValue, Value};
use std::collections::{BTreeMap, HashSet};

/// Fewer stored values say nothing about a column, and too much about their customers.
const STORED_MIN: usize = 20;
/// A large change of a number is one by this factor, and that of a time one by this much.
const LARGE_FACTOR: f64 = 3.0;
const LARGE_SHIFT_MS: i64 = 365 * DAY_MS;
/// The net share of customers whose values must move in one direction.
const SHIFTED_SHARE_MIN: f64 = 0.25;
/// In standard deviations. Chance exceeds it in about one of 15,000 columns.
const SIGNIFICANCE: f64 = 4.0;
/// A category that changes for more than this share of customers is taken for another column.
const REPLACED_SHARE_MIN: f64 = 0.9;
/// Views are large, so only this many are held at a time.
const VIEWS_PER_BATCH: usize = 50;
/// A store with more rows than this is assumed to have customers.
const SCANNED_ROWS_MAX: usize = 1_000;

/// The sampled cells of one tag.
#[derive(Default)]
struct Column {
    /// Cells with a value, and those of them that are invalid.
    filled: usize,
    rejected: usize,
    /// Empty cells of customers who have a value.
    emptied: usize,
    /// Each stored value with the new one.
    pairs: Vec<(TagValue, TagValue)>,
}

/// `POST /v1/imports/tags/drift`
pub async fn check(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<TagDriftBody>,
) -> ApiResult<TagDriftAnswer> {
    let rows = body.read(&core).await?.rows;
    if rows.len() > SAMPLE_ROWS_MAX {
        return Err(Problem::bad_request(
            "bad_request",
            format!("rows: send a sample of at most {SAMPLE_ROWS_MAX}"),
        ));
    }
    let playbook = core.node.require_playbook()?.playbook;
    let mask = TagMask::from_request(&request, &core);
    let rows: Vec<(CustomerId, TagLine)> =
        rows.into_iter().filter_map(|row| Some((CustomerId::new(&row.customer)?, row))).collect();
    let mut columns = BTreeMap::<&str, Column>::new();
    let mut seen = HashSet::new();
    let mut known_rows = 0;
    for batch in rows.chunks(VIEWS_PER_BATCH) {
        let calls: Vec<_> = batch.iter().map(|(customer, _)| (customer.clone(), Command::View)).collect();
        for ((_, row), response) in batch.iter().zip(core.router.call_batch(calls, Applied::No).await) {
            let reply = response?.reply;
            known_rows += usize::from(matches!(&reply, Reply::View(view) if view.is_known));
            let stored = match reply {
                Reply::View(view) if seen.insert(view.customer.clone()) => view.tags,
                _ => Vec::new(),
            };
            for (id, value) in cells(row, &playbook) {
                let index =
                    stored.binary_search_by(|tag| (*tag.id).cmp(id)).ok().filter(|_| !mask.hides_id(id));
                columns.entry(id).or_default().add(
                    id,
                    &value,
                    index.map(|index| &stored[index].value),
                    &playbook,
                );
            }
        }
    }
    let mut response = TagDriftAnswer::default();
    let drift = |tag: &str, code: &'static str, detail: &str| ColumnDrift {
        tag: tag.to_owned(),
        code: code.into(),
        detail: detail.to_owned(),
    };
    if rows.is_empty() {
        response.drifted.push(drift("customer", "emptied", "the sample has no readable row"));
    } else if known_rows * 2 < rows.len() && has_customers(&core).await? {
        response.drifted.push(drift(
            "customer",
            "unknown",
            "most ids are unknown; check their format, such as leading zeros",
        ));
    }
    for (tag, column) in columns {
        if let Some((code, detail)) = column.drift() {
            response.drifted.push(drift(tag, code, detail));
        } else if !column.is_comparable() {
            response.not_compared.push(tag.to_owned());
        }
    }
    Ok(reply::json(&response))
}

/// Opt-outs alone do not count, because they may be imported before the first file of customers.
async fn has_customers(core: &Core) -> Result<bool, Problem> {
    let page = ScanPage::full_range(None, SCANNED_ROWS_MAX);
    let (known, _, next) = scan_page(core, page, |customer| customer.is_known().then_some(())).await?;
    Ok(!known.is_empty() || next.is_some())
}

/// The row's values by tag; null for an empty one.
fn cells<'a>(row: &'a TagLine, playbook: &Playbook) -> BTreeMap<&'a str, Value> {
    let set = row.set.iter().map(|(id, value)| (id.as_str(), value.clone()));
    let parsed =
        row.cells.iter().map(|(id, cell)| (&**id, cell_value(playbook.tag(id).map(|tag| tag.kind), cell)));
    set.chain(parsed).chain(row.unset.iter().map(|id| (id.as_str(), Value::Null))).collect()
}

impl Column {
    fn add(&mut self, id: &str, value: &Value, stored: Option<&Value>, playbook: &Playbook) {
        let tag = playbook.tag(id);
        let stored =
            tag.zip(stored).and_then(|(tag, stored)| tag_value(&playbook.dictionary, tag, stored).ok());
        if *value == Value::Null {
            self.emptied += usize::from(stored.is_some());
            return;
        }
        let value = tag.and_then(|tag| parse_tag_value(playbook, tag, value).ok());
        self.filled += 1;
        self.rejected += usize::from(value.is_none());
        self.pairs.extend(stored.zip(value));
    }

    fn is_comparable(&self) -> bool {
        self.emptied + self.pairs.len() >= STORED_MIN
    }

    /// A code and a description.
    fn drift(&self) -> Option<(&'static str, &'static str)> {
        if self.rejected * 2 > self.filled {
            return Some(("rejected", "most of its values would be rejected"));
        }
        if !self.is_comparable() {
            return None;
        }
        if self.emptied > self.pairs.len() {
            return Some(("emptied", "it is empty for most customers who have a value"));
        }
        let shift = match self.pairs.first()?.0 {
            TagValue::Int(_) | TagValue::Number(_) => number_shift(&self.pairs),
            TagValue::Time(_) => time_shift(&self.pairs),
            TagValue::Bool(_) | TagValue::Enum(_) | TagValue::Text(_) => category_shift(&self.pairs),
        };
        Some(("shifted", shift?))
    }
}

fn number_shift(pairs: &[(TagValue, TagValue)]) -> Option<&'static str> {
    // Values that stay zero would dilute a column such as roaming charges.
    let pairs: Vec<(f64, f64)> = pairs
        .iter()
        .filter_map(|(old, new)| tag_as_f64(old).zip(tag_as_f64(new)))
        .filter(|pair| *pair != (0.0, 0.0))
        .collect();
    if is_one_sided(&pairs, |old, new| new.abs() >= old.abs() * LARGE_FACTOR) {
        return Some(
            "many values are several times larger or smaller than the stored ones; check their unit",
        );
    }
    is_one_sided(&pairs, |old, new| *old > 0.0 && *new < 0.0).then_some("many values have changed their sign")
}

fn time_shift(pairs: &[(TagValue, TagValue)]) -> Option<&'static str> {
    let is_much_later = |old: &TagValue, new: &TagValue| match (old, new) {
        (TagValue::Time(old), TagValue::Time(new)) => new.since_ms(*old) >= LARGE_SHIFT_MS,
        _ => false,
    };
    is_one_sided(pairs, is_much_later).then_some("many times have moved by a year or more")
}

fn category_shift(pairs: &[(TagValue, TagValue)]) -> Option<&'static str> {
    let changed: Vec<&TagValue> = pairs.iter().filter(|(old, new)| old != new).map(|(_, new)| new).collect();
    let changed_share = changed.len() as f64 / pairs.len() as f64;
    if changed_share > REPLACED_SHARE_MIN {
        return Some("nearly all values differ from the stored ones");
    }
    let has_gained = |value: &TagValue| is_one_sided(pairs, |old, new| old != value && new == value);
    (changed_share >= SHIFTED_SHARE_MIN && changed.into_iter().any(has_gained))
        .then_some("many customers have moved to or from one value")
}

/// Whether a move is far more or far less frequent than its reverse.
fn is_one_sided<T>(pairs: &[(T, T)], is_move: impl Fn(&T, &T) -> bool) -> bool {
    let forward = pairs.iter().filter(|(old, new)| is_move(old, new)).count() as f64;
    let backward = pairs.iter().filter(|(old, new)| is_move(new, old)).count() as f64;
    let excess = (forward - backward).abs();
    excess >= SHIFTED_SHARE_MIN * pairs.len() as f64 && excess > SIGNIFICANCE * (forward + backward).sqrt()
}
