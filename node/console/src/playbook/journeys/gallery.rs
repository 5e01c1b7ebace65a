//! The gallery of recipes, and the page on which one is adjusted and added to the playbook.

use super::diagram::Diagram;
use super::steps;
use crate::api_client::ApiError;
use crate::form::{Form, TOKEN_FIELD};
use crate::formatting::{capitalize, channel, id_label, with_code_spans};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::playbook::change::{self, Change};
use crate::playbook::inputs::{self, Input, Kind};
use crate::playbook::{active_playbook, journey_path, offer_path, review};
use crate::ui::{self, Header, Tone};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::recent_event::{LastEventAnswer, LastEventQuery};
use node_api::value::plain_text;
use node_playbooks::recipes::{self, Choices, Dependency, Plan, RECIPES, Recipe, TAGS};
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Playbook;
use serde_json::Value as Json;

/// The sections that have fields, in the order of the form.
const SECTIONS: [&str; 5] = ["offers", "price_plans", "orders", "fences", "journeys"];

/// The check boxes of the fixes to apply are named by this prefix and their id.
const FIX_PREFIX: &str = "fix.";

/// The fields of one of a recipe's items.
struct ItemCard {
    title: String,
    inputs: Vec<Input>,
}

/// `GET /console/journeys/new`
pub(super) fn list(context: &PageContext, playbook: &Playbook) -> HttpResponse {
    let header = Header::new("New journey")
        .back_to(MenuItem::Journeys)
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
    let files = change::files(context, &form).await?;
    let pool = &context.core.blocking_pool;
    let (dependencies, files) = pool.run(move || (recipe.dependencies(&files), files)).await?;
    let choices = read_choices(&dependencies, &mut form);
    let mut document = recipe.document();
    let cards = apply_inputs(&mut document, &mut form);

    let plan = match pool.run(move || recipe.plan(document, &files, &choices)).await? {
        Ok(plan) => plan,
        Err(conflict) => {
            let notice =
                html! { strong { "This recipe can't be added. " } (capitalize(&conflict.to_string())) "." };
            return Ok(notice_page(context, recipe, &ui::notice(Tone::Warn, notice)));
        }
    };
    if !form.has(TOKEN_FIELD) {
        for fix in plan.warnings.iter().flat_map(|warning| &warning.fix).filter(|fix| fix.is_recommended) {
            form.set(&format!("{FIX_PREFIX}{}", fix.id), true);
        }
    }

    if change::is_submitted(&form) && form.is_valid() {
        let mut change = Change {
            summary: format!("Add recipe {}", recipe.title()),
            edits: plan.edits(),
            success_path: item_path(recipe),
        };
        crate::playbook::setting::indicators::add_since(context, &form, &mut change).await?;
        let rejection = match change::submit(context, &form, change).await? {
            Ok(response) => return Ok(response),
            Err(rejection) => rejection,
        };
        for input in cards.iter().flat_map(|card| &card.inputs) {
            if let Some(error) = rejection.error_at(&input.name) {
                form.fail(&input.name, error);
            }
        }
        if form.is_valid() {
            rejection.report(&form, "");
        }
    }
    let fields = fields(context, &plan, &dependencies, &cards, &form);
    Ok(Box::pin(form_page(context, recipe, &plan, &fields, &form)).await)
}

fn dependency_field(dependency: &Dependency) -> String {
    format!("use.{}.{}", dependency.section, dependency.id)
}

/// Prefills the fields that the form lacks.
fn read_choices(dependencies: &[Dependency], form: &mut Form) -> Choices {
    let mut choices = Choices::default();
    for dependency in dependencies {
        let field = dependency_field(dependency);
        if !form.has(&field) {
            form.set(&field, &dependency.default);
        }

        let chosen = form.text(&field).to_owned();
        if chosen == dependency.id || dependency.candidates.contains(&chosen) {
            choices.substitutes.insert((dependency.section, dependency.id.clone()), chosen);
        } else {
            form.fail(&field, "Choose one from the list.");
        }
    }

    let fixes = form.pairs().iter().filter_map(|(name, _)| name.strip_prefix(FIX_PREFIX));
    choices.fixes = fixes.map(str::to_owned).collect();
    choices
}

