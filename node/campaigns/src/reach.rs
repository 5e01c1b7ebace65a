//! A campaign's dry run: whom it would reach and why the others are excluded, for one page of customers or as a partitioned scan.

use crate::http::validate_definition;
use actix_web::{HttpRequest, web};
use engine::decision::script::external_value;
use engine::forecast::reach::Reach;
use engine::journeys::entry::{ENTRY_CONDITION, RunEntry};
use engine::profile::segment::CampaignSegment;
use engine::rendering::links::link_chars;
use engine::state::Customer;
use learning::active::PlaybookState;
use node_api::campaign::{CampaignTargeting, ReachBody, ReachCountAnswer, ReachPage, SegmentExample};
use node_api::job::ScanState;
use node_api::value::to_json;
use node_runtime::jobs::JobResult;
use node_web::error::Problem;
use node_web::masks::counts::{Rounding, reads_tags};
use node_web::masks::runs::{RunRule, RunSelection, private_tags};
use node_web::masks::{TagAccess, TagMask};
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::scan::{
    self, Scan, ScanCounters, ScanKind, ScanPart, compile_active_segment, fold_page, read_stored_segment,
};
use node_web::{Core, path_parameter};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::origin::RunRound;
use playbook::{Playbook, Rule, TagNumber, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::sync::Arc;
use storage::ScanCursor;

path_parameter!(CountPath, "id", "the count's id");

pub const KIND: ScanKind = ScanKind {
    name: "reach",
    is_read_only: true,
    run: |core, part| Box::pin(count_part(core, part)),
    on_end: None,
};

/// Customers of a segment that are shown as examples.
const EXAMPLES_MAX: usize = 10;
/// The name prefix of the scan counters for exclusion reasons.
const REASON_PREFIX: &str = "out/";

#[derive(Serialize, Deserialize)]
struct ScanParams {
    body: ReachBody,
    /// The private tags that the rule read at the start. The audience may be redefined before the counts are read.
    private_tags: Vec<TagAccess>,
}

/// A validated request and its evaluation context.
pub struct DryRun {
    segment: Option<Rule>,
    pub request: DecisionRequest,
    pub entry: Option<RunEntry>,
    pub active: PlaybookState,
    pub now: Timestamp,
}

#[derive(Clone, Copy)]
pub struct Roundings {
    pub segment: Rounding,
    /// Rounded whenever the segment is.
    pub offers: Rounding,
}

/// `POST /v1/reach`
pub async fn page(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<ReachBody>,
) -> ApiResult<ReachPage> {
    let (definition, page) = body.read(&core).await?.validate()?;
    let dry_run = DryRun::from_request(&core, definition)?;
    let mask = TagMask::from_request(&request, &core);
    let roundings = dry_run.roundings(&request, &mask, page.after.as_ref().map(ScanCursor::as_str))?;
    // A pseudonym, or the number of examples, would undo the rounding.
    let examples_max = if roundings.segment.is_rounded() { 0 } else { EXAMPLES_MAX };
    let visit = move |(reaches, examples): &mut (Vec<Reach>, Vec<SegmentExample>), mut customer: Customer| {
        let Some(reach) = dry_run.evaluate(&mut customer) else { return };
        if reach.customers > 0 && examples.len() < examples_max {
            let DryRun { segment, active, now, .. } = &dry_run;
            examples.push(show_example(&customer, segment.as_ref(), &active.playbook, &mask, *now));
        }
        reaches.push(reach);
    };
    let ((reaches, examples), scanned, next_cursor) =
        fold_page(&core, roundings.offers.page(page), (Vec::new(), Vec::new()), visit).await?;
    Ok(reply::json(&ReachPage { examples, next_cursor, ..roundings.report(&to_counters(&reaches), scanned) }))
}

/// `POST /v1/reach/counts`
pub async fn start(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<ReachBody>,
) -> ApiResult<ReachCountAnswer> {
    let body = body.read(&core).await?;
    if body.limit.is_some() || body.cursor.is_some() {
        return Err(Problem::bad_request(
            "bad_request",
            "a count reads all customers; omit limit and cursor",
        ));
    }
    let dry_run = DryRun::from_request(&core, body.clone().validate()?.0)?;
    dry_run.roundings(&request, &TagMask::from_request(&request, &core), None)?;
    let private_tags = private_tags(dry_run.segment.as_ref(), &dry_run.active.playbook);
    let scan = scan::start_count(&core, KIND.name, json!(ScanParams { body, private_tags })).await?;
    to_response(&request, &core, &scan)
}

/// `GET /v1/reach/counts/{id}`
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    CountPath(id): CountPath,
) -> ApiResult<ReachCountAnswer> {
    let scan = scan::get(&core, &id).await?.filter(|scan| scan.kind == KIND.name);
    to_response(&request, &core, &scan.ok_or_else(|| scan::not_found(&id))?)
}

