//! The wizard's page for writing a campaign's own message.
//!
//! The message is a `campaign_only` offer in a playbook draft, which [`super::launch`] publishes. Until then, the wizard's pages show the
//! active playbook with that offer.

use super::wizard::{CONTENT, MESSAGE, SCHEDULE, Wizard};
use super::{drafts, plan};
use crate::api_client::ApiError;
use crate::form::{self, Form, unique_slug};
use crate::formatting::{Formatter, capitalize, channel, id_label};
use crate::layout::redirect_to;
use crate::page_context::PageContext;
use crate::playbook::change::Rejected;
use crate::playbook::composer::languages::{self, Location, TranslatedMessage};
use crate::playbook::composer::placeholders;
use crate::playbook::message;
use crate::{numbers, ui};
use actix_web::HttpResponse;
use actix_web::http::Method;
use maud::{Html, html};
use node_api::campaign_draft::message_draft_id;
use node_api::draft::{DraftAnswer, DraftEdit, DraftsAnswer};
use node_api::message_test::MessagePreview;
use node_api::playbook_edit::{ItemAnswer, ItemEdit};
use node_api::url::encode;
use node_playbooks::versions::active_files::try_edits;
use playbook::Name;
use playbook::channels::PREFERRED;
use playbook::lawful::is_service;
use playbook::offer::Offer;
use serde_json::{Value as Json, json};

/// The keys of the offer that this page writes.
const KEYS: [&str; 9] =
    ["id", "title", "kind", "purpose", "campaign_only", "channels", "value", "content", "variants"];
const PURPOSES: [&str; 3] = ["marketing", "service", "regulatory"];

/// Loads the message of the campaign draft in the page's query, and adds it to the page's playbook.
pub(super) async fn load(context: &mut PageContext) -> Result<Option<DraftAnswer>, ApiError> {
    let query = context.query();
    let Some(draft) = fetch(context, query.text("draft")).await? else { return Ok(None) };
    // A message that no longer compiles can still be opened and corrected.
    if let Ok(edited) = Box::pin(try_edits(&context.core, &draft.edits)).await {
        context.formatter = Formatter::new((context.core.clock)().ms(), Some(edited.playbook));
    }
    Ok(Some(draft))
}

/// The API path of the playbook draft that holds a campaign draft's message.
pub(super) fn api_path(campaign_draft: &str) -> String {
    format!("/v1/drafts/{}", encode(&message_draft_id(campaign_draft)))
}

/// Deletes a campaign draft's message, if it has one.
pub(super) async fn discard(context: &PageContext, campaign_draft: &str) -> Result<(), ApiError> {
    if fetch(context, campaign_draft).await?.is_some() {
        context.api.send(Method::DELETE, &api_path(campaign_draft), &()).await?;
    }
    Ok(())
}

async fn fetch(context: &PageContext, campaign_draft: &str) -> Result<Option<DraftAnswer>, ApiError> {
    match context.api.get::<DraftAnswer>(&api_path(campaign_draft)).await {
        Err(error) if error.status.is_client_error() => Ok(None),
        result => result.map(Some),
    }
}

/// Whether the draft changes nothing but what a campaign's review shows. Anybody can add other edits to it.
pub(super) fn is_only_message(context: &PageContext, draft: &DraftAnswer) -> bool {
    let [ItemEdit { section, id, item: Some(Json::Object(item)), .. }] = &draft.edits[..] else {
        return false;
    };
    let active = context.core.node.playbook();
    let replaced = active.as_ref().and_then(|active| active.playbook.offer(id));
    section == "offers"
        && item.get("campaign_only") == Some(&Json::Bool(true))
        && item.keys().all(|key| KEYS.contains(&key.as_str()))
        && replaced.is_none_or(Offer::is_campaign_only)
}

