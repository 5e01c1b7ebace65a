//! Publishes `playbooks/starter` on an empty node.

use super::{PATH, needs_setup, step_page};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::page_context::PageContext;
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use jiff::tz::TimeZone;
use maud::html;
use node_web::access::rights::Right;
use serde_json::json;

const STARTER: &str = include_str!("../../../../../playbooks/starter/playbook.yaml");
const TENANT: &str = "{zone: UTC, currency: EUR}";

pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Publish)?;
    Ok(page(&context, &Form::from_pairs(&[("zone", "UTC"), ("currency", "EUR")])))
}

pub(super) async fn publish(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    context.require(Right::Publish)?;
    let form = context.read_form(payload).await?;
    if context.formatter.playbook().is_some() {
        return Ok(context.redirect_with_notice(PATH, "A playbook is already active, and stays as it is."));
    }
    if !needs_setup(&context) {
        form.fail("", "This node is not ready. Operations shows why.");
    }
    let zone = TimeZone::get(form.text("zone")).ok();
    let currency = form.text("currency").to_uppercase();
    let zone = zone.as_ref().and_then(TimeZone::iana_name);
    if zone.is_none() {
        form.fail("zone", "Enter a time zone such as Europe/Berlin.");
    }
    if currency.len() != 3 || !currency.bytes().all(|byte| byte.is_ascii_uppercase()) {
        form.fail("currency", "Enter a three-letter code such as EUR.");
    }
    if form.is_valid() {
        let tenant = format!("{{zone: {}, currency: {currency}}}", zone.unwrap_or_default());
        let file = json!({"name": "playbook.yaml", "text": STARTER.replacen(TENANT, &tenant, 1)});
        match context
            .api
            .send(Method::POST, "/v1/playbooks", &json!({"files": [file], "activate": true}))
            .await
        {
            Ok(()) => return Ok(context.redirect_with_notice(PATH, "The starter playbook is published.")),
            Err(error) => form.add_api_error(&error, &[("zone", "zone"), ("currency", "currency")]),
        }
    }
    Ok(page(&context, &form))
}

fn page(context: &PageContext, form: &Form) -> HttpResponse {
    let body = html! {
        form.card method="post" {
            h2 { "Starter playbook" }
            ul {
                li { "Three example offers, to edit or archive under Offers" }
                li { "Attributes for contract, age, data usage and phone number" }
                li { "At most two marketing messages a week, and none at night" }
            }
            p { "Nothing is sent until you add a channel and launch a campaign." }
            (context.form_fields())
            div.fields {
                (form.field("zone", "Time zone").hint("Such as Europe/Berlin. Quiet hours and reports use it.").required().text())
                (form.field("currency", "Currency").hint("Of all prices, such as EUR.").required().text())
            }
            div.actions { button.primary { "Publish the starter playbook" } }
        }
        details.card { summary { "Show its file" } pre { (STARTER) } }
        p.quiet { "If you have a playbook of your own, publish it with " code { "rapport playbook apply DIR" } "." }
    };
    step_page(context, 0, form, &body)
}
