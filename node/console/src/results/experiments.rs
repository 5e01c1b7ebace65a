//! The list of experiments, and the result of one by the metric that decides it.

use super::lift::{self, Lift, WRONG_SIZES};
use super::new_experiment::STOP_RULES;
use super::period::{LIFETIME, Period};
use super::recent::reports;
use super::report::{caveats, groups, segment_name};
use super::tested_text;
use super::winner::is_in_use;
use super::{address, label, report_of};
use crate::api_client::ApiError;
use crate::formatting::{format_count, percent, pluralize};
use crate::layout::MenuItem;
use crate::page_context::Visit;
use crate::playbook::change::{self, Change};
use crate::playbook::{device, message};
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::playbook_edit::ItemEdit;
use node_api::report::{GroupAnswer, ResultWord, ResultsAnswer};
use node_api::url::encode;
use node_api::value::to_json;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::arms::BUCKETS;
use playbook::experiments::Experiment;
use std::collections::BTreeMap;

const RUNNING: &str = "Running";

pub(super) type Reported<'a> = (&'a Experiment, Option<ResultsAnswer>);

/// The playbook's experiments, in the order in which they take customers.
pub(super) async fn all(visit: &Visit) -> Result<Vec<Reported<'_>>, ApiError> {
    let experiments = visit.formatter.playbook().map_or(&[][..], |playbook| &playbook.experiments);
    let ids = Vec::from_iter(experiments.iter().map(|one| &*one.id));
    let mut reports: BTreeMap<_, _> = reports(visit, "experiment", &ids, &Period::default()).await?;
    Ok(experiments.iter().map(|one| (one, reports.remove(&*one.id))).collect())
}

pub(super) fn is_running(visit: &Visit, experiment: &Experiment, report: Option<&ResultsAnswer>) -> bool {
    status(visit, experiment, report).0 == RUNNING
}

fn status(visit: &Visit, experiment: &Experiment, report: Option<&ResultsAnswer>) -> (&'static str, Tone) {
    if !experiment.enabled || report.is_some_and(|report| report.stopped.is_some()) {
        ("Stopped", Tone::Neutral)
    } else if experiment.until.is_some_and(|until| until.to_jiff() <= visit.formatter.now().timestamp()) {
        ("Ended", Tone::Neutral)
    } else {
        (RUNNING, Tone::Info)
    }
}

/// `GET /console/experiments`
pub(super) async fn list(visit: Visit) -> Result<HttpResponse, ApiError> {
    visit.require(Right::Report)?;
    let rows = all(&visit).await?;
    let new = html! { @if visit.may(Right::Draft) {
        (ui::link_button(&format!("{CONSOLE_PREFIX}/experiments/new"), "New experiment", "primary"))
    } };
    let name = |(one, _): &Reported<'_>| {
        let link = Cell::link(label(&one.id), address("experiment", &one.id));
        if let Some(hypothesis) = &one.hypothesis { link.note(hypothesis) } else { link }
    };
    let result = |(one, report): &Reported<'_>| {
        let has_customers = |report: &&ResultsAnswer| report.groups.iter().any(|group| group.customers > 0);
        let Some(report) = report.as_ref().filter(has_customers) else { return Cell::none() };
        let (text, tone, _) = conclusion(report, is_running(&visit, one, Some(report)));
        Cell::markup(&text, ui::badge(&text, tone))
    };
    let customers = |(_, report): &Reported<'_>| {
        Cell::count(report.iter().flat_map(|report| &report.groups).map(|group| group.customers).sum())
    };
    let table = Table::new("experiments", &rows)
        .search("Search experiments")
        .column("Experiment", name)
        .status("Status", |(one, report)| status(&visit, one, report.as_ref()))
        .column("Success metric", |(one, _)| Cell::text(label(one.kpi.as_deref().unwrap_or("accepted"))))
        .column("Customers", customers)
        .column("Result", result)
        .actions(|(one, report)| actions(&visit, one, report.as_ref()))
        .empty(ui::empty("No experiments yet", "Test two texts of an offer against each other.", ""))
        .show(&visit);
    let body = html! { (Header::new("Experiments").about("A/B tests of texts and priorities.").actions(new)) (table) };
    Ok(visit.page("Experiments", MenuItem::Experiments, &body))
}

fn actions(visit: &Visit, experiment: &Experiment, report: Option<&ResultsAnswer>) -> Markup {
    let (path, id) = (address("experiment", &experiment.id), encode(&experiment.id));
    html! { @if visit.may(Right::Draft) {
        a.button href={ (CONSOLE_PREFIX) "/settings/edit/experiments/" (id) } { "Edit" }
        @if experiment.is_content_test() { a.button href={ (CONSOLE_PREFIX) "/experiments/new?from=" (id) } { "Duplicate" } }
        @if is_running(visit, experiment, report) { (visit.button(&format!("{path}/stop"), "Stop", "", &[])) }
        @else { (visit.button(&format!("{path}/archive"), "Archive", "", &[])) }
    } }
}

