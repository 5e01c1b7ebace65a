//! Creates, changes or removes one setting, and tests a channel's connection.

use super::channel::{self, CARRIES, Unedited};
use super::distribution;
use super::forms::{GENERAL, MORE, SENDING};
use super::{Control, Setting, indicators, numbered, view};
use crate::api_client::ApiError;
use crate::form::{self, Form};
use crate::formatting::capitalize;
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::playbook::change::{self, Change};
use crate::playbook::composer::languages;
use crate::playbook::edit::{apply_rule, rule_field};
use crate::playbook::inputs::{self, Input, Kind};
use crate::playbook::{active_playbook, review, working_draft};
use crate::rules::RuleField;
use crate::settings::first_run;
use crate::ui::{self, Header, Tone};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::channel_test::{ChannelTest, ChannelTestAnswer};
use node_api::playbook_edit::ItemEdit;
use node_playbooks::recipes::traffic::Traffic;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::page_session::CONSOLE_PREFIX;
use serde::Deserialize;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;

/// Query parameters and the hidden fields that carry them: the item to copy, the kind of channel, and whether the user came from the setup
/// checklist.
const CARRIED_PARAMS: [(&str, &str); 3] = [("from", "copy_of"), ("kind", "kind"), ("setup", "setup")];

/// Identifies the item; without an id, a new one is created. The id of quiet hours, suppression rules and context weights is their position.
#[derive(Deserialize)]
pub(crate) struct Target {
    section: String,
    id: Option<String>,
}

pub(crate) async fn show(context: PageContext, target: web::Path<Target>) -> Result<HttpResponse, ApiError> {
    let query = context.query();
    let mut form = Form::from_pairs(&CARRIED_PARAMS.map(|(parameter, field)| (field, query.text(parameter))));
    for field in ["name", CARRIES].into_iter().filter(|field| query.has(field)) {
        form.set(field, query.text(field));
    }
    Ok(Editor::open(&context, &target, &mut form).await?.page(&form, &html! {}))
}

pub(crate) async fn save(
    context: PageContext,
    target: web::Path<Target>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let mut form = context.read_form(payload).await?;
    let editor = Editor::open(&context, &target, &mut form).await?;
    let mut result = html! {};
    if form.text("do") == "test" {
        result = editor.test_connection(&form).await;
    } else if form.text("do") == "distribution" {
        result = distribution::cards(&context, editor.indicators(&form)).await?;
    } else if (change::is_submitted(&form) || form.has("remove") && !form.has("do"))
        && let Some(mut change) = editor.change(&form)
    {
        if editor.setting.section == "events" {
            indicators::add_since(&context, &form, &mut change).await?;
        }
        match change::submit(&context, &form, change).await? {
            Ok(response) => return Ok(response),
            Err(rejection) => editor.report_errors(&form, rejection.error()),
        }
    }
    Ok(editor.page(&form, &result))
}

struct Editor<'a> {
    context: &'a PageContext,
    setting: &'static Setting,
    id: Option<&'a str>,
    /// The whole section, if the API edits it as one item. Otherwise null.
    section_item: Json,
    /// The item before the form's changes.
    item: Json,
    view: Json,
    /// What an existing channel carries.
    traffic: Option<Traffic>,
    cards: Vec<(String, Vec<Input>)>,
    /// The rule in the builder, with its key.
    segment_rule: Option<(String, RuleField)>,
}

