//! The editor's side panel for the entry or for one step. Only fields that were changed are written back.

use super::steps::{self, END, KINDS, name, text};
use crate::form::{Form, unique_slug};
use crate::formatting::{capitalize, humanize};
use crate::page_context::Visit;
use crate::playbook::composer::languages::{self, Location, TranslatedMessage};
use crate::playbook::edit::apply_rule;
use crate::playbook::inputs::{self, Input, Kind, place_name};
use crate::playbook::offer_settings::purposes;
use crate::rules::RuleField;
use maud::{Markup, html};
use playbook::{Playbook, Rule, Tag, TagKind};
use serde_json::{Value as Json, json};

/// With more offers than this, the id is typed.
const OFFERS_MAX: usize = 500;
const STEP_NAME: &str = "steps-name";
const EVENT_RULE: &str = "entry-data";
const NEW_TAG: &str = "steps-attribute";

pub(super) struct Panel<'a> {
    visit: &'a Visit,
    playbook: &'a Playbook,
    /// Before the form's changes.
    item: Json,
    /// `None`: the entry.
    step: Option<usize>,
    fields: Vec<Field>,
    /// How many of the fields are shown unfolded.
    basic_count: usize,
    /// Of a message step.
    texts: Option<TranslatedMessage>,
}

struct Field {
    control: Control,
    is_required: bool,
    /// A button below it: its action and label.
    button: Option<(String, String)>,
}

enum Control {
    Input(Input),
    Rule { builder: Box<RuleField>, path: Vec<String>, legend: String },
}

impl<'a> Panel<'a> {
    /// Fills in what the form does not have yet.
    pub(super) fn open(
        visit: &'a Visit,
        playbook: &'a Playbook,
        item: &Json,
        step: Option<usize>,
        form: &mut Form,
    ) -> Self {
        let mut panel = Panel {
            visit,
            playbook,
            item: item.clone(),
            step,
            fields: Vec::new(),
            basic_count: 0,
            texts: None,
        };
        match step {
            Some(at) => panel.add_step_fields(&item["steps"][at], form),
            None => panel.add_entry_fields(form),
        }
        if let Some(at) = step.filter(|at| item["steps"][*at]["message"].is_object()) {
            let (message, start) = (&mut panel.item["steps"][at]["message"], format!("steps.{at}.message."));
            languages::add(message, form);
            panel.texts = Some(TranslatedMessage::new(
                playbook,
                message,
                &text(&message["channel"]),
                Location::Single(&start),
                form,
            ));
        }
        for field in &panel.fields {
            if let Control::Input(input) = &field.control {
                input.prefill(form);
            }
        }
        if let Some(at) = step.filter(|_| form.raw(STEP_NAME).is_none()) {
            form.set(STEP_NAME, name(&item["steps"][at]["id"]));
        }
        panel
    }

    fn add_entry_fields(&mut self, form: &Form) {
        let hint = "Not set: customers enter when a change of an attribute makes the condition true.";
        self.input("entry.on", "Entry event", hint, self.events());
        self.rule("entry.when", "Entry condition", form);
        let again = [
            ("never", "Never"),
            ("per day", "Once a day"),
            ("per week", "Once a week"),
            ("per month", "Once a billing month"),
            ("per quarter", "Once a quarter"),
            ("30d", "After 30 days"),
            ("90d", "After 90 days"),
            ("180d", "After 180 days"),
            ("per key", "Once for each key"),
        ];
        self.input("entry.reentry", "Re-entry", "Not set: never.", choice(again));
        self.basic_count = self.fields.len();
        self.input(
            "entry.key",
            "Re-entry key",
            "With “Once for each key”, such as `data.order`.",
            Kind::Text,
        );
        self.duration("entry.within", "Ignore events older than", "Empty: 1 day.");
        let hint = "Service and regulatory journeys read attributes without consent to profiling.";
        self.input("purpose", "Purpose", hint, purposes(self.playbook));
        self.input(
            "group",
            "Exclusive group",
            "A customer is in one journey of a group at a time.",
            Kind::Text,
        );
        self.input(
            "worth",
            "Value",
            "Within a group, the journey with the highest value is entered.",
            Kind::Formula,
        );
        let use_cases = self.playbook.use_cases.iter().map(|one| (&one.id, capitalize(&humanize(&one.id))));
        self.input("use_case", "Use case", "", choice(use_cases));
    }