/// The comparisons in the figure that decides: the experiment's `kpi` and `measure`, or else the acceptance rate.
fn deciding<'a>(report: &ResultsAnswer, groups: &'a [GroupAnswer]) -> Vec<Lift<'a>> {
    let (metric, is_rate) =
        (report.decided_by.as_deref().unwrap_or("accepted"), report.measure.as_deref() != Some("amount"));
    Lift::all(report, groups)
        .into_iter()
        .filter(|one| one.metric == metric && one.is_rate == is_rate)
        .collect()
}

/// The comparisons that show harm to a guardrail.
fn breaches(report: &ResultsAnswer) -> Vec<Lift<'_>> {
    let is_guardrail = |one: &Lift<'_>| report.guardrails.iter().any(|id| **id == *one.metric);
    let all = Lift::all(report, &report.groups).into_iter();
    all.filter(|one| one.verdict.word == ResultWord::Worse && is_guardrail(one)).collect()
}

/// The headline, and the winner if there is one. A variant that harms a guardrail can't win.
fn conclusion(report: &ResultsAnswer, is_running: bool) -> (String, Tone, Option<&str>) {
    let (lifts, breaches) = (deciding(report, &report.groups), breaches(report));
    let with = |word: ResultWord| lifts.iter().filter(move |one| one.verdict.word == word);
    let are_all = |word: ResultWord| !lifts.is_empty() && with(word).count() + 1 == report.groups.len();
    let better = with(ResultWord::Better).filter(|one| breaches.iter().all(|it| it.group != one.group));
    let best = better.max_by(|a, b| a.lift.abs().total_cmp(&b.lift.abs())).map(|best| best.group);
    if let Some(winner) = best.or(report.against.as_deref().filter(|_| are_all(ResultWord::Worse))) {
        return (format!("{} is better", label(winner)), Tone::Good, Some(winner));
    }
    let (text, tone) = if let Some(breach) = breaches.first() {
        (format!("{} harms a guardrail", label(breach.group)), Tone::Bad)
    } else if let Some(worse) = with(ResultWord::Worse).next() {
        (format!("{} is worse", label(worse.group)), Tone::Bad)
    } else if are_all(ResultWord::Same) {
        ("No relevant difference".to_owned(), Tone::Neutral)
    } else {
        ((if is_running { "Too early to tell" } else { "Inconclusive" }).to_owned(), Tone::Neutral)
    };
    (text, tone, None)
}

/// `GET /console/experiments/id/{id}`
pub(super) async fn show(visit: Visit, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    let period = Period { phase: visit.query().text("phase").parse().ok(), ..Period::read(&visit, LIFETIME) };
    let report = report_of(&visit, "experiment", &id, &period).await?;
    let mut experiments = visit.formatter.playbook().into_iter().flat_map(|playbook| &playbook.experiments);
    let has_ended = report.phases.iter().any(|one| Some(one.phase) == report.phase && one.ended_at.is_some());
    let experiment = experiments.find(|one| *one.id == **id && !has_ended);
    let (title, baseline) = (label(&id), report.against.as_deref().filter(|_| report.phase.is_some()));
    let mut header = Header::new(&title).back("Experiments", &format!("{CONSOLE_PREFIX}/experiments"));
    if let Some(experiment) = experiment {
        let (word, tone) = status(&visit, experiment, Some(&report));
        header = header.badge(ui::badge(word, tone)).actions(actions(&visit, experiment, Some(&report)));
    }
    if let Some(hypothesis) = report.hypothesis.as_deref() {
        header = header.about(hypothesis);
    }
    let body = html! {
        (header)
        (phase_tabs(&visit, &report))
        (period.picker(&visit, LIFETIME))
        (caveats(&report))
        @if let Some(experiment) = experiment {
            div.columns { (result(&visit, experiment, &report)) (setup(&visit, experiment, &report)) }
        } @else if has_ended {
            (ui::card("Result", html! {
                p.total { strong { (conclusion(&report, false).0) } }
                p.quiet { "The experiment has since been changed or archived." }
            }))
        } @else if report.groups.iter().any(|group| group.id == *id) {
            (ui::card("Against the control group", lift::effect(&visit, &report, &report.groups)))
        } @else {
            (ui::notice(Tone::Info, "This experiment is archived. Its variants are no longer compared."))
        }
        (lift::table(&visit, &Lift::all(&report, &report.groups), baseline))
        (groups(&visit, &report, "Variant"))
        @if report.phase.is_some() && !report.segments.is_empty() { (by_segment(&visit, &report)) }
    };
    Ok(visit.page(&title, MenuItem::Experiments, &body))
}

