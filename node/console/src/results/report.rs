//! The report of the whole programme, and that of one offer, campaign, journey or use case.

use super::counted::Figures;
use super::lift::{self, Lift};
use super::period::{LIFETIME, Period, WITH_WEEKS, format_day_range};
use super::trend::ComparedDays;
use super::uplift::Uplift;
use super::{activity, goal, load_kpis, load_previous, load_report, partners, programmes, reports_header};
use crate::api_client::ApiError;
use crate::audience;
use crate::formatting::{format_number, humanize, id_label, pluralize};
use crate::layout::{MenuItem, error_notice};
use crate::page_context::PageContext;
use crate::table::{Cell, Table, collapsible};
use crate::ui::{self, Header, Tone};
use actix_web::{HttpResponse, web};
use engine::state::measurement::results::OPTIMISED;
use futures_util::future::{join, join3};
use maud::{Html, html};
use node_api::campaign::CampaignAnswer;
use node_api::report::{Caveat, GroupAnswer, ResultsAnswer};
use node_api::url::encode;
use node_web::access::rights::Right;

const SHARED_CONTROL_WARNING: &str = "This control group also lacks other marketing, so the differences are not the effect of this \
                                      item alone, and must not be added up over items.";

const CAMPAIGN_GROUPS_NOTE: &str = "Both groups have everybody who was eligible, even if a cap, a rejection or an opt-out then excluded them. \
                                    Otherwise they would not be comparable. The campaign's own page counts those under that reason, so its \
                                    Sent and its control group are smaller.";

/// `GET /console/reports`
pub(super) async fn programme(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Report)?;
    let query = context.query();
    let period = Period::from_query(&context, WITH_WEEKS);
    let segment = Some(query.text("segment")).filter(|id| !id.is_empty());
    let group_by = if segment.is_some() { "segment" } else { "channel" };
    let (report, days, breakdown) = join3(
        programme_report(&context, &period),
        load_kpis(&context, &period, "day"),
        load_kpis(&context, &period, group_by),
    )
    .await;
    let previous = match &days {
        Ok(days) if segment.is_none() => load_previous(&context, None, &period, days).await,
        _ => None,
    };
    let splits = match segment {
        None => Box::pin(by_programme_and_partner(&context, &period)).await,
        Some(_) => html! {},
    };
    let declared = context.formatter.playbook().into_iter().flat_map(|playbook| &playbook.results.segments);
    let mut choices = vec![(String::new(), "All customers".to_owned())];
    choices.extend(declared.map(|segment| (segment.id.to_string(), segment_name(&context, &segment.id))));
    let body = html! {
        (reports_header(&context, "Programme"))
        (period.picker(&context, WITH_WEEKS))
        @if choices.len() > 1 {
            form.report-filters data-auto {
                @for name in ["period", "from", "to"] {
                    @if query.has(name) { input type="hidden" name=(name) value=(query.text(name)); }
                }
                (query.field("segment", "Audience").select(choices))
                button.no-js { "Show" }
            }
        }
        @match (report, days, breakdown) {
            (Err(error), ..) | (_, Err(error), _) | (.., Err(error)) => { (error_notice("The report", &error)) }
            (Ok(report), Ok(days), Ok(breakdown)) => {
                @let row = segment.map_or(Some(&days.total), |id| breakdown.items.iter().find(|row| row.id == id));
                @if let Some(figures) = row.map(Figures::from_kpis) {
                    (figures.tiles(&context, None, pluralize(figures.reached, "impression") + " in all channels", None))
                }
                @if let Some(compared) = previous.as_ref().and_then(|previous| ComparedDays::new(&context, &days, previous)) { (compared.sentence()) }
                @if let Some(report) = &report { (programme_effect(&context, report, segment, &period)) }
                @if let Some(segment) = segment {
                    @let rows = Vec::from_iter(breakdown.items.into_iter().filter(|row| row.id == segment));
                    @let name = segment_name(&context, segment);
                    @let table = Table::new("activity", &rows).column("Activity", |_| Cell::text(&name));
                    (activity::columns(table, &context).empty(activity::empty_state()).render(&context))
                    @for row in &rows { (activity::outcomes(&context, row)) }
                } @else {
                    (activity::drifts(&context, &days))
                    (activity::outcomes(&context, &days.total))
                    (activity::by_channel(&context, breakdown.items))
                    (splits)
                    @if !days.items.is_empty() { (activity::trend(&context, &days.items, [&days.from, &days.to])) }
                    (activity::by_day(&context, &days, None))
                }
            }
        }
    };
    Ok(context.page("Reports", MenuItem::Reports, &body))
}