    fn add_step_fields(&mut self, step: &Json, form: &Form) {
        let (playbook, kind) = (self.playbook, steps::kind(self.visit, step));
        match kind {
            "message" => self.add_message_fields(),
            "offer" => {
                let mut offers =
                    Vec::from_iter(playbook.offers.iter().take(OFFERS_MAX + 1).map(|it| (&it.id, &it.title)));
                offers.sort_by_key(|(_, title)| *title);
                let (hint, control) = match offers.len() > OFFERS_MAX {
                    true => ("The offer's ID, as in the address of its page.", Kind::Text),
                    false => ("It competes with all other offers, and the best one wins.", choice(offers)),
                };
                self.input("offer", "Offer", hint, control).is_required = true;
                self.input(
                    "send",
                    "Send by",
                    "Not set: it is shown when the customer visits a channel.",
                    self.channels(),
                );
                self.duration("on_ignore.after", "Wait for a response", "Empty: 90 days.");
            }
            "wait" => self.duration("wait.for", "Duration", "Such as 3 days or 12 hours.").is_required = true,
            "event" => self.input("wait.event", "Event", "", self.events()).is_required = true,
            "condition" => self.rule("wait.until", "Condition", form),
            "date" => {
                let until = Some(text(&step["wait"]["until"])).filter(|until| !until.starts_with("t."));
                if let Some(date) = &until {
                    let control = if date.len() == 10 { Kind::Date } else { Kind::Text };
                    self.input("wait.until", "Date", "", control).is_required = true;
                }
                let fixed = (until.unwrap_or_else(|| steps::tomorrow(self.visit)), "A fixed date".to_owned());
                let dates = tags(playbook).into_iter().filter(|tag| tag.kind == TagKind::Time);
                let dates = choice(
                    [fixed]
                        .into_iter()
                        .chain(dates.map(|tag| (format!("t.{}", tag.id), capitalize(&tag.text)))),
                );
                let field = self.input("wait.until", "Wait until", "", dates);
                if let Control::Input(input) = &mut field.control {
                    (input.name, field.is_required) = ("steps-date".to_owned(), true);
                }
            }
            "branch" => {
                let count = step["branch"].as_array().map_or(0, Vec::len);
                for (at, number) in (1..count).enumerate() {
                    self.rule(&format!("branch.{at}.when"), &format!("Path {number}"), form);
                    let field =
                        self.target(&format!("branch.{at}.then"), &format!("Path {number} leads to"), "");
                    field.is_required = true;
                    field.button = Some((format!("remove-path:{at}"), format!("Remove path {number}")));
                }
                let field = self.target(&format!("branch.{}.then", count.saturating_sub(1)), "Otherwise", "");
                (field.is_required, field.button) =
                    (true, Some(("add-path".to_owned(), "Add path".to_owned())));
            }
            "order" => {
                let orders = choice(playbook.orders.keys().map(|id| (id, capitalize(&humanize(id)))));
                self.input("order", "Order", "The journey waits for its result.", orders).is_required = true;
            }
            "goal" => {
                self.input("goal", "Goal", "Reports count the customers who reach it.", Kind::Text)
                    .is_required = true;
            }
            "set_tag" => {
                for tag in
                    step["set_tag"].as_object().into_iter().flatten().filter_map(|(id, _)| playbook.tag(id))
                {
                    let (label, hint) = (capitalize(&tag.text), "Without a value, the attribute is cleared.");
                    let control = value_kind(tag.kind, playbook.dictionary.enum_values(tag.number));
                    self.input(&format!("set_tag.{}", tag.id), &label, hint, control).button =
                        Some((format!("remove-attribute:{}", tag.id), "Leave unchanged".to_owned()));
                }
            }
            _ => self.input("exit", "Reason", "", Kind::Text).is_required = true,
        }
        if matches!(kind, "event" | "condition") {
            self.duration("wait.timeout", "Timeout", "Empty: customers may wait for ever.");
        }
        self.basic_count = self.fields.len();
        for way in steps::ways(self.visit, step).iter().filter(|_| kind != "branch") {
            let label = if way.key == "then" {
                "Next step".to_owned()
            } else {
                format!("Next step: {}", way.label.to_lowercase())
            };
            self.target(&way.key, &label, "").is_required = way.key == "then";
        }
        match kind {
            "message" | "date" if step["else"].is_null() => {
                let label = if kind == "date" { "Next step: no date" } else { "Next step: not sent" };
                self.target("else", label, "Not set: the same step.");
            }
            "offer" => {
                self.input(
                    "on_ignore.max",
                    "Times that it may be ignored",
                    "Then the journey ends.",
                    Kind::Number,
                );
            }
            "event" => {
                self.input("wait.when", "Event condition", "Such as `data.amount >= 20`.", Kind::Lines);
            }
            _ => {}
        }
        if matches!(kind, "message" | "offer") {
            self.duration(
                "on_capped.after",
                "If capped, continue after",
                "Adds a path for customers at a frequency cap.",
            );
        }
        if kind == "message" {
            self.rule("message.while", "Send only while", form);
        }
    }

