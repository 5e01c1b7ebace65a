//! The gallery of recipes, and the page on which one is adjusted and added to the playbook.

use super::diagram::Diagram;
use super::steps;
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, humanize, with_code_spans};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::playbook::change::{self, Change};
use crate::playbook::inputs::{self, Input, Kind};
use crate::playbook::{active_playbook, journey_path, offer_path, review};
use crate::ui::{self, Header, Tone};
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::playbook_edit::ItemEdit;
use node_api::recent_event::{LastEventAnswer, LastEventQuery};
use node_playbooks::recipes::{self, Plan, RECIPES, Recipe};
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Playbook;
use playbook::base::version::ClusterVersion;
use serde_json::Value as Json;

/// The sections that have fields, in the order of the form.
const SECTIONS: [&str; 5] = ["offers", "price_plans", "orders", "fences", "journeys"];

/// `GET /console/journeys/new`
pub(super) fn list(context: &PageContext, playbook: &Playbook) -> HttpResponse {
    let header = Header::new("New journey")
        .back("Journeys", &format!("{CONSOLE_PREFIX}/journeys"))
        .description("Start from a tested recipe, and adjust its amounts and texts.")
        .actions(ui::link_button(
            &format!("{CONSOLE_PREFIX}/journeys/new?template=blank"),
            "Blank journey",
            "",
        ));
    let body = html! {
        (header)
        div.grid.recipes {
            @for recipe in RECIPES {
                a.card href={ (CONSOLE_PREFIX) "/journeys/new/" (recipe.name) } {
                    div.card-head {
                        h2 { (recipe.title()) }
                        @if is_added(recipe, playbook) { (ui::badge("In your playbook", Tone::Good)) }
                    }
                    p.quiet { (recipe.summary()) }
                }
            }
        }
    };
    context.page("New journey", MenuItem::Journeys, &body)
}

/// `GET /console/journeys/new/{recipe}`
pub(super) async fn show(context: PageContext, name: web::Path<String>) -> Result<HttpResponse, ApiError> {
    Box::pin(handle(&context, &name, Form::default())).await
}

/// `POST` to the same address.
pub(super) async fn save(
    context: PageContext,
    name: web::Path<String>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    Box::pin(handle(&context, &name, form)).await
}

async fn handle(context: &PageContext, name: &str, mut form: Form) -> Result<HttpResponse, ApiError> {
    context.require(Right::Draft)?;
    let playbook = active_playbook(context)?;
    let recipe = recipes::find(name).map_err(|error| Problem::not_found("not_found", error.to_string()))?;
    // A form that was opened earlier is checked against its own base version.
    if !change::is_submitted(&form) && is_added(recipe, playbook) {
        let notice =
            html! { "Your playbook already has this recipe. " a href=(item_path(recipe)) { "Open it" } };
        return Ok(notice_page(context, recipe, &ui::notice(Tone::Info, notice)));
    }
    if !ClusterVersion::V3.is_active() {
        let notice = html! {
            strong { "This recipe can't be added yet. " } "It needs cluster version 3. Finish the upgrade with "
            code { "rapport cluster finalize" } "."
        };
        return Ok(notice_page(context, recipe, &ui::notice(Tone::Warn, notice)));
    }
    let files = change::files(context, &form).await?;
    let mut plan = match context.core.blocking_pool.run(move || recipe.plan(&files)).await? {
        Ok(plan) => plan,
        Err(conflict) => {
            let notice =
                html! { strong { "This recipe can't be added. " } (capitalize(&conflict.to_string())) "." };
            return Ok(notice_page(context, recipe, &ui::notice(Tone::Warn, notice)));
        }
    };
    plan.items.sort_by_key(|edit| SECTIONS.iter().position(|section| *section == edit.section));
    let inputs = Vec::from_iter(plan.items.iter().map(item_inputs));
    for (edit, inputs) in plan.items.iter_mut().zip(&inputs) {
        for input in inputs {
            input.prefill(&mut form);
            if let Some(item) = edit.item.as_mut().filter(|_| !form.required(&input.name).is_empty()) {
                input.apply(&form, item);
            }
        }
    }
    if change::is_submitted(&form) && form.is_valid() {
        let change = Change {
            summary: format!("Add recipe {}", recipe.title()),
            edits: plan.items.iter().chain(&plan.declarations).cloned().collect(),
            success_path: item_path(recipe),
        };
        let rejection = match change::submit(context, &form, change).await? {
            Ok(response) => return Ok(response),
            Err(rejection) => rejection,
        };
        for input in inputs.iter().flatten() {
            if let Some(error) = rejection.error_at(&input.name) {
                form.fail(&input.name, error);
            }
        }
        if form.is_valid() {
            rejection.report(&form, "");
        }
    }
    Ok(Box::pin(form_page(context, recipe, &plan, &inputs, &form)).await)
}

