//! Asks what the cells of a column of consents mean, and what they are about.

use super::columns::{SKIP, chosen_for};
use crate::form::Form;
use crate::ui;
use crate::upload::{Upload, run_blocking};
use maud::{Markup, html};
use node_tables::cell_values::{BooleanSpellings, consent_state};
use node_tables::consent_column::ConsentGuess;
use node_tables::proposal::ProposedMapping;
use node_tables::proposal::consents::{ConsentColumn, spellings};
use node_tables::text_format::truncate_for_display;
use std::collections::BTreeSet;

/// The hidden field with the column that the form's answers are about.
const ANSWERED_COLUMN: &str = "state-column";
const CHOICES: [(&str, &str); 4] = [
    ("", "Choose…"),
    ("withdrawn", "Opted out"),
    ("granted", "Gave consent"),
    (SKIP, "No choice: skip the row"),
];

#[derive(Default)]
pub(super) struct Meanings {
    /// The column with the states.
    column: Option<usize>,
    /// Its different cells; none if they need no explanation.
    cells: BTreeSet<String>,
}

impl Meanings {
    /// For a newly chosen column, it replaces the form's answers by the proposed ones.
    pub(super) async fn read(upload: &Upload, form: &mut Form) -> Meanings {
        let is_guess = |index: &usize| ConsentGuess::from_name(&upload.columns()[*index]).is_some();
        let Some(index) = chosen_for(upload, form, "state").filter(is_guess) else {
            return Meanings::default();
        };
        let export = upload.export.clone();
        let read =
            move || Ok((spellings(&export, index).unwrap_or_default(), ConsentColumn::read(&export, index)));
        let (mut cells, proposed) = run_blocking(form, "", read).await.unwrap_or_default();
        if proposed.is_none() && cells.iter().all(|cell| named_state(cell).is_some()) {
            cells.clear();
        }

        if form.text(ANSWERED_COLUMN) != index.to_string() {
            for (number, cell) in cells.iter().enumerate() {
                let meaning =
                    proposed.as_ref().map(|column| column.states.get(cell).copied().unwrap_or(SKIP));
                form.set(&field(number), meaning.or(named_state(cell)).unwrap_or_default());
            }
            for (name, value) in
                proposed.iter().flat_map(|column| [("purpose", column.purpose), ("channel", column.channel)])
            {
                if !form.has(name) || form.has(ANSWERED_COLUMN) {
                    form.set(name, value);
                }
            }
        }
        Meanings { column: Some(index), cells }
    }

    /// Records missing answers as form errors.
    pub(super) fn add_to(&self, mapping: &mut ProposedMapping, form: &Form) {
        if let Some(index) = self.column.filter(|_| !self.cells.is_empty()) {
            let answers = self
                .cells
                .iter()
                .enumerate()
                .map(|(number, cell)| (cell.clone(), form.required(&field(number))));
            let (neutral, states): (Vec<_>, Vec<_>) = answers.partition(|(_, meaning)| *meaning == SKIP);
            mapping.assign_states(
                index,
                states.into_iter().collect(),
                &neutral.into_iter().map(|(cell, _)| cell).collect(),
            );
        }

        let constants = ["purpose", "channel"].into_iter().filter(|name| form.has(name));
        mapping.set_constants(&Vec::from_iter(constants.map(|name| (name, form.text(name)))));
    }

    pub(super) fn fields(&self, form: &Form) -> Markup {
        let fields = html! {
            @if let Some(index) = self.column { input type="hidden" name=(ANSWERED_COLUMN) value=(index); }
            div.fields {
                @for (number, cell) in self.cells.iter().enumerate() {
                    @let label = format!("What “{}” means", truncate_for_display(cell));
                    (form.field(&field(number), &label).required().select(CHOICES))
                }
                (form.field("purpose", "Purpose, if no column has it").placeholder("marketing").text())
                (form.field("channel", "Channel, if no column has it").placeholder("any").text())
            }
        };
        ui::card("What the rows record", fields)
    }
}

/// The meaning of a word such as `opt-out`, which unlike a yes depends on no column's name.
fn named_state(cell: &str) -> Option<&'static str> {
    let booleans = BooleanSpellings::default();
    match consent_state(cell, &booleans) {
        _ if booleans.parse(cell).is_some() => None,
        "granted" => Some("granted"),
        "withdrawn" | "denied" => Some("withdrawn"),
        _ => None,
    }
}

fn field(number: usize) -> String {
    format!("meaning-{number}")
}