    fn add_message_fields(&mut self) {
        self.input("message.channel", "Channel", "", self.channels()).is_required = true;
        let hint = "Consents, frequency caps and quiet hours apply by purpose.";
        self.input("message.purpose", "Purpose", hint, purposes(self.playbook)).is_required = true;
    }

    /// The path in the item of a dotted key of the step or the journey.
    fn path(&self, key: &str) -> Vec<String> {
        let step = self.step.into_iter().flat_map(|at| ["steps".to_owned(), at.to_string()]);
        step.chain(key.split('.').map(str::to_owned)).collect()
    }

    fn add(&mut self, control: Control) -> &mut Field {
        self.fields.push(Field { control, is_required: false, button: None });
        self.fields.last_mut().expect("one was just added")
    }

    fn input(&mut self, key: &str, label: &str, hint: &str, kind: Kind) -> &mut Field {
        let path = self.path(key);
        let has_lines =
            matches!(kind, Kind::Text | Kind::Formula) && text(at(&self.item, &path)).trim().contains('\n');
        self.add(Control::Input(labelled(
            &self.item,
            &path,
            label,
            hint,
            if has_lines { Kind::Lines } else { kind },
        )))
    }

    fn duration(&mut self, key: &str, label: &str, hint: &str) -> &mut Field {
        self.input(key, label, hint, Kind::Duration)
    }

    fn target(&mut self, key: &str, label: &str, hint: &str) -> &mut Field {
        let all = steps::all(&self.item).iter().map(|step| (text(&step["id"]), name(&step["id"])));
        self.input(key, label, hint, choice(all.chain([(END.to_owned(), "End of the journey".to_owned())])))
    }

    /// A rule over an event's data is beyond the builder, and stays code.
    fn rule(&mut self, key: &str, legend: &str, form: &Form) {
        let path = self.path(key);
        let (name, rule) = (path.join("-"), text(at(&self.item, &path)));
        if !rule.is_empty() && Rule::compile(&rule, &self.playbook.scope()).is_err() {
            self.input(key, legend, "Conditions on an event's data are written as code.", Kind::Lines);
            return;
        }
        let builder = match form.has(&format!("{name}.mode")) {
            true => RuleField::read(self.visit, &name, form),
            false => RuleField::new(self.visit, &name, &rule),
        };
        self.add(Control::Rule { builder: Box::new(builder), path, legend: legend.to_owned() });
    }

