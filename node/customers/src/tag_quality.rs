//! `GET /v1/tags/quality`: per tag, the number of fresh, stale, out-of-range and rejected values.
//!
//! Rejected values are not stored, so their count is per node and resets on restart.

use actix_web::web;
use engine::profile::tags::declared_tag;
use engine::state::Customer;
use node_api::scan::EngagedQuery;
use node_api::tag_quality::{RefusedValuesBody, TagQualityAnswer, TagQualityPage};
use node_web::Core;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::scan::scan_page;
use playbook::{Name, Playbook, Tag, TagNumber};
use std::collections::HashMap;
use std::sync::Arc;

/// Counts tag quality over one page of customers.
pub async fn tag_quality(
    core: web::Data<Core>,
    query: web::Query<EngagedQuery>,
) -> ApiResult<TagQualityPage> {
    let query = query.into_inner();
    let active = core.node.require_playbook()?;
    let now = (core.clock)();
    let playbook = Arc::clone(&active.playbook);
    let scan = scan_page(&core, query.page()?, move |mut customer: Customer| {
        customer.refresh_tags(&playbook, now);
        Some(customer.tag_quality(&playbook, now))
    });
    let (customers, scanned, next_cursor) = scan.await?;
    let playbook = &active.playbook;
    let mut counts: HashMap<TagNumber, TagCounts> = HashMap::new();
    if query.cursor.is_none() {
        let refused = core.node.refused_values();
        let refused = |number: &TagNumber| refused.get(number).copied().unwrap_or_default();
        let count =
            |number: &TagNumber| (*number, TagCounts { refused: refused(number), ..TagCounts::default() });
        counts.extend(playbook.tags.keys().map(count));
    }
    for quality in customers.into_iter().flatten() {
        let counts = counts.entry(quality.number).or_default();
        counts.fresh += usize::from(!quality.is_stale);
        counts.stale += usize::from(quality.is_stale);
        counts.out_of_range += usize::from(quality.is_out_of_range);
    }
    let use_cases_per_tag = use_cases_by_tag(playbook);
    let to_response = |(number, counts): (TagNumber, TagCounts)| {
        let use_cases = use_cases_per_tag.get(&number).cloned().unwrap_or_default();
        Some(counts.into_response(playbook.tags.get(&number)?, use_cases))
    };
    let mut tags: Vec<TagQualityAnswer> = counts.into_iter().filter_map(to_response).collect();
    tags.sort_by(|a, b| a.tag.cmp(&b.tag));
    Ok(reply::json(&TagQualityPage { tags, walked: scanned, next_cursor }))
}

/// `POST /v1/tags/refused`: counts values that an import client could not parse as their tag's type.
///
/// # Errors
/// Request errors, or 422 `unknown_tag`, in which case nothing is counted.
pub async fn record_refused(core: web::Data<Core>, body: Body<RefusedValuesBody>) -> Result<(), Problem> {
    let body = body.read(&core).await?;
    let playbook = core.node.require_playbook()?.playbook;
    body.values.keys().try_for_each(|tag| declared_tag(&playbook, tag).map(drop))?;
    body.values.iter().for_each(|(tag, count)| core.node.record_refused_values(tag, *count));
    Ok(())
}

#[derive(Clone, Copy, Default)]
struct TagCounts {
    fresh: usize,
    stale: usize,
    out_of_range: usize,
    refused: u64,
}

impl TagCounts {
    fn into_response(self, tag: &Tag, use_cases: Vec<Name>) -> TagQualityAnswer {
        let governance = tag.governance.as_deref();
        TagQualityAnswer {
            tag: tag.id.clone(),
            group: governance.and_then(|governance| governance.group.clone()),
            owner_team: governance.and_then(|governance| governance.owner_team.clone()),
            use_cases,
            fresh: self.fresh,
            stale: self.stale,
            out_of_range: self.out_of_range,
            refused: self.refused,
        }
    }
}

/// The use cases that name each tag, sorted.
fn use_cases_by_tag(playbook: &Playbook) -> HashMap<TagNumber, Vec<Name>> {
    let mut by_tag: HashMap<TagNumber, Vec<Name>> = HashMap::new();
    for use_case in &playbook.use_cases {
        for tag in &*use_case.tags {
            let use_cases = by_tag.entry(*tag).or_default();
            if use_cases.last() != Some(&use_case.id) {
                use_cases.push(use_case.id.clone());
            }
        }
    }
    by_tag
}
