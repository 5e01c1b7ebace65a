//! What decisions brought: reports from kept counts, and figures over time.

use crate::results::kpis::{self, KpisBy, figures};
use crate::results::report::{Reported, Span, add_up, sentences};
use crate::results::rows::{CounterState, counter_state, months_of};
use crate::results::watch::{days_of, drifts_until};
use actix_web::{HttpRequest, HttpResponse, web};
use actors::base::day::{Day, TimeZone};
use actors::customer::results::ReportKind;
use actors::playbook::Playbook;
use node_api::fact::FactPosition;
use node_api::report::{
    KpisAnswer, KpisQuery, LeadLedgerAnswer, LeadsQuery, ResultsAnswer, ResultsQuery, read_day,
};
use node_api::time::Time;
use node_web::error::Problem;
use node_web::{Core, reply, request};
use std::collections::BTreeMap;

/// Days of one answer at most: each is a row.
const DAYS_MAX: i32 = 400;
/// Days when the query does not say.
const DAYS: i32 = 30;

/// `GET /v1/reports/{kind}/{id}`
///
/// # Errors
/// 404 `unknown_report` for what there is not and never was, 400 `bad_date`, `unknown_group`, those of the store.
pub async fn report(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<ResultsQuery>,
) -> Result<HttpResponse, Problem> {
    let (word, id) =
        (request::path_id(&request, 3, "the kind of report")?, request::path_id(&request, 4, "the id")?);
    let kind = ReportKind::ALL.into_iter().find(|kind| kind.word() == word).ok_or_else(|| {
        let kinds = ReportKind::ALL.map(ReportKind::word).join(", ");
        Problem::missing("unknown_report", format!("there are no reports of a {word}, only of {kinds}"))
    })?;
    let day = |field, text: &Option<String>| -> Result<Option<String>, Problem> {
        Ok(read_day(field, text.as_deref())?.map(|day| day.to_string()))
    };
    let span = Span { from: day("from", &query.from)?, to: day("to", &query.to)? };
    let state = counter_state(&*core.store).await?;
    let counted = state.first_day.as_deref().zip(state.last_day.as_deref());
    let months = counted.map_or_else(Vec::new, |(first, last)| span.months(first, last));
    let months = months_of(&*core.store, kind.word(), &id, &months).await?;
    let active = core.node.playbook();
    let playbook = active.as_ref().map(|active| &*active.playbook);
    if months.is_empty() && !playbook.is_some_and(|playbook| has(playbook, kind, &id)) {
        let detail = format!(
            "the playbook in force has no {word} {id}, and nothing was counted for one in these days"
        );
        return Err(Problem::missing("unknown_report", detail));
    }
    let reported = Reported { kind, id: &id, playbook };
    let groups = add_up(&months, &span, query.channel.as_deref());
    let order = reported.order(&groups);
    if let Some(unknown) = query.against.as_ref().filter(|against| !order.contains(against)) {
        let detail = format!("there is no group {unknown} here; there are {}", order.join(", "));
        return Err(Problem::bad("unknown_group", detail));
    }
    let against = query.against.clone().or_else(|| reported.control(&groups));
    let answers = reported.compare(&groups, against.as_deref());
    let mut told = sentences(&answers, against.as_deref());
    if playbook.is_some_and(|playbook| playbook.results.outcomes.is_empty()) {
        told.push(
            "The playbook declares no outcomes, so nothing but answers to experiments is counted.".to_owned(),
        );
    }
    if state.has_gap {
        told.push("Some facts were removed before they were counted.".to_owned());
    }
    let experiment = playbook.filter(|_| kind == ReportKind::Experiment);
    let experiment = experiment.and_then(|one| one.experiments.iter().find(|one| *one.id == *id));
    Ok(reply::json(&ResultsAnswer {
        kind: kind.word().into(),
        from: span.from,
        to: span.to,
        counted_until: counted_until(&state),
        hypothesis: experiment.and_then(|one| one.hypothesis.clone()),
        decided_by: experiment.and_then(|one| one.kpi.clone()),
        until: experiment.and_then(|one| one.until).map(Time),
        kpi: playbook.map(|playbook| playbook.kpi.clone()),
        against,
        groups: answers,
        told,
        id,
    }))
}

