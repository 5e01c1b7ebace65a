//! The journey editor: a diagram whose boxes are buttons, and a side panel.
//!
//! The form carries the edited journey as JSON, so nothing is stored before the review and no script is needed. Every button first
//! applies the open panel: `entry`, `step:POSITION`, `add:POSITION:TARGET` or `test`.

use super::diagram::{Diagram, icon};
use super::dry_run::{self, DryRun};
use super::gallery;
use super::panel::Panel;
use super::steps::{self, KINDS, STEPS_MAX, name};
use crate::api_client::ApiError;
use crate::form::{self, Form};
use crate::layout::MenuItem;
use crate::page_context::{IdPath, PageContext};
use crate::playbook::change::{self, Change};
use crate::playbook::composer::placeholders;
use crate::playbook::control_group;
use crate::playbook::{active_playbook, inputs, journey_path, message, working_draft};
use crate::ui::Header;
use actix_web::{HttpResponse, web};
use engine::measurement::own_control::ControlGroup;
use maud::{Html, html};
use node_api::message_test::MessagePreview;
use node_api::playbook_edit::ItemEdit;
use node_web::access::rights::Right;
use playbook::Playbook;
use playbook::contents::ANY_CHANNEL;
use playbook::experiments::step_key;
use serde_json::{Value as Json, json};

/// Name prefixes of the form fields of [`Panel`].
const PANEL_FIELD_PREFIXES: [&str; 10] =
    ["entry", "outcome", "exit_on", "steps", "purpose", "group", "worth", "use_case", "ways", "languages"];
/// The id of the journey, and of its only step, in which a message is previewed.
const PREVIEW: &str = "preview";

struct Editor<'a> {
    context: &'a PageContext,
    playbook: &'a Playbook,
    /// `None`: a new journey.
    id: Option<String>,
    item: Json,
    panel: String,
}

/// `GET /console/journeys/new`, `GET /console/journeys/id/{id}/edit`
pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    let mut editor = Editor::new(&context)?;
    let query = context.query();
    let mut form = Form::default();
    if let Some(id) = &editor.id {
        editor.item = change::item(&context, None, "journeys", id).await?;
        control_group::prefill(ControlGroup::Journey(id), editor.playbook, &mut form);
    } else if query.has("from") {
        editor.item = change::item(&context, None, "journeys", query.text("from")).await?;
        control_group::prefill(ControlGroup::Journey(query.text("from")), editor.playbook, &mut form);
        form.set("name", format!("Copy of {}", name(&editor.item["id"])));
        ["id", "archived", "migrate"]
            .into_iter()
            .for_each(|key| inputs::set(&mut editor.item, &[key], Json::Null));
    } else if query.has("template") {
        editor.item = json!({"steps": []});
    } else {
        return Ok(gallery::list(&context, editor.playbook));
    }
    Ok(Box::pin(editor.page(form)).await)
}

/// `POST` to the same addresses.
pub(super) async fn save(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let mut editor = Editor::new(&context)?;
    let mut form = context.read_form(payload).await?;
    let is_journey = |item: &Json| {
        item["steps"]
            .as_array()
            .is_some_and(|all_steps| all_steps.len() <= STEPS_MAX && all_steps.iter().all(Json::is_object))
    };
    let item = serde_json::from_str(form.text("journey")).ok().filter(is_journey);
    editor.item =
        item.ok_or_else(|| ApiError::bad_request("this form has no journey; open the editor again"))?;
    form.text("panel").clone_into(&mut editor.panel);
    if let Some(panel) = editor.fields(&mut form).filter(|_| form.text("do") != "remove") {
        let item = panel.apply(&form);
        if form.has("fragment") {
            return Ok(context.respond(&Box::pin(editor.preview(&item, &form)).await));
        }
        // An empty translation exists only in the form.
        if !form.is_valid() || panel.is_editing() || form.text("do") == "language" {
            return Ok(Box::pin(editor.page(form)).await);
        }
        editor.item = item;
    }
    let carried_fields = form
        .pairs()
        .iter()
        .filter(|(name, _)| !PANEL_FIELD_PREFIXES.iter().any(|prefix| name.starts_with(prefix)));
    let mut next_form = Form::from_pairs(&Vec::from_iter(
        carried_fields.map(|(name, value)| (name.as_str(), value.as_str())),
    ));
    let (action, argument) = form.text("do").split_once(':').unwrap_or((form.text("do"), ""));
    match (action, editor.step()) {
        ("open", _) => argument.clone_into(&mut editor.panel),
        ("insert", _) => editor.insert(&form, &next_form, argument),
        ("remove", Some(index)) => {
            steps::remove(&context, &mut editor.item, index);
            "entry".clone_into(&mut editor.panel);
        }
        ("run", _) => editor.validate(&next_form),
        _ if change::is_submitted(&form) => {
            if let Some(response) = Box::pin(editor.submit(&form, &mut next_form)).await? {
                return Ok(response);
            }
        }
        _ => {}
    }
    Ok(Box::pin(editor.page(next_form)).await)
}

