//! The editor's side panel for the entry or for one step. Only fields that were changed are written back.

use super::answers;
use super::steps::{self, END, KINDS, name, text};
use crate::form::{Form, OFFERS_MAX, unique_slug};
use crate::formatting::{capitalize, humanize, id_label};
use crate::page_context::PageContext;
use crate::playbook::composer::languages::{self, Location, TranslatedMessage};
use crate::playbook::edit::apply_rule;
use crate::playbook::inputs::{self, Input, Kind, placement_label};
use crate::playbook::offer_settings::purposes;
use crate::rules::{RuleEvent, RuleField};
use maud::{Html, html};
use playbook::{Playbook, Tag, TagKind};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

const STEP_NAME: &str = "steps-name";
const NEW_TAG: &str = "steps-attribute";

pub(super) struct Panel<'a> {
    context: &'a PageContext,
    playbook: &'a Playbook,
    /// The journey before the form's changes.
    item: Json,
    /// `None`: the entry.
    step: Option<usize>,
    fields: Vec<Field>,
    /// The number of leading fields that are shown outside "More settings".
    basic_count: usize,
    /// The number of those that precede a message's texts; the others are for its answers.
    leading_count: Option<usize>,
    /// The texts of a message step.
    texts: Option<TranslatedMessage>,
}

struct Field {
    control: Control,
    is_required: bool,
    /// The action and label of a button below the field.
    button: Option<(String, String)>,
}

enum Control {
    Input(Input),
    Rule { builder: Box<RuleField>, path: Vec<String>, legend: String },
}

impl<'a> Panel<'a> {
    /// Builds the panel, and prefills the fields that the form does not have yet.
    pub(super) fn open(
        context: &'a PageContext,
        playbook: &'a Playbook,
        item: &Json,
        step: Option<usize>,
        form: &mut Form,
    ) -> Self {
        let mut panel = Panel {
            context,
            playbook,
            item: item.clone(),
            step,
            fields: Vec::new(),
            basic_count: 0,
            leading_count: None,
            texts: None,
        };
        match step {
            Some(index) => panel.add_step_fields(&item["steps"][index], form),
            None => panel.add_entry_fields(form),
        }
        if let Some(index) = step.filter(|index| item["steps"][*index]["message"].is_object()) {
            let message = &mut panel.item["steps"][index]["message"];
            let prefix = format!("steps.{index}.message.");
            languages::add(message, form);
            panel.texts = Some(TranslatedMessage::new(
                playbook,
                message,
                &text(&message["channel"]),
                Location::Single(&prefix),
                form,
            ));
        }
        for field in &panel.fields {
            if let Control::Input(input) = &field.control {
                input.prefill(form);
            }
        }
        if let Some(index) = step.filter(|_| form.raw(STEP_NAME).is_none()) {
            form.set(STEP_NAME, name(&item["steps"][index]["id"]));
        }
        panel
    }

