//! A table's rows as items of the section `offers`, so that drafts, reviews and undo treat them like written offers.

use super::refresh::{PriceChange, Today};
use super::{PRICE, catalogues, conventions};
use crate::PlaybookFiles;
use compiler::source::catalogues::cell_kind;
use compiler::table::{OfferTable, is_table_file};
use node_api::value::{at_path, plain_text, to_json};
use playbook::Timestamp;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// A parsed table with its catalogue's defaults.
pub(crate) struct Rows {
    /// Its index among the playbook's files.
    pub file: usize,
    catalogue: String,
    defaults: Json,
    table: OfferTable,
}

impl Rows {
    /// The table that has an offer, and the index of its row.
    pub fn find(files: &PlaybookFiles, id: &str) -> Option<(Rows, usize)> {
        let tables = Rows::read(files, &|(_, text)| text.contains(id) || id.contains('"'));
        tables.into_iter().find_map(|rows| {
            let row = rows.table.ids().position(|other| other == id)?;
            Some((rows, row))
        })
    }

    /// The row laid over the defaults.
    pub fn item(&self, row: usize) -> Json {
        let mut item = self.defaults.clone();
        for (column, cell) in self.table.filled_cells(row) {
            let mut field = &mut item;
            for key in column.split('.') {
                if !field.is_object() {
                    *field = json!({});
                }
                field = &mut field[key];
            }
            *field = cell_kind(column)
                .ok()
                .and_then(|kind| kind.parse(cell))
                .map_or_else(|| cell.into(), |value| to_json(&value));
        }
        item
    }

    /// The text of the table after an edit of one row. Fails at a change that no cell can hold.
    pub fn edit(mut self, row: usize, desired: Option<&Json>) -> Result<String, String> {
        let Some(desired) = desired else {
            self.table.rows.remove(row);
            return Ok(self.table.to_csv());
        };

        let current = self.item(row);
        let mut fields =
            BTreeMap::from_iter(self.table.columns.iter().map(|column| (column.clone(), &Json::Null)));
        collect_fields("", desired, &mut fields);

        for (column, value) in fields {
            let cell = if value.is_null() { String::new() } else { plain_text(value) };
            let has_cell = |item: &Json| at_path(item, &column).map(plain_text).unwrap_or_default() == cell;
            if has_cell(&current) {
                continue;
            }

            let adds_placeholder = cell.contains("{{") && !self.table.get(row, &column).contains("{{");
            if cell.is_empty() || has_cell(&self.defaults) {
                self.table.set(row, &column, "");
            } else if cell_kind(&column).is_ok_and(|kind| kind.parse(&cell).is_some())
                && !adds_placeholder
                && !value.is_array()
            {
                self.table.set(row, &column, &cell);
            } else {
                return Err(format!(
                    "{column} can't be changed like this, because a row of a table holds only plain texts, numbers and dates; change the \
                     defaults of catalogue {}, or duplicate the offer",
                    self.catalogue
                ));
            }
        }
        Ok(self.table.to_csv())
    }

    fn read(files: &PlaybookFiles, is_wanted: &dyn Fn(&(String, String)) -> bool) -> Vec<Rows> {
        let read_one = |(file, (name, text)): (usize, &(String, String))| {
            let catalogue = catalogues(files)
                .into_iter()
                .find(|catalogue| catalogue.file.as_ref().is_some_and(|file| file.value == *name))?;
            let defaults = catalogue.defaults.map(|defaults| to_json(&defaults.value)).unwrap_or_default();
            Some(Rows { file, catalogue: catalogue.id.value, defaults, table: OfferTable::parse(text).ok()? })
        };
        files
            .iter()
            .enumerate()
            .filter(|(_, file)| is_table_file(&file.0) && is_wanted(file))
            .filter_map(read_one)
            .collect()
    }
}

/// The rows that differ, as items by id, before and after. If there are more than `count_max`, those with the largest price changes.
pub(crate) fn changed(
    before: &PlaybookFiles,
    after: &PlaybookFiles,
    count_max: usize,
) -> [Vec<(String, Json)>; 2] {
    let tables = [(before, after), (after, before)]
        .map(|(files, others)| Rows::read(files, &|file| !others.contains(file)));
    let sides = tables.each_ref().map(|tables| {
        let rows = tables
            .iter()
            .flat_map(|rows| rows.table.ids().enumerate().map(move |(row, id)| (id, (rows, row))));
        rows.collect::<HashMap<_, _>>()
    });

    let mut changes = Vec::new();
    for id in BTreeSet::from_iter(sides.iter().flat_map(HashMap::keys)) {
        let cells = sides
            .each_ref()
            .map(|side| side.get(id).map(|(rows, row)| BTreeMap::from_iter(rows.table.filled_cells(*row))));
        if cells[0] != cells[1] {
            let [before, after] = cells.map(|cells| cells?.get(PRICE)?.parse().ok());
            changes.push(PriceChange { id: (*id).to_owned(), before, after });
        }
    }
    changes.sort_by(|left, right| right.size().total_cmp(&left.size()));
    changes.truncate(count_max);

    sides.map(|side| {
        changes
            .iter()
            .filter_map(|change| {
                side.get(&*change.id).map(|(rows, row)| (change.id.clone(), rows.item(*row)))
            })
            .collect()
    })
}

/// Ends those of the offers that are rows. `time` has an offset.
pub(crate) fn end(files: &mut PlaybookFiles, ids: &BTreeSet<String>, time: &str) {
    let today =
        Today { now: Timestamp::parse(time).unwrap_or(Timestamp::MIN), zone: conventions(files).zone };
    for Rows { file, mut table, .. } in Rows::read(files, &|_| true) {
        let rows =
            Vec::from_iter(table.ids().enumerate().filter(|(_, id)| ids.contains(*id)).map(|(row, _)| row));
        if !rows.is_empty() {
            rows.into_iter().for_each(|row| today.end(&mut table, row, time));
            files[file].1 = table.to_csv();
        }
    }
}

/// Collects the values that are no maps, by their paths.
fn collect_fields<'a>(prefix: &str, map: &'a Json, fields: &mut BTreeMap<String, &'a Json>) {
    for (key, value) in map.as_object().into_iter().flatten() {
        if value.is_object() {
            collect_fields(&format!("{prefix}{key}."), value, fields);
        } else {
            fields.insert(format!("{prefix}{key}"), value);
        }
    }
}
