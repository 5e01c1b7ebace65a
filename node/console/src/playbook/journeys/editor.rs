//! The journey editor: a diagram whose boxes are buttons, and a side panel.
//!
//! The form carries the edited journey as JSON, so nothing is stored before the review and no script is needed. Every button first
//! applies the open panel: `entry`, `step:POSITION`, `add:POSITION:TARGET` or `test`.

use super::diagram::{Diagram, icon};
use super::dry_run::{self, DryRun};
use super::panel::Panel;
use super::steps::{self, KINDS, STEPS_MAX, name};
use super::templates;
use crate::api_client::ApiError;
use crate::form::{self, Form};
use crate::layout::MenuItem;
use crate::page_context::{IdPath, Visit};
use crate::playbook::change::{self, Change};
use crate::playbook::composer::placeholders;
use crate::playbook::{active_playbook, inputs, journey_path, message, working_draft};
use crate::ui::Header;
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::message_test::MessagePreview;
use node_api::playbook_edit::ItemEdit;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Playbook;
use playbook::contents::ANY_CHANNEL;
use playbook::experiments::step_key;
use serde_json::{Value as Json, json};

/// The names of the fields of [`Panel`] begin with these.
const PANEL_FIELDS: [&str; 8] =
    ["entry", "steps", "purpose", "group", "worth", "use_case", "ways", "languages"];
/// The id of the journey, and of its only step, in which a message is previewed.
const PREVIEW: &str = "preview";

struct Editor<'a> {
    visit: &'a Visit,
    playbook: &'a Playbook,
    /// `None`: a new journey.
    id: Option<String>,
    item: Json,
    panel: String,
}

/// `GET /console/journeys/new`, `GET /console/journeys/id/{id}/edit`
pub(super) async fn show(visit: Visit) -> Result<HttpResponse, ApiError> {
    let (mut editor, query, mut form) = (Editor::new(&visit)?, visit.query(), Form::default());
    if let Some(id) = &editor.id {
        editor.item = change::item(&visit, None, "journeys", id).await?;
    } else if query.has("from") {
        editor.item = change::item(&visit, None, "journeys", query.text("from")).await?;
        form.set("name", format!("Copy of {}", name(&editor.item["id"])));
        ["id", "archived", "migrate"]
            .into_iter()
            .for_each(|key| inputs::set(&mut editor.item, &[key], Json::Null));
    } else if let Some((title, item)) = templates::find(editor.playbook, query.text("template")) {
        form.set("name", title);
        editor.item = item;
    } else {
        return Ok(templates::page(&visit));
    }
    Ok(Box::pin(editor.page(form)).await)
}

/// `POST` to the same addresses.
pub(super) async fn save(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let (mut editor, mut form) = (Editor::new(&visit)?, visit.read_form(payload).await?);
    let is_journey = |item: &Json| {
        item["steps"].as_array().is_some_and(|all| all.len() <= STEPS_MAX && all.iter().all(Json::is_object))
    };
    let item = serde_json::from_str(form.text("journey")).ok().filter(is_journey);
    editor.item = item.ok_or_else(|| {
        Problem::bad_request("bad_request", "this form has no journey; open the editor again")
    })?;
    form.text("panel").clone_into(&mut editor.panel);
    if let Some(panel) = editor.fields(&mut form).filter(|_| form.text("do") != "remove") {
        let item = panel.apply(&form);
        if form.has("fragment") {
            return Ok(visit.answer(&Box::pin(editor.preview(&item, &form)).await));
        }
        // An empty translation exists only in the form.
        if !form.is_valid() || panel.is_editing() || form.text("do") == "language" {
            return Ok(Box::pin(editor.page(form)).await);
        }
        editor.item = item;
    }
    let kept =
        form.pairs().iter().filter(|(name, _)| !PANEL_FIELDS.iter().any(|start| name.starts_with(start)));
    let mut next =
        Form::from_pairs(&Vec::from_iter(kept.map(|(name, value)| (name.as_str(), value.as_str()))));
    let (action, argument) = form.text("do").split_once(':').unwrap_or((form.text("do"), ""));
    match (action, editor.step()) {
        ("open", _) => argument.clone_into(&mut editor.panel),
        ("insert", _) => editor.insert(&form, &next, argument),
        ("remove", Some(at)) => {
            steps::remove(&visit, &mut editor.item, at);
            "entry".clone_into(&mut editor.panel);
        }
        ("run", _) => editor.check(&next),
        _ if change::is_submitted(&form) => {
            if let Some(response) = Box::pin(editor.submit(&form, &mut next)).await? {
                return Ok(response);
            }
        }
        _ => {}
    }
    Ok(Box::pin(editor.page(next)).await)
}

