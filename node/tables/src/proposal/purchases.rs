//! Finds the columns of an export of orders that only their cells reveal: times, states, and marks of a refund.

use super::consents::spellings;
use super::{ProposedMapping, holds_times, sample};
use crate::cell_values::{BooleanSpellings, clean_cell, is_non_text_null, is_null};
use crate::column_names::{has_part, has_stem, is_order_name, letters};
use crate::dates::{DateStyle, is_excel_day};
use crate::export::Export;
use crate::order_states::{OrderState, is_state_name};
use std::collections::{BTreeMap, BTreeSet};

/// A column with such a name may mean something else: `State` is often a region.
pub(super) const FIELDS_BY_CELLS: [&str; 4] = ["state", "order", "ends", "amount"];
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
        for index in Vec::from_iter(self.free_columns()) {
            self.leave_out_undone_rows(export, index);
        }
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
                _ if self.is_termination(export, index, cell) => drop(states.insert(cell, OrderState::Done)),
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

        // If only refunds are marked, an empty cell is a state of its own line.
        if !unknown.is_empty() || states.values().any(|state| *state == OrderState::Done) {
            let has_line_items = self.header.iter().any(|name| has_part(name, "lineitem"));
            self.assign_first("order", |_, name| is_order_id(name) || has_line_items && name == "Name");
        }
    }

    /// A contract that was cancelled has an end, which running ones lack. It was still bought.
    fn is_termination(&self, export: &Export, index: usize, state: &str) -> bool {
        let Some(end) = self.column_of("ended_at").filter(|_| has_part(state, "cancel")) else {
            return false;
        };
        let open = export.cells().filter(|cells| is_non_text_null(clean_cell(cells.get(end))));
        BTreeSet::from_iter(open.map(|cells| clean_cell(cells.get(index)) == state))
            == BTreeSet::from([false])
    }

    /// Makes `when` skip the rows that a flag, a further state or a negative quantity marks.
    fn leave_out_undone_rows(&mut self, export: &Export, index: usize) {
        let name = self.header[index].clone();
        let key = letters(&name);
        let is_flag = is_undone(&name) && ["ed", "iert", "flag"].iter().any(|suffix| key.ends_with(suffix));

        if is_flag || is_state_name(&name) {
            let mut states = spellings(export, index).unwrap_or_default();
            states.retain(|cell| {
                is_undone(cell) || is_flag && BooleanSpellings::default().parse(cell) == Some(true)
            });
            if !states.is_empty() {
                self.leave_out(index, &states);
                self.notes.push(format!(
                    "rows whose {name} is {} are skipped",
                    Vec::from_iter(states).join(" or ")
                ));
            }
        } else if ["quantity", "qty", "menge"].contains(&key.as_str())
            && export
                .cells()
                .any(|cells| clean_cell(cells.get(index)).parse().is_ok_and(|count: f64| count < 0.0))
        {
            let field = self.rule_name(index);
            self.conditions.push(format!("!(has({field}) && {field} < 0)"));
            self.notes.push(format!("rows with a negative {name} are returns, and are skipped"));
        }
    }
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

fn is_order_id(name: &str) -> bool {
    let key = letters(name);
    let has_suffix =
        "id no nr number nummer key ref order invoice".split(' ').any(|suffix| key.ends_with(suffix));
    is_order_name(name) && has_suffix && !has_part(name, "line item detail paid status date")
}