async fn by_programme_and_partner(context: &PageContext, period: &Period) -> Html {
    let (origins, partners) =
        join(load_kpis(context, period, "origin"), partners::table(context, period)).await;
    let programmes = match origins {
        Ok(origins) => programmes::table(context, period, &origins.items).await,
        Err(error) => error_notice("The figures by programme", &error),
    };
    html! { (programmes) (partners) }
}

/// The report of the universal holdout, if there is one.
pub(super) async fn programme_report(
    context: &PageContext,
    period: &Period,
) -> Result<Option<ResultsAnswer>, ApiError> {
    let mut holdouts = context.formatter.playbook().into_iter().flat_map(|playbook| &playbook.holdouts);
    let Some(holdout) = holdouts.find(|holdout| holdout.matches.is_none()) else { return Ok(None) };
    // No calendar period contains days of two years, and the report would cover all time.
    let year = |day: &Option<String>| day.as_ref().and_then(|day| day.get(..4)).map(str::to_owned);
    let from =
        if period.to.is_none() || year(&period.from) == year(&period.to) { &period.from } else { &period.to };
    let period = Period { from: from.clone(), ..period.clone() };
    load_report(context, "experiment", &holdout.id, &period).await.map(Some)
}

/// The days of the programme's report: a whole calendar period, whichever days were requested.
pub(super) fn programme_days(report: &ResultsAnswer) -> String {
    let days = report.from.as_deref().zip(report.to.as_deref());
    days.map_or_else(|| "all time".to_owned(), |(from, to)| format_day_range(from, to))
}

fn programme_effect(
    context: &PageContext,
    report: &ResultsAnswer,
    segment: Option<&str>,
    period: &Period,
) -> Html {
    let groups =
        segment.map_or(&report.groups[..], |id| report.segments.get(id).map_or(&[][..], |groups| groups));
    let subject = segment.map_or_else(|| "All customers".to_owned(), |id| segment_name(context, id));
    let days = programme_days(report);
    let treated = Vec::from_iter(groups.iter().filter(|group| group.id == OPTIMISED));
    let net_value = Table::new("net-value", &treated).column("Period", |_| Cell::text(&days));

    html! {
        (caveats(report))
        @if period.from != report.from {
            (ui::notice(Tone::Info, format!("The control group is measured by month, quarter and year, so the next figures cover {days}.")))
        }
        (ui::card(&format!("{subject} against the control group, {days}"), lift::effect(context, report, groups)))
        @if context.query().has("csv") { (lift::net_columns(net_value, context, |group| group.net_value.as_ref()).render(context)) }
        (lift::table(context, &Lift::all(report, groups), None))
    }
}

pub(super) fn segment_name(context: &PageContext, id: &str) -> String {
    if is_audience(context, id) { audience::title(context, id) } else { id_label(id) }
}

pub(super) fn is_audience(context: &PageContext, id: &str) -> bool {
    context.formatter.playbook().is_some_and(|playbook| playbook.audiences.contains_key(id))
}

#[derive(serde::Deserialize)]
pub(super) struct ReportPath {
    kind: String,
    id: String,
}

/// `GET /console/reports/{kind}s/id/{id}`
pub(super) async fn show(
    context: PageContext,
    path: web::Path<ReportPath>,
) -> Result<HttpResponse, ApiError> {
    let kind = path.kind.replace('-', "_");
    let id = &path.id;
    let period = Period::from_query(&context, LIFETIME);
    let run = match kind.as_str() {
        "campaign" => context.api.get::<CampaignAnswer>(&format!("/v1/campaigns/{}", encode(id))).await.ok(),
        _ => None,
    };
    let (title, menu_item) = match kind.as_str() {
        "offer" => (context.formatter.offer(id), MenuItem::Offers),
        "campaign" => {
            (run.as_ref().map_or_else(|| id_label(id), crate::campaigns::title), MenuItem::Campaigns)
        }
        "journey" => (id_label(id), MenuItem::Journeys),
        _ => (id_label(id), MenuItem::Offers),
    };
    let uplift = match Uplift::load(&context, &kind, id, &period).await {
        // A run has no report until it reaches somebody.
        Err(error) if error.status == 404 && (kind == "campaign" || period.key != "all-time") => None,
        Err(error) if error.status != 400 => return Err(error),
        uplift => Some(uplift),
    };
    let description = format!(
        "Report of the {}. Customers count on the day on which it first reached them.",
        humanize(&kind)
    );
    let body = html! {
        (Header::new(&title).back_to(menu_item).description(description))
        (period.picker(&context, LIFETIME))
        @match &uplift {
            Some(Err(error)) => { (error_notice("The report", error)) }
            Some(Ok(uplift)) if !uplift.report.groups.is_empty() => {
                @let report = &uplift.report;
                (caveats(report))
                (goal::headline(&context, uplift, &html! {}))
                (uplift.section(&context))
                (groups(&context, report, "Group"))
                (comparisons(&context, uplift))
                p.quiet.small { "Counted until " (context.formatter.timestamp(report.counted_until)) "." }
            }
            _ => { (ui::card("", activity::empty_state())) }
        }
    };
    Ok(context.page(&title, menu_item, &body))
}

