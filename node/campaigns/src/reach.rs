//! A campaign's dry run: whom it would reach and why the others are excluded, for one page of customers or as a partitioned scan.

use crate::http::check_ask;
use actix_web::{HttpRequest, web};
use engine::command::journey::entry::{ENTRY_CONDITION, RunEntry};
use engine::customer::Customer;
use engine::decision::reach::Reach;
use engine::decision::script::external_value;
use engine::decision::segment::{is_member, lacks_profiling_consent};
use learning::active::PlaybookState;
use node_api::campaign::{CampaignTargeting, ReachBody, ReachCountAnswer, ReachPage, SegmentExample};
use node_api::job::ScanState;
use node_api::value::to_json;
use node_delivery::gateway::{Gateway, MessageLinks};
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
use playbook::journeys::Reentry;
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
/// Customers in a page of the scan: some tens of milliseconds of a processor.
const PAGE_ROWS: usize = 200;
/// The prefix of a reason among the sums.
const OUT: &str = "out/";

#[derive(Serialize, Deserialize)]
struct ScanParams {
    body: ReachBody,
    /// Those that its rule read at the start. The audience may be redefined before the counts are read.
    private_tags: Vec<TagAccess>,
}

/// A checked request, with what it is evaluated by.
struct DryRun {
    segment: Option<Rule>,
    question: DecisionRequest,
    entry: Option<RunEntry>,
    active: PlaybookState,
    links: Arc<MessageLinks>,
    now: Timestamp,
}

#[derive(Clone, Copy)]
struct Roundings {
    segment: Rounding,
    /// Rounded whenever the segment is.
    offers: Rounding,
}

/// `POST /v1/reach`
pub async fn page(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<ReachBody>,
) -> ApiResult<ReachPage> {
    let (ask, page) = body.read(&core).await?.validate()?;
    let dry_run = DryRun::from_request(&core, ask)?;
    let mask = TagMask::from_request(&request, &core);
    let roundings = dry_run.roundings(&request, &mask, page.after.as_ref().map(ScanCursor::as_str))?;
    // A pseudonym, or the number of examples, would undo the rounding.
    let examples_max = if roundings.segment.is_rounded() { 0 } else { EXAMPLES_MAX };
    let visit = move |(found, examples): &mut (Vec<Reach>, Vec<SegmentExample>), mut customer: Customer| {
        let Some(reach) = dry_run.evaluate(&mut customer) else { return };
        if reach.customers > 0 && examples.len() < examples_max {
            let DryRun { segment, active, now, .. } = &dry_run;
            examples.push(show_example(&customer, segment.as_ref(), &active.playbook, &mask, *now));
        }
        found.push(reach);
    };
    let ((found, examples), walked, next_cursor) =
        fold_page(&core, roundings.offers.page(page), (Vec::new(), Vec::new()), visit).await?;
    Ok(reply::json(&ReachPage { examples, next_cursor, ..roundings.report(&sums_of(&found), walked) }))
}

/// `POST /v1/reach/counts`
pub async fn begin(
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
    answer(&request, &core, &scan)
}

/// `GET /v1/reach/counts/{id}`
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    CountPath(id): CountPath,
) -> ApiResult<ReachCountAnswer> {
    let scan = scan::get(&core, &id).await?.filter(|scan| scan.kind == KIND.name);
    answer(&request, &core, &scan.ok_or_else(|| scan::not_found(&id))?)
}

/// Masked for this caller, who need not be the one who started it.
fn answer(request: &HttpRequest, core: &Core, scan: &Scan) -> ApiResult<ReachCountAnswer> {
    let ScanParams { body, private_tags } = ScanParams::deserialize(&scan.params)
        .map_err(|error| Problem::internal("internal", error.to_string()))?;
    let mask = TagMask::from_request(request, core);
    let question = RunRule { segment: body.segment.clone(), audience: body.audience.clone() };
    let at_start =
        mask.rounding_for_run(&RunSelection { rule: question, round: 1, private_tags: Some(private_tags) });
    let dry_run = DryRun::new(core, body.validate()?.0, core.node.require_playbook()?)?;
    let mut roundings = dry_run.roundings(request, &mask, None)?;
    if at_start.is_rounded() && !roundings.segment.is_rounded() {
        roundings = Roundings { segment: at_start, offers: at_start };
    }
    // The steps of a growing count would undo its rounding.
    let is_shown = !roundings.offers.is_rounded() || scan.state == ScanState::Complete;
    let reach = is_shown.then(|| roundings.report(&scan.counters, scan.scanned as usize));
    Ok(reply::json(&ReachCountAnswer { job: scan.to_response(), reach }))
}

