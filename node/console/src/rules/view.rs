//! The markup of the rule builder.

use super::rows::{AUDIENCE, GROUP, PRODUCT, RESPONSE, ROWS_MAX, Row, Rows, RuleVocabulary};
use super::{Input, RuleField, event_fields};
use crate::audience;
use crate::form::OFFERS_MAX;
use crate::formatting::{capitalize, id_label};
use crate::page_context::PageContext;
use maud::{Html, html};
use playbook::rules::expr::ANY_OFFER;
use playbook::{Tag, TagKind};
use std::collections::BTreeMap;

/// Levels of groups that can be added; deeper ones don't fit a phone.
const DEPTH_MAX: usize = 3;

type Options = Vec<(String, String)>;

pub fn builder(context: &PageContext, field: &RuleField, legend: &str) -> Html {
    let name = &field.name;
    let vocabulary = field.vocabulary(context);
    let button = |action: &str, class: &str, label: &str| {
        html! { button class=(class) name={ (name) ".do" } value=(action) formnovalidate { (label) } }
    };
    html! {
        fieldset.rule-builder id={ "f-" (name) } {
            legend { (legend) }
            // The Enter key presses a form's first button, which must not be one that removes a row.
            button hidden name={ (name) ".do" } value="update" formnovalidate { "Refresh" }
            input type="hidden" name={ (name) ".original" } value=(field.original);
            @if !field.event.field.is_empty() { input type="hidden" name={ (name) ".event_field" } value=(field.event.field); }
            @match &field.input {
                Input::Rows(rows) => {
                    input type="hidden" name={ (name) ".mode" } value="rows";
                    @if let Some(vocabulary) = vocabulary { (View { context, field, vocabulary, rows }.group(0)) }
                }
                Input::Code(code) => {
                    input type="hidden" name={ (name) ".mode" } value="code";
                    label {
                        span { "Rule as code" }
                        textarea name={ (name) ".code" } rows="3" spellcheck="false" dir="ltr" { (code) }
                    }
                    p.quiet.small {
                        @if field.action == "rows" && field.rule.is_ok() {
                            strong { "The builder can't show this rule, so it stays as code. " }
                        }
                        "For example: " code { "t.age < 30 && (owns('data-m') || in_audience('vip'))" }
                    }
                }
            }
            div.rule-tools {
                (button("update", "small rule-update", "Update"))
                @match field.input {
                    Input::Rows(_) => (button("code", "small quiet", "Edit as code")),
                    Input::Code(_) => (button("rows", "small quiet", "Edit in the builder")),
                }
            }
        }
    }
}

struct View<'a> {
    context: &'a PageContext,
    field: &'a RuleField,
    vocabulary: RuleVocabulary<'a>,
    rows: &'a Rows,
}

