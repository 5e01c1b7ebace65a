//! The list of experiments, and each experiment's result on its success metric.

use super::lift::{self, Lift, SAMPLE_RATIO_WARNING};
use super::new_experiment::STOP_RULES;
use super::period::{LIFETIME, Period};
use super::recent::reports;
use super::report::{caveats, groups, segment_name};
use super::tested_text;
use super::winner::is_in_use;
use super::{load_report, report_path};
use crate::api_client::ApiError;
use crate::formatting::{format_count, id_label, percent, pluralize};
use crate::layout::MenuItem;
use crate::page_context::{ActionPath, PageContext};
use crate::playbook::change::{self, Change};
use crate::playbook::message;
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::message_test::MessagePreview;
use node_api::playbook_edit::ItemEdit;
use node_api::report::{GroupAnswer, ResultWord, ResultsAnswer};
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::arms::BUCKETS;
use playbook::experiments::{Experiment, ExperimentArm};
use std::collections::BTreeMap;

const RUNNING: &str = "Running";

pub(super) type ExperimentWithReport<'a> = (&'a Experiment, Option<ResultsAnswer>);

/// The playbook's experiments with their reports, in the order in which customers are assigned to them.
pub(super) async fn load_all(context: &PageContext) -> Result<Vec<ExperimentWithReport<'_>>, ApiError> {
    let experiments = context.formatter.playbook().map_or(&[][..], |playbook| &playbook.experiments);
    let ids = Vec::from_iter(experiments.iter().map(|experiment| &*experiment.id));
    let mut reports: BTreeMap<_, _> = reports(context, "experiment", &ids, &Period::default()).await?;
    Ok(experiments.iter().map(|experiment| (experiment, reports.remove(&*experiment.id))).collect())
}

pub(super) fn is_running(
    context: &PageContext,
    experiment: &Experiment,
    report: Option<&ResultsAnswer>,
) -> bool {
    status(context, experiment, report).0 == RUNNING
}

fn status(
    context: &PageContext,
    experiment: &Experiment,
    report: Option<&ResultsAnswer>,
) -> (&'static str, Tone) {
    if !experiment.enabled || report.is_some_and(|report| report.stopped.is_some()) {
        ("Stopped", Tone::Neutral)
    } else if experiment.until.is_some_and(|until| until.to_jiff() <= context.formatter.now().timestamp()) {
        ("Ended", Tone::Neutral)
    } else {
        (RUNNING, Tone::Info)
    }
}

/// `GET /console/experiments`
pub(super) async fn list(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Report)?;
    let rows = load_all(&context).await?;
    let new_button = html! { @if context.may(Right::Draft) {
        (ui::link_button(&format!("{CONSOLE_PREFIX}/experiments/new"), "New experiment", "primary"))
    } };
    let name = |(experiment, _): &ExperimentWithReport<'_>| {
        let link = Cell::link(id_label(&experiment.id), report_path("experiment", &experiment.id));
        if let Some(hypothesis) = &experiment.hypothesis { link.note(hypothesis) } else { link }
    };
    let result = |(experiment, report): &ExperimentWithReport<'_>| {
        let has_customers = |report: &&ResultsAnswer| report.groups.iter().any(|group| group.customers > 0);
        let Some(report) = report.as_ref().filter(has_customers) else { return Cell::none() };
        let (text, tone, _) = conclusion(report, is_running(&context, experiment, Some(report)));
        Cell::badge((text.as_str(), tone))
    };
    let customers = |(_, report): &ExperimentWithReport<'_>| {
        Cell::count(report.iter().flat_map(|report| &report.groups).map(|group| group.customers).sum())
    };
    let table = Table::new("experiments", &rows)
        .search("Search experiments")
        .column("Experiment", name)
        .status("Status", |(experiment, report)| status(&context, experiment, report.as_ref()))
        .column("Success metric", |(experiment, _)| {
            Cell::text(id_label(experiment.kpi.as_deref().unwrap_or("accepted")))
        })
        .column("Customers", customers)
        .column("Result", result)
        .actions(|(experiment, report)| actions(&context, experiment, report.as_ref()))
        .empty(ui::empty("No experiments yet", "Test two texts of an offer against each other.", ""))
        .render(&context);
    let body = html! { (Header::new("Experiments").description("A/B tests of texts and priorities.").actions(new_button)) (table) };
    Ok(context.page("Experiments", MenuItem::Experiments, &body))
}

