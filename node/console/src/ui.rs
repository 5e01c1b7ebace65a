//! The components that pages are made of. `assets/console.css` styles them; forms and tables have modules of their own.

use crate::layout::MenuItem;
use maud::{Html, Output, ToHtml, html, html_lazy};

playbook::string_enum! {
    /// The semantic colour of a component. The accompanying text always conveys the same meaning.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Tone {
        Neutral = "neutral",
        Info = "info",
        Good = "good",
        Warn = "warn",
        Bad = "bad",
    }
}

/// The top of a page: its title, its status and its main actions.
#[derive(Default)]
pub struct Header {
    title: Html,
    back: Html,
    badge: Html,
    description: Html,
    actions: Html,
}

impl Header {
    pub fn new(title: impl ToHtml) -> Header {
        Header { title: html! { (title) }, ..Header::default() }
    }

    /// A link to the list that the page belongs to.
    pub fn back(self, label: &str, href: &str) -> Header {
        Header { back: html! { a.back href=(href) { (label) } }, ..self }
    }

    /// Like [`Self::back`], to the page of a menu item.
    pub fn back_to(self, item: MenuItem) -> Header {
        self.back(&format!("{item:?}"), &item.path())
    }

    pub fn badge(self, badge: impl ToHtml) -> Header {
        Header { badge: html! { (badge) }, ..self }
    }

    /// A line below the title.
    pub fn description(self, description: impl ToHtml) -> Header {
        Header { description: html! { div.about { (description) } }, ..self }
    }

    pub fn actions(self, actions: impl ToHtml) -> Header {
        Header { actions: html! { div.actions { (actions) } }, ..self }
    }
}

impl ToHtml for Header {
    fn append_html_to(&self, output: &mut Output) {
        output.push(html_lazy! {
            header.page-header {
                div { (self.back) div.title { h1 { bdi { (self.title) } } (self.badge) } (self.description) }
                (self.actions)
            }
        });
    }
}

/// The confirmation prompt for an action that can't be undone. See [`PageContext::confirm`](crate::page_context::PageContext::confirm).
pub struct Confirm<'a> {
    pub title: &'a str,
    /// Describes the consequences.
    pub body: Html,
    pub button: &'a str,
    /// [`Tone::Bad`] makes the button red.
    pub tone: Tone,
    /// The target of the "Go back" link.
    pub back: &'a str,
}

impl<'a> Confirm<'a> {
    /// For an action that can't be undone.
    pub fn danger(title: &'a str, body: Html, button: &'a str, back: &'a str) -> Self {
        Confirm { title, body, button, tone: Tone::Bad, back }
    }
}

pub fn is_empty(html: &Html) -> bool {
    html.clone().into_string().is_empty()
}

/// An empty title leaves the heading out.
pub fn card(title: &str, body: impl ToHtml) -> Html {
    html! { section.card { @if !title.is_empty() { h2 { (title) } } (body) } }
}

pub fn card_with(title: &str, actions: impl ToHtml, body: impl ToHtml) -> Html {
    html! { section.card { div.card-head { h2 { (title) } div.actions { (actions) } } (body) } }
}

/// A key figure, as a tile of `div.figures`.
pub fn figure(label: &str, value: impl ToHtml, note: impl ToHtml) -> Html {
    html! { div.figure { span.label { (label) } strong { (value) } div.note { (note) } } }
}

/// How a figure compares with an earlier one.
pub fn change(text: &str, tone: Tone) -> Html {
    html! { span.change.(tone.as_str()) { (text) } }
}

pub fn badge(text: &str, tone: Tone) -> Html {
    html! { span.badge.(tone.as_str()) { (text) } }
}

pub fn notice(tone: Tone, body: impl ToHtml) -> Html {
    html! { div.notice.(tone.as_str()) role=(if tone == Tone::Bad { "alert" } else { "status" }) { (body) } }
}

/// The placeholder for an empty list.
pub fn empty(title: &str, text: &str, action: impl ToHtml) -> Html {
    html! { div.empty { strong { (title) } p { (text) } (action) } }
}

pub fn link_button(href: &str, label: &str, class: &str) -> Html {
    html! { a.button.(class) href=(href) { (label) } }
}

/// Navigation tabs, each given as label and URL.
pub fn tabs(items: &[(impl AsRef<str>, impl AsRef<str>)], current: &str) -> Html {
    html! {
        nav.tabs aria-label="Sections" {
            @for (label, href) in items {
                a href=(href.as_ref()) aria-current=[(label.as_ref() == current).then_some("page")] { (label.as_ref()) }
            }
        }
    }
}

/// The steps of a wizard. `current` counts from 0.
pub fn stepper(labels: &[&str], current: usize) -> Html {
    html! {
        ol.stepper {
            @for (index, label) in labels.iter().enumerate() {
                li.done[index < current] aria-current=[(index == current).then_some("step")] { span { (label) } }
            }
        }
    }
}

/// A progress bar. The label is only for screen readers.
pub fn progress(label: &str, done: f64, total: f64) -> Html {
    let share = if total > 0.0 { (done / total).clamp(0.0, 1.0) } else { 0.0 };
    html! { progress max="1" value=(format!("{share:.4}")) aria-label=(label) {} }
}

/// Bars scaled to the largest, each given as label, value, and the value as it is shown.
pub fn bars(rows: &[(String, f64, String)]) -> Html {
    let largest = rows.iter().map(|row| row.1).fold(0.0, f64::max);
    html! {
        ul.bars {
            @for (label, value, formatted) in rows {
                li { span { (label) } strong { (formatted) } (progress(label, *value, largest)) }
            }
        }
    }
}

/// Labelled values.
pub fn properties(rows: &[(&str, Html)]) -> Html {
    html! { dl.facts { @for (label, value) in rows { div { dt { (label) } dd { (value) } } } } }
}

/// A drop-down of links and buttons that needs no script.
pub fn menu(label: &str, items: impl ToHtml) -> Html {
    html! { details.menu { summary.button { (label) } div.items { (items) } } }
}
