//! The table behind every list: search, status filter, sorting, paging, row actions and CSV download.
//!
//! Its state is in the page's query (`ID.q`, `ID.status`, `ID.sort`, `ID.page`), so it needs no script and no route of its own. With
//! `csv=ID` the page's handler runs as ever, and [`Visit::answer`] sends the file instead of the page.

mod cell;

use crate::form::Form;
use crate::formatting::format_count;
use crate::page_context::Visit;
use crate::ui::{self, Tone};
use actix_web::http::Method;
pub use cell::Cell;
use maud::{Markup, html};
use node_api::url::{encode, with_query};
use node_tables::cells::csv_line;
use serde_json::Value as Json;
use std::cmp::Ordering;
use std::rc::Rc;

const PAGE_ROWS: usize = 25;
/// Rows in the answer to a `POST`, which links can't page through.
const UNPAGED_ROWS_MAX: usize = 500;
/// On a phone, a longer cell gets a line of its own.
const SHORT_CELL_BYTES: usize = 36;
/// Rows of this status are listed only when the reader asks for them.
const ARCHIVED: &str = "Archived";

type OfRow<'a, T> = Box<dyn Fn(usize) -> T + 'a>;

/// A table that is being described.
#[must_use]
pub struct Table<'a, T> {
    rows: &'a [T],
    grid: Grid<'a>,
}

/// A table without the type of its rows, which it knows by their index.
#[derive(Default)]
struct Grid<'a> {
    id: String,
    row_count: usize,
    columns: Vec<(String, OfRow<'a, Cell>)>,
    status: Option<OfRow<'a, &'static str>>,
    actions: Option<OfRow<'a, Markup>>,
    search: Option<String>,
    key: Option<OfRow<'a, String>>,
    title: Option<String>,
    empty: Option<Markup>,
}

impl<'a, T> Table<'a, T> {
    /// `id` is unique on the page, and names the CSV file.
    pub fn new(id: &str, rows: &'a [T]) -> Self {
        Table { rows, grid: Grid { id: id.to_owned(), row_count: rows.len(), ..Grid::default() } }
    }

    pub fn column(mut self, title: &str, cell: impl Fn(&T) -> Cell + 'a) -> Self {
        let rows = self.rows;
        self.grid.columns.push((title.to_owned(), Box::new(move |at| cell(&rows[at]))));
        self
    }

    /// A column of badges, and a filter by them.
    pub fn status(mut self, title: &str, status: impl Fn(&T) -> (&'static str, Tone) + 'a) -> Self {
        let (rows, status) = (self.rows, Rc::new(status));
        let of_filter = Rc::clone(&status);
        self.grid.status = Some(Box::new(move |at| of_filter(&rows[at]).0));
        self.column(title, move |row| {
            let (text, tone) = status(row);
            Cell::markup(text, ui::badge(text, tone))
        })
    }

    /// Links and buttons for a row's menu.
    pub fn actions(mut self, actions: impl Fn(&T) -> Markup + 'a) -> Self {
        let rows = self.rows;
        self.grid.actions = Some(Box::new(move |at| actions(&rows[at])));
        self
    }

    /// A search box over the first column.
    pub fn search(mut self, placeholder: &str) -> Self {
        self.grid.search = Some(placeholder.to_owned());
        self
    }

    /// The text that is searched and sorted instead of the first column's cells: much cheaper for very many rows.
    pub fn key(mut self, key: impl Fn(&T) -> String + 'a) -> Self {
        let rows = self.rows;
        self.grid.key = Some(Box::new(move |at| key(&rows[at])));
        self
    }

    pub fn title(mut self, title: &str) -> Self {
        self.grid.title = Some(title.to_owned());
        self
    }

    /// What is shown if there are no rows at all.
    pub fn empty(mut self, empty: Markup) -> Self {
        self.grid.empty = Some(empty);
        self
    }

    /// The table as a card.
    pub fn show(self, visit: &Visit) -> Markup {
        self.grid.show(visit)
    }
}

/// What the reader has asked of one table.
struct View<'a> {
    id: &'a str,
    query: Form,
    /// The page's path; `None`: the page can't be requested again by a link.
    path: Option<&'a str>,
}

