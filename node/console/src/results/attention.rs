//! "Needs attention" on Home.

use crate::formatting::{capitalize, format_count};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::playbook::offer_path;
use crate::table::{Cell, Table};
use crate::ui;
use maud::{Markup, html};
use node_api::attention::{AttentionAnswer, AttentionItem, WORSE};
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
        .column("Problem", |item| Cell::text(capitalize(&item.problem(format_count))))
        .column("Next step", |item| Cell::markup("", action(context, item)))
        .shown_if_any(|item| !action(context, item).0.is_empty())
        .render(context)
}

fn action(context: &PageContext, item: &AttentionItem) -> Markup {
    match (&item.offer, &item.fall) {
        (Some(offer), Some(fall)) => super::why::button(context, offer, [&fall.from, &fall.to]),
        (Some(offer), None) => ui::link_button(&offer_path(offer), "Review the offer", "small"),
        (None, None) if item.reason == WORSE => {
            ui::link_button(&super::report_path(&item.kind, &item.id), "See the report", "small")
        }
        _ => html! {},
    }
}

fn subject_cell(context: &PageContext, item: &AttentionItem) -> Cell {
    let subject = capitalize(&item.subject());
    match &*item.kind {
        "campaign" => Cell::link(subject, crate::campaigns::path(&item.id)),
        "offer" if item.loss.is_some() || item.fall.is_some() => {
            Cell::link(context.formatter.offer(&item.id), offer_path(&item.id))
        }
        "journey" if context.may(Right::SeePlaybooks) => {
            Cell::link(subject, crate::playbook::journey_path(&item.id))
        }
        _ => Cell::text(subject),
    }
}
