//! The report with a row for each tracked audience and each segment.

use super::lift::net_columns;
use super::period::{Period, WITH_WEEKS};
use super::report::{is_audience, programme_days, programme_report, segment_name};
use super::{activity, load_kpis, reports_header};
use crate::api_client::ApiError;
use crate::layout::{MenuItem, error_notice};
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui;
use actix_web::HttpResponse;
use engine::state::measurement::results::OPTIMISED;
use maud::{Html, html};
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;

const HINT: &str = "To add one, open an audience and choose “Track in reports”. It is counted from then on.";

/// `GET /console/reports/audiences`
pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Report)?;
    let period = Period::from_query(&context, WITH_WEEKS);
    let table = table(&context, &period).await.unwrap_or_else(|error| error_notice("The report", &error));
    let body =
        html! { (reports_header(&context, "Audiences")) (period.picker(&context, WITH_WEEKS)) (table) };
    Ok(context.page("Reports: Audiences", MenuItem::Reports, &body))
}

/// An audience is counted by the segment of the same id.
async fn table(context: &PageContext, period: &Period) -> Result<Html, ApiError> {
    let activity = load_kpis(context, period, "segment").await?;
    let report = programme_report(context, period).await?;
    let segments = context.formatter.playbook().into_iter().flat_map(|playbook| &playbook.results.segments);
    let rows = Vec::from_iter(segments.map(|segment| {
        let id = &*segment.id;
        let figures = activity.items.iter().find(|row| row.id == id).cloned().unwrap_or_default();
        let groups = report.as_ref().and_then(|report| report.segments.get(id));
        let treated = groups.into_iter().flatten().find(|group| group.id == OPTIMISED);
        (id, figures, treated.and_then(|group| group.net_value.clone()))
    }));
    let query = Period::query(context).replacen('?', "&", 1);
    let name = |id: &str| {
        Cell::link(
            segment_name(context, id),
            format!("{CONSOLE_PREFIX}/reports?segment={}{query}", encode(id)),
        )
        .note(if is_audience(context, id) { "" } else { "Segment" })
    };
    let table = Table::new("audiences", &rows)
        .column("Audience", |row| name(row.0))
        .column("Impressions", |row| Cell::count(row.1.funnel.impressions))
        .column("Accepted", |row| Cell::count(row.1.accepted))
        .column("Acceptance rate", |row| activity::rate_cell(&row.1))
        .empty(ui::empty("No audiences in reports", HINT, ""));
    Ok(html! {
        (net_columns(table, context, |row| row.2.as_ref()).render(context))
        @if let Some(report) = report.as_ref().filter(|_| !rows.is_empty()) {
            p.quiet.small { "Net values cover " (programme_days(report)) ". Rows may overlap. " (HINT) }
        }
    })
}
