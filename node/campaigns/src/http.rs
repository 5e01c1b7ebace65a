//! Routes that start, show, pause, resume and end campaign runs.

use crate::approval::Clearance;
use crate::budget::MoneyBudget;
use crate::check::require_no_faults;
use crate::registry::{INDEX_LEN_MAX, RunError};
use crate::rounding::{round_response, rounding_of};
use crate::rounds::{self, registry};
use crate::run::{CampaignRun, RunEnd, RunSettings, RunSpec, RunState, RunStep};
use crate::schedule::Interval;
use crate::{listing, pause};
use actix_web::{HttpRequest, web};
use compiler::compile::{DAYS, span_minutes};
use compiler::text::suggestion_suffix;
use engine::forecast::reach::has_control_group;
use engine::state::policy::contact_history::Unit;
use futures_util::future::join_all;
use jiff::tz::TimeZone;
use learning::active::PlaybookState;
use node_api::campaign::{
    CampaignAnswer, CampaignBody, CampaignCounts, CampaignQuery, CampaignRejects, CampaignTargeting,
    CampaignTrouble, CampaignWarning, CampaignsAnswer, CampaignsQuery, audience_rule, part_cost,
};
use node_api::cursor::parse_store_cursor;
use node_api::limits::FieldError;
use node_api::time::Time;
use node_delivery::gateway::Gateway;
use node_delivery::gateway::holds::{HoldRegistry, run_key};
use node_runtime::jobs;
use node_runtime::store::partial;
use node_web::access::caller::Caller;
use node_web::admission::{audit_dry_run, audit_summary};
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::masks::runs::private_tags;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::scan::{self, Scan, compile_active_segment, compile_segment, read_stored_segment};
use node_web::{Core, origin_totals, path_parameter};
use playbook::arms::BUCKETS;
use playbook::base::decision_request::OfferFilter;
use playbook::base::hold::Hold;
use playbook::base::origin::campaign_key;
use playbook::base::timestamp::DAY_MS;
use playbook::channels::PREFERRED;
use playbook::lawful::is_service;
use playbook::offer::Offer;
use playbook::{Playbook, Timestamp};
use storage::ScanCursor;

path_parameter!(RunPath, "run", "run");
path_parameter!(VerbPath, "verb");

/// Customers per second; more than any node can evaluate.
const RATE_MAX: u32 = 100_000;