    fn events(&self) -> Kind {
        let mut kinds = Vec::from_iter(self.playbook.events.keys().map(|kind| (kind, kind)));
        kinds.sort();
        choice(kinds)
    }

    fn channels(&self) -> Kind {
        let sending = self.playbook.channels.iter().filter(|(_, it)| it.adapter.is_some() && !it.orders_only);
        let preferred = ("preferred", "Preferred channel".to_owned());
        choice([preferred].into_iter().chain(sending.map(|(id, _)| (&**id, place_name(id)))))
    }

    /// Whether a button of a rule builder submitted the form.
    pub(super) fn is_editing(&self) -> bool {
        self.fields
            .iter()
            .any(|field| matches!(&field.control, Control::Rule { builder, .. } if builder.is_editing()))
    }

    /// The journey as the form has it, after the panel's own button. Records the errors of fields.
    pub(super) fn apply(&self, form: &Form) -> Json {
        let mut item = self.item.clone();
        self.fields.iter().for_each(|field| field.apply(form, &mut item));
        let Some(at) = self.step else {
            if form.has(EVENT_RULE) {
                let rule = item["entry"]["when"]
                    .as_str()
                    .map(|rule| format!("({rule}) && ({})", form.text(EVENT_RULE)));
                inputs::set(
                    &mut item,
                    &["entry", "when"],
                    rule.as_deref().unwrap_or(form.text(EVENT_RULE)).into(),
                );
            }
            return item;
        };
        if let Some(texts) = &self.texts {
            texts.apply(form, &mut item["steps"][at]["message"]);
            languages::remove_empty(&mut item["steps"][at]["message"]);
        }
        if !form.is_valid() {
            return item;
        }
        let (before, step) = (&self.item["steps"][at], &mut item["steps"][at]);
        if !before["wait"]["timeout"].is_null() && step["wait"]["timeout"].is_null() {
            inputs::set(step, &["else"], Json::Null);
        }
        steps::complete(step);
        if before["wait"]["until"].is_string() && step["wait"]["until"].is_null() {
            inputs::set(step, &["wait", "until"], "".into());
        }
        let (action, argument) = form.text("do").split_once(':').unwrap_or((form.text("do"), ""));
        if let Some(tags) = before["set_tag"].as_object() {
            let ids = tags
                .keys()
                .map(String::as_str)
                .chain(self.playbook.tag(form.text(NEW_TAG)).map(|tag| &*tag.id));
            let kept = ids.filter(|id| (action, argument) != ("remove-attribute", *id));
            step["set_tag"] = kept.map(|id| (id, step["set_tag"][id].clone())).collect();
        }
        if let Some(paths) =
            step.get_mut("branch").and_then(Json::as_array_mut).filter(|paths| !paths.is_empty())
        {
            let last = paths.len() - 1;
            match (action, argument.parse::<usize>()) {
                ("add-path", _) if last < steps::STEPS_MAX => paths.insert(last, json!({"then": END})),
                ("remove-path", Ok(path)) if path < last => drop(paths.remove(path)),
                _ => {}
            }
        }
        if form.has(STEP_NAME) && form.text(STEP_NAME) != name(&before["id"]) {
            let is_taken =
                |id: &str| id == END || steps::position(&self.item, id).is_some_and(|own| own != at);
            let id = unique_slug(form.text(STEP_NAME), is_taken);
            step["id"] = id.as_str().into();
            steps::redirect(self.visit, &mut item, &text(&before["id"]), &id);
        }
        item
    }

