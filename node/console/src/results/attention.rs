//! "Needs attention" on Home.

use crate::formatting::{capitalize, format_count};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use maud::{Markup, html};
use node_api::attention::{AttentionAnswer, AttentionItem};
use node_web::access::rights::Right;

/// Empty if there is no problem.
pub(super) async fn section(context: &PageContext) -> Markup {
    if context.formatter.playbook().is_none() {
        return html! {};
    }
    let items = match context.api.get::<AttentionAnswer>("/v1/attention").await {
        Ok(report) if report.items.is_empty() => return html! {},
        Ok(report) => report.items,
        Err(error) => return error_notice("The list of problems", &error),
    };
    Table::new("attention", &items)
        .title("Needs attention")
        .without_download()
        .column("Programme", |item| subject_cell(context, item))
        .column("In the last 7 days", |item| Cell::text(capitalize(&item.problem(format_count))))
        .render(context)
}

fn subject_cell(context: &PageContext, item: &AttentionItem) -> Cell {
    let subject = capitalize(&item.subject());
    match &*item.kind {
        "campaign" => Cell::link(subject, crate::campaigns::path(&item.id)),
        "journey" if context.may(Right::SeePlaybooks) => {
            Cell::link(subject, crate::playbook::journey_path(&item.id))
        }
        _ => Cell::text(subject),
    }
}
