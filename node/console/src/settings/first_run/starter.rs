//! Publishes `playbooks/starter` on an empty node, with the fields of the General page.

use super::{PATH, needs_setup, step_page};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::page_context::PageContext;
use crate::playbook::general::General;
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use compiler::compile::compile;
use maud::html;
use node_playbooks::PlaybookFiles;
use node_playbooks::files::edits::{apply_all, find_item};
use node_web::access::rights::Right;
use node_web::error::Problem;
use playbook::Dictionary;
use serde_json::{Value as Json, json};

const STARTER: &str = include_str!("../../../../../playbooks/starter/playbook.yaml");
const REQUIRED: [&str; 4] = ["tenant.name", "tenant.country", "tenant.zone", "tenant.currency"];

pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Publish)?;
    // A zone that is left at UTC would shift the quiet hours.
    let mut form = Form::from_pairs(&[("tenant.zone", "")]);
    let general = open(&mut form)?;
    Ok(page(&context, &general, &form))
}

pub(super) async fn publish(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    context.require(Right::Publish)?;
    let mut form = context.read_form(payload).await?;
    if context.formatter.playbook().is_some() {
        return Ok(context.redirect_with_notice(PATH, "A playbook is already active, and stays as it is."));
    }
    if !needs_setup(&context) {
        form.fail("", "This node is not ready. Operations shows why.");
    }
    let general = open(&mut form)?;
    for name in REQUIRED {
        form.required(name);
    }
    let edits = general.edits(&form);
    if form.is_valid() {
        let files =
            apply_all(files(), &edits)?.into_iter().map(|(name, text)| json!({"name": name, "text": text}));
        let upload = json!({"files": Json::from_iter(files), "activate": true});
        match context.api.send(Method::POST, "/v1/playbooks", &upload).await {
            Ok(()) => return Ok(context.redirect_with_notice(PATH, "The starter playbook is published.")),
            Err(error) => General::report_errors(&form, &error),
        }
    }
    Ok(page(&context, &general, &form))
}

fn files() -> PlaybookFiles {
    vec![("playbook.yaml".to_owned(), STARTER.to_owned())]
}

fn open(form: &mut Form) -> Result<General, Problem> {
    let files = files();
    let starter = compile(&files, &Dictionary::default())
        .map_err(|_| Problem::conflict("no_playbook", "the starter playbook needs a finalised upgrade"))?;
    let items = General::item_ids(&starter.playbook).map(|(section, id)| {
        (section, find_item(&files, section, id).map_or_else(|| json!({}), |(_, item)| item))
    });
    Ok(General::new(&starter.playbook, Json::from_iter(items), form))
}

fn page(context: &PageContext, general: &General, form: &Form) -> HttpResponse {
    let body = html! {
        form method="post" {
            (context.form_fields())
            (general.fields(context, form))
            section.card {
                h2 { "Starter playbook" }
                ul {
                    li { "Three example offers, to edit or archive under Offers" }
                    li { "Attributes for addresses, first name, language, contract, age and data usage" }
                    li { "Texts use the first name and the language without consent to profiling" }
                    li { "At most two marketing messages a week, and none at night" }
                }
                p { "Nothing is sent until you add a channel and launch a campaign. You can change all of this later under Settings." }
                div.actions { button.primary { "Publish the starter playbook" } }
            }
        }
        details.card { summary { "Show its file" } pre { (STARTER) } }
        p.quiet { "If you have a playbook of your own, publish it with " code { "rapport playbook apply DIR" } "." }
    };
    step_page(context, 0, form, &body)
}
