//! The report of the whole programme, and that of one offer, campaign, journey or use case.

use super::lift::{self, Lift};
use super::period::{CALENDAR, LIFETIME, Period, days_name};
use super::{activity, label, load_kpis, load_report, reports_header};
use crate::api_client::ApiError;
use crate::audience;
use crate::formatting::{format_number, humanize};
use crate::layout::{MenuItem, error_notice};
use crate::page_context::Visit;
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use actix_web::{HttpResponse, web};
use engine::customer::results::OPTIMISED;
use futures_util::future::join3;
use maud::{Markup, html};
use node_api::campaign::CampaignAnswer;
use node_api::report::{GroupAnswer, ResultsAnswer};
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;

/// `GET /console/reports`
pub(super) async fn programme(visit: Visit) -> Result<HttpResponse, ApiError> {
    visit.require(Right::Report)?;
    let (query, period) = (visit.query(), Period::read(&visit, CALENDAR));
    let segment = Some(query.text("segment")).filter(|id| !id.is_empty());
    let by = if segment.is_some() { "segment" } else { "channel" };
    let (report, days, parts) = join3(
        programme_report(&visit, &period),
        load_kpis(&visit, &period, "day"),
        load_kpis(&visit, &period, by),
    )
    .await;
    let declared = visit.formatter.playbook().into_iter().flat_map(|playbook| &playbook.results.segments);
    let mut choices = vec![(String::new(), "All customers".to_owned())];
    choices.extend(declared.map(|one| (one.id.to_string(), segment_name(&visit, &one.id))));
    let body = html! {
        (reports_header(&visit, "Programme"))
        (period.picker(&visit, CALENDAR))
        @if choices.len() > 1 {
            form.report-filters data-auto {
                @for name in ["period", "from", "to"] {
                    @if query.has(name) { input type="hidden" name=(name) value=(query.text(name)); }
                }
                (query.field("segment", "Audience").select(choices))
                button.no-js { "Show" }
            }
        }
        @match (report, days, parts) {
            (Err(why), ..) | (_, Err(why), _) | (.., Err(why)) => { (error_notice("The report", &why)) }
            (Ok(report), Ok(days), Ok(parts)) => {
                @if let Some(report) = &report { (programme_effect(&visit, report, segment)) }
                @if let Some(segment) = segment {
                    @let rows = Vec::from_iter(parts.items.into_iter().filter(|one| one.id == segment));
                    @let name = segment_name(&visit, segment);
                    @let table = Table::new("activity", &rows).column("Activity", |_| Cell::text(&name));
                    (activity::columns(table, &visit).empty(activity::empty_state()).show(&visit))
                    @for row in &rows { (activity::outcomes(&visit, row)) }
                } @else {
                    (activity::drifts(&visit, &days))
                    (activity::outcomes(&visit, &days.total))
                    (activity::by_channel(&visit, parts.items))
                    @if !days.items.is_empty() { (activity::trend(&days.items, [&days.from, &days.to])) }
                    (activity::by_day(&visit, &days.items))
                }
            }
        }
    };
    Ok(visit.page("Reports", MenuItem::Reports, &body))
}

/// The report of the universal holdout, if there is one.
pub(super) async fn programme_report(
    visit: &Visit,
    period: &Period,
) -> Result<Option<ResultsAnswer>, ApiError> {
    let mut holdouts = visit.formatter.playbook().into_iter().flat_map(|playbook| &playbook.holdouts);
    let Some(holdout) = holdouts.find(|holdout| holdout.matches.is_none()) else { return Ok(None) };
    load_report(visit, "experiment", &holdout.id, period).await.map(Some)
}

/// The days of the programme's report: a whole calendar period, whichever days were requested.
pub(super) fn programme_days(report: &ResultsAnswer) -> String {
    let days = report.from.as_deref().zip(report.to.as_deref());
    days.map_or_else(|| "all time".to_owned(), |(from, to)| days_name(from, to))
}

fn programme_effect(visit: &Visit, report: &ResultsAnswer, segment: Option<&str>) -> Markup {
    let groups =
        segment.map_or(&report.groups[..], |id| report.segments.get(id).map_or(&[][..], |groups| groups));
    let who = segment.map_or_else(|| "All customers".to_owned(), |id| segment_name(visit, id));
    let title = format!("{who} against the control group, {}", programme_days(report));
    html! {
        (caveats(report))
        (ui::card(&title, lift::effect(visit, report, groups)))
        (lift::table(visit, &Lift::all(report, groups), None))
    }
}

pub(super) fn segment_name(visit: &Visit, id: &str) -> String {
    if is_audience(visit, id) { audience::title(visit, id) } else { label(id) }
}