fn actions(context: &PageContext, experiment: &Experiment, report: Option<&ResultsAnswer>) -> Html {
    let path = report_path("experiment", &experiment.id);
    let id = encode(&experiment.id);
    html! { @if context.may(Right::Draft) {
        a.button href={ (CONSOLE_PREFIX) "/settings/edit/experiments/" (id) } { "Edit" }
        @if experiment.is_content_test() { a.button href={ (CONSOLE_PREFIX) "/experiments/new?from=" (id) } { "Duplicate" } }
        @if is_running(context, experiment, report) { (context.button(&format!("{path}/stop"), "Stop", "", &[])) }
        @else { (context.button(&format!("{path}/archive"), "Archive", "", &[])) }
    } }
}

/// The comparisons on the success metric: the experiment's `kpi` and `measure`, or else the acceptance rate.
fn success_metric_lifts<'a>(report: &ResultsAnswer, groups: &'a [GroupAnswer]) -> Vec<Lift<'a>> {
    let metric = report.decided_by.as_deref().unwrap_or("accepted");
    let is_rate = report.measure.as_deref() != Some("amount");
    Lift::all(report, groups)
        .into_iter()
        .filter(|comparison| comparison.metric == metric && comparison.is_rate == is_rate)
        .collect()
}

/// The comparisons that show harm to a guardrail.
fn breaches(report: &ResultsAnswer) -> Vec<Lift<'_>> {
    let is_guardrail = |comparison: &Lift<'_>| report.guardrails.iter().any(|id| **id == *comparison.metric);
    let lifts = Lift::all(report, &report.groups).into_iter();
    lifts
        .filter(|comparison| comparison.verdict.kind == ResultWord::Worse && is_guardrail(comparison))
        .collect()
}

/// The headline, and the winner if there is one. A variant that harms a guardrail can't win.
fn conclusion(report: &ResultsAnswer, is_running: bool) -> (String, Tone, Option<&str>) {
    let lifts = success_metric_lifts(report, &report.groups);
    let breaches = breaches(report);
    let with_verdict =
        |verdict: ResultWord| lifts.iter().filter(move |comparison| comparison.verdict.kind == verdict);
    let all_variants_are =
        |verdict: ResultWord| !lifts.is_empty() && with_verdict(verdict).count() + 1 == report.groups.len();
    let better = with_verdict(ResultWord::Better)
        .filter(|comparison| breaches.iter().all(|breach| breach.group != comparison.group));
    let best = better.max_by(|a, b| a.lift.abs().total_cmp(&b.lift.abs())).map(|best| best.group);
    if let Some(winner) = best.or(report.against.as_deref().filter(|_| all_variants_are(ResultWord::Worse))) {
        return (format!("{} is better", id_label(winner)), Tone::Good, Some(winner));
    }
    let (text, tone) = if let Some(breach) = breaches.first() {
        (format!("{} harms a guardrail", id_label(breach.group)), Tone::Bad)
    } else if let Some(worse) = with_verdict(ResultWord::Worse).next() {
        (format!("{} is worse", id_label(worse.group)), Tone::Bad)
    } else if all_variants_are(ResultWord::Same) {
        ("No relevant difference".to_owned(), Tone::Neutral)
    } else {
        ((if is_running { "Too early to tell" } else { "Inconclusive" }).to_owned(), Tone::Neutral)
    };
    (text, tone, None)
}

