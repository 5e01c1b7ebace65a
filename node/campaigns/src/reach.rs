//! A campaign's reach: the sums of its [dry run](crate::dry_run), for one page of customers or as a partitioned scan.

use crate::dry_run::{DryRun, ForecastPage, Roundings};
use crate::rounding::round_each;
use actix_web::{HttpRequest, web};
use engine::decision::script::external_value;
use engine::forecast::run::{ExpectedResult, RunForecast};
use engine::state::Customer;
use node_api::campaign::{ReachBody, ReachCountAnswer, ReachPage, SegmentExample};
use node_api::job::ScanState;
use node_api::value::to_json;
use node_runtime::jobs::JobResult;
use node_web::error::Problem;
use node_web::masks::runs::{RunRule, RunSelection, private_tags};
use node_web::masks::{TagAccess, TagMask};
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::scan::{self, Scan, ScanCounters, ScanKind, ScanPart};
use node_web::{Core, path_parameter};
use playbook::{Rule, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;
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
/// The name prefix of the scan counters for messages that are sent after a deferral, by its reason.
const LATER_PREFIX: &str = "later:";

#[derive(Serialize, Deserialize)]
struct ScanParams {
    body: ReachBody,
    /// The private tags that the rule read at the start. The audience may be redefined before the counts are read.
    private_tags: Vec<TagAccess>,
}

/// `POST /v1/reach`
pub async fn page(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<ReachBody>,
) -> ApiResult<ReachPage> {
    let body = body.read(&core).await?;
    let may_skip = body.lists_only;
    let (definition, mut page) = body.validate()?;
    let dry_run = Arc::new(DryRun::from_request(&core, definition, core.node.require_playbook()?)?);
    let mask = TagMask::from_request(&request, &core);
    let roundings = dry_run.roundings(&request, &mask, page.after.as_ref().map(ScanCursor::as_str))?;

    if may_skip {
        page.filter =
            scan::lists::members_filter(&core, scan::lists::required_by(dry_run.segment.as_ref())).await?;
    }
    let lists_only = !page.filter.lists.is_empty();

    let (forecasts, scanned, next_cursor) = dry_run.read_page(&core, roundings.offers.page(page)).await?;
    let mut reach =
        ReachPage { lists_only, next_cursor, ..roundings.report(&to_counters(&forecasts), scanned) };

    // A pseudonym, or the number of examples, would undo the rounding.
    if !roundings.segment.is_rounded() {
        for (customer, _) in forecasts.members.iter().take(EXAMPLES_MAX) {
            reach.examples.push(show_example(customer, &dry_run, &mask));
        }
    }
    Ok(reply::json(&reach))
}

/// `POST /v1/reach/counts`
pub async fn start(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<ReachBody>,
) -> ApiResult<ReachCountAnswer> {
    // A count ignores that field, and joins a running count with the same body.
    let body = ReachBody { lists_only: false, ..body.read(&core).await? };
    if body.limit.is_some() || body.cursor.is_some() {
        return Err(Problem::bad_request(
            "bad_request",
            "a count reads all customers; omit limit and cursor",
        ));
    }

    let (definition, _) = body.clone().validate()?;
    let dry_run = DryRun::from_request(&core, definition, core.node.require_playbook()?)?;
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
    to_response(&request, &core, &scan::require(&core, &KIND, &id).await?)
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
        let selector = Arc::clone(&dry_run);
        let page = part.read(scan::parallel_rows(core), move |customer| selector.select(customer)).await?;
        let Some(page) = page else { return Ok(()) };

        let forecasts = dry_run.forecast_all(core, page.items).await?;
        part.commit(page.end, &to_counters(&forecasts)).await?;
    }
}

impl Roundings {
    fn report(self, counters: &ScanCounters, scanned: usize) -> ReachPage {
        let counter = |name: &str| counters.get(name).copied().unwrap_or(0);
        let rounded = |name: &str| self.offers.apply(counter(name));

        ReachPage {
            walked: scanned,
            not_looked_at: counter("hidden"),
            customers: self.segment.apply(counter("customers")),
            could_get: rounded("could_get"),
            would_get: rounded("would_get"),
            gets_now: rounded("gets_now"),
            parts: rounded("parts"),
            out: self.by_reason(counters, REASON_PREFIX),
            later: self.by_reason(counters, LATER_PREFIX),
            later_parts: rounded("later_parts"),
            rounded: self.offers.is_rounded(),
            ..ReachPage::default()
        }
    }

    /// Omits reasons that round to 0, because their presence would reveal a non-zero count.
    fn by_reason(self, counters: &ScanCounters, prefix: &str) -> BTreeMap<String, u64> {
        let reasons =
            counters.iter().filter_map(|(name, count)| Some((name.strip_prefix(prefix)?.to_owned(), *count)));
        round_each(&reasons.collect(), self.offers)
    }
}

fn to_counters(page: &ForecastPage) -> ScanCounters {
    let mut counters = ScanCounters::from([("hidden".to_owned(), page.without_consent)]);
    for (_, forecast) in &page.members {
        count(&mut counters, forecast);
    }
    counters
}

fn count(counters: &mut ScanCounters, forecast: &RunForecast) {
    let mut add = |name: &str, count: u64| *counters.entry(name.to_owned()).or_default() += count;
    add("customers", 1);
    add("could_get", forecast.could_get.into());
    add("would_get", forecast.would_get.into());

    match forecast.reason() {
        Some(code) => add(&format!("{REASON_PREFIX}{code}"), 1),
        None => add("gets_now", 1),
    }

    let ExpectedResult::Message(message) = &forecast.result else { return };
    match &forecast.deferred_by {
        Some(code) => {
            add(&format!("{LATER_PREFIX}{code}"), 1);
            add("later_parts", message.parts.into());
        }
        None => add("parts", message.parts.into()),
    }
}

/// A pseudonymised example with the tag values that the rule reads.
fn show_example(customer: &Customer, dry_run: &DryRun, mask: &TagMask) -> SegmentExample {
    let playbook = &dry_run.active.playbook;

    let mut tags = BTreeMap::new();
    for number in dry_run.segment.iter().flat_map(Rule::reads_tags) {
        if let Some(tag) = playbook.tags.get(&number)
            && mask.shows_in_example(tag)
            && let Some(value) = customer.fresh_tag(number, playbook, dry_run.now)
        {
            tags.insert(tag.id.clone(), to_json(&external_value(playbook, number, value)));
        }
    }
    SegmentExample { pseudonym: customer.customer_id().pseudonym(), tags }
}