    fn add_entry_fields(&mut self, form: &Form) {
        let hint = "Not set: customers enter when a change of an attribute makes the condition true.";
        self.add_input("entry.on", "Entry event", hint, self.events());
        self.add_event_rule("entry.when", Some("entry.on"), "Entry condition", form);
        let hint = "Such as 10:00, instead of an event. For conditions that become true as time passes.";
        self.add_input("entry.daily", "Check daily at", hint, Kind::Text);
        let reentry_options = [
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
        self.add_input("entry.reentry", "Re-entry", "Not set: never.", choice(reentry_options));
        let own_goals = steps::exits(&self.item)
            .iter()
            .chain(steps::all(&self.item))
            .filter_map(|part| part["goal"].as_str());
        let goals = crate::results::goal::choices(self.playbook, own_goals);
        self.add_input("outcome", "Main goal", "The headline of its results.", Kind::Select(goals));
        self.add_exit_fields(form);
        self.basic_count = self.fields.len();
        let hint = "Permits re-entry: a new trigger starts over, and cancels queued messages.";
        self.add_input("entry.restart", "Restart", hint, Kind::Flag);
        self.add_input(
            "entry.key",
            "Re-entry key",
            "Such as `data.order`. Re-entry then applies to each of its values separately.",
            Kind::Text,
        );
        self.add_duration("entry.within", "Ignore events older than", "Empty: 1 day.");
        let hint = "Service and regulatory journeys read attributes without consent to profiling.";
        self.add_input("purpose", "Purpose", hint, purposes(self.playbook));
        self.add_input(
            "group",
            "Exclusive group",
            "A customer is in one journey of a group at a time.",
            Kind::Text,
        );
        self.add_input(
            "worth",
            "Value",
            "Within a group, the journey with the highest value is entered.",
            Kind::Formula,
        );
        let use_cases = self.playbook.use_cases.iter().map(|use_case| (&use_case.id, id_label(&use_case.id)));
        self.add_input("use_case", "Use case", "", choice(use_cases));
    }

    fn add_exit_fields(&mut self, form: &Form) {
        for index in 0..steps::exits(&self.item).len() {
            let number = index + 1;
            let hint = "Ends the journey at any step, and cancels its queued messages.";
            self.add_input(
                &format!("exit_on.{index}.on"),
                &format!("Exit {number}: event"),
                hint,
                self.events(),
            );
            let rule_key = format!("exit_on.{index}.when");
            let rule_label = format!("Exit {number}: condition");
            self.add_event_rule(&rule_key, Some(&format!("exit_on.{index}.on")), &rule_label, form);
            let hint = "Optional. Reports count the customers who reach it.";
            self.add_input(
                &format!("exit_on.{index}.goal"),
                &format!("Exit {number}: goal"),
                hint,
                Kind::Text,
            )
            .button = Some((format!("remove-exit:{index}"), format!("Remove exit {number}")));
        }
    }

    fn add_step_fields(&mut self, step: &Json, form: &Form) {
        let kind = steps::kind(self.context, step);
        self.add_basic_step_fields(kind, step, form);
        self.basic_count = self.fields.len();

        // Branches and answers have their targets among the basic fields.
        if kind != "branch" {
            let transitions = steps::transitions(self.context, step);
            for transition in transitions.into_iter().skip(answers::all(step).len()) {
                let label = if transition.key == "then" {
                    "Next step".to_owned()
                } else {
                    format!("Next step: {}", transition.label.to_lowercase())
                };
                self.add_target(&transition.key, &label, "").is_required = transition.key == "then";
            }
        }
        self.add_advanced_step_fields(kind, step, form);
    }

    fn add_basic_step_fields(&mut self, kind: &str, step: &Json, form: &Form) {
        let playbook = self.playbook;
        match kind {
            "message" => self.add_message_fields(step),
            "offer" => {
                let mut offers = Vec::from_iter(
                    playbook.offers.iter().take(OFFERS_MAX + 1).map(|offer| (&offer.id, &offer.title)),
                );
                offers.sort_by_key(|(_, title)| *title);
                let (hint, control) = if offers.len() > OFFERS_MAX {
                    ("The offer's ID, as in the address of its page.", Kind::OfferId)
                } else {
                    ("A response in any channel continues the journey.", choice(offers))
                };
                self.add_input("offer", "Offer", hint, control).is_required = true;

                let hint = "Not set: it is shown when the customer visits a channel.";
                self.add_input("send", "Send by", hint, self.channels());
                let hint = "Yes: it is sent only if it outranks all other offers. Default: no.";
                self.add_input("arbitrate", "Compete before sending", hint, Kind::Flag);
                self.add_duration("on_ignore.after", "Wait for a response", "Empty: 90 days.");
            }
            "wait" => {
                self.add_duration("wait.for", "Duration", "Such as 3 days or 12 hours.").is_required = true;
            }
            "event" => self.add_input("wait.event", "Event", "", self.events()).is_required = true,
            "condition" => self.add_rule("wait.until", "Condition", form),
            "date" => {
                let until = Some(text(&step["wait"]["until"]))
                    .filter(|until| !until.starts_with("t.") && !until.starts_with("data."));
                if let Some(date) = &until {
                    let control = if date.len() == 10 { Kind::Date } else { Kind::Text };
                    self.add_input("wait.until", "Date", "", control).is_required = true;
                }

                let fixed =
                    (until.unwrap_or_else(|| steps::tomorrow(self.context)), "A fixed date".to_owned());
                let dates = tags(playbook).into_iter().filter(|tag| tag.kind == TagKind::Time);
                let dates = dates.map(|tag| (format!("t.{}", tag.id), capitalize(&tag.text)));
                let dates = choice([fixed].into_iter().chain(dates).chain(self.event_dates()));
                let field = self.add_input("wait.until", "Wait until", "", dates);
                if let Control::Input(input) = &mut field.control {
                    (input.name, field.is_required) = ("steps-date".to_owned(), true);
                }

                let hint = "Such as 3 hours. The next messages are never sent after the date.";
                self.add_duration("wait.before", "Time before the date", hint);
                self.add_duration("wait.after", "Time after the date", "Instead of a time before it.");
            }
            "branch" => {
                let count = step["branch"].as_array().map_or(0, Vec::len);
                for (index, number) in (1..count).enumerate() {
                    self.add_rule(&format!("branch.{index}.when"), &format!("Path {number}"), form);
                    let field = self.add_target(
                        &format!("branch.{index}.then"),
                        &format!("Path {number} leads to"),
                        "",
                    );
                    field.is_required = true;
                    field.button = Some((format!("remove-path:{index}"), format!("Remove path {number}")));
                }

                let field =
                    self.add_target(&format!("branch.{}.then", count.saturating_sub(1)), "Otherwise", "");
                (field.is_required, field.button) =
                    (true, Some(("add-path".to_owned(), "Add path".to_owned())));
            }
            "order" => {
                let orders = choice(playbook.orders.keys().map(|id| (id, id_label(id))));
                self.add_input("order", "Order", "The journey waits for its result.", orders).is_required =
                    true;
                let hint = "Yes: after a timeout it waits 30 more days, and then ends. Default: yes.";
                self.add_input("wait_in_doubt", "Keep waiting if in doubt", hint, Kind::Flag);
            }
            "goal" => {
                self.add_input("goal", "Goal", "Reports count the customers who reach it.", Kind::Text)
                    .is_required = true;
            }
            "set_tag" => {
                for tag in
                    step["set_tag"].as_object().into_iter().flatten().filter_map(|(id, _)| playbook.tag(id))
                {
                    let label = capitalize(&tag.text);
                    let hint = "Without a value, the attribute is cleared.";
                    let control = value_kind(tag.kind, playbook.dictionary.enum_values(tag.number));
                    self.add_input(&format!("set_tag.{}", tag.id), &label, hint, control).button =
                        Some((format!("remove-attribute:{}", tag.id), "Leave unchanged".to_owned()));
                }
            }
            _ => self.add_input("exit", "Reason", "", Kind::Text).is_required = true,
        }

        if matches!(kind, "event" | "condition") {
            self.add_duration("wait.timeout", "Timeout", "Empty: customers may wait for ever.");
        }
    }

    fn add_advanced_step_fields(&mut self, kind: &str, step: &Json, form: &Form) {
        match kind {
            "message" | "date" if step["else"].is_null() => {
                let label = if kind == "date" { "Next step: no date" } else { "Next step: not sent" };
                let hint = if !answers::all(step).is_empty() {
                    "Not set: the journey ends."
                } else if step["wait"]["before"].is_null() {
                    "Not set: the same step."
                } else {
                    "Also if the date has passed. Not set: the journey ends."
                };
                self.add_target("else", label, hint);
            }
            "offer" => {
                let starts = choice([("step", "Reaching the step"), ("sent", "Sending the offer")]);
                let hint = "Not set: sending.";
                self.add_input("on_ignore.from", "The wait counts from", hint, starts);
            }
            "event" => {
                self.add_event_rule("wait.when", Some("wait.event"), "Event condition", form);
            }
            _ => {}
        }

        if kind == "offer" || !answers::all(step).is_empty() {
            let hint = "Then the journey ends.";
            self.add_input("on_ignore.max", "Times that it may be ignored", hint, Kind::Number);
        }
        if matches!(kind, "message" | "offer") {
            let hint = "Adds a path for customers at a frequency cap.";
            self.add_duration("on_capped.after", "If capped, continue after", hint);
        }
        if kind == "message" {
            let hint = "Yes: a reply answers this message, and accepts no earlier offer.";
            self.add_input("message.claims_replies", "Claim replies", hint, Kind::Flag);
            self.add_rule("message.while", "Send only while", form);
        }
    }

    fn add_message_fields(&mut self, step: &Json) {
        self.add_input("message.channel", "Channel", "", self.channels()).is_required = true;
        let hint = "Consents, frequency caps and quiet hours apply by purpose.";
        self.add_input("message.purpose", "Purpose", hint, purposes(self.playbook)).is_required = true;
        self.leading_count = Some(self.fields.len());

        for (index, answer) in answers::all(step).iter().enumerate() {
            self.add_answer_fields(index, answer);
        }
        if !answers::all(step).is_empty() {
            self.add_duration("on_ignore.after", "Wait for an answer", "From sending. Empty: 90 days.");
        }
    }

    fn add_answer_fields(&mut self, index: usize, answer: &Json) {
        let mut keys = match answer["words"].as_object() {
            Some(by_language) => {
                Vec::from_iter(by_language.keys().map(|language| format!("words.{language}")))
            }
            None => vec!["words".to_owned()],
        };
        keys.extend(["range.0", "range.1"].map(str::to_owned));

        let label = |key: &str| inputs::label(&Json::Null, &Vec::from_iter(key.split('.')));
        for key in keys {
            let (hint, control) = if key.starts_with("words") {
                (
                    "Separated by commas. Without words and numbers, the last answer takes any other reply.",
                    Kind::List,
                )
            } else {
                ("", Kind::Number)
            };
            let key = format!("answers.{index}.{key}");
            self.add_input(&key, &label(&key), hint, control);
        }

        let key = format!("answers.{index}.tag");
        self.add_input(&key, &label(&key), "The ID of the attribute that stores the reply.", Kind::Text);

        let key = format!("answers.{index}.then");
        let field = self.add_target(&key, &label(&key), "");
        field.is_required = true;
        field.button = Some((format!("remove-answer:{index}"), format!("Remove answer {}", index + 1)));
    }

    /// Converts a dotted key, relative to the open step or the journey, to a path in the item.
    fn path(&self, key: &str) -> Vec<String> {
        let step = self.step.into_iter().flat_map(|index| ["steps".to_owned(), index.to_string()]);
        step.chain(key.split('.').map(str::to_owned)).collect()
    }

    fn add(&mut self, control: Control) -> &mut Field {
        self.fields.push(Field { control, is_required: false, button: None });
        self.fields.last_mut().expect("a field was just pushed")
    }

    fn add_input(&mut self, key: &str, label: &str, hint: &str, kind: Kind) -> &mut Field {
        let path = self.path(key);
        let has_lines = matches!(kind, Kind::Text | Kind::Formula)
            && text(value_at(&self.item, &path)).trim().contains('\n');
        let input = Input::new(&self.item, &as_strs(&path), if has_lines { Kind::Lines } else { kind });
        self.add(Control::Input(input.labelled(label, hint)))
    }

    fn add_duration(&mut self, key: &str, label: &str, hint: &str) -> &mut Field {
        self.add_input(key, label, hint, Kind::Duration)
    }

    fn add_target(&mut self, key: &str, label: &str, hint: &str) -> &mut Field {
        let step_options = steps::all(&self.item).iter().map(|step| (text(&step["id"]), name(&step["id"])));
        self.add_input(
            key,
            label,
            hint,
            choice(step_options.chain([(END.to_owned(), "End of the journey".to_owned())])),
        )
    }

    fn add_rule(&mut self, key: &str, legend: &str, form: &Form) {
        self.add_event_rule(key, None, legend, form);
    }

    /// Adds a rule builder, with the fields of the event that is chosen at `event_key`.
    fn add_event_rule(&mut self, key: &str, event_key: Option<&str>, legend: &str, form: &Form) {
        let path = self.path(key);
        let name = path.join("-");
        let builder = if form.has(&format!("{name}.mode")) {
            RuleField::from_form(self.context, &name, form)
        } else {
            let event = event_key.map(|key| self.path(key)).map_or_else(RuleEvent::default, |path| {
                RuleEvent { kind: text(value_at(&self.item, &path)), field: path.join(".") }
            });
            RuleField::on_event(self.context, &name, &text(value_at(&self.item, &path)), event)
        };
        self.add(Control::Rule { builder: Box::new(builder), path, legend: legend.to_owned() });
    }

    /// The fields of type `time` in the journey's events, as values of `wait.until` with their labels.
    fn event_dates(&self) -> BTreeMap<String, String> {
        let awaited = steps::all(&self.item).iter().map(|step| &step["wait"]["event"]);
        let events = awaited.chain([&self.item["entry"]["on"]]);
        let fields =
            events.filter_map(|kind| self.playbook.events.get(kind.as_str()?)).flat_map(|event| &event.data);
        fields
            .filter(|(_, field)| field.kind == TagKind::Time)
            .map(|(name, _)| (format!("data.{name}"), format!("The event's “{}”", humanize(name))))
            .collect()
    }

    fn events(&self) -> Kind {
        let mut kinds = Vec::from_iter(self.playbook.events.keys().map(|kind| (kind, kind)));
        kinds.sort();
        choice(kinds)
    }

    fn channels(&self) -> Kind {
        let outbound = self
            .playbook
            .channels
            .iter()
            .filter(|(_, channel)| channel.adapter.is_some() && !channel.orders_only);
        let preferred = ("preferred", "Preferred channel".to_owned());
        choice([preferred].into_iter().chain(outbound.map(|(id, _)| (&**id, placement_label(id)))))
    }

    /// Whether a button of a rule builder submitted the form.
    pub(super) fn is_editing(&self) -> bool {
        self.fields
            .iter()
            .any(|field| matches!(&field.control, Control::Rule { builder, .. } if builder.is_editing()))
    }

    /// Returns the journey with the form's values and the pressed panel button applied. Records field errors in the form.
    pub(super) fn apply(&self, form: &Form) -> Json {
        let mut item = self.item.clone();
        self.fields.iter().for_each(|field| field.apply(form, &mut item));
        let Some(index) = self.step else {
            apply_exit_button(form.text("do"), &mut item);
            return item;
        };
        if let Some(texts) = &self.texts {
            texts.apply(form, &mut item["steps"][index]["message"]);
            languages::remove_empty(&mut item["steps"][index]["message"]);
        }
        if !form.is_valid() {
            return item;
        }
        let before = &self.item["steps"][index];
        let step = &mut item["steps"][index];
        if !before["wait"]["timeout"].is_null() && step["wait"]["timeout"].is_null() {
            inputs::set(step, &["else"], Json::Null);
        }
        steps::complete(step);
        if before["wait"]["until"].is_string() && step["wait"]["until"].is_null() {
            inputs::set(step, &["wait", "until"], "".into());
        }
        let (action, argument) = form.text("do").split_once(':').unwrap_or((form.text("do"), ""));
        if before["message"].is_object() {
            answers::apply(action, argument, step);
        }
        if let Some(tags) = before["set_tag"].as_object() {
            let ids = tags
                .keys()
                .map(String::as_str)
                .chain(self.playbook.tag(form.text(NEW_TAG)).map(|tag| &*tag.id));
            let remaining_ids = ids.filter(|id| (action, argument) != ("remove-attribute", *id));
            step["set_tag"] = remaining_ids.map(|id| (id, step["set_tag"][id].clone())).collect();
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
                |id: &str| id == END || steps::position(&self.item, id).is_some_and(|other| other != index);
            let id = unique_slug(form.text(STEP_NAME), is_taken);
            step["id"] = id.as_str().into();
            steps::redirect(self.context, &mut item, &text(&before["id"]), &id);
        }
        item
    }

    /// Returns the heading and the body. `preamble` is rendered above the basic fields, and `closing` below them.
    pub(super) fn render(&self, form: &Form, preamble: &Html, closing: &Html) -> (String, Html) {
        let step = self.step.map(|index| &self.item["steps"][index]);
        let kind = step.map_or("entry", |step| steps::kind(self.context, step));
        let (basics, others) = self.fields.split_at(self.basic_count);
        let (basics, answer_fields) = basics.split_at(self.leading_count.unwrap_or(basics.len()));
        let needs_attention = |field: &Field| match &field.control {
            Control::Input(input) => form.error(&input.name).is_some(),
            Control::Rule { builder, .. } => builder.is_editing() || builder.rule().is_err(),
        };
        let attributes = || tags(self.playbook).into_iter().map(|tag| (&*tag.id, capitalize(&tag.text)));
        let body = html! {
            (preamble)
            @if step.is_some() { (form.field(STEP_NAME, "Step name").text()) }
            @for field in basics { (field.render(self.context, form)) }
            @if let Some((texts, step)) = self.texts.as_ref().zip(step) { (texts.show(form)) (languages::chooser(&step["message"], form)) }
            @for field in answer_fields { (field.render(self.context, form)) }
            @if kind == "message" { button.small.below name="do" value="add-answer" { "Add answer" } }
            @if step.is_none() { button.small.below name="do" value="add-exit" { "Add exit condition" } }
            (closing)
            @if kind == "set_tag" {
                div.with-button {
                    (form.field(NEW_TAG, "Attribute").select([("", "Choose…".to_owned())].into_iter().chain(attributes())))
                    button name="do" value="apply" { "Add attribute" }
                }
            }
            @if !others.is_empty() {
                details open[others.iter().any(needs_attention)] {
                    summary { "More settings " span.note { (if step.is_some() { "Paths and conditions" } else { "Re-entry, purpose and priority" }) } }
                    @for field in others { (field.render(self.context, form)) }
                }
            }
            div.actions {
                button name="do" value="apply" { "Apply" }
                @if step.is_some() { button.danger name="do" value="remove" { "Remove step" } }
            }
        };
        (
            KINDS
                .iter()
                .find(|definition| definition.0 == kind)
                .map_or("Entry", |definition| definition.1)
                .to_owned(),
            body,
        )
    }
}

impl Field {
    fn apply(&self, form: &Form, item: &mut Json) {
        let input = match &self.control {
            Control::Rule { builder, path, .. } => return apply_rule(builder, &as_strs(path), form, item),
            Control::Input(input) => input,
        };
        if self.is_required && value_at(item, &input.path) != "" {
            form.required(&input.name);
        }
        input.apply(form, item);
    }

