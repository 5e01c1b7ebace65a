//! The table behind every list: search, status filter, sorting, paging, row actions and CSV download.
//!
//! Its state is in the page's query (`ID.q`, `ID.status`, `ID.sort`, `ID.page`), so it needs no script and no route of its own. With
//! `csv=ID` the page's handler runs as usual, and [`PageContext::respond`] sends the file instead of the page. With `csv=all` it sends
//! the files of all tables as one archive.

mod cell;
pub mod download;

use crate::form::Form;
use crate::formatting::format_count;
use crate::page_context::PageContext;
use crate::ui::{self, Tone};
use actix_web::http::Method;
pub use cell::Cell;
use maud::{Html, html};
use node_api::url::{encode, with_query};
use node_tables::cells::csv_line;
use serde_json::Value as Json;
use std::cmp::Ordering;
use std::rc::Rc;

const PAGE_ROWS: usize = 25;
/// The row limit in the response to a `POST`, which links can't page through.
const UNPAGED_ROWS_MAX: usize = 500;
/// On a phone, a longer cell gets a line of its own.
const SHORT_CELL_BYTES: usize = 36;
/// Rows with this status are listed only when the user filters for them.
const ARCHIVED: &str = "Archived";

type RowFn<'a, T> = Box<dyn Fn(usize) -> T + 'a>;

/// A builder for a table.
#[must_use]
pub struct Table<'a, T> {
    rows: &'a [T],
    grid: Grid<'a>,
}

/// A type-erased table, which accesses rows by index.
#[derive(Default)]
struct Grid<'a> {
    id: String,
    row_count: usize,
    columns: Vec<(String, RowFn<'a, Cell>)>,
    /// The positions of the columns that only the CSV file has.
    hidden: Vec<usize>,
    status: Option<RowFn<'a, &'static str>>,
    actions: Option<RowFn<'a, Html>>,
    search: Option<String>,
    key: Option<RowFn<'a, String>>,
    title: Option<String>,
    empty: Option<Html>,
    hides_download: bool,
    has_total: bool,
    note: String,
}

impl<'a, T> Table<'a, T> {
    /// `id` is unique on the page, and names the CSV file.
    pub fn new(id: &str, rows: &'a [T]) -> Self {
        Table { rows, grid: Grid { id: id.to_owned(), row_count: rows.len(), ..Grid::default() } }
    }

    pub fn column(mut self, title: &str, cell: impl Fn(&T) -> Cell + 'a) -> Self {
        let rows = self.rows;
        self.grid.columns.push((title.to_owned(), Box::new(move |index| cell(&rows[index]))));
        self
    }

    /// A column of counts that is left out if all of them are 0.
    pub fn optional_count(self, title: &str, count: impl Fn(&T) -> u64 + 'a) -> Self {
        if self.rows.iter().all(|row| count(row) == 0) {
            return self;
        }
        self.column(title, move |row| Cell::count(count(row)))
    }

    /// A column that only the CSV file has.
    pub fn export_column(self, title: &str, cell: impl Fn(&T) -> Cell + 'a) -> Self {
        self.column(title, cell).shown_if_any(|_| false)
    }

    /// Shows the last column only if it matters to some row. The CSV file always has it.
    pub fn shown_if_any(mut self, matters: impl Fn(&T) -> bool) -> Self {
        if !self.rows.iter().any(matters) {
            self.grid.hidden.extend(self.grid.columns.len().checked_sub(1));
        }
        self
    }

