//! Reports with a row for each offer, campaign, journey, segment or audience.

use super::lift::net_columns;
use super::period::{CALENDAR, Period, RECENT};
use super::recent::{Figures, REPORTS_MAX, reports};
use super::report::{is_audience, programme_days, programme_report, segment_name};
use super::{activity, label, load_kpis, report_path, reports_header};
use crate::api_client::ApiError;
use crate::layout::{MenuItem, error_notice};
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui;
use actix_web::{HttpResponse, web};
use engine::customer::results::OPTIMISED;
use maud::{Markup, html};
use node_api::campaign::CampaignsAnswer;
use node_api::report::{GroupAnswer, KpiAnswer, NetValueAnswer};
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use std::cmp::Reverse;

type Body = Result<Markup, ApiError>;

fn page(
    context: &PageContext,
    tab: &str,
    choices: &[&'static str],
    body: Body,
) -> Result<HttpResponse, ApiError> {
    let body = match body {
        Err(error) if error.is_forbidden() => return Err(error),
        body => body.unwrap_or_else(|error| error_notice("The report", &error)),
    };
    let picker = Period::from_query(context, choices).picker(context, choices);
    let body = html! { (reports_header(context, tab)) (picker) (body) };
    Ok(context.page(&format!("Reports: {tab}"), MenuItem::Reports, &body))
}

/// `GET /console/reports/offers`
pub(super) async fn offers(context: PageContext) -> Result<HttpResponse, ApiError> {
    let body = async {
        let mut offers = load_kpis(&context, &Period::from_query(&context, RECENT), "offer").await?.items;
        offers.retain(activity::is_active);
        offers.sort_by_key(|row| Reverse(row.offered));
        let query = Period::query(&context);
        let name =
            |row: &KpiAnswer| match context.formatter.playbook().and_then(|playbook| playbook.offer(&row.id))
            {
                None if row.offered == 0 => Cell::text(label(&row.id)).note("Messages without an offer"),
                _ => activity::offer_cell(&context, row, &query),
            };
        let table = Table::new("offers", &offers).search("Search offers").column("Offer", name);
        let table = activity::columns(table, &context).empty(activity::empty_state()).render(&context);
        let use_cases = context.formatter.playbook().into_iter().flat_map(|playbook| &playbook.use_cases);
        let use_cases = Vec::from_iter(use_cases.map(|use_case| (&*use_case.id, label(&use_case.id))));
        Ok(
            html! { (table) @if !use_cases.is_empty() { (comparison_table(&context, "use_case", &use_cases).await?) } },
        )
    };
    page(&context, "Offers", RECENT, body.await)
}

/// `GET /console/reports/campaigns`: the runs, newest first, and the entries of the calendar.
pub(super) async fn campaigns(context: PageContext) -> Result<HttpResponse, ApiError> {
    let body = async {
        let runs: CampaignsAnswer = context.api.get("/v1/campaigns").await?;
        let calendar = context.formatter.playbook().into_iter().flat_map(|playbook| &playbook.calendar);
        let mut items =
            Vec::from_iter(runs.campaigns.iter().map(|run| (&*run.run, crate::campaigns::title(run))));
        items.extend(calendar.map(|entry| (&*entry.id, label(&entry.id))));
        comparison_table(&context, "campaign", &items).await
    };
    page(&context, "Campaigns", RECENT, body.await)
}

/// `GET /console/reports/journeys`
pub(super) async fn journeys(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Report)?;
    let journeys = context.formatter.playbook().into_iter().flat_map(|playbook| playbook.journeys.iter());
    let items = Vec::from_iter(journeys.map(|journey| (&*journey.id, label(&journey.id))));
    page(&context, "Journeys", RECENT, comparison_table(&context, "journey", &items).await)
}

fn treated_net(groups: &[GroupAnswer]) -> Option<NetValueAnswer> {
    groups.iter().find(|group| group.id == OPTIMISED)?.net_value.clone()
}

