//! Campaigns that run by themselves: begin one, see how far it is, pause, resume and end it, and whom it would reach.

use crate::registry::{RunError, RunRegistry};
use crate::rejects::RejectedCustomer;
use crate::run::{CampaignRun, RunEnd, RunPace, RunQuestion, RunState, RunStep};
use crate::runner::job_key;
use actix_web::http::StatusCode;
use actix_web::{HttpRequest, HttpResponse, web};
use actors::Timestamp;
use actors::base::customer_id::CustomerId;
use actors::base::question::OfferChoice;
use actors::customer::Customer;
use actors::decision::reach::{Reach, has_control_group};
use actors::decision::script::outside_value;
use actors::decision::segment::{is_hidden, is_in};
use actors::learning::active::Active;
use actors::playbook::channels::PREFERRED;
use actors::playbook::compile::{DAYS, duration_ms, span_minutes};
use actors::playbook::offer::Offer;
use actors::playbook::text::or_nearest;
use actors::playbook::{Playbook, Rule};
use node_api::campaign::{
    CampaignAnswer, CampaignAsk, CampaignBody, CampaignCounts, CampaignQuery, CampaignReject,
    CampaignRejects, CampaignTrouble, CampaignWarning, CampaignsAnswer, ReachBody, ReachPage, SegmentExample,
};
use node_api::cursor::read_place;
use node_api::limits::FieldError;
use node_api::time::Time;
use node_api::value::to_json;
use node_delivery::gateway::Gateway;
use node_runtime::jobs;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::scan::{read_segment, scan_page};
use node_web::{Core, reply, request};
use std::cell::Cell;
use std::sync::Arc;
use storage::WalkPlace;

/// More than any node decides.
const RATE_MAX: u32 = 100_000;
/// Customers of a segment that are shown as examples.
const EXAMPLES_MAX: usize = 10;

/// `POST /v1/campaigns`: begins a run, or has one of the same name go on.
///
/// # Errors
/// Those of the request and the store; 403 `forbidden` for a rule over a private and an identifying tag; 422 `bad_segment`, `unknown_channel`, `unknown_purpose`, `no_adapter`, `unknown_offer`,
/// `unknown_use_case` for what the playbook in force does not have; 409 `run_taken`, `too_many_runs`.
pub async fn begin(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<CampaignQuery>,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let body: CampaignBody = request::read_object(&request, payload, &core).await?;
    let active = core.node.require_playbook()?;
    let now = (core.clock)();
    let ask = check_ask(body.ask()?, &active)?;
    let segment = ask.segment.as_deref().map(|text| read_segment(text, &active)).transpose()?;
    TagMask::of_request(&request, &core).count(&request, segment.as_ref(), None)?;
    let pace = pace(&body, &active.playbook)?;
    let has_control_group = has_control_group(&ask.question, &active.playbook, now);
    let question = RunQuestion {
        segment: ask.segment,
        channel: ask.question.channel,
        purpose: ask.question.purpose.unwrap_or_default(),
        about: ask.question.about,
    };
    let mut run = CampaignRun::new(body.run, question, pace.clone(), now);
    if let Some(after) = &body.after {
        let place = read_place(after)
            .map_err(|error| FieldError::new("bad_cursor", format!("after: {}", error.detail)))?;
        run.cursor = Some(place.as_str().to_owned());
    }
    let begun = if query.dry_run {
        run
    } else {
        book(&core).begin(run, &pace).await.inspect(|_| core.announce_change(crate::registry::LIST))?
    };
    let warnings = warnings(&begun, has_control_group, &active.playbook);
    Ok(reply::json(&CampaignAnswer { warnings, ..answer(&core, &active, begun) }))
}

/// `GET /v1/campaigns`
///
/// # Errors
/// Those of the store.
pub async fn list(core: web::Data<Core>) -> Result<HttpResponse, Problem> {
    let active = core.node.require_playbook()?;
    let runs = book(&core).all().await?;
    let campaigns = runs.into_iter().map(|run| answer(&core, &active, run)).collect();
    Ok(reply::json(&CampaignsAnswer { campaigns }))
}

/// `GET /v1/campaigns/{run}`
///
/// # Errors
/// 404 `unknown_run`, and those of the store.
pub async fn show(request: HttpRequest, core: web::Data<Core>) -> Result<HttpResponse, Problem> {
    let active = core.node.require_playbook()?;
    let run = book(&core).get(&run_name(&request)?).await?;
    Ok(reply::json(&answer(&core, &active, run)))
}

