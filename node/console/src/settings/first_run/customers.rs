//! Adds one test customer, or imports a small table of attributes or consents.

use super::{PATH, step_page};
use crate::form::Form;
use crate::formatting::{grouped, many, plain, sentence};
use crate::own_api::ApiRefusal;
use crate::ui::{self, Tone};
use crate::visit::Visit;
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::identity::MatchesAnswer;
use node_api::import::ImportAnswer;
use node_api::url::{customer_path, encode};
use node_web::access::rights::Right;
use playbook::{Tag, TagKind};
use serde_json::{Map, json};

/// Attributes that the form of a test customer asks for.
const TAGS_MAX: usize = 8;
/// Rejected rows that the result of an upload lists.
const LISTED_MAX: usize = 20;

pub(super) async fn show(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    visit.require(Right::LoadConsents).or_else(|_| visit.require(Right::Ingest))?;
    Ok(page(&visit, &Form::default(), &html! {}))
}

pub(super) async fn add(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiRefusal> {
    let form = visit.read_form(payload).await?;
    if form.has("kind") {
        return Ok(page(&visit, &form, &upload(&visit, &form).await));
    }
    let id = form.required("id");
    if form.is_valid()
        && let Err(why) = create(&visit, &form, id).await
    {
        form.refuse(&why, &[]);
    }
    Ok(match form.is_valid() {
        true => {
            visit.done(&format!("{PATH}/decision?id={}", encode(id)), &format!("Customer {id} is added."))
        }
        false => page(&visit, &form, &html! {}),
    })
}

fn tags(visit: &Visit) -> Vec<&Tag> {
    let all = visit.formatter.playbook().into_iter().flat_map(|playbook| playbook.tags.values());
    let mut tags =
        Vec::from_iter(all.filter(|tag| !tag.private && tag.derived.is_none() && tag.basis.is_none()));
    tags.sort_unstable_by_key(|tag| tag.number);
    tags.truncate(TAGS_MAX);
    tags
}

async fn create(visit: &Visit, form: &Form, id: &str) -> Result<(), ApiRefusal> {
    // Test data must not replace a real customer's attributes or consent.
    if !visit.api.get::<MatchesAnswer>(&customer_path(id, "/matches")).await?.customers.is_empty() {
        form.fail("id", "This customer exists already. Choose another ID.");
        return Ok(());
    }
    let mut cells = Map::new();
    for tag in tags(visit) {
        let name = format!("tag-{}", tag.id);
        let text = match tag.kind {
            TagKind::Int | TagKind::Number => form.number(&name).map(|number| number.to_string()),
            _ => form.has(&name).then(|| form.text(&name).to_owned()),
        };
        cells.extend(text.map(|text| (tag.id.to_string(), text.into())));
    }
    if form.is_valid() && !cells.is_empty() {
        let line = json!({"customer": id, "source": "console", "cells": cells});
        let answer: ImportAnswer = visit.api.post("/v1/imports/tags", &line).await?;
        answer.rejected.iter().for_each(|line| form.fail("", sentence(&line.detail)));
    }
    if cells.is_empty() && !form.has("consent") {
        form.fail("consent", "Enter an attribute, or record the consent.");
    }
    if form.is_valid() && form.has("consent") {
        let grant =
            |purpose| json!({"purpose": purpose, "channel": "any", "state": "granted", "source": "console"});
        visit
            .api
            .send(Method::PUT, &customer_path(id, "/consents"), &["marketing", "profiling"].map(grant))
            .await?;
    }
    Ok(())
}

async fn upload(visit: &Visit, form: &Form) -> Markup {
    let Some((name, bytes)) = form.file("file") else {
        form.fail("file", "Choose a file.");
        return html! {};
    };
    let kind = if form.text("kind") == "consents" { "consents" } else { "tags" };
    let answer: ImportAnswer =
        match visit.api.post_table(&format!("/v1/imports/{kind}?source=console"), bytes).await {
            Ok(answer) => answer,
            Err(why) => {
                form.fail("file", sentence(why.detail()));
                return html! {};
            }
        };
    let is_clean = answer.rejected_count == 0 && answer.applied + answer.unchanged > 0;
    ui::notice(
        if is_clean { Tone::Good } else { Tone::Warn },
        html! {
            bdi { (name) } ": " (many(answer.applied, "row")) " applied, " (grouped(answer.unchanged)) " unchanged, "
            (grouped(answer.rejected_count)) " rejected. " (many(answer.created, "customer")) " created."
            @if answer.hold.is_some() { " Marketing is paused until you upload this file again." }
            @if !answer.rejected.is_empty() {
                ul { @for line in answer.rejected.iter().take(LISTED_MAX) {
                    li { @if let Some(id) = &line.customer { bdi { (id) } ": " } (line.detail) }
                } }
            }
        },
    )
}

fn page(visit: &Visit, form: &Form, result: &Markup) -> HttpResponse {
    let tags = tags(visit);
    let field = |tag: &Tag| {
        let (name, label) = (format!("tag-{}", tag.id), sentence(&visit.formatter.tag(&tag.id)));
        let values = visit.formatter.playbook().map_or(&[][..], |it| it.dictionary.enum_values(tag.number));
        let choices = values.iter().map(|value| (&**value, sentence(&plain(value))));
        let field = form.field(&name, &label);
        match tag.kind {
            TagKind::Int | TagKind::Number => field.number(),
            TagKind::Enum => field.select([("", "Unknown".to_owned())].into_iter().chain(choices)),
            _ => field.text(),
        }
    };
    let kinds = [("tags", "Attributes", Right::Ingest), ("consents", "Consents", Right::LoadConsents)];
    let kinds = kinds.into_iter().filter(|kind| visit.may(kind.2)).map(|kind| (kind.0, kind.1));
    let body = html! {
        (result)
        @if visit.may(Right::Ingest) && visit.may(Right::SeeCustomer) {
            form.card method="post" {
                h2 { "A test customer" }
                (visit.form_fields())
                div.fields { (form.field("id", "Customer ID").required().text()) @for tag in &tags { (field(tag)) } }
                (form.field("consent", "Has consented to marketing and profiling")
                    .hint("Without consent a customer gets no offers.").check())
                div.actions { button.primary { "Add customer" } }
            }
        }
        form.card method="post" enctype="multipart/form-data" {
            h2 { "Many customers" }
            p { "A file of attributes has the column " code { "customer" } " and one for each attribute"
                @if let Some(tag) = tags.first() { ", such as " code { (tag.id) } } ". A file of consents has the columns "
                code { "customer,purpose,channel,state,at" } ", as in " code { "c-1,marketing,any,granted,2026-01-31" } "." }
            (visit.form_fields())
            (form.field("kind", "The file contains").select(kinds))
            (form.field("file", "CSV file").hint("Up to 8 MB. Load larger files with `rapport import`.").required().input("file"))
            div.actions { button { "Upload" } }
        }
    };
    step_page(visit, 2, form, &body)
}