/// Shows the page, or saves its form if a button of the wizard was pressed.
pub(super) async fn respond(wizard: &mut Wizard<'_>, mut form: Form) -> Result<HttpResponse, ApiError> {
    let editor = Editor::open(wizard, &mut form).await?;
    if form.has("fragment") {
        return Ok(wizard.context.respond(&editor.preview(wizard, &form).await));
    }
    if form.has("go") {
        let edit = editor.edit(wizard, &form);
        let is_back = form.text("go") == "back";
        if is_empty(&edit) && is_back {
            return Ok(redirect_to(&drafts::step_path(&wizard.id, CONTENT)));
        }
        if let Some((_, text)) = editor.texts.first().filter(|_| is_empty(&edit)) {
            form.fail(text.original().main_field(), "Write the message.");
        }
        if form.is_valid() {
            match Box::pin(save(wizard, edit, form.text("purpose"))).await {
                Ok(()) => return wizard.leave(&form, if is_back { CONTENT } else { SCHEDULE }).await,
                Err(error) => Rejected(error).report(&form, &format!("offers.{}", editor.id)),
            }
        }
    }
    Ok(editor.page(wizard, &form).await)
}

async fn save(wizard: &mut Wizard<'_>, edit: ItemEdit, purpose: &str) -> Result<(), ApiError> {
    let body = &mut wizard.plan.body;
    (body.offers, body.purpose) = (Some(vec![edit.id.as_str().into()]), Some(purpose.into()));
    body.control_share = body.control_share.filter(|_| !is_service(purpose));
    let name = Some(format!("Message of the campaign “{}”", body.title.as_deref().unwrap_or(&body.run)));
    let edit = DraftEdit { name, edits: vec![edit], began_from: None };
    wizard.context.api.send(Method::POST, &format!("{}/edits", api_path(&wizard.id)), &edit).await?;
    wizard.save().await
}

fn is_empty(edit: &ItemEdit) -> bool {
    edit.item.as_ref().is_none_or(|item| item["channels"] == json!([]))
}

struct Editor {
    id: String,
    /// Whether neither the playbook nor the message's draft has the offer.
    is_new: bool,
    /// The offer before the form's changes, with an empty variant for each language that the form adds.
    item: Json,
    /// By channel.
    texts: Vec<(Name, TranslatedMessage)>,
}

impl Editor {
    /// Loads the message, and prefills the fields that the form does not have yet.
    async fn open(wizard: &Wizard<'_>, form: &mut Form) -> Result<Editor, ApiError> {
        let playbook = wizard.playbook;
        let (id, mut item) = source(wizard).await?;
        let is_new = id.is_none();
        let id = match id {
            Some(id) => id,
            None => unused_id(wizard).await?,
        };
        if !form.has(form::TOKEN_FIELD) {
            let default_purpose = if wizard.plan.body.notice { "service" } else { "marketing" };
            form.set("purpose", item["purpose"].as_str().unwrap_or(default_purpose));
            form.set(
                "worth",
                item["value"][&*playbook.kpi].as_f64().map(numbers::to_input_value).unwrap_or_default(),
            );
            let translated = playbook.languages.translated.iter().filter(|_| item["content"].is_null());
            translated.for_each(|language| form.add("languages", language));
        }
        languages::add(&mut item, form);
        let requested = wizard.plan.body.channel.clone().unwrap_or_else(|| PREFERRED.into());
        let compose =
            |id: &Name| (id.clone(), TranslatedMessage::new(playbook, &item, id, Location::ByChannel, form));
        let texts = playbook.sending_channels(&requested).map(compose).collect();
        Ok(Editor { id, is_new, item, texts })
    }

    /// Builds the edit from the form's values. Records field errors in the form.
    fn edit(&self, wizard: &Wizard<'_>, form: &Form) -> ItemEdit {
        let body = &wizard.plan.body;
        let kpi = &*wizard.playbook.kpi;
        let mut item = self.item.clone();
        self.texts.iter().for_each(|(_, text)| text.apply(form, &mut item));
        languages::remove_empty(&mut item);
        let written = self.texts.iter().filter(|(_, text)| !text.original().content(form).is_null());
        item["channels"] = json!(Vec::from_iter(written.map(|(channel, _)| channel)));
        item["title"] = json!(body.title.as_deref().unwrap_or(&body.run));
        item["purpose"] = json!(form.required("purpose"));
        item["campaign_only"] = json!(true);
        if needs_value(wizard) {
            form.required("worth");
            item["value"][kpi] = json!(form.number("worth").unwrap_or(1.0));
        } else if item["value"][kpi].is_null() {
            // No other offer competes with it, but one without value is never sent.
            item["value"][kpi] = json!(1);
        }
        if self.is_new {
            ItemEdit::create("offers", &self.id, item)
        } else {
            ItemEdit::replace("offers", &self.id, item)
        }
    }

