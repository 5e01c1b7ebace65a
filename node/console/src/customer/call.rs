//! The reason for the call. It stays in the page's address, and is the context of the page's decisions.

use super::api_path;
use crate::api_client::ApiError;
use crate::form::Form;
use crate::layout::redirect_to;
use crate::page_context::PageContext;
use crate::ui::{self, Tone};
use actix_web::HttpResponse;
use actix_web::http::Method;
use maud::{Html, html};
use node_api::call::CallBody;
use node_api::url::encode;
use node_web::access::rights::Right;
use playbook::base::value_map::ValueMap;
use playbook::{CallReason, Value};

const FIELD: &str = "reason";

/// Only a declared reason counts, so a link can set no other context.
fn chosen(context: &PageContext) -> Option<&CallReason> {
    let query = context.query();
    context.formatter.playbook()?.call_reasons.iter().find(|reason| *reason.id == *query.text(FIELD))
}

pub(super) fn decision_context(context: &PageContext) -> Option<ValueMap> {
    chosen(context).map(|reason| ValueMap::from([(FIELD, Value::Text((*reason.id).into()))]))
}

/// The page's address, with the reason.
pub(super) fn page_url(context: &PageContext) -> String {
    url(context, chosen(context).map(|reason| &*reason.id))
}

fn url(context: &PageContext, reason: Option<&str>) -> String {
    let query = reason.map(|id| format!("?{FIELD}={}", encode(id))).unwrap_or_default();
    format!("{}{query}", context.request.path())
}

/// Keeps the reason in a form that is sent by `GET`.
pub(super) fn hidden_field(context: &PageContext) -> Html {
    html! { @if let Some(reason) = chosen(context) { input type="hidden" name=(FIELD) value=(reason.id); } }
}

pub(super) fn buttons(context: &PageContext) -> Html {
    let reasons = context.formatter.playbook().map_or(&[][..], |playbook| &playbook.call_reasons);
    let chosen = chosen(context);
    let body = html! {
        div.actions {
            @for reason in reasons {
                @if chosen.is_some_and(|chosen| chosen.id == reason.id) { (ui::badge(&reason.title, Tone::Info)) } @else {
                    (context.button(context.request.path(), &reason.title, "small", &[("do", "call"), ("call_reason", &reason.id)]))
                }
            }
            @if chosen.is_some() { a href=(context.request.path()) { "Clear" } }
        }
    };
    html! { @if !reasons.is_empty() && context.may(Right::Override) { (ui::card("Reason for the call", body)) } }
}

/// A double click repeats the form's key, and so sends one event.
pub(super) async fn report(context: &PageContext, form: &Form) -> Result<HttpResponse, ApiError> {
    let body = CallBody { reason: form.text("call_reason").into(), call_id: form.idempotency_key().into() };
    context.api.send(Method::POST, &api_path(context, "/calls")?, &body).await?;
    Ok(redirect_to(&url(context, Some(&body.reason))))
}
