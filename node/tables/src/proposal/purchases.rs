//! Finds the columns of an export of orders that only their cells reveal: times, states, and marks of a refund.

use super::consents::spellings;
use super::{ProposedMapping, SAMPLE_ROWS, holds_times, sample};
use crate::cell_values::{BooleanSpellings, clean_cell, is_non_text_null, is_null, is_zero_date};
use crate::column_names::{has_part, has_stem, letters};
use crate::dates::{DateOrder, DateStyle, is_excel_day};
use crate::export::Export;
use crate::order_states::{OrderState, is_cancellation, is_state_name};
use crate::text_format::truncate_for_display;
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use playbook::base::version::ClusterVersion;
use std::collections::BTreeMap;

/// A column with such a name may mean something else: `State` is often a region.
pub(super) const FIELDS_BY_CELLS: [&str; 7] =
    ["state", "order", "ends", "amount", "line", "quantity", "returns"];
const END_STEMS: &str = "end expir until terminat churn";
const DATE_STEMS: &str = "date dt datum fecha";
/// Times that follow the purchase.
const LATER_PARTS: &str = "ship deliver due updat modif return refund cancel";

impl ProposedMapping {
    /// Reads the whole file, since a refund may be rare.
    pub(super) fn complete_purchases(&mut self, export: &Export) {
        self.assign_first("ended_at", |index, name| has_stem(name, END_STEMS) && holds_times(export, index));
        self.assign_first("at", |index, name| !has_part(name, LATER_PARTS) && holds_times(export, index));
        self.assign_first("at", |index, name| {
            has_stem(name, DATE_STEMS) && holds_numbered_days(export, index)
        });
        self.assign_first("at", |index, _| holds_times(export, index));
        if self.column_of("ended_at").is_some() {
            self.settings.push(("ends", "complete".into()));
        }

        self.assign_order_states(export);
        self.assign_return_flag(export);
        self.assign_line_fields(export);
        self.keep_states_to_their_lines(export);
        for index in Vec::from_iter(self.free_columns()) {
            self.leave_out_undone_rows(export, index);
        }
    }

    /// Warns of contracts that may have outlived their minimum term: those whose end has passed, although their status is that of running ones.
    pub fn warn_of_passed_ends(&self, export: &Export, now: Timestamp) -> Option<String> {
        let end = self.column_of("ended_at")?;
        let state = self.column_of("state");

        // By status: the rows that have ended, and the others.
        let mut counts = BTreeMap::<String, [u64; 2]>::new();
        for cells in export.cells().take(SAMPLE_ROWS) {
            let ends = [DateOrder::DayFirst, DateOrder::MonthFirst]
                .map(|order| DateStyle { order, short_years: true }.parse_utc(clean_cell(cells.get(end))));
            let is_running = ends.into_iter().flatten().max().is_none_or(|end| end.plus_ms(DAY_MS) > now);
            let status = state.map_or("", |state| clean_cell(cells.get(state)));
            counts.entry(status.to_owned()).or_default()[usize::from(is_running)] += 1;
        }

        let commonest =
            counts.iter().filter(|(_, [_, running])| *running > 0).max_by_key(|(_, [_, running])| *running);
        let finding = match commonest {
            Some((status, [ended, _])) if *ended > 0 && !status.is_empty() => {
                format!("in {ended} rows that are {}", truncate_for_display(status))
            }
            None if !counts.is_empty() => "in all rows".to_owned(),
            _ => return None,
        };
        Some(format!(
            "{} has passed {finding}, so these products are not owned. If it only ends a minimum term, skip that column in the mapping",
            self.header[end]
        ))
    }

    /// Of several columns with states, it takes the one with the most undone rows.
    fn assign_order_states(&mut self, export: &Export) {
        let named = self.free_columns().filter(|index| is_state_name(&self.header[*index]));
        let candidates = named.filter_map(|index| {
            let cells = spellings(export, index)?;
            let has_known = cells.iter().any(|cell| OrderState::judge(cell).is_some());
            (has_known || has_part(&self.header[index], "status")).then_some((index, cells))
        });
        let undone_count = |index| export.cells().filter(|cells| is_undone(cells.get(index))).count();
        let best = candidates.max_by_key(|(index, _)| (undone_count(*index), std::cmp::Reverse(*index)));
        let Some((index, cells)) = best else { return };

        let mut states = BTreeMap::new();
        let mut unknown = Vec::new();
        for cell in cells.iter().map(String::as_str).filter(|cell| !is_null(cell)) {
            match OrderState::judge(cell) {
                Some(OrderState::Undone) if self.is_termination(export, index, cell) => {
                    self.notes.push(format!(
                        "rows that are {cell} end after their start, so they count as contracts until then"
                    ));
                    states.insert(cell, OrderState::Done);
                }
                Some(state) => drop(states.insert(cell, state)),
                None => unknown.push(cell),
            }
        }

        self.assign(index, "state");
        let name = self.header[index].clone();
        if !states.is_empty() {
            let meanings = states.iter().map(|(cell, state)| format!("{cell} is {}", state.as_str()));
            self.notes.push(format!(
                "in {name}, {}; an undone row removes its purchase",
                Vec::from_iter(meanings).join(", ")
            ));
            self.rules[index]["values"] =
                states.iter().map(|(cell, state)| (*cell, state.as_str())).collect();
        }
        if !unknown.is_empty() {
            self.warnings.push(format!(
                "in {name}, these count as done: {}. If one is no purchase, list it as undone in the mapping's `values`",
                unknown.join(", ")
            ));
        }
    }