    /// A column of badges, and a filter by them.
    pub fn status(mut self, title: &str, status: impl Fn(&T) -> (&'static str, Tone) + 'a) -> Self {
        let rows = self.rows;
        let status = Rc::new(status);
        let filter_status = Rc::clone(&status);
        self.grid.status = Some(Box::new(move |index| filter_status(&rows[index]).0));
        self.column(title, move |row| Cell::badge(status(row)))
    }

    /// Links and buttons for a row's menu.
    pub fn actions(mut self, actions: impl Fn(&T) -> Html + 'a) -> Self {
        let rows = self.rows;
        self.grid.actions = Some(Box::new(move |index| actions(&rows[index])));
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
        self.grid.key = Some(Box::new(move |index| key(&rows[index])));
        self
    }

    pub fn title(mut self, title: &str) -> Self {
        self.grid.title = Some(title.to_owned());
        self
    }

    /// Sets the placeholder for a table without any rows.
    pub fn empty(mut self, empty: Html) -> Self {
        self.grid.empty = Some(empty);
        self
    }

    /// Leaves out the link to the CSV file, for a table that shows only a present state.
    pub fn without_download(mut self) -> Self {
        self.grid.hides_download = true;
        self
    }

    /// Adds a row with the sums of counts and money, for rows that don't overlap. The CSV file has none.
    pub fn with_total(mut self) -> Self {
        self.grid.has_total = true;
        self
    }

    /// Adds a line below the rows, such as why they don't add up.
    pub fn note(mut self, note: &str) -> Self {
        self.grid.note = note.to_owned();
        self
    }

    /// Renders the table as a card.
    pub fn render(self, context: &PageContext) -> Html {
        self.grid.render(context)
    }
}

/// Wraps the tables with these ids in a collapsed section, which stays open while one is sorted or paged.
pub fn collapsible(context: &PageContext, ids: &[&str], label: &str, table: &Html) -> Html {
    let is_in_use = context
        .query()
        .pairs()
        .iter()
        .any(|(name, _)| name.split('.').next().is_some_and(|id| ids.contains(&id)));
    html! { details.folded open[is_in_use] { summary { (label) } (table) } }
}

/// The search, filter, sort order and page that the query selects for one table.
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

    /// The sort column, and whether the order is descending.
    fn sort(&self) -> Option<(usize, bool)> {
        let sort = self.get("sort");
        Some((sort.trim_start_matches('-').parse().ok()?, sort.starts_with('-')))
    }

    /// A link to this page with one parameter changed. Any parameter but the page number resets the table to its first page.
    fn link(&self, key: &str, value: &str) -> Option<String> {
        let page = self.key("page");
        let others = self.query.pairs().iter().filter(|(name, _)| name != key && *name != page);
        let pairs = others.map(|(key, value)| (key.as_str(), value.as_str())).chain([(key, value)]);
        Some(format!("{}#t-{}", with_query(self.path?, &pairs.collect::<Vec<_>>()), encode(self.id)))
    }

    fn link_with(&self, name: &str, value: &str) -> Option<String> {
        self.link(&self.key(name), value)
    }
}

