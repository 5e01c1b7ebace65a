//! The life cycle: the size of each stage by month, and the moves between stages.

mod picture;

use super::reports_header;
use crate::api_client::ApiError;
use crate::formatting::capitalize;
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::stages::{StageFlow, StageMonth, StagesAnswer, StagesQuery};
use serde::Deserialize;

const PATH: &str = "/console/reports/stages";

#[derive(Deserialize)]
pub(super) struct MonthQuery {
    /// The month whose moves are shown. Default: all.
    month: Option<String>,
}

/// `GET /console/reports/stages`
pub(super) async fn show(
    context: PageContext,
    query: web::Query<MonthQuery>,
) -> Result<HttpResponse, ApiError> {
    let report: StagesAnswer = context.api.query("/v1/stages", &StagesQuery::default()).await?;
    let chosen = report.months.iter().find(|month| Some(&month.month) == query.month.as_ref());
    let flows = chosen.map_or(&report.flows, |month| &month.flows);

    let body = html! {
        (reports_header(&context, "Stages"))
        @if report.stages.is_empty() {
            (ui::empty("No life cycle", "A life cycle puts each customer into a stage, such as active or dormant.", ""))
        } @else if report.months.is_empty() {
            (ui::empty("Nothing counted yet", "The next daily round counts the stages.", ""))
        } @else {
            (ui::card("Customers by stage", picture::stocks(&report)))
            (stock_table(&context, &report))
            nav.periods aria-label="Month of the moves" {
                a href=(PATH) aria-current=[chosen.is_none().then_some("true")] { "All months" }
                @for month in &report.months {
                    @let is_chosen = chosen.is_some_and(|chosen| chosen.month == month.month);
                    a href=(format!("{PATH}?month={}", month.month)) aria-current=[is_chosen.then_some("true")] { (month.month) }
                }
            }
            @if !flows.is_empty() { (ui::card("Moves between stages", picture::flows(&report.stages, flows))) }
            (flow_table(&context, flows))
        }
    };
    Ok(context.page("Reports", MenuItem::Reports, &body))
}

fn stock_table(context: &PageContext, report: &StagesAnswer) -> Html {
    let counted = Vec::from_iter(report.months.iter().filter(|month| month.counted_on.is_some()).cloned());
    let labels = Vec::from_iter(report.stages.iter().map(|stage| label(stage)));
    let mut table = Table::new("stocks", &counted).column("At the end of", |month: &StageMonth| {
        Cell::text(month.counted_on.clone().unwrap_or_default())
    });
    for (ix, label) in labels.iter().enumerate() {
        table = table.column(label, move |month| Cell::count(month.customers.get(ix).copied().unwrap_or(0)));
    }
    table.render(context)
}

fn flow_table(context: &PageContext, flows: &[StageFlow]) -> Html {
    Table::new("moves", flows)
        .column("From", |flow| Cell::text(label(&flow.from)))
        .column("To", |flow| Cell::text(label(&flow.to)))
        .column("Moves", |flow| Cell::count(flow.moves))
        .empty(ui::empty("No moves", "Nobody has changed their stage in this time.", ""))
        .render(context)
}

fn label(stage: &str) -> String {
    capitalize(&stage.replace('_', " "))
}
