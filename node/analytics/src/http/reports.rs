//! Routes for reports and KPI time series.

use crate::counting::progress::Progress;
use crate::results::changes::Changes;
use crate::results::enrolment::Enrolment;
use crate::results::item::{Item, ItemDays};
use crate::results::kpis::{self, KpisBy, compute_kpis};
use crate::results::overview::build_overview;
use crate::results::query::build_report;
use crate::results::watch::{drifts_until, read_days};
use actix_web::{HttpRequest, web};
use engine::state::measurement::results::ReportKind;
use learning::active::PlaybookState;
use node_api::experiment::PhaseAnswer;
use node_api::proposal::PartnerLeadsAnswer;
use node_api::report::{
    Caveat, KpiAnswer, KpisAnswer, KpisQuery, LeadLedgerAnswer, LeadsQuery, OverviewAnswer, OverviewQuery,
    ResultsAnswer, ResultsQuery, parse_day,
};
use node_api::time::Time;
use node_delivery::gateway::holds::run_key;
use node_playbooks::Playbooks;
use node_web::access::caller::Caller;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::masks::counts::Rounding;
use node_web::reply::{self, ApiResult};
use node_web::{Core, path_parameter};
use playbook::Playbook;
use playbook::base::day::{Day, TimeZone};
use playbook::base::origin::campaign_key;
use std::collections::BTreeMap;
use std::sync::Arc;

path_parameter!(KindPath, "kind", "the kind of report");
path_parameter!(IdPath, "id", "the id");
path_parameter!(PartnerPath, "partner", "the partner's name");

/// Maximum days per response; each costs a row read.
const DAYS_MAX: i32 = 400;
const DEFAULT_DAYS: i32 = 30;
/// A partner's lead counts are rounded to multiples of this, to hide individual acceptances.
const LEADS_STEP: u64 = 10;

/// `GET /v1/reports/{kind}/{id}`
///
/// # Errors
/// 404 `unknown_report` for an item that has never existed, 400 `bad_date` or `unknown_group`, and store errors.
pub async fn report(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ResultsQuery>,
    KindPath(kind_name): KindPath,
    IdPath(id): IdPath,
) -> ApiResult<ResultsAnswer> {
    let kind = ReportKind::ALL.into_iter().find(|kind| kind.as_str() == kind_name).ok_or_else(|| {
        let kinds = ReportKind::ALL.map(ReportKind::as_str).join(", ");
        Problem::not_found(
            "unknown_report",
            format!("there are no reports of a {kind_name}, only of {kinds}"),
        )
    })?;
    let active = core.node.playbook();
    let playbook = active.as_ref().map(|active| &*active.playbook);
    let rounding = match kind {
        ReportKind::Campaign => {
            TagMask::from_request(&request, &core)
                .rounding_for_stored_run(&*core.store, &run_key(&id))
                .await?
        }
        _ => Rounding::default(),
    };
    let report = match active.as_ref().filter(|_| kind == ReportKind::Experiment) {
        Some(active) if has_phases(active, &id) => phase_report(&core, active, &id, &query).await?,
        Some(active) if is_edited_holdout(active, &id) => {
            holdout_phase_report(&core, active, &id, &query).await?
        }
        _ if query.phase.is_some() => {
            return Err(Problem::not_found("unknown_report", format!("{id} has no phases; omit phase")));
        }
        _ => build_report(&*core.store, (kind, &id), &query, playbook, today(&core), rounding).await?,
    };
    Ok(reply::json(&report))
}

/// Whether `id` names an experiment with phases. Holdouts are also reported as experiments, and may reuse a removed experiment's id.
fn has_phases(active: &PlaybookState, id: &str) -> bool {
    let is_holdout = active.playbook.holdouts.iter().any(|holdout| *holdout.id == *id);
    active.phases.for_experiment(id).last().is_some_and(|phase| phase.ended_at.is_none() || !is_holdout)
}

/// Reports one phase of an experiment, using the arms and success metric of that phase.
async fn phase_report(
    core: &Core,
    active: &PlaybookState,
    id: &str,
    query: &ResultsQuery,
) -> Result<ResultsAnswer, Problem> {
    let phases = active.phases.for_experiment(id);
    let phase = phases.iter().rfind(|phase| query.phase.is_none_or(|number| number == phase.number));
    let phase =
        phase.ok_or_else(|| unknown_phase("experiment", id, phases.iter().map(|phase| phase.number)))?;
    let playbook = match phase.ended_at {
        Some(_) => core.state::<Playbooks>().by_id(&phase.playbook).await?,
        None => Arc::clone(&active.playbook),
    };
    let mut report = build_phase_report(core, id, phase.number, query, &playbook).await?;
    report.phases = phases.iter().map(PhaseAnswer::from_phase).collect();
    let stop = active.experiment_stop(id).filter(|_| phase.ended_at.is_none());
    report.stopped = stop.map(|hold| hold.reason.clone());
    if let [_, .., latest] = phases {
        let day = Day::from_timestamp(phase.started_at, &playbook.tenant.zone);
        let reason = phase.cause.description();
        let number = phase.number;
        let latest = latest.number;
        report
            .told
            .push(format!("This is phase {number} of {latest}. It started on {day}, because {reason}."));
    }
    Ok(report)
}

