//! Creating, editing, archiving and tracking an audience. Each is a change of the playbook.

use super::{is_tracked, lookalikes, membership_rule, path, title};
use crate::api_client::ApiError;
use crate::campaigns::plan;
use crate::form::{self, Form, OFFERS_MAX};
use crate::formatting::{capitalize, channel, id_label};
use crate::layout::{MenuItem, redirect_to};
use crate::page_context::{ActionPath, PageContext};
use crate::playbook::change::{self, Change};
use crate::rules::RuleField;
use crate::ui::{self, Header, Tone};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::playbook_edit::ItemEdit;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Playbook;
use playbook::outcomes::SEGMENTS_MAX;
use serde_json::{Value as Json, json};

const SECTION: &str = "audiences";
const BEST_OFFER: &str = "The best for each customer";

/// `GET /console/audiences/new[?from=ID|?rule=RULE|?kind=list]`, `GET /console/audiences/id/{id}/edit`
pub(super) async fn open(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Count)?;
    let id = context.request.match_info().get("id");
    let mut form = context.query();
    if let Some(source) = id.or(Some(form.text("from")).filter(|from| !from.is_empty())).map(str::to_owned) {
        let item = change::item(&context, None, SECTION, &source).await?;
        // The members of a list are not copied: its duplicate is a rule that names it.
        let rule =
            item.get("match").map(|rule| rule.as_str().map_or_else(|| rule.to_string(), str::to_owned));
        form.set("kind", if id.is_some() && rule.is_none() { "list" } else { "" });
        form.set("rule", rule.unwrap_or_else(|| membership_rule(&source)));
        form.set("title", title(&context, &source) + if id.is_some() { "" } else { " (copy)" });
    }
    form.set("track", "yes");
    let rule = RuleField::from_form(&context, "rule", &form);
    Ok(page(&context, id, &form, &rule, change::base_field(&context, None)).await)
}

/// `POST /console/audiences/new`, `POST /console/audiences/id/{id}/edit`
pub(super) async fn save(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    context.require(Right::Count)?;
    let id = context.request.match_info().get("id");
    let form = context.read_form(payload).await?;
    let rule = RuleField::from_form(&context, "rule", &form);
    if let ("lookalikes", Ok(Some(rule))) = (form.text("do"), rule.rule()) {
        return Ok(redirect_to(&lookalikes::path(&rule)));
    }
    if change::is_submitted(&form)
        && !rule.is_editing()
        && let Some(response) = Box::pin(submit(&context, id, &form, &rule)).await?
    {
        return Ok(response);
    }
    Ok(page(&context, id, &form, &rule, change::base_field(&context, Some(&form))).await)
}

/// `None` if the form has errors.
async fn submit(
    context: &PageContext,
    edited: Option<&str>,
    form: &Form,
    rule: &RuleField,
) -> Result<Option<HttpResponse>, ApiError> {
    let name = form.required("title");
    let is_list = form.text("kind") == "list";
    let is_duplicate =
        |(id, title): &(String, String)| Some(id.as_str()) != edited && title.eq_ignore_ascii_case(name);
    if super::choices(context).iter().any(is_duplicate) {
        form.fail("title", "Another audience has this name. Choose a different one.");
    }
    let mut item = match edited {
        Some(id) => change::item(context, Some(form), SECTION, id).await?,
        None => json!({}),
    };
    item["title"] = name.into();
    match rule.rule() {
        _ if is_list => item["list"] = true.into(),
        Ok(Some(rule)) => item["match"] = rule.into(),
        Ok(None) => form.fail("rule", "Add at least one condition."),
        Err(error) => form.fail("rule", error),
    }
    if !form.is_valid() {
        return Ok(None);
    }
    let is_taken = |id: &str| {
        let has_id = |playbook: &Playbook| {
            playbook.audiences.contains_key(id)
                || playbook.results.segments.iter().any(|segment| *segment.id == *id)
        };
        context.formatter.playbook().is_some_and(has_id)
    };
    let id = edited.map_or_else(|| form::unique_slug(name, is_taken), str::to_owned);
    let (verb, mut edits) = match edited {
        Some(_) => ("Change", vec![ItemEdit::replace(SECTION, &id, item)]),
        None => ("Create", vec![ItemEdit::create(SECTION, &id, item)]),
    };
    edits.extend(
        (edited.is_none() && form.has("track") && can_track(context, &id)).then(|| tracking_edit(&id)),
    );
    let change = Change { summary: format!("{verb} audience {name}"), edits, success_path: path(&id) };
    match change::submit(context, form, change).await? {
        Ok(response) => Ok(Some(response)),
        Err(rejected) => {
            match rejected.error_at(&format!("{SECTION}.{id}.match")) {
                Some(error) => form.fail("rule", error),
                None => form.add_api_error(rejected.error(), &[]),
            }
            Ok(None)
        }
    }
}

