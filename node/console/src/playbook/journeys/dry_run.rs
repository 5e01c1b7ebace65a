//! The dry run of a journey: its form, and the customer's path as a timeline. Anybody can run it for a test customer; a stored
//! customer needs the right `look`.

use super::panel::{tags, value_kind};
use super::steps::{self, name};
use crate::form::Form;
use crate::formatting::{capitalize, humanize};
use crate::page_context::PageContext;
use crate::playbook::device::{self, RemoteImages};
use crate::playbook::inputs::{Input, Kind, placement_label};
use crate::ui::{self, Tone};
use maud::{Html, html};
use node_api::code_labels::reason;
use node_api::journey::preview::JourneyPreviewAnswer;
use node_api::playbook_edit::ItemEdit;
use node_web::access::rights::Right;
use playbook::{Playbook, TagKind};
use serde_json::{Value as Json, json};

/// Name prefixes of the dry run's form fields.
pub(super) const FIELD_PREFIXES: [&str; 3] = ["test-", "set.", "data."];
const NEW_TAG: &str = "test-attribute";

pub(super) struct DryRun<'a> {
    context: &'a PageContext,
    playbook: &'a Playbook,
    item: &'a Json,
    /// The attributes that the journey and its offers read, and those that the form adds.
    attributes: Vec<Input>,
    /// The data fields of the events that the journey refers to.
    data: Vec<Input>,
    pub(super) response: Option<JourneyPreviewAnswer>,
}

impl<'a> DryRun<'a> {
    pub(super) fn new(context: &'a PageContext, playbook: &'a Playbook, item: &'a Json, form: &Form) -> Self {
        let all_steps = steps::all(item);
        let source = item.to_string();
        let tokens = Vec::from_iter(source.split(|ch: char| !ch.is_alphanumeric() && !"_.".contains(ch)));
        let offers = all_steps.iter().filter_map(|step| playbook.offer(step["offer"].as_str()?));
        let rules = offers.flat_map(playbook::offer::Offer::rules);
        let tags_read = Vec::from_iter(rules.flat_map(|rule| rule.reads_tags()));
        let input = |group: &str, id: &str, label: &str, kind: TagKind, values: &[playbook::Name]| {
            let control = if kind == TagKind::Time { Kind::Date } else { value_kind(kind, values) };
            Input::new(&Json::Null, &[group, id], control).labelled(&capitalize(label), "")
        };
        let attributes = tags(playbook).into_iter().filter(|tag| {
            let is_added = *form.text(NEW_TAG) == *tag.id || form.raw(&format!("set.{}", tag.id)).is_some();
            is_added
                || tags_read.contains(&tag.number)
                || tokens.iter().any(|token| token.strip_prefix("t.") == Some(&*tag.id))
        });
        let attributes = attributes.map(|tag| {
            input("set", &tag.id, &tag.text, tag.kind, playbook.dictionary.enum_values(tag.number))
        });
        let kinds =
            [&item["entry"]["on"]].into_iter().chain(all_steps.iter().map(|step| &step["wait"]["event"]));
        let fields =
            kinds.filter_map(|kind| playbook.events.get(kind.as_str()?)).flat_map(|event| &event.data);
        let mut data = Vec::from_iter(
            fields.map(|(id, field)| input("data", id, &format!("Event: {}", humanize(id)), field.kind, &[])),
        );
        if has_question(item) {
            data.insert(0, input("data", "text", "Reply to questions", TagKind::Text, &[]));
        }
        data.sort_by(|left, right| left.name.cmp(&right.name));
        data.dedup_by(|left, right| left.name == right.name);
        DryRun { context, playbook, item, attributes: attributes.collect(), data, response: None }
    }