/// `POST /v1/campaigns`: starts a run, or resumes the one with the same name.
///
/// # Errors
/// Request and store errors; 403 `forbidden` for a rule over a private and an identifying tag; 422 `bad_segment`,
/// `unknown_channel`, `unknown_purpose`, `no_adapter`, `unknown_offer`, `unknown_use_case`, `unknown_audience`, `unknown_journey`
/// for what the active playbook lacks, and `launch_blocked` for a fault of its configuration; 409 `run_taken`, `too_many_runs`, `not_approved`, and `run_over` or `run_under_way` for an edit that could
/// not take effect.
pub async fn start(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<CampaignQuery>,
    body: Body<CampaignBody>,
) -> ApiResult<CampaignAnswer> {
    if query.dry_run {
        audit_dry_run(&request);
    }
    let body = body.read(&core).await?;
    audit_summary(&request, Some(body.title.as_ref().unwrap_or(&body.run)));
    let active = core.node.require_playbook()?;
    let now = (core.clock)();
    let definition = validate_definition(body.targeting()?, &active)?;
    let segment =
        definition.segment.as_deref().map(|text| compile_active_segment(text, &active)).transpose()?;
    let mask = TagMask::from_request(&request, &core);
    mask.rounding_for_rule(&request, segment.as_ref(), None)?;
    let has_control_group = has_control_group(&definition.request, &active.playbook, now);
    let (spec, settings) = spec_and_settings(&body, definition, &active)?;
    let cursor = parse_cursor(&body)?;
    let targeting = body.targeting()?;
    let mut run = CampaignRun::new(body.run, spec, settings.clone(), now);
    run.title = body.title;
    run.private_tags = Some(private_tags(segment.as_ref(), &active.playbook));
    run.cursor = cursor;
    if !query.force && !query.dry_run && (query.replace || !exists(&core, &run.run).await?) {
        Box::pin(require_no_faults(&core, &run, targeting, active.clone())).await?;
    }
    let clearance = if query.dry_run {
        Clearance::NotNeeded
    } else {
        Box::pin(Clearance::for_request(&core, &run, &active)).await?
    };
    run.approved_content = clearance.approved_content();
    let started = if query.dry_run {
        run.settings.check().map(|()| run)?
    } else if query.replace && !query.create_only {
        let replace =
            |existing: &mut CampaignRun| clearance.edit(existing, &|existing| existing.replace(&run));
        rounds::update_run(&core, &run.run, &replace).await?
    } else {
        let spent = if settings.budget.is_some() { spent_parts(&core, &run.run).await? } else { 0 };
        let edit = |existing: &mut CampaignRun| {
            if query.create_only && (existing.settings != run.settings || existing.title != run.title) {
                return Err(RunError::Exists(run.run.clone()));
            }
            existing.title = run.title.clone().or(existing.title.take());
            if run.cursor.is_some() && existing.round == 1 && existing.cursor != run.cursor {
                return Err(RunError::Invalid("after applies only to a new run; omit it"));
            }
            existing.edit(&settings, spent, now, &active.playbook.tenant.zone)
        };
        let edit = |existing: &mut CampaignRun| clearance.edit(existing, &edit);
        let started = registry(&core).create_or_edit(run.clone(), &edit).await?;
        rounds::announce(&core, &started).await?;
        started
    };
    clearance.consume(&core).await?;
    let warnings = warnings(&started, has_control_group, &active.playbook);
    let mut response = to_response(&core, &active, &mask, started).await?;
    response.warnings.splice(..0, warnings);
    Ok(reply::json(&response))
}

/// `GET /v1/campaigns`
pub async fn list(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<CampaignsQuery>,
) -> ApiResult<CampaignsAnswer> {
    let limit = query.limit.map_or(Ok(INDEX_LEN_MAX), usize::try_from).unwrap_or(0);
    if !(1..=INDEX_LEN_MAX).contains(&limit) {
        return Err(Problem::bad_request("bad_limit", format!("limit must be 1 to {INDEX_LEN_MAX}")));
    }
    let active = core.node.require_playbook()?;
    let mask = TagMask::from_request(&request, &core);
    let (runs, next_cursor) = listing::page(&core, query.cursor.as_deref(), limit).await?;
    let campaigns = partial::collect(
        join_all(runs.into_iter().map(|run| to_response(&core, &active, &mask, run))).await,
    )?;
    Ok(reply::json(&CampaignsAnswer { campaigns, next_cursor }))
}

/// `GET /v1/campaigns/{run}`
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    run: Result<RunPath, Problem>,
) -> ApiResult<CampaignAnswer> {
    let active = core.node.require_playbook()?;
    let mask = TagMask::from_request(&request, &core);
    let run = registry(&core).get(&run?.0).await?;
    Ok(reply::json(&to_response(&core, &active, &mask, run).await?))
}

/// `GET /v1/campaigns/{run}/rejects`: customers for whom nothing was decided, and why.
pub async fn rejects(
    request: HttpRequest,
    core: web::Data<Core>,
    RunPath(name): RunPath,
) -> ApiResult<CampaignRejects> {
    let run = registry(&core).get(&name).await?;
    if rounding_of(&run, &TagMask::from_request(&request, &core)).is_rounded() {
        let detail = format!(
            "run {name} selects by a private tag that this token may not see; use a token of the tag's team"
        );
        return Err(Problem::forbidden("forbidden", detail));
    }
    let rejects = crate::rejects::list(&core, &name).await?;
    Ok(reply::json(&CampaignRejects { rejects }))
}

