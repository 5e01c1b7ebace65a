//! "Needs attention" on Home.

use super::why::Comparison;
use crate::api_client::ApiError;
use crate::formatting::{capitalize, format_count, id_label};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::playbook::offer_path;
use crate::table::{Cell, Table, collapsible};
use crate::ui::{self, Tone};
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::attention::{AttentionAnswer, AttentionItem, DismissalBody, LATE_EVENTS, STOPPED, WORSE};
use node_api::url::encode;
use node_web::access::rights::Right;

const PATH: &str = "/console/attention";
/// The parameter that makes an offer's page look for its losses.
const REVIEW: &str = "attention";

/// Empty if there is no problem.
pub(super) async fn section(context: &PageContext) -> Html {
    if context.formatter.playbook().is_none() {
        return html! {};
    }
    let answer = match context.api.get::<AttentionAnswer>("/v1/attention").await {
        Ok(answer) => answer,
        Err(error) => return error_notice("The list of problems", &error),
    };
    let listed = table(context, "attention", &answer.items)
        .title("Needs attention")
        .column("Next step", |item| Cell::markup("", action(context, item)))
        .shown_if_any(|item| !ui::is_empty(&action(context, item)))
        .column("", |item| Cell::markup("", dismissal_form(context, item)))
        .shown_if_any(|item| can_dismiss(context, item));
    let dismissed = table(context, "dismissed", &answer.dismissed);

    html! {
        @if !answer.items.is_empty() { (listed.render(context)) }
        @if !answer.dismissed.is_empty() { (collapsible(context, &["dismissed"], "Dismissed problems", &dismissed.render(context))) }
    }
}

fn table<'a>(context: &'a PageContext, id: &str, items: &'a [AttentionItem]) -> Table<'a, AttentionItem> {
    Table::new(id, items).without_download().column("Programme", |item| subject_cell(context, item)).column(
        "Problem",
        |item| {
            let action = item.action.as_ref().map(|action| format!("Since then: {action}"));
            Cell::text(capitalize(&item.problem(format_count))).note(action.unwrap_or_default())
        },
    )
}

/// The losses of an offer, on the page behind "Review the offer".
pub(crate) async fn offer_notices(context: &PageContext, offer: &str) -> Html {
    if !context.query().has(REVIEW) {
        return html! {};
    }
    let answer = context.api.get::<AttentionAnswer>("/v1/attention").await;
    let items = answer.iter().flat_map(|answer| &answer.items);
    html! {
        @for item in items.filter(|item| item.reason == WORSE && item.named_offer().is_some_and(|id| **id == *offer)) {
            (ui::notice(Tone::Warn, html! {
                (subject(item)) ": " (item.problem(format_count)) ". "
                a href=(super::report_path(&item.kind, &item.id)) { "See the report" }
            }))
        }
    }
}

fn can_dismiss(context: &PageContext, item: &AttentionItem) -> bool {
    item.import.is_none() && context.may(Right::Draft)
}

fn dismissal_form(context: &PageContext, item: &AttentionItem) -> Html {
    html! { @if can_dismiss(context, item) {
        details.dismissal {
            summary { "Dismiss" }
            form method="post" action={ (PATH) "/dismiss" } {
                (context.form_fields())
                input type="hidden" name="item" value=(item.key());
                label { "Why it needs no attention" input name="reason" required maxlength="200" dir="auto"; }
                button.small { "Take it off the list" }
            }
        }
    } }
}

/// `POST /console/attention/dismiss`
pub(crate) async fn dismiss(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    let body = DismissalBody { item: form.text("item").to_owned(), reason: form.text("reason").to_owned() };
    context.api.post::<AttentionAnswer>("/v1/attention/dismissals", &body).await?;
    Ok(context.redirect_with_notice("/console", "Dismissed. It returns in four weeks, or if it doubles."))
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
        (Some(offer), Some(fall)) => {
            Comparison::with_days_before(&fall.from, &fall.to).button(context, offer)
        }
        (Some(offer), None) => {
            ui::link_button(&format!("{}?{REVIEW}=1", offer_path(offer)), "Review the offer", "small")
        }
        (None, None) if item.reason == WORSE => {
            ui::link_button(&super::report_path(&item.kind, &item.id), "See the report", "small")
        }
        _ => html! {},
    }
}

/// Names a campaign or a journey as its page does.
fn subject(item: &AttentionItem) -> String {
    let subject = capitalize(&item.subject());
    match &*item.kind {
        "campaign" | "journey" => {
            subject.replacen(&format!(" {}", item.id), &format!(" “{}”", id_label(&item.id)), 1)
        }
        _ => subject,
    }
}

fn subject_cell(context: &PageContext, item: &AttentionItem) -> Cell {
    let subject = subject(item);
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