/// Masks the counts for this caller, who may not be the one who started the scan.
fn to_response(request: &HttpRequest, core: &Core, scan: &Scan) -> ApiResult<ReachCountAnswer> {
    let ScanParams { body, private_tags } = ScanParams::deserialize(&scan.params)
        .map_err(|error| Problem::internal("internal", error.to_string()))?;
    let mask = TagMask::from_request(request, core);
    let rule = RunRule { segment: body.segment.clone(), audience: body.audience.clone() };
    let at_start = mask.rounding_for_run(&RunSelection { rule, round: 1, private_tags: Some(private_tags) });
    let dry_run = DryRun::new(core, body.validate()?.0, core.node.require_playbook()?)?;
    let mut roundings = dry_run.roundings(request, &mask, None)?;
    if at_start.is_rounded() && !roundings.segment.is_rounded() {
        roundings = Roundings { segment: at_start, offers: at_start };
    }
    // Watching a count grow would defeat its rounding.
    let is_shown = !roundings.offers.is_rounded() || scan.state == ScanState::Complete;
    let reach = is_shown.then(|| roundings.report(&scan.counters, scan.scanned as usize));
    Ok(reply::json(&ReachCountAnswer { job: scan.to_response(), reach }))
}

async fn count_part(core: &Core, part: &mut ScanPart) -> JobResult {
    let ScanParams { body, .. } = ScanParams::deserialize(&part.scan().params)?;
    let active = core.node.require_playbook()?;
    let Some(dry_run) =
        body.validate().ok().and_then(|(definition, _)| DryRun::new(core, definition, active).ok())
    else {
        // A later playbook lacks something that the request names.
        scan::cancel(core, &part.scan().id).await?;
        return Ok(());
    };
    part.restrict_to_lists(scan::lists::required_by(dry_run.segment.as_ref()));
    let dry_run = Arc::new(DryRun { now: Timestamp::from_ms(part.scan().started_at_ms), ..dry_run });
    loop {
        let dry_run = Arc::clone(&dry_run);
        let page =
            part.read(scan::parallel_rows(core), move |mut customer| dry_run.evaluate(&mut customer)).await?;
        let Some(page) = page else { return Ok(()) };
        part.commit(page.end, &to_counters(&page.items)).await?;
    }
}

impl DryRun {
    /// Unlike a stored count, a request is limited to the active cluster version.
    fn from_request(core: &Core, ask: CampaignTargeting) -> Result<DryRun, Problem> {
        let active = core.node.require_playbook()?;
        if let Some(segment) = &ask.segment {
            compile_active_segment(segment, &active)?;
        }
        DryRun::new(core, ask, active)
    }

    pub fn new(core: &Core, definition: CampaignTargeting, active: PlaybookState) -> Result<DryRun, Problem> {
        let CampaignTargeting { segment, request, journey, .. } = validate_definition(definition, &active)?;
        let segment = segment.map(|text| read_stored_segment(&text, &active)).transpose()?;
        let now = (core.clock)();
        let entry = journey.zip(request.run.as_ref()).map(|(journey, params)| {
            let run = Some(RunRound { run: params.run.clone(), round: 1 });
            RunEntry { journey, since: now, run, control_buckets: params.control_buckets }
        });
        Ok(DryRun { segment, request, entry, active, now })
    }

    /// Refreshes the customer. Returns `None` if the segment may not read this customer's tags.
    pub fn contains(&self, customer: &mut Customer) -> Option<bool> {
        let channel = &self.request.channel;
        let playbook = &self.active.playbook;
        customer.refresh(playbook, self.now);
        let segment =
            CampaignSegment { rule: self.segment.as_ref(), channel, is_notice: self.request.is_notice() };
        segment.contains(customer, playbook, self.now)
    }

    pub fn request_for(&self, customer: &CustomerId) -> DecisionRequest {
        let mut request = self.request.clone();
        request.run.get_or_insert_default().link_chars =
            link_chars(self.active.playbook.links_url(), customer.as_str());
        request
    }