/// `POST /v1/campaigns/{run}/{verb}`: pause, resume, end, cancel, archive, unarchive.
pub async fn change(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    RunPath(name): RunPath,
    VerbPath(verb): VerbPath,
) -> ApiResult<CampaignAnswer> {
    let verb = verb.as_str();
    if !["pause", "resume", "end", "cancel", "archive", "unarchive"].contains(&verb) {
        let detail = format!("unknown action {verb}; use pause, resume, end, cancel, archive or unarchive");
        return Err(Problem::not_found("unknown_verb", detail));
    }
    let active = core.node.require_playbook()?;
    let now = (core.clock)();
    let holds = core.state::<HoldRegistry>().refresh(&core.node).await?;
    let edit = |run: &mut CampaignRun| {
        match verb {
            "end" => run.end_by_user(&holds, now),
            "cancel" => run.cancel(now),
            "archive" if run.state != RunState::Ended || run.is_paused(&holds) => {
                return Err(RunError::Invalid("only a run that has ended can be archived; end it first"));
            }
            "archive" | "unarchive" => run.is_archived = verb == "archive",
            "resume" if run.state != RunState::Ended || run.is_paused(&holds) => run.resume(&holds),
            _ => return Err(RunError::Ended(run.run.clone())),
        }
        Ok(())
    };
    let mask = TagMask::from_request(&request, &core);
    let changed = match verb {
        "pause" => pause::pause(&core, &name, caller.name()).await?,
        _ => rounds::update_run(&core, &name, &edit).await?,
    };
    // Ending a run does not end the journeys that it has begun, so they stay paused.
    if verb == "resume" || (matches!(verb, "end" | "cancel") && changed.spec.journey.is_none()) {
        pause::release(&core, &name).await?;
    }
    Ok(reply::json(&to_response(&core, &active, &mask, changed).await?))
}

async fn exists(core: &Core, name: &str) -> Result<bool, RunError> {
    Ok(core.store.value(&run_key(name)).await?.is_some())
}

/// The message parts that a run has spent, or that nodes have leased for it; 0 if there is no such run.
async fn spent_parts(core: &Core, name: &str) -> Result<u64, RunError> {
    let mut run = match registry(core).peek(name).await {
        Err(RunError::Unknown(_)) => return Ok(0),
        result => result?,
    };
    let total = Unit { cap: run.budget_counter_name(), from: None, to: None }.name();
    let leased = run.uncharged_parts.unwrap_or(0) + core.store.granted_quota(&total).await?;
    count_pass(core, &mut run).await?;
    Ok(run.counts.parts.max(leased))
}

/// Adds the running scan's counts to the run's, and returns the scan.
async fn count_pass(core: &Core, run: &mut CampaignRun) -> Result<Option<Scan>, RunError> {
    let Some(id) = run.scan_id() else { return Ok(None) };
    Ok(scan::get(core, &id).await?.inspect(|scan| run.add_scan_counts(scan)))
}