    fn render(&self, context: &PageContext, form: &Form) -> Html {
        html! {
            @match &self.control {
                Control::Input(input) => (input.render(form)),
                Control::Rule { builder, legend, .. } => (builder.show(context, legend)),
            }
            @if let Some((action, label)) = &self.button { button.small.below name="do" value=(action) { (label) } }
        }
    }
}

/// Adds or removes an exit condition. One that was left empty is dropped.
fn apply_exit_button(action: &str, item: &mut Json) {
    let remaining = steps::exits(item).iter().enumerate().filter(|(index, exit)| {
        action != format!("remove-exit:{index}") && exit.as_object().is_some_and(|fields| !fields.is_empty())
    });
    let added = (action == "add-exit").then(|| json!({}));
    let exits = Vec::from_iter(remaining.map(|(_, exit)| exit.clone()).chain(added));
    if exits.as_slice() != steps::exits(item) {
        inputs::set(item, &["exit_on"], if exits.is_empty() { Json::Null } else { exits.into() });
    }
}

/// The attributes that are not private, sorted by label.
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
        TagKind::Enum if !values.is_empty() => choice(values.iter().map(|value| (value, id_label(value)))),
        _ => Kind::Text,
    }
}

fn choice(options: impl IntoIterator<Item = (impl ToString, impl ToString)>) -> Kind {
    Kind::Choice(options.into_iter().map(|(value, label)| (value.to_string(), label.to_string())).collect())
}

fn value_at<'a>(item: &'a Json, path: &[String]) -> &'a Json {
    inputs::value_at(item, &as_strs(path))
}

fn as_strs(path: &[String]) -> Vec<&str> {
    path.iter().map(String::as_str).collect()
}
