//! Reports with a row for each offer, campaign, journey, segment or audience.

use super::lift::net_columns;
use super::period::{CALENDAR, Period, RECENT};
use super::recent::{Figures, REPORTS_MAX, reports};
use super::report::{is_audience, programme_days, programme_report, segment_name};
use super::{activity, label, load_kpis, report_path, reports_header};
use crate::api_client::ApiError;
use crate::layout::{MenuItem, error_notice};
use crate::page_context::Visit;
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

fn page(visit: &Visit, tab: &str, choices: &[&'static str], body: Body) -> Result<HttpResponse, ApiError> {
    let body = match body {
        Err(why) if why.is_forbidden() => return Err(why),
        body => body.unwrap_or_else(|why| error_notice("The report", &why)),
    };
    let picker = Period::read(visit, choices).picker(visit, choices);
    let body = html! { (reports_header(visit, tab)) (picker) (body) };
    Ok(visit.page(&format!("Reports: {tab}"), MenuItem::Reports, &body))
}

/// `GET /console/reports/offers`
pub(super) async fn offers(visit: Visit) -> Result<HttpResponse, ApiError> {
    let body = async {
        let mut offers = load_kpis(&visit, &Period::read(&visit, RECENT), "offer").await?.items;
        offers.retain(activity::is_active);
        offers.sort_by_key(|one| Reverse(one.offered));
        let query = Period::query(&visit);
        let name =
            |one: &KpiAnswer| match visit.formatter.playbook().and_then(|playbook| playbook.offer(&one.id)) {
                None if one.offered == 0 => Cell::text(label(&one.id)).note("Messages without an offer"),
                _ => activity::offer_cell(&visit, one, &query),
            };
        let table = Table::new("offers", &offers).search("Search offers").column("Offer", name);
        let table = activity::columns(table, &visit).empty(activity::empty_state()).show(&visit);
        let use_cases = visit.formatter.playbook().into_iter().flat_map(|playbook| &playbook.use_cases);
        let use_cases = Vec::from_iter(use_cases.map(|one| (&*one.id, label(&one.id))));
        Ok(html! { (table) @if !use_cases.is_empty() { (compared(&visit, "use_case", &use_cases).await?) } })
    };
    page(&visit, "Offers", RECENT, body.await)
}

/// `GET /console/reports/campaigns`: the runs, newest first, and the entries of the calendar.
pub(super) async fn campaigns(visit: Visit) -> Result<HttpResponse, ApiError> {
    let body = async {
        let runs: CampaignsAnswer = visit.api.get("/v1/campaigns").await?;
        let calendar = visit.formatter.playbook().into_iter().flat_map(|playbook| &playbook.calendar);
        let mut all =
            Vec::from_iter(runs.campaigns.iter().map(|run| (&*run.run, crate::campaigns::title(run))));
        all.extend(calendar.map(|entry| (&*entry.id, label(&entry.id))));
        compared(&visit, "campaign", &all).await
    };
    page(&visit, "Campaigns", RECENT, body.await)
}

/// `GET /console/reports/journeys`
pub(super) async fn journeys(visit: Visit) -> Result<HttpResponse, ApiError> {
    visit.require(Right::Report)?;
    let journeys = visit.formatter.playbook().into_iter().flat_map(|playbook| playbook.journeys.iter());
    let all = Vec::from_iter(journeys.map(|one| (&*one.id, label(&one.id))));
    page(&visit, "Journeys", RECENT, compared(&visit, "journey", &all).await)
}

fn treated_net(groups: &[GroupAnswer]) -> Option<NetValueAnswer> {
    groups.iter().find(|group| group.id == OPTIMISED)?.net_value.clone()
}

/// A table of items, given by id and title, that each have a report against a control group.
async fn compared(visit: &Visit, kind: &str, items: &[(&str, String)]) -> Body {
    let ids = Vec::from_iter(items.iter().map(|(id, _)| *id));
    let reports = reports(visit, kind, &ids, &Period::read(visit, RECENT)).await?;
    let (query, noun) = (Period::query(visit), label(kind));
    let mut rows = Vec::from_iter(items.iter().map(|(id, title)| {
        let report = reports.get(*id);
        (*id, title, report.map(Figures::of_report), report.and_then(|report| treated_net(&report.groups)))
    }));
    rows.sort_by_key(|row| row.2.is_none());
    let count = |figures: &Option<Figures>, of: fn(&Figures) -> u64| {
        figures.as_ref().map(of).map_or_else(Cell::none, Cell::count)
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
        .column("Cost", |row| Cell::money(&visit.formatter, row.2.as_ref().map(|figures| figures.cost)));
    Ok(html! {
        (net_columns(table, visit, |row| row.3.as_ref()).empty(activity::empty_state()).show(visit))
        p.quiet.small {
            "Customers first reached in this period, and what came of them since. A comparison with the universal "
            "control group includes all other marketing, so the net values of rows must not be added up."
            @if items.len() > REPORTS_MAX { " Only the first " (REPORTS_MAX) " have figures here; open the others." }
        }
    })
}

/// `GET /console/reports/segments` and `/audiences`. An audience is counted by the segment of the same id.
pub(super) async fn segments(visit: Visit, kind: web::Path<String>) -> Result<HttpResponse, ApiError> {
    let (tab, of_audiences) = (label(&kind), *kind == "audiences");
    let body = async {
        let period = Period::read(&visit, CALENDAR);
        let (activity, report) =
            (load_kpis(&visit, &period, "segment").await?, programme_report(&visit, &period).await?);
        let declared = visit.formatter.playbook().into_iter().flat_map(|playbook| &playbook.results.segments);
        let ids = declared.map(|one| &*one.id).filter(|id| is_audience(&visit, id) == of_audiences);
        let rows = Vec::from_iter(ids.map(|id| {
            let figures = activity.items.iter().find(|one| one.id == id).cloned().unwrap_or_default();
            (id, figures, report.as_ref().and_then(|report| treated_net(report.segments.get(id)?)))
        }));
        let query = Period::query(&visit).replacen('?', "&", 1);
        let link = |id: &str| format!("{CONSOLE_PREFIX}/reports?segment={}{query}", encode(id));
        let hint = match of_audiences {
            true => "Open an audience and choose “Track in reports”. It is counted from then on.",
            false => "Segments are declared in the playbook, and counted from then on.",
        };
        let table = Table::new(&kind, &rows)
            .column(tab.trim_end_matches('s'), |row| Cell::link(segment_name(&visit, row.0), link(row.0)))
            .column("Impressions", |row| Cell::count(row.1.offered))
            .column("Accepted", |row| Cell::count(row.1.accepted))
            .column("Acceptance rate", |row| activity::rate_cell(&row.1))
            .empty(ui::empty(&format!("No {kind} in reports"), hint, ""));
        Ok(html! {
            (net_columns(table, &visit, |row| row.2.as_ref()).show(&visit))
            @if let Some(report) = report.as_ref().filter(|_| !rows.is_empty()) {
                p.quiet.small { "Net values cover " (programme_days(report)) ". Rows may overlap. " (hint) }
            }
        })
    };
    let body = body.await;
    page(&visit, &tab, CALENDAR, body)
}