pub(super) fn is_audience(visit: &Visit, id: &str) -> bool {
    visit.formatter.playbook().is_some_and(|playbook| playbook.audiences.contains_key(id))
}

#[derive(serde::Deserialize)]
pub(super) struct ReportPath {
    kind: String,
    id: String,
}

/// `GET /console/reports/{kind}s/id/{id}`
pub(super) async fn show(visit: Visit, path: web::Path<ReportPath>) -> Result<HttpResponse, ApiError> {
    let (kind, id, period) = (path.kind.replace('-', "_"), &path.id, Period::read(&visit, LIFETIME));
    let (title, tab) = match kind.as_str() {
        "offer" => (visit.formatter.offer(id), "offers"),
        "campaign" => {
            let run = visit.api.get::<CampaignAnswer>(&format!("/v1/campaigns/{}", encode(id))).await;
            (run.map_or_else(|_| label(id), |run| crate::campaigns::title(&run)), "campaigns")
        }
        "journey" => (label(id), "journeys"),
        _ => (label(id), "offers"),
    };
    let report = match load_report(&visit, &kind, id, &period).await {
        // A run has no report until it reaches somebody.
        Err(why) if why.status == 404 && (kind == "campaign" || period.key != "all-time") => None,
        Err(why) if why.status != 400 => return Err(why),
        report => Some(report),
    };
    let about = format!(
        "Report of the {}. Customers count on the day on which it first reached them.",
        humanize(&kind)
    );
    let body = html! {
        (Header::new(&title).back("Reports", &format!("{CONSOLE_PREFIX}/reports/{tab}")).about(about))
        (period.picker(&visit, LIFETIME))
        @match &report {
            Some(Err(why)) => { (error_notice("The report", why)) }
            Some(Ok(report)) if !report.groups.is_empty() => {
                (caveats(report))
                (ui::card("Against the control group", lift::effect(&visit, report, &report.groups)))
                (lift::table(&visit, &Lift::all(report, &report.groups), None))
                (ui::card("Funnel", lift::funnel_of(report)))
                (groups(&visit, report, "Group"))
                (by_segment(&visit, report))
                p.quiet.small { "Counted until " (visit.formatter.timestamp(report.counted_until)) "." }
            }
            _ => { (ui::card("", activity::empty_state())) }
        }
    };
    Ok(visit.page(&title, MenuItem::Reports, &body))
}

/// What limits the whole report.
pub(super) fn caveats(report: &ResultsAnswer) -> Markup {
    let is_caveat = |text: &&String| ["Some ", "It leads "].iter().any(|start| text.starts_with(start));
    html! { @for text in report.told.iter().filter(is_caveat) { (ui::notice(Tone::Warn, text)) } }
}

/// The groups of a report, or the variants of an experiment.
pub(super) fn groups(visit: &Visit, report: &ResultsAnswer, noun: &str) -> Markup {
    let name = |group: &GroupAnswer| match group.id.as_str() {
        id if report.measure.is_some() => Cell::text(label(id)),
        OPTIMISED => Cell::text("With marketing").note("Compared with the control group"),
        "test" => Cell::text("Exploration").note("Offered at random, to learn"),
        "listed" => Cell::text("Lower in the list").note("Responded although another offer led"),
        "follow_up" => Cell::text("Follow-up").note("Offered only after earlier marketing"),
        id if *report.kind == *"experiment" => Cell::text(label(id)),
        id => Cell::text("Control group").note(label(id)),
    };
    let value = format!("Expected value ({})", report.kpi.as_deref().unwrap_or_default());
    Table::new("groups", &report.groups)
        .title(&format!("{noun}s"))
        .column(noun, name)
        .column("Customers", |group| Cell::count(group.customers))
        .column("Clicked", |group| Cell::count(group.clicked))
        .column("Accepted", |group| Cell::count(group.accepted))
        .column(&value, |group| Cell::number(group.value, format_number(group.value)))
        .column("Cost", |group| Cell::money(&visit.formatter, group.cost))
        .show(visit)
}

fn by_segment(visit: &Visit, report: &ResultsAnswer) -> Markup {
    let segments = report.segments.iter();
    let rows = Vec::from_iter(
        segments.filter_map(|(id, groups)| Some((id, groups.iter().find(|one| one.id == OPTIMISED)?))),
    );
    if rows.is_empty() {
        return html! {};
    }
    let table = Table::new("segments", &rows)
        .title("By segment and audience")
        .column("Segment", |(id, _)| Cell::text(segment_name(visit, id)))
        .column("Customers", |(_, group)| Cell::count(group.customers))
        .column("Accepted", |(_, group)| Cell::count(group.accepted));
    let table = lift::net_columns(table, visit, |(_, group)| group.net_value.as_ref()).show(visit);
    lift::folded(visit, "segments", "Segments and audiences, with intervals", &table)
}