    /// Returns `None` outside the segment, and an empty reach if the segment may not read this customer's tags.
    fn evaluate(&self, customer: &mut Customer) -> Option<Reach> {
        let now = self.now;
        let mut reach = Reach::default();
        match self.contains(customer) {
            None => return Some(reach),
            Some(false) => return None,
            Some(true) => {}
        }
        if let Some(entry) = &self.entry {
            let exclusion_reason = customer.entry_refusal_code(entry, &self.active, now);
            let could_get = u64::from(exclusion_reason != Some(ENTRY_CONDITION));
            let enters = u64::from(exclusion_reason.is_none());
            reach.excluded.extend(exclusion_reason.map(|code| (code.to_owned(), 1)));
            return Some(Reach { customers: 1, could_get, would_get: enters, gets_now: enters, ..reach });
        }
        reach.count(customer, &self.request_for(customer.customer_id()), &self.active, now);
        Some(reach)
    }

    /// The tags that decide which members of the segment are reached.
    pub fn tags_read(&self) -> Vec<TagNumber> {
        if let Some(journey) =
            self.entry.as_ref().and_then(|entry| self.active.playbook.journeys.get(&entry.journey))
        {
            let mut tags = Vec::from_iter(journey.entry.when.iter().flat_map(Rule::reads_tags));
            if let Some(key) = &journey.entry.key {
                tags.extend(key.reads_tags());
            }
            return tags;
        }
        let offers = self.active.playbook.offers.iter().filter(|offer| {
            let use_case = offer.use_case().map(|use_case| &use_case.id);
            self.request.offer_filter.as_ref().is_none_or(|filter| filter.includes(&offer.id, use_case))
        });
        offers.flat_map(reads_tags).collect()
    }

    pub fn roundings(
        &self,
        request: &HttpRequest,
        mask: &TagMask,
        cursor: Option<&str>,
    ) -> Result<Roundings, Problem> {
        let segment = mask.rounding_for_rule(request, self.segment.as_ref(), cursor)?;
        let params = self.request.run.as_ref().filter(|params| params.control_buckets > 0);
        let control_group = params.map(|params| (&*params.run, params.control_buckets));
        let offers =
            mask.rounding_for_offers(request, self.segment.as_ref(), self.tags_read(), control_group, cursor);
        Ok(Roundings { segment, offers: if offers.is_rounded() { offers } else { segment } })
    }
}

impl Roundings {
    fn report(self, counters: &ScanCounters, scanned: usize) -> ReachPage {
        let counter = |name: &str| counters.get(name).copied().unwrap_or(0);
        let rounded = |name: &str| self.offers.apply(counter(name));
        let exclusions = counters
            .keys()
            .filter_map(|name| Some((name.strip_prefix(REASON_PREFIX)?.to_owned(), rounded(name))));
        ReachPage {
            walked: scanned,
            not_looked_at: counter("hidden"),
            customers: self.segment.apply(counter("customers")),
            could_get: rounded("could_get"),
            would_get: rounded("would_get"),
            gets_now: rounded("gets_now"),
            parts: rounded("parts"),
            out: exclusions.filter(|(_, count)| *count > 0).collect(),
            rounded: self.offers.is_rounded(),
            ..ReachPage::default()
        }
    }
}

fn to_counters(reaches: &[Reach]) -> ScanCounters {
    let mut total = Reach::default();
    reaches.iter().for_each(|reach| total.add(reach));
    let counts = [
        ("hidden", reaches.len() as u64 - total.customers),
        ("customers", total.customers),
        ("could_get", total.could_get),
        ("would_get", total.would_get),
        ("gets_now", total.gets_now),
        ("parts", total.parts),
    ];
    let exclusions =
        total.excluded.into_iter().map(|(code, count)| (format!("{REASON_PREFIX}{code}"), count));
    exclusions.chain(counts.map(|(name, count)| (name.to_owned(), count))).collect()
}

/// A pseudonymised example with the tag values that the rule reads.
fn show_example(
    customer: &Customer,
    segment: Option<&Rule>,
    playbook: &Playbook,
    mask: &TagMask,
    now: Timestamp,
) -> SegmentExample {
    let rule_tags =
        segment.into_iter().flat_map(Rule::reads_tags).filter_map(|number| playbook.tags.get(&number));
    let values = rule_tags.filter(|tag| mask.shows_in_example(tag)).filter_map(|tag| {
        let value = customer.fresh_tag(tag.number, playbook, now)?;
        Some((tag.id.clone(), to_json(&external_value(playbook, tag.number, value))))
    });
    let pseudonym = CustomerId::new(customer.id()).map_or_else(String::new, |id| id.pseudonym());
    SegmentExample { pseudonym, tags: values.collect() }
}