/// `GET /console/experiments/id/{id}`
pub(super) async fn show(context: PageContext, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    let period = Period {
        phase: context.query().text("phase").parse().ok(),
        ..Period::from_query(&context, LIFETIME)
    };
    let report = load_report(&context, "experiment", &id, &period).await?;
    let mut experiments = context.formatter.playbook().into_iter().flat_map(|playbook| &playbook.experiments);
    let is_holdout = report.measure.is_none() && report.groups.iter().any(|group| group.id == *id);
    let has_ended = !is_holdout
        && report.phases.iter().any(|phase| Some(phase.phase) == report.phase && phase.ended_at.is_some());
    let experiment = experiments.find(|experiment| *experiment.id == **id && !has_ended);
    let title = id_label(&id);
    let baseline = report.against.as_deref().filter(|_| report.phase.is_some() && !is_holdout);
    let mut header = Header::new(&title).back_to(MenuItem::Experiments);
    if let Some(experiment) = experiment {
        let (status_label, tone) = status(&context, experiment, Some(&report));
        header =
            header.badge(ui::badge(status_label, tone)).actions(actions(&context, experiment, Some(&report)));
    }
    if let Some(hypothesis) = report.hypothesis.as_deref() {
        header = header.description(hypothesis);
    }
    let setup = match experiment {
        Some(experiment) => Box::pin(setup_card(&context, experiment, &report)).await,
        None => html! {},
    };
    let body = html! {
        (header)
        (phase_tabs(&context, &report))
        (period.picker(&context, LIFETIME))
        (caveats(&report))
        @if let Some(experiment) = experiment {
            div.columns { (result_card(&context, experiment, &report)) (setup) }
        } @else if has_ended {
            (ui::card("Result", html! {
                p.total { strong { (conclusion(&report, false).0) } }
                p.quiet { "The experiment has since been changed or archived." }
            }))
        } @else if report.groups.iter().any(|group| group.id == *id) {
            (ui::card("Against the control group", lift::effect(&context, &report, &report.groups)))
        } @else {
            (ui::notice(Tone::Info, "This experiment is archived. Its variants are no longer compared."))
        }
        (lift::table(&context, &Lift::all(&report, &report.groups), baseline))
        (groups(&context, &report, "Variant"))
        @if baseline.is_some() && !report.segments.is_empty() { (by_segment(&context, &report)) }
    };
    Ok(context.page(&title, MenuItem::Experiments, &body))
}

/// A tab for each phase, if there are several, and the dates of the reported one.
fn phase_tabs(context: &PageContext, report: &ResultsAnswer) -> Html {
    let selected = report.phases.iter().find(|phase| Some(phase.phase) == report.phase);
    let Some(selected) = selected.filter(|_| report.phases.len() > 1) else { return html! {} };
    let name = |number: u32| format!("Phase {number}");
    let links = Vec::from_iter(
        report.phases.iter().map(|phase| (name(phase.phase), format!("?phase={}", phase.phase))),
    );
    html! {
        (ui::tabs(&links, &name(selected.phase)))
        p.quiet {
            "Started " (context.formatter.timestamp(selected.started_at)) ", because " (selected.reason) ". "
            @if let Some(end) = selected.ended_at { "Ended " (context.formatter.timestamp(end)) ". " }
            "Each phase is counted separately."
        }
    }
}

/// The button that copies a variant's texts to the offers and stops the experiment. Omitted if both have already happened.
fn adopt_button(
    context: &PageContext,
    experiment: &Experiment,
    report: &ResultsAnswer,
    variant: &str,
    [text, class]: [&str; 2],
) -> Html {
    let is_done = !is_running(context, experiment, Some(report))
        && experiment.arms.iter().any(|arm| *arm.id == *variant && is_in_use(context, arm));
    let action = report_path("experiment", &experiment.id) + "/winner";
    html! { @if experiment.is_content_test() && context.may(Right::Draft) && !is_done {
        (context.button(&action, text, class, &[("variant", variant)]))
    } }
}

