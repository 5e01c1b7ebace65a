//! A cell of a table: the value that is sorted and exported, and how it is shown.

#![allow(clippy::needless_pass_by_value, reason = "cells take literals, names and temporary strings")]

use crate::formatting::{Formatter, format_decimal, percent};
use maud::{Markup, Render, html};
use node_api::time::Time;
use serde_json::Value as Json;

/// It is formatted only when it is shown, because sorting makes one for every row.
pub struct Cell {
    pub(super) text: String,
    pub(super) number: Option<f64>,
    pub(super) note: String,
    look: Look,
}

enum Look {
    Text,
    Link(String),
    Markup(Markup),
    Count,
    Percent,
    Money(Formatter),
    Time(Formatter, Time),
}

impl Cell {
    fn new(text: String, number: Option<f64>, look: Look) -> Cell {
        Cell { text, number, note: String::new(), look }
    }

    pub fn none() -> Cell {
        Cell::text("")
    }

    pub fn text(text: impl ToString) -> Cell {
        Cell::new(text.to_string(), None, Look::Text)
    }

    pub fn link(text: impl ToString, href: impl ToString) -> Cell {
        Cell::new(text.to_string(), None, Look::Link(href.to_string()))
    }

    /// `text` is sorted and exported.
    pub fn markup(text: impl ToString, shown: Markup) -> Cell {
        Cell::new(text.to_string(), None, Look::Markup(shown))
    }

    /// `value` is sorted and exported.
    pub fn number(value: f64, shown: impl ToString) -> Cell {
        Cell::new(shown.to_string(), Some(value), Look::Text)
    }

    pub fn count(count: u64) -> Cell {
        Cell::new(String::new(), Some(count as f64), Look::Count)
    }

    pub fn percent(share: impl Into<Option<f64>>) -> Cell {
        Cell::new(String::new(), share.into(), Look::Percent)
    }

    pub fn money(formatter: &Formatter, amount: impl Into<Option<f64>>) -> Cell {
        Cell::new(String::new(), amount.into(), Look::Money(formatter.clone()))
    }

    pub fn time(formatter: &Formatter, at: impl Into<Option<Time>>) -> Cell {
        at.into().map_or_else(Cell::none, |at| {
            Cell::new(String::new(), Some(at.0.ms() as f64), Look::Time(formatter.clone(), at))
        })
    }

    /// Adds a second line.
    pub fn note(self, note: impl ToString) -> Cell {
        Cell { note: note.to_string(), ..self }
    }

    pub(super) fn is_blank(&self) -> bool {
        self.number.is_none()
            && self.text.is_empty()
            && self.note.is_empty()
            && !matches!(self.look, Look::Markup(_))
    }

    pub(super) fn is_numeric(&self) -> bool {
        match self.look {
            Look::Count | Look::Percent | Look::Money(_) => true,
            Look::Time(..) => false,
            _ => self.number.is_some(),
        }
    }

    /// The unit that the heading of an exported column needs.
    pub(super) fn unit(&self) -> Option<&str> {
        match &self.look {
            Look::Money(formatter) => formatter.playbook().map(|playbook| &*playbook.tenant.currency),
            Look::Percent => Some("%"),
            _ => None,
        }
    }

    pub(super) fn exported(&self) -> Json {
        let rounded = |number: f64| match (number * 1e4).round() / 1e4 {
            whole if whole.fract() == 0.0 => Json::from(whole as i64),
            number => Json::from(number),
        };
        match (&self.look, self.number) {
            (Look::Time(_, at), _) => at.0.to_string().into(),
            (Look::Percent, Some(share)) => rounded(share * 100.0),
            (_, Some(number)) => rounded(number),
            (_, None) => self.text.as_str().into(),
        }
    }
}

impl Render for Cell {
    fn render(&self) -> Markup {
        html! {
            @match (&self.look, self.number) {
                (Look::Markup(shown), _) => { (shown) }
                (Look::Time(formatter, at), _) => { (formatter.timestamp(*at)) }
                (Look::Count, Some(count)) => { (format_decimal(count, 0)) }
                (Look::Percent, Some(share)) => { (percent(share)) }
                (Look::Money(formatter), Some(amount)) => { (formatter.money(amount)) }
                (Look::Link(href), _) => { a href=(href) { bdi { (self.text) } } }
                _ => { @if self.text.is_empty() { span.quiet { "–" } } @else { bdi { (self.text) } } }
            }
            @if !self.note.is_empty() { div.note { bdi { (self.note) } } }
        }
    }
}
