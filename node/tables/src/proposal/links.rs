//! Finds the columns by which two exports refer to the same things, by comparing their cells.

use super::{SAMPLE_ROWS, holds_times, sample};
use crate::cell_values::bare_id;
use crate::column_names::{has_part, is_order_name, letters, split_words};
use crate::export::Export;
use std::collections::HashSet;

/// Whole numbers below this match by chance.
const CHANCE_MAX: u32 = 1_000_000;
/// Parts of the names of measures, which may be unique in a small table.
const MEASURE_PARTS: &str = "price preis amount cost total quantity qty weight unnamed";
const ID_SUFFIXES: [&str; 8] = ["id", "no", "nr", "number", "nummer", "key", "code", "ref"];
/// Where the word for an id comes first, as in `id_forfait`.
const ID_PREFIXES: [&str; 8] = ["id", "cod", "code", "codigo", "código", "cle", "clé", "код"];
/// Of links that match this many percent fewer rows than the best, the one with the likeliest name is still taken.
const MATCHED_PERCENT_SLACK: usize = 5;

/// What is known about a link before the cells are compared.
pub struct LinkHints {
    /// The columns of the table that are named like its ids, the most likely first.
    pub preferred: Vec<usize>,
    /// Whether any unique column of the table may hold its ids too.
    pub allows_other_keys: bool,
    /// The referring column that is named like the reference.
    pub expected: Option<usize>,
    /// The referring columns that have another meaning.
    pub taken: Vec<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Link {
    /// The column of the table.
    pub key: usize,
    /// The referring column.
    pub column: usize,
    /// Only small numbers match, and the names do not.
    pub is_doubtful: bool,
    /// Of the first rows, those whose cell the table lacks.
    pub unmatched_percent: usize,
}

/// The expected column is linked if any of its cells match, and another only if most of them do. Of several, it takes the one that
/// links the most rows: guests have an e-mail address, and no customer number.
pub fn find_link(table: &Export, referring: &Export, hints: &LinkHints) -> Option<Link> {
    let others = (0..table.columns().len()).filter(|key| !hints.preferred.contains(key));
    let others = others.filter(|key| hints.allows_other_keys && may_be_key(table, *key));
    let keys = Vec::from_iter(hints.preferred.iter().copied().chain(others));

    let rows = Vec::from_iter(referring.cells().take(SAMPLE_ROWS));
    let columns = Vec::from_iter((0..referring.columns().len()).map(|index| {
        let cells = rows.iter().map(|cells| bare_id(cells.get(index)));
        cells.filter(|cell| !cell.is_empty() && !hints.taken.contains(&index)).collect::<HashSet<_>>()
    }));
    let sampled: HashSet<&str> = columns.iter().flatten().copied().collect();

    let mut matched = vec![HashSet::new(); keys.len()];
    for cells in table.cells() {
        for (key, ids) in keys.iter().zip(&mut matched) {
            ids.extend(sampled.get(bare_id(cells.get(*key))).copied());
        }
    }

    let mut links = Vec::new();
    for (&key, ids) in keys.iter().zip(&matched) {
        for (column, cells) in columns.iter().enumerate() {
            let name = &referring.columns()[column];
            let count = cells.intersection(ids).count();
            let is_expected = hints.expected == Some(column);
            let is_similar = are_similar(&table.columns()[key], name);
            let is_other = has_part(name, MEASURE_PARTS) || is_order_name(name) && !is_similar;
            if count == 0 || !is_expected && (is_other || 2 * count <= cells.len()) {
                continue;
            }

            let row_cells = || rows.iter().map(|cells| bare_id(cells.get(column)));
            let is_named =
                is_similar || is_expected && hints.preferred.contains(&key) && !numbers_lines(row_cells());
            let is_doubtful = !is_named && cells.intersection(ids).all(|id| is_small_number(id));
            let unmatched_percent = 100 * row_cells().filter(|cell| !ids.contains(cell)).count() / rows.len();
            let link = Link { key, column, is_doubtful, unmatched_percent };
            links.push(((!is_doubtful, is_expected, is_similar, count), link));
        }
    }

    let certain = links.iter().filter(|(_, link)| !link.is_doubtful);
    if let Some(least) = certain.map(|(_, link)| link.unmatched_percent).min() {
        links.retain(|(_, link)| link.unmatched_percent <= least + MATCHED_PERCENT_SLACK);
    }
    links.into_iter().rev().max_by_key(|(rank, _)| *rank).map(|(_, link)| link)
}

/// The column that identifies a table's rows: one that is named like an id, or else the first with texts or a counter, or else any.
pub fn first_key(table: &Export) -> Option<usize> {
    let rank = |index: &usize| {
        let name = &table.columns()[*index];
        let is_measure =
            sample(table, *index).next().is_some_and(|cell| cell != "1" && is_small_number(&cell));
        (subject(name) == letters(name), is_measure)
    };
    (0..table.columns().len()).filter(|index| may_be_key(table, *index)).min_by_key(rank)
}

/// Whether a column's first cells are unique, apart from a few duplicates, and are no measures.
pub fn may_be_key(table: &Export, index: usize) -> bool {
    let cells = Vec::from_iter(sample(table, index));
    let has_fraction = cells.iter().any(|cell| cell.parse::<f64>().is_ok_and(|number| number.fract() != 0.0));
    let is_unique = 10 * cells.iter().collect::<HashSet<_>>().len() > 9 * cells.len();
    is_unique
        && !has_fraction
        && !has_part(&table.columns()[index], MEASURE_PARTS)
        && !holds_times(table, index)
}

/// Whether the cells count from 1 several times, as the lines of bills do.
fn numbers_lines<'a>(cells: impl Iterator<Item = &'a str>) -> bool {
    let (mut previous, mut second_lines) = (0, 0);
    for cell in cells {
        match cell.parse::<usize>() {
            Ok(number) if number == 1 || number == previous + 1 => previous = number,
            _ => return false,
        }
        second_lines += usize::from(previous == 2);
    }
    second_lines > 1
}

pub fn is_small_number(id: &str) -> bool {
    id.parse().is_ok_and(|number: u32| number < CHANCE_MAX)
}

/// `CustKey` and `buying_customer_id` are not, but each is similar to `Customer no`. Two columns called `id` are not either.
pub fn are_similar(first: &str, second: &str) -> bool {
    let are_ids = [first, second].iter().all(|name| subject(name) != letters(name));
    let [first, second] = [first, second].map(subject);
    let (short, long) = if first.len() < second.len() { (first, second) } else { (second, first) };

    let may_continue = are_ids || ["cust", "prod"].contains(&short.as_str());
    short.len() > 2
        && !["index", "row"].contains(&short.as_str())
        && (long.ends_with(&short) || may_continue && long.starts_with(&short))
}

/// What a column identifies: `plan` for `Plan no` and for `id_plan`.
fn subject(name: &str) -> String {
    let key = letters(name);
    let first_word = split_words(name).swap_remove(0);
    let without_prefix = key.strip_prefix(&first_word).filter(|_| ID_PREFIXES.contains(&first_word.as_str()));
    let without_suffix = || ID_SUFFIXES.iter().find_map(|suffix| key.strip_suffix(suffix));
    without_prefix.or_else(without_suffix).unwrap_or(&key).to_owned()
}