/// A table of items, given by id and title, that each have a report against a control group.
async fn comparison_table(context: &PageContext, kind: &str, items: &[(&str, String)]) -> Body {
    let ids = Vec::from_iter(items.iter().map(|(id, _)| *id));
    let reports = reports(context, kind, &ids, &Period::from_query(context, RECENT)).await?;
    let query = Period::query(context);
    let noun = label(kind);
    let mut rows = Vec::from_iter(items.iter().map(|(id, title)| {
        let report = reports.get(*id);
        (*id, title, report.map(Figures::from_report), report.and_then(|report| treated_net(&report.groups)))
    }));
    rows.sort_by_key(|row| row.2.is_none());
    let count = |figures: &Option<Figures>, select: fn(&Figures) -> u64| {
        figures.as_ref().map(select).map_or_else(Cell::none, Cell::count)
    };
    let table = Table::new(kind, &rows)
        .search(&format!("Search {}s", noun.to_lowercase()))
        .column(&noun, |row| {
            let notes = reports.get(row.0).into_iter().flat_map(|report| {
                [
                    report.covers_all_marketing.then_some("Net value of all marketing"),
                    report.legacy.then_some("Legacy counts"),
                ]
            });
            Cell::link(row.1, report_path(kind, row.0) + &query)
                .note(Vec::from_iter(notes.flatten()).join(" · "))
        })
        .column("Customers", |row| count(&row.2, |figures| figures.reached))
        .column("Sent", |row| count(&row.2, |figures| figures.sent))
        .column("Accepted", |row| count(&row.2, |figures| figures.accepted))
        .column("Cost", |row| Cell::money(&context.formatter, row.2.as_ref().map(|figures| figures.cost)));
    Ok(html! {
        (net_columns(table, context, |row| row.3.as_ref()).empty(activity::empty_state()).render(context))
        p.quiet.small {
            "Customers first reached in this period, and what came of them since. A comparison with the universal "
            "control group includes all other marketing, so the net values of rows must not be added up."
            @if items.len() > REPORTS_MAX { " Only the first " (REPORTS_MAX) " have figures here; open the others." }
        }
    })
}

/// `GET /console/reports/segments` and `/audiences`. An audience is counted by the segment of the same id.
pub(super) async fn segments(
    context: PageContext,
    kind: web::Path<String>,
) -> Result<HttpResponse, ApiError> {
    let tab = label(&kind);
    let is_audiences_tab = *kind == "audiences";
    let body = async {
        let period = Period::from_query(&context, CALENDAR);
        let activity = load_kpis(&context, &period, "segment").await?;
        let report = programme_report(&context, &period).await?;
        let declared =
            context.formatter.playbook().into_iter().flat_map(|playbook| &playbook.results.segments);
        let ids =
            declared.map(|segment| &*segment.id).filter(|id| is_audience(&context, id) == is_audiences_tab);
        let rows = Vec::from_iter(ids.map(|id| {
            let figures = activity.items.iter().find(|row| row.id == id).cloned().unwrap_or_default();
            (id, figures, report.as_ref().and_then(|report| treated_net(report.segments.get(id)?)))
        }));
        let query = Period::query(&context).replacen('?', "&", 1);
        let link = |id: &str| format!("{CONSOLE_PREFIX}/reports?segment={}{query}", encode(id));
        let hint = if is_audiences_tab {
            "Open an audience and choose “Track in reports”. It is counted from then on."
        } else {
            "Segments are declared in the playbook, and counted from then on."
        };
        let table = Table::new(&kind, &rows)
            .column(tab.trim_end_matches('s'), |row| Cell::link(segment_name(&context, row.0), link(row.0)))
            .column("Impressions", |row| Cell::count(row.1.funnel.impressions))
            .column("Accepted", |row| Cell::count(row.1.accepted))
            .column("Acceptance rate", |row| activity::rate_cell(&row.1))
            .empty(ui::empty(&format!("No {kind} in reports"), hint, ""));
        Ok(html! {
            (net_columns(table, &context, |row| row.2.as_ref()).render(&context))
            @if let Some(report) = report.as_ref().filter(|_| !rows.is_empty()) {
                p.quiet.small { "Net values cover " (programme_days(report)) ". Rows may overlap. " (hint) }
            }
        })
    };
    let body = body.await;
    page(&context, &tab, CALENDAR, body)
}