impl View<'_> {
    fn key(&self, name: &str) -> String {
        format!("{}.{name}", self.id)
    }

    fn get(&self, name: &str) -> &str {
        self.query.text(&self.key(name))
    }

    /// The column, and whether it descends.
    fn sort(&self) -> Option<(usize, bool)> {
        let sort = self.get("sort");
        Some((sort.trim_start_matches('-').parse().ok()?, sort.starts_with('-')))
    }

    /// This page with one parameter changed, on the table's first page unless that is the parameter.
    fn link(&self, key: &str, value: &str) -> Option<String> {
        let page = self.key("page");
        let others = self.query.pairs().iter().filter(|(own, _)| own != key && *own != page);
        let pairs = others.map(|(key, value)| (key.as_str(), value.as_str())).chain([(key, value)]);
        Some(format!("{}#t-{}", with_query(self.path?, &pairs.collect::<Vec<_>>()), encode(self.id)))
    }

    fn with(&self, name: &str, value: &str) -> Option<String> {
        self.link(&self.key(name), value)
    }
}

impl Grid<'_> {
    fn show(&self, visit: &Visit) -> Markup {
        let path = (visit.request.method() == Method::GET).then(|| visit.request.path());
        let view = View { id: &self.id, query: visit.query(), path };
        let (mut rows, statuses) = self.filter(view.get("q"), view.get("status"));
        let count = rows.len();
        if view.query.text("csv") == self.id {
            self.sort(&mut rows, view.sort(), count);
            visit.attach_csv(&self.id, self.csv(&rows));
            return html! {};
        }
        let page_rows = if path.is_some() { PAGE_ROWS } else { UNPAGED_ROWS_MAX };
        let page = view.get("page").parse().unwrap_or(1).clamp(1, count.div_ceil(page_rows).max(1));
        let (start, end) = ((page - 1) * page_rows, count.min(page * page_rows));
        self.sort(&mut rows, view.sort(), end);
        html! {
            section.card.table id={ "t-" (self.id) } {
                (self.bar(&view, &statuses))
                @if self.row_count == 0 {
                    (self.empty.clone().unwrap_or_else(|| ui::empty("Nothing here yet", "", "")))
                } @else if count == 0 {
                    (ui::empty("No matches", "Try other words or another filter.", ""))
                } @else {
                    (self.body(&view, &rows[start..end]))
                }
                @if count > page_rows {
                    div.pager {
                        span { (format_count(start as u64 + 1)) "–" (format_count(end as u64)) " of " (format_count(count as u64)) }
                        @for (label, to, is_there) in [("Previous", page - 1, page > 1), ("Next", page + 1, end < count)] {
                            @if let Some(href) = view.with("page", &to.to_string()).filter(|_| is_there) {
                                a.button.small href=(href) data-table { (label) }
                            }
                        }
                    }
                }
            }
        }
    }

    /// The rows to list, and how many of those that match the search have each status.
    fn filter(&self, search: &str, wanted: &str) -> (Vec<usize>, Vec<(&'static str, u64)>) {
        let search = search.to_lowercase();
        let words: Vec<&str> = search.split(' ').collect();
        let (mut rows, mut statuses) = (Vec::new(), Vec::<(&'static str, u64)>::new());
        for at in 0..self.row_count {
            if !search.is_empty() && !self.columns.is_empty() {
                let cell = self.compared(0, at);
                let text = (cell.text + " " + &cell.note).to_lowercase();
                if !words.iter().all(|word| text.contains(word)) {
                    continue;
                }
            }
            let status = self.status.as_ref().map_or("", |status| status(at));
            match statuses.iter().position(|(own, _)| *own == status) {
                Some(place) => statuses[place].1 += 1,
                None => statuses.push((status, 1)),
            }
            if status == wanted || (wanted.is_empty() && status != ARCHIVED) {
                rows.push(at);
            }
        }
        statuses.sort_unstable_by_key(|(status, _)| (*status == ARCHIVED, *status));
        (rows, statuses)
    }

    /// Keeps the first `count` rows in the order of a column. Empty cells come last in both directions.
    fn sort(&self, rows: &mut Vec<usize>, by: Option<(usize, bool)>, count: usize) {
        let Some((column, descends)) = by.filter(|by| by.0 < self.columns.len()) else { return };
        let key = |at: &usize| {
            let cell = self.compared(column, *at);
            (cell.number.is_none() && cell.text.is_empty(), cell.number, cell.text.to_lowercase(), *at)
        };
        type Key = (bool, Option<f64>, String, usize);
        let compare = |one: &Key, other: &Key| {
            let order = match (one.1, other.1) {
                (Some(one), Some(other)) => one.total_cmp(&other),
                (None, None) => one.2.cmp(&other.2),
                (Some(_), None) => return Ordering::Less,
                (None, Some(_)) => return Ordering::Greater,
            };
            one.0.cmp(&other.0).then(if descends { order.reverse() } else { order }).then(one.3.cmp(&other.3))
        };
        let mut keys: Vec<Key> = rows.iter().map(key).collect();
        if count < keys.len() {
            keys.select_nth_unstable_by(count, compare);
            keys.truncate(count);
        }
        keys.sort_unstable_by(compare);
        *rows = keys.into_iter().map(|key| key.3).collect();
    }

    /// A cell as it is searched and sorted.
    fn compared(&self, column: usize, at: usize) -> Cell {
        match &self.key {
            Some(key) if column == 0 => Cell::text(key(at)),
            _ => self.columns[column].1(at),
        }
    }

    fn bar(&self, view: &View<'_>, statuses: &[(&str, u64)]) -> Markup {
        let (chosen, path) = (view.get("status"), view.path.filter(|_| self.row_count > 0));
        let listed: u64 = statuses.iter().filter(|one| one.0 != ARCHIVED).map(|one| one.1).sum();
        let has_filter = !chosen.is_empty() || statuses.len() > 1 || listed == 0;
        html! {
            div.table-bar {
                @if let Some(title) = &self.title { h2 { (title) } }
                @if let Some(path) = path {
                    @if let Some(placeholder) = &self.search {
                        form role="search" action=(path) {
                            (view.query.hidden(&[&view.key("q"), &view.key("page")]))
                            input type="search" name=(view.key("q")) value=(view.get("q")) placeholder=(placeholder)
                                aria-label=(placeholder) dir="auto";
                            button { "Search" }
                        }
                    }
                    @if has_filter && self.status.is_some() {
                        div.filter {
                            @for (status, count) in [("", listed)].iter().chain(statuses) {
                                a href=[view.with("status", status)] data-table aria-current=[(*status == chosen).then_some("true")] {
                                    (if status.is_empty() { "All" } else { *status }) " " span { (format_count(*count)) }
                                }
                            }
                        }
                    }
                    a.button.quiet.small.download href=[view.link("csv", &self.id)] download { "Download CSV" }
                }
            }
        }
    }

    fn body(&self, view: &View<'_>, rows: &[usize]) -> Markup {
        let cells: Vec<Vec<Cell>> = rows.iter().map(|at| self.cells(*at)).collect();
        // A column without values is most often one of figures.
        let is_numeric = |at: usize| {
            cells.iter().any(|row| row[at].is_numeric()) || cells.iter().all(|row| row[at].is_blank())
        };
        let is_numeric: Vec<bool> = (0..self.columns.len()).map(is_numeric).collect();
        html! {
            div.scroll tabindex="0" role="group" aria-label=(self.title.as_ref().unwrap_or(&self.id)) {
                table {
                    thead { tr {
                        @for (column, (title, _)) in self.columns.iter().enumerate() {
                            @let descends = view.sort().filter(|sort| sort.0 == column).map(|sort| sort.1);
                            @let sign = if descends.map_or(is_numeric[column], |descends| !descends) { "-" } else { "" };
                            th.number[is_numeric[column]] scope="col"
                                aria-sort=[descends.map(|descends| if descends { "descending" } else { "ascending" })] {
                                @if !title.is_empty() { a href=[view.with("sort", &format!("{sign}{column}"))] data-table { (title) } }
                            }
                        }
                        @if self.actions.is_some() { th.row-actions scope="col" { span.unseen { "Actions" } } }
                    } }
                    tbody {
                        @for (at, row) in rows.iter().zip(&cells) {
                            tr {
                                @for (column, cell) in row.iter().enumerate() {
                                    td.number[is_numeric[column]].long[cell.text.len() + cell.note.len() > SHORT_CELL_BYTES]
                                        .blank[cell.is_blank()] data-label=(self.columns[column].0) { (cell) }
                                }
                                @if let Some(actions) = self.actions.as_ref().map(|actions| actions(*at)) {
                                    td.row-actions {
                                        @if !actions.0.is_empty() {
                                            details.menu { summary aria-label="Actions" { "⋯" } div.items { (actions) } }
                                        }
                                    }
                                }
                            }
                        }
                    }
                }
            }
        }
    }

    fn cells(&self, at: usize) -> Vec<Cell> {
        self.columns.iter().map(|(_, cell)| cell(at)).collect()
    }

    /// The second lines of a column become a column of their own.
    fn csv(&self, rows: &[usize]) -> String {
        let mut lines = vec![Vec::<Json>::new(); rows.len() + 1];
        for (title, cell) in &self.columns {
            let cells: Vec<Cell> = rows.iter().map(|at| cell(*at)).collect();
            let has_notes = cells.iter().any(|cell| !cell.note.is_empty());
            let unit = cells.iter().find_map(Cell::unit);
            lines[0].push(unit.map_or_else(|| title.clone(), |unit| format!("{title} ({unit})")).into());
            lines[0].extend(has_notes.then(|| format!("{title} (detail)").into()));
            for (line, cell) in lines[1..].iter_mut().zip(cells) {
                line.push(cell.exported());
                line.extend(has_notes.then(|| cell.note.into()));
            }
        }
        // Without the byte order mark Excel does not take the file for UTF-8.
        lines.into_iter().fold("\u{feff}".to_owned(), |file, line| file + &csv_line(&line.into()) + "\r\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROWS: [(&str, Option<f64>, &str); 4] = [
        ("=1+1", Some(0.09), "Active"),
        ("Data, large", None, "Active"),
        ("data small", Some(-0.1), "Paused"),
        ("Old data", Some(0.5), ARCHIVED),
    ];

    fn grid() -> Grid<'static> {
        let table = Table::new("t", &ROWS).column("Name", |row| Cell::text(row.0));
        table.column("Lift", |row| Cell::percent(row.1)).status("Status", |row| (row.2, Tone::Neutral)).grid
    }

    #[test]
    fn rows_are_searched_filtered_and_sorted() {
        let check =
            |search: &str, status: &str, sort: Option<(usize, bool)>, count: usize, expected: &[usize]| {
                let (mut rows, _) = grid().filter(search, status);
                grid().sort(&mut rows, sort, count);
                assert_eq!(rows, expected, "{search} {status} {sort:?}");
            };
        check("", "", None, 9, &[0, 1, 2]);
        check("DATA", "", Some((0, false)), 9, &[2, 1]);
        check("data", ARCHIVED, None, 9, &[3]);
        check("", "", Some((1, false)), 9, &[2, 0, 1]);
        check("", "", Some((1, true)), 2, &[0, 2]);
        check("", "", Some((7, true)), 9, &[0, 1, 2]);
    }

    #[test]
    fn an_export_has_numbers_as_numbers_and_no_formulas() {
        let expected = "\u{feff}Name,Lift (%),Status\r\n'=1+1,9,Active\r\n\"Data, large\",,Active\r\ndata small,-10,Paused\r\n";
        assert_eq!(grid().csv(&[0, 1, 2]), expected);
    }
}
