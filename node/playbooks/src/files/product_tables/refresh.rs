//! Brings a catalogue's table up to date with a file of all its products, and says what that changes.
//!
//! No row is deleted. A product that is gone gets an end, so that it keeps its title, its reports and its protections.

use super::{PRICE, REPLACES, conventions, read_table};
use crate::PlaybookFiles;
use compiler::compile::compile;
use compiler::table::{OfferTable, ROWS_MAX};
use node_tables::products::spreadsheet::is_same_cell;
use node_tables::products::{Product, ProductFile};
use node_tables::row::Reject;
use playbook::base::day::TimeZone;
use playbook::offer::OfferKind;
use playbook::{Diagnostic, Dictionary, Severity, Timestamp};
use serde::Serialize;
use std::collections::{HashMap, HashSet};

const START: &str = "valid.from";
const END: &str = "valid.to";
/// If more than one in so many products would end, the file is probably incomplete.
const ENDING_ONE_IN: usize = 5;

/// The result of a refresh, which the caller may store.
#[derive(Debug, Default)]
pub struct Refresh {
    /// The playbook with the new table.
    pub files: PlaybookFiles,
    /// The ids of the new products, and of those that return.
    pub added: Vec<String>,
    pub ended: Vec<String>,
    /// The largest changes come first.
    pub repriced: Vec<PriceChange>,
    /// The products with other changes.
    pub changed_count: usize,
    pub rejected: Vec<Reject>,
    /// The reasons not to store it unless the user insists.
    pub objections: Vec<String>,
    /// The errors that the playbook still has.
    pub errors: Vec<Diagnostic>,
}

#[derive(Debug, Serialize)]
pub struct PriceChange {
    pub id: String,
    pub before: Option<f64>,
    pub after: Option<f64>,
}

impl Refresh {
    /// Fails if the playbook has no such table, or it would be too long.
    pub fn new(
        files: &PlaybookFiles,
        catalogue: &str,
        mut file: ProductFile,
        now: Timestamp,
    ) -> Result<Refresh, String> {
        let (name, before) = read_table(files, catalogue)?;
        let today = Today { now, zone: conventions(files).zone };
        let mut refresh = Refresh::default();

        let mut after = refresh.try_merge(files, &name, merge(&before, &file, &today))?;
        if reject_invalid(&mut file, &after, &name, &refresh.errors) {
            after = refresh.try_merge(files, &name, merge(&before, &file, &today))?;
        }

        let live_count = refresh.compare(&before, &after, &today);
        if before.to_csv() == after.to_csv() && files.len() == refresh.files.len() {
            refresh.files.clone_from(files);
        }
        let is_ending_suspended = rejected_ids(&file, &before).is_none();
        refresh.rejected = file.rejected;
        refresh.rejected.sort_by_key(|reject| reject.line);

        refresh.object(live_count, is_ending_suspended);
        if !refresh.errors.is_empty() && compile(files, &Dictionary::default()).is_ok() {
            refresh.objections.push("the playbook would no longer be valid".to_owned());
        }
        Ok(refresh)
    }

    /// `3 added, 1 ended, 20 repriced, 0 otherwise changed, 0 rejected`
    pub fn summary(&self) -> String {
        format!(
            "{} added, {} ended, {} repriced, {} otherwise changed, {} rejected",
            self.added.len(),
            self.ended.len(),
            self.repriced.len(),
            self.changed_count,
            self.rejected.len()
        )
    }

    /// Compiles the playbook with this table, and returns the table with the lines of its file.
    fn try_merge(
        &mut self,
        files: &PlaybookFiles,
        name: &str,
        table: OfferTable,
    ) -> Result<OfferTable, String> {
        if table.rows.len() > ROWS_MAX {
            return Err(format!("{name} would have more than {ROWS_MAX} rows; delete some that have ended"));
        }
        let text = table.to_csv();
        drop(table);
        let table = OfferTable::parse(&text).map_err(|fault| format!("{}; {}", fault.message, fault.fix))?;

        self.files.clone_from(files);
        match self.files.iter_mut().find(|(other, _)| other == name) {
            Some(file) => file.1 = text,
            None => self.files.push((name.to_owned(), text)),
        }
        self.errors = compile(&self.files, &Dictionary::default()).err().unwrap_or_default();
        self.errors.retain(|diagnostic| diagnostic.severity == Severity::Error);
        Ok(table)
    }