/// The collapsed comparisons by segment, and with a shared control group.
fn comparisons(context: &PageContext, uplift: &Uplift) -> Html {
    let report = &uplift.report;
    if !uplift.has_reached_anybody() {
        return html! {};
    }
    if uplift.has_own_control || report.against.is_none() {
        return by_segment(context, report);
    }
    let shared = html! {
        (ui::notice(Tone::Warn, SHARED_CONTROL_WARNING))
        (lift::metrics(context, &Lift::all(report, &report.groups), None))
        (by_segment(context, report))
    };
    collapsible(context, &["lift", "segments"], "Compared with a shared control group", &shared)
}

/// Warnings that apply to the whole report.
pub(super) fn caveats(report: &ResultsAnswer) -> Html {
    let caveats = report.told.iter().filter_map(|sentence| Caveat::parse(sentence));
    html! { @for caveat in caveats { (ui::notice(Tone::Warn, caveat.as_str())) } }
}

/// The groups of a report, or the variants of an experiment.
pub(super) fn groups(context: &PageContext, report: &ResultsAnswer, noun: &str) -> Html {
    let name = |group: &GroupAnswer| match group.id.as_str() {
        id if report.measure.is_some() => Cell::text(id_label(id)),
        OPTIMISED => Cell::text("With marketing").note("Compared with the control group"),
        "test" => Cell::text("Exploration").note("Offered at random, to learn"),
        "listed" => Cell::text("Lower in the list").note("Responded although another offer led"),
        "follow_up" => Cell::text("Follow-up").note("Offered only after earlier marketing"),
        id if *report.kind == *"experiment" => Cell::text(id_label(id)),
        id => Cell::text("Control group").note(id_label(id)),
    };
    let value = format!("Expected value ({})", report.kpi.as_deref().unwrap_or_default());
    Table::new("groups", &report.groups)
        .title(&format!("{noun}s"))
        .column(noun, name)
        .column(customers_title(report), |group| Cell::count(group.customers))
        .column("Clicked", |group| Cell::count(group.clicked))
        .shown_if_any(|group| group.clicked > 0)
        .column("Accepted", |group| Cell::count(group.accepted))
        .shown_if_any(|group| group.accepted > 0)
        .column(&value, |group| Cell::number(group.value, format_number(group.value)))
        .shown_if_any(|group| group.value != 0.0)
        .optional_count("Orders", |group| group.orders)
        .optional_count("Failed orders", |group| group.failed_orders)
        .column("Cost", |group| Cell::money(&context.formatter, group.cost))
        .with_total()
        .note(if *report.kind == *"campaign" { CAMPAIGN_GROUPS_NOTE } else { "" })
        .render(context)
}

fn customers_title(report: &ResultsAnswer) -> &'static str {
    if *report.kind == *"campaign" { "Customers, once per round" } else { "Customers" }
}

fn by_segment(context: &PageContext, report: &ResultsAnswer) -> Html {
    let segments = report.segments.iter();
    let rows = Vec::from_iter(
        segments.filter_map(|(id, groups)| Some((id, groups.iter().find(|group| group.id == OPTIMISED)?))),
    );
    if rows.is_empty() {
        return html! {};
    }
    let table = Table::new("segments", &rows)
        .title("By segment and audience")
        .column("Segment", |(id, _)| Cell::text(segment_name(context, id)))
        .column(customers_title(report), |(_, group)| Cell::count(group.customers))
        .column("Accepted", |(_, group)| Cell::count(group.accepted))
        .shown_if_any(|(_, group)| group.accepted > 0);
    let table = lift::net_columns(table, context, |(_, group)| group.net_value.as_ref())
        .note("A customer can be in several segments, so there is no total.")
        .render(context);
    collapsible(context, &["segments"], "Segments and audiences, with intervals", &table)
}
