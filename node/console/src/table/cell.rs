//! A cell of a table: the value that is sorted and exported, and how it is shown.

#![allow(clippy::needless_pass_by_value, reason = "cells take literals, names and temporary strings")]

use crate::formatting::{Formatter, format_decimal, percent};
use crate::ui::{self, Tone};
use maud::{Html, Output, ToHtml, html_lazy};
use node_api::time::Time;
use node_web::access::caller::Caller;
use serde_json::Value as Json;

/// A table cell. It is formatted lazily, because sorting creates one for every row.
pub struct Cell {
    pub(super) text: String,
    pub(super) number: Option<f64>,
    pub(super) note: String,
    format: CellFormat,
}

enum CellFormat {
    Text,
    Link(String),
    Html(Html),
    Count,
    Percent,
    Money(Formatter),
    Time(Formatter, Time),
}

impl Cell {
    fn new(text: String, number: Option<f64>, format: CellFormat) -> Cell {
        Cell { text, number, note: String::new(), format }
    }

    pub fn none() -> Cell {
        Cell::text("")
    }

    pub fn text(text: impl ToString) -> Cell {
        Cell::new(text.to_string(), None, CellFormat::Text)
    }

    /// A caller's name. Without authentication there is none to show.
    pub fn author(name: &str) -> Cell {
        if name == Caller::Anonymous.name() { Cell::none() } else { Cell::text(name) }
    }

    pub fn link(text: impl ToString, href: impl ToString) -> Cell {
        Cell::new(text.to_string(), None, CellFormat::Link(href.to_string()))
    }

    /// `text` is sorted and exported.
    pub fn markup(text: impl ToString, display: Html) -> Cell {
        Cell::new(text.to_string(), None, CellFormat::Html(display))
    }

    pub fn badge((text, tone): (&str, Tone)) -> Cell {
        Cell::markup(text, ui::badge(text, tone))
    }

    /// `value` is sorted and exported.
    pub fn number(value: f64, display: impl ToString) -> Cell {
        Cell::new(display.to_string(), Some(value), CellFormat::Text)
    }

    pub fn count(count: u64) -> Cell {
        Cell::new(String::new(), Some(count as f64), CellFormat::Count)
    }

    pub fn percent(share: impl Into<Option<f64>>) -> Cell {
        Cell::new(String::new(), share.into(), CellFormat::Percent)
    }

    pub fn money(formatter: &Formatter, amount: impl Into<Option<f64>>) -> Cell {
        Cell::new(String::new(), amount.into(), CellFormat::Money(formatter.clone()))
    }

    pub fn time(formatter: &Formatter, at: impl Into<Option<Time>>) -> Cell {
        at.into().map_or_else(Cell::none, |at| {
            Cell::new(String::new(), Some(at.0.ms() as f64), CellFormat::Time(formatter.clone(), at))
        })
    }

    /// Adds a second line.
    pub fn note(self, note: impl ToString) -> Cell {
        Cell { note: note.to_string(), ..self }
    }

    /// The sum of the counts or amounts among `cells`; empty if they have none.
    pub(super) fn sum(cells: impl Iterator<Item = Cell>) -> Cell {
        let summable = cells.filter(|cell| matches!(cell.format, CellFormat::Count | CellFormat::Money(_)));
        let add = |sum: Cell, cell: Cell| {
            Cell::new(
                String::new(),
                Some(sum.number.unwrap_or(0.0) + cell.number.unwrap_or(0.0)),
                cell.format,
            )
        };
        summable.fold(Cell::none(), add)
    }

    pub(super) fn is_blank(&self) -> bool {
        self.number.is_none()
            && self.text.is_empty()
            && self.note.is_empty()
            && !matches!(self.format, CellFormat::Html(_))
    }

    pub(super) fn is_numeric(&self) -> bool {
        match self.format {
            CellFormat::Count | CellFormat::Percent | CellFormat::Money(_) => true,
            CellFormat::Time(..) => false,
            _ => self.number.is_some(),
        }
    }

    /// The unit that the heading of an exported column needs.
    pub(super) fn unit(&self) -> Option<&str> {
        match &self.format {
            CellFormat::Money(formatter) => formatter.playbook().map(|playbook| &*playbook.tenant.currency),
            CellFormat::Percent => Some("%"),
            _ => None,
        }
    }

    pub(super) fn export_value(&self) -> Json {
        let rounded = |number: f64| match (number * 1e4).round() / 1e4 {
            whole if whole.fract() == 0.0 => Json::from(whole as i64),
            number => Json::from(number),
        };
        match (&self.format, self.number) {
            (CellFormat::Time(_, at), _) => at.0.to_string().into(),
            (CellFormat::Percent, Some(share)) => rounded(share * 100.0),
            (_, Some(number)) => rounded(number),
            (_, None) => self.text.as_str().into(),
        }
    }
}

impl ToHtml for Cell {
    fn append_html_to(&self, output: &mut Output) {
        output.push(html_lazy! {
            @match (&self.format, self.number) {
                (CellFormat::Html(display), _) => { (display) }
                (CellFormat::Time(formatter, at), _) => { (formatter.timestamp(*at)) }
                (CellFormat::Count, Some(count)) => { (format_decimal(count, 0)) }
                (CellFormat::Percent, Some(share)) => { (percent(share)) }
                (CellFormat::Money(formatter), Some(amount)) => { (formatter.money(amount)) }
                (CellFormat::Link(href), _) => { a href=(href) { bdi { (self.text) } } }
                _ => { @if self.text.is_empty() { span.quiet { "–" } } @else { bdi { (self.text) } } }
            }
            @if !self.note.is_empty() { div.note { bdi { (self.note) } } }
        });
    }
}