/// `GET /v1/campaigns/{run}/rejects`: customers for whom nothing was decided, and why.
///
/// # Errors
/// 404 `unknown_run`, and those of the store.
pub async fn rejects(request: HttpRequest, core: web::Data<Core>) -> Result<HttpResponse, Problem> {
    let name = run_name(&request)?;
    book(&core).get(&name).await?;
    let told = |RejectedCustomer { customer, code, detail }| CampaignReject { customer, code, detail };
    let rejects = crate::rejects::of_run(&core, &name).await?.into_iter().map(told).collect();
    Ok(reply::json(&CampaignRejects { rejects }))
}

/// `POST /v1/campaigns/{run}/{verb}`: pause, resume, end.
///
/// # Errors
/// 404 `unknown_run`, `unknown_verb`, 409 `run_over`, and those of the store.
pub async fn change(request: HttpRequest, core: web::Data<Core>) -> Result<HttpResponse, Problem> {
    let name = run_name(&request)?;
    let state = match request.match_info().query("verb") {
        "pause" => RunState::Paused,
        "resume" => RunState::Running,
        "end" => RunState::Ended,
        other => {
            let detail = format!("{other} is not known here; pause, resume and end are");
            return Err(Problem::missing("unknown_verb", detail));
        }
    };
    let active = core.node.require_playbook()?;
    let edit = |run: &mut CampaignRun| match (run.state, state) {
        (RunState::Ended, RunState::Ended) => Ok(()),
        (RunState::Ended, _) => Err(RunError::Over(run.run.clone())),
        (_, RunState::Ended) => {
            run.end(RunEnd::Stopped);
            Ok(())
        }
        _ => {
            run.state = state;
            Ok(())
        }
    };
    let changed = book(&core).change(&name, edit).await?;
    core.announce_change(crate::registry::LIST);
    Ok(reply::json(&answer(&core, &active, changed)))
}

/// `POST /v1/reach`: whom a campaign would reach, page by page, and why the others are out.
///
/// # Errors
/// As [`begin`]; `bad_limit`, `bad_cursor`.
pub async fn reach(
    request: HttpRequest,
    core: web::Data<Core>,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let body: ReachBody = request::read_object(&request, payload, &core).await?;
    let (ask, page) = body.read()?;
    let active = core.node.require_playbook()?;
    let CampaignAsk { segment, question } = check_ask(ask, &active)?;
    let segment = segment.map(|text| read_segment(&text, &active)).transpose()?;
    let now = (core.clock)();
    let (mask, cursor) = (TagMask::of_request(&request, &core), page.after.as_ref().map(WalkPlace::as_str));
    let of_segment = mask.count(&request, segment.as_ref(), cursor)?;
    let is_asked_for = |offer: &&Offer| match &question.about {
        Some(OfferChoice::Offers(ids)) => ids.contains(&offer.id),
        Some(OfferChoice::UseCase(id)) => offer.use_case().is_some_and(|own| own.id == *id),
        None => true,
    };
    let offers = active.playbook.offers.iter().filter(is_asked_for);
    let of_offers = match of_segment.is_rounded() {
        true => of_segment,
        false => mask.count_offers(&request, segment.as_ref(), offers, cursor),
    };
    // A pseudonym, or the number of examples, would undo the rounding.
    let examples_left = Cell::new(if of_segment.is_rounded() { 0 } else { EXAMPLES_MAX });
    let found = scan_page(&core, of_offers.page(page), move |mut customer: Customer| {
        customer.refresh(&active.playbook, now);
        let (channel, playbook) = (&question.channel, &active.playbook);
        let belongs = segment.as_ref().is_none_or(|rule| is_in(rule, &customer, playbook, channel, now));
        let is_hidden =
            || segment.as_ref().is_some_and(|rule| is_hidden(rule, &customer, playbook, channel, now));
        let mut reach = Reach::default();
        let mut example = None;
        if belongs {
            reach.count(&customer, &question, &active, now);
            if examples_left.get() > 0 {
                examples_left.set(examples_left.get() - 1);
                example = Some(show_example(&customer, segment.as_ref(), playbook, &mask, now));
            }
        }
        (belongs || is_hidden()).then_some((reach, example))
    });
    let (found, walked, next_cursor) = found.await?;
    let not_looked_at = found.iter().filter(|(reach, _)| reach.customers == 0).count() as u64;
    let mut all = Reach::default();
    found.iter().for_each(|(reach, _)| all.add(reach));
    let examples = found.into_iter().filter_map(|(_, example)| example).collect();
    all.customers = of_segment.apply(all.customers);
    let counts = [&mut all.could_get, &mut all.would_get, &mut all.gets_now, &mut all.parts];
    counts.into_iter().chain(all.out.values_mut()).for_each(|count| *count = of_offers.apply(*count));
    all.out.retain(|_, count| *count > 0);
    let page = ReachPage::of(all, not_looked_at, examples, walked, next_cursor);
    Ok(reply::json(&ReachPage { rounded: of_offers.is_rounded(), ..page }))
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
        Some((tag.id.clone(), to_json(&outside_value(playbook, tag.number, value))))
    });
    let pseudonym = CustomerId::new(customer.id()).map_or_else(String::new, |id| id.pseudonym());
    SegmentExample { pseudonym, tags: told.collect() }
}