fn is_edited_holdout(active: &PlaybookState, id: &str) -> bool {
    let mut phases = active.phases.holdouts.all().iter().filter(|phase| *phase.holdout == *id);
    phases.any(|phase| phase.number > 1 || phase.inherits_customers || phase.ended_at.is_some())
}

/// Reports one phase of a holdout: by default, the last one that started by the last requested day.
async fn holdout_phase_report(
    core: &Core,
    active: &PlaybookState,
    id: &str,
    query: &ResultsQuery,
) -> Result<ResultsAnswer, Problem> {
    let phases = Vec::from_iter(active.phases.holdouts.all().iter().filter(|phase| *phase.holdout == *id));
    let last_day = parse_day("to", query.to.as_deref())?.unwrap_or_else(|| today(core));
    let zone = &active.playbook.tenant.zone;
    let phase = match query.phase {
        Some(number) => phases.iter().find(|phase| phase.number == number),
        None => phases
            .iter()
            .rfind(|phase| Day::from_timestamp(phase.started_at, zone) <= last_day)
            .or(phases.first()),
    };
    let phase = phase.ok_or_else(|| unknown_phase("holdout", id, phases.iter().map(|phase| phase.number)))?;
    let playbook = match phase.ended_at {
        Some(_) => core.state::<Playbooks>().by_id(&phase.playbook).await?,
        None => Arc::clone(&active.playbook),
    };
    let mut report = build_phase_report(core, id, phase.number, query, &playbook).await?;
    report.phases.extend(phases.iter().map(|phase| PhaseAnswer {
        phase: phase.number,
        reason: phase.reason.clone(),
        started_at: Time(phase.started_at),
        ended_at: phase.ended_at.map(Time),
    }));
    report.told.push(Caveat::HoldoutPhase.as_str().to_owned());
    if Enrolment::read(&*core.store).await?.is_pending(phase) {
        report.told.insert(0, Caveat::Enrolling.as_str().to_owned());
    }
    Ok(report)
}

async fn build_phase_report(
    core: &Core,
    id: &str,
    phase: u32,
    query: &ResultsQuery,
    playbook: &Playbook,
) -> Result<ResultsAnswer, Problem> {
    let query = ResultsQuery { phase: Some(phase), ..query.clone() };
    let subject = (ReportKind::Experiment, id);
    build_report(&*core.store, subject, &query, Some(playbook), today(core), Rounding::default()).await
}

fn unknown_phase(kind: &str, id: &str, numbers: impl Iterator<Item = u32>) -> Problem {
    let available = Vec::from_iter(numbers.map(|number| number.to_string())).join(", ");
    Problem::not_found("unknown_report", format!("{kind} {id} has no such phase; choose one of {available}"))
}

/// `GET /v1/kpis`
pub async fn kpis(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<KpisQuery>,
) -> ApiResult<KpisAnswer> {
    let by = query.by.as_deref().unwrap_or(KpisBy::Day.as_str());
    let by = KpisBy::ALL.into_iter().find(|dimension| dimension.as_str() == by).ok_or_else(|| {
        let allowed = KpisBy::ALL.map(KpisBy::as_str).join(", ");
        Problem::bad_request("bad_by", format!("by must be one of {allowed}, not {by:?}"))
    })?;
    let (from, to) = parse_day_range(&core, query.from.as_deref(), query.to.as_deref())?;
    let counted_until = Progress::read_for_totals(&*core.store).await?.counted_until(&*core.store).await?;
    let item = query.of.as_deref().map(Item::parse).transpose()?;
    let ItemDays { days, unknown } = match item {
        Some(item) => {
            check_item(&core, &TagMask::from_request(&request, &core), item, by).await?;
            item.read_days(&*core.store, from, to).await?
        }
        None => ItemDays {
            days: read_days(&*core.store, from, to.since(from) + 1, by).await?,
            unknown: Vec::new(),
        },
    };

    let active = core.node.playbook();
    let playbook = active.as_ref().map(|active| &*active.playbook);
    let (total, mut items) = compute_kpis(&days, by, playbook);
    let activity = days.total;
    if by == KpisBy::Origin {
        items = without_rounded_runs(&core, &TagMask::from_request(&request, &core), items).await?;
    }
    let sending = activity.breakdown.iter().filter(|(_, counts)| counts.sent > 0);
    let channels = sending.filter_map(|(key, _)| key.strip_prefix("channel:")).collect();
    let changes = match item.zip(playbook) {
        Some((item, playbook)) => {
            Changes::read(&*core.store).await?.concerning(item, &channels, playbook, [from, to])
        }
        None => Vec::new(),
    };

    Ok(reply::json(&KpisAnswer {
        from: from.to_string(),
        to: to.to_string(),
        by: by.as_str().into(),
        counted_until,
        total,
        items,
        currency: playbook.map(|playbook| playbook.tenant.currency.clone()),
        feedback: kpis::feedback(&activity),
        withheld: activity.withheld,
        drifts: if item.is_none() { drifts_until(&*core.store, to).await? } else { Vec::new() },
        unknown_days: unknown,
        changes,
    }))
}