    /// `first` stands above the fields.
    pub(super) fn show(&self, form: &Form, first: &Markup) -> (String, Markup) {
        let step = self.step.map(|at| &self.item["steps"][at]);
        let kind = step.map_or("entry", |step| steps::kind(self.visit, step));
        let (basics, others) = self.fields.split_at(self.basic_count);
        let needs_attention = |field: &Field| match &field.control {
            Control::Input(input) => form.error(&input.name).is_some(),
            Control::Rule { builder, .. } => builder.is_editing() || builder.rule().is_err(),
        };
        let attributes = || tags(self.playbook).into_iter().map(|tag| (&*tag.id, capitalize(&tag.text)));
        let body = html! {
            (first)
            @if step.is_some() { (form.field(STEP_NAME, "Step name").text()) }
            @for field in basics { (field.show(self.visit, form)) }
            @if let Some((texts, step)) = self.texts.as_ref().zip(step) { (texts.show(form)) (languages::chooser(&step["message"], form)) }
            @if kind == "set_tag" {
                div.with-button {
                    (form.field(NEW_TAG, "Attribute").select([("", "Choose…".to_owned())].into_iter().chain(attributes())))
                    button name="do" value="apply" { "Add attribute" }
                }
            }
            @if !others.is_empty() {
                details open[others.iter().any(needs_attention)] {
                    summary { "More settings " span.note { (if step.is_some() { "Paths and conditions" } else { "Re-entry, purpose and priority" }) } }
                    @if step.is_none() {
                        (form.field(EVENT_RULE, "Add a condition on the event").hint("Such as `data.amount >= 20`.").text())
                    }
                    @for field in others { (field.show(self.visit, form)) }
                }
            }
            div.actions {
                button name="do" value="apply" { "Apply" }
                @if step.is_some() { button.danger name="do" value="remove" { "Remove step" } }
            }
        };
        (KINDS.iter().find(|own| own.0 == kind).map_or("Entry", |own| own.1).to_owned(), body)
    }
}

impl Field {
    fn apply(&self, form: &Form, item: &mut Json) {
        let input = match &self.control {
            Control::Rule { builder, path, .. } => return apply_rule(builder, &borrowed(path), form, item),
            Control::Input(input) => input,
        };
        if self.is_required && at(item, &input.path) != "" {
            form.required(&input.name);
        }
        input.apply(form, item);
    }

    fn show(&self, visit: &Visit, form: &Form) -> Markup {
        html! {
            @match &self.control {
                Control::Input(input) => (input.show(form)),
                Control::Rule { builder, legend, .. } => (builder.show(visit, legend)),
            }
            @if let Some((action, label)) = &self.button { button.small.below name="do" value=(action) { (label) } }
        }
    }
}

/// The attributes that are not private, by their labels.
pub(super) fn tags(playbook: &Playbook) -> Vec<&Tag> {
    let mut tags = Vec::from_iter(playbook.tags.values().filter(|tag| !tag.private));
    tags.sort_by_cached_key(|tag| tag.text.to_lowercase());
    tags
}

/// The input for a value of an attribute or of an event's field.
pub(super) fn value_kind(kind: TagKind, values: &[playbook::Name]) -> Kind {
    match kind {
        TagKind::Int | TagKind::Number => Kind::Number,
        TagKind::Bool => Kind::Flag,
        TagKind::Enum if !values.is_empty() => {
            choice(values.iter().map(|value| (value, capitalize(&humanize(value)))))
        }
        _ => Kind::Text,
    }
}

pub(super) fn labelled(item: &Json, path: &[String], label: &str, hint: &str, kind: Kind) -> Input {
    let mut input = Input::new(item, &borrowed(path), kind);
    (input.label, input.hint) = (label.to_owned(), hint.to_owned());
    input
}

fn choice(options: impl IntoIterator<Item = (impl ToString, impl ToString)>) -> Kind {
    Kind::Choice(options.into_iter().map(|(value, label)| (value.to_string(), label.to_string())).collect())
}

fn at<'a>(item: &'a Json, path: &[String]) -> &'a Json {
    inputs::at(item, &borrowed(path))
}

fn borrowed(path: &[String]) -> Vec<&str> {
    path.iter().map(String::as_str).collect()
}
