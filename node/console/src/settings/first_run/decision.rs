//! Makes one real decision for an existing customer, in a channel that sends nothing.

use super::step_page;
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, channel, percent, pluralize};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::{customer, ui};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::code_labels::reason;
use node_api::decision::DecisionAnswer;
use node_api::url::customer_path;
use node_web::access::rights::Right;
use serde_json::json;

pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Decide)?;
    Ok(page(&context, &context.query(), &html! {}))
}

pub(super) async fn decide(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    context.require(Right::Decide)?;
    let form = context.read_form(payload).await?;
    let result = request_decision(&context, &form).await.unwrap_or_else(|error| {
        form.add_api_error(&error, &[("channel", "channel")]);
        html! {}
    });
    Ok(page(&context, &form, &result))
}

async fn request_decision(context: &PageContext, form: &Form) -> Result<Html, ApiError> {
    let mut id = form.required("id").to_owned();
    // A decision creates its customer, so reject a mistyped id first.
    if form.is_valid() && context.may(Right::SeeCustomer) {
        let matches = customer::matches(context, &id).await?;
        match &matches[..] {
            [only] => id.clone_from(only),
            _ => form.fail("id", "No customer has this ID. Check the spelling, or add the customer first."),
        }
    }
    if !form.is_valid() {
        return Ok(html! {});
    }
    let path = customer_path(&id, "/decisions");
    let mut body = json!({"channel": form.text("channel"), "limit": 1});
    let call = format!("POST {path}\ncontent-type: application/json\n\n{body}");
    body["request_id"] = form.idempotency_key().into();
    let decision: DecisionAnswer = context.api.post(&path, &body).await?;
    Ok(ui::card(
        "The decision",
        html! {
            @if let Some(item) = decision.items.first() {
                h3 { bdi { (context.formatter.offer_title(&item.offer, item.title.as_deref())) } }
                @if let Some(text) = item.content["text"].as_str() { blockquote dir="auto" { (text) } }
                p { "Estimated chance of acceptance: " (percent(item.propensity)) "." }
            } @else { p { strong { "No offer for this customer." } } }
            @if !decision.withheld.is_empty() {
                ul { @for exclusion in &decision.withheld { li { (pluralize(exclusion.offers as u64, "offer")) " excluded: " (reason(&exclusion.code)) } } }
            }
            p.quiet { "Your channel gets the same with this request:" }
            pre { (call) }
            div.actions {
                (ui::link_button(&MenuItem::Offers.path(), "Edit the offers", "primary"))
                @if context.may(Right::SeeCustomer) {
                    (ui::link_button(&customer::path(&id), "Open the customer", ""))
                }
            }
        },
    ))
}

fn page(context: &PageContext, form: &Form, result: &Html) -> HttpResponse {
    let declared = context.formatter.playbook().into_iter().flat_map(|playbook| &playbook.channels);
    let mut channels =
        Vec::from_iter(declared.filter(|(_, config)| config.inbound_only).map(|(id, _)| &**id));
    if channels.is_empty() {
        channels.push("desk");
    }
    let body = html! {
        (result)
        form.card method="post" {
            (context.form_fields())
            div.fields {
                (form.field("id", "Customer ID").required().text())
                (form.field("channel", "Channel").select(channels.iter().map(|id| (id, capitalize(&channel(id))))))
            }
            p.quiet { "The decision is real and counts as an impression. No message is sent." }
            div.actions { button.primary[ui::is_empty(result)] { "Decide" } }
        }
    };
    step_page(context, 3, form, &body)
}