    /// Rows keep their positions. Returns how many had not ended before.
    fn compare(&mut self, before: &OfferTable, after: &OfferTable, today: &Today) -> usize {
        let mut live_count = 0;
        for (row, id) in after.ids().map(str::to_owned).enumerate() {
            if row >= before.rows.len() {
                self.added.push(id);
                continue;
            }

            let [had_ended, has_ended] = [before, after].map(|table| today.has_ended(table, row));
            let [old_price, new_price] = [before, after].map(|table| table.get(row, PRICE).parse().ok());
            live_count += usize::from(!had_ended);
            if old_price != new_price && !has_ended {
                self.repriced.push(PriceChange { id: id.clone(), before: old_price, after: new_price });
            }
            match (had_ended, has_ended) {
                (false, true) => self.ended.push(id),
                (true, false) => self.added.push(id),
                (false, false) if old_price != new_price => {}
                _ => self.changed_count += usize::from(before.filled_cells(row).ne(after.filled_cells(row))),
            }
        }

        self.repriced.sort_by(|left, right| right.size().total_cmp(&left.size()));
        live_count
    }

    fn object(&mut self, live_count: usize, is_ending_suspended: bool) {
        if let Some(first) = self.rejected.first() {
            let effect =
                if is_ending_suspended { ". One has no readable id, so no product ends" } else { "" };
            self.objections.push(format!(
                "rows are rejected: {}, the first in line {}{effect}",
                self.rejected.len(),
                first.line
            ));
        }

        let mut cuts = self.repriced.iter().filter(|change| change.vanishes_or_halves());
        if let Some(first) = cuts.next() {
            self.objections.push(format!(
                "prices vanish or halve: {}, such as that of {}",
                1 + cuts.count(),
                first.id
            ));
        }

        if self.ended.len() * ENDING_ONE_IN > live_count {
            self.objections.push(format!(
                "{} of {live_count} products would end, which is over a fifth",
                self.ended.len()
            ));
        }
    }
}

impl PriceChange {
    /// Doubling is as large as halving.
    pub(crate) fn size(&self) -> f64 {
        match self.before {
            Some(before) if self.before != self.after => (self.after.unwrap_or(0.0) / before).ln().abs(),
            _ => 0.0,
        }
    }

    fn vanishes_or_halves(&self) -> bool {
        self.before.is_some_and(|before| self.after.is_none_or(|after| after <= before / 2.0))
    }
}

pub(super) struct Today {
    pub now: Timestamp,
    pub zone: TimeZone,
}

impl Today {
    /// Ends a row's offer now, unless it has ended. `time` is the cell that says so.
    pub fn end(&self, table: &mut OfferTable, row: usize, time: &str) {
        if self.has_ended(table, row) {
            return;
        }
        if Timestamp::parse_in(table.get(row, START), &self.zone) >= Timestamp::parse(time) {
            table.set(row, START, "");
        }
        table.set(row, END, time);
    }

    fn has_ended(&self, table: &OfferTable, row: usize) -> bool {
        let cell = table.get(row, END);
        let end = || {
            Timestamp::parse(cell)
                .or_else(|| Timestamp::parse_in(&format!("{cell}T23:59:59.999"), &self.zone))
        };
        !cell.is_empty() && end().is_some_and(|end| end <= self.now)
    }
}