    async fn preview(&self, wizard: &Wizard<'_>, form: &Form) -> Html {
        // Errors are shown when the form is submitted, not while it is being filled in.
        let edit = self.edit(wizard, &form.clone());
        let messages = if is_empty(&edit) {
            html! {
                p.quiet { "Write the message to see it here." }
                button.no-js name="do" value="preview" formnovalidate { "Update preview" }
            }
        } else {
            let request = MessagePreview {
                offer: self.id.as_str().into(),
                edits: vec![edit],
                ..MessagePreview::default()
            };
            Box::pin(message::panel(wizard.context, Some(form), request)).await
        };
        html! { div #preview-panel { (messages) } }
    }

    async fn page(&self, wizard: &Wizard<'_>, form: &Form) -> HttpResponse {
        let context = wizard.context;
        let playbook = wizard.playbook;
        let declared =
            playbook.vocabulary.messaging_purposes.iter().map(|id| &**id).filter(|id| !PURPOSES.contains(id));
        let purposes = PURPOSES.into_iter().chain(declared).map(|id| (id, id_label(id)));
        let purpose_hint = "Service and regulatory messages need no consent, and must not sell.";
        let fields = html! {
            p.hint {
                "Only this campaign sends it. Customers get the first text unless there is one in their language."
                @if self.texts.len() > 1 { " A channel without a text is not used." }
            }
            @for (id, text) in &self.texts {
                div.channel-texts { @if self.texts.len() > 1 { h3 { (capitalize(&channel(id))) } } (text.show(form)) }
            }
            (languages::chooser(&self.item, form))
            div.fields {
                (form.field("purpose", "Purpose").hint(purpose_hint).select(purposes))
                @if needs_value(wizard) {
                    (form.field("worth", "Value of a response").hint("It is sent only where this outweighs its cost.").number())
                }
            }
        };
        let preview = self.preview(wizard, form).await;
        let body = html! {
            form method="post" action=(drafts::step_path(&wizard.id, MESSAGE)) {
                (wizard.form_start())
                div.columns {
                    div { (ui::card("What does it say?", fields)) (wizard.step_buttons()) }
                    div.sticky { (ui::card("Preview", preview)) }
                }
            }
            (placeholders::picker(context, playbook, &[]))
        };
        wizard.page(form, &body)
    }
}

/// Whether the playbook withholds a message whose value does not cover its cost.
fn needs_value(wizard: &Wizard<'_>) -> bool {
    wizard.playbook.objective.window_ms().is_some()
}

/// The offer to start from, and its id if this campaign may change it. The message of another campaign is copied.
async fn source(wizard: &Wizard<'_>) -> Result<(Option<String>, Json), ApiError> {
    let edits = wizard.message.iter().flat_map(|draft| &draft.edits);
    let mut offers = edits.filter(|edit| edit.section == "offers");
    if let Some(saved) = offers.find_map(|edit| Some((Some(edit.id.clone()), edit.item.clone()?))) {
        return Ok(saved);
    }
    let Some(offer) = plan::own_message(&wizard.plan.body, wizard.playbook) else {
        return Ok((None, json!({"kind": "info"})));
    };
    let path = format!("/v1/playbooks/active/items/offers/{}", encode(&offer.id));
    let item = wizard.context.api.get::<ItemAnswer>(&path).await?.item;
    Ok(((!wizard.is_sent_by_another_run(&offer.id)).then(|| offer.id.to_string()), item))
}

/// An id that neither the playbook nor a draft uses.
async fn unused_id(wizard: &Wizard<'_>) -> Result<String, ApiError> {
    let DraftsAnswer { drafts } = wizard.context.api.get("/v1/drafts").await?;
    let is_drafted = |id: &str| drafts.iter().flat_map(|draft| &draft.edits).any(|edit| edit.id == id);
    Ok(unique_slug(&wizard.plan.body.run, |id| wizard.playbook.offer(id).is_some() || is_drafted(id)))
}