/// The value and note of the "Days still needed" figure.
fn days_needed(lifts: &[Lift<'_>], is_running: bool, has_winner: bool) -> (String, &'static str) {
    let undecided =
        Vec::from_iter(lifts.iter().filter(|comparison| comparison.verdict.kind == ResultWord::TooEarly));
    match undecided.iter().filter_map(|comparison| comparison.days_needed).min() {
        _ if has_winner || undecided.is_empty() && !lifts.is_empty() => ("None".to_owned(), "It is decided"),
        _ if !is_running => ("–".to_owned(), "It no longer runs"),
        None => ("Unknown".to_owned(), "Too few responses to estimate"),
        Some(366..) => ("Over 365".to_owned(), "Test a larger change, or on more customers"),
        Some(days) => (format!("About {days}"), "If traffic and the difference stay as they are"),
    }
}

fn result_card(context: &PageContext, experiment: &Experiment, report: &ResultsAnswer) -> Html {
    let is_running = is_running(context, experiment, Some(report));
    let (headline, _, winner) = conclusion(report, is_running);
    let breaches = breaches(report);
    let lifts = success_metric_lifts(report, &report.groups);
    let baseline = id_label(report.against.as_deref().unwrap_or_default());
    let bar = |name: String, comparison: &Lift<'_>, value: f64| (name, value, comparison.format_value(value));
    let first =
        lifts.first().map(|comparison| bar(baseline.clone(), comparison, comparison.baseline_value()));
    let bars =
        Vec::from_iter(first.into_iter().chain(
            lifts.iter().map(|comparison| bar(id_label(comparison.group), comparison, comparison.value)),
        ));
    let (days, days_note) = days_needed(&lifts, is_running, winner.is_some());
    let customers = report.groups.iter().map(|group| group.customers).sum();
    let action = html! { @if let Some(winner) = winner {
        (adopt_button(context, experiment, report, winner, ["Use the winner", "primary"]))
    } };
    let body = html! {
        @if report.groups.iter().any(|group| group.fair == Some(false)) { (ui::notice(Tone::Warn, SAMPLE_RATIO_WARNING)) }
        p.total { strong { (headline) } }
        @for comparison in lifts.iter().filter(|comparison| comparison.verdict.kind != ResultWord::TooEarly) {
            p {
                (comparison.verdict.badge()) " " (comparison.title) ": " strong { (comparison.format_difference(comparison.lift)) } " in " bdi { (id_label(comparison.group)) }
                " against " bdi { (baseline) } "."
                @if let Some(plain) = comparison.plain { " Unadjusted: " (comparison.format_difference(plain.estimate)) "." }
            }
        }
        @if lifts.is_empty() { p.quiet { "No customer has reached the success metric yet." } } @else { (ui::bars(&bars)) }
        div.figures.within {
            (ui::figure("Days still needed", days, days_note))
            (ui::figure("Customers", format_count(customers), format!("In {}", pluralize(experiment.arms.len() as u64, "variant"))))
        }
        @if !report.guardrails.is_empty() { h3 { "Guardrails" } }
        @for id in &report.guardrails {
            @let mut metric_breaches = breaches.iter().filter(|comparison| *comparison.metric == **id).peekable();
            @if metric_breaches.peek().is_none() { p { (ui::badge("No harm seen", Tone::Good)) " " (id_label(id)) } }
            @for breach in metric_breaches {
                p {
                    (ui::badge("Harmed", Tone::Bad)) " " (breach.title) ": " strong { (breach.format_difference(breach.lift)) }
                    " in " bdi { (id_label(breach.group)) } "."
                }
            }
        }
        (lift::method(context, report.adjusted_by.as_deref(), None, false))
        @if let Some(reason) = report.stopped.as_deref() { p.quiet { "Stopped: " bdi { (reason) } "." } }
    };
    ui::card_with("Result", action, body)
}

async fn setup_card(context: &PageContext, experiment: &Experiment, report: &ResultsAnswer) -> Html {
    let share = experiment.ramp_buckets as f64 / BUCKETS as f64;
    let audience_rule = experiment.segment.as_ref().map_or("", |rule| rule.text());
    let stop = STOP_RULES.iter().find(|rule| rule.0 == experiment.stop).map_or("", |rule| rule.2);
    let mut properties = vec![
        (
            "Success metric",
            html! { (id_label(experiment.kpi.as_deref().unwrap_or("accepted"))) ", " (experiment.measure.as_str()) },
        ),
        ("Audience", html! { (crate::rules::sentence(context, audience_rule)) }),
        ("Taking part", html! { (percent(share)) }),
        ("Stops automatically", html! { (stop) }),
    ];
    properties.extend(
        experiment.until.map(|until| ("Ends", context.formatter.timestamp(node_api::time::Time(until)))),
    );
    let mut previews = Vec::new();
    for arm in &experiment.arms {
        previews.push(arm_previews(context, experiment, arm).await);
    }
    let body = html! {
        (ui::properties(&properties))
        @for (arm, previews) in experiment.arms.iter().zip(&previews) {
            h3 { bdi { (id_label(&arm.id)) } span.quiet { " " (percent(experiment.share_of(&arm.id).unwrap_or(0.0))) } }
            (previews)
            @if !arm.levers.is_empty() || !arm.list.is_empty() || arm.explore.is_some() {
                p.quiet { "Ranks offers differently." }
            } @else if arm.content.is_empty() {
                p.quiet { "As without the experiment." }
            } @else if is_in_use(context, arm) {
                (ui::badge("Now the offer's text", Tone::Good))
            } @else {
                (adopt_button(context, experiment, report, &arm.id, ["Use this text", "small"]))
            }
        }
    };
    ui::card("Setup", body)
}

/// An arm's texts. One without any shows those that the others replace, unless one of them has been adopted since.
async fn arm_previews(context: &PageContext, experiment: &Experiment, arm: &ExperimentArm) -> Html {
    let variants = || experiment.arms.iter().filter(|arm| !arm.content.is_empty());
    let shown = match variants().next() {
        Some(variant) if arm.content.is_empty() && !variants().any(|arm| is_in_use(context, arm)) => variant,
        _ => arm,
    };

    let mut previews = Vec::new();
    for text in tested_text::arm_texts(shown).iter().filter(|_| context.may(Right::SeePlaybooks)) {
        let channel_id = tested_text::channel(context, text.key, text.channel);
        let request = MessagePreview {
            offer: text.key.into(),
            language: text.language.map(Into::into),
            arm: Some(format!("{}/{}", experiment.id, arm.id).into()),
            ..MessagePreview::default()
        };
        let preview = message::in_channel(context, &request, channel_id).await;
        previews.push(html! {
            (message::entry(channel_id, text.language, &preview))
            p.small { (tested_text::link(context, text.key)) }
        });
    }
    html! { @for preview in previews { (preview) } }
}

fn by_segment(context: &PageContext, report: &ResultsAnswer) -> Html {
    let segment_lifts =
        |(id, groups)| success_metric_lifts(report, groups).into_iter().map(move |lift| (id, lift));
    let rows = Vec::from_iter(
        report.segments.iter().map(|(id, groups)| (id.as_str(), &groups[..])).flat_map(segment_lifts),
    );
    let customers = |id: &str| report.segments[id].iter().map(|group| group.customers).sum::<u64>();
    Table::new("segments", &rows)
        .title("Success metric by segment")
        .column("Segment", |(id, _)| {
            Cell::text(segment_name(context, id)).note(format!("{} customers", format_count(customers(id))))
        })
        .column("Variant", |(_, comparison)| Cell::text(id_label(comparison.group)))
        .column("Difference", |(_, comparison)| comparison.difference_cell())
        .column("95 % interval of the difference", |(_, comparison)| comparison.interval_cell())
        .column("Verdict", |(_, comparison)| Cell::badge(comparison.verdict.status()))
        .render(context)
}

/// `POST /console/experiments/id/{id}/stop` and `/archive`
pub(super) async fn end(
    context: PageContext,
    path: web::Path<ActionPath>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let ActionPath { id, verb } = path.into_inner();
    let form = context.read_form(payload).await?;
    let mut item = change::item(&context, Some(&form), "experiments", &id).await?;
    item["enabled"] = false.into();
    let (edit, return_path) = match verb.as_str() {
        "stop" => (ItemEdit::replace("experiments", &id, item), report_path("experiment", &id)),
        _ => (ItemEdit::remove("experiments", &id), MenuItem::Experiments.path()),
    };
    let summary = format!("{} the experiment {}", id_label(&verb), id_label(&id));
    change::submit_or_fail(&context, &form, Change { summary, edits: vec![edit], success_path: return_path })
        .await
}
