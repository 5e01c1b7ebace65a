//! Exact counts of a segment, as partitioned scans.

use actix_web::{HttpRequest, web};
use engine::profile::segment::{CampaignSegment, is_member};
use engine::state::Customer;
use node_api::count::{CountAnswer, CountBody};
use node_api::job::ScanState;
use node_runtime::jobs::JobResult;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::scan::{
    self, Scan, ScanCounters, ScanKind, ScanPart, compile_active_segment, read_stored_segment,
};
use node_web::{Core, path_parameter};
use playbook::{Name, Playbook, Rule, Timestamp};
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;

path_parameter!(CountPath, "id", "the count's id");

pub(crate) const KIND: ScanKind = ScanKind {
    name: "count",
    is_read_only: true,
    run: |core, part| Box::pin(count(core, part)),
    on_end: None,
};

const MEMBERS: &str = "members";
const WITHOUT_CONSENT: &str = "hidden";

/// `POST /v1/counts`
pub async fn start(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<CountBody>,
) -> ApiResult<CountAnswer> {
    let mut body = body.read(&core).await?;
    body.check()?;
    let active = core.node.require_playbook()?;
    let rule = body.segment.as_deref().map(|text| compile_active_segment(text, &active)).transpose()?;
    TagMask::from_request(&request, &core).rounding_for_rule(&request, rule.as_ref(), None)?;
    body.channel =
        body.channel.map(|channel| active.playbook.vocabulary.normalize_channel(&channel)).transpose()?;

    let scan = scan::start_count(&core, KIND.name, json!(body)).await?;
    count_response(&request, &core, &scan)
}

/// `GET /v1/counts/{id}`
///
/// # Errors
/// 404 `unknown_job`, 403 `forbidden`, 422 `bad_segment` if the playbook no longer has a tag of the rule, or a store error.
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    CountPath(id): CountPath,
) -> ApiResult<CountAnswer> {
    count_response(&request, &core, &scan::require(&core, &KIND, &id).await?)
}

/// Builds the response, masked for this caller, who need not have started the count.
fn count_response(request: &HttpRequest, core: &Core, scan: &Scan) -> ApiResult<CountAnswer> {
    let active = core.node.require_playbook()?;
    let rule = scan.params["segment"].as_str().map(|text| read_stored_segment(text, &active)).transpose()?;
    let rounding = TagMask::from_request(request, core).rounding_for_rule(request, rule.as_ref(), None)?;
    let counter = |name: &str| scan.counters.get(name).copied().unwrap_or(0);
    // Intermediate counts would defeat the rounding.
    let is_shown = !rounding.is_rounded() || scan.state == ScanState::Complete;
    Ok(reply::json(&CountAnswer {
        job: scan.to_response(),
        count: is_shown.then(|| rounding.apply(counter(MEMBERS))),
        not_looked_at: counter(WITHOUT_CONSENT),
        rounded: rounding.is_rounded(),
    }))
}

async fn count(core: &Core, part: &mut ScanPart) -> JobResult {
    let CountBody { segment, channel } = CountBody::deserialize(&part.scan().params)?;
    let active = core.node.require_playbook()?;
    let Ok(rule) = segment.map(|text| read_stored_segment(&text, &active)).transpose() else {
        // A later playbook lacks a tag of the rule.
        scan::cancel(core, &part.scan().id).await?;
        return Ok(());
    };
    part.restrict_to_lists(scan::lists::required_by(rule.as_ref()));
    let channel = channel.unwrap_or_else(|| "".into());
    let now = Timestamp::from_ms(part.scan().started_at_ms);
    let segment = Arc::new(Segment { rule, playbook: active.playbook, channel, now });
    loop {
        let segment = Arc::clone(&segment);
        let page =
            part.read(scan::parallel_rows(core), move |mut customer| segment.evaluate(&mut customer)).await?;
        let Some(page) = page else { return Ok(()) };
        let members = page.items.iter().filter(|is_member| **is_member).count();
        let counters = [(MEMBERS, members), (WITHOUT_CONSENT, page.items.len() - members)];
        part.commit(
            page.end,
            &ScanCounters::from(counters.map(|(name, count)| (name.to_owned(), count as u64))),
        )
        .await?;
    }
}

/// A segment rule with its evaluation context.
pub(crate) struct Segment {
    /// `None`: all customers.
    pub rule: Option<Rule>,
    pub playbook: Arc<Playbook>,
    pub channel: Name,
    pub now: Timestamp,
}

impl Segment {
    /// True for a member, false for a customer whose tags the rule may not read, `None` for any other.
    pub fn evaluate(&self, customer: &mut Customer) -> Option<bool> {
        let Segment { rule: Some(rule), playbook, channel, now } = self else { return Some(true) };
        customer.refresh_tags(playbook, *now);
        let segment = CampaignSegment { rule: Some(rule), channel, is_notice: false };
        segment.contains(customer, playbook, *now).map_or(Some(false), |is_member| is_member.then_some(true))
    }

    /// The indexes of those of some other rules that hold for the customer.
    pub fn matching_rules(&self, rules: &[Rule], customer: &mut Customer) -> Vec<usize> {
        let Segment { playbook, channel, now, .. } = self;
        if !rules.is_empty() {
            customer.refresh_tags(playbook, *now);
        }
        (0..rules.len()).filter(|ix| is_member(&rules[*ix], customer, playbook, channel, *now)).collect()
    }
}
