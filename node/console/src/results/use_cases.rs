//! The table of use cases, below the list of offers.

use super::counted::Figures;
use super::goal::ListResults;
use super::period::{Period, RECENT};
use super::recent::reports;
use super::report_path;
use crate::formatting::id_label;
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use maud::{Html, html};
use node_web::access::rights::Right;

/// Empty if the playbook has no use cases, or the user may not read reports.
pub async fn use_case_table(context: &PageContext) -> Html {
    let use_cases = context.formatter.playbook().into_iter().flat_map(|playbook| &playbook.use_cases);
    let ids = Vec::from_iter(use_cases.map(|use_case| &*use_case.id));
    if ids.is_empty() || !context.may(Right::Report) {
        return html! {};
    }
    let reports = match reports(context, "use_case", &ids, &Period::from_query(context, RECENT)).await {
        Ok(reports) => reports,
        Err(error) => return error_notice("The use cases", &error),
    };
    let results = ListResults::load(context, "use_case", ids.iter().map(|id| (*id, None)).collect()).await;
    let figures = |id: &str| reports.get(id).map(Figures::from_report);
    let count =
        |id: &str, select: fn(Figures) -> u64| figures(id).map(select).map_or_else(Cell::none, Cell::count);
    let query = Period::query(context);
    let table = Table::new("use_case", &ids)
        .title("Use cases")
        .column("Use case", |id| Cell::link(id_label(id), report_path("use_case", id) + &query))
        .column("Customers first reached", |id| count(id, |figures| figures.reached))
        .column("Sent", |id| count(id, |figures| figures.sent))
        .column("Clicked", |id| count(id, |figures| figures.clicked))
        .shown_if_any(|id| figures(id).is_some_and(|figures| figures.clicked > 0))
        .column("Accepted", |id| count(id, |figures| figures.accepted))
        .column("Cost", |id| Cell::money(&context.formatter, figures(id).map(|figures| figures.cost)));
    results.uplift_column(table, context, |id| id).render(context)
}