    /// If only refunds are marked, an empty cell is a state of its own line, which takes none from its order.
    fn keep_states_to_their_lines(&mut self, export: &Export) {
        let Some(index) = self.column_of("state").filter(|_| self.column_of("order").is_some()) else {
            return;
        };
        let cells = spellings(export, index).unwrap_or_default();
        let is_flag = return_flags(export, index).is_some();
        if is_flag
            || cells
                .iter()
                .all(|cell| is_null(cell) || self.rules[index]["values"][cell] == OrderState::Undone.as_str())
        {
            for cell in cells.iter().map(String::as_str).filter(|cell| is_null(cell)).chain([""]) {
                self.rules[index]["values"][cell] = OrderState::Done.as_str().into();
            }
        }
    }

    /// Takes a column such as `Returned` as the state, unless a status already marks undone rows.
    fn assign_return_flag(&mut self, export: &Export) {
        let marks_refunds = |index: usize| export.cells().any(|cells| is_undone(cells.get(index)));
        if self.column_of("state").is_some_and(marks_refunds) {
            return;
        }
        let Some((index, mut flags)) =
            self.free_columns().find_map(|index| Some((index, return_flags(export, index)?)))
        else {
            return;
        };

        let name = &self.header[index];
        let marks =
            Vec::from_iter(flags.iter().filter(|(_, is_set)| **is_set).map(|(cell, _)| cell.as_str()));
        self.notes.push(if marks.is_empty() {
            format!("a yes in {name} undoes its purchase")
        } else {
            format!("rows whose {name} is {} are undone, which removes their purchase", marks.join(" or "))
        });

        // The next export may have the first return.
        if marks.is_empty() {
            flags.extend(
                ["yes", "Yes", "Y", "ja", "Ja", "oui", "true", "True", "TRUE", "1"]
                    .map(|cell| (cell.to_owned(), true)),
            );
        }
        let state = |is_set| if is_set { OrderState::Undone } else { OrderState::Done }.as_str();
        self.assign(index, "state");
        self.rules[index]["values"] = flags.into_iter().map(|(cell, is_set)| (cell, state(is_set))).collect();
    }

    /// A contract that was cancelled was still bought, and runs until its end. Most rows with such a state end after their start.
    fn is_termination(&self, export: &Export, index: usize, state: &str) -> bool {
        let Some((start, end)) =
            self.column_of("at").zip(self.column_of("ended_at")).filter(|_| is_cancellation(state))
        else {
            return false;
        };

        let mut lead = 0;
        for cells in export.cells().filter(|cells| clean_cell(cells.get(index)) == state) {
            let end = clean_cell(cells.get(end));
            let has_term =
                !is_non_text_null(end) && !is_zero_date(end) && end != clean_cell(cells.get(start));
            lead += if has_term { 1_i64 } else { -1 };
        }
        lead > 0
    }

    /// Makes `when` skip the rows that a flag or a further state marks, and before `ClusterVersion::V7` those with a negative quantity.
    fn leave_out_undone_rows(&mut self, export: &Export, index: usize) {
        let name = self.header[index].clone();
        let key = letters(&name);
        let is_flag = return_flags(export, index).is_some();

        if is_flag || is_state_name(&name) {
            let mut states = spellings(export, index).unwrap_or_default();
            states.retain(|cell| {
                is_undone(cell) || is_flag && BooleanSpellings::default().parse(cell) == Some(true)
            });
            if !states.is_empty() {
                self.leave_out(index, &states);
                self.warnings.push(format!(
                    "rows whose {name} is {} are skipped, but undo no earlier purchase and count as no refund. Only one column can be the state",
                    Vec::from_iter(states).join(" or ")
                ));
            }
        } else if !ClusterVersion::V7.is_active()
            && ["quantity", "qty", "menge"].contains(&key.as_str())
            && export
                .cells()
                .any(|cells| clean_cell(cells.get(index)).parse().is_ok_and(|count: f64| count < 0.0))
        {
            self.conditions.push(self.without_returns(index));
            self.warnings.push(format!(
                "rows with a negative {name} are returns. They are skipped, but undo no earlier purchase and count as no refund"
            ));
        }
    }

    /// The condition by which mappings before `ClusterVersion::V7` skip the rows with a negative quantity.
    pub(super) fn without_returns(&self, quantity: usize) -> String {
        let field = self.rule_name(quantity);
        format!("!(has({field}) && {field} < 0)")
    }
}

/// The cells of a column that is named like a return and has only yes and no, each with whether it marks one.
fn return_flags(export: &Export, index: usize) -> Option<BTreeMap<String, bool>> {
    let name = &export.columns()[index];
    if !is_undone(name) || has_part(name, "able policy eligib allow amount qty quantity count") {
        return None;
    }

    let cells = spellings(export, index)?.into_iter().filter(|cell| !is_null(cell));
    let flag = |cell: &str| BooleanSpellings::default().parse(cell).or(is_undone(cell).then_some(true));
    cells.map(|cell| flag(&cell).map(|is_set| (cell, is_set))).collect()
}

/// Whether most cells are days such as 20260314, or a spreadsheet's 46095.
fn holds_numbered_days(export: &Export, index: usize) -> bool {
    let is_day = |cell: &String| is_excel_day(cell) || DateStyle::default().parse(cell).is_some();
    let (days, others): (Vec<_>, Vec<_>) = sample(export, index).partition(is_day);
    days.len() > others.len()
}

fn is_undone(cell: &str) -> bool {
    OrderState::judge(cell) == Some(OrderState::Undone)
}