impl<'a> Editor<'a> {
    async fn open(context: &'a PageContext, target: &'a Target, form: &mut Form) -> Result<Self, ApiError> {
        context.require(Right::Draft)?;
        let missing = || Problem::not_found("not_found", "the playbook has no such setting");
        let section = target.section.as_str();
        let id = target.id.as_deref();
        let setting =
            Setting::from_section(section).filter(|setting| setting.list != GENERAL).ok_or_else(missing)?;
        let section_item = match section {
            "channels" | "replies" | "quiet_hours" | "suppress" | "context_weights" => {
                match change::item(context, Some(form), section, section).await {
                    Err(error) if error.problem.code == "not_found" => json!({}),
                    result => result?,
                }
            }
            _ => Json::Null,
        };
        let item = match id.or(Some(form.text("copy_of")).filter(|id| !id.is_empty())) {
            Some(id) if section_item.is_null() => change::item(context, Some(form), section, id).await?,
            Some(id) => inputs::member(section_item.get("entries").unwrap_or(&section_item), id).clone(),
            None => serde_json::from_str(setting.template).unwrap_or_default(),
        };
        let mut view = item.is_object().then(|| view::from_item(section, &item)).ok_or_else(missing)?;
        match (section, form.text("kind")) {
            ("channels", kind) if !kind.is_empty() && view["kind"] != kind => {
                let shared = SENDING.1.iter().filter(|_| kind != "inbound");
                view = shared.filter_map(|field| Some((field.0, view.get(field.0)?.clone()))).collect();
                view["kind"] = kind.into();
                let playbook = active_playbook(context)?;
                if let Some(name) = channel::prefill_protocol(playbook, &item, &mut view)
                    && form.raw("name").is_none()
                    && section_item.get(name.to_lowercase().replace('-', "")).is_none()
                {
                    form.set("name", name);
                }
            }
            ("events" | "lifecycle", _) => {
                let rows = setting.rows_key();
                view[rows] = view::entries(&view[rows]).cloned().chain([json!({})]).collect();
            }
            _ if id.is_none() => inputs::set(&mut view, &["salt"], Json::Null),
            _ => {}
        }

        let playbook = active_playbook(context)?;
        let traffic = id.filter(|_| section == "channels").map(|id| channel::traffic(playbook, id, &item));
        if let Some(traffic) = traffic {
            channel::prefill_traffic(form, traffic);
        }

        let mut editor = Editor {
            context,
            setting,
            id,
            section_item,
            item,
            view,
            traffic,
            cards: Vec::new(),
            segment_rule: None,
        };
        editor.add_cards(form)?;
        editor.inputs().for_each(|input| input.prefill(form));
        Ok(editor)
    }

    fn add_cards(&mut self, form: &Form) -> Result<(), ApiError> {
        let playbook = active_playbook(self.context)?;
        let view = &self.view;
        let variants = review::leaves(view, "arms").into_iter().filter_map(|path| {
            let path = Vec::from_iter(path.iter().map(String::as_str));
            let kind = match (*path.last()?, inputs::value_at(view, &path)) {
                ("id" | "language", _) => return None,
                ("share", _) => Kind::Percent,
                (_, Json::Number(_)) => Kind::Number,
                (_, Json::Array(_)) => Kind::List,
                _ => Kind::Lines,
            };
            Some(Input::new(view, &path, kind).labelled(&review::field_label(self.context, view, &path), ""))
        });
        let variants = Vec::from_iter(variants);
        self.cards.extend((!variants.is_empty()).then(|| ("Variants".to_owned(), variants)));
        for &(title, fields) in self.setting.groups(view) {
            for row in
                0..if title.contains('#') { view::entries(&view[self.setting.rows_key()]).count() } else { 1 }
            {
                let mut card = Vec::new();
                for &(key, label, control, hint) in fields {
                    let key = numbered(key, row);
                    let path = Vec::from_iter(key.split('.'));
                    let kind = match control {
                        Control::EventValue => Kind::Suggested(indicators::event_values(view)),
                        _ => control.kind(playbook, inputs::value_at(view, &path)),
                    };
                    match control {
                        Control::Customers => {
                            self.segment_rule =
                                Some((key.clone(), rule_field(self.context, &path, form, view)));
                        }
                        _ => {
                            card.push(
                                Input::new(view, &path, kind).labelled(&numbered(label, row + 1), hint),
                            );
                        }
                    }
                }
                self.cards.push((numbered(title, row + 1), card));
            }
        }
        Ok(())
    }

    fn inputs(&self) -> impl Iterator<Item = &Input> {
        self.cards.iter().flat_map(|(_, inputs)| inputs)
    }

    fn is_named(&self) -> bool {
        !matches!(self.setting.section, "quiet_hours" | "suppress" | "context_weights" | "lifecycle")
    }

    fn item_id(&self, form: &Form) -> String {
        // Offers and the sample playbook spell e-mail without a hyphen.
        let id = form::unique_slug(form.text("name"), |_| false).replace("e-mail", "email");
        match (self.id, self.setting.section) {
            (Some(id), _) => id.to_owned(),
            (_, "events" | "replies") => form.text("name").to_owned(),
            (_, "tags") => id.replace('-', "_"),
            _ => id,
        }
    }

