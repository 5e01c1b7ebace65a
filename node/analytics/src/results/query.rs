//! Builds a report: reads its rows, compares its groups, and adds caveats.

use crate::counting::progress::Progress;
use crate::results::counts::GroupCounts;
use crate::results::goal::summarize_goal;
use crate::results::report::{Filter, Groups, ReportSubject, Span, is_adjusted, sum_groups};
use crate::results::rounding::round_groups;
use crate::results::rows::{GroupsByDay, read_groups};
use crate::results::summary::summarize;
use engine::state::measurement::results::{FOLLOW_UP, ReportKind, final_test_day, period_id};
use node_api::report::{Caveat, ResultsAnswer, ResultsQuery, parse_day};
use node_api::time::Time;
use node_delivery::gateway::holds::run_key;
use node_runtime::store::kv::Document;
use node_web::error::Problem;
use node_web::masks::counts::Rounding;
use node_web::masks::runs::RunSelection;
use playbook::base::day::{Day, Period};
use playbook::base::timestamp::DAY_MS;
use playbook::outcomes::{LATE_PURCHASE_MS, OutcomeSource};
use playbook::phases::report_id;
use playbook::statistics::difference::Analysis;
use playbook::{Name, Playbook};
use storage::{Store, StoreError};

/// Builds the report with this kind and id. For an experiment or holdout, `playbook` must be that of `query.phase`.
///
/// # Errors
/// 404 `unknown_report` for an item that has never existed, 400 `bad_date` or `unknown_group`, and store errors.
pub async fn build_report(
    store: &dyn Store,
    (kind, id): (ReportKind, &str),
    query: &ResultsQuery,
    playbook: Option<&Playbook>,
    today: Day,
    rounding: Rounding,
) -> Result<ResultsAnswer, Problem> {
    let from = parse_day("from", query.from.as_deref())?;
    let to = parse_day("to", query.to.as_deref())?;
    let span = Span { from: from.map(|day| day.to_string()), to: to.map(|day| day.to_string()) };

    let progress = Progress::read_for_totals(store).await?;
    let counts_id = report_id(&id.into(), query.phase.unwrap_or(1));
    let daily_groups = read_groups(store, kind.as_str(), &counts_id, &span).await?;
    // A 404 would reveal that a rounded run has selected nobody.
    if daily_groups.is_empty()
        && !rounding.is_rounded()
        && !playbook.is_some_and(|playbook| is_declared(playbook, kind, id))
    {
        let detail = explain_missing_report(store, kind, id, playbook).await?;
        return Err(Problem::not_found("unknown_report", detail));
    }

    let filter = Filter { channel: query.channel.as_deref(), legacy: query.legacy };
    let mut figures =
        Figures { groups: sum_groups(&daily_groups, &span, filter), span, ..Figures::default() };
    if rounding.is_rounded() {
        figures.groups = round_groups(&figures.groups, rounding);
        figures.notes.push(Caveat::Rounded.as_str().to_owned());
    }

    let is_programme =
        kind == ReportKind::Experiment && query.legacy != Some(true) && is_universal_holdout(playbook, id);
    if is_programme {
        cover_programme(&mut figures, store, &counts_id, (from, to), today).await?;
    } else if have_windows_closed(&daily_groups, playbook, today) {
        figures.is_closed = true;
    } else if to.is_none_or(|to| to >= today) {
        let first_day = daily_groups.keys().next().and_then(|day| Day::parse(day));
        figures.days = first_day.map(|first| f64::from(today.since(first).max(0) + 1));
    }
    let Figures { mut groups, span, period, is_closed, days, notes } = figures;

    let analysis = period.map_or(Analysis::Sequential, |period| analysis_of(period, today));
    let subject = ReportSubject { kind, id, playbook, days, analysis };
    let order = subject.order(&groups);
    if let Some(unknown) = query.against.as_ref().filter(|against| !order.contains(against)) {
        let detail = format!("there is no group {unknown} here; there are {}", order.join(", "));
        return Err(Problem::bad_request("unknown_group", detail));
    }

    let against = query.against.clone().or_else(|| subject.control(&groups));
    // An offer's report has no phases, so it may still have the sums of a removed `adjust_by`.
    for counts in groups.values_mut() {
        counts.covariates.retain(|owner, _| declared_covariate(playbook, owner).is_some());
    }
    let owner = groups.values().flat_map(|counts| counts.covariates.keys());
    let owner = owner.min_by_key(|owner| against.as_ref() != Some(*owner));
    let covariate = owner.and_then(|owner| declared_covariate(playbook, owner));

    let mut compared = subject.compare(&groups, against.as_deref());
    let mut segments = subject.compare_segments(&groups, against.as_deref());
    for group in compared.iter_mut().chain(segments.values_mut().flatten()) {
        group.window_closed = is_closed;
    }

    let mut summary = legacy_caveats(&groups);
    let legacy = !summary.is_empty();
    let currency = playbook.map(|playbook| &*playbook.tenant.currency);
    summary.extend(summarize(&compared, against.as_deref(), currency));
    summary.extend(notes);
    let adjusted_by = covariate.filter(|_| compared.iter().any(is_adjusted)).cloned();
    if let Some(tag) = &adjusted_by {
        summary.push(format!("The differences are adjusted by {tag}, as it was before the first treatment."));
    }
    summary.extend(design_caveats(&subject, &groups, against.as_deref()));
    let last_day = period.map(Period::last).or_else(|| Day::parse(daily_groups.keys().next_back()?));
    let refunds_until =
        playbook.zip(last_day).and_then(|(playbook, day)| last_refund_day(playbook, day, period));
    // The day would reveal the last exposure of a private audience.
    let refunds_until =
        refunds_until.filter(|_| !rounding.is_rounded() && (period.is_some() || !is_programme));
    summary.extend(
        playbook.and_then(|playbook| refund_note(playbook, refunds_until.filter(|day| *day >= today))),
    );
    if progress.has_gap {
        summary.push(Caveat::MissingFacts.as_str().to_owned());
    }

    let experiment = subject.experiment();
    Ok(ResultsAnswer {
        kind: kind.as_str().into(),
        id: id.to_owned(),
        from: span.from,
        to: span.to,
        counted_until: progress.counted_until(store).await?,
        last_exposure: daily_groups.keys().next_back().filter(|_| !rounding.is_rounded()).cloned(),
        refunds_until: refunds_until.map(|day| day.to_string()),
        goal: summarize_goal(store, (kind, id), playbook, &compared).await?,
        hypothesis: experiment.and_then(|experiment| experiment.hypothesis.clone()),
        decided_by: experiment.and_then(|experiment| experiment.kpi.clone()),
        measure: experiment.map(|experiment| experiment.measure.as_str().to_owned()),
        margin: experiment.and_then(|experiment| experiment.margin),
        guardrails: experiment.map_or_else(Vec::new, |experiment| experiment.guardrails.clone()),
        until: experiment.and_then(|experiment| experiment.until).map(Time),
        stopped: None,
        phase: query.phase,
        phases: Vec::new(),
        rounded: rounding.is_rounded(),
        kpi: playbook.map(|playbook| playbook.kpi.clone()),
        currency: playbook.map(|playbook| playbook.tenant.currency.clone()),
        legacy,
        covers_all_marketing: against.as_deref().is_some_and(|id| is_universal_holdout(playbook, id)),
        segments,
        against,
        adjusted_by,
        final_test_on: period.map(|period| final_test_day(period).to_string()),
        groups: compared,
        told: summary,
    })
}