/// A tab for each phase, if there are several, and the dates of the reported one.
fn phase_tabs(visit: &Visit, report: &ResultsAnswer) -> Markup {
    let shown = report.phases.iter().find(|one| Some(one.phase) == report.phase);
    let Some(shown) = shown.filter(|_| report.phases.len() > 1) else { return html! {} };
    let name = |number: u32| format!("Phase {number}");
    let links =
        Vec::from_iter(report.phases.iter().map(|one| (name(one.phase), format!("?phase={}", one.phase))));
    let tabs = Vec::from_iter(links.iter().map(|(name, link)| (name.as_str(), link.as_str())));
    html! {
        (ui::tabs(&tabs, &name(shown.phase)))
        p.quiet {
            "Started " (visit.formatter.timestamp(shown.started_at)) ", because " (shown.reason) ". "
            @if let Some(end) = shown.ended_at { "Ended " (visit.formatter.timestamp(end)) ". " }
            "Each phase is counted separately."
        }
    }
}

/// The button that gives the offers a variant's texts and stops the experiment, unless both have happened.
fn use_button(
    visit: &Visit,
    experiment: &Experiment,
    report: &ResultsAnswer,
    variant: &str,
    [text, class]: [&str; 2],
) -> Markup {
    let is_done = !is_running(visit, experiment, Some(report))
        && experiment.arms.iter().any(|arm| *arm.id == *variant && is_in_use(visit, arm));
    let action = address("experiment", &experiment.id) + "/winner";
    html! { @if experiment.is_content_test() && visit.may(Right::Draft) && !is_done {
        (visit.button(&action, text, class, &[("variant", variant)]))
    } }
}