/// Normalises a campaign to the playbook's vocabulary. Unknown names are rejected, because the run would silently send nothing.
pub(crate) fn validate_definition(
    definition: CampaignTargeting,
    active: &PlaybookState,
) -> Result<CampaignTargeting, Problem> {
    let playbook = &active.playbook;
    let request = playbook.vocabulary.normalize_request(&definition.request)?.into_owned();
    if *request.channel != *PREFERRED && playbook.adapter(&request.channel).is_none() {
        let senders: Vec<&str> = playbook.adapters().map(|(name, _)| name).collect();
        let detail = format!("channel {} can't send; these can: {}", request.channel, senders.join(", "));
        return Err(Problem::invalid("no_adapter", detail));
    }
    let (offers, use_case) = match &request.offer_filter {
        None => (&[][..], None),
        Some(OfferFilter::Offers(ids)) => (&ids[..], None),
        Some(OfferFilter::UseCase(id)) => (&[][..], Some(id)),
    };
    if let Some(id) = offers.iter().find(|id| playbook.offer(id).is_none()) {
        let suggestion = suggestion_suffix(id, playbook.offers.iter().map(|offer| &*offer.id));
        let detail = format!("offers: the playbook has no offer {id}{suggestion}");
        return Err(Problem::invalid("unknown_offer", detail));
    }
    if let Some(id) = use_case.filter(|id| !playbook.use_cases.iter().any(|use_case| use_case.id == **id)) {
        let suggestion = suggestion_suffix(id, playbook.use_cases.iter().map(|use_case| &*use_case.id));
        let detail = format!("the playbook has no use_case {id}{suggestion}");
        return Err(Problem::invalid("unknown_use_case", detail));
    }
    let journeys = &playbook.journeys;
    if let Some(id) = definition.journey.as_ref().filter(|id| journeys.get(id).is_none()) {
        let detail = format!(
            "the playbook has no journey {id}{}",
            suggestion_suffix(id, journeys.iter().map(|journey| &*journey.id))
        );
        return Err(Problem::invalid("unknown_journey", detail));
    }
    let is_sendable = |offer: &Offer| {
        let allows_any_channel = *request.channel == *PREFERRED || offer.channels.is_empty();
        let is_requested = offers.contains(&offer.id) && request.purpose.as_ref() == Some(&offer.purpose);
        is_requested && (allows_any_channel || offer.channels.contains(&request.channel))
    };
    if !offers.is_empty() && !playbook.offers.iter().any(is_sendable) {
        let purpose = request.purpose.as_deref().unwrap_or_default();
        let channel = &request.channel;
        let detail = format!("offers: none of {} is for {purpose} by {channel}", offers.join(", "));
        return Err(Problem::bad_request("bad_campaign", detail));
    }
    if let Some((id, rule)) =
        definition.audience.as_ref().zip(audience_rule(definition.audience.as_deref(), None))
    {
        let unknown = |reason| Problem::invalid("unknown_audience", format!("audience {id}: {reason}"));
        compile_segment(&rule, playbook).map_err(unknown)?;
    }
    let rule = definition.segment.as_ref().map(|segment| read_stored_segment(segment, active)).transpose()?;
    if definition.is_notice {
        let spec = RunSpec {
            purpose: request.purpose.clone().unwrap_or_default(),
            offer_filter: request.offer_filter.clone(),
            journey: definition.journey.clone(),
            ..RunSpec::default()
        };
        crate::notice::validate(&spec, rule.as_ref(), playbook)
            .map_err(|reason| Problem::bad_request("bad_campaign", reason))?;
    }
    Ok(CampaignTargeting { request, ..definition })
}

/// Converts a request, given its [validated](validate_definition) targeting.
pub(crate) fn spec_and_settings(
    body: &CampaignBody,
    definition: CampaignTargeting,
    active: &PlaybookState,
) -> Result<(RunSpec, RunSettings), Problem> {
    let mut settings = parse_settings(body, &active.playbook)?;
    settings.money = body
        .budget_amount
        .map(|amount| money_budget(amount, &definition.request.channel, &active.playbook))
        .transpose()?;
    settings.budget = settings.budget.or(settings.money.map(MoneyBudget::to_message_parts));
    let journey = body.journey.as_ref().and_then(|id| active.playbook.journeys.get(id));
    let purpose = journey.map(|journey| &journey.purpose).or(definition.request.purpose.as_ref());
    if let Some(purpose) = purpose.filter(|purpose| is_service(purpose) && settings.control_buckets > Some(0))
    {
        let detail = format!("control_share: {purpose} messages reach every customer; omit it");
        return Err(Problem::bad_request("bad_campaign", detail));
    }
    let spec = RunSpec {
        is_notice: definition.is_notice,
        segment: body.segment.clone(),
        audience: definition.audience,
        journey: body.journey.clone(),
        channel: definition.request.channel,
        purpose: definition.request.purpose.unwrap_or_default(),
        offer_filter: definition.request.offer_filter,
    };
    Ok((spec, settings))
}

pub(crate) fn parse_cursor(body: &CampaignBody) -> Result<Option<String>, FieldError> {
    let Some(after) = &body.after else { return Ok(None) };
    let position = parse_store_cursor(after)
        .map_err(|error| FieldError::new("bad_cursor", format!("after: {}", error.detail)))?;
    Ok(Some(position.as_str().to_owned()))
}