/// The counts that a report compares, and the time that they cover.
#[derive(Default)]
struct Figures {
    groups: Groups,
    span: Span,
    /// The calendar period, in a report of the whole programme.
    period: Option<Period>,
    /// Whether the time in which outcomes count has passed.
    is_closed: bool,
    /// The days since the first exposure, while customers are still being added.
    days: Option<f64>,
    /// What a reader should know about these counts.
    notes: Vec<String>,
}

/// Replaces a universal holdout's figures with those of the whole programme, in the shortest calendar period that contains both days.
async fn cover_programme(
    figures: &mut Figures,
    store: &dyn Store,
    holdout: &str,
    (from, to): (Option<Day>, Option<Day>),
    today: Day,
) -> Result<(), StoreError> {
    let mut periods = from.or(to).into_iter().flat_map(Period::containing);
    let period = periods.find(|period| to.unwrap_or(today) <= period.last());
    figures.is_closed = period.is_some_and(|period| analysis_of(period, today) == Analysis::Final);

    let rows = read_groups(store, ReportKind::Experiment.as_str(), holdout, &Span::default()).await?;
    let assigned = programme_groups(store, holdout, &rows, period).await?;
    if assigned.is_empty() {
        // After an upgrade, keep showing the legacy counts until customers have been assigned.
        return Ok(());
    }

    if figures.groups.values().any(GroupCounts::is_legacy) {
        let note = "Counts of the earlier exposure rule are left out; legacy=true shows them.";
        figures.notes.push(note.to_owned());
    }
    let time = period.map_or_else(|| "since their assignment".to_owned(), |period| format!("in {period}"));
    figures
        .notes
        .push(format!("This is the whole programme: all assigned customers, in every channel, {time}."));

    if let Some(day) = period.map(final_test_day) {
        let verb = if figures.is_closed { "was" } else { "is" };
        figures.notes.push(format!("The final test {verb} on {day}, after the time for late events."));
    }

    figures.groups = assigned;
    figures.period = period;
    figures.span.from = period.map(|period| period.first().to_string());
    figures.span.to = period.map(|period| period.last().to_string());
    Ok(())
}