fn book(core: &Core) -> RunRegistry {
    RunRegistry::new(Arc::clone(&core.store))
}

fn run_name(request: &HttpRequest) -> Result<String, Problem> {
    request::path_id(request, 3, "run")
}

/// The question in the playbook's words. What the playbook does not have is refused: nobody would get anything, and nobody would notice.
fn check_ask(ask: CampaignAsk, active: &Active) -> Result<CampaignAsk, Problem> {
    let playbook = &active.playbook;
    let question = playbook.vocabulary.question(&ask.question)?.into_owned();
    if *question.channel != *PREFERRED && playbook.adapter(&question.channel).is_none() {
        let senders: Vec<&str> = playbook.adapters().map(|(name, _)| name).collect();
        let detail = format!("channel {} sends nothing; these do: {}", question.channel, senders.join(", "));
        return Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, "no_adapter", detail));
    }
    let (offers, use_case) = match &question.about {
        None => (&[][..], None),
        Some(OfferChoice::Offers(ids)) => (&ids[..], None),
        Some(OfferChoice::UseCase(id)) => (&[][..], Some(id)),
    };
    if let Some(id) = offers.iter().find(|id| playbook.offer(id).is_none()) {
        let meant = or_nearest(id, playbook.offers.iter().map(|offer| &*offer.id));
        let detail = format!("offers: the playbook has no offer {id}{meant}");
        return Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, "unknown_offer", detail));
    }
    if let Some(id) = use_case.filter(|id| !playbook.use_cases.iter().any(|one| one.id == **id)) {
        let meant = or_nearest(id, playbook.use_cases.iter().map(|one| &*one.id));
        let detail = format!("the playbook has no use_case {id}{meant}");
        return Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, "unknown_use_case", detail));
    }
    let can_leave = |offer: &Offer| {
        let goes_by = *question.channel == *PREFERRED || offer.channels.is_empty();
        let is_asked_for = offers.contains(&offer.id) && question.purpose.as_ref() == Some(&offer.purpose);
        is_asked_for && (goes_by || offer.channels.contains(&question.channel))
    };
    if !offers.is_empty() && !playbook.offers.iter().any(can_leave) {
        let (purpose, channel) = (question.purpose.as_deref().unwrap_or_default(), &question.channel);
        let detail = format!("offers: none of {} is for {purpose} by {channel}", offers.join(", "));
        return Err(Problem::bad("bad_campaign", detail));
    }
    if let Some(segment) = &ask.segment {
        read_segment(segment, active)?;
    }
    Ok(CampaignAsk { question, ..ask })
}

fn pace(body: &CampaignBody, playbook: &Playbook) -> Result<RunPace, FieldError> {
    let wrong = |detail: String| FieldError::new("bad_campaign", detail);
    let time = |field: &str, text: &Option<String>| {
        let read = |text: &String| {
            let fix = "write a time such as 2027-01-01T09:00 or 2027-01-01T09:00:00Z";
            Timestamp::parse_in(text, &playbook.tenant.zone).ok_or_else(|| wrong(format!("{field}: {fix}")))
        };
        text.as_ref().map(read).transpose()
    };
    let (starts_at, ends_at) = (time("start", &body.start)?, time("end", &body.end)?);
    if starts_at.zip(ends_at).is_some_and(|(starts_at, ends_at)| ends_at <= starts_at) {
        return Err(wrong("end is not after start".to_owned()));
    }
    if body.rate.is_some_and(|rate| !(1..=RATE_MAX).contains(&rate)) {
        return Err(wrong(format!("rate must be 1 to {RATE_MAX}")));
    }
    if body.budget == Some(0) {
        return Err(wrong("budget must be 1 or more; leave it out for none".to_owned()));
    }
    let every = |text: &String| {
        duration_ms(text)
            .ok_or_else(|| wrong("every: write a number and s, m, h, d or w, such as 7d".to_owned()))
    };
    let hours = |text: &String| {
        span_minutes(text).ok_or_else(|| wrong("hours: write times of day such as 09:00-18:00".to_owned()))
    };
    let day = |text: &String| {
        let day = DAYS.iter().find(|(name, _)| name == text).map(|(_, day)| *day);
        day.ok_or_else(|| wrong("days: write mon, tue, wed, thu, fri, sat or sun".to_owned()))
    };
    for (field, list) in [("hours", &body.hours), ("days", &body.days)] {
        if list.as_ref().is_some_and(Vec::is_empty) {
            return Err(wrong(format!("{field} is empty; leave it out for any")));
        }
    }
    Ok(RunPace {
        per_second: body.rate.unwrap_or_default(),
        starts_at,
        ends_at,
        every_ms: body.every.as_ref().map(every).transpose()?,
        budget: body.budget,
        hours: body.hours.iter().flatten().map(hours).collect::<Result<_, _>>()?,
        days: body.days.iter().flatten().map(day).collect::<Result<_, _>>()?,
    })
}