async fn count_part(core: &Core, part: &mut ScanPart) -> JobResult {
    let ScanParams { body, .. } = ScanParams::deserialize(&part.scan().params)?;
    let active = core.node.require_playbook()?;
    let Some(dry_run) = body.validate().ok().and_then(|(ask, _)| DryRun::new(core, ask, active).ok()) else {
        // A later playbook lacks something that the request names.
        scan::cancel(core, &part.scan().id).await?;
        return Ok(());
    };
    let dry_run = Arc::new(DryRun { now: Timestamp::from_ms(part.scan().started_at_ms), ..dry_run });
    loop {
        let dry_run = Arc::clone(&dry_run);
        let page = part.read(PAGE_ROWS, move |mut customer| dry_run.evaluate(&mut customer)).await?;
        let Some(page) = page else { return Ok(()) };
        part.commit(page.end, &sums_of(&page.items)).await?;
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

    fn new(core: &Core, ask: CampaignTargeting, active: PlaybookState) -> Result<DryRun, Problem> {
        let CampaignTargeting { segment, request, journey, .. } = check_ask(ask, &active)?;
        let segment = segment.map(|text| read_stored_segment(&text, &active)).transpose()?;
        let links = Arc::clone(&core.state::<Gateway>().links);
        let now = (core.clock)();
        let entry = journey.zip(request.run.as_ref()).map(|(journey, terms)| {
            let run = Some(RunRound { run: terms.run.clone(), round: 1 });
            RunEntry { journey, since: now, run, control_buckets: terms.control_buckets }
        });
        Ok(DryRun { segment, question: request, entry, active, links, now })
    }

    /// `None` outside the segment. A reach without customers: the segment may not read this one's tags.
    fn evaluate(&self, customer: &mut Customer) -> Option<Reach> {
        let (channel, playbook, now) = (&self.question.channel, &self.active.playbook, self.now);
        customer.refresh(playbook, now);
        let mut reach = Reach::default();
        if let Some(rule) =
            self.segment.as_ref().filter(|rule| !is_member(rule, customer, playbook, channel, now))
        {
            return lacks_profiling_consent(rule, customer, playbook, channel, now).then_some(reach);
        }
        if let Some(entry) = &self.entry {
            let obstacle = customer.entry_refusal_code(entry, &self.active, now);
            let (could_get, enters) =
                (u64::from(obstacle != Some(ENTRY_CONDITION)), u64::from(obstacle.is_none()));
            reach.excluded.extend(obstacle.map(|code| (code.to_owned(), 1)));
            return Some(Reach { customers: 1, could_get, would_get: enters, gets_now: enters, ..reach });
        }
        let mut question = self.question.clone();
        question.run.get_or_insert_default().link_chars = self.links.link_chars(customer.customer_id());
        reach.count(customer, &question, &self.active, now);
        Some(reach)
    }

    /// The tags that decide which members of the segment are reached.
    fn tags_read(&self) -> Vec<TagNumber> {
        if let Some(journey) =
            self.entry.as_ref().and_then(|it| self.active.playbook.journeys.get(&it.journey))
        {
            let mut tags = Vec::from_iter(journey.entry.when.iter().flat_map(Rule::reads_tags));
            if let Reentry::PerKey(key) = &journey.entry.reentry {
                tags.extend(key.reads_tags());
            }
            return tags;
        }
        let offers = self.active.playbook.offers.iter().filter(|offer| {
            let use_case = offer.use_case().map(|use_case| &use_case.id);
            self.question.offer_filter.as_ref().is_none_or(|about| about.includes(&offer.id, use_case))
        });
        offers.flat_map(reads_tags).collect()
    }

    fn roundings(
        &self,
        request: &HttpRequest,
        mask: &TagMask,
        cursor: Option<&str>,
    ) -> Result<Roundings, Problem> {
        let segment = mask.rounding_for_rule(request, self.segment.as_ref(), cursor)?;
        let terms = self.question.run.as_ref().filter(|terms| terms.control_buckets > 0);
        let control_group = terms.map(|terms| (&*terms.run, terms.control_buckets));
        let offers =
            mask.rounding_for_offers(request, self.segment.as_ref(), self.tags_read(), control_group, cursor);
        Ok(Roundings { segment, offers: if offers.is_rounded() { offers } else { segment } })
    }
}

impl Roundings {
    fn report(self, sums: &ScanCounters, walked: usize) -> ReachPage {
        let sum = |name: &str| sums.get(name).copied().unwrap_or(0);
        let rounded = |name: &str| self.offers.apply(sum(name));
        let out = sums.keys().filter_map(|name| Some((name.strip_prefix(OUT)?.to_owned(), rounded(name))));
        ReachPage {
            walked,
            not_looked_at: sum("hidden"),
            customers: self.segment.apply(sum("customers")),
            could_get: rounded("could_get"),
            would_get: rounded("would_get"),
            gets_now: rounded("gets_now"),
            parts: rounded("parts"),
            out: out.filter(|(_, count)| *count > 0).collect(),
            rounded: self.offers.is_rounded(),
            ..ReachPage::default()
        }
    }
}

fn sums_of(found: &[Reach]) -> ScanCounters {
    let mut all = Reach::default();
    found.iter().for_each(|reach| all.add(reach));
    let counts = [
        ("hidden", found.len() as u64 - all.customers),
        ("customers", all.customers),
        ("could_get", all.could_get),
        ("would_get", all.would_get),
        ("gets_now", all.gets_now),
        ("parts", all.parts),
    ];
    let out = all.excluded.into_iter().map(|(code, count)| (format!("{OUT}{code}"), count));
    out.chain(counts.map(|(name, count)| (name.to_owned(), count))).collect()
}

/// What the rule reads of a customer of whom nobody is to know who it is.
fn show_example(
    customer: &Customer,
    segment: Option<&Rule>,
    playbook: &Playbook,
    mask: &TagMask,
    now: Timestamp,
) -> SegmentExample {
    let read = segment.into_iter().flat_map(Rule::reads_tags).filter_map(|number| playbook.tags.get(&number));
    let told = read.filter(|tag| mask.shows_in_example(tag)).filter_map(|tag| {
        let value = customer.fresh_tag(tag.number, playbook, now)?;
        Some((tag.id.clone(), to_json(&external_value(playbook, tag.number, value))))
    });
    let pseudonym = CustomerId::new(customer.id()).map_or_else(String::new, |id| id.pseudonym());
    SegmentExample { pseudonym, tags: told.collect() }
}