fn is_added(recipe: &Recipe, playbook: &Playbook) -> bool {
    match recipe.main_item() {
        ("journeys", id) => playbook.journeys.get(&id).is_some(),
        (_, id) => playbook.offer(&id).is_some(),
    }
}

/// The page of the recipe's main item.
fn item_path(recipe: &Recipe) -> String {
    match recipe.main_item() {
        ("journeys", id) => journey_path(&id),
        (_, id) => offer_path(&id),
    }
}

fn header(recipe: &Recipe) -> Header {
    Header::new(recipe.title())
        .back("Recipes", &format!("{CONSOLE_PREFIX}/journeys/new"))
        .description(recipe.summary())
}

fn notice_page(context: &PageContext, recipe: &Recipe, notice: &Markup) -> HttpResponse {
    context.page(recipe.title(), MenuItem::Journeys, &html! { (header(recipe)) (notice) })
}

/// `inputs` has the fields of each of the plan's items.
async fn form_page(
    context: &PageContext,
    recipe: &Recipe,
    plan: &Plan,
    inputs: &[Vec<Input>],
    form: &Form,
) -> HttpResponse {
    let mut diagrams = Vec::new();
    for journey in plan.items.iter().filter(|edit| edit.section == "journeys").flat_map(|edit| &edit.item) {
        diagrams.push(Diagram::new(context, journey).draw().await);
    }
    let data = data_card(context, recipe, plan).await;
    let body = html! {
        (header(recipe))
        div.columns {
            form.recipe method="post" action=(context.request.path()) novalidate {
                (context.form_fields()) (change::base_field(context, Some(form))) (form.errors())
                @for (edit, inputs) in plan.items.iter().zip(inputs).filter(|(_, inputs)| !inputs.is_empty()) {
                    @let title = format!("{}: {}", capitalize(&review::noun(&edit.section)), capitalize(&humanize(&edit.id)));
                    (ui::card(&title, html! { div.fields { @for input in inputs { (input.render(form)) } } }))
                }
                div.actions { button.primary name="do" value="review" { "Review" } }
            }
            div {
                (data)
                @for warning in &plan.warnings { (ui::notice(Tone::Warn, with_code_spans(warning))) }
            }
        }
        @for diagram in &diagrams {
            div.journey.wide { div.card.canvas role="group" aria-label="Steps" tabindex="0" { (diagram) } }
        }
    };
    context.form_page(recipe.title(), MenuItem::Journeys, &body, form)
}

/// The events and attributes that the recipe needs.
async fn data_card(context: &PageContext, recipe: &Recipe, plan: &Plan) -> Markup {
    let is_new = |id: &str| plan.declarations.iter().any(|edit| edit.section == "tags" && edit.id == id);
    let mut rows = Vec::new();
    for event in &plan.events {
        rows.push((event, event_status(context, event).await));
    }
    for tag in &plan.imported_tags {
        let status = if is_new(tag) { ("New attribute", Tone::Warn) } else { ("Declared", Tone::Neutral) };
        rows.push((tag, ui::badge(status.0, status.1)));
    }
    let body = html! {
        p { "Needs " (with_code_spans(recipe.needs())) }
        ul.needs { @for (name, status) in &rows { li { code { (name) } (status) } } }
        @if !plan.events.is_empty() { p.note { "Events since the nodes started." } }
    };
    ui::card("Data", body)
}