/// The value and the note of the figure for the days until the next verdict.
fn days_needed(lifts: &[Lift<'_>], is_running: bool, has_winner: bool) -> (String, &'static str) {
    let open = Vec::from_iter(lifts.iter().filter(|one| one.verdict.word == ResultWord::TooEarly));
    match open.iter().filter_map(|one| one.days_needed).min() {
        _ if has_winner || open.is_empty() && !lifts.is_empty() => ("None".to_owned(), "It is decided"),
        _ if !is_running => ("–".to_owned(), "It no longer runs"),
        None => ("Unknown".to_owned(), "Too few responses to estimate"),
        Some(366..) => ("Over 365".to_owned(), "Test a larger change, or on more customers"),
        Some(days) => (format!("About {days}"), "If traffic and the difference stay as they are"),
    }
}

fn result(visit: &Visit, experiment: &Experiment, report: &ResultsAnswer) -> Markup {
    let is_running = is_running(visit, experiment, Some(report));
    let ((headline, _, winner), breaches) = (conclusion(report, is_running), breaches(report));
    let (lifts, baseline) =
        (deciding(report, &report.groups), label(report.against.as_deref().unwrap_or_default()));
    let bar = |name: String, one: &Lift<'_>, value: f64| (name, value, one.level(value));
    let first = lifts.first().map(|one| bar(baseline.clone(), one, one.value - one.lift));
    let bars = Vec::from_iter(
        first.into_iter().chain(lifts.iter().map(|one| bar(label(one.group), one, one.value))),
    );
    let (days, days_note) = days_needed(&lifts, is_running, winner.is_some());
    let customers = report.groups.iter().map(|group| group.customers).sum();
    let action = html! { @if let Some(winner) = winner {
        (use_button(visit, experiment, report, winner, ["Use the winner", "primary"]))
    } };
    let body = html! {
        @if report.groups.iter().any(|group| group.fair == Some(false)) { (ui::notice(Tone::Warn, WRONG_SIZES)) }
        p.total { strong { (headline) } }
        @for one in lifts.iter().filter(|one| one.verdict.word != ResultWord::TooEarly) {
            p {
                (one.verdict.badge()) " " (one.title) ": " strong { (one.difference(one.lift)) } " in " bdi { (label(one.group)) }
                " against " bdi { (baseline) } "."
            }
        }
        @if lifts.is_empty() { p.quiet { "No customer has reached the success metric yet." } } @else { (ui::bars(&bars)) }
        div.figures.within {
            (ui::figure("Days still needed", days, days_note))
            (ui::figure("Customers", format_count(customers), format!("In {}", pluralize(experiment.arms.len() as u64, "variant"))))
        }
        @if !report.guardrails.is_empty() { h3 { "Guardrails" } }
        @for id in &report.guardrails {
            @let mut own = breaches.iter().filter(|one| *one.metric == **id).peekable();
            @if own.peek().is_none() { p { (ui::badge("No harm seen", Tone::Good)) " " (label(id)) } }
            @for one in own {
                p {
                    (ui::badge("Harmed", Tone::Bad)) " " (one.title) ": " strong { (one.difference(one.lift)) }
                    " in " bdi { (label(one.group)) } "."
                }
            }
        }
        @if let Some(reason) = report.stopped.as_deref() { p.quiet { "Stopped: " bdi { (reason) } "." } }
    };
    ui::card_with("Result", action, body)
}

fn setup(visit: &Visit, experiment: &Experiment, report: &ResultsAnswer) -> Markup {
    let share = experiment.ramp_buckets as f64 / BUCKETS as f64;
    let who = experiment.segment.as_ref().map_or("", |rule| rule.text());
    let stop = STOP_RULES.iter().find(|rule| rule.0 == experiment.stop).map_or("", |rule| rule.2);
    let mut facts = vec![
        (
            "Success metric",
            html! { (label(experiment.kpi.as_deref().unwrap_or("accepted"))) ", " (experiment.measure.as_str()) },
        ),
        ("Audience", html! { (crate::rules::sentence(visit, who)) }),
        ("Taking part", html! { (percent(share)) }),
        ("Stops automatically", html! { (stop) }),
    ];
    facts.extend(
        experiment.until.map(|until| ("Ends", visit.formatter.timestamp(node_api::time::Time(until)))),
    );
    let body = html! {
        (ui::facts(&facts))
        @for arm in &experiment.arms {
            h3 { bdi { (label(&arm.id)) } span.quiet { " " (percent(experiment.share_of(&arm.id).unwrap_or(0.0))) } }
            @for text in tested_text::of_arm(arm).iter().filter(|_| visit.may(Right::SeePlaybooks)) {
                @let by = tested_text::channel(visit, text.key, text.channel);
                (message::entry(by, text.language, &device::show_source(visit, by, &to_json(&text.content))))
                p.small { (tested_text::link(visit, text.key)) }
            }
            @if !arm.levers.is_empty() || !arm.list.is_empty() || arm.explore.is_some() {
                p.quiet { "Ranks offers differently." }
            } @else if arm.content.is_empty() {
                p.quiet { "As without the experiment." }
            } @else if is_in_use(visit, arm) {
                (ui::badge("Now the offer's text", Tone::Good))
            } @else {
                (use_button(visit, experiment, report, &arm.id, ["Use this text", "small"]))
            }
        }
    };
    ui::card("Setup", body)
}

fn by_segment(visit: &Visit, report: &ResultsAnswer) -> Markup {
    let of_segment = |(id, groups)| deciding(report, groups).into_iter().map(move |lift| (id, lift));
    let rows = Vec::from_iter(
        report.segments.iter().map(|(id, groups)| (id.as_str(), &groups[..])).flat_map(of_segment),
    );
    let customers = |id: &str| report.segments[id].iter().map(|group| group.customers).sum::<u64>();
    Table::new("segments", &rows)
        .title("Success metric by segment")
        .column("Segment", |(id, _)| {
            Cell::text(segment_name(visit, id)).note(format!("{} customers", format_count(customers(id))))
        })
        .column("Variant", |(_, one)| Cell::text(label(one.group)))
        .column("Difference", |(_, one)| one.difference_cell())
        .column("95 % interval of the difference", |(_, one)| one.interval_cell())
        .column("Verdict", |(_, one)| one.verdict.cell())
        .show(visit)
}

#[derive(serde::Deserialize)]
pub(super) struct ActionPath {
    id: String,
    verb: String,
}

/// `POST /console/experiments/id/{id}/stop` and `/archive`
pub(super) async fn end(
    visit: Visit,
    path: web::Path<ActionPath>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let (ActionPath { id, verb }, form) = (path.into_inner(), visit.read_form(payload).await?);
    let mut item = change::item(&visit, Some(&form), "experiments", &id).await?;
    item["enabled"] = false.into();
    let (edit, done) = match verb.as_str() {
        "stop" => (ItemEdit::replace("experiments", &id, item), address("experiment", &id)),
        _ => (ItemEdit::remove("experiments", &id), format!("{CONSOLE_PREFIX}/experiments")),
    };
    let summary = format!("{} the experiment {}", label(&verb), label(&id));
    change::submit_or_fail(&visit, &form, Change { summary, edits: vec![edit], success_path: done }).await
}