async fn check_item(core: &Core, mask: &TagMask, item: Item<'_>, by: KpisBy) -> Result<(), Problem> {
    if matches!(by, KpisBy::Segment | KpisBy::Arm) {
        return Err(Problem::bad_request("bad_by", "with of, by must be day, offer, channel or origin"));
    }
    if let Item::Campaign(run) = item
        && mask.rounding_for_stored_run(&*core.store, &run_key(run)).await?.is_rounded()
    {
        let detail =
            format!("the audience of {run} reads private tags, so only its rounded totals are shown");
        return Err(Problem::forbidden("forbidden", detail));
    }
    Ok(())
}

/// Leaves out the runs whose figures the caller sees rounded. Even the presence of a row reveals that somebody was selected.
async fn without_rounded_runs(
    core: &Core,
    mask: &TagMask,
    items: Vec<KpiAnswer>,
) -> Result<Vec<KpiAnswer>, Problem> {
    let prefix = campaign_key("");
    let mut visible = Vec::new();
    for item in items {
        if let Some(run) = item.id.strip_prefix(&prefix)
            && mask.rounding_for_stored_run(&*core.store, &run_key(run)).await?.is_rounded()
        {
            continue;
        }
        visible.push(item);
    }
    Ok(visible)
}

/// `GET /v1/overview`
pub async fn overview(core: web::Data<Core>, query: web::Query<OverviewQuery>) -> ApiResult<OverviewAnswer> {
    let active = core.node.playbook();
    Ok(reply::json(
        &build_overview(&*core.store, query.period.as_deref(), active.as_ref(), today(&core)).await?,
    ))
}

/// `GET /v1/leads`
pub async fn leads(core: web::Data<Core>, query: web::Query<LeadsQuery>) -> ApiResult<LeadLedgerAnswer> {
    let (from, to) = parse_day_range(&core, query.from.as_deref(), query.to.as_deref())?;
    let counted_until = Progress::read_for_totals(&*core.store).await?.counted_until(&*core.store).await?;
    let days = read_days(&*core.store, from, to.since(from) + 1, KpisBy::Day).await?;
    let items = kpis::leads(&days, query.partner.as_deref());
    Ok(reply::json(&LeadLedgerAnswer {
        from: from.to_string(),
        to: to.to_string(),
        counted_until,
        leads: items.iter().map(|item| item.leads).sum(),
        amount: items.iter().map(|item| item.amount).sum(),
        currency: core.node.playbook().map(|active| active.playbook.tenant.currency.clone()),
        items,
    }))
}

/// `GET /v1/proposals/{partner}/leads`
///
/// # Errors
/// 403 `forbidden` for another partner, and store errors.
pub async fn partner_leads(
    core: web::Data<Core>,
    caller: Caller,
    PartnerPath(partner): PartnerPath,
) -> ApiResult<PartnerLeadsAnswer> {
    if !caller.may_act_for(&partner) {
        return Err(Problem::forbidden("forbidden", "a partner sees only its own leads"));
    }
    let days =
        read_days(&*core.store, today(&core).plus(1 - DEFAULT_DAYS), DEFAULT_DAYS, KpisBy::Day).await?;
    let mut leads = BTreeMap::<String, u64>::new();
    for day in kpis::leads(&days, Some(&partner)) {
        *leads.entry(day.offer).or_default() += day.leads;
    }
    leads.retain(|_, count| {
        *count -= *count % LEADS_STEP;
        *count > 0
    });
    Ok(reply::json(&PartnerLeadsAnswer { leads, step: LEADS_STEP }))
}

/// The first and the last day of a query.
pub(super) fn parse_day_range(
    core: &Core,
    from: Option<&str>,
    to: Option<&str>,
) -> Result<(Day, Day), Problem> {
    let to = parse_day("to", to)?.unwrap_or_else(|| today(core));
    let from = parse_day("from", from)?.unwrap_or_else(|| to.plus(1 - DEFAULT_DAYS));
    let count = to.since(from) + 1;
    if (1..=DAYS_MAX).contains(&count) {
        return Ok((from, to));
    }
    let detail = if count < 1 {
        format!("the first day, {from}, is after the last, {to}; swap them")
    } else {
        format!("the range from {from} to {to} spans {count} days; request 1 to {DAYS_MAX}")
    };
    Err(Problem::bad_request("bad_date", detail))
}

pub(super) fn today(core: &Core) -> Day {
    let zone = core.node.playbook().map_or(TimeZone::UTC, |active| active.playbook.tenant.zone.clone());
    Day::from_timestamp((core.clock)(), &zone)
}
