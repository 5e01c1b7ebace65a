//! Asks what the values of a status column mean: for a consent, an order, or the sale of a product.

use crate::form::Form;
use maud::{Html, html};
use node_tables::export::Export;
use node_tables::fields::RowKind;
use node_tables::proposal::{ProposedMapping, SKIP};
use node_tables::text_format::truncate_for_display;

const OF_CONSENTS: &[(&str, &str)] = &[
    ("", "Choose…"),
    ("withdrawn", "Opted out"),
    ("granted", "Gave consent"),
    (SKIP, "No choice: skip the row"),
];
const OF_ORDERS: &[(&str, &str)] = &[("done", "Bought"), ("undone", "Refunded or cancelled")];
const OF_PRODUCTS: &[(&str, &str)] = &[("true", "For sale"), ("false", "Not for sale")];

pub struct Meanings {
    kind: RowKind,
    column: usize,
    name: String,
    /// Each cell with its proposed meaning.
    cells: Vec<(String, String)>,
}

impl Meanings {
    /// One for each status column of the mapping. Reads the whole file, and blocks.
    pub fn read(export: &Export, mapping: &ProposedMapping) -> Vec<Meanings> {
        let of_column = |column: usize| Meanings {
            kind: mapping.kind(),
            column,
            name: export.columns()[column].clone(),
            cells: mapping.meanings(export, column),
        };
        mapping.status_columns().into_iter().map(of_column).collect()
    }

    /// Proposes the answers that the form lacks, and adds all to the mapping.
    pub fn apply(&self, mapping: &mut ProposedMapping, form: &mut Form) {
        let fields = Vec::from_iter((0..self.cells.len()).map(|number| self.field(number)));
        for (field, (_, proposed)) in fields.iter().zip(&self.cells) {
            if !form.has(field) {
                form.set(field, if proposed == "denied" { "withdrawn" } else { proposed });
            }
        }

        let answers =
            fields.iter().zip(&self.cells).map(|(field, (cell, _))| (cell.as_str(), form.text(field)));
        if !self.cells.is_empty() {
            mapping.set_meanings(self.column, &Vec::from_iter(answers));
        }
    }

    /// Records missing answers as form errors.
    pub fn require(&self, form: &Form) {
        (0..self.cells.len()).for_each(|number| _ = form.required(&self.field(number)));
    }

    pub fn fields(&self, form: &Form) -> Html {
        let choices = match self.kind {
            RowKind::Purchases => OF_ORDERS,
            RowKind::Products => OF_PRODUCTS,
            _ => OF_CONSENTS,
        };
        html! {
            @for (number, (cell, _)) in self.cells.iter().enumerate() {
                @let label = format!("What “{}” means in {}", truncate_for_display(cell), truncate_for_display(&self.name));
                (form.field(&self.field(number), &label).required().select(choices.iter().copied()))
            }
        }
    }

    fn field(&self, number: usize) -> String {
        format!("meaning-{:?}-{}-{number}", self.kind, self.column).to_lowercase()
    }
}