/// The outcome of the latest event of this type.
async fn event_status(context: &PageContext, kind: &str) -> Markup {
    let query = LastEventQuery { kind: kind.to_owned() };
    let Ok(last) = context.api.query::<LastEventAnswer>("/v1/events/last", &query).await else {
        return ui::badge("Unknown", Tone::Neutral);
    };
    let Some(at) = last.at else { return ui::badge("Not received", Tone::Warn) };
    let (label, tone) = match last.code.as_deref() {
        // The recipe will declare the type.
        None | Some("unknown_event_type") => ("Received", Tone::Good),
        Some(_) => ("Rejected", Tone::Bad),
    };
    html! { span { span.note { (context.formatter.relative_time(at)) } " " (ui::badge(label, tone)) } }
}

/// The amounts, durations and texts of an item. Fields are named by the paths that diagnostics have.
fn item_inputs(edit: &ItemEdit) -> Vec<Input> {
    let item = edit.item.as_ref().unwrap_or(&Json::Null);
    let mut inputs = Vec::new();
    let mut add = |path: &str, label: &str, kind: Kind| {
        let keys = Vec::from_iter(path.split('.'));
        if !inputs::value_at(item, &keys).is_null() {
            let mut input = Input::new(item, &keys, kind);
            input.name = format!("{}.{}.{path}", edit.section, edit.id);
            label.clone_into(&mut input.label);
            inputs.push(input);
        }
    };
    match edit.section.as_str() {
        "offers" => {
            add("title", "Name", Kind::Text);
            add("price", "Price", Kind::Number);
            add("accepted_by.at_least", "Target", Kind::Formula);
            add("content.sms.text", "SMS text", Kind::Lines);
            add("content.email.text", "E-mail text", Kind::Lines);
            for channel in ["default", "app"] {
                add(&format!("content.{channel}.title"), "Banner title", Kind::Text);
                add(&format!("content.{channel}.text"), "Banner text", Kind::Lines);
            }
            add("content.desk.script", "Agent's script", Kind::Lines);
        }
        "price_plans" => add("price.formula", "Price", Kind::Formula),
        "orders" => {
            for (key, _) in
                item["data"].as_object().into_iter().flatten().filter(|(_, value)| value.is_number())
            {
                let label = if key == "gb" { "Data (GB)".to_owned() } else { capitalize(&humanize(key)) };
                add(&format!("data.{key}"), &label, Kind::Number);
            }
            add("cost", "Cost of one order", Kind::Number);
            add("limit.count", "Limit per customer", Kind::Number);
            add("budget.amount", "Budget", Kind::Number);
        }
        "fences" => {
            add("lat", "Latitude", Kind::Number);
            add("lon", "Longitude", Kind::Number);
            add("radius_m", "Radius (m)", Kind::Number);
        }
        "journeys" => {
            add("entry.daily", "Daily start time", Kind::Text);
            for (index, step) in steps::all(item).iter().enumerate() {
                let name = steps::name(&step["id"]);
                add(&format!("steps.{index}.wait.for"), &format!("Wait: {name}"), Kind::Duration);
                add(&format!("steps.{index}.wait.before"), "Time before the end", Kind::Duration);
                add(
                    &format!("steps.{index}.wait.after"),
                    &format!("Time after the date: {name}"),
                    Kind::Duration,
                );
                let path = format!("steps.{index}.message.content.text");
                if is_own_text(&step["message"]) {
                    add(&path, &format!("Message: {name}"), Kind::Lines);
                }
            }
        }
        _ => {}
    }

    for (key, label) in [("on_done", "Confirmation"), ("on_failed", "Apology")] {
        if is_own_text(&item[key]) {
            add(&format!("{key}.content.text"), label, Kind::Lines);
        }
    }
    inputs
}

/// A single word names a shared text.
fn is_own_text(message: &Json) -> bool {
    message["content"]["text"].as_str().is_some_and(|text| text.contains(' '))
}