/// A period gets its final test once it accepts no more events.
pub(super) fn analysis_of(period: Period, today: Day) -> Analysis {
    if today < final_test_day(period) { Analysis::Interim } else { Analysis::Final }
}

/// The `adjust_by` of the holdout or experiment with this id.
fn declared_covariate<'a>(playbook: Option<&'a Playbook>, id: &str) -> Option<&'a Name> {
    let holdouts = playbook?.holdouts.iter().map(|holdout| (&holdout.id, &holdout.adjust_by));
    let experiments = playbook?.experiments.iter().map(|experiment| (&experiment.id, &experiment.adjust_by));
    holdouts.chain(experiments).find(|(declared, _)| ***declared == *id)?.1.as_ref()
}

/// The caveats for counts that follow the rules of an earlier release.
fn legacy_caveats(groups: &Groups) -> Vec<String> {
    let mut caveats = Vec::new();
    if groups.values().any(GroupCounts::is_legacy) {
        caveats.push(Caveat::LegacyExposures.as_str().to_owned());
    }
    if groups.values().any(GroupCounts::has_legacy_messages) {
        caveats.push(Caveat::LegacyMessages.as_str().to_owned());
    }
    caveats
}

/// What the playbook's control groups and outcomes keep the report from measuring.
fn design_caveats(subject: &ReportSubject<'_>, groups: &Groups, against: Option<&str>) -> Vec<String> {
    let ReportSubject { kind, playbook, .. } = *subject;
    let mut caveats = Vec::new();
    if kind != ReportKind::Experiment && against.is_some_and(|id| is_universal_holdout(playbook, id)) {
        caveats.push(format!(
"These figures cover all marketing to these customers, because the universal control group gets none. To measure this \
         {} alone, give it a control group of its own.",
kind.as_str().replace('_', " ")
));
    }
    if groups.contains_key(FOLLOW_UP) && against.is_none() {
        caveats.push(Caveat::NeedsOwnHoldout.as_str().to_owned());
    }
    if playbook.is_some_and(|playbook| playbook.results.outcomes.is_empty()) {
        let caveat = "The playbook declares no outcomes, so only journeys' goals and responses in experiments are counted.";
        caveats.push(caveat.to_owned());
    }
    caveats
}

/// The last day on which a refund may change the figures, given the last day of exposure.
fn last_refund_day(playbook: &Playbook, last_day: Day, period: Option<Period>) -> Option<Day> {
    let window_ms = playbook.results.with_source(OutcomeSource::Refunds).next()?.within_ms;
    // The last purchase comes a window after the exposure, and is then kept for another.
    let days = (2 * window_ms + LATE_PURCHASE_MS + DAY_MS - 1) / DAY_MS;
    Some(period.map_or(last_day.plus(days as i32), |period| final_test_day(period).plus(-1)))
}