impl View<'_> {
    fn group(&self, index: usize) -> Html {
        let row = &self.rows.0[index];
        let joiner = if row.operator.ends_with("any") { "or" } else { "and" };
        html! {
            div.rule-group {
                div.rule-head {
                    input type="hidden" name=(self.name(index, "depth")) value=(row.depth);
                    input type="hidden" name=(self.name(index, "subject")) value=(GROUP);
                    label { span { "Match" } (self.operator(index)) }
                    span { "of these conditions" }
                    @if index > 0 { (self.remove_button(index, "Remove group")) }
                }
                @for (position, member) in self.rows.members(index).enumerate() {
                    @if position > 0 { span.rule-joiner { (joiner) } }
                    @if self.rows.0[member].subject == GROUP { (self.group(member)) } @else { (self.condition(member)) }
                }
                @if self.rows.0.len() + 2 <= ROWS_MAX {
                    div.rule-add {
                        (self.button("add", index, "Add condition"))
                        @if row.depth + 1 < DEPTH_MAX { (self.button("group", index, "Add group")) }
                    }
                }
            }
        }
    }

    fn condition(&self, index: usize) -> Html {
        let row = &self.rows.0[index];
        // Show no error for a row that is still being filled in.
        let shows_error = !row.values.is_empty() || matches!(self.field.action.as_str(), "" | "code");
        let error = self.field.row_errors.get(&index).filter(|_| shows_error);
        html! {
            div.rule-row.wrong[error.is_some()] {
                input type="hidden" name=(self.name(index, "depth")) value=(row.depth);
                label.rule-subject { (self.caption(index, "Attribute")) (self.subjects(index)) }
                label.rule-operator { (self.caption(index, "Operator")) (self.operator(index)) }
                div.rule-values { (self.values(index, row)) }
                (self.remove_button(index, &format!("Remove condition {}", self.number(index))))
                @if let Some(error) = error { p.rule-error role="alert" { (error) } }
            }
        }
    }

    fn subjects(&self, index: usize) -> Html {
        let behaviour = [(AUDIENCE, "Audience"), (PRODUCT, "Product"), (RESPONSE, "Response")];
        let mut groups: BTreeMap<String, Options> = BTreeMap::new();
        for tag in self.vocabulary.playbook.tags.values().filter(|tag| !self.vocabulary.mask.hides(tag)) {
            let group = tag.governance.as_ref().and_then(|governance| governance.group.as_deref());
            let options = groups.entry(id_label(group.unwrap_or("attributes"))).or_default();
            options.push((format!("t.{}", tag.id), capitalize(&tag.text)));
        }
        groups.values_mut().for_each(|options| options.sort_by(|a, b| a.1.cmp(&b.1)));
        let selected = &self.rows.0[index].subject;
        html! {
            select name=(self.name(index, "subject")) {
                option value="" { "Choose…" }
                @if let Some(event) = self.vocabulary.event.as_ref().filter(|event| !event.tags.is_empty()) {
                    optgroup label="Event" {
                        @for tag in &event.tags {
                            @let key = format!("{}{}", event_fields::PREFIX, tag.id);
                            option value=(key) selected[key == *selected] { (capitalize(&tag.text)) }
                        }
                    }
                }
                @if !self.vocabulary.is_partner {
                    optgroup label="Behaviour" {
                        @for (key, label) in behaviour { option value=(key) selected[key == selected] { (label) } }
                    }
                }
                @for (group, options) in &groups {
                    optgroup label=(group) {
                        @for (key, label) in options { option value=(key) selected[key == selected] { (label) } }
                    }
                }
            }
        }
    }

    fn operator(&self, index: usize) -> Html {
        let row = &self.rows.0[index];
        html! {
            select name=(self.name(index, "operator")) {
                @for (key, label) in self.vocabulary.operators(&row.subject) {
                    option value=(key) selected[*key == row.operator] { (label) }
                }
            }
        }
    }

    fn values(&self, index: usize, row: &Row) -> Html {
        let tag = self.vocabulary.tag(&row.subject);
        let offers = |first: (&str, &str)| {
            let offers = &self.vocabulary.playbook.offers;
            if offers.len() > OFFERS_MAX {
                return self.input(index, "value", "Value", "the offer's id");
            }
            let mut options: Options =
                offers.iter().map(|offer| (offer.id.to_string(), offer.title.to_string())).collect();
            options.sort_by(|a, b| a.1.cmp(&b.1));
            self.select(index, first, options)
        };
        let choose = ("", "Choose…");
        html! {
            @match (row.subject.as_str(), tag.map(|tag| tag.kind), row.operator.trim_start_matches('!')) {
                (AUDIENCE | PRODUCT | RESPONSE, ..) if self.vocabulary.is_partner => {}
                (AUDIENCE, ..) => (self.select(index, choose, audience::choices(self.context))),
                (PRODUCT, ..) => (offers(choose)),
                (RESPONSE, ..) => {
                    (offers((ANY_OFFER, "Any offer")))
                    (self.input(index, "limit", "In the last", "")) span.rule-unit { "days" }
                }
                (.., "has") => {}
                (_, Some(TagKind::Bool), _) => {
                    @let options = [("true", "Yes"), ("false", "No")].map(|(key, label)| (key.into(), label.into()));
                    (self.select(index, choose, options.into()))
                }
                (_, Some(TagKind::Enum), "in") => {
                    fieldset.rule-checks {
                        legend { (self.caption(index, "Values")) }
                        @for (key, label) in with_selected(self.enum_values(tag), row) {
                            label {
                                input type="checkbox" name=(self.name(index, "value")) value=(key)
                                    checked[row.values.contains(&key)];
                                (label)
                            }
                        }
                    }
                }
                (_, Some(TagKind::Enum), _) => (self.select(index, choose, self.enum_values(tag))),
                (.., "in") => (self.input(index, "value", "Values", "first; second; third")),
                _ if !row.function().is_empty() => {
                    (self.input(index, "value", "Value", ""))
                    @if row.function() == "days_to_anniversary" { span.rule-unit { "days (0 is today)" } }
                }
                (_, kind, operator) => {
                    (self.input(index, "value", "Value", ""))
                    @if operator == "between" { span.rule-unit { "and" } (self.input(index, "limit", "Up to", "")) }
                    @if kind == Some(TagKind::Time) {
                        span.rule-unit { "days" @if !matches!(operator, "last" | "next") { " ago" } }
                    } @else if tag.is_some_and(|tag| tag.money) {
                        span.rule-unit { (self.vocabulary.playbook.tenant.currency) }
                    }
                }
            }
        }
    }

    fn enum_values(&self, tag: Option<&Tag>) -> Options {
        let values =
            tag.into_iter().flat_map(|tag| self.vocabulary.playbook.dictionary.enum_values(tag.number));
        values.map(|value| (value.to_string(), id_label(value))).collect()
    }

    fn select(&self, index: usize, first: (&str, &str), mut options: Options) -> Html {
        let row = &self.rows.0[index];
        options.insert(0, (first.0.to_owned(), first.1.to_owned()));
        html! {
            label {
                (self.caption(index, "Value"))
                select name=(self.name(index, "value")) {
                    @for (key, label) in with_selected(options, row) {
                        option value=(key) selected[key == row.value()] { (label) }
                    }
                }
            }
        }
    }

    fn input(&self, index: usize, suffix: &str, label: &str, placeholder: &str) -> Html {
        let row = &self.rows.0[index];
        let value = if suffix == "limit" { &row.limit } else { row.value() };
        let kind = if row.function() == "date" { "date" } else { "text" };
        let is_offer = suffix == "value" && [PRODUCT, RESPONSE].contains(&row.subject.as_str());
        html! {
            label {
                (self.caption(index, label))
                input type=(kind) name=(self.name(index, suffix)) value=(value) placeholder=(placeholder)
                    autocomplete="off" dir="auto" data-offers[is_offer];
            }
        }
    }

    fn button(&self, verb: &str, index: usize, label: &str) -> Html {
        html! { button.small name={ (self.field.name) ".do" } value={ (verb) ":" (index) } formnovalidate { (label) } }
    }

    fn remove_button(&self, index: usize, label: &str) -> Html {
        html! {
            button.quiet.rule-remove name={ (self.field.name) ".do" } value={ "remove:" (index) } formnovalidate
                aria-label=(label) title=(label) { "×" }
        }
    }

    /// A label that includes the condition's number for screen readers.
    fn caption(&self, index: usize, label: &str) -> Html {
        html! { span.rule-caption { (label) span.unseen { " " (self.number(index)) } } }
    }

    fn number(&self, index: usize) -> usize {
        self.rows.0[..=index].iter().filter(|row| row.subject != GROUP).count()
    }

    fn name(&self, index: usize, suffix: &str) -> String {
        format!("{}.{index}.{suffix}", self.field.name)
    }
}

/// Keeps a value that is not listed, such as an archived audience, so that saving does not drop it.
fn with_selected(mut options: Options, row: &Row) -> Options {
    let unlisted = row.values.iter().filter(|value| options.iter().all(|(key, _)| key != *value));
    let unlisted: Options = unlisted.map(|value| (value.clone(), value.clone())).collect();
    options.extend(unlisted);
    options
}
