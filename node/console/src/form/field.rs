//! Inputs with their label, hint and error.

use super::Form;
use crate::formatting::with_code_spans;
use maud::{Html, html};

/// A builder for a form input. A final method such as `text` or `select` renders it.
#[derive(Clone, Copy)]
#[must_use]
pub struct Field<'a> {
    form: &'a Form,
    name: &'a str,
    label: &'a str,
    hint: Option<&'a str>,
    placeholder: Option<&'a str>,
    unit: Option<&'a str>,
    is_required: bool,
    suggests_offers: bool,
    /// Values with their labels.
    suggestions: &'a [(String, String)],
}

impl<'a> Field<'a> {
    pub(super) fn new(form: &'a Form, name: &'a str, label: &'a str) -> Self {
        let hint = None;
        let placeholder = None;
        let unit = None;
        Field {
            form,
            name,
            label,
            hint,
            placeholder,
            unit,
            is_required: false,
            suggests_offers: false,
            suggestions: &[],
        }
    }

    pub fn hint(self, hint: &'a str) -> Self {
        Field { hint: Some(hint), ..self }
    }

    pub fn placeholder(self, placeholder: &'a str) -> Self {
        Field { placeholder: Some(placeholder), ..self }
    }

    pub fn unit(self, unit: &'a str) -> Self {
        Field { unit: Some(unit), ..self }
    }

    /// Enables the browser's check. The handler must still call [`Form::required`].
    pub fn required(self) -> Self {
        Field { is_required: true, ..self }
    }

    pub fn text(self) -> Html {
        self.single_line("text", None)
    }

    /// A text input for an offer's id, where a drop-down list would be too long. A script suggests offers by their names.
    pub fn offer_id(self) -> Html {
        let placeholder = self.placeholder.or(Some("Type to search"));
        Field { placeholder, suggests_offers: true, ..self }.text()
    }

    /// A text input with a list of common values.
    pub fn suggested(self, suggestions: &'a [(String, String)]) -> Html {
        Field { suggestions, ..self }.text()
    }

    /// A text input, because browsers drop or misread decimal commas in `type="number"`.
    pub fn number(self) -> Html {
        self.single_line("text", Some("decimal"))
    }

    pub fn input(self, kind: &str) -> Html {
        self.single_line(kind, None)
    }

    pub fn textarea(self, rows: u32) -> Html {
        self.labelled(&html! {
            textarea id=(self.id()) name=(self.name) rows=(rows) dir="auto"
                placeholder=[self.placeholder] required[self.is_required]
                aria-invalid=[self.invalid()] aria-describedby=[self.notes_id()] {
                // Browsers drop the first line break.
                "\n" (self.form.raw(self.name).unwrap_or_default())
            }
        })
    }

    /// Each option is a value and its label.
    pub fn select(self, options: impl IntoIterator<Item = (impl ToString, impl ToString)>) -> Html {
        self.drop_down(&strings(options))
    }

    pub fn radios(self, options: impl IntoIterator<Item = (impl ToString, impl ToString)>) -> Html {
        self.group("radio", &strings(options))
    }

    pub fn checkboxes(self, options: impl IntoIterator<Item = (impl ToString, impl ToString)>) -> Html {
        self.group("checkbox", &strings(options))
    }

    pub fn checkbox(self) -> Html {
        html! {
            div.field {
                label.choice {
                    input id=(self.id()) type="checkbox" name=(self.name) value="true" checked[self.form.has(self.name)]
                        required[self.is_required] aria-invalid=[self.invalid()] aria-describedby=[self.notes_id()];
                    (self.label)
                }
                (self.notes())
            }
        }
    }

    fn single_line(self, kind: &str, mode: Option<&str>) -> Html {
        let value = (!["password", "file"].contains(&kind)).then(|| self.form.text(self.name));
        let list = (!self.suggestions.is_empty()).then(|| format!("{}-list", self.id()));
        self.labelled(&html! {
            input id=(self.id()) type=(kind) name=(self.name) value=[value] inputmode=[mode] dir="auto" data-offers[self.suggests_offers]
                placeholder=[self.placeholder] required[self.is_required] list=[&list]
                aria-invalid=[self.invalid()] aria-describedby=[self.notes_id()];
            @if let Some(list) = &list {
                datalist id=(list) { @for (value, label) in self.suggestions { option value=(value) { (label) } } }
            }
            @if let Some(unit) = self.unit { span.unit { (unit) } }
        })
    }

    fn drop_down(self, options: &[(String, String)]) -> Html {
        let chosen = self.form.text(self.name);
        self.labelled(&html! {
            select id=(self.id()) name=(self.name) required[self.is_required] aria-invalid=[self.invalid()]
                aria-describedby=[self.notes_id()] {
                @for (value, label) in options { option value=(value) selected[value == chosen] { (label) } }
            }
        })
    }

    fn group(self, kind: &str, options: &[(String, String)]) -> Html {
        let chosen = self.form.all(self.name);
        html! {
            fieldset.field id=(self.id()) aria-describedby=[self.notes_id()] {
                legend { (self.label) }
                div.choices {
                    @for (value, label) in options {
                        @let is_chosen = chosen.contains(&value.as_str()) || (chosen.is_empty() && value.is_empty());
                        label.choice { input type=(kind) name=(self.name) value=(value) checked[is_chosen]; (label) }
                    }
                }
                (self.notes())
            }
        }
    }

    fn labelled(self, control: &Html) -> Html {
        html! { div.field { label for=(self.id()) { (self.label) } div.control { (control) } (self.notes()) } }
    }

    fn notes(self) -> Html {
        html! {
            @if let Some(id) = self.notes_id() {
                div id=(id) {
                    @if let Some(error) = self.form.error(self.name) { p.error { (with_code_spans(&error)) } }
                    @if let Some(hint) = self.hint { p.hint { (with_code_spans(hint)) } }
                }
            }
        }
    }

    fn id(self) -> String {
        format!("f-{}", self.name)
    }

    fn notes_id(self) -> Option<String> {
        self.hint.or(self.invalid()).map(|_| format!("n-{}", self.name))
    }

    fn invalid(self) -> Option<&'static str> {
        self.form.error(self.name).map(|_| "true")
    }
}

fn strings(options: impl IntoIterator<Item = (impl ToString, impl ToString)>) -> Vec<(String, String)> {
    options.into_iter().map(|(value, label)| (value.to_string(), label.to_string())).collect()
}