fn has(playbook: &Playbook, kind: ReportKind, id: &str) -> bool {
    match kind {
        ReportKind::UseCase => playbook.use_cases.iter().any(|one| *one.id == *id),
        ReportKind::Offer => playbook.offer(id).is_some(),
        ReportKind::Campaign => playbook.calendar.iter().any(|one| *one.id == *id),
        ReportKind::Journey => playbook.journeys.get(id).is_some(),
        ReportKind::Experiment => {
            playbook.experiments.iter().any(|one| *one.id == *id)
                || playbook.holdouts.iter().any(|one| *one.id == *id)
        }
    }
}

/// `GET /v1/kpis`
///
/// # Errors
/// 400 `bad_date`, `bad_by`; those of the store.
pub async fn kpis(core: web::Data<Core>, query: web::Query<KpisQuery>) -> Result<HttpResponse, Problem> {
    let by = query.by.as_deref().unwrap_or(KpisBy::Day.word());
    let by = KpisBy::ALL.into_iter().find(|one| one.word() == by).ok_or_else(|| {
        let known = KpisBy::ALL.map(KpisBy::word).join(", ");
        Problem::bad("bad_by", format!("by must be one of {known}, not {by:?}"))
    })?;
    let (from, to) = days_asked(&core, query.from.as_deref(), query.to.as_deref())?;
    let days = days_of(&*core.store, from, to.since(from) + 1).await?;
    let (total, items) = figures(&days, by);
    let mut withheld = BTreeMap::new();
    for (reason, count) in days.iter().flat_map(|(_, activity)| &activity.withheld) {
        *withheld.entry(reason.clone()).or_default() += count;
    }
    Ok(reply::json(&KpisAnswer {
        from: from.to_string(),
        to: to.to_string(),
        by: by.word().into(),
        counted_until: counted_until(&counter_state(&*core.store).await?),
        total,
        items,
        withheld,
        drifts: drifts_until(&*core.store, to).await?,
    }))
}

/// `GET /v1/leads`
///
/// # Errors
/// 400 `bad_date`; those of the store.
pub async fn leads(core: web::Data<Core>, query: web::Query<LeadsQuery>) -> Result<HttpResponse, Problem> {
    let (from, to) = days_asked(&core, query.from.as_deref(), query.to.as_deref())?;
    let days = days_of(&*core.store, from, to.since(from) + 1).await?;
    let items = kpis::leads(&days, query.partner.as_deref());
    Ok(reply::json(&LeadLedgerAnswer {
        from: from.to_string(),
        to: to.to_string(),
        counted_until: counted_until(&counter_state(&*core.store).await?),
        leads: items.iter().map(|item| item.leads).sum(),
        amount: items.iter().map(|item| item.amount).sum(),
        items,
    }))
}

/// The first and the last day of a query.
fn days_asked(core: &Core, from: Option<&str>, to: Option<&str>) -> Result<(Day, Day), Problem> {
    let zone = core.node.playbook().map_or(TimeZone::UTC, |active| active.playbook.tenant.zone.clone());
    let to = read_day("to", to)?.unwrap_or_else(|| Day::of((core.clock)(), &zone));
    let from = read_day("from", from)?.unwrap_or_else(|| to.plus(1 - DAYS));
    let count = to.since(from) + 1;
    if (1..=DAYS_MAX).contains(&count) {
        return Ok((from, to));
    }
    let detail = format!("from {from} to {to} are {count} days; ask for 1 to {DAYS_MAX}");
    Err(Problem::bad("bad_date", detail))
}

fn counted_until(state: &CounterState) -> Option<Time> {
    Some(Time(FactPosition::behind(state.until.as_ref()?.place()?).at()))
}