fn money_budget(amount: f64, channel: &str, playbook: &Playbook) -> Result<MoneyBudget, FieldError> {
    let reason = match part_cost(playbook, channel).map(|part_cost| MoneyBudget { amount, part_cost }) {
        Some(money) if (1..=u64::from(u32::MAX)).contains(&money.to_message_parts()) => return Ok(money),
        Some(money) => format!("it must pay for 1 to {} message parts at {} each", u32::MAX, money.part_cost),
        None => format!("channel {channel} has no cost; give it one, or set budget in parts"),
    };
    Err(FieldError::new("bad_campaign", format!("budget_amount: {reason}")))
}

pub(crate) fn parse_settings(body: &CampaignBody, playbook: &Playbook) -> Result<RunSettings, FieldError> {
    let invalid = |detail: String| FieldError::new("bad_campaign", detail);
    let time = |field: &str, text: &Option<String>| {
        let parse = |text: &String| {
            let fix = "write a time such as 2027-01-01T09:00 or 2027-01-01T09:00:00Z";
            Timestamp::parse_in(text, &playbook.tenant.zone).ok_or_else(|| invalid(format!("{field}: {fix}")))
        };
        text.as_ref().map(parse).transpose()
    };
    let starts_at = time("start", &body.start)?;
    let mut ends_at = time("end", &body.end)?;
    let local = |text: &String| {
        Timestamp::parse_in(text, &TimeZone::UTC).filter(|_| Timestamp::parse(text).is_none())
    };
    let starts_local = body.start.as_ref().and_then(local);
    if let Some(day) = body.end.as_ref().filter(|text| !text.contains(['T', 't', ' '])).and_then(local) {
        ends_at = Some(day.plus_ms(DAY_MS).same_clock_time_in(&playbook.tenant.zone));
    }
    if body.rate.is_some_and(|rate| !(1..=RATE_MAX).contains(&rate)) {
        return Err(invalid(format!("rate must be 1 to {RATE_MAX}")));
    }
    if let Some(id) = &body.outcome {
        check_outcome(id, playbook)?;
    }
    if body.budget == Some(0) {
        return Err(invalid("budget must be 1 or more; omit it for none".to_owned()));
    }
    let every = |text: &String| {
        let fix =
            "every: write day, week, month, 3 months, or a number and s, m (minutes), h, d or w, such as 7d";
        Interval::parse(text).ok_or_else(|| invalid(fix.to_owned()))
    };
    let (every_ms, every_months) = match body.every.as_ref().map(every).transpose()? {
        Some(Interval::Fixed(ms)) => (Some(ms), None),
        Some(Interval::Months(months)) => (None, Some(months)),
        None => (None, None),
    };
    let hours = |text: &String| {
        span_minutes(text).ok_or_else(|| invalid("hours: write times of day such as 09:00-18:00".to_owned()))
    };
    let day = |text: &String| {
        let day = DAYS.iter().find(|(name, _)| name == text).map(|(_, day)| *day);
        day.ok_or_else(|| invalid("days: write mon, tue, wed, thu, fri, sat or sun".to_owned()))
    };
    for (field, list) in [("hours", &body.hours), ("days", &body.days)] {
        if list.as_ref().is_some_and(Vec::is_empty) {
            return Err(invalid(format!("{field} is empty; omit it for any")));
        }
    }
    Ok(RunSettings {
        per_second: body.rate.unwrap_or_default(),
        starts_at,
        ends_at,
        starts_local,
        every_ms,
        every_months,
        best_first: body.best_first,
        budget: body.budget,
        money: None,
        control_buckets: body.control_buckets()?,
        hours: body.hours.iter().flatten().map(hours).collect::<Result<_, _>>()?,
        days: body.days.iter().flatten().map(day).collect::<Result<_, _>>()?,
        outcome: body.outcome.clone(),
    })
}

