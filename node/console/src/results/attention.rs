//! "Needs attention" on Home.

use crate::api_client::ApiError;
use crate::formatting::{capitalize, format_count};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::playbook::offer_path;
use crate::table::{Cell, Table};
use crate::ui;
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::attention::{AttentionAnswer, AttentionItem, LATE_EVENTS, STOPPED, WORSE};
use node_api::url::encode;
use node_web::access::rights::Right;

const PATH: &str = "/console/attention";

/// Empty if there is no problem.
pub(super) async fn section(context: &PageContext) -> Html {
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
        .shown_if_any(|item| !ui::is_empty(&action(context, item)))
        .render(context)
}

/// `POST /console/attention`: releases or discards a stopped file, or dismisses an unreadable state.
pub(crate) async fn settle_import(
    context: PageContext,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    let path = format!("/v1/imports/stopped/{}", encode(form.text("id")));
    let notice = if form.text("do") == "release" {
        context.api.send(Method::POST, &format!("{path}/release"), &()).await?;
        "The file is being imported."
    } else {
        context.api.send(Method::DELETE, &path, &()).await?;
        "It no longer needs attention."
    };
    Ok(context.redirect_with_notice("/console", notice))
}

fn action(context: &PageContext, item: &AttentionItem) -> Html {
    if let Some(import) = item.import.as_ref().filter(|_| item.reason != LATE_EVENTS) {
        let button = |verb, label| context.button(PATH, label, "small", &[("do", verb), ("id", &item.id)]);
        return html! {
            @if crate::import::require(context).is_ok() {
                @if import.can_be_released { (button("release", "Import it anyway")) }
                (button("discard", if item.reason == STOPPED { "Discard the file" } else { "Dismiss" }))
            }
        };
    }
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