impl<'a> Editor<'a> {
    fn new(visit: &'a Visit) -> Result<Self, ApiError> {
        visit.require(Right::Draft)?;
        let id = visit.request.match_info().load::<IdPath>().ok().map(|IdPath { id }| id);
        Ok(Editor {
            visit,
            playbook: active_playbook(visit)?,
            id,
            item: Json::Null,
            panel: "entry".to_owned(),
        })
    }

    /// The position of the step whose panel is open.
    fn step(&self) -> Option<usize> {
        self.panel.strip_prefix("step:")?.parse().ok().filter(|at| *at < steps::all(&self.item).len())
    }

    /// The edge that a step is being added to: the position of its source unless that is the entry, and its target.
    fn edge(&self) -> Option<(Option<usize>, &str)> {
        let (from, to) = self.panel.strip_prefix("add:")?.split_once(':')?;
        Some((from.parse().ok().filter(|at| *at < steps::all(&self.item).len()), to))
    }

    fn fields(&self, form: &mut Form) -> Option<Panel<'a>> {
        let has_fields = self.panel != "test" && self.edge().is_none();
        has_fields.then(|| Panel::open(self.visit, self.playbook, &self.item, self.step(), form))
    }

    fn id(&self, form: &Form) -> String {
        self.id.clone().unwrap_or_else(|| form::unique_slug(form.text("name"), |_| false))
    }

    fn insert(&mut self, form: &Form, next: &Form, kind: &str) {
        let Some((from, _)) = self.edge() else { return };
        if steps::all(&self.item).len() == STEPS_MAX {
            return next.fail("", format!("A journey has at most {STEPS_MAX} steps. Split this one in two."));
        }
        match steps::insert(self.visit, &mut self.item, from, &form.all("ways"), kind) {
            Some(at) => self.panel = format!("step:{at}"),
            None => next.fail("ways", "Choose at least one outcome."),
        }
    }

    /// Records what is incomplete, and opens the panel of the first.
    fn check(&mut self, form: &Form) {
        let all = steps::all(&self.item);
        let mut faults = Vec::new();
        if steps::describe_entry(self.visit, &self.item).is_none() {
            faults.push(("entry".to_owned(), "Choose an entry event, or add an entry condition.".to_owned()));
        }
        if all.is_empty() {
            faults.push(("add::end".to_owned(), "Add at least one step.".to_owned()));
        }
        faults.extend(all.iter().enumerate().filter_map(|(at, step)| {
            Some((
                format!("step:{at}"),
                format!("{}: {}.", name(&step["id"]), steps::lacks(self.visit, step)?),
            ))
        }));
        faults.iter().for_each(|(_, message)| form.fail("", message));
        if let Some((panel, _)) = faults.into_iter().next() {
            self.panel = panel;
        }
    }

    /// `None`: the errors are in `next`, and the panel of the first is open.
    async fn submit(&mut self, form: &Form, next: &mut Form) -> Result<Option<HttpResponse>, ApiError> {
        self.check(next);
        if self.id.is_none() && next.required("name").is_empty() {
            "entry".clone_into(&mut self.panel);
        }
        if !next.is_valid() {
            return Ok(None);
        }
        let (id, item) = (self.id(form), self.item.clone());
        let (verb, edit) = match self.id {
            Some(_) => ("Change", ItemEdit::replace("journeys", &id, item)),
            None => ("Create", ItemEdit::create("journeys", &id, item)),
        };
        let summary = format!("{verb} journey {}", name(&id.as_str().into()));
        let change = Change { summary, edits: vec![edit], success_path: journey_path(&id) };
        let rejected = match change::submit(self.visit, form, change).await? {
            Ok(response) => return Ok(Some(response)),
            Err(rejected) => rejected,
        };
        let is_faulty = |at: &usize| rejected.error_at(&format!("journeys.{id}.steps.{at}")).is_some();
        let faulty = (0..steps::all(&self.item).len()).find(is_faulty);
        self.panel = faulty.map_or_else(|| "entry".to_owned(), |at| format!("step:{at}"));
        self.fields(next);
        match rejected.code() {
            "item_exists" => next.fail("name", "This name is taken."),
            _ => rejected.report(next, &format!("journeys.{id}")),
        }
        Ok(None)
    }

    /// Of the open step's message, in a journey of its own, because the other steps may be incomplete.
    async fn preview(&self, item: &Json, form: &Form) -> Markup {
        let Some(step) = self.step().map(|at| &item["steps"][at]).filter(|step| step["message"].is_object())
        else {
            return html! {};
        };
        let has_entry = steps::describe_entry(self.visit, item).is_some();
        let any_entry = match self.playbook.tags.values().find(|tag| !tag.private) {
            Some(tag) => json!({"when": format!("has(t.{})", tag.id)}),
            None => json!({"on": self.playbook.events.keys().next().map(|kind| &**kind)}),
        };
        let mut journey = json!({
            "entry": if has_entry { item["entry"].clone() } else { any_entry },
            "steps": [{"id": PREVIEW, "message": step["message"], "then": steps::END}],
        });
        inputs::set(&mut journey, &["purpose"], item["purpose"].clone());
        let edits = working_draft::with_edits(self.visit, &[ItemEdit::replace("journeys", PREVIEW, journey)]);
        let question =
            MessagePreview { offer: step_key(PREVIEW, PREVIEW).into(), edits, ..MessagePreview::default() };
        let messages = match steps::lacks(self.visit, step) {
            Some(_) => html! { p.quiet { "Write the message to see it here." } },
            None => message::panel(self.visit, Some(form), question).await,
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
        let (visit, is_test) = (self.visit, self.panel == "test");
        let fields = self.fields(&mut form);
        let edited = fields.as_ref().map(|fields| fields.apply(&form.clone())).unwrap_or_default();
        let preview = Box::pin(self.preview(&edited, &form)).await;
        let mut dry_run = is_test.then(|| DryRun::new(visit, self.playbook, &self.item, &form));
        if let Some(dry_run) = dry_run.as_mut().filter(|_| form.text("do") == "run") {
            let id = self.id(&form);
            let edits =
                working_draft::with_edits(visit, &[ItemEdit::replace("journeys", &id, self.item.clone())]);
            dry_run.run(&form, &id, &edits).await;
        }
        let asks_name = self.id.is_none() && fields.is_some() && self.step().is_none();
        let (heading, panel) = match (&fields, &dry_run) {
            (Some(fields), _) => {
                fields.show(&form, &html! { @if asks_name { (form.field("name", "Journey name").text()) } })
            }
            (_, Some(dry_run)) => ("Dry run".to_owned(), dry_run.show(&form)),
            _ => ("Add a step".to_owned(), self.kinds(&form)),
        };
        let answer = dry_run.as_ref().and_then(|run| run.answer.as_ref());
        let diagram =
            Diagram { panel: Some(&self.panel), dry_run: answer, ..Diagram::new(visit, &self.item) }
                .draw()
                .await;
        let is_carried = |field: &str| {
            field == "name" && !asks_name
                || !is_test && dry_run::FIELDS.iter().any(|start| field.starts_with(start))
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
            form.journey-editor method="post" action=(visit.request.path()) novalidate data-changed[form.has("do")] {
                // The Enter key presses a form's first button.
                button hidden name="do" value=(if is_test { "run" } else { "apply" }) {}
                (Header::new(&title).back("Journeys", &format!("{CONSOLE_PREFIX}/journeys")).actions(actions))
                (visit.form_fields()) (change::base_field(visit, Some(&form))) (form.errors())
                input type="hidden" name="journey" value=(self.item.to_string());
                input type="hidden" name="panel" value=(self.panel);
                @if let Some(id) = self.id.as_ref().filter(|id| visit.may(Right::Count) && self.playbook.journeys.get(id).is_some()) {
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
            @if !preview.0.is_empty() { (placeholders::picker(visit, self.playbook, &[])) }
        };
        visit.form_page(&title, MenuItem::Journeys, &body, &form)
    }

    /// The kinds of steps, and the outcomes that the new step is to follow.
    fn kinds(&self, form: &Form) -> Markup {
        let (from, to) = self.edge().unwrap_or_default();
        let mut ways = from.map(|at| steps::ways(self.visit, &self.item["steps"][at])).unwrap_or_default();
        ways.retain(|way| way.to == to);
        let mut chosen = form.clone();
        ways.iter().for_each(|way| chosen.add("ways", &way.key));
        html! {
            @match &ways[..] {
                [] => {}
                [only] => { input type="hidden" name="ways" value=(only.key); }
                _ => (chosen.field("ways", "After these outcomes").checkboxes(ways.iter().map(|way| (&way.key, &way.label)))),
            }
            div.kinds {
                @for (kind, label, about, path) in KINDS {
                    button name="do" value={ "insert:" (kind) } data-kind=(kind) aria-label=(label) {
                        (icon(path)) span { strong { (label) } span.note { (about) } }
                    }
                }
            }
        }
    }
}