impl Grid<'_> {
    fn render(&self, context: &PageContext) -> Html {
        let path = (context.request.method() == Method::GET).then(|| context.request.path());
        let view = View { id: &self.id, query: context.query(), path };
        let (mut rows, statuses) = self.filter(view.get("q"), view.get("status"));
        let count = rows.len();
        if [&self.id, download::ALL].contains(&view.query.text("csv")) {
            self.sort(&mut rows, view.sort(), count);
            context.attach_csv(&self.id, self.csv(&rows));
            return html! {};
        }
        let page_rows = if path.is_some() { PAGE_ROWS } else { UNPAGED_ROWS_MAX };
        let page = view.get("page").parse().unwrap_or(1).clamp(1, count.div_ceil(page_rows).max(1));
        let start = (page - 1) * page_rows;
        let end = count.min(page * page_rows);
        self.sort(&mut rows, view.sort(), end);
        html! {
            section.card.table id={ "t-" (self.id) } {
                (self.toolbar(&view, &statuses))
                @if self.row_count == 0 {
                    (self.empty.clone().unwrap_or_else(|| ui::empty("Nothing here yet", "", "")))
                } @else if count == 0 {
                    (ui::empty("No matches", "Try other words or another filter.", ""))
                } @else {
                    (self.body(&view, &rows[start..end]))
                    @if !self.note.is_empty() { p.quiet.small.table-note { (self.note) } }
                }
                @if count > page_rows {
                    div.pager {
                        span { (format_count(start as u64 + 1)) "–" (format_count(end as u64)) " of " (format_count(count as u64)) }
                        @for (label, target_page, exists) in [("Previous", page - 1, page > 1), ("Next", page + 1, end < count)] {
                            @if let Some(href) = view.link_with("page", &target_page.to_string()).filter(|_| exists) {
                                a.button.small href=(href) data-table { (label) }
                            }
                        }
                    }
                }
            }
        }
    }

    /// The rows to list, and how many of those that match the search have each status.
    fn filter(&self, search: &str, status_filter: &str) -> (Vec<usize>, Vec<(&'static str, u64)>) {
        let search = search.to_lowercase();
        let words: Vec<&str> = search.split(' ').collect();
        let mut rows = Vec::new();
        let mut statuses = Vec::<(&'static str, u64)>::new();
        for index in 0..self.row_count {
            if !search.is_empty() && !self.columns.is_empty() {
                let cell = self.key_cell(0, index);
                let text = (cell.text + " " + &cell.note).to_lowercase();
                if !words.iter().all(|word| text.contains(word)) {
                    continue;
                }
            }
            let status = self.status.as_ref().map_or("", |status| status(index));
            match statuses.iter().position(|(other, _)| *other == status) {
                Some(position) => statuses[position].1 += 1,
                None => statuses.push((status, 1)),
            }
            if status == status_filter || (status_filter.is_empty() && status != ARCHIVED) {
                rows.push(index);
            }
        }
        statuses.sort_unstable_by_key(|(status, _)| (*status == ARCHIVED, *status));
        (rows, statuses)
    }

    /// Keeps the first `count` rows in the order of a column. Empty cells come last in both directions.
    fn sort(&self, rows: &mut Vec<usize>, sort_order: Option<(usize, bool)>, count: usize) {
        let Some((column, is_descending)) = sort_order.filter(|sort_order| sort_order.0 < self.columns.len())
        else {
            return;
        };
        let key = |index: &usize| {
            let cell = self.key_cell(column, *index);
            (cell.number.is_none() && cell.text.is_empty(), cell.number, cell.text.to_lowercase(), *index)
        };
        type Key = (bool, Option<f64>, String, usize);
        let compare = |left: &Key, right: &Key| {
            let order = match (left.1, right.1) {
                (Some(left), Some(right)) => left.total_cmp(&right),
                (None, None) => left.2.cmp(&right.2),
                (Some(_), None) => return Ordering::Less,
                (None, Some(_)) => return Ordering::Greater,
            };
            left.0
                .cmp(&right.0)
                .then(if is_descending { order.reverse() } else { order })
                .then(left.3.cmp(&right.3))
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
    fn key_cell(&self, column: usize, index: usize) -> Cell {
        match &self.key {
            Some(key) if column == 0 => Cell::text(key(index)),
            _ => self.columns[column].1(index),
        }
    }

    fn toolbar(&self, view: &View<'_>, statuses: &[(&str, u64)]) -> Html {
        let selected = view.get("status");
        let path = view.path.filter(|_| self.row_count > 0);
        let unarchived_count: u64 = statuses
            .iter()
            .filter(|status_count| status_count.0 != ARCHIVED)
            .map(|status_count| status_count.1)
            .sum();
        let has_filter = !selected.is_empty() || statuses.len() > 1 || unarchived_count == 0;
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
                            @for (status, count) in [("", unarchived_count)].iter().chain(statuses) {
                                a href=[view.link_with("status", status)] data-table aria-current=[(*status == selected).then_some("true")] {
                                    (if status.is_empty() { "All" } else { *status }) " " span { (format_count(*count)) }
                                }
                            }
                        }
                    }
                    @if !self.hides_download && !path.starts_with("/console/settings/") {
                        a.button.quiet.small.download href=[view.link("csv", &self.id)] download { "Download CSV" }
                    }
                }
            }
        }
    }

    fn body(&self, view: &View<'_>, rows: &[usize]) -> Html {
        let cells: Vec<Vec<Cell>> = rows.iter().map(|index| self.cells(*index)).collect();
        // An empty column is most often a numeric one.
        let is_numeric = |column: usize| {
            cells.iter().any(|row| row[column].is_numeric()) || cells.iter().all(|row| row[column].is_blank())
        };
        let is_numeric: Vec<bool> = (0..self.columns.len()).map(is_numeric).collect();
        let is_shown = |column: &usize| !self.hidden.contains(column);
        html! {
            div.scroll tabindex="0" role="group" aria-label=(self.title.as_ref().unwrap_or(&self.id)) {
                table {
                    thead { tr {
                        @for (column, (title, _)) in self.columns.iter().enumerate().filter(|(column, _)| is_shown(column)) {
                            @let is_descending = view.sort().filter(|sort| sort.0 == column).map(|sort| sort.1);
                            @let sign = if is_descending.map_or(is_numeric[column], |is_descending| !is_descending) { "-" } else { "" };
                            th.number[is_numeric[column]] scope="col"
                                aria-sort=[is_descending.map(|is_descending| if is_descending { "descending" } else { "ascending" })] {
                                @if !title.is_empty() { a href=[view.link_with("sort", &format!("{sign}{column}"))] data-table { (title) } }
                            }
                        }
                        @if self.actions.is_some() { th.row-actions scope="col" { span.unseen { "Actions" } } }
                    } }
                    tbody {
                        @for (index, row) in rows.iter().zip(&cells) {
                            tr {
                                @for (column, cell) in row.iter().enumerate().filter(|(column, _)| is_shown(column)) {
                                    td.number[is_numeric[column]].long[cell.text.len() + cell.note.len() > SHORT_CELL_BYTES]
                                        .blank[cell.is_blank()] data-label=(self.columns[column].0) { (cell) }
                                }
                                @if let Some(actions) = self.actions.as_ref().map(|actions| actions(*index)) {
                                    td.row-actions {
                                        @if !ui::is_empty(&actions) {
                                            details.menu { summary aria-label="Actions" { "⋯" } div.items { (actions) } }
                                        }
                                    }
                                }
                            }
                        }
                    }
                    @if self.has_total && self.row_count > 1 {
                        tfoot { tr {
                            td { "Total" }
                            @for (_, (title, cell)) in self.columns.iter().enumerate().skip(1).filter(|(column, _)| is_shown(column)) {
                                @let total = Cell::sum((0..self.row_count).map(cell));
                                td.number.blank[total.is_blank()] data-label=(title) { (total) }
                            }
                        } }
                    }
                }
            }
        }
    }

    fn cells(&self, index: usize) -> Vec<Cell> {
        self.columns.iter().map(|(_, cell)| cell(index)).collect()
    }

    /// Exports the rows as CSV. The notes of a column's cells become a separate column.
    fn csv(&self, rows: &[usize]) -> String {
        let mut lines = vec![Vec::<Json>::new(); rows.len() + 1];
        for (title, cell) in &self.columns {
            let cells: Vec<Cell> = rows.iter().map(|index| cell(*index)).collect();
            let has_notes = cells.iter().any(|cell| !cell.note.is_empty());
            let unit = cells.iter().find_map(Cell::unit);
            lines[0].push(unit.map_or_else(|| title.clone(), |unit| format!("{title} ({unit})")).into());
            lines[0].extend(has_notes.then(|| format!("{title} (detail)").into()));
            for (line, cell) in lines[1..].iter_mut().zip(cells) {
                line.push(cell.export_value());
                line.extend(has_notes.then(|| cell.note.into()));
            }
        }
        // Without the byte order mark, Excel does not recognise the file as UTF-8.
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