fn warnings(run: &CampaignRun, has_control_group: bool, playbook: &Playbook) -> Vec<CampaignWarning> {
    let mut warnings = Vec::new();
    if !has_control_group {
        let text = "nobody is held out of it, so what it brings can't be measured; declare a group under holdouts in the playbook";
        warnings.push(CampaignWarning { code: "no_control_group".into(), text: text.to_owned() });
    }
    let gateway = playbook.adapter(&run.question.channel).and_then(|adapter| adapter.rate);
    if let Some(rate) = gateway.filter(|rate| *rate < run.pace.per_second) {
        let text =
            format!("the gateway takes {rate} messages a second, so it asks no more customers than that");
        warnings.push(CampaignWarning { code: "faster_than_gateway".into(), text });
    }
    warnings
}

fn answer(core: &Core, active: &Active, run: CampaignRun) -> CampaignAnswer {
    let now = (core.clock)();
    let state = match (run.state, run.next_step(now, &active.playbook)) {
        (RunState::Ended, _) => "ended",
        (RunState::Paused, _) => "paused",
        (RunState::Running, RunStep::Wait(_)) => "waiting",
        (RunState::Running, _) => "running",
    };
    let share = match (run.state, &run.cursor) {
        (RunState::Ended, _) if run.ended_by == Some(RunEnd::Done) => Some(1.0),
        (_, None) => Some(0.0),
        (_, Some(cursor)) => WalkPlace::from(cursor.clone()).share(),
    };
    let total = |share: f64| (run.round_walked as f64 / share).round() as u64;
    let customers_total = share.filter(|share| *share > 0.0 && run.round_walked > 0).map(total);
    let waiting = core.state::<Gateway>().health.statuses(&active.playbook, now);
    let waiting = waiting.get(&run.question.channel).map_or(0, |gateway| gateway.waiting);
    let (offers, use_case) = match run.question.about {
        None => (None, None),
        Some(OfferChoice::Offers(ids)) => (Some(ids), None),
        Some(OfferChoice::UseCase(id)) => (None, Some(id)),
    };
    let counts = run.counts;
    let node = jobs::owner(&job_key(&run.run), core.node.ownership()).node.to_string();
    CampaignAnswer {
        run: run.run,
        node,
        state: state.into(),
        ended_by: run.ended_by.map(RunEnd::word).map(Into::into),
        trouble: run.trouble.map(|one| CampaignTrouble { why: one.why, since: Time(one.since) }),
        segment: run.question.segment,
        channel: run.question.channel,
        purpose: run.question.purpose,
        offers,
        use_case,
        rate: run.pace.per_second,
        end: run.pace.ends_at.map(Time),
        every_s: run.pace.every_ms.map(|ms| ms / 1_000),
        budget: run.pace.budget,
        created_at: Time(run.created_at),
        round: run.round,
        round_at: Time(run.round_at),
        progress: share,
        customers_total,
        asked_per_minute: run.asked_per_minute,
        counts: CampaignCounts {
            walked: counts.walked,
            not_looked_at: counts.not_looked_at,
            asked: counts.asked,
            delivered: counts.delivered,
            deferred: counts.deferred,
            nothing: counts.nothing,
            refused: counts.refused,
            failed: counts.failed,
            parts: counts.parts,
            reasons: counts.reasons,
        },
        waiting,
        warnings: Vec::new(),
    }
}

impl From<RunError> for Problem {
    fn from(error: RunError) -> Self {
        let text = error.to_string();
        match error {
            RunError::Unknown(_) => Problem::missing("unknown_run", text),
            RunError::Taken(_) => Problem::new(StatusCode::CONFLICT, "run_taken", text),
            RunError::Over(_) => Problem::new(StatusCode::CONFLICT, "run_over", text),
            RunError::TooMany => Problem::new(StatusCode::CONFLICT, "too_many_runs", text),
            RunError::Store(error) => error.into(),
        }
    }
}