fn check_outcome(id: &str, playbook: &Playbook) -> Result<(), FieldError> {
    if playbook.results.goal(id).is_some() {
        return Ok(());
    }

    let ids = Vec::from_iter(playbook.results.goal_ids()).join(", ");
    Err(FieldError::new(
        "bad_campaign",
        format!("outcome: the playbook has no outcome {id}; choose one of {ids}"),
    ))
}

pub(crate) fn warnings(
    run: &CampaignRun,
    has_control_group: bool,
    playbook: &Playbook,
) -> Vec<CampaignWarning> {
    let mut warnings = Vec::new();
    if !has_control_group && run.settings.control_buckets.is_none() {
        let text = "it has no control group, so its effect can't be measured; set control_share (--control)";
        warnings.push(CampaignWarning { code: "no_control_group".into(), text: text.to_owned() });
    }

    let is_compared = has_control_group || run.settings.control_buckets > Some(0);
    let journey = run.spec.journey.as_ref().and_then(|id| playbook.journeys.get(id));
    let has_measure = !playbook.results.outcomes.is_empty()
        || journey.is_some_and(|journey| journey.goals().next().is_some());
    if is_compared && !has_measure && !is_service(&run.spec.purpose) {
        let text = "the playbook declares no outcome, so its effect can't be measured, not even later; first add \
            `outcomes: [{id: purchase, from: purchases}]` for imported purchases, or one with `on` for an event";
        warnings.push(CampaignWarning { code: "no_outcome".into(), text: text.to_owned() });
    }

    let gateway = playbook.adapter(&run.spec.channel).and_then(|adapter| adapter.rate);
    if let Some(rate) = gateway.filter(|rate| *rate < run.settings.per_second) {
        let text = format!("the gateway accepts {rate} messages per second, which limits the run's rate");
        warnings.push(CampaignWarning { code: "faster_than_gateway".into(), text });
    }
    warnings
}

