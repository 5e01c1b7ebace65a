//! Adds one test customer, or starts an upload of many.

use super::{PATH, step_page};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, id_label};
use crate::page_context::PageContext;
use crate::{customer, import};
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::html;
use node_api::import::ImportAnswer;
use node_api::url::{customer_path, encode};
use node_web::access::rights::Right;
use playbook::{Tag, TagKind};
use serde_json::{Map, json};

/// The maximum number of attributes in the form of a test customer.
const TAGS_MAX: usize = 8;

pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    import::require(&context)?;
    Ok(page(&context, &Form::default()))
}

pub(super) async fn add(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    let id = form.required("id");
    if form.is_valid()
        && let Err(error) = create(&context, &form, id).await
    {
        form.add_api_error(&error, &[]);
    }
    Ok(if form.is_valid() {
        context.redirect_with_notice(
            &format!("{PATH}/decision?id={}", encode(id)),
            &format!("Customer {id} is added."),
        )
    } else {
        page(&context, &form)
    })
}

fn tags(context: &PageContext) -> Vec<&Tag> {
    let declared = context.formatter.playbook().into_iter().flat_map(|playbook| playbook.tags.values());
    let mut tags = Vec::from_iter(
        declared
            .filter(|tag| !tag.private && tag.derived.is_none() && !tag.has_formula && tag.basis.is_none()),
    );
    tags.sort_unstable_by_key(|tag| tag.number);
    tags.truncate(TAGS_MAX);
    tags
}

async fn create(context: &PageContext, form: &Form, id: &str) -> Result<(), ApiError> {
    // Test data must not replace a real customer's attributes or consent.
    if !customer::matches(context, id).await?.is_empty() {
        form.fail("id", "This customer exists already. Choose another ID.");
        return Ok(());
    }
    let mut cells = Map::new();
    let mut aliases = Vec::new();
    for tag in tags(context) {
        let name = format!("tag-{}", tag.id);
        let text = match tag.kind {
            TagKind::Int | TagKind::Number => form.number(&name).map(|number| number.to_string()),
            _ => form.has(&name).then(|| form.text(&name).to_owned()),
        };
        let address = import::normalize_address(context, form.text(&name))
            .filter(|address| tag.kind == TagKind::Text && address != id);
        if let Some(address) = address {
            if !customer::matches(context, &address).await?.is_empty() {
                form.fail(&name, "Another customer has this address. Enter a different one.");
            }
            aliases.push(address);
        }
        cells.extend(text.map(|text| (tag.id.to_string(), text.into())));
    }
    if form.is_valid() && !cells.is_empty() {
        let line = json!({"customer": id, "source": "console", "cells": cells});
        let response: ImportAnswer = context.api.post("/v1/imports/tags", &line).await?;
        response.rejected.iter().for_each(|line| form.fail("", capitalize(&line.detail)));
    }
    if cells.is_empty() && !form.has("consent") {
        form.fail("consent", "Enter an attribute, or record the consent.");
    }
    if form.is_valid() && form.has("consent") {
        let grant =
            |purpose| json!({"purpose": purpose, "channel": "any", "state": "granted", "source": "console"});
        context
            .api
            .send(Method::PUT, &customer_path(id, "/consents"), &["marketing", "profiling"].map(grant))
            .await?;
    }
    // Add the addresses as aliases, because the search matches ids, not attributes.
    for alias in aliases.iter().filter(|_| form.is_valid()) {
        context
            .api
            .send(Method::PUT, &customer_path(id, &format!("/aliases/{}", encode(alias))), &json!({}))
            .await?;
    }
    Ok(())
}

fn page(context: &PageContext, form: &Form) -> HttpResponse {
    let tags = tags(context);
    let field = |tag: &Tag| {
        let name = format!("tag-{}", tag.id);
        let label = capitalize(&context.formatter.tag(&tag.id));
        let values = context
            .formatter
            .playbook()
            .map_or(&[][..], |playbook| playbook.dictionary.enum_values(tag.number));
        let choices = values.iter().map(|value| (&**value, id_label(value)));
        let field = form.field(&name, &label);
        match tag.kind {
            TagKind::Int | TagKind::Number => field.number(),
            TagKind::Enum => field.select([("", "Unknown".to_owned())].into_iter().chain(choices)),
            _ => field.text(),
        }
    };
    let body = html! {
        @if context.may(Right::Ingest) && context.may(Right::SeeCustomer) {
            form.card method="post" {
                h2 { "A test customer" }
                (context.form_fields())
                div.fields { (form.field("id", "Customer ID").required().text()) @for tag in &tags { (field(tag)) } }
                (form.field("consent", "Has consented to marketing and profiling")
                    .hint("Without consent a customer gets no offers.").checkbox())
                div.actions { button.primary { "Add customer" } }
            }
        }
        (import::file_card(context, form))
    };
    step_page(context, 2, form, &body)
}