    /// The item that the form describes. Errors are recorded in the form.
    fn edited_item(&self, form: &Form) -> Json {
        let mut view = self.view.clone();
        if self.id.is_none() && self.is_named() {
            let name = form.required("name");
            if !name.contains(char::is_alphabetic) && form.has("name") {
                form.fail("name", "Use letters: the name becomes an ID.");
            }
            match self.setting.section {
                "tags" => view["text"] = name.into(),
                "holdouts" | "experiments" => view["salt"] = self.item_id(form).into(),
                _ => {}
            }
        }
        for input in self.inputs() {
            if self.setting.required.contains(&input.name.as_str()) {
                form.required(&input.name);
            }
            input.apply(form, &mut view);
        }
        if let Some((key, rule)) = &self.segment_rule {
            apply_rule(rule, &[key.as_str()], form, &mut view);
        }
        if let Some(playbook) =
            self.context.formatter.playbook().filter(|_| self.setting.section == "channels")
        {
            let before = Unedited { traffic: self.traffic, view: &self.view };
            channel::apply_traffic(playbook, form, &self.item_id(form), &before, &mut view);
        }
        view::to_item(self.setting.section, &view, &self.item)
    }

    /// `None` if the form has errors.
    fn change(&self, form: &Form) -> Option<Change> {
        let section = self.setting.section;
        let id = self.item_id(form);
        let mut section_item = self.section_item.clone();
        let item = (!form.has("remove") || self.id.is_none()).then(|| self.edited_item(form));
        let before_after =
            [self.id.map(|_| &self.item), item.as_ref()].map(|side| side.unwrap_or(&Json::Null));
        let summary = review::summary(self.context, section, &id, before_after);
        let edit = match item {
            _ if section == "channels" => {
                if self.id.is_none() && (section_item.get(&id).is_some() || id == "id" || id == "entries") {
                    form.fail("name", "This name is taken.");
                }
                inputs::set(&mut section_item, &[id.as_str()], item.into());
                ItemEdit::replace(section, section, section_item)
            }
            _ if section == "replies" => {
                if self.id.is_none() && section_item["entries"].get(&id).is_some() {
                    form.fail("name", "This language has keywords already. Edit those.");
                }
                inputs::set(&mut section_item, &["entries", id.as_str()], item.into());
                ItemEdit::replace(section, section, section_item)
            }
            None if section == "lifecycle" => ItemEdit::remove(section, section),
            Some(item) if section == "lifecycle" => ItemEdit::replace(section, section, item),
            _ if !self.is_named() => {
                let mut entries = Vec::from_iter(view::entries(&section_item["entries"]).cloned());
                match self.id.and_then(|id| id.parse::<usize>().ok()) {
                    Some(index) => drop(entries.splice(index..=index, item)),
                    None => entries.extend(item),
                }
                ItemEdit::replace(section, section, json!({"entries": entries}))
            }
            None => ItemEdit::remove(section, &id),
            Some(item) if self.id.is_none() => ItemEdit::create(section, &id, item),
            Some(item) => ItemEdit::replace(section, &id, item),
        };
        form.is_valid().then(|| Change { summary, edits: vec![edit], success_path: self.back_link(form).1 })
    }

    /// Records each of the compiler's errors at the field that it names.
    fn report_errors(&self, form: &Form, error: &ApiError) {
        if error.problem.code == "item_exists" {
            return form.fail("name", "This name is taken.");
        }
        let candidates = self.inputs().filter(|input| input.name.len() > 2 && !form.has("remove"));
        let keywords =
            Vec::from_iter(candidates.map(|input| (format!(" {}", input.name), input.name.as_str())));
        form.add_api_error(
            error,
            &Vec::from_iter(keywords.iter().map(|(keyword, field)| (keyword.as_str(), *field))),
        );
    }

    async fn test_connection(&self, form: &Form) -> Html {
        let Some(change) = self.change(form) else { return html! {} };
        let edits = working_draft::with_edits(self.context, &change.edits);
        let test = ChannelTest { channel: self.item_id(form).into(), edits };
        let response = self.context.api.post::<ChannelTestAnswer>("/v1/channel-tests", &test).await;
        let Ok(response) = response.inspect_err(|error| self.report_errors(form, error)) else {
            return html! {};
        };
        let (tone, verdict) = if response.ok { (Tone::Good, "works") } else { (Tone::Bad, "failed") };
        ui::notice(tone, html! { strong { "The connection " (verdict) ". " } bdi { (response.detail) } "." })
    }