/// `POST /console/audiences/id/{id}/{archive|restore|track}`
pub(super) async fn apply_action(
    context: PageContext,
    route: web::Path<ActionPath>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let ActionPath { id, verb } = route.into_inner();
    let form = context.read_form(payload).await?;
    let mut item = change::item(&context, Some(&form), SECTION, &id).await?;
    let mut edits = Vec::new();
    match (verb.as_str(), item.as_object_mut()) {
        ("archive", Some(fields)) => {
            fields.insert("archived".to_owned(), Json::Bool(true));
            edits.extend(is_tracked(&context, &id).then(|| ItemEdit::remove("segments", &id)));
        }
        ("restore", Some(fields)) => drop(fields.remove("archived")),
        _ => edits.push(tracking_edit(&id)),
    }
    edits.extend((verb != "track").then(|| ItemEdit::replace(SECTION, &id, item)));
    let summary = format!("{} audience {}", capitalize(&verb), title(&context, &id));
    change::submit_or_fail(&context, &form, Change { summary, edits, success_path: path(&id) }).await
}

/// Whether reports have room for a segment with this id.
pub(super) fn can_track(context: &PageContext, id: &str) -> bool {
    let segments = context.formatter.playbook().map_or(&[][..], |playbook| &playbook.results.segments);
    segments.len() < SEGMENTS_MAX && segments.iter().all(|segment| *segment.id != *id)
}

fn tracking_edit(id: &str) -> ItemEdit {
    ItemEdit::create("segments", id, json!({"match": membership_rule(id)}))
}

async fn page(
    context: &PageContext,
    id: Option<&str>,
    form: &Form,
    rule: &RuleField,
    base: Html,
) -> HttpResponse {
    let new = format!("{CONSOLE_PREFIX}/audiences/new");
    let is_list = form.text("kind") == "list";
    let may_save = context.may(Right::Draft);
    let heading = id.map_or("New audience".to_owned(), |id| format!("Edit {}", title(context, id)));
    let header = match id {
        Some(id) => Header::new(&heading).back(&title(context, id), &path(id)),
        None => Header::new(&heading).back_to(MenuItem::Audiences),
    };
    let tabs = [("By conditions", &*new), ("From a file", &*format!("{new}?kind=list"))];
    let tabs = ui::tabs(&tabs, tabs[usize::from(is_list)].0);
    let definition = if is_list {
        ui::notice(
            Tone::Info,
            "This creates an empty list. Once it is published, upload the file on its page.",
        )
    } else {
        rule.show_with_reach(context, "Conditions").await
    };
    let basics = html! {
        div {
            (form.field("title", "Name").required().placeholder("Young prepaid customers").text())
            @if id.is_none() && can_track(context, "") {
                (form.field("track", "Track in reports").hint("Break report figures down by this audience.").checkbox())
            }
        }
    };
    let body = html! {
        (header)
        @if id.is_none() && may_save { (tabs) }
        form method="post" action=(context.request.path()) {
            (context.form_fields()) (base) (form.errors())
            input type="hidden" name="kind" value=(form.text("kind"));
            div.columns {
                div {
                    @if may_save { (ui::card("", basics)) }
                    @if !is_list || id.is_none() { (ui::card("", definition)) }
                    div.actions {
                        @if may_save { button.primary name="do" value="review" { "Review" } }
                        @if !is_list { button name="do" value="lookalikes" formnovalidate { "Find lookalikes" } }
                    }
                }
                @if let Some(playbook) = context.formatter.playbook().filter(|_| !is_list) {
                    div { (ui::card("Estimate reach for", reach_fields(playbook, form))) }
                }
            }
        }
    };
    context.form_page(&heading, MenuItem::Audiences, &body, form)
}

/// The fields that parameterise the live reach estimate. They are not saved.
fn reach_fields(playbook: &Playbook, form: &Form) -> Html {
    let channels = plan::channels(playbook).into_iter().rev().map(|name| (name, capitalize(&channel(name))));
    let offers = playbook.offers.iter().filter(|offer| *offer.purpose == *"marketing").take(OFFERS_MAX + 1);
    let mut offers: Vec<(&str, &str)> = offers.map(|offer| (&*offer.id, &*offer.title)).collect();
    offers.sort_by_key(|(_, title)| *title);
    let use_cases = playbook.use_cases.iter().map(|use_case| (&*use_case.id, id_label(&use_case.id)));
    html! {
        div {
            (form.field("channel", "Channel").select(channels))
            @let offer = form.field("offer", "Offer");
            @if offers.len() > OFFERS_MAX { (offer.placeholder(BEST_OFFER).offer_id()) }
            @else { (offer.select([("", BEST_OFFER)].into_iter().chain(offers))) }
            @if !playbook.use_cases.is_empty() {
                (form.field("use_case", "Use case").select([("", "Any".to_owned())].into_iter().chain(use_cases)))
            }
            p.quiet.small { "These choices change the estimate only. They are not saved with the audience." }
        }
    }
}