/// Writes the user's amounts and texts into the recipe. Prefills the fields that the form lacks.
fn apply_inputs(document: &mut Json, form: &mut Form) -> Vec<ItemCard> {
    let mut cards = Vec::new();
    for section in SECTIONS {
        for item in document.get_mut(section).and_then(Json::as_array_mut).into_iter().flatten() {
            let inputs = item_inputs(section, item);
            for input in &inputs {
                input.prefill(form);
                if !form.required(&input.name).is_empty() {
                    input.apply(form, item);
                }
            }

            let name = id_label(&plain_text(&item["id"]));
            let title = format!("{}: {name}", capitalize(&review::noun(section)));
            cards.extend((!inputs.is_empty()).then_some(ItemCard { title, inputs }));
        }
    }
    cards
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

fn notice_page(context: &PageContext, recipe: &Recipe, notice: &Html) -> HttpResponse {
    context.page(recipe.title(), MenuItem::Journeys, &html! { (header(recipe)) (notice) })
}

fn fields(
    context: &PageContext,
    plan: &Plan,
    dependencies: &[Dependency],
    cards: &[ItemCard],
    form: &Form,
) -> Html {
    let open = Vec::from_iter(dependencies.iter().filter(|dependency| dependency.is_open));
    let fixes = Vec::from_iter(plan.warnings.iter().flat_map(|warning| &warning.fix));

    html! {
        @if !open.is_empty() {
            (ui::card("Your attributes and channels", html! {
                div.fields { @for dependency in open { (dependency_select(context, dependency, form)) } }
            }))
        }
        @for card in cards { (ui::card(&card.title, html! { div.fields { @for input in &card.inputs { (input.render(form)) } } })) }
        @if !fixes.is_empty() {
            (ui::card("Changes to your settings", html! {
                @for fix in fixes { (form.field(&format!("{FIX_PREFIX}{}", fix.id), &fix.label).hint(&fix.reason).checkbox()) }
            }))
        }
    }
}

fn dependency_select(context: &PageContext, dependency: &Dependency, form: &Form) -> Html {
    let Dependency { section, id, text, takes_orders, candidates, .. } = dependency;
    let (label, new) = match *section {
        TAGS => (capitalize(text), "New attribute"),
        _ if *takes_orders => (format!("Orders for {} go to", channel(id)), "A file, for a trial"),
        _ => (format!("Send {} through", channel(id)), "A file, for a trial"),
    };
    let name = |id: &str| capitalize(&if *section == TAGS { context.formatter.tag(id) } else { channel(id) });

    let mut options = Vec::from_iter(candidates.iter().map(|id| (id, name(id))));
    if !candidates.contains(id) {
        options.push((id, new.to_owned()));
    }
    form.field(&dependency_field(dependency), &label).select(options)
}

async fn form_page(
    context: &PageContext,
    recipe: &Recipe,
    plan: &Plan,
    fields: &Html,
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
                (fields)
                div.actions { button.primary name="do" value="review" { "Review" } }
            }
            div {
                (data)
                @for warning in plan.warnings.iter().filter(|warning| warning.fix.is_none()) {
                    (ui::notice(Tone::Warn, with_code_spans(&warning.text)))
                }
            }
        }
        @for diagram in &diagrams {
            div.journey.wide { div.card.canvas role="group" aria-label="Steps" tabindex="0" { (diagram) } }
        }
    };
    context.form_page(recipe.title(), MenuItem::Journeys, &body, form)
}

/// The data that the recipe needs, and whether its events arrive.
async fn data_card(context: &PageContext, recipe: &Recipe, plan: &Plan) -> Html {
    let mut rows = Vec::new();
    for event in &plan.events {
        rows.push((event, event_status(context, event).await));
    }
    let body = html! {
        p { "Needs " (with_code_spans(recipe.needs())) }
        ul.needs { @for (name, status) in &rows { li { code { (name) } (status) } } }
        @if !plan.events.is_empty() { p.note { "Events since the nodes started." } }
    };
    ui::card("Data", body)
}

/// The outcome of the latest event of this type.
async fn event_status(context: &PageContext, kind: &str) -> Html {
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
fn item_inputs(section: &str, item: &Json) -> Vec<Input> {
    let mut inputs = Vec::new();
    let mut add = |path: &str, label: &str, kind: Kind| {
        let keys = Vec::from_iter(path.split('.'));
        if !inputs::value_at(item, &keys).is_null() {
            let mut input = Input::new(item, &keys, kind).labelled(label, "");
            input.name = format!("{section}.{}.{path}", plain_text(&item["id"]));
            inputs.push(input);
        }
    };
    match section {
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
                let label = if key == "gb" { "Data (GB)".to_owned() } else { id_label(key) };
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