fn refund_note(playbook: &Playbook, open_until: Option<Day>) -> Option<String> {
    playbook.results.purchase_window_ms()?;
    let Some(refunds) = playbook.results.with_source(OutcomeSource::Refunds).next() else {
        return Some("Refunds are not deducted. An outcome with `from: refunds` counts them.".to_owned());
    };

    let effect = if refunds.worth.is_some() { ", and deducted from the net value" } else { "" };
    let until = open_until.map(|day| format!(" They may arrive until {day}.")).unwrap_or_default();
    Some(format!(
        "Purchases include those that were refunded. Refunds are counted as {}{effect}.{until}",
        refunds.id
    ))
}

/// Whether `id` is a holdout from all marketing.
fn is_universal_holdout(playbook: Option<&Playbook>, id: &str) -> bool {
    let mut holdouts = playbook.iter().flat_map(|playbook| &playbook.holdouts);
    holdouts.any(|holdout| *holdout.id == *id && holdout.matches.is_none())
}

/// Whether the longest outcome window has passed since the last exposure.
fn have_windows_closed(exposures: &GroupsByDay, playbook: Option<&Playbook>, today: Day) -> bool {
    let outcomes = playbook.iter().flat_map(|playbook| &playbook.results.outcomes);
    let Some(window_ms) = outcomes.map(|outcome| outcome.within_ms).max() else { return false };
    let last_day = exposures.keys().next_back().and_then(|day| Day::parse(day));
    last_day.is_some_and(|last| i64::from(today.since(last) - 1) * DAY_MS >= window_ms)
}

async fn explain_missing_report(
    store: &dyn Store,
    kind: ReportKind,
    id: &str,
    playbook: Option<&Playbook>,
) -> Result<String, StoreError> {
    Ok(if kind != ReportKind::Campaign {
        format!(
            "the active playbook has no {} {id}, and nothing was counted for one in these days",
            kind.as_str()
        )
    } else if Document::<RunSelection>::new(store, &run_key(id)).peek().await?.is_none() {
        format!("there is no campaign run or calendar entry {id}; `rapport campaign list` shows the runs")
    } else if playbook.is_some_and(|playbook| playbook.results.outcomes.is_empty()) {
        format!(
            "run {id} has no report, because the playbook declares no `outcomes`; add them before the next run"
        )
    } else {
        format!(
            "no eligible customer of run {id} has been counted in these days, or it ran before the playbook had \
             `outcomes`; `rapport campaign show {id}` has its progress"
        )
    })
}

/// The counts of a universal holdout and of all other customers, in a calendar period or else since their assignment. `assigned` holds the
/// holdout's own report rows.
pub(super) async fn programme_groups(
    store: &dyn Store,
    holdout: &str,
    assigned: &GroupsByDay,
    period: Option<Period>,
) -> Result<Groups, StoreError> {
    let span = Span { from: None, to: period.map(|period| period.last().to_string()) };
    let filter = Filter { legacy: Some(false), channel: None };
    let mut groups = sum_groups(assigned, &span, filter);

    if let Some(period) = period
        && !groups.is_empty()
    {
        let kind = ReportKind::Experiment.as_str();
        let id = period_id(holdout, period);
        let results = sum_groups(&read_groups(store, kind, &id, &span).await?, &span, filter);
        for (id, counts) in &mut groups {
            keep_customers_only(counts);
            if let Some(results) = results.get(id) {
                counts.merge(results);
            }
        }
    }
    Ok(groups)
}

fn keep_customers_only(counts: &mut GroupCounts) {
    counts.tallies.clear();
    counts.net_squares = 0.0;
    counts.covariates.values_mut().for_each(|sums| sums.results.clear());
    counts.segments.values_mut().for_each(keep_customers_only);
}

fn is_declared(playbook: &Playbook, kind: ReportKind, id: &str) -> bool {
    match kind {
        ReportKind::UseCase => playbook.use_cases.iter().any(|use_case| *use_case.id == *id),
        ReportKind::Offer => playbook.offer(id).is_some(),
        ReportKind::Campaign => playbook.calendar.iter().any(|entry| *entry.id == *id),
        ReportKind::Journey => playbook.journeys.get(id).is_some(),
        ReportKind::Experiment => {
            playbook.experiments.iter().any(|experiment| *experiment.id == *id)
                || playbook.holdouts.iter().any(|holdout| *holdout.id == *id)
        }
    }
}