    /// Performs the dry run, recording any errors in the form.
    pub(super) async fn run(&mut self, form: &Form, id: &str, edits: &[ItemEdit]) {
        let mut body = json!({
            "journey": id, "edits": edits, "customer": form.has("test-customer").then(|| form.text("test-customer")),
            "accepts": form.text("test-accepts").parse::<bool>().ok(),
            "events_arrive": form.has("test-events"), "orders_fail": form.has("test-orders"),
        });
        for input in self.attributes.iter().chain(&self.data).filter(|input| form.has(&input.name)) {
            input.apply(form, &mut body);
            if matches!(input.kind, Kind::Date) {
                body[&input.path[0]][&input.path[1]] = format!("{}T12:00:00Z", form.text(&input.name)).into();
            }
        }
        if form.is_valid() {
            let response = self.context.api.post("/v1/journey-previews", &body).await;
            self.response = response
                .map_err(|error| form.add_api_error(&error, &[("no customer", "test-customer")]))
                .ok();
        }
    }

    pub(super) fn render(&self, form: &Form) -> Html {
        let has_step =
            |key: &str| steps::all(self.item).iter().any(|step| steps::kind(self.context, step) == key);
        let others = tags(self.playbook)
            .into_iter()
            .filter(|tag| self.attributes.iter().all(|input| *input.path[1] != *tag.id));
        let others = [("", "Choose…".to_owned())]
            .into_iter()
            .chain(others.map(|tag| (&*tag.id, capitalize(&tag.text))));
        html! {
            @if let Some(response) = &self.response { (self.timeline(response)) }
            @else { p.quiet { "Follow one customer through the journey. Nothing is sent or stored." } }
            details open[self.response.as_ref().is_none_or(|response| response.obstacle.is_some())] {
                summary { "Customer and behaviour" }
                @if self.context.may(Right::Look) {
                    (form.field("test-customer", "Customer ID").hint("Empty: a test customer who consents to everything.").text())
                }
                @for input in self.attributes.iter().chain(&self.data) { (input.render(form)) }
                div.with-button {
                    (form.field(NEW_TAG, "Another attribute").select(others))
                    button name="do" value="apply" { "Add" }
                }
                @if has_step("offer") {
                    (form.field("test-accepts", "Response to offers").select([("", "Ignores"), ("true", "Accepts"), ("false", "Declines")]))
                }
                @if has_question(self.item) { (form.field("test-events", "Awaited events and answers arrive").checkbox()) }
                @else if has_step("event") { (form.field("test-events", "Awaited events arrive").checkbox()) }
                @if has_step("order") { (form.field("test-orders", "Orders fail").checkbox()) }
            }
            div.actions { button name="do" value="run" { "Start dry run" } }
        }
    }

    fn timeline(&self, response: &JourneyPreviewAnswer) -> Html {
        if let Some(code) = &response.obstacle {
            return ui::notice(Tone::Warn, format!("The customer does not enter: {}.", reason(code)));
        }
        let formatter = &self.context.formatter;
        html! {
            @if response.lacks_profiling {
                (ui::notice(Tone::Warn, "The customer has not consented to profiling, so the journey's rules read no attributes."))
            }
            ol.journey-timeline {
                @for reached in &response.steps {
                    @let step = steps::position(self.item, &reached.step).map(|index| &self.item["steps"][index]);
                    li {
                        div.row { strong { bdi { (name(&json!(reached.step))) } } span.note { (formatter.timestamp(reached.at)) } }
                        @if let (Some(content), Some(channel)) = (&reached.content, &reached.channel) {
                            (device::show(self.context, channel, content, RemoteImages::Blocked))
                            p.note { (placement_label(channel)) ", " (formatter.timestamp(reached.sent_at)) }
                        } @else if let Some(step) = step { p.note { bdi { (steps::describe(self.context, step)) } } }
                        @if let Some(code) = &reached.obstacle { p.note.warn { "Not sent: " (reason(code)) "." } }
                    }
                }
                li { strong {
                    @match response.end.as_deref() {
                        Some(steps::END) => "The journey ends",
                        Some(exit_reason) => { "The journey ends: " (humanize(exit_reason)) },
                        None => "The customer is still in the journey",
                    }
                } }
            }
        }
    }
}

fn has_question(item: &Json) -> bool {
    steps::all(item).iter().any(|step| step["answers"].is_array())
}