impl<'a> Editor<'a> {
    fn new(context: &'a PageContext) -> Result<Self, ApiError> {
        context.require(Right::Draft)?;
        let id = context.request.match_info().load::<IdPath>().ok().map(|IdPath { id }| id);
        Ok(Editor {
            context,
            playbook: active_playbook(context)?,
            id,
            item: Json::Null,
            panel: "entry".to_owned(),
        })
    }

    /// The position of the step whose panel is open.
    fn step(&self) -> Option<usize> {
        self.panel.strip_prefix("step:")?.parse().ok().filter(|index| *index < steps::all(&self.item).len())
    }

    /// The edge that a step is being added to: the position of its source unless that is the entry, and its target.
    fn edge(&self) -> Option<(Option<usize>, &str)> {
        let (from, to) = self.panel.strip_prefix("add:")?.split_once(':')?;
        Some((from.parse().ok().filter(|index| *index < steps::all(&self.item).len()), to))
    }

    fn fields(&self, form: &mut Form) -> Option<Panel<'a>> {
        let has_fields = self.panel != "test" && self.edge().is_none();
        has_fields.then(|| Panel::open(self.context, self.playbook, &self.item, self.step(), form))
    }

    fn id(&self, form: &Form) -> String {
        self.id.clone().unwrap_or_else(|| form::unique_slug(form.text("name"), |_| false))
    }

    fn insert(&mut self, form: &Form, next_form: &Form, kind: &str) {
        let Some((from, _)) = self.edge() else { return };
        if steps::all(&self.item).len() == STEPS_MAX {
            return next_form
                .fail("", format!("A journey has at most {STEPS_MAX} steps. Split this one in two."));
        }
        match steps::insert(self.context, &mut self.item, from, &form.all("ways"), kind) {
            Some(index) => self.panel = format!("step:{index}"),
            None => next_form.fail("ways", "Choose at least one outcome."),
        }
    }

    /// Records an error for each incomplete part, and opens the panel of the first.
    fn validate(&mut self, form: &Form) {
        let all_steps = steps::all(&self.item);
        let mut problems = Vec::new();
        if steps::describe_entry(self.context, &self.item).is_none() {
            problems
                .push(("entry".to_owned(), "Choose an entry event, or add an entry condition.".to_owned()));
        }
        if all_steps.is_empty() {
            problems.push(("add::end".to_owned(), "Add at least one step.".to_owned()));
        }
        problems.extend(all_steps.iter().enumerate().filter_map(|(index, step)| {
            Some((
                format!("step:{index}"),
                format!("{}: {}.", name(&step["id"]), steps::missing_input(self.context, step)?),
            ))
        }));
        problems.iter().for_each(|(_, message)| form.fail("", message));
        if let Some((panel, _)) = problems.into_iter().next() {
            self.panel = panel;
        }
    }

    /// Returns `None` on failure: the errors are then in `next_form`, and the panel of the first is open.
    async fn submit(&mut self, form: &Form, next_form: &mut Form) -> Result<Option<HttpResponse>, ApiError> {
        self.validate(next_form);
        if self.id.is_none() && next_form.required("name").is_empty() {
            "entry".clone_into(&mut self.panel);
        }
        let id = self.id(form);
        let mut control_edit = None;
        if self.id.is_none() || control_group::is_changed(form) {
            control_edit =
                control_group::edit(ControlGroup::Journey(&id), self.context, self.playbook, next_form)
                    .await?;
        }
        if next_form.error(control_group::FIELD).is_some() {
            "entry".clone_into(&mut self.panel);
        }
        if !next_form.is_valid() {
            return Ok(None);
        }
        let item = self.item.clone();
        let (verb, edit) = match self.id {
            Some(_) => ("Change", ItemEdit::replace("journeys", &id, item)),
            None => ("Create", ItemEdit::create("journeys", &id, item)),
        };
        let summary = format!("{verb} journey {}", name(&id.as_str().into()));
        let edits = [edit].into_iter().chain(control_edit).collect();
        let change = Change { summary, edits, success_path: journey_path(&id) };
        let rejection = match change::submit(self.context, form, change).await? {
            Ok(response) => return Ok(Some(response)),
            Err(rejection) => rejection,
        };
        let has_error = |index: &usize| rejection.error_at(&format!("journeys.{id}.steps.{index}")).is_some();
        let invalid_step = (0..steps::all(&self.item).len()).find(has_error);
        self.panel = invalid_step.map_or_else(|| "entry".to_owned(), |index| format!("step:{index}"));
        self.fields(next_form);
        match rejection.code() {
            "item_exists" => next_form.fail("name", "This name is taken."),
            _ => rejection.report(next_form, &format!("journeys.{id}")),
        }
        Ok(None)
    }

    /// Previews the open step's message. It is wrapped in a one-step journey, because the other steps may be incomplete.
    async fn preview(&self, item: &Json, form: &Form) -> Html {
        let Some(step) =
            self.step().map(|index| &item["steps"][index]).filter(|step| step["message"].is_object())
        else {
            return html! {};
        };
        let has_entry = steps::describe_entry(self.context, item).is_some();
        let any_entry = match self.playbook.tags.values().find(|tag| !tag.private) {
            Some(tag) => json!({"when": format!("has(t.{})", tag.id)}),
            None => json!({"on": self.playbook.events.keys().next().map(|kind| &**kind)}),
        };
        let mut journey = json!({
            "entry": if has_entry { item["entry"].clone() } else { any_entry },
            "steps": [{"id": PREVIEW, "message": step["message"], "then": steps::END}],
        });
        inputs::set(&mut journey, &["purpose"], item["purpose"].clone());
        let edits =
            working_draft::with_edits(self.context, &[ItemEdit::replace("journeys", PREVIEW, journey)]);
        let request =
            MessagePreview { offer: step_key(PREVIEW, PREVIEW).into(), edits, ..MessagePreview::default() };
        let messages = match steps::missing_input(self.context, step) {
            Some(_) => html! { p.quiet { "Write the message to see it here." } },
            None => message::panel(self.context, Some(form), request).await,
        };
        let key = step_key(&self.id(form), &steps::text(&step["id"]));
        html! {
            div.step-preview {
                h2 { "Preview" } div #preview-panel { (messages) }
                @if self.playbook.message_step(&key).is_some() { (message::variant_link(&key, ANY_CHANNEL)) }
            }
        }
    }

    async fn page(&self, mut form: Form) -> HttpResponse {
        let context = self.context;
        let is_test = self.panel == "test";
        let fields = self.fields(&mut form);
        let edited = fields.as_ref().map(|fields| fields.apply(&form.clone())).unwrap_or_default();
        let preview = Box::pin(self.preview(&edited, &form)).await;
        let mut dry_run = is_test.then(|| DryRun::new(context, self.playbook, &self.item, &form));
        if let Some(dry_run) = dry_run.as_mut().filter(|_| form.text("do") == "run") {
            let id = self.id(&form);
            let edits =
                working_draft::with_edits(context, &[ItemEdit::replace("journeys", &id, self.item.clone())]);
            dry_run.run(&form, &id, &edits).await;
        }
        let shows_entry = fields.is_some() && self.step().is_none();
        let shows_name_field = self.id.is_none() && shows_entry;
        let control_hint =
            "They enter, but get none of its marketing, so that reports can show what it adds.";
        let (heading, panel) = match (&fields, &dry_run) {
            (Some(fields), _) => fields.render(
                &form,
                &html! { @if shows_name_field { (form.field("name", "Journey name").text()) } },
                &html! { @if shows_entry { (control_group::field(&form, control_hint)) } },
            ),
            (_, Some(dry_run)) => ("Dry run".to_owned(), dry_run.render(&form)),
            _ => ("Add a step".to_owned(), self.step_picker(&form)),
        };
        let response = dry_run.as_ref().and_then(|run| run.response.as_ref());
        let diagram =
            Diagram { panel: Some(&self.panel), dry_run: response, ..Diagram::new(context, &self.item) }
                .draw()
                .await;
        let is_carried = |field: &str| {
            field == "name" && !shows_name_field
                || field == control_group::FIELD && !shows_entry
                || field == control_group::FIELD_BEFORE
                || !is_test && dry_run::FIELD_PREFIXES.iter().any(|prefix| field.starts_with(prefix))
        };
        let title = self
            .id
            .as_ref()
            .map_or_else(|| "New journey".to_owned(), |id| format!("Edit {}", name(&id.as_str().into())));
        let actions = html! {
            button name="do" value="open:test" { "Dry run" }
            button.primary name="do" value="review" { "Review" }
        };
        let body = html! {
            form.journey-editor method="post" action=(context.request.path()) novalidate data-changed[form.has("do")] {
                // The Enter key presses a form's first button.
                button hidden name="do" value=(if is_test { "run" } else { "apply" }) {}
                (Header::new(&title).back_to(MenuItem::Journeys).actions(actions))
                (context.form_fields()) (change::base_field(context, Some(&form))) (form.errors())
                input type="hidden" name="journey" value=(self.item.to_string());
                input type="hidden" name="panel" value=(self.panel);
                @if let Some(id) = self.id.as_ref().filter(|id| context.may(Right::Count) && self.playbook.journeys.get(id).is_some()) {
                    input type="hidden" name="counts" value=(form.text("counts")) data-source={ (journey_path(id)) "/people" };
                }
                @for (name, value) in form.pairs().iter().filter(|(name, _)| is_carried(name)) {
                    input type="hidden" name=(name) value=(value);
                }
                div.journey {
                    div.card.canvas role="group" aria-label="Steps" { (diagram) }
                    section.card.panel tabindex="-1" autofocus[form.has("do") && form.is_valid()] { div { h2 { (heading) } (panel) } (preview) }
                }
            }
            @if !crate::ui::is_empty(&preview) { (placeholders::picker(context, self.playbook, &[])) }
        };
        context.form_page(&title, MenuItem::Journeys, &body, &form)
    }

    /// Renders the choice of a new step's kind, and of the outcomes that lead to it.
    fn step_picker(&self, form: &Form) -> Html {
        let (from, to) = self.edge().unwrap_or_default();
        let mut transitions = from
            .map(|index| steps::transitions(self.context, &self.item["steps"][index]))
            .unwrap_or_default();
        transitions.retain(|transition| transition.to == to);
        let mut preselected = form.clone();
        transitions.iter().for_each(|transition| preselected.add("ways", &transition.key));
        html! {
            @match &transitions[..] {
                [] => {}
                [only] => { input type="hidden" name="ways" value=(only.key); }
                _ => (preselected.field("ways", "After these outcomes").checkboxes(transitions.iter().map(|transition| (&transition.key, &transition.label)))),
            }
            div.kinds {
                @for (kind, label, description, path) in KINDS {
                    button name="do" value={ "insert:" (kind) } data-kind=(kind) aria-label=(label) {
                        (icon(path)) span { strong { (label) } span.note { (description) } }
                    }
                }
            }
        }
    }
}