async fn to_response(
    core: &Core,
    active: &PlaybookState,
    mask: &TagMask,
    mut run: CampaignRun,
) -> Result<CampaignAnswer, RunError> {
    let rounding = rounding_of(&run, mask);
    let now = (core.clock)();
    let scan = count_pass(core, &mut run).await?;
    let mut warnings = crate::dependencies::warnings(&run, &active.playbook, now).await;
    let holds = core.node.holds();
    let is_paused = run.is_paused(&holds);
    warnings
        .extend(run.refusal_warning(&holds).or_else(|| run.bottleneck_warning(core).filter(|_| !is_paused)));

    let waits_for = run.current_wait(core, &active.playbook).filter(|_| !is_paused);
    let state = match (run.state, rounds::step(core, &run)) {
        _ if is_paused => "paused",
        // Report an ended run as running until its scan finishes, because only then are its counts final.
        (RunState::Ended, _) if run.pass.is_some() && run.stopped_at.is_none() => "running",
        (RunState::Ended, _) => "ended",
        (_, RunStep::Wait(_)) => "waiting",
        _ if waits_for.is_some() => "waiting",
        _ => "running",
    };

    let (share, scanned) = match (&scan, &run.cursor) {
        (Some(scan), _) => (Some(scan.progress.max(run.progress)), run.round_scanned + scan.scanned),
        _ if run.ended_by == Some(RunEnd::Done) => {
            (Some(1.0), if run.round == 1 { run.counts.scanned } else { 0 })
        }
        (None, Some(cursor)) if run.progress == 0.0 => {
            (ScanCursor::from(cursor.clone()).progress(), run.round_scanned)
        }
        (None, _) => (Some(run.progress), 0),
    };

    let customers_total = share
        .filter(|share| *share > 0.0 && scanned > 0)
        .map(|share| (scanned as f64 / share).round() as u64);
    let held_by = run
        .blocking_hold(&holds, &active.playbook)
        .filter(|_| is_paused || run.state != RunState::Ended)
        .map(Hold::id);
    let next_start = run.next_start(now, &active.playbook.tenant.zone);
    let job = run.scan_id();
    let messages = origin_totals::read(&*core.store, &campaign_key(&run.run)).await?;
    let resumable = run.would_resume_with(Some(u64::MAX)) && run.settings.ends_at.is_none_or(|end| now < end);
    let legacy = !run.has_origins && run.has_evaluated();
    let format_time = |minutes: u16| format!("{:02}:{:02}", minutes / 60, minutes % 60);
    let day = |number: &u8| DAYS.iter().find(|(_, day)| day == number).map(|(name, _)| (*name).to_owned());
    let waiting = Gateway::statuses(core);
    let waiting = waiting.get(&run.spec.channel).map_or(0, |gateway| gateway.waiting);
    let (offers, use_case) = match run.spec.offer_filter {
        None => (None, None),
        Some(OfferFilter::Offers(ids)) => (Some(ids), None),
        Some(OfferFilter::UseCase(id)) => (None, Some(id)),
    };

    let counts = run.counts;
    let node = jobs::owner(&run_key(&run.run), core.node.ownership()).node.to_string();
    let exact = CampaignAnswer {
        rounded: false,
        run: run.run,
        title: run.title,
        archived: run.is_archived,
        node,
        state: state.into(),
        ended_by: run.ended_by.filter(|_| state == "ended").map(RunEnd::as_str).map(Into::into),
        trouble: run
            .failure
            .map(|failure| CampaignTrouble { why: failure.message, since: Time(failure.since) }),
        segment: run.spec.segment,
        audience: run.spec.audience,
        journey: run.spec.journey,
        channel: run.spec.channel,
        purpose: run.spec.purpose,
        notice: run.spec.is_notice,
        offers,
        use_case,
        rate: run.settings.per_second,
        end: run.settings.ends_at.map(Time),
        every_s: run.settings.every_ms.map(|ms| ms / 1_000),
        every: run.settings.interval().map(|every| every.to_string()),
        start: run.planned_at.or(run.settings.starts_at).map(Time),
        next_start: next_start.map(Time),
        hours: run
            .settings
            .hours
            .iter()
            .map(|(from, to)| format!("{}-{}", format_time(*from), format_time(*to)))
            .collect(),
        days: run.settings.days.iter().filter_map(day).collect(),
        best_first: run.settings.best_first.is_some(),
        ranking: run.pass.is_some_and(|pass| pass.is_ranking),
        cancelled: run.is_cancelled,
        held_by,
        waits_for,
        job,
        budget: run.settings.budget,
        budget_amount: run.settings.money.map(|money| money.amount),
        resumable,
        created_at: Time(run.created_at),
        round: run.round,
        round_at: Time(run.round_at),
        progress: share,
        customers_total,
        asked_per_minute: run.evaluated_per_minute,
        counts: CampaignCounts {
            walked: counts.scanned,
            not_looked_at: counts.without_consent,
            asked: counts.evaluated,
            delivered: counts.delivered,
            entered: counts.entered,
            deferred: counts.deferred,
            nothing: counts.withheld,
            refused: counts.refused,
            failed: counts.failed,
            parts: counts.parts,
            reasons: counts.reasons,
        },
        messages,
        legacy,
        control_share: f64::from(run.settings.control_buckets.unwrap_or(0)) / BUCKETS as f64,
        outcome: run.settings.outcome,
        waiting,
        warnings,
    };

    Ok(round_response(exact, rounding))
}

impl From<RunError> for Problem {
    fn from(error: RunError) -> Self {
        let text = error.to_string();
        match error {
            RunError::Unknown(_) => Problem::not_found("unknown_run", text),
            RunError::NameTaken(_) | RunError::Exists(_) => Problem::conflict("run_taken", text),
            RunError::Ended(_) => Problem::conflict("run_over", text),
            RunError::RoundInProgress { .. } | RunError::Started(_) => {
                Problem::conflict("run_under_way", text)
            }
            RunError::Invalid(_) => Problem::bad_request("bad_campaign", text),
            RunError::NotApproved(_) => Problem::conflict("not_approved", text),
            RunError::TooMany => Problem::conflict("too_many_runs", text),
            RunError::Store(error) => error.into(),
        }
    }
}