fn merge(before: &OfferTable, file: &ProductFile, today: &Today) -> OfferTable {
    let mut table = before.clone();
    let mut missing: HashMap<&str, usize> = before.ids().zip(0..).collect();
    let has_ends = file.columns.iter().any(|column| column == END);
    if table.rows.is_empty() {
        table.columns.extend(file.columns.iter().filter(|column| before.position(column).is_none()).cloned());
    }

    let time = Timestamp::from_ms(today.now.ms() / 1_000 * 1_000).to_string();
    for Product { id, cells, is_available, .. } in &file.products {
        let row = missing.remove(id.as_str()).unwrap_or_else(|| table.add_row(id));
        let stays_ended = !is_available && today.has_ended(&table, row);
        for (column, cell) in file.columns.iter().zip(cells) {
            let is_kept = stays_ended && [START, END].contains(&column.as_str());
            if !is_kept && !is_same_cell(column, table.get(row, column), cell) {
                table.set(row, column, cell);
            }
        }

        // A refresh writes its ends in UTC. People write dates, and the console local times, which stay.
        if !is_available {
            today.end(&mut table, row, &time);
        } else if !has_ends && table.get(row, END).ends_with('Z') && today.has_ended(&table, row) {
            table.set(row, END, "");
        }
    }

    if !file.columns.iter().any(|column| column == REPLACES) {
        inherit_replaces(before, &mut table);
    }
    if let Some(rejected) = rejected_ids(file, before) {
        for (_, row) in missing.into_iter().filter(|(id, _)| !rejected.contains(id)) {
            today.end(&mut table, row, &time);
        }
    }
    table
}

/// The products that the rejected rows may stand for; `None` if that could be any.
fn rejected_ids<'a>(file: &'a ProductFile, table: &OfferTable) -> Option<HashSet<&'a str>> {
    let known: HashSet<&str> = table.ids().collect();
    let mut ids = HashSet::new();
    for reject in &file.rejected {
        if let Some(id) = reject.customer.as_deref().filter(|_| reject.code != "id_lost_digits") {
            ids.insert(id);
            continue;
        }

        let cells = reject.raw.split([',', ';', '\t', '|', '"', '\n']).map(str::trim);
        let named = Vec::from_iter(cells.filter(|cell| known.contains(cell)));
        if named.is_empty() && !known.is_empty() {
            return None;
        }
        ids.extend(named);
    }
    Some(ids)
}

/// Rejects the products in whose rows the compiler has found an error, and returns whether there are any.
fn reject_invalid(file: &mut ProductFile, table: &OfferTable, name: &str, errors: &[Diagnostic]) -> bool {
    let by_line: HashMap<_, _> =
        errors.iter().filter(|error| error.file == name).map(|error| (error.line, error)).collect();
    let rows = table.ids().zip(&table.rows);
    let by_id: HashMap<_, _> =
        rows.filter_map(|(id, row)| Some((id, *by_line.get(&(row.line as usize))?))).collect();

    file.products.retain(|product| {
        let error = by_id.get(product.id.as_str());
        file.rejected.extend(
            error.map(|error| product.reject("bad_value", format!("{}; {}", error.message, error.fix))),
        );
        error.is_none()
    });
    !by_id.is_empty()
}

/// Gives each new row the `replaces` of its family. Without it, next month's tariff would be offered to the owners of dearer ones.
fn inherit_replaces(before: &OfferTable, table: &mut OfferTable) {
    let is_retention = |table: &OfferTable, row| table.get(row, "kind") == OfferKind::Retention.as_str();
    let rows = (0..before.rows.len())
        .filter(|row| !before.get(*row, "family").is_empty() && !is_retention(before, *row));
    let cells: HashMap<&str, &str> = rows
        .map(|row| (before.get(row, "family"), before.get(row, REPLACES)))
        .filter(|(_, cell)| !cell.is_empty())
        .collect();

    for row in before.rows.len()..table.rows.len() {
        if let Some(cell) = cells.get(table.get(row, "family")).filter(|_| !is_retention(table, row)) {
            table.set(row, REPLACES, cell);
        }
    }
}