    /// The titles and formulas of the attributes that the form computes or changes.
    fn indicators(&self, form: &Form) -> Vec<(String, String)> {
        let of_tag = |id: &str| (capitalize(&self.context.formatter.tag(id)), format!("t.{id}"));
        if self.setting.section == "events" {
            let tags = self
                .inputs()
                .filter(|input| input.name.ends_with(".tag"))
                .map(|input| form.text(&input.name));
            return BTreeSet::from_iter(tags).into_iter().filter(|id| !id.is_empty()).map(of_tag).collect();
        }

        let (title, own) = of_tag(&self.item_id(form));
        vec![(title, form.optional("formula").unwrap_or(own))]
    }

    /// The title and the path of the page that led here.
    fn back_link(&self, form: &Form) -> (&'static str, String) {
        let (title, path) = self.setting.list;
        if form.has("setup") {
            ("Setup", first_run::PATH.to_owned())
        } else {
            (title, format!("{CONSOLE_PREFIX}/{path}"))
        }
    }

    fn page(&self, form: &Form, result: &Html) -> HttpResponse {
        let context = self.context;
        let Setting { section, noun, .. } = self.setting;
        let title = match self.id {
            Some(id) => format!("Edit {}", review::subject(section, id, &self.item)),
            None => format!("New {noun}"),
        };
        let (list_title, list_path) = self.back_link(form);
        let review = html! { button.primary name="do" value="review" { "Review" } };
        let kind = self.view["kind"].as_str().unwrap_or_default();
        let name_hint = match *section {
            "channels" => "Such as app, web, SMS, e-mail or push.",
            "events" => "The type that your systems send, such as `order.placed`.",
            "tags" => "Files and the API use it as an ID: “First name” is `first_name`.",
            _ => "It can't be changed later.",
        };
        let body = html! {
            form.narrow method="post" action=(context.request.path()) {
                (Header::new(&title).back(list_title, &list_path).actions(&review))
                (context.form_fields()) (change::base_field(context, Some(form))) (form.errors()) (result)
                @for (_, field) in CARRIED_PARAMS { input type="hidden" name=(field) value=(form.text(field)); }
                @if !kind.is_empty() { (channel::kind_tabs(form, kind)) }
                @if self.id.is_none() && *section == "replies" {
                    (ui::card("", form.field("name", "Language").required().select([("", "Choose…")].into_iter().chain(languages::names()))))
                } @else if self.id.is_none() && self.is_named() {
                    (ui::card("", form.field("name", "Name").hint(name_hint).required().text()))
                }
                (channel::traffic_card(form, kind))
                @for (title, inputs) in &self.cards { (card(form, title, inputs)) }
                @if let Some((_, rule)) = &self.segment_rule { (ui::card("", rule.show(context, "Customers"))) }
                @if kind == "inbound" { p.quiet { "It requests offers through the API, and sends no messages." } }
                @else if !matches!(kind, "" | "file") { (self.secret_card(form)) }
                div.actions {
                    (review)
                    @if !matches!(kind, "" | "inbound") && context.may(Right::Publish) {
                        button name="do" value="test" { "Test connection" }
                    }
                    @if matches!(*section, "tags" | "events") && context.may(Right::Report) {
                        button name="do" value="distribution" formnovalidate { "Show distribution" }
                    }
                    @if self.id.is_some() { button.danger name="remove" value="true" formnovalidate { "Remove" } }
                }
            }
        };
        let menu_item = if *section == "experiments" { MenuItem::Experiments } else { MenuItem::Settings };
        context.form_page(&title, menu_item, &body, form)
    }

    fn secret_card(&self, form: &Form) -> Html {
        let name = if self.id.is_some() || form.has("name") { self.item_id(form) } else { "NAME".to_owned() };
        let text = html! {
            p { "Passwords and keys stay in the configuration of each node, where an operator enters them." }
            p.quiet.secret { (capitalize(&node_outbound::secret::how_to_set(&name))) "." }
        };
        ui::card("Password", text)
    }
}

fn card(form: &Form, title: &str, inputs: &[Input]) -> Html {
    let fields = html! { div.fields { @for input in inputs { (input.render(form)) } } };
    // A condition that narrows the setting must not be overlooked.
    let needs_attention = |input: &Input| {
        form.error(&input.name).is_some() || input.path[0] == "match" && form.has(&input.name)
    };
    match title {
        MORE => {
            html! { details.card open[inputs.iter().any(needs_attention)] { summary { (title) } (fields) } }
        }
        _ => ui::card(title, fields),
    }
}
